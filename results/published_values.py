"""Formats of numbers and tables that several generated blocks share."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TypeAlias

from gdiv.study.claims import Claim

__all__ = ["Claims", "format_interval", "format_table"]

#: Claims of a run by key.
Claims: TypeAlias = Mapping[str, Claim]

#: Cell of a value that a run does not have.
MISSING = "–"


def format_interval(estimate: Sequence[float | None], form: str = ".2f") -> str:
    """Format a value with its interval in brackets; a dash if it has none.

    The unit of relative errors has an interval of zero width, which is left out.
    """
    if None in estimate:
        return MISSING
    value, low, high = (format(number, form) for number in estimate)
    return value if low == high else f"{value} ({low} to {high})"


def format_table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    """Lines of a Markdown table.

    Parameters
    ----------
    heads : sequence of str
        Titles of the columns.
    rows : iterable of sequence of str
        Cells of each row.

    Returns
    -------
    list of str
        Lines without line endings.
    """
    lines = [_format_row(heads), "|---" * len(heads) + "|"]
    return lines + [_format_row(row) for row in rows]


def _format_row(cells: Sequence[str]) -> str:
    """One line of a Markdown table."""
    return f"| {' | '.join(cells)} |"
