"""Score the maps of a study: at stakes, against a twin's truth, and on unseen scenes."""

from collections.abc import Mapping, Sequence
from typing import Any

import cv2
import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from odc.geo.geobox import GeoBox
from scipy import ndimage

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import listed
from gdiv.catalog import Glacier
from gdiv.checks.stake_comparison import MIN_OVERLAP, field_around
from gdiv.checks.surveys import YEAR, has_vectors, surveyed_ends
from gdiv.maps.standard_form import standardise_velocity
from gdiv.maps.years import REPEATS_LABEL, without_years
from gdiv.pixels.arrays import Flow, Image, Mask, Series, along_flow_ratio, ice_window
from gdiv.pixels.contrast import local_contrast
from gdiv.pixels.shifts import measure_shift
from gdiv.twin.truth import true_velocity

#: Least number of sites for an interval.
MIN_SITES = 5

#: Minimum speed of ice for the bias along flow, m/yr. Chosen by eye on the twin, where the error of
#: a match on slower ice is as large as the motion.
MIN_SPEED = 5.0
#: Maximum time over which the truth is integrated, years. Fast ice leaves the scene within a year.
MAX_YEARS = 1.0
TRUTH_SCORES = ("rmse", "mae", "median", "p95", "along", "valid")
#: Side of the blocks that are resampled, m. Errors are correlated over a few hundred metres.
BLOCK = 1000.0
REPLICATES = 300
TAIL = 2.5  # percent outside each bound of the interval
SEED = 20261126

#: Summers from which a whole one is held out, and otherwise the share of the dates.
SUMMERS, LAST_DATES = 3, 0.25
#: Sigma of the local contrast, pixels; the texture that moves is fine.
SIGMA = 1.5
#: Scenes that are predicted, and those that predict each of them; more would only take time.
PREDICTED, PREDICTING = 6, 8
#: Time beyond that of the nearest scene within which others predict too, years.
NEARBY = 0.5
#: Width of the ice along its margin that is not scored, since the margin stays in place; pixels.
EDGE = 2
#: Side of the window of a false glacier, that of its ice, and the gap to its ground; pixels.
WINDOW, PATCH, GAP = 144, 72, 10
#: Least pixels of its ice, and of its ground.
ENOUGH = 1500


def select_sites(
    stakes: gpd.GeoDataFrame, glacier: Glacier, ice: shapely.Geometry, grid: GeoBox
) -> pd.DataFrame:
    """Average the surveys within the years of a study, at the stakes that lie on its outline.

    Each such *site* counts once, however often it was surveyed. Only some methods have vectors
    beyond the outline, so a stake there would favour those. ``attrs["notes"]`` names the others.
    """
    stakes, notes = stakes.dropna(subset="speed").reset_index(drop=True), []
    surveys = _select_surveys(stakes, glacier)
    if len(others := stakes.drop(surveys.index)):
        notes.append(
            f"stakes outside the years of the study are not scored: {listed(sorted(others.year))}"
        )

    # A map is read between the middle of a path and its start, in the pixel that is nearest.
    sites = average_surveys(surveys, glacier.crs)
    is_on_ice = np.ones(len(sites), bool)
    for years in (0, 0.5):
        x, y = (sites[axis] + years * sites[f"v{axis}"].fillna(0) for axis in "xy")
        column, row = np.floor(~grid.affine @ (x.to_numpy(), y.to_numpy()))
        is_on_ice &= (column >= 0) & (column < grid.width) & (row >= 0) & (row < grid.height)
        is_on_ice &= shapely.contains_xy(ice, *(grid.affine @ (column + 0.5, row + 0.5)))
    if not is_on_ice.all():
        notes.append(
            f"stakes outside the outline are not scored: {listed(sites.index[~is_on_ice])}"
        )
    sites = sites[is_on_ice]
    sites.attrs["notes"] = notes
    return sites


