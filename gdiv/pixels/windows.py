"""Rectangular parts of a grid."""

#: Rows and columns.
Window = tuple[slice, slice]


def whole_of(shape: tuple[int, ...]) -> Window:
    """Return the window of a whole grid."""
    return slice(0, shape[0]), slice(0, shape[1])


def shape_of(window: Window) -> tuple[int, int]:
    """Count the rows and the columns of a window."""
    rows, columns = window
    return max(rows.stop - rows.start, 0), max(columns.stop - columns.start, 0)


def overlap(window: Window, other: Window, margin: int = 0) -> Window:
    """Find the part of a window, widened by a margin, that lies in another; it may be empty."""
    rows, columns = (
        slice(max(a.start - margin, b.start), min(a.stop + margin, b.stop))
        for a, b in zip(window, other, strict=True)
    )
    return rows, columns


def meet(window: Window, other: Window) -> bool:
    """Check whether two windows share a pixel."""
    return all(shape_of(overlap(window, other)))


def within(window: Window, outer: Window) -> Window:
    """Count a window from the corner of one that contains it."""
    rows, columns = (
        slice(a.start - b.start, a.stop - b.start) for a, b in zip(window, outer, strict=True)
    )
    return rows, columns
