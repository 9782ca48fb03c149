"""Solve the glaciers of a group from its shared scenes, with connected ice as one stack.

Separate ice is solved separately, because a stack expects all of its ice to change alike.
"""

from collections.abc import Sequence
from functools import cached_property

import pandas as pd
import xarray as xr

from gdiv.base.errors import SceneError, listed
from gdiv.base.hashes import hash_values
from gdiv.base.installation import code_hash
from gdiv.base.parallel import load_in_task
from gdiv.jobs.outputs import Context
from gdiv.jobs.solving import remove_checkpoints, solve_into, with_background
from gdiv.pixels.windows import within
from gdiv.region.groups import ONE_DATE, Group
from gdiv.region.member import cut_out
from gdiv.scenes.archive_cube import select_clear
from gdiv.scenes.archive_stack import NO_ICE
from gdiv.scenes.clouds import with_masks
from gdiv.scenes.masks import make_masks
from gdiv.scenes.own_cube import standardise_cube
from gdiv.scenes.stac_items import is_synthetic
from gdiv.stack.product import describe_problem
from gdiv.stack.seasons import Timeline

#: The inputs of a glacier on which its stack depends.
INPUTS = ("glacier", "scenes", "outline", "stable ground", "moving ground", "elevation")


class FetchedGroup(Group):
    """A group whose pixels are fetched when the first of its glaciers needs them."""

    @cached_property
    def hash(self) -> str:
        """Hash of gdiv and of the inputs of all glaciers, on which the choice of scenes depends."""
        inputs = {key: list(map(site.hash_input, INPUTS)) for key, site in self.sites.items()}
        return hash_values(code_hash(), inputs)

    @cached_property
    def _fetched(self) -> xr.Dataset | SceneError:
        """The cube, or its error: a second attempt would lack the scenes that have failed."""
        try:
            self.scenes.screen(self.max_scenes)
            self.scenes.fetch()
            self.scenes.require_two_dates()
        except SceneError as error:
            return error
        return self.scenes.open()

    def open(self, keys: Sequence[str]) -> xr.Dataset:
        """Open the scenes that show some glaciers as a lazy cube with masks."""
        if isinstance(self._fetched, SceneError):
            raise self._fetched
        rows, columns = self.window(keys)
        cube = self._fetched.isel(y=rows, x=columns)
        if not cube.reflectance.size:
            raise SceneError(ONE_DATE)
        grid = self.scenes.grid[rows, columns]
        ground = self.sites[keys[0]].read_stable_ground(grid)
        moving = pd.concat([self.sites[key].read_moving_ground(grid) for key in keys])
        masks = make_masks(self.outline(keys), grid, ground=ground, moving=moving)
        masks.stable.values &= ~self.scenes.ice[rows, columns]
        cube = with_masks(cube, masks)
        shows_ice = (cube.reflectance[:, 0].notnull() & cube.glacier).any(("y", "x"))
        cube = cube.isel(scene=load_in_task(shows_ice).values)
        if len(set(cube.time.dt.date.values)) < 2:
            raise SceneError(ONE_DATE)
        return cube


class Complex:
    """Connected glaciers of a group, which are solved when the first of them is needed."""

    def __init__(self, group: FetchedGroup, keys: Sequence[str]) -> None:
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
        table.loc[is_beside, ["verdict", "reason"]] = "drop", NO_ICE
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
