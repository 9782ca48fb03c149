"""Solve a stack for an output folder: in memory if its maps are small, else through a store."""

import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import xarray as xr

import gdiv
from gdiv.base.files import remove
from gdiv.velocity.derived.field import Field
from gdiv.velocity.derived.headline import find_headline
from gdiv.velocity.export import STORE
from gdiv.velocity.stack.checkpoints import CHECKPOINTS, remove_blocks
from gdiv.velocity.stack.large import tiled
from gdiv.velocity.stack.maps.layers import ANNUAL
from gdiv.velocity.stack.summary import SUMMARISED, summarise_stack

#: Folder among the checkpoints that holds the store until the product is written.
JOINED = "joined"


class Solved(NamedTuple):
    """A solved stack."""

    shown: xr.Dataset  # in memory; every `step`-th row and column
    summary: dict[str, Any]
    stored: tiled.StoredMap | None = None
    step: int = 1

    @property
    def velocity(self) -> xr.Dataset:
        """All pixels; select a part before reading them."""
        return self.stored.dataset if self.stored else self.shown

    def with_notes(self, notes: Sequence[str]) -> "Solved":
        """Store the warnings of a command with the velocity, after its own."""
        attributes = self.shown.attrs
        every = dict.fromkeys([*attributes["notes"].splitlines(), *notes])
        text = "\n".join(note for note in every if note != attributes["verdict"])
        if self.stored:
            self.stored.update(xr.Dataset(attrs={"notes": text}))
        return self._replace(shown=self.shown.assign_attrs(notes=text))


def solve_into(
    folder: Path, cube: xr.Dataset, attributes: dict[str, Any], **options: Any
) -> Solved:
    """Solve a north-up cube with checkpoints in a locked folder, and add `attributes`."""
    checkpoints = folder / CHECKPOINTS
    # The mean and the periods between the years.
    maps = len(ANNUAL) * np.unique(cube.time.dt.year).size
    if maps * cube.glacier.size <= tiled.MAX_VALUES:
        velocity = gdiv.velocity_from_stack(cube, checkpoints=checkpoints, **options)
        return Solved(
            velocity.assign_attrs(attributes),
            summarise_stack(velocity, cube.stable) | _headline(velocity),
        )
    path = checkpoints / JOINED / STORE
    remove(path.parent)
    gdiv.velocity_from_stack(cube, checkpoints=checkpoints, store=path, **options)
    stored = tiled.StoredMap(path)
    stored.update(xr.Dataset(attrs=attributes))
    sample = stored.sample(SUMMARISED, stable=cube.stable.values)
    shown, step = stored.thin()
    if step > 1:
        warnings.warn(
            f"the map is large, so the pictures, the profile and the report use one of {step} x "
            f"{step} pixels; the GeoTIFFs and the stores have all of them",
            stacklevel=2,
        )
    return Solved(shown, summarise_stack(sample, sample.stable) | _headline(shown), stored, step)


def _headline(shown: xr.Dataset) -> dict[str, Any]:
    headline = find_headline(Field(shown))
    if not headline:
        return {}
    return {"trusted_ice": {k: v for k, v in headline._asdict().items() if v is not None}}


def remove_checkpoints(folder: Path) -> None:
    """Remove the files of `solve_into`, once the product is written."""
    remove(folder / CHECKPOINTS / JOINED)
    remove_blocks(folder / CHECKPOINTS)
