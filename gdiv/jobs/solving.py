"""The one job behind every command, a region and the study: solve, summarise and write.

`solve_into` turns a cube into a velocity, in memory if its maps are small, else through a store.
`write_stack` gives it the same files wherever its scenes came from.
"""

import math
import warnings
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr

import gdiv
from gdiv.base.parallel import has_cluster, load_in_task
from gdiv.base.safe_writing import Content, remove
from gdiv.figures.animation import clearest_summers
from gdiv.figures.report_contents import Context
from gdiv.jobs.outputs import save_velocity
from gdiv.jobs.replaced import Replaced
from gdiv.maps import tiled
from gdiv.maps.export import STORE
from gdiv.maps.summaries import summarise_headline
from gdiv.maps.tiled import list_tiles
from gdiv.maps.years import ANNUAL
from gdiv.pixels.arrays import Mask
from gdiv.pixels.contrast import read_weights
from gdiv.pixels.windows import whole_of
from gdiv.stack.checkpoints import CHECKPOINTS, remove_blocks
from gdiv.stack.covers import share_bare
from gdiv.stack.screening import read_scenes
from gdiv.stack.summary import SUMMARISED, SUMMARISED_YEARLY, summarise_stack

#: Pixels of each scene by which the background of a map is chosen; this bounds the memory.
INSPECTED = 50_000
#: Bytes of a cube up to which it stays in memory; the solver and the report each read it.
KEPT_CUBE = 64 * 2**20
#: Folder among the checkpoints that holds the store until the product is written.
JOINED = "joined"


class Solved(NamedTuple):
    """A solved stack."""

    shown: xr.Dataset  # in memory; every `step`-th row and column
    summary: dict[str, Any]
    stored: tiled.StoredMap | None = None
    step: int = 1

    @classmethod
    def of(cls, velocity: xr.Dataset, stable: xr.DataArray | None) -> "Solved":
        """Summarise a stack that is in memory; `stable` is its stable ground."""
        return cls(velocity, summarise_stack(velocity, stable) | summarise_headline(velocity))

    @classmethod
    def of_store(cls, stored: tiled.StoredMap, stable: Mask) -> "Solved":
        """Summarise a stack that exceeds the memory, from samples."""
        sample = stored.sample(SUMMARISED, SUMMARISED_YEARLY, stable=stable)
        shown, step = stored.thin()
        if step > 1:
            warnings.warn(
                f"the map is large, so the pictures, the profile and the report use one of {step} "
                f"x {step} pixels; the GeoTIFFs and the stores have all of them",
                stacklevel=2,
            )
        summary = summarise_stack(sample, sample.stable) | summarise_headline(shown)
        return cls(shown, summary, stored, step)

    @property
    def velocity(self) -> xr.Dataset:
        """All pixels; select a part before reading them."""
        return self.stored.dataset if self.stored else self.shown

    def with_notes(self, notes: Sequence[str]) -> "Solved":
        """Store the warnings of a command with the velocity, after its own."""
        attributes = self.shown.attrs
        every = dict.fromkeys([*attributes.get("notes", "").splitlines(), *notes])
        text = "\n".join(note for note in every if note != attributes.get("verdict"))
        if self.stored:
            self.stored.update(xr.Dataset(attrs={"notes": text}))
        return self._replace(shown=self.shown.assign_attrs(notes=text))


def find_store(folder: Path, cube: xr.Dataset) -> Path | None:
    """Name the temporary store for the maps of a cube; None if they fit the memory."""
    # The mean and the periods between the years.
    maps = len(ANNUAL) * np.unique(cube.time.dt.year).size
    if maps * cube.glacier.size <= tiled.MAX_VALUES:
        return None
    return folder / CHECKPOINTS / JOINED / STORE


def load_if_small(cube: xr.Dataset) -> xr.Dataset:
    """Read the scenes of a small cube once, unless the workers of a cluster are to read them."""
    if cube.reflectance.nbytes > KEPT_CUBE or has_cluster():
        return cube
    return cube.assign(reflectance=cube.reflectance.copy(data=read_scenes(cube.reflectance.data)))


def solve_into(
    folder: Path, cube: xr.Dataset, attributes: dict[str, Any], **options: Any
) -> Solved:
    """Solve a north-up cube with checkpoints in a locked folder, and add `attributes`."""
    checkpoints = folder / CHECKPOINTS
    if (path := find_store(folder, cube)) is None:
        velocity = gdiv.velocity_from_stack(cube, checkpoints=checkpoints, **options)
        return Solved.of(velocity.assign_attrs(attributes), cube.get("stable"))
    remove(path.parent)
    gdiv.velocity_from_stack(cube, checkpoints=checkpoints, store=path, **options)
    stored = tiled.StoredMap(path)
    stored.update(xr.Dataset(attrs=attributes))
    return Solved.of_store(stored, cube.stable.values)


def with_background(context: Context, cube: xr.Dataset, step: int = 1) -> Context:
    """Add the scene that shows the most bare ice, by the measure of the stack.

    The image has every `step`-th row and column, and is then chosen on the tile with the most ice.
    """
    ice, images = cube.glacier.values, cube.reflectance.data[:, 0]
    tiles = list_tiles(ice.shape) if step > 1 else [whole_of(ice.shape)]
    tile = max(tiles, key=lambda each: ice[each].sum())
    thin = slice(None, None, math.isqrt(ice[tile].size // INSPECTED) + 1)
    brightness = load_in_task(images[:, *tile][:, thin, thin])[:, ice[tile][thin, thin]]
    scene = int(share_bare(brightness).argmax()) if brightness.size else 0
    image = load_in_task(images[scene, ::step, ::step])
    return replace(context, image=image, image_date=str(cube.time.values[scene])[:10])


def with_images(context: Context, cube: xr.Dataset, solved: Solved) -> Context:
    """Add what a report shows of the scenes: one below its maps, and the summers that move.

    Both are of the band that counted most.
    """
    weights = read_weights(solved.shown.attrs["bands"])
    cube = cube.isel(band=[np.argmax([weights.get(str(name), 0) for name in cube.band.values])])
    context = with_background(context, cube, solved.step)
    return replace(context, summers=clearest_summers(cube, solved.shown))


def write_stack(
    solved: Solved,
    context: Context,
    replaced: Replaced,
    identifier: str = "",
    further: Mapping[str, Content | pd.DataFrame] | None = None,
) -> list[str]:
    """Write a stack with its notes to the locked ``replaced.folder``; list the files."""
    solved = solved.with_notes(context.notes)
    # The user's filters of warnings must not remove the notes of the solver.
    own = solved.shown.attrs["notes"].splitlines()
    summary = solved.summary | {"notes": list(dict.fromkeys([*context.notes, *own]))}
    return save_velocity(
        solved.shown, summary, context, replaced, identifier, further, solved.stored
    )


def remove_checkpoints(folder: Path) -> None:
    """Remove the files of `solve_into`, once the product is written."""
    remove(folder / CHECKPOINTS / JOINED)
    remove_blocks(folder / CHECKPOINTS)
