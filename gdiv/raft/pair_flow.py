"""Predict the flow between two images of any size, in batches of overlapping windows.

A network that compares or normalises its whole input gives each window another answer, however
wide the overlap is. The windows are therefore faded into each other, which leaves no seams.
"""

import math
from collections import defaultdict
from collections.abc import Iterator
from itertools import batched, product

import numpy as np
import torch
from torch import Tensor, nn

from gdiv.base.conventions import MAX_BRIGHTNESS
from gdiv.base.parallel import without_nested_threads
from gdiv.paper.procedure import block_windows
from gdiv.pixels.arrays import Flow, Image, Mask, Window, within
from gdiv.raft.any_network import evaluating, find_device, run_on_pairs
from gdiv.raft.paper_network import Raft
from gdiv.raft.weights import check_runnable

#: Side of a block and of its halo, pixels. The memory of the costs grows with the fourth power of
#: the side.
BLOCK = 128, 32
#: The same for a network without `cosines`, such as ``paper``, which has larger cells and sees far.
WIDE_BLOCK = 640, 128
#: The halo of a tile is an eighth of its side, in multiples of this many pixels.
TILE_HALO = 16
#: Pixels without data that are kept around the data of a block; a multiple of every stride.
RIM = 8
#: Side of the paper's tiles, pixels.
TILE = 256
#: Least side of the tiles that are mapped; smaller ones are mostly halo.
MIN_TILE = 128
#: Pixels of a batch on a GPU: 16 of the paper's tiles. A CPU is fastest with one window at a time.
BATCH_PIXELS = 2**20
#: The same for a user's network. A RAFT like torchvision's samples one plane of costs per cell, and
#: cuDNN refuses 2**16 planes (PyTorch's issue 88380). This admits cells as small as 2 x 2 pixels.
OWN_BATCH_PIXELS = 2**17


def predict_flow(
    network: nn.Module,
    reference: Image,
    secondary: Image,
    tile: int | None = None,
) -> Flow:
    """Predict the displacement between two images with a network.

    Parameters
    ----------
    network : torch.nn.Module
        Any network for image pairs, on any device. It is switched to evaluation mode for the call.
    reference, secondary : ndarray, shape (H, W) or (C, H, W)
        Brightness on any scale. NaN and values of 1e15 or more are no data.
    tile : int, optional
        Predict overlapping tiles of about this side, in pixels, and blend them. Give the
        side of the training tiles for a network with instance normalisation. A network of your
        own gets that side by default, or else 256 pixels.

    Returns
    -------
    ndarray, shape (2, H, W)
        Displacement from the reference to the secondary in pixels, along columns and along rows.
        It is finite everywhere, and arbitrary where an image has no data.

    Raises
    ------
    ValueError
        If the shapes differ, the images do not have as many bands as the network takes, the
        network predicts NaN, or gdiv no longer has its layers.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> images = examples.cube().reflectance.values[:, 0]
    >>> gdiv.predict_flow(gdiv.new_network(), images[0], images[3]).shape
    (2, 128, 128)
    """
    check_runnable(network)
    with evaluating(network):
        return evaluate_flow(network, reference, secondary, tile)


@torch.inference_mode()
def evaluate_flow(network: nn.Module, reference: Image, secondary: Image, tile: int | None) -> Flow:
    """Do the work of `predict_flow` with a checked network that is in evaluation mode."""
    images = _join_images(network, reference, secondary)
    if tile is None and not isinstance(network, Raft):
        tile = max(getattr(network, "card", {}).get("tile", TILE), MIN_TILE)
    windows, overlap = _plan_windows(network, images.shape[-2:], tile)
    has_data = np.isfinite(images).any(1)
    wanted = [window for window in windows if has_data[0][window].any()]
    # Features that are centred locally do not depend on the size of the window.
    is_local = isinstance(network, Raft) and network.config.cosines
    crops = [_around_data(has_data, window) if is_local else window for window in wanted]

    torch.get_num_threads()  # the first call of PyTorch in a thread would undo the limit
    with without_nested_threads():
        pair = torch.from_numpy(images).to(find_device(network))
        shapes = {_measure(window) for window in windows}
        fades = {shape: _fade(shape, overlap, pair.device) for shape in shapes}
        weights = pair.new_zeros(pair.shape[2:])
        for window in windows:
            weights[window] += fades[_measure(window)]
        total = pair.new_zeros(2, *pair.shape[2:])
        for number, part in _predict_crops(network, pair, crops):
            window, crop = wanted[number], crops[number]
            total[:, *crop] += fades[_measure(window)][within(crop, window)] * part
        flow = (total / weights).cpu().numpy()
    if not np.isfinite(flow).all():
        raise ValueError("the network predicts NaN or infinite flows; check it, or train a new one")
    return flow


