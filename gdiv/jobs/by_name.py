"""Any glacier by its name: its outline, seasons, source and cost, its cube and its velocity."""

import json
import re
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any

import numpy as np
import xarray as xr

from gdiv.archives.archive import NoScenesError, find_items
from gdiv.archives.archive_stack import ArchiveStack
from gdiv.archives.choose import MAX_SCENES, PREVIEW_SCENES, find_climate, grid_around, recent_years
from gdiv.archives.elevation_tiles import fetch_elevation
from gdiv.archives.sources import resolve_source
from gdiv.base.conventions import MARKS
from gdiv.base.errors import InputError, StudyError, counted
from gdiv.base.escaping import key_of
from gdiv.base.files import cache_folder, expanding_home
from gdiv.catalog import Profile, Season, Source, StudyArea, load_catalog, services_of
from gdiv.figures.report_contents import REPORT, Context
from gdiv.geo.downloads import cached_reply
from gdiv.geo.elevation import NoElevationError
from gdiv.geo.grid import choose_projection
from gdiv.geo.masks import check_margin, draw_masks
from gdiv.geo.outlines import middle_of_years
from gdiv.inventory.lookup import (
    FoundGlacier,
    GlacierQuery,
    find_glacier,
    is_outline,
    read_own_glacier,
)
from gdiv.jobs import costs
from gdiv.jobs.catalog_entry import SEARCHED, describe_area
from gdiv.jobs.output_folder import Replaced, lock_folder
from gdiv.jobs.solving import adopting, with_images, write_stack
from gdiv.maps.derived_speed import with_speed_of_components
from gdiv.pixels.arrays import Image
from gdiv.scenes.cube import with_masks
from gdiv.scenes.fetch import require_room
from gdiv.stack.product import velocity_from_stack

#: The first year of Landsat.
EARLIEST = 1972

#: Attributes of a cube that its velocity keeps.
PROVENANCE = ("glacier_name", "rgi_id", "outline", "imagery", "preview")


@dataclass(frozen=True)
class GlacierPlan:
    """A glacier, the area and the season years that are searched, and its scenes."""

    glacier: FoundGlacier
    area: StudyArea
    seasons: list[int]
    scenes: ArchiveStack
    max_scenes: int

    def estimate_bytes(self) -> float:
        """Estimate the bytes to download if no scene is overcast."""
        return self.scenes.estimate_bytes(self.max_scenes)[0]

    def estimate(self) -> costs.Cost:
        """Estimate the time and the output folder of the stack."""
        ice, seasons = int(self.scenes.ice.sum()), self.scenes.used.season_year.nunique()
        return costs.estimate_stack(ice, self.scenes.count_scenes(self.max_scenes), seasons)

    def require_disk(self, folder: Path) -> None:
        """Raise an error unless the cache and an existing folder have room for the stack."""
        stored = self.estimate().stored
        costs.require_disk(folder, stored)
        shares_disk = folder.stat().st_dev == cache_folder().stat().st_dev
        require_room(self.scenes.estimate_bytes(self.max_scenes)[1] + stored * shares_disk)


def plan_glacier(
    glacier: Any,
    years: Sequence[int] | str | None = None,
    season: Sequence[str] | None = None,
    source: str = "",
    max_scenes: int = MAX_SCENES,
    quick: bool = False,
    profile: Profile | None = None,
) -> GlacierPlan:
    """Find a glacier and its scenes as `gdiv.open_glacier` does, and print each choice.

    The costs are those of a study with the `profile`, or else of the stack.
    """
    if max_scenes < 1:
        raise StudyError(f"--max-scenes must be at least 1, got {max_scenes}")
    years = parse_years(years)
    days = parse_season(season) if season else None
    sources = _list_sources(source, years)

    if isinstance(glacier, FoundGlacier):
        found = glacier
    elif is_outline(glacier):  # with scenes of their own too, users expect no request
        when = middle_of_years(years or [date.today().year])
        found = read_own_glacier(glacier, services_of("", sources[0]), when)
    else:
        found = find_glacier(glacier)
    print(f"glacier: {found}")
    print(f"outline: {found.credit}; {counted(len(found.neighbours), 'neighbour')}")

    climate = find_climate(*found.centre)
    days = days or Season(start=climate.start, end=climate.end)
    first, last = years or recent_years(days, date.today())
    reason = "as given" if season else climate.name
    print(f"seasons: {first} to {last}, from {days.start} to {days.end} ({reason})", flush=True)

    crs, seasons = choose_projection(*found.centre), list(range(first, last + 1))
    try:
        area = describe_area(found.name, found.outline.geometry, SEARCHED, days, crs, found.country)
    except StudyError as error:  # with its surroundings, an outline can only be too large
        raise StudyError(f"{error}; for many glaciers, use gdiv region") from None
    max_scenes = min(max_scenes, PREVIEW_SCENES) if quick else max_scenes
    scenes = _search(found, area, seasons, sources, quick)
    costs.state_costs(scenes, seasons, max_scenes, profile)
    return GlacierPlan(found, area, seasons, scenes, max_scenes)