def average_surveys(surveys: gpd.GeoDataFrame, crs: int | str) -> pd.DataFrame:
    """Average surveys by the name of their stake, each weighted by its duration.

    ``x`` and ``y`` lie half a year upstream of the middle of the paths, which is where an annual
    survey starts. ``vx`` and ``vy`` are along the axes of the map. Surveys without a direction
    have only a ``speed``, and their first position.
    """
    table = surveys.geometry.to_crs(crs).get_coordinates()
    if surveys.empty or not has_vectors(surveys):
        sites = table.assign(speed=surveys.speed).groupby(surveys["name"]).mean()
        return sites.assign(vx=np.nan, vy=np.nan).astype(float)

    travel = np.stack(surveyed_ends(surveys, crs), 1) - table
    direction = np.arctan2(travel.y, travel.x)
    table += travel / 2
    table["vx"] = surveys.speed * np.cos(direction)
    table["vy"] = surveys.speed * np.sin(direction)
    years = (surveys.end - surveys.start) / YEAR
    weights = years / years.groupby(surveys["name"]).transform("sum")
    sites = table.mul(weights, axis=0).groupby(surveys["name"]).sum(min_count=1)
    sites[["x", "y"]] -= sites[["vx", "vy"]].to_numpy() / 2
    return sites.assign(speed=np.hypot(sites.vx, sites.vy))


def _select_surveys(stakes: gpd.GeoDataFrame, glacier: Glacier) -> gpd.GeoDataFrame:
    years = glacier.years
    if not has_vectors(stakes):
        ends = [seasons[-1] for seasons in years.sets.values()]
        return stakes[stakes.year.between(min(ends), max(ends))]
    first = pd.Timestamp(glacier.season.dates(years.seasons[0])[0])
    last = pd.Timestamp(glacier.season.dates(years.seasons[-1])[1])
    shared = stakes.end.clip(upper=last) - stakes.start.clip(lower=first)
    shorter = (stakes.end - stakes.start).clip(upper=last - first)
    return stakes[shared >= MIN_OVERLAP * shorter]


def compare_with_sites(velocity: xr.Dataset, sites: pd.DataFrame, crs: int | str) -> pd.DataFrame:
    """Compare a velocity map with the mean surveyed velocity at each site.

    This function scores the methods of a study. It reads the nearest vector at each site within the
    map, and treats a gap as zero motion. To validate a map against individual surveys, use
    `gdiv.compare_with_stakes`.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx`` and ``vy`` in m/yr, and optionally ``v_error``.
    sites : pandas.DataFrame
        The mean annual survey of each stake: its surveyed position ``x`` and ``y`` at the start of
        the year, its ``speed``, and ``vx`` and ``vy``, which are NaN without a direction.
    crs : int or str
        Projection of the map and of the sites.

    Returns
    -------
    pandas.DataFrame
        The ``measured`` and the ``estimated`` speed, the map's uncertainty ``error``, and the
        ``residual``, all in m/yr. The residual is the length of the vector difference, or the
        absolute difference of the speeds if the survey has no direction.

    Examples
    --------
    >>> import gdiv
    >>> import pandas as pd
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> site = {"x": 340_640, "y": 5_089_360, "speed": 33.0, "vx": 33.0, "vy": 0.0}
    >>> table = gdiv.compare_with_sites(examples.velocity(), pd.DataFrame([site]), 32632)
    >>> table.residual.round().tolist()
    [3.0]
    """
    # A vector is stored at the start of the path whose mean it is.
    travel = velocity.attrs.get("travel_years", velocity.attrs.get("longest_years", 1))
    vectors = sites[["vx", "vy"]].fillna(0).to_numpy(float)
    middles = sites[["x", "y"]].to_numpy(float) + vectors / 2
    starts = middles - vectors * travel / 2
    field = field_around(without_years(velocity), np.concatenate([middles, starts]), crs)
    is_inside = field.contains(middles)
    sites, starts = sites[is_inside], starts[is_inside]
    vx, vy = np.nan_to_num(field.nearest(field.vectors, starts, np.nan))

    table = pd.DataFrame({"measured": sites.speed, "estimated": np.hypot(vx, vy)})
    table["error"] = field.nearest(field.read("v_error"), starts, np.nan)
    of_speeds = abs(table.estimated - table.measured)
    table["residual"] = np.hypot(vx - sites.vx, vy - sites.vy).fillna(of_speeds)
    if REPEATS_LABEL in velocity:
        table[REPEATS_LABEL] = field.nearest(field.read(REPEATS_LABEL) == 1, starts)
    return table.astype(float)


