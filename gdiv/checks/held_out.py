"""Two tests that need no survey: scenes that a map has not seen, and ground that does not move."""

from collections.abc import Mapping

import cv2
import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.pixels.contrast import local_contrast
from gdiv.scenes.masks import ice_window
from gdiv.scenes.shifts import measure_shift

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


def hold_out(cube: xr.Dataset) -> xr.DataArray:
    """Choose the scenes of a test: the first summer, or of under three summers the first dates.

    Parameters
    ----------
    cube : xarray.Dataset
        Scenes with their ``time`` and ``season_year``.

    Returns
    -------
    xarray.DataArray of bool
        True for the scenes that no map may see. At least two dates remain, so none may be true.
    """
    if np.unique(cube.season_year).size >= SUMMERS:
        return (cube.season_year == cube.season_year.min()).reset_coords(drop=True)
    days = cube.time.dt.floor("D").reset_coords(drop=True)
    dates = np.unique(days)
    return days.isin(dates[: min(int(np.ceil(LAST_DATES * dates.size)), dates.size - 2)])


def score_on_unseen(
    maps: Mapping[str, xr.Dataset], cube: xr.Dataset, masks: xr.Dataset, unseen: xr.DataArray
) -> pd.Series:
    """Measure how well some maps predict the texture of scenes that they have not seen.

    Each map carries the texture of the nearest other scenes to the date of an unseen one. The score
    is the correlation of the two on the ice, after the pattern that stays has been removed from
    both. Every map is scored on the same pixels, and a gap counts as no motion.

    Parameters
    ----------
    maps : mapping of str to xarray.Dataset
        ``vx`` and ``vy`` in m/yr, on the grid of the cube.
    cube, masks : xarray.Dataset
        As for `gdiv.velocity_from_stack`, north up. The first band counts.
    unseen : xarray.DataArray of bool
        From `gdiv.hold_out`.

    Returns
    -------
    pandas.Series
        The correlation of each map, and of ``zero`` motion; higher is better. A perfect map stays
        far below 1, since most of the texture changes.
    """
    is_unseen, spacing = unseen.values, float(abs(cube.x[1] - cube.x[0]))
    years = ((cube.time - cube.time.min()) / np.timedelta64(1, "D")).values / DAYS_PER_YEAR
    images = _align(cube.reflectance[:, 0], masks.stable.values, ~is_unseen)
    ice = ndimage.binary_erosion(masks.glacier.values, iterations=EDGE)

    # 1. What stays in place is the mean of the other scenes.
    staying = _average(images[~is_unseen])
    flows = {"zero": np.zeros((2, *ice.shape), np.float32)}
    for name, each in maps.items():
        flows[name] = np.nan_to_num([each.vx.values, -each.vy.values]) / np.float32(spacing)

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
    """Declare a patch of stable ground to be ice; any speed that a method finds there is an error.

    Parameters
    ----------
    cube, masks : xarray.Dataset
        As for `gdiv.velocity_from_stack`.

    Returns
    -------
    xarray.Dataset or None
        ``glacier`` and ``stable`` on a small window of the grid. None without enough ground.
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
