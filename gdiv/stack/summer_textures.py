"""The mean texture of each summer on the best measured ice, which the report animates.

The velocity chooses only the place, and the ground that is left out of the registration.
"""

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.base.parallel import load_in_task
from gdiv.maps.flags import is_trusted
from gdiv.maps.stores import north_up
from gdiv.pixels.arrays import Mask
from gdiv.pixels.stationary import REMOVED, stationary_part
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.covers import mask_passing_edges, sample_places, share_bare
from gdiv.stack.drift import visible_ground
from gdiv.stack.one_block import MIN_SIDE
from gdiv.stack.pairing import at_most, choose_pairs
from gdiv.stack.product import describe_problem
from gdiv.stack.registration import find_registration
from gdiv.stack.scene_contrast import Brightness, prepare_scenes

#: Side of the excerpt, pixels; on a page, each is then large enough to be followed.
SHOWN = 144
#: Side of the area that is registered, which must include ground or much of the glacier.
REGISTERED = 512
#: Most scenes that are read, which bounds the memory.
SCENES = 50
#: Pairs per scene that register them; more do not sharpen the summers.
PAIRS = 3
#: Least bare ice of a scene that is averaged, as a share of that in the best scene of its summer.
CLEAR = 0.7
#: Contrast of a masked edge. Zero would be no data, and leave a hole in a summer of few scenes.
BLANK = 1e-6


def clearest_summers(cube: xr.Dataset, stack: xr.Dataset) -> xr.DataArray | None:
    """Average each summer where the speed most exceeds its error; the stack may be thinned.

    The first band of the cube is shown. None if the stack follows no trusted ice through a year.
    """
    trusted = is_trusted(stack["flags"])
    if stack.attrs.get("verdict") or stack.attrs.get("travel_years") != 1 or not trusted.any():
        return None

    # 1. Choose the place. The square keeps out icefalls, whose texture does not last a year.
    speed, error = stack.v.values, stack.v_error.values
    sigma = SHOWN / 4 * stack.sizes["x"] / cube.sizes["x"]
    clarity = np.where(trusted, speed / error**2, 0)
    nearby = trusted * ndimage.gaussian_filter(clarity, sigma, mode="constant")
    row, column = np.unravel_index(nearby.argmax(), trusted.shape)
    centre = {"y": float(stack.y[row]), "x": float(stack.x[column])}

    # 2. Read the solved scenes around it.
    dates = np.datetime_as_string(cube.time.values, "D")
    solved = np.flatnonzero(np.isin(dates, stack.attrs["scene_dates"].split()))
    chosen = solved[np.unique(np.linspace(0, len(solved) - 1, SCENES, dtype=int))]
    part = standardise_cube(_around(cube.isel(scene=chosen), centre, REGISTERED), None, MIN_SIDE)
    moves = stack.v.copy(data=speed > 2 * error).sel(y=part.y, x=part.x, method="nearest")

    summers = _average_summers(part, moves.values)
    return None if summers is None else north_up(_around(summers, centre, SHOWN)).texture


def _average_summers(cube: xr.Dataset, moves: Mask) -> xr.Dataset | None:
    """Register the scenes on what does not move, and average the clear ones of each summer."""
    problem = describe_problem(cube)
    images = np.array(load_in_task(cube.reflectance.data[:, 0]))
    ice = cube.glacier.values
    stable = cube.stable.values if "stable" in cube else np.zeros_like(ice)
    if not (pairs := choose_pairs(problem.years)):
        return None

    # 1. Convert to local contrast. The edges of snow and shadow are blank, but no gaps.
    bare, has_data = share_bare(sample_places(images, ice)), np.isfinite(images)
    mask_passing_edges(images)
    facts = problem.years, problem.seasons, problem.views, ice, stable, problem.spacing
    scenes = prepare_scenes(Brightness(images, *facts), moves)
    scenes.images[has_data & np.isnan(images) & scenes.seen] = BLANK

    # 2. Register, as the stack first does.
    scenes = find_registration(
        scenes, at_most(pairs, PAIRS * len(images)), visible_ground(scenes)
    ).apply(scenes)

    # 3. Average. Shading stays in place, and would hide the texture that moves.
    dates = pd.DatetimeIndex(cube.time.values)
    seasons = np.unique(problem.seasons).tolist()
    textures, times = [], []
    for season in seasons:
        own = problem.seasons == season
        clear = own & (bare >= CLEAR * bare[own].max())
        count = (scenes.images[clear] != 0).sum(0, dtype=np.float32)
        mean = scenes.images[clear].sum(0) / np.where(count > 0, count, np.float32("nan"))
        stationary = stationary_part(mean, scenes.mean_without(season), scenes.ice)
        textures.append(mean - REMOVED * stationary * ice)
        times.append(dates[clear].mean().round("min"))
    coordinates = {"season": seasons, "time": ("season", times), "y": cube.y, "x": cube.x}
    return xr.Dataset({"texture": (("season", "y", "x"), np.stack(textures))}, coordinates)


def _around(maps: xr.Dataset, centre: dict[str, float], side: int) -> xr.Dataset:
    window = {}
    for axis, position in centre.items():
        middle = int(np.abs(maps[axis].values - position).argmin())
        start = max(min(middle - side // 2, maps.sizes[axis] - side), 0)
        window[axis] = slice(start, start + side)
    return maps.isel(window)
