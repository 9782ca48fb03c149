"""Published numbers, names and sentences shared by several generated tables."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TypeAlias

from gdiv.study.claims import Claim
from gdiv.study.published import STAKES

__all__ = [
    "STUDY_MATCHERS",
    "Claims",
    "format_claim",
    "format_estimate",
    "format_interval",
    "format_table",
    "paper_stake_errors",
]

#: Claims of a run by key.
Claims: TypeAlias = Mapping[str, Claim]

#: Matchers of the study, in the order of the tables.
STUDY_MATCHERS = ("zero", "horn-schunck", "raft", "correlation", "dis", "tv-l1", "ilk")
#: Cell of a value that a run does not have.
MISSING = "–"


def format_claim(claims: Claims, key: str, form: str = "{:.2f}") -> str:
    """Format the value of a claim, or a dash if the run has no such claim."""
    return form.format(claims[key]["value"]) if key in claims else MISSING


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


def format_estimate(claims: Claims, key: str, form: str) -> str:
    """Value of a claim, with its interval in brackets if it has one."""
    value, low, high = (format_claim(claims, key + end, form) for end in ("", "_low", "_high"))
    return value if low == MISSING else f"{value} ({low} to {high})"


def paper_stake_errors() -> tuple[float, float]:
    """Mean absolute difference from the stakes of the paper, m/yr: Horn-Schunck, RAFT."""
    differences = STAKES.sub(STAKES["measured"], axis=0).abs()
    return float(differences["horn-schunck"].mean()), float(differences["raft"].mean())
