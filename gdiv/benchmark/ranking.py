"""Rows of the published benchmark sorted by error, one per matcher."""

from collections.abc import Mapping
from typing import Any

from gdiv.flow.matchers.registry import matcher_label

__all__ = ["REPEATED", "TUNED", "best_rows", "label_row", "sorted_rows"]

#: Row that duplicates the unit.
REPEATED = ("dis",)
#: End of the name of a row with settings chosen on the dev split.
TUNED = ", tuned"


def best_rows(results: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Select the rows of all cases with glacier-like motion, with one row per matcher.

    Parameters
    ----------
    results : dict
        Published results, from ``gdiv.load_published("benchmark")``.

    Returns
    -------
    list of dict
        Rows, the smallest relative error first; that with tuned settings if a matcher has two.

    Examples
    --------
    >>> from gdiv import load_published
    >>> rows = best_rows(load_published("benchmark"))
    >>> label_row(rows[0]["matcher"])
    'Learned solver'
    """
    rows = sorted_rows(results, "ice")
    names = {row["matcher"] for row in rows}
    return [row for row in rows if row["matcher"] + TUNED not in names]


def label_row(name: str) -> str:
    """Label the only row of a matcher.

    Parameters
    ----------
    name : str
        Name of the row.

    Returns
    -------
    str
        Name without a remark on the settings.
    """
    plain = name.removesuffix(TUNED).removesuffix(", default settings")
    plain = plain.removesuffix(", finest scale 0")  # the default of the matcher "dis"
    return matcher_label(plain)


def sorted_rows(results: Mapping[str, Any], group: str) -> list[Mapping[str, Any]]:
    """Sort the rows of a group of cases by their relative error, without duplicates.

    Parameters
    ----------
    results : dict
        Published results.
    group : str
        Group of cases, such as ``"ice"`` for all with glacier-like motion.

    Returns
    -------
    list of dict
        Rows. Tuned rows whose settings are the default ones are left out.
    """
    settings = {name: facts["settings"] for name, facts in results["rows"].items()}

    def is_repeated(name: str) -> bool:
        default = name.removesuffix(TUNED)
        kept_default = default != name and settings[default] == settings[name]
        return name in REPEATED or kept_default

    chosen = [row for row in results["test"]["rows"] if row["group"] == group]
    chosen = [row for row in chosen if not is_repeated(row["matcher"])]
    return sorted(chosen, key=lambda row: row["relative"]["ice"][0])
