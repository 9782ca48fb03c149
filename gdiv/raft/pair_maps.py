"""Apply a network of pairs to chosen pairs, or to any cube."""

import warnings
from threading import local

import numpy as np
import pandas as pd
import torch
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import InputError
from gdiv.base.formats import STATED_CHAIN
from gdiv.base.parallel import showing_progress
from gdiv.catalog import Chain, read_stored_chain
from gdiv.geo.sensors import find_band
from gdiv.paper.pair_registration import register_pairs
from gdiv.paper.procedure import (
    MIN_SIDE,
    average_pairs,
    match_pairs,
    prepare_images,
    screen_pairs,
)
from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.raft.any_network import copy_network
from gdiv.raft.device import copy_to_fastest_device, one_thread_on_gpu
from gdiv.raft.pair_flow import MIN_TILE, TILE, evaluate_flow
from gdiv.raft.paper_network import Raft
from gdiv.raft.weights import check_runnable
from gdiv.scenes.own_cube import restore_order, standardise_cube
from gdiv.scenes.own_masks import Masks
from gdiv.stack.product import find_latitude, with_crs_of
from gdiv.stack.screening import ScreenedCube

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
    "a map from single pairs has no uncertainties or flags, and greatly underestimates the speed "
    "where shading is stationary or the ice moves by many pixels; for a reliable velocity, use "
    "gdiv.velocity_from_stack"
)


def map_with_pairs(
    cube: xr.Dataset | xr.DataArray, masks: Masks | None, network: torch.nn.Module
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
    days = ((dates[second] - dates[first]) / pd.Timedelta(1, "D")).to_numpy()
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
    network: torch.nn.Module,
    tile: int = TILE,
    within: Mask | None = None,
) -> xr.Dataset:
    """Predict the displacement of every pair with a network.

    This is the counterpart of `gdiv.label_pairs` for a trained network. The computation is lazy.

    Parameters
    ----------
    images, pairs, chain : xarray.Dataset, pandas.DataFrame, gdiv.catalog.Chain
        As in `gdiv.label_pairs`.
    network : torch.nn.Module
        Any trained network for image pairs. It runs on a GPU if there is one.
    tile : int, optional
        Side of its training tiles, in pixels. The preset ``paper``, which normalises its features
        over the whole input, and a network of your own are given tiles of this size, or of 128.
    within : ndarray of bool, shape (H, W), optional
        Match only these pixels. All others are NaN in the result.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.label_pairs`.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.catalog import Chain
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> cube, pairs, ice = examples.pairs()
    >>> images = gdiv.prepare_images(cube, ice, Chain())
    >>> gdiv.predict_pairs(images, pairs, Chain(), gdiv.new_network()).u.shape
    (2, 128, 128)
    """
    check_runnable(network)
    needs_tiles = not isinstance(network, Raft) or network.config.norm
    matcher = _Matcher(copy_network(network).eval(), max(tile, MIN_TILE) if needs_tiles else None)
    return match_pairs(images, pairs, chain, matcher, within).assign_attrs(matcher="paper-raft")


class _Matcher:
    """Predicts within Dask's tasks, since only the worker that runs one can choose its device.

    Each thread has its own copy of the network, which may keep values on itself while it runs.
    """

    def __init__(self, network: torch.nn.Module, tile: int | None) -> None:
        self._network, self._tile = network, tile
        self._thread = local()

    def __reduce__(self) -> tuple[type, tuple[torch.nn.Module, int | None]]:
        return _Matcher, (self._network, self._tile)

    def __call__(self, reference: Image, secondary: Image) -> Flow:
        with one_thread_on_gpu(self._network):
            if not hasattr(self._thread, "network"):
                self._thread.network = copy_to_fastest_device(self._network)
            return evaluate_flow(self._thread.network, reference, secondary, self._tile)
