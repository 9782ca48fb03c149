"""The texture of each summer where the ice shows its motion best, for the report's animation."""

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.base.parallel import load_in_task
from gdiv.maps.export import north_up
from gdiv.maps.flags import is_trusted
from gdiv.raft.joint_costs import REMOVED, stationary_part
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.covers import sample_places, share_bare
from gdiv.stack.preparation import MIN_SIDE, register_scenes
from gdiv.stack.product import describe_problem

#: Side of the excerpt, pixels; on a page, each is then large enough to be followed.
SHOWN = 144
#: Side of the area that is registered, which must include ground or much of the glacier.
REGISTERED = 512
#: Most scenes that are read, which bounds the memory.
SCENES = 50
#: Least bare ice of a scene that is averaged, as a share of that in the best scene of its summer.
CLEAR = 0.7


def clearest_summers(cube: xr.Dataset, stack: xr.Dataset) -> xr.DataArray | None:
    """Average each summer where the speed most exceeds its error; the stack may be thinned.

    The velocity chooses only the place. None if it follows no trusted ice through a year.
    """
    trusted = is_trusted(stack["flags"])
    if stack.attrs.get("verdict") or stack.attrs.get("travel_years") != 1 or not trusted.any():
        return None
    # The square keeps out icefalls, which are fast, but whose texture does not last a year.
    clarity = np.where(trusted, stack.v / stack.v_error**2, 0)
    sigma = SHOWN / 4 * stack.sizes["x"] / cube.sizes["x"]
    nearby = trusted * ndimage.gaussian_filter(clarity, sigma, mode="constant")
    row, column = np.unravel_index(nearby.argmax(), trusted.shape)
    centre = {"y": float(stack.y[row]), "x": float(stack.x[column])}
    is_solved = cube.time.dt.strftime("%Y-%m-%d").isin(stack.attrs["scene_dates"].split())
    cube = cube.isel(scene=is_solved.values)
    cube = cube.isel(scene=np.unique(np.linspace(0, cube.sizes["scene"] - 1, SCENES, dtype=int)))
    summers = _average_summers(standardise_cube(_around(cube, centre, REGISTERED), None, MIN_SIDE))
    return None if summers is None else north_up(_around(summers, centre, SHOWN)).texture


def _average_summers(cube: xr.Dataset) -> xr.Dataset | None:
    """Register the scenes, and average the local contrast of the clear ones of each summer."""
    problem = describe_problem(cube)
    bands = np.asarray(load_in_task(cube.reflectance.data))
    ice = cube.glacier.values
    stable = cube.stable.values if "stable" in cube else np.zeros_like(ice)
    bare = share_bare(sample_places(bands[:, 0], ice))
    if (scenes := register_scenes(problem, bands, ice, stable)) is None:
        return None

    dates = pd.DatetimeIndex(cube.time.values)
    seasons = np.unique(problem.seasons).tolist()
    textures = []
    times = []
    for season in seasons:
        own = problem.seasons == season
        clear = own & (bare >= CLEAR * bare[own].max())
        count = (scenes.images[clear] != 0).sum(0, dtype=np.float32)
        mean = scenes.images[clear].sum(0) / np.where(count > 0, count, np.float32("nan"))
        # Shading stays in place, and would hide the texture that moves.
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
