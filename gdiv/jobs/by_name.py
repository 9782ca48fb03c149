"""The cube and the velocity of any glacier, from its name."""

import json
import warnings
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import xarray as xr

from gdiv.base.errors import counted
from gdiv.base.escaping import key_of
from gdiv.base.home import expanding_home
from gdiv.catalog import services_of
from gdiv.figures.report_contents import REPORT, Context
from gdiv.jobs.glacier_plan import GlacierPlan, plan_glacier
from gdiv.jobs.output_folder import holding
from gdiv.jobs.replaced import Replaced
from gdiv.jobs.solving import Solved, with_images, write_stack
from gdiv.pixels.arrays import Image
from gdiv.scenes.choose import MAX_SCENES
from gdiv.scenes.clouds import with_masks
from gdiv.scenes.downloads import cached_reply
from gdiv.scenes.elevation import NoElevationError, read_elevation
from gdiv.scenes.inventory import FoundGlacier, Place
from gdiv.scenes.masks import check_margin, draw_masks
from gdiv.scenes.outlines import middle_of_years
from gdiv.scenes.stac_items import MARKS
from gdiv.stack.product import velocity_from_stack

#: Attributes of a cube that its velocity keeps.
PROVENANCE = ("glacier_name", "rgi_id", "outline", "imagery", "scenes", "preview")


def velocity_of_glacier(
    glacier: Place | FoundGlacier,
    years: Sequence[int] | None = None,
    *,
    season: Sequence[str] | None = None,
    source: str = "",
    max_scenes: int = MAX_SCENES,
) -> xr.Dataset:
    """Compute the velocity of any glacier from a public archive, as ``gdiv glacier`` does.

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
    >>> gdiv.velocity_of_glacier("Hintereisferner", (2019, 2023)).v.plot()  # doctest: +SKIP
    """
    cube = load_planned(plan_glacier(glacier, years, season, source, max_scenes))
    return velocity_from_stack(cube).assign_attrs(provenance_of(cube))


def open_glacier(
    glacier: Place | FoundGlacier,
    years: Sequence[int] | None = None,
    *,
    season: Sequence[str] | None = None,
    source: str = "",
    max_scenes: int = MAX_SCENES,
    fetch: bool = False,
) -> xr.Dataset:
    """Open all useful scenes of any glacier as a lazy cube, and print what it will read.

    The small classifications are read at once, to leave out overcast scenes and to mask cloud. A
    band of a scene is fetched when it is first needed, only near the ice, and then cached.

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
        As for `gdiv.open_study`; by default the first of ``services.scenes`` that shows the place.
    max_scenes : int, optional
        Largest number of scenes of a season; the clearest are kept.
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
        If no single glacier fits, or no source shows it on two dates.

    Examples
    --------
    >>> gdiv.open_glacier((10.76, 46.80)).reflectance[-1, 0].plot()  # doctest: +SKIP
    """
    return load_planned(plan_glacier(glacier, years, season, source, max_scenes), fetch)


@expanding_home
def save_glacier(velocity: xr.Dataset, cube: xr.Dataset, folder: str | Path = "") -> Path:
    """Write the stack of a cube from `gdiv.open_glacier`, and return the file of its report.

    By default, the folder has the name of the glacier. Earlier results are kept in ``replaced``.
    """
    key = key_of(cube.attrs["glacier_name"])
    folder = Path(folder or key)
    velocity = velocity.assign_attrs(provenance_of(cube))
    solved = Solved.of(velocity, cube.stable.reindex_like(velocity.v))
    context = with_images(describe_cube(cube), cube, solved)
    with holding(folder):
        write_stack(solved, context, Replaced(folder), key)
    return folder / REPORT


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
        cube.attrs["resampled"] = f"{counted(resampled, 'scene')} of other grids"
    dropped = scenes.table[scenes.table.verdict == "drop"]
    imagery = f"{scenes.source.label} ({scenes.source.licence})"
    if scenes.is_synthetic:
        cube.attrs |= MARKS
        imagery = MARKS["description"]
    if scenes.preview:
        cube.attrs["preview"] = (
            f"this is a preview from {len(scenes.used)} scenes with pixels of "
            f"{scenes.grid.affine.a:g} m, which miss narrow and slow ice; for the full result, "
            "leave out --quick"
        )
        warnings.warn(cube.attrs["preview"], stacklevel=2)
    return cube.assign_attrs(
        glacier_name=plan.glacier.name,
        title=f"Preview of {plan.glacier.label}" if scenes.preview else plan.glacier.label,
        rgi_id=plan.glacier.identifier,
        outline=plan.glacier.credit,
        imagery=imagery,
        scenes=" ".join(scenes.used.id),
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
    when = middle_of_years(plan.entry.years.seasons)
    given = stable or None, unstable or None
    masks = draw_masks(glacier.outline, grid, when, margin, *given, glacier.neighbours)
    elevation = read_elevation(dem, plan.entry, grid) if dem else _default_elevation(plan)
    return masks if elevation is None else masks.assign(elevation=(("y", "x"), elevation))


def provenance_of(cube: xr.Dataset) -> dict[str, str]:
    """Select the attributes of a cube that its velocity keeps."""
    return {key: cube.attrs[key] for key in PROVENANCE if cube.attrs.get(key)}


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
            return read_elevation(location, plan.entry, grid)
        reply = cached_reply(
            f"{location} {grid!r}", lambda: read_elevation(location, plan.entry, grid).tobytes()
        )
    except NoElevationError as error:  # the velocities do not depend on it
        warnings.warn(f"motion against the slope is not flagged: {error}", stacklevel=2)
        return None
    return np.frombuffer(reply, np.float32).reshape(grid.shape.yx).copy()