def parse_years(given: Any) -> list[int] | None:
    """Read two years, or a whole run of them, also from a text such as "2019-2023"."""
    words = (
        list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given or ""]
    )
    if given is None or words == [""]:
        return None
    parts = re.split(r"[-–:,\s]+", " ".join(map(str, words)).strip("[]() "))
    years = [int(part) for part in parts] if all(map(str.isdecimal, parts)) else []
    if len(years) > 2 and years == list(range(years[0], years[-1] + 1)):
        years = [years[0], years[-1]]
    latest = date.today().year + 1  # a southern summer has the name of the year in which it ends
    if len(years) != 2 or not EARLIEST <= years[0] <= years[1] <= latest:
        raise StudyError(
            f"--years needs the first and the last season, in that order, between {EARLIEST} and "
            f"{latest}, such as --years 2019 2023"
        )
    return years


def parse_season(season: Sequence[str]) -> Season:
    """Read the first and the last day of a season, also from one text."""
    try:
        start, end = season.replace(",", " ").split() if isinstance(season, str) else season
        return Season(start=start, end=end)
    except ValueError:
        raise StudyError(
            "--season needs two days as MM-DD, at least a week apart, such as --season 07-15 09-30"
        ) from None


def _list_sources(named: str, years: Sequence[int] | None) -> list[Source]:
    """The named source, or those of the catalog that hold the years."""
    catalog = load_catalog()
    keys = [named] if named else catalog.services.scenes or []
    sources = [resolve_source(key) for key in keys]
    if not sources or any(source.kind == "twin" for source in sources):
        raise StudyError(
            "name an archive of scenes with --source; for synthetic ones: gdiv sample --stack"
        )
    if named or years is None:
        return sources
    if covering := [source for source in sources if (source.first_year or 0) <= years[0]]:
        return covering
    begin = min(source.first_year or 0 for source in sources)
    raise StudyError(f"the default archives begin in {begin}; use later --years, or a --source")


def _search(
    glacier: FoundGlacier, area: StudyArea, seasons: list[int], sources: list[Source], quick: bool
) -> ArchiveStack:
    """Scenes of the first source that shows the glacier on two dates."""
    source, *others = sources
    print(f"source:  {source.label}", flush=True)
    try:
        items = find_items(source, area, seasons)
        grid = grid_around(glacier.outline, items, source.image, int(area.crs), 2 if quick else 1)
        when = middle_of_years(seasons)
        ice = draw_masks(glacier.outline, grid, when, 0).glacier.values
        scenes = ArchiveStack(items, source, area, grid, ice, preview=quick)
        scenes.require_two_dates()
        return scenes
    except NoScenesError as error:  # a failed request must not change the sensor
        if not others:
            raise
        reason = str(error).partition(";")[0]  # without its advice
        warnings.warn(f"{reason}; trying the next source", stacklevel=2)
        return _search(glacier, area, seasons, others, quick)


def velocity_of_glacier(
    glacier: GlacierQuery | FoundGlacier,
    years: Sequence[int] | None = None,
    *,
    season: Sequence[str] | None = None,
    source: str = "",
    max_scenes: int = MAX_SCENES,
) -> xr.Dataset:
    """Compute the velocity of any glacier from a public archive, as ``gdiv glacier`` does.

    This combines `gdiv.open_glacier` and `gdiv.velocity_from_stack` in one call.

    Parameters
    ----------
    glacier, years, season, source, max_scenes : object
        As for `gdiv.open_glacier`.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.velocity_from_stack`. Its attributes name the glacier and the scenes.

    Examples
    --------
    >>> import gdiv
    >>> velocity = gdiv.velocity_of_glacier("Hintereisferner", (2019, 2023))  # doctest: +SKIP
    >>> figure = velocity.gdiv.plot_map()  # doctest: +SKIP
    """
    cube = load_planned(plan_glacier(glacier, years, season, source, max_scenes))
    return velocity_from_stack(cube).assign_attrs(provenance_of(cube))


