"""A twin's scenes in memory, with firn and patterns that stay in place, and its true speed."""

from datetime import date

import numpy as np
import xarray as xr
from places import glacier_with_twin

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.pixels.sampling import pixel_grid
from gdiv.scenes.grid import study_grid
from gdiv.twin.acquisitions import SHIFT_KEY, draw_distortion, plan_acquisitions
from gdiv.twin.ice import advect
from gdiv.twin.imaging import image_world
from gdiv.twin.world import BANDS, World

FIRN = {"standing_bumps": 5.0, "standing_crevasses": 0.2, "firn_texture": 0.12, "masked": True}
SIDE, SEED = 128, 7101
SHOWN = ["blue", "nir"]


def with_twin(glacier, **changes):
    return glacier.model_copy(update={"twin": glacier.twin.model_copy(update=changes)})


def make_firn_stack():
    """Render the middle of Argentière, half under snow; return it and its mean speed in m/yr."""
    glacier = glacier_with_twin("argentiere")
    glacier = with_twin(glacier, conditions=glacier.twin.conditions.model_copy(update=FIRN))
    whole = study_grid(glacier.bbox, glacier.crs)
    top, left = (whole.height - SIDE) // 2, (whole.width - SIDE) // 2
    grid = whole[top : top + SIDE, left : left + SIDE]
    plan = plan_acquisitions(glacier, [4], SEED)
    plan = [each for each in plan if each.kind in ("usable", "other-orbit", "cloud", "snow")]
    first, last = plan[0].day.toordinal(), plan[-1].day.toordinal()
    span = (last - first) / DAYS_PER_YEAR
    world = World(glacier, grid, date.fromordinal((first + last) // 2), span / 2, SEED)
    ice = world.cut(world.ice.distance) == 0
    world.glacier = with_twin(glacier, snow_line=float(np.median(world.cut(world.elevation)[ice])))

    rng = np.random.default_rng([SEED, SHIFT_KEY])
    images = []
    for each in plan:
        error = draw_distortion(each, world.conditions, grid.height, world.spacing, rng)
        bands = image_world(world, each, error, SEED).reflectance
        images.append(bands[[BANDS.index(name) for name in SHOWN]])
    reflectance = np.where(np.array(images) > 0, images, np.nan).astype(np.float32)
    cube = xr.Dataset(
        {"reflectance": (("scene", "band", "y", "x"), reflectance), "glacier": (("y", "x"), ice)},
        {
            **{axis: grid.coordinates[axis].values for axis in ("y", "x")},
            "band": SHOWN,
            "time": ("scene", np.array([each.day for each in plan], "datetime64[ns]")),
            "orbit": ("scene", [each.orbit for each in plan]),
        },
        {"crs": str(grid.crs)},
    )
    start = pixel_grid(world.shape, float)
    pace = world.clock.ice_years(first, last) / span
    moved = advect(world.ice.vx, world.ice.vy, world.spacing, start, pace) - start
    return cube, float(world.spacing * world.cut(np.hypot(*moved))[ice].mean())