def _join_images(network: nn.Module, reference: Image, secondary: Image) -> Image:
    """Stack both images as ``(2, C, H, W)``, with NaN for no data."""
    numbers = (np.asanyarray(image, np.float32) for image in (reference, secondary))
    images = np.stack([np.ma.filled(image, np.nan) for image in numbers])
    bands = images.shape[1:-2] or (1,)
    channels = network.config.channels if isinstance(network, Raft) else bands[-1]
    if bands != (channels,):
        raise ValueError(
            f"the network takes images ({channels}, H, W), got shape {images.shape[1:]}; "
            f"select its bands, and predict one pair at a time"
        )
    images = images.reshape(2, channels, *images.shape[-2:])
    return np.where(np.abs(images) < MAX_BRIGHTNESS, images, np.float32(np.nan))


def _plan_windows(
    network: nn.Module, shape: tuple[int, ...], tile: int | None
) -> tuple[list[Window], int]:
    """Cover an image with windows, and add the least overlap of two neighbours."""
    if tile is None:
        assert isinstance(network, Raft)
        block, halo = BLOCK if network.config.cosines else WIDE_BLOCK
        outer = (each.outer for each in block_windows(shape, block, halo))
        return [(rows, columns) for rows, columns in outer], 2 * halo
    overlap = 2 * TILE_HALO * max(tile // (8 * TILE_HALO), 1)
    side = max(tile // RIM * RIM, overlap + TILE_HALO)
    rows, columns = (_spread_tiles(length, side, overlap) for length in shape)
    return list(product(rows, columns)), overlap


def _spread_tiles(length: int, side: int, overlap: int) -> list[slice]:
    """Cover an axis evenly with tiles of one side, so that they form batches."""
    if length <= side:
        return [slice(0, length)]
    count = math.ceil((length - overlap) / (side - overlap))
    starts = np.linspace(0, length - side, count).round().astype(int).tolist()
    return [slice(start, start + side) for start in starts]


def _around_data(has_data: Mask, window: Window) -> Window:
    """Find the part of a window in which either image has data; it begins with a whole cell."""
    _, *places = np.nonzero(has_data[:, *window])
    rows, columns = (
        slice(
            span.start + max(int(each.min()) // RIM - 1, 0) * RIM,
            min(span.start + int(each.max()) + 1 + RIM, span.stop),
        )
        for span, each in zip(window, places, strict=True)
    )
    return rows, columns


def _predict_crops(
    network: nn.Module, pair: Tensor, crops: list[Window]
) -> Iterator[tuple[int, Tensor]]:
    """Yield the number and the flow of each crop; those of one shape form batches."""
    by_shape = defaultdict(list)
    for number, crop in enumerate(crops):
        by_shape[_measure(crop)].append(number)
    pixels = BATCH_PIXELS if isinstance(network, Raft) else OWN_BATCH_PIXELS
    for shape, numbers in by_shape.items():
        size = 1 if pair.is_cpu else max(pixels // math.prod(shape), 1)
        for chosen in batched(numbers, size):  # noqa: B911
            batch = torch.stack([pair[..., *crops[number]] for number in chosen], dim=1)
            yield from zip(chosen, run_on_pairs(network, *batch)[-1], strict=True)


def _measure(window: Window) -> tuple[int, ...]:
    return tuple(span.stop - span.start for span in window)


def _fade(shape: tuple[int, ...], overlap: int, device: torch.device) -> Tensor:
    """Make weights that rise smoothly from the edges of a window, across the overlap."""
    ramps = []
    for length in shape:
        positions = torch.arange(length, dtype=torch.float32, device=device) + 0.5
        from_end = torch.minimum(positions, length - positions).clamp(max=overlap)
        ramps.append(torch.sin(math.pi / 2 * from_end / overlap) ** 2)
    return torch.outer(*ramps)
