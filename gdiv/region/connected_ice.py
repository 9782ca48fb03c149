"""Solve connected glaciers as one stack, and cut each out with a verdict and a change of its own.

Separate ice is solved separately, because a stack expects all of its ice to change alike.
"""

from collections.abc import Sequence
from functools import cached_property

import numpy as np
import xarray as xr

from gdiv.archives.archive_stack import NO_ICE, select_clear
from gdiv.archives.stac_items import drop_scenes, is_synthetic
from gdiv.base.errors import listed
from gdiv.figures.report_contents import Context
from gdiv.jobs.solving import remove_checkpoints, solve_into, with_background
from gdiv.maps.areas import SQUARE_METRES_PER_KM2
from gdiv.maps.field import find_ice
from gdiv.maps.flags import is_trusted
from gdiv.maps.tiled import blank_of, list_maps
from gdiv.maps.years import each_year
from gdiv.pixels.arrays import Mask, within
from gdiv.region.groups import Group
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.product import describe_problem
from gdiv.stack.seasons import Timeline
from gdiv.stack.summary import Errors, relative_to_speed, with_change
from gdiv.stack.verdict import give_verdict, shows_motion, withhold_motion


class Complex:
    """Connected glaciers of a group, which are solved when the first of them is needed."""

    def __init__(self, group: Group, keys: Sequence[str]) -> None:
        self.group = group
        self._keys = keys
        self._first = group.sites[keys[0]]  # its folder holds the solved blocks

    @cached_property
    def _cube(self) -> xr.Dataset:
        return self.group.open(self._keys)

    @cached_property
    def _velocity(self) -> xr.Dataset:
        cube = self._cube
        grid = self.group.scenes.grid[self.group.window(self._keys)]
        elevation = self._first.read_elevation(grid, is_synthetic(self.group.items))
        if elevation is not None:
            cube = cube.assign(elevation=(("y", "x"), elevation))
        print(f"solving {listed(self._keys)} from {cube.sizes['scene']} scenes")
        return solve_into(self._first.folder, cube, {}).velocity

    def solve(self, key: str) -> dict[str, object]:
        """Compute the results of one glacier, by their names in its study."""
        is_alone = len(self._keys) == 1
        cube = self._cube if is_alone else self.group.open([key])
        rows, columns = within(self.group.window([key]), self.group.window(self._keys))
        velocity = self._velocity.isel(y=rows, x=columns).compute().drop_encoding()
        if not is_alone:
            problem = describe_problem(standardise_cube(self._cube))
            summer = Timeline(problem.years, problem.seasons).summer
            velocity = cut_out(velocity, cube.glacier.values, summer).assign_attrs(
                solved_with=" ".join(other for other in self._keys if other != key),
                scene_dates=" ".join(cube.time.dt.strftime("%Y-%m-%d").values),
                relative_orbits=" ".join(str(each or "unknown") for each in cube.orbit.values),
            )
        background = with_background(Context(), cube)
        image = ("y", "x"), background.image, {"date": background.image_date}
        masks = cube[["glacier", "stable"]].assign(background=image)
        table = self.group.scenes.table.copy()
        is_beside = (table.verdict == "use") & ~table.id.isin(cube.scene.values.tolist())
        drop_scenes(table, dict.fromkeys(table.index[is_beside], NO_ICE))
        used = table[table.verdict == "use"]
        y, x = self.group.window([key])
        return {
            "items": self.group.items,  # first, because they mark the others as synthetic
            "scenes": table,
            "cube": select_clear(self.group.scenes.open_with_clouds(used).isel(y=y, x=x)),
            "masks": masks.assign_attrs(group=self.group.hash),
            "stack": velocity.assign_attrs(scenes=" ".join(cube.scene.values.tolist())),
        }

    def remove_checkpoints(self) -> None:
        """Remove the solved blocks, once all glaciers are stored."""
        remove_checkpoints(self._first.folder)


#: Attributes that `with_change` sets only where it has a value.
RATES = ("relative_trend", "relative_trend_error", "summer_ratio", "summer_ratio_error")
#: Attributes that hold only for all connected ice together, since months have no map.
MONTHLY = ("month", "monthly_ratio", "monthly_ratio_error", "months")


def cut_out(velocity: xr.Dataset, ice: Mask, summer: float) -> xr.Dataset:
    """Remove all other ice from a stack, and judge the rest; a `summer` is a part of a year."""
    own = velocity.compute().copy(deep=True)
    other = find_ice(own) & ~ice
    for name in list_maps(own):
        own[name].values[..., other] = blank_of(own[name])
    own = own if shows_motion(own) else withhold_motion(own)
    errors = _bound_errors(own, ice)
    notes = [f"on this glacier or an adjoining one, {n}" for n in own.attrs["notes"].splitlines()]
    own.attrs = {name: value for name, value in own.attrs.items() if name not in RATES + MONTHLY}
    own.attrs |= {"verdict": give_verdict(own, None), "notes": "\n".join(notes)}
    pixel = abs(np.prod(own.rio.resolution())) / SQUARE_METRES_PER_KM2
    return with_change(own, errors, summer, pixel * find_ice(own).sum())


def _bound_errors(velocity: xr.Dataset, ice: Mask) -> Errors:
    """Errors of change if those of the pixels do not cancel; those of all ice are too small."""
    trusted = ice & is_trusted(velocity["flags"])
    speed = velocity.v.values[trusted]

    def relative(layer: xr.DataArray) -> float:
        return relative_to_speed(layer.values[trusted], speed)

    periods = np.array([relative(year.v_change_error) for year in each_year(velocity)])
    return Errors(periods, relative(velocity.v_seasonal_error))