def open_glacier(
    glacier: GlacierQuery | FoundGlacier,
    years: Sequence[int] | None = None,
    *,
    season: Sequence[str] | None = None,
    source: str = "",
    max_scenes: int = MAX_SCENES,
    fetch: bool = False,
) -> xr.Dataset:
    """Open the satellite scenes of any glacier from a public archive as a lazy cube.

    The small scene classifications are read immediately, to skip overcast scenes and to mask
    clouds. Each band of a scene is downloaded when it is first needed, only near the ice, and is
    then cached. The function prints how much it will read.

    Parameters
    ----------
    glacier : str, tuple of float, path or geopandas.GeoDataFrame
        A name, an RGI identifier, a longitude and a latitude, or an outline, as for
        `gdiv.find_glacier`; or the result of that function.
    years : sequence of int, optional
        First and last season, by the year in which each ends; by default the latest five.
    season : sequence of str, optional
        First and last day as MM-DD; by default the summer or the dry season of the place.
    source : str, optional
        As for `gdiv.open_study`; by default the first of ``services.scenes`` that covers the
        glacier.
    max_scenes : int, optional
        Maximum number of scenes per season; the clearest are kept.
    fetch : bool, optional
        Fill the cache now, with a progress bar, and leave out unreadable scenes with a warning.

    Returns
    -------
    xarray.Dataset
        For `gdiv.velocity_from_stack`: ``reflectance`` (scene, band, y, x) with ``time`` and
        ``orbit``, the masks ``glacier`` and ``stable``, and ``elevation`` if it can be read.

    Raises
    ------
    InventoryError, SceneError
        If no single glacier matches, or no source covers it on two dates.

    Examples
    --------
    >>> import gdiv
    >>> cube = gdiv.open_glacier("Hintereisferner", years=(2019, 2023))  # doctest: +SKIP
    >>> velocity = gdiv.velocity_from_stack(cube)  # doctest: +SKIP
    """
    return load_planned(plan_glacier(glacier, years, season, source, max_scenes), fetch)


@expanding_home
def save_glacier(velocity: xr.Dataset, cube: xr.Dataset, folder: str | Path = "") -> Path:
    """Save the velocity of a glacier with the same files and report as ``gdiv glacier``.

    Parameters
    ----------
    velocity : xarray.Dataset
        From `gdiv.velocity_from_stack`.
    cube : xarray.Dataset
        The scenes, from `gdiv.open_glacier`; the report shows and credits them.
    folder : path, optional
        Output folder; by default the name of the glacier. Earlier results move to ``replaced``.

    Returns
    -------
    pathlib.Path
        Path of the report.

    Raises
    ------
    InputError
        If the cube is not from `gdiv.open_glacier`, or lacks the scenes of the velocity.

    Examples
    --------
    >>> import gdiv
    >>> cube = gdiv.open_glacier("Hintereisferner")  # doctest: +SKIP
    >>> report = gdiv.save_glacier(gdiv.velocity_from_stack(cube), cube)  # doctest: +SKIP
    """
    if "glacier_name" not in cube.attrs:
        raise InputError(
            "this cube was not opened with gdiv.open_glacier; save its velocity with "
            "velocity.gdiv.to_geotiff, to_zarr and to_report instead"
        )
    key = key_of(cube.attrs["glacier_name"])
    folder = Path(folder or key)
    cube = _select_solved(cube, velocity)
    velocity = with_speed_of_components(velocity).assign_attrs(provenance_of(cube))
    with lock_folder(folder), adopting(folder, velocity, cube.stable) as solved:
        write_stack(solved, with_images(describe_cube(cube), cube, solved), Replaced(folder), key)
    return folder / REPORT


