"""The flow between two images of any size, block by block."""

from collections.abc import Callable
from functools import partial

import numpy as np
import torch

from gdiv.base.conventions import MAX_BRIGHTNESS
from gdiv.base.parallel import without_nested_threads
from gdiv.paper.displacement import block_windows
from gdiv.pixels.arrays import Flow, Image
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


@torch.inference_mode()
def predict_flow(
    network: Raft,
    reference: Image,
    secondary: Image,
    tile: int | None = None,
) -> Flow:
    """Predict the displacement between two images.

    Parameters
    ----------
    network : Raft
        Network, on any device. It is evaluated and then returned to its previous mode.
    reference, secondary : ndarray, shape (H, W) or (C, H, W)
        Brightness on any scale. NaN and values of 1e15 or more are no data.
    tile : int, optional
        Predict overlapping tiles of about this side, in pixels, and blend them. Give the
        side of the training tiles for a network with instance normalisation.

    Returns
    -------
    ndarray, shape (2, H, W)
        Displacement from the reference to the secondary in pixels, along columns and along rows.
        It is finite everywhere, and arbitrary where an image has no data.

    Raises
    ------
    ValueError
        If the shapes differ, the images do not have as many bands as the network takes, or
        gdiv no longer has the layers of the network.
    """
    check_runnable(network)
    numbers = (np.asanyarray(image, np.float32) for image in (reference, secondary))
    images = np.stack([np.ma.filled(image, np.nan) for image in numbers])
    channels = network.config.channels
    if (images.shape[1:-2] or (1,)) != (channels,):
        raise ValueError(
            f"the network takes images ({channels}, H, W), got shape {images.shape[1:]}; "
            f"select its bands, and predict one pair at a time"
        )
    images = np.where(np.abs(images) < MAX_BRIGHTNESS, images, np.float32(np.nan))
    training = network.training
    predict = partial(_predict_block, network.eval())
    block, halo = BLOCK if network.config.cosines else WIDE_BLOCK
    if tile is not None:
        halo = TILE_HALO * max(tile // (8 * TILE_HALO), 1)
        block = max(tile - 2 * halo, TILE_HALO) // 8 * 8
    torch.get_num_threads()  # the first call of PyTorch in a thread would undo the limit
    with without_nested_threads():
        flow = blend_blocks(predict, images[0], images[1], block, halo)
    network.train(training)
    return flow


def _predict_block(network: Raft, reference: Image, secondary: Image) -> Flow:
    """Flow between two images of at most 1.5 blocks a side, as in `predict_flow`."""
    flow = np.zeros((2, *reference.shape[-2:]), np.float32)
    if np.isnan(reference).all():  # as in most tiles of a masked scene
        return flow
    # Features that are centred locally do not depend on the size of the image.
    window = _around_data(reference, secondary) if network.config.cosines else np.s_[:, :]
    device = next(network.parameters()).device
    pair = []
    for image in (reference, secondary):
        bands = np.ascontiguousarray(image[..., *window])
        pair.append(torch.from_numpy(bands.reshape(1, -1, *bands.shape[-2:])).to(device))
    flow[:, *window] = network(*pair)[-1][0].cpu().numpy()
    return flow


def _around_data(reference: Image, secondary: Image) -> tuple[slice, ...]:
    """Find the rectangle in which either image has data; it begins with a whole cell."""
    *_, rows, columns = np.nonzero(np.isfinite(reference) | np.isfinite(secondary))
    return tuple(
        slice(max(each.min() // RIM - 1, 0) * RIM, each.max() + 1 + RIM) for each in (rows, columns)
    )


def blend_blocks(
    predict: Callable[[Image, Image], Flow],
    reference: Image,
    secondary: Image,
    block: int,
    halo: int,
) -> Flow:
    """Predict a flow block by block, and fade between the blocks across their halos.

    A network that compares or normalises its whole input gives each block another answer, however
    deep the halo is. Blocks that were only cut would leave seams.
    """
    weights = np.zeros(reference.shape[-2:], np.float32)
    total = np.zeros((2, *weights.shape), np.float32)
    for window in block_windows(weights.shape, block, halo):
        rows, columns = window.outer
        flow = predict(reference[..., rows, columns], secondary[..., rows, columns])
        weight = np.outer(*(_fade(length, 2 * halo) for length in flow.shape[1:]))
        total[:, rows, columns] += weight * flow
        weights[rows, columns] += weight
    return total / weights


def _fade(length: int, overlap: int) -> Image:
    """Make weights that rise smoothly from both ends; two that overlap add up to one."""
    positions = np.arange(length, dtype=np.float32) + 0.5
    from_end = np.minimum(positions, length - positions).clip(max=overlap)
    return np.sin(np.pi / 2 * from_end / overlap) ** 2
