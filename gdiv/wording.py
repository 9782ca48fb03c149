"""Wording of messages."""

__all__ = ["counted"]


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
