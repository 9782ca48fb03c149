"""Velocity of a glacier from all scenes of a cube, with errors, flags and years."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR, MARKS
from gdiv.base.errors import InputError
from gdiv.base.files import expand_home
from gdiv.base.installation import __version__
from gdiv.base.parallel import single_blas_thread
from gdiv.base.safe_writing import write_result
from gdiv.geo.dates import name_seasons
from gdiv.geo.grid import with_crs
from gdiv.geo.rasters import SYNTHETIC_MARK
from gdiv.geo.sensors import find_band
from gdiv.maps.areas import NOISE_AREA, SQUARE_METRES_PER_KM2
from gdiv.maps.periods import PART_OF_YEAR, PERIODS, name_part_in
from gdiv.maps.stores import CF_ATTRIBUTES, is_own_store
from gdiv.maps.tiled import StoredMap, Tile, list_tiles, write_tiles
from gdiv.maps.uncertainty import SHARED_ERROR
from gdiv.maps.years import list_years
from gdiv.pixels.arrays import Window, meet, whole_of
from gdiv.pixels.contrast import describe_weights
from gdiv.scenes.own_cube import FROM_DATA, restore_order, standardise_cube
from gdiv.scenes.own_masks import Masks
from gdiv.scenes.passes import date_terrain_change, share_unknown_orbits
from gdiv.stack import STACK
from gdiv.stack.assembly import Layers
from gdiv.stack.averaging import Periods
from gdiv.stack.blocks import Blocks, report
from gdiv.stack.fitting import Settings
from gdiv.stack.one_block import MIN_SIDE, Problem
from gdiv.stack.pairing import LAG_CLASSES
from gdiv.stack.screening import ScreenedCube
from gdiv.stack.seasons import name_part_of_year, to_years
from gdiv.stack.speed_in_time import NOISE_PIXELS
from gdiv.stack.summary import with_change
from gdiv.stack.verdict import (
    Departure,
    collect_notes,
    give_verdict,
    name_hidden_ice,
    name_lacks,
    shows_motion,
    state_stillness,
    warn_of_notes,
    withhold_motion,
)
from gdiv.stack.within_season import describe_months

#: Part of the information from which a lag class is named.
NAMED = 0.03
#: Displacement of the ice in a scene of an unknown orbit, m, and at most in pixels. Two orbits of
#: Sentinel-2 or Landsat show it 10 m apart where the elevation model is 30 to 50 m off.
PARALLAX, PARALLAX_PIXELS = 3.0, 0.3
#: Maps of the mean, and of each year, on which the statements about the whole stack rest.
JUDGED = ("flags", "v", "vx", "vy", "v_error", "v_trend", "v_trend_error", "v_seasonal")
JUDGED_YEARLY = ("v", "count", "flags")


def velocity_from_stack(
    cube: xr.Dataset | xr.DataArray,
    masks: Masks | None = None,
    *,
    max_speed: float | None = None,
    fill: bool = True,
    stationary: bool = True,
    physics: bool = True,
    steady: bool = False,
    checkpoints: str | Path | None = None,
    store: str | Path | None = None,
) -> xr.Dataset:
    """Compute the velocity of a glacier and its uncertainty from all of its scenes at once.

    This is the recommended way to measure a glacier. It separates the texture that moves with the
    ice from stationary patterns, such as shading and fixed crevasse fields, which a single pair
    cannot do. The scenes need no prior screening or co-registration, need not show stable ground,
    and may come from several orbits. The time intervals of the pairs are chosen to suit the speed
    of the ice. Three or more summers give the best results.

    Parameters
    ----------
    cube : xarray.Dataset or xarray.DataArray
        From `gdiv.open_stack` or `gdiv.load_cube`, or your own, as from stackstac or odc-stac; it
        may be lazy. It needs a date for each scene, coordinates of the pixels and their CRS, and
        ``orbit`` if there are several. Bands are a dimension or variables. See "Your own cubes" in
        the guide to your own scenes. Dates without data, and pixels that repeat another date, are
        left out.
    masks : xarray.Dataset, xarray.DataArray, geopandas.GeoDataFrame, path or dict, optional
        A mask of the ice alone, or ``glacier``, ``stable`` and ``unstable`` ground and
        ``elevation`` by name, on any grid; by default those in the cube. Each is optional. Without
        ``glacier``, every pixel with data is treated as ice, unless it is stable.
    max_speed : float, optional
        Highest speed to search for, in m/yr. By default, the search range widens automatically.
    fill : bool, optional
        Fill gaps with vectors from the prior. These have the flag ``filled``.
    stationary : bool, optional
        Model the stationary pattern. Switch this off only to study its effect.
    physics : bool, optional
        Use a prior that favours slow flow at the valley walls and conservation of flux. If False,
        the prior favours only smoothness.
    steady : bool, optional
        Assume that the flow is the same at all times. Switch this on only to study the effect of
        modelling change.
    checkpoints : str or pathlib.Path, optional
        Folder in which each solved block is stored. A later call reuses the blocks that have the
        same pixels, masks, options and code. Delete the folder when you have saved the result.
    store : str or pathlib.Path, optional
        Zarr store to which the maps are written tile by tile, for areas that exceed the memory. The
        result is then lazy. An existing store is overwritten only if it holds a velocity from gdiv,
        and only after the new one is complete.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` (along the axes of the map), the speed ``v`` and their uncertainties in m/yr,
        ``count``, ``flags`` and the ``resolution`` in m, as the mean of all years, on the ice and
        up to 40 pixels around it. As for an annual pair, a vector is the mean velocity of the ice
        that starts at its pixel. Each year has its own maps, such as ``vx_2021``, which
        `annual_velocity` arranges along ``year``. ``v_trend`` is in m/yr per year, and
        ``v_seasonal`` is summer minus winter. The attributes ``change`` and ``seasons`` describe
        both in words. With one season, or ice too fast for annual pairs, all speeds refer to the
        seasons instead of whole years; the title and the attribute ``part_of_year`` then say so.

    Raises
    ------
    InputError
        If the cube lacks a variable, or has fewer than two distinct scenes that show the ice.

    Warns
    -----
    UserWarning
        If the scenes give no reliable result, or an assumption fails. The attributes ``verdict``
        and ``notes`` store these messages.

    Examples
    --------
    The synthetic ice flows east at 30 m/yr:

    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> velocity = gdiv.velocity_from_stack(examples.cube())
    >>> trusted = gdiv.is_trusted(velocity["flags"])
    >>> round(float(velocity.vx.where(trusted).median()))
    30
    >>> files = velocity.gdiv.to_geotiff("velocity")
    """
    cube = standardise_cube(cube, masks, MIN_SIDE)
    settings = Settings(stationary=stationary, physics=physics, unsteady=not steady)
    velocity = solve_cube(
        cube, settings, max_speed=max_speed, fill=fill, checkpoints=checkpoints, store=store
    )
    warn_of_notes(velocity)
    return with_crs_of(restore_order(velocity, cube), cube)


def solve_cube(
    cube: xr.Dataset,
    settings: Settings,
    *,
    max_speed: float | None = None,
    fill: bool = True,
    checkpoints: str | Path | None = None,
    store: str | Path | None = None,
) -> xr.Dataset:
    """Solve a standard cube on its own grid, without warnings; see `velocity_from_stack`."""
    folder = Path(expand_home(checkpoints)) if checkpoints else None
    if store is None:
        return SolvedStack(cube, settings, max_speed, fill, folder).load()
    store = Path(expand_home(store))

    def solve(path: Path) -> None:
        with TemporaryDirectory(dir=path.parent) as scratch:
            SolvedStack(cube, settings, max_speed, fill, folder or Path(scratch)).write(path)

    return xr.open_zarr(write_result(store, solve, is_own_store), decode_coords="all")


class SolvedStack:
    """The solved blocks of a standard cube, whose maps go to the memory or to a store."""

    def __init__(
        self,
        cube: xr.Dataset,
        settings: Settings,
        max_speed: float | None = None,
        fill: bool = True,
        folder: Path | None = None,
    ) -> None:
        if max_speed is not None and not 0 < max_speed < np.inf:
            raise InputError(f"the largest speed must be above 0 m/yr, got {max_speed:g}")
        self._max_speed = max_speed
        self._fill = fill
        with single_blas_thread():
            scenes = ScreenedCube(cube)
        self._ice = scenes.ice
        #: The scenes that were solved: those of the given cube without empty dates and copies.
        self.cube = cube = scenes.cube
        problem = describe_problem(cube, max_speed, settings)
        self.blocks = Blocks(scenes, problem, folder)
        self.periods = Periods(self.blocks, problem)
        self._attributes = _describe(cube, self.periods, problem, max_speed)
        grounds = [each.moving_ground for each in self.periods.findings]
        has_ground = bool(np.isfinite(grounds).any())
        self._attributes["registration"] = "stable ground" if has_ground else "ice"
        self._lacks = name_lacks(problem, has_ground)
        self._lacks += scenes.name_copies(self.blocks.losses.has_copies)
        self._departures = np.zeros((len(self.periods.spans), len(Departure._fields)))

    def load(self) -> xr.Dataset:
        """Assemble all maps in memory."""
        velocity = self._assemble(whole_of(self._ice.shape))
        return self._judge(velocity if shows_motion(velocity) else self._withhold(velocity))

    def write(self, path: Path) -> None:
        """Write all maps to a new Zarr store, tile by tile."""
        report("joining the blocks")
        write_tiles(self._each_tile(), self.cube.y.values, self.cube.x.values, path)
        stored = StoredMap(path)
        sample = stored.sample(JUDGED, JUDGED_YEARLY)
        if not shows_motion(sample):
            stored.change_tiles(self._withhold)
            sample = stored.sample(JUDGED, JUDGED_YEARLY)
        stored.update(self._judge(sample))

    def _withhold(self, velocity: xr.Dataset) -> xr.Dataset:
        return withhold_motion(velocity, self._fill)

    def _assemble(self, window: Window) -> xr.Dataset:
        layers = Layers(self.blocks, self.periods, self.cube, self._fill, window)
        velocity, departures = layers.assemble()
        self._departures += departures
        return velocity

    def _each_tile(self) -> Iterator[Tile]:
        for window in list_tiles(self._ice.shape):
            is_solved = any(meet(window, place.window) for place in self.blocks.places)
            if is_solved or self._ice[window].any():
                yield window, with_crs_of(self._assemble(window), self.cube)

    def _judge(self, velocity: xr.Dataset) -> xr.Dataset:
        """Add the series, the verdict and the notes to all pixels, or to a sample of them."""
        departures = map(Departure._make, self._departures)
        by_year = dict(zip(list_years(velocity), departures, strict=True))
        pixels = int(np.count_nonzero(self._ice))
        findings = self.periods.findings
        spacing = self.cube.attrs["spacing"]
        area = pixels * spacing**2 / SQUARE_METRES_PER_KM2
        velocity = with_change(velocity, self.periods.errors, self.periods.timeline.summer, area)
        velocity = velocity.assign_attrs(self._attributes)
        if all(each.is_still for each in findings):
            velocity.attrs |= state_stillness(velocity)
        hidden = self.blocks.losses.hidden / self.blocks.losses.ice
        velocity.attrs["verdict"] = give_verdict(velocity, self._max_speed, hidden)
        notes = collect_notes(velocity, findings, self._max_speed, by_year, pixels, spacing)
        notes += [] if velocity.attrs["verdict"] else name_hidden_ice(hidden)
        return velocity.assign_attrs(notes="\n".join(notes + self._lacks))


def with_crs_of(velocity: xr.Dataset, cube: xr.Dataset) -> xr.Dataset:
    """Give a result the CRS of its standard cube, if that has one."""
    return with_crs(velocity, cube.attrs["crs"]) if cube.attrs.get("crs") else velocity


def describe_problem(
    cube: xr.Dataset, max_speed: float | None = None, settings: Settings | None = None
) -> Problem:
    """Read the times, orbits and pixel size of a cube from `standardise_cube`."""
    dates = pd.DatetimeIndex(cube.time.values)
    spacing = float(cube.attrs["spacing"])
    limit = (max_speed or np.inf) / spacing
    longitude, latitude = _find_middle(cube)
    seasons = name_seasons(dates, latitude)
    infrared = find_band([str(name) for name in cube.band.values], "nir")
    facts = ("time", "orbit", "terrain", "resolution")
    scenes = pd.DataFrame({name: cube[name].values for name in facts})
    change = date_terrain_change(scenes, longitude)
    settings = replace(
        settings or Settings(),
        has_outline=FROM_DATA not in cube.glacier.attrs,
        parallax=min(PARALLAX, PARALLAX_PIXELS * spacing) * share_unknown_orbits(scenes) ** 0.5,
        terrain_change=to_years(dates[:1].insert(1, change))[1] if change else np.inf,
    )
    return Problem(
        years=to_years(dates),
        seasons=seasons,
        orbits=cube.orbit.values,
        spacing=spacing,
        limit=limit,
        settings=settings,
        first=(dates[0].dayofyear - 1) / DAYS_PER_YEAR,
        terrains=cube.terrain.values,
        infrared=infrared - 1 if infrared else None,
        sizes=scenes.resolution.to_numpy() / spacing,
    )


def find_latitude(cube: xr.Dataset) -> float | None:
    """Find the latitude of the middle of a standard cube; None without a CRS."""
    return _find_middle(cube)[1]


def _find_middle(cube: xr.Dataset) -> tuple[float | None, float | None]:
    if not (crs := cube.attrs.get("crs")):
        return None, None
    to_degrees = pyproj.Transformer.from_crs(crs, 4326, always_xy=True)
    return to_degrees.transform(float(cube.x.mean()), float(cube.y.mean()))


def _describe(
    cube: xr.Dataset, periods: Periods, problem: Problem, max_speed: float | None
) -> dict[str, Any]:
    """Make the attributes that state the scenes, and what was chosen for them."""
    dates, findings = pd.DatetimeIndex(cube.time.values), periods.findings
    first, last = f"{dates[0]:%Y-%m-%d}", f"{dates[-1]:%Y-%m-%d}"
    kind = " (synthetic images)" if SYNTHETIC_MARK in cube.attrs else ""
    title = f"Surface velocity from a stack of {len(dates)} scenes, {first} to {last}{kind}"
    part = name_part_of_year(periods.spans, dates, problem.seasons, find_latitude(cube))
    shares = zip(LAG_CLASSES, periods.lags, strict=True)
    lags = [f"{lag.name} {100 * share:.0f} %" for lag, share in shares if share >= NAMED]
    searched = problem.spacing * max(each.searched for each in findings)
    pixel = problem.spacing * max(each.factor for each in findings)
    # One value serves the whole map, so the scale in its middle converts it to the ground.
    scale = cube.map_scale[cube.sizes["y"] // 2, cube.sizes["x"] // 2] if "map_scale" in cube else 1
    return {
        **CF_ATTRIBUTES,
        "title": name_part_in(title, part),
        "date_start": first,
        "date_end": last,
        "source": f"gdiv {__version__}",
        "scene_dates": " ".join(dates.strftime("%Y-%m-%d")),
        "relative_orbits": " ".join(str(orbit or "unknown") for orbit in cube.orbit.values),
        **{name: cube.attrs[name] for name in ("sensor", "resampled") if name in cube.attrs},
        **(MARKS if SYNTHETIC_MARK in cube.attrs else {}),
        **({PART_OF_YEAR: part} if part else {}),
        "matcher": STACK,
        "model": problem.settings.list_terms(),
        PERIODS: len(periods.spans),
        "pairs": max(each.pairs for each in findings),
        "intervals": ", ".join(lags),
        "held_out_score": round(float(np.mean([each.confirmation for each in findings])), 1),
        "solved_pixel": pixel,
        NOISE_AREA: float(NOISE_PIXELS * pixel**2 / SQUARE_METRES_PER_KM2),
        SHARED_ERROR: float(problem.spacing / scale * periods.shared_error),
        "bands": describe_weights(cube.band.values, np.mean([each.bands for each in findings], 0)),
        "max_speed": float(max_speed or round(searched)),
        "travel_years": periods.travel,
        **describe_months([each.months for each in findings]),
    }
