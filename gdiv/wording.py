"""Wording of messages."""

from collections.abc import Iterable

__all__ = ["counted", "listed"]

#: Number of things that a message names.
MAX_LISTED = 10


def counted(count: float, noun: str) -> str:
    """Format a count with its noun, in the singular or the plural.

    Parameters
    ----------
    count : float
        Count; it is rounded to a whole number.
    noun : str
        Singular of a noun whose plural ends in "s".

    Returns
    -------
    str
        Count and noun.

    Examples
    --------
    >>> counted(1, "pair"), counted(12, "pair")
    ('1 pair', '12 pairs')
    """
    number = f"{count:.0f}"
    return f"{number} {noun}" if number == "1" else f"{number} {noun}s"


def listed(things: Iterable[object]) -> str:
    """Name the first ten things, each once, and count the others.

    Parameters
    ----------
    things : iterable
        Things to name.

    Returns
    -------
    str
        Names separated by commas.

    Examples
    --------
    >>> listed("abcdefghijkl")
    'a, b, c, d, e, f, g, h, i, j and 2 more'
    """
    names = list(dict.fromkeys(map(str, things)))
    more = f" and {len(names) - MAX_LISTED} more" if len(names) > MAX_LISTED else ""
    return ", ".join(names[:MAX_LISTED]) + more
