"""Limits on the size of inputs, well above real use; docs/limits.md explains them."""

from gdiv.errors import FixableError

__all__ = ["LIMITS", "LimitError", "check_limit"]

#: Largest count of each kind, and the remedy beyond it.
LIMITS = {
    # Eight tiles of Sentinel-2.
    "pixels": (1_000_000_000, "use an outline of a smaller area, or larger pixels"),
    "vertices": (2_000_000, "simplify the shapes, for example with GeoDataFrame.simplify(1)"),
    "items": (50_000, "keep only the items of your area and years"),
    # Of a file of items; parsing takes about seven times its size in memory.
    "bytes": (500_000_000, "keep only the items of your area and years"),
    # Sentinel-2 has passed an Alpine glacier about 1,400 times in ten years.
    "scenes": (5_000, "use fewer years or a shorter season"),
    "pairs": (500_000, "use fewer scenes or a narrower interval of days"),
}


class LimitError(FixableError, ValueError):
    """An input is larger than a limit; the message gives its size, the limit and the fix."""


def check_limit(kind: str, count: int, name: str) -> None:
    """Raise an error if a count exceeds its limit.

    Parameters
    ----------
    kind : {"pixels", "vertices", "items", "bytes", "scenes", "pairs"}
        Things that were counted.
    count : int
        Their number.
    name : str
        Input that has them, for the message.

    Raises
    ------
    LimitError
        If there are too many.

    Examples
    --------
    >>> check_limit("scenes", 6000, "the folder")
    Traceback (most recent call last):
    gdiv.imagery.limits.LimitError: the folder has 6,000 scenes, above the limit of 5,000; ...
    """
    limit, remedy = LIMITS[kind]
    if count > limit:
        raise LimitError(f"{name} has {count:,} {kind}, above the limit of {limit:,}; {remedy}")