def average_residuals(
    residuals: pd.Series, groups: Mapping[Any, Sequence[str]]
) -> dict[str, float]:
    """Average over all sites, with a 95 % interval if they are enough, and over each group."""
    scores = {"at_stakes": residuals.mean()}
    if len(residuals) >= MIN_SITES:
        from scipy import stats  # slow to import, and every command loads this module

        drawn = stats.bootstrap([residuals], np.mean, method="percentile", random_state=0)
        scores["at_stakes_low"], scores["at_stakes_high"] = drawn.confidence_interval
    return scores | {group: residuals.reindex(names).mean() for group, names in groups.items()}


def true_mosaic(mosaic: xr.Dataset, truth: xr.Dataset) -> xr.Dataset:
    """Compute the true ``vx`` and ``vy`` over the time for which a map follows the ice.

    For a mean of pairs, that is a year, or its longest pair if that is shorter.
    """
    if "travel_years" in mosaic.attrs:  # a stack
        span = (mosaic.attrs["date_start"], mosaic.attrs["date_end"])
        return true_velocity(truth, mosaic.attrs["travel_years"], span)
    years = min(MAX_YEARS, mosaic.attrs["longest_years"])
    period = None
    if "first_date" in mosaic.attrs:
        period = (mosaic.attrs["first_date"], mosaic.attrs["last_date"])
    return true_velocity(truth, years, period)


def compare_with_truth(velocity: xr.Dataset, truth: xr.Dataset, ice: Mask) -> dict[str, float]:
    """Score a velocity map against the ground truth of a synthetic glacier.

    Parameters
    ----------
    velocity, truth : xarray.Dataset
        ``vx``, ``vy`` (m/yr) with dimensions ``(y, x)`` on one grid.
    ice : ndarray of bool, shape (H, W)
        Pixels to compare.

    Returns
    -------
    dict
        ``rmse`` and ``mae`` of the velocity vector, ``median`` and ``p95`` of the length of its
        error (m/yr); ``along``, the median bias along flow as a fraction of the true speed,
        negative where the map underestimates the speed, on ice faster than 5 m/yr; ``valid``, the
        fraction of ice with a velocity. All but ``valid`` are NaN if no pixel can be compared. The
        map of a joint RAFT also has ``repeated``, the fraction of the ice where it uses the stack's
        vectors, and ``own_rmse``, which leaves that ice out.

    Raises
    ------
    ValueError
        If the two are on different grids.

    Examples
    --------
    A map that underestimates the motion by 10 %:

    >>> ones = xr.DataArray(np.ones((2, 2)), dims=("y", "x"))
    >>> truth = xr.Dataset({"vx": 30 * ones, "vy": -40 * ones})
    >>> scores = compare_with_truth(0.9 * truth, truth, ice=np.ones((2, 2), bool))
    >>> {name: round(scores[name], 2) for name in ("rmse", "along", "valid")}
    {'rmse': 5.0, 'along': -0.1, 'valid': 1.0}
    """
    velocity, truth = xr.align(velocity, truth, join="exact")
    estimate, reference = _read_vectors(velocity), _read_vectors(truth)
    error = np.hypot(*(estimate - reference))
    valid = ice & np.isfinite(error)
    if not valid.any():
        return dict.fromkeys(TRUTH_SCORES, float("nan")) | {"valid": 0.0}
    moving = valid & (np.hypot(*reference) > MIN_SPEED)
    along = along_flow_ratio(estimate, reference, moving)
    scores = {
        "rmse": float(np.sqrt(np.mean(error[valid] ** 2))),
        "mae": float(error[valid].mean()),
        "median": float(np.median(error[valid])),
        "p95": float(np.percentile(error[valid], 95)),
        "along": float(np.median(along) - 1) if along.size else float("nan"),
        "valid": float(valid.sum() / ice.sum()),
    }
    if REPEATS_LABEL in velocity:
        repeated = velocity[REPEATS_LABEL].values == 1
        own = error[valid & ~repeated]
        scores["repeated"] = float(repeated[ice].mean())
        scores["own_rmse"] = float(np.sqrt(np.mean(own**2))) if own.size else float("nan")
    return scores


def _read_vectors(velocity: xr.Dataset) -> Flow:
    """Read ``vx`` and ``vy`` as one array (2, H, W) in m/yr."""
    components = standardise_velocity(velocity[["vx", "vy"]])
    return np.stack([components.vx.values, components.vy.values])


