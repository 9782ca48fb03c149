"""The masks of pairs and folders, whose faults are raised as those of their images."""

from collections.abc import Iterator
from contextlib import contextmanager

from gdiv.scenes import masks
from gdiv.scenes.files.rasters import PairError
from gdiv.scenes.outlines import VectorError, read_area


@contextmanager
def raised_as(kind: type[Exception]) -> Iterator[None]:
    """Translate the faults of polygons and masks."""
    try:
        yield
    except (VectorError, masks.MaskError) as error:
        raise kind(str(error)) from None


draw_masks = raised_as(PairError)(masks.draw_masks)
read_within = raised_as(PairError)(read_area)