def _select_solved(cube: xr.Dataset, velocity: xr.Dataset) -> xr.Dataset:
    """Select the scenes of a cube that a velocity was computed from."""
    solved = set(velocity.attrs.get("scene_dates", "").split())
    dates = cube.time.dt.strftime("%Y-%m-%d").values
    if not solved or not solved <= set(dates):
        raise InputError(
            "the velocity was not computed from the scenes of this cube; pass the cube that you "
            "gave to gdiv.velocity_from_stack"
        )
    return cube.isel(scene=np.isin(dates, list(solved)))


def load_planned(
    plan: GlacierPlan, fetch: bool = True, masks: xr.Dataset | None = None
) -> xr.Dataset:
    """Screen the scenes of a plan and open their cube, with the masks of `mask_planned`."""
    scenes = plan.scenes
    masks = mask_planned(plan) if masks is None else masks
    scenes.screen(plan.max_scenes)
    scenes.require_two_dates()
    if fetch:
        size = plan.estimate_bytes()
        print(f"{counted(len(scenes.used), 'useful scene')}, {size / 1e6:.1f} MB to read")
        scenes.fetch()
        scenes.require_two_dates()
    cube = with_masks(scenes.open(), masks)
    if resampled := int((scenes.used.resampled != "").sum()):
        cube.attrs["resampled"] = f"{counted(resampled, 'scene')} from other grids"
    dropped = scenes.table[scenes.table.verdict == "drop"]
    imagery = f"{scenes.source.label} ({scenes.source.licence})"
    if scenes.is_synthetic:
        cube.attrs |= MARKS
        imagery = MARKS["description"]
    if scenes.preview:
        cube.attrs["preview"] = (
            f"this is a preview from {len(scenes.used)} scenes with {scenes.grid.affine.a:g} m "
            "pixels, which cannot resolve narrow or slow ice; omit --quick for the full result"
        )
        warnings.warn(cube.attrs["preview"], stacklevel=2)
    return cube.assign_attrs(
        glacier_name=plan.glacier.name,
        title=f"Preview of {plan.glacier.label}" if scenes.preview else plan.glacier.label,
        rgi_id=plan.glacier.identifier,
        outline=plan.glacier.credit,
        imagery=imagery,
        left_out=dropped[["id", "reason"]].to_json(orient="values"),
    )


def mask_planned(
    plan: GlacierPlan,
    stable: str = "",
    unstable: str = "",
    dem: str = "",
    margin: float | None = None,
) -> xr.Dataset:
    """Make ``glacier``, ``stable`` without the neighbours, and perhaps ``elevation``."""
    check_margin(margin)
    grid, glacier = plan.scenes.grid, plan.glacier
    when = middle_of_years(plan.seasons)
    given = stable or None, unstable or None
    masks = draw_masks(glacier.outline, grid, when, margin, *given, glacier.neighbours)
    elevation = fetch_elevation(dem, plan.area, grid) if dem else _default_elevation(plan)
    return masks if elevation is None else masks.assign(elevation=(("y", "x"), elevation))


def provenance_of(cube: xr.Dataset) -> dict[str, str]:
    """Select the attributes of a cube that its velocity keeps."""
    stated = {key: cube.attrs[key] for key in PROVENANCE if cube.attrs.get(key)}
    return stated | {"scenes": " ".join(map(str, cube.scene.values))} if stated else {}


def describe_cube(cube: xr.Dataset) -> Context:
    """Collect the facts of a cube from `open_glacier` for its report."""
    credits = [f"{kind.title()}: {cube.attrs[kind]}" for kind in ("imagery", "outline")]
    left_out = [(name, reason) for name, reason in json.loads(cube.attrs["left_out"])]
    return Context(name=cube.attrs["title"], left_out=left_out, credits=credits)


def _default_elevation(plan: GlacierPlan) -> Image | None:
    """Elevation from the service of the catalog, through the cache; None without it."""
    grid = plan.scenes.grid
    location = services_of("", plan.scenes.source).elevation
    if not location:
        return None
    try:
        if "://" not in location:
            return fetch_elevation(location, plan.area, grid)
        reply = cached_reply(
            f"{location} {grid!r}", lambda: fetch_elevation(location, plan.area, grid).tobytes()
        )
    except NoElevationError as error:  # the velocities do not depend on it
        warnings.warn(f"vectors that point uphill cannot be flagged: {error}", stacklevel=2)
        return None
    return np.frombuffer(reply, np.float32).reshape(grid.shape.yx).copy()