def score_intervals(velocity: xr.Dataset, truth: xr.Dataset, ice: Mask) -> dict[str, float]:
    """Compute ``rmse_low`` and ``rmse_high``, the 95 % interval of the RMSE on ice, in m/yr."""
    square = ((_read_vectors(velocity) - _read_vectors(truth)) ** 2).sum(0)
    valid = ice & np.isfinite(square)
    if not valid.any():
        return dict.fromkeys(("rmse_low", "rmse_high"), float("nan"))
    y, x = velocity.y.values, velocity.x.values
    rows, columns = (y.max() - y) // BLOCK, (x - x.min()) // BLOCK
    _, block = np.unique((rows[:, None] * x.size + columns)[valid], return_inverse=True)
    sums = np.bincount(block, square[valid])
    pixels = np.bincount(block)
    draws = np.random.default_rng(SEED).integers(0, len(sums), (REPLICATES, len(sums)))
    replicates = np.sqrt(sums[draws].sum(1) / pixels[draws].sum(1))
    low, high = np.percentile(replicates, [TAIL, 100 - TAIL])
    return {"rmse_low": float(low), "rmse_high": float(high)}


def hold_out(cube: xr.Dataset) -> xr.DataArray:
    """Choose the scenes to hold out for `gdiv.score_on_unseen`.

    With three or more summers, the first summer is held out. With fewer, the first dates are.

    Parameters
    ----------
    cube : xarray.Dataset
        Scenes with their ``time`` and ``season_year``.

    Returns
    -------
    xarray.DataArray of bool
        True for the scenes that must not be used to compute a map. At least two dates always
        remain, so a very small cube has no held-out scene.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> unseen = gdiv.hold_out(examples.study().open("all-scenes"))
    >>> int(unseen.sum()), unseen.size
    (3, 9)
    """
    if np.unique(cube.season_year).size >= SUMMERS:
        return (cube.season_year == cube.season_year.min()).reset_coords(drop=True)
    days = cube.time.dt.floor("D").reset_coords(drop=True)
    dates = np.unique(days)
    return days.isin(dates[: min(int(np.ceil(LAST_DATES * dates.size)), dates.size - 2)])


def score_on_unseen(
    maps: Mapping[str, xr.Dataset], cube: xr.Dataset, masks: xr.Dataset, unseen: xr.DataArray
) -> pd.Series:
    """Score velocity maps by how well they predict the texture of held-out scenes.

    This validates maps where there are no stakes. Each map is used to warp the nearest remaining
    scenes to the date of a held-out scene. The score is the correlation between the prediction and
    that scene on the ice, after removing the stationary pattern from both. All maps are scored on
    the same pixels, and gaps are treated as zero motion.

    Parameters
    ----------
    maps : mapping of str to xarray.Dataset
        ``vx`` and ``vy`` in m/yr, on the grid of the cube.
    cube, masks : xarray.Dataset
        As for `gdiv.velocity_from_stack`, north up. Only the first band is used.
    unseen : xarray.DataArray of bool
        From `gdiv.hold_out`.

    Returns
    -------
    pandas.Series
        The correlation of each map, and of ``zero`` motion; higher is better. On a real glacier,
        even a perfect map scores far below 1, because most of the texture changes.

    Examples
    --------
    >>> import gdiv
    >>> import xarray as xr
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> cube, masks = examples.study().open("all-scenes"), examples.study().open("masks")
    >>> unseen = gdiv.hold_out(cube)
    >>> east = 30.0 * masks.glacier
    >>> maps = {"true": xr.Dataset({"vx": east, "vy": 0 * east})}
    >>> gdiv.score_on_unseen(maps, cube, masks, unseen).idxmax()
    'true'
    """
    is_unseen, spacing = unseen.values, float(abs(cube.x[1] - cube.x[0]))
    years = ((cube.time - cube.time.min()) / np.timedelta64(1, "D")).values / DAYS_PER_YEAR
    images = _align(cube.reflectance[:, 0], masks.stable.values, ~is_unseen)
    ice = ndimage.binary_erosion(masks.glacier.values, iterations=EDGE)

    # 1. What stays in place is the mean of the other scenes.
    staying = _average(images[~is_unseen])
    flows = {"zero": np.zeros((2, *ice.shape), np.float32)}
    for name, each in maps.items():
        vx, vy = _read_vectors(each)
        flows[name] = np.nan_to_num([vx, -vy]) / np.float32(spacing)

    # 2. Predict the clearest unseen scenes, and sum the products that a correlation needs.
    shown = np.isfinite(images[:, ice]).sum(1)
    sums = {name: np.zeros(3) for name in flows}
    for scene in _choose(np.flatnonzero(is_unseen), shown, PREDICTED):
        lags = years[scene] - years
        nearest = ~is_unseen & (abs(lags) <= abs(lags[~is_unseen]).min() + NEARBY)
        others = _choose(np.flatnonzero(nearest), shown, PREDICTING)
        pixels = ice & np.isfinite(images[scene])
        found = _remove(images[scene][pixels], staying[pixels])
        for name, flow in flows.items():
            carried = _average([_carry(images[n] - staying, lags[n] * flow) for n in others])
            predicted = _remove(carried[pixels], staying[pixels])
            sums[name] += [found @ predicted, found @ found, predicted @ predicted]
    scores = {
        name: ab / np.sqrt(aa * bb) if aa * bb else np.nan for name, (ab, aa, bb) in sums.items()
    }
    return pd.Series(scores, dtype=float)


