"""Synthetic stacks with exact motion, a kind of case for methods that use many scenes at once.

A case is the middle of a twin, seen from two orbits in three summers. In the family ``firn``, snow
covers its upper half, bumps and crevasse fields stay in place, and the scenes are masked to the
ice, as on the Rhone Glacier. ``ground`` is the same without the mask, and ``bare`` is the plain
twin. The splits share no glacier or seed.
"""

from datetime import date
from typing import Any, NamedTuple

import numpy as np
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.catalog import Glacier, load_catalog
from gdiv.flow.matching import match_images
from gdiv.imagery.stac.items import MARKS
from gdiv.images.sampling import pixel_grid
from gdiv.twin.acquisitions import (
    SHIFT_KEY,
    Acquisition,
    draw_distortion,
    plan_acquisitions,
    require_description,
)
from gdiv.twin.ice import advect
from gdiv.twin.imaging import image_world
from gdiv.twin.surface import BANDS
from gdiv.twin.world import World
from gdiv.validation.benchmark.cases import Case, Split
from gdiv.validation.benchmark.suite import SEEDS, middle_grid

GLACIERS: dict[Split, tuple[str, ...]] = {
    "dev": ("argentiere", "tasman"),
    "test": ("mer-de-glace", "baltoro", "kaskawulsh"),
}
FAULT = {"standing_bumps": 5.0, "standing_crevasses": 0.2, "firn_texture": 0.12}
#: Conditions of the twin in each family.
FAMILIES: dict[str, dict[str, Any]] = {
    "firn": FAULT | {"masked": True},
    "ground": FAULT,
    "bare": {},
}
#: Clear scenes per season; every third is from the other orbit.
USABLE = [4]
#: Factor of the twin's geolocation errors; scenes before 2021 lie up to a pixel apart.
MISPLACEMENT = 2.0
SHOWN = ["blue", "nir"]
#: Distance from the ice beyond which ground is stable, m.
STABLE_DISTANCE = 100


class Stack(NamedTuple):
    """Scenes for `gdiv.velocity_from_stack`, and the true ``vx`` and ``vy`` over a year, m/yr."""

    cube: xr.Dataset
    truth: xr.Dataset


def stack_cases(split: Split) -> list[Case]:
    """List the stacks of a split.

    Parameters
    ----------
    split : {"dev", "test"}
        Choose methods and settings on "dev", and score once on "test".

    Returns
    -------
    list of Case
        Each glacier of the split in each family.
    """
    return [
        Case(f"{split}-stack-{name}-{family}", "stack", split, name, condition=family)
        for name in GLACIERS[split]
        for family in FAMILIES
    ]


def make_stack(case: Case, side: int | None = None) -> Stack:
    """Render a stack in memory.

    Parameters
    ----------
    case : Case
        One of `stack_cases`.
    side : int, optional
        Side in pixels; less than the default of 320 renders only the middle of the case.

    Returns
    -------
    Stack
        The ``cube`` of scenes, and the ``truth``: ``vx``, ``vy`` (m/yr) on ``(y, x)``.
    """
    seed = SEEDS[case.split]
    glacier = load_catalog().glaciers[case.family]
    grid = middle_grid(glacier, side) if side else middle_grid(glacier)
    plan = _plan(glacier, seed)
    days = [each.day.toordinal() for each in plan]
    span = (days[-1] - days[0]) / DAYS_PER_YEAR
    epoch = date.fromordinal((days[0] + days[-1]) // 2)
    world = World(_with_conditions(glacier, FAMILIES[case.condition]), grid, epoch, span / 2, seed)
    ice = world.cut(world.ice.distance) == 0
    if FAMILIES[case.condition]:
        line = float(np.median(world.cut(world.elevation)[ice]))
        twin = require_description(world.glacier).model_copy(update={"snow_line": line})
        world.glacier = world.glacier.model_copy(update={"twin": twin})

    rng = np.random.default_rng([seed, SHIFT_KEY])
    images = []
    for each in plan:
        error = draw_distortion(each, world.conditions, grid.height, world.spacing, rng)
        error = error._replace(
            shift=MISPLACEMENT * error.shift, relief_shift=MISPLACEMENT * error.relief_shift
        )
        bands = image_world(world, each, error, seed).reflectance
        images.append(bands[[BANDS.index(name) for name in SHOWN]])
    reflectance = np.where(np.array(images) > 0, images, np.nan).astype(np.float32)

    axes = {axis: grid.coordinates[axis].values for axis in ("y", "x")}
    stable = (world.cut(world.ice.distance) > STABLE_DISTANCE) & (not world.conditions.masked)
    cube = xr.Dataset(
        {
            "reflectance": (("scene", "band", "y", "x"), reflectance),
            "glacier": (("y", "x"), ice),
            "stable": (("y", "x"), stable),
            "elevation": (("y", "x"), world.cut(world.elevation).astype(np.float32)),
        },
        axes
        | {
            "band": SHOWN,
            "time": ("scene", np.array([each.day for each in plan], "datetime64[ns]")),
            "orbit": ("scene", [each.orbit for each in plan]),
        },
        {"crs": str(grid.crs), **MARKS},
    )
    pace = world.clock.ice_years(days[0], days[-1]) / span
    start = pixel_grid(world.shape, float)
    right, down = world.spacing * (
        advect(world.ice.vx, world.ice.vy, world.spacing, start, pace) - start
    )
    truth = {name: (("y", "x"), world.cut(part)) for name, part in (("vx", right), ("vy", -down))}
    return Stack(cube, xr.Dataset(truth, axes))


def pair_speed(cube: xr.Dataset, matcher: str) -> xr.DataArray:
    """Match the two clearest scenes of one orbit that are a year apart.

    Parameters
    ----------
    cube : xarray.Dataset
        Scenes of `make_stack`.
    matcher : str
        Name of a matcher.

    Returns
    -------
    xarray.DataArray
        Speed (m/yr) with dimensions ``(y, x)``.
    """
    images = cube.reflectance.sel(band="nir").values
    years = (cube.time - cube.time[0]).values / np.timedelta64(1, "D") / DAYS_PER_YEAR
    dark = np.nanmean(np.where(cube.glacier, images, np.nan), (1, 2))  # snow and cloud are bright
    fits = (np.abs(years - years[:, None] - 1) < 0.1) & np.equal.outer(*[cube.orbit.values] * 2)
    first, second = min(np.argwhere(fits), key=lambda pair: dark[pair].max())
    match = match_images(images[first], images[second], matcher)
    factor = float(cube.x[1] - cube.x[0]) / (years[second] - years[first])
    return cube.glacier.copy(data=factor * np.hypot(match.u, match.v))


def _plan(glacier: Glacier, seed: int) -> list[Acquisition]:
    """Clear, cloudy and snowy scenes, as in a folder that nobody has screened."""
    kinds = ("usable", "cloud", "snow")
    plan = [each for each in plan_acquisitions(glacier, USABLE, seed) if each.kind in kinds]
    return [
        Acquisition(each.day, "other-orbit", cover=each.cover)
        if each.kind == "usable" and number % 3 == 0
        else each
        for number, each in enumerate(plan)
    ]


def _with_conditions(glacier: Glacier, changes: dict[str, Any]) -> Glacier:
    twin = require_description(glacier)
    conditions = twin.conditions.model_copy(update=changes)
    return glacier.model_copy(update={"twin": twin.model_copy(update={"conditions": conditions})})
