"""Apply the paper's RAFT: to two images, to chosen pairs, or to any cube."""

import warnings
from collections.abc import Callable
from functools import partial

import numpy as np
import pandas as pd
import torch
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR, MAX_BRIGHTNESS
from gdiv.base.errors import InputError
from gdiv.base.formats import STATED_CHAIN
from gdiv.base.parallel import showing_progress, without_nested_threads
from gdiv.catalog import Chain, read_stored_chain
from gdiv.paper.procedure import (
    MIN_SIDE,
    average_pairs,
    block_windows,
    match_pairs,
    prepare_images,
    screen_pairs,
)
from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.raft.device import on_fastest_device, one_thread_on_mps
from gdiv.raft.paper_network import Raft
from gdiv.raft.weights import check_runnable
from gdiv.scenes.own_cube import restore_order, standardise_cube
from gdiv.scenes.own_masks import Masks
from gdiv.scenes.pair_registration import register_pairs
from gdiv.scenes.sensors import find_band
from gdiv.stack.product import find_latitude, with_crs_of
from gdiv.stack.screening import ScreenedCube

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
#: Pairs that are screened and matched at most; the paper's profiles have 12 to 170.
MAX_PAIRS = 60
#: A clear scene has data on this share of the ice that the best scene shows.
CLEAR = 0.5
#: Largest difference of an annual pair from a year, days.
SEASON_DAYS = 45
#: Without annual pairs, the intervals within this factor of the nearest to a year count.
INTERVAL_FACTOR = 1.5
#: Months with the least snow, north and south of the equator.
NORTHERN_SUMMER, SOUTHERN_SUMMER = (7, 8, 9), (1, 2, 3)
#: Note of every map; the Rhone Glacier is an example.
CAUTION = (
    "a map from single pairs has no errors or flags, and is far too slow where shading stays in "
    "place or the ice moves by many pixels; for a velocity to quote, use gdiv.velocity_from_stack"
)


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
        slice(max(int(each.min()) // RIM - 1, 0) * RIM, each.max() + 1 + RIM)
        for each in (rows, columns)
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


def map_with_pairs(
    cube: xr.Dataset | xr.DataArray, masks: Masks | None, network: Raft
) -> xr.Dataset:
    """Map any cube as `gdiv.average_pairs` does, without errors or flags.

    The network's card gives the steps of its training; without one, those of the paper apply.
    """
    card = getattr(network, "card", {})
    chain = read_stored_chain(card[STATED_CHAIN]) if STATED_CHAIN in card else Chain()

    # 1. The network reads one band: the near infrared, or else the first.
    standard = standardise_cube(cube, masks, MIN_SIDE)
    band = find_band([str(name) for name in standard.band.values], "nir") or 1

    # 2. Leave out empty dates and copies, and choose pairs that show the texture of the ice.
    screened = ScreenedCube(standard.isel(band=[band - 1]))
    scenes, ice = screened.cube.isel(band=0, drop=True), screened.ice
    scenes = scenes.assign_coords(scene=np.arange(scenes.sizes["scene"]).astype(str))
    pairs = screen_pairs(scenes, ice, list_annual_pairs(scenes), chain)
    if chain.registration:
        pairs = _register(scenes, pairs)

    # 3. Match them, and average their components.
    images = prepare_images(scenes, ice, chain)
    matched = predict_pairs(images, pairs, chain, network, card.get("tile", TILE))
    on_ice = matched[["u", "v"]].where(scenes.glacier.variable)
    with showing_progress(f"RAFT on {len(pairs)} pairs"):
        velocity = restore_order(average_pairs(on_ice).compute(), standard)
    notes = [CAUTION, *screened.name_copies(np.zeros(scenes.sizes["scene"], bool))]
    velocity.attrs["notes"] = "\n".join(notes)
    for note in notes:
        warnings.warn(note, stacklevel=3)
    return with_crs_of(velocity, standard)


def list_annual_pairs(scenes: xr.Dataset) -> pd.DataFrame:
    """List pairs of clear summer scenes of one orbit, a year apart, or the nearest that exist."""
    dates, orbits = pd.DatetimeIndex(scenes.time.values), scenes.orbit.values
    shown = (scenes.reflectance.notnull() & scenes.glacier).sum(("y", "x")).values
    first, second = np.triu_indices(len(dates), 1)
    days = ((dates[second] - dates[first]) / pd.Timedelta(days=1)).to_numpy()
    clear = np.minimum(shown[first], shown[second]) / max(shown.max(), 1)
    kept = (days >= 0.5) & (clear > 0)
    if not kept.any():
        raise InputError("fewer than two dates show the ice; add scenes, or check the outline")

    def prefer(wanted: np.ndarray) -> np.ndarray:
        return kept & wanted if (kept & wanted).any() else kept

    kept = prefer(clear >= CLEAR)
    kept = prefer(abs(days - DAYS_PER_YEAR) <= SEASON_DAYS)
    mismatch = abs(np.log(days.clip(0.5) / DAYS_PER_YEAR))
    kept = prefer(mismatch <= mismatch[kept].min() + np.log(INTERVAL_FACTOR))
    is_southern = (find_latitude(scenes) or 0) < 0
    is_summer = dates.month.isin(SOUTHERN_SUMMER if is_southern else NORTHERN_SUMMER)
    kept = prefer(is_summer[first] & is_summer[second])
    kept = prefer(orbits[first] == orbits[second])

    # Among equally clear pairs, chance spreads the choice over all years.
    shuffled = np.random.default_rng(0).permutation(np.flatnonzero(kept))
    best = shuffled[np.argsort(-clear[shuffled].round(1), kind="stable")]
    chosen = np.sort(best[:MAX_PAIRS])
    pairs = pd.DataFrame({"days": days[chosen], "years": days[chosen] / DAYS_PER_YEAR})
    for role, numbers in (("reference", first[chosen]), ("secondary", second[chosen])):
        pairs[role] = scenes.scene.values[numbers]
        pairs[f"{role}_date"] = dates[numbers]
    return pairs


def _register(scenes: xr.Dataset, pairs: pd.DataFrame) -> pd.DataFrame:
    """Measure the shift of each pair on stable ground; a cube without any counts as aligned."""
    if "stable" not in scenes or not scenes.stable.any():
        return pairs.assign(shift_x=0.0, shift_y=0.0)
    unclassified = scenes.assign(snow=xr.zeros_like(scenes.reflectance, bool))
    pairs = register_pairs(unclassified, pairs, scenes, aligned=True, keep_best=True)
    return pairs[pairs.verdict == "use"]


def predict_pairs(
    images: xr.Dataset,
    pairs: pd.DataFrame,
    chain: Chain,
    network: Raft,
    tile: int = TILE,
    within: Mask | None = None,
) -> xr.Dataset:
    """Match every pair with a network, lazily.

    Parameters
    ----------
    images, pairs, chain : xarray.Dataset, pandas.DataFrame, gdiv.catalog.Chain
        As in `gdiv.label_pairs`.
    network : Raft
        The trained network. It matches on a GPU where there is one.
    tile : int, optional
        Side of its training tiles, in pixels. A network that normalises its features over the
        whole input, as the preset ``paper`` does, is given tiles of this size, or of 128.
    within : ndarray of bool, shape (H, W), optional
        Match only these pixels; the others get no vector.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.label_pairs`.
    """
    check_runnable(network)
    predict = partial(_predict, network, max(tile, MIN_TILE) if network.config.norm else None)
    return match_pairs(images, pairs, chain, predict, within).assign_attrs(matcher="paper-raft")


def _predict(network: Raft, tile: int | None, reference: Image, secondary: Image) -> Flow:
    """Predict within a task, since only the worker that runs it can choose its device."""
    with one_thread_on_mps():
        return predict_flow(on_fastest_device(network), reference, secondary, tile)