def _align(scenes: xr.DataArray, stable: Mask, is_seen: Mask) -> Image:
    """Compute the contrast of each scene, and shift it to the others if it has stable ground."""
    images = np.stack([local_contrast(scene.values, SIGMA) for scene in scenes])
    if not stable.any():
        return images
    common = _average(images[is_seen])
    for image in images:
        shift = measure_shift(common, image, stable)
        image[:] = _carry(image, -np.array([shift["shift_x"], shift["shift_y"]])[:, None, None])
    return images


def _choose(scenes: np.ndarray, shown: Series, most: int) -> np.ndarray:
    return scenes[np.argsort(-shown[scenes], kind="stable")[:most]]


def _average(images: Image | list[Image]) -> Image:
    """Average the images that have data at each pixel; zero where none has."""
    return np.nansum(images, 0) / np.isfinite(images).sum(0, dtype=np.float32).clip(1)


def _carry(image: Image, motion: Flow) -> Image:
    """Move an image to the right and down, by pixels."""
    rows, columns = np.indices(image.shape, np.float32)
    x, y = (columns - motion[0]).astype(np.float32), (rows - motion[1]).astype(np.float32)
    return np.asarray(cv2.remap(image, x, y, cv2.INTER_CUBIC, borderValue=np.nan), np.float32)


def _remove(values: Image, pattern: Image) -> Series:
    """Subtract the multiple of a pattern that fits some values best."""
    exact, basis = values.astype(float), pattern.astype(float)
    return exact - basis * float(exact @ basis) / max(float(basis @ basis), 1e-12)


def make_false_glacier(cube: xr.Dataset, masks: xr.Dataset) -> xr.Dataset | None:
    """Label a patch of stable ground as ice, to test a method for false motion.

    The patch does not move, so any speed that a method finds there is an error.

    Parameters
    ----------
    cube, masks : xarray.Dataset
        As for `gdiv.velocity_from_stack`.

    Returns
    -------
    xarray.Dataset or None
        ``glacier`` and ``stable`` on a small window of the grid. None if there is too little stable
        ground.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> cube = examples.cube()
    >>> masks = cube[["glacier"]].assign(stable=~cube.glacier)
    >>> patch = gdiv.make_false_glacier(cube, masks).glacier
    >>> bool(patch.any()), bool((patch & cube.glacier).any())
    (True, False)
    """
    has_data = cube.reflectance[:, 0].notnull().mean("scene").values >= 0.5
    ground = masks.stable.values & has_data
    window = ice_window(ground, WINDOW)
    ground = ground[window["y"], window["x"]]
    rows, columns = (abs(np.arange(side) - (side - 1) / 2) for side in ground.shape)
    from_middle = np.maximum(rows[:, None], columns)
    ice, around = ground & (from_middle < PATCH / 2), ground & (from_middle > PATCH / 2 + GAP)
    if min(ice.sum(), around.sum()) < ENOUGH:
        return None
    return masks[["glacier", "stable"]].isel(window).copy(data={"glacier": ice, "stable": around})
