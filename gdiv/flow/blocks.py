"""Windows of an image that is too large to be matched whole.

An image is cut into blocks. Each block is matched with a halo of surrounding pixels, and only the
displacement of the block itself is kept. A pixel influences its surroundings: in Horn-Schunck
through the smoothness term, farthest on the coarsest pyramid level, and in RAFT through the
receptive field of the network. The influence decays with distance. With a deep enough halo, a block
has the same displacement as it has in the image matched whole.

RAFT for images that are too large to be matched whole.
"""

from collections.abc import Callable, Iterator
from itertools import product
from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image, Layers


class BlockWindow(NamedTuple):
    """Slices of one block, each a pair for rows and columns.

    Attributes
    ----------
    inner : tuple of slice
        The block in the image.
    outer : tuple of slice
        The block and its halo in the image, cut at the frame.
    kept : tuple of slice
        The block in the window `outer`.
    """

    inner: tuple[slice, ...]
    outer: tuple[slice, ...]
    kept: tuple[slice, ...]


def block_windows(
    shape: tuple[int, ...], block: int | tuple[int, int], halo: int
) -> Iterator[BlockWindow]:
    """Cut an image into blocks, each with a halo.

    Parameters
    ----------
    shape : tuple of int
        ``(H, W)`` of the image.
    block : int or tuple of int
        Side of a block, or its rows and columns (pixel). The last block along a side is 0.5 to 1.5
        times as long.
    halo : int
        Pixels around each block. A larger halo brings the result closer to that of the whole image
        and costs memory and time.

    Yields
    ------
    BlockWindow
        Slices of one block, row by row. The inner windows cover each pixel exactly once.
    """
    spans_by_side = map(block_spans, shape, block if isinstance(block, tuple) else (block, block))
    for spans in product(*spans_by_side):
        inner = tuple(slice(start, stop) for start, stop in spans)
        outer = tuple(
            slice(max(start - halo, 0), min(stop + halo, side))
            for (start, stop), side in zip(spans, shape, strict=True)
        )
        kept = tuple(
            slice(own.start - around.start, own.stop - around.start)
            for own, around in zip(inner, outer, strict=True)
        )
        yield BlockWindow(inner, outer, kept)


def block_spans(side: int, block: int) -> list[tuple[int, int]]:
    """Cut one side of an image into spans of `block` pixels.

    Parameters
    ----------
    side : int
        Length of the side (pixel).
    block : int
        Length of a span (pixel).

    Returns
    -------
    list of (int, int)
        Start and stop of each span. A remainder shorter than half a block extends the last span.
    """
    starts = list(range(0, side, block))
    if len(starts) > 1 and side - starts[-1] < block / 2:
        starts.pop()
    stops = [*starts[1:], side]
    return list(zip(starts, stops, strict=True))


def predict_in_blocks(
    predict: Callable[[Image, Image], Layers],
    reference: Image,
    secondary: Image,
    block: int = 1024,
    halo: int = 128,
) -> Layers:
    """Predict the flow of a large image pair block by block.

    Parameters
    ----------
    predict : callable
        Predicts ``(C, H, W)`` from the windows of both images, such as
        `gdiv.flow.raft.hybrid.predict_hybrid`.
    reference, secondary : ndarray
        ``(H, W)`` or ``(C, H, W)``, the earlier and the later image on any brightness scale; NaN is
        no data.
    block : int
        Side of a block (pixel), a multiple of 8. Larger blocks take more memory.
    halo : int
        Pixels around each block, a multiple of 8. A larger halo brings the flow closer to that of
        the whole image.

    Returns
    -------
    ndarray, shape (C, H, W)
        float32, the prediction for each pixel.

    Notes
    -----
    Multiples of 8 pixels give the blocks the same cells as the whole image. The network scales some
    quantities by its whole input: the floor of the local contrast and the mean of the features.
    Here it scales them by the block, which changes the flow of the ``gdiv`` preset by hundredths of
    a pixel.
    """
    shape = reference.shape[-2:]
    whole: Layers | None = None
    for inner, outer, kept in block_windows(shape, block, halo):
        rows, columns = outer
        prediction = predict(reference[..., rows, columns], secondary[..., rows, columns])
        if whole is None:
            whole = np.empty((len(prediction), *shape), np.float32)
        whole[:, *inner] = prediction[:, *kept]
    assert whole is not None, "an image has at least one block"
    return whole
