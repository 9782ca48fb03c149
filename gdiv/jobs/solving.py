"""The one job behind every command, a region and the study: solve, summarise and write.

`solve_into` turns a cube into a velocity, in memory if its maps are small, else through a store.
`write_stack` gives it the same files wherever its scenes came from.
"""

import json
import math
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from dask.base import tokenize

import gdiv
from gdiv.base.escaping import encode_csv, escape_file_name
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.hashes import measure
from gdiv.base.ownership import note_written
from gdiv.base.parallel import has_cluster, load_in_task
from gdiv.base.safe_writing import Content, remove_empty_folders, remove_scratch
from gdiv.figures.report_contents import COMPANIONS, MAP, REPORT, Context
from gdiv.jobs.output_folder import Replaced, write_outputs
from gdiv.maps import tiled
from gdiv.maps.product_files import PRODUCT_FILES, arrange_for_ticoi, plan_product
from gdiv.maps.stores import STORE, create_zarr
from gdiv.maps.summaries import summarise_headline
from gdiv.maps.tiled import list_tiles
from gdiv.maps.years import ANNUAL, is_stack
from gdiv.pixels.arrays import Mask, whole_of
from gdiv.pixels.contrast import read_weights
from gdiv.stack.blocks import CHECKPOINTS, remove_blocks
from gdiv.stack.covers import share_bare
from gdiv.stack.screening import read_scenes
from gdiv.stack.summary import SUMMARISED, SUMMARISED_YEARLY, summarise_stack
from gdiv.stack.summer_textures import clearest_summers

if TYPE_CHECKING:
    from gdiv.maps.tiled import StoredMap


#: Store with the years of a stack in the form that TICOI loads.
YEARS = "years.zarr"

#: Pixels of each scene by which the background of a map is chosen; this bounds the memory.
INSPECTED = 50_000
#: Bytes of a cube up to which it stays in memory; the solver and the report each read it.
KEPT_CUBE = 64 * 2**20
#: Folder among the checkpoints that holds the store until the product is written.
JOINED = "joined"


def save_velocity(
    velocity: xr.Dataset,
    summary: dict[str, Any],
    context: Context,
    replaced: Replaced,
    identifier: str = "",
    further: Mapping[str, Content | pd.DataFrame] | None = None,
    stored: "StoredMap | None" = None,
) -> list[str]:
    """Write a product with its summary and its maps; `further` may have tables for CSV files."""
    from gdiv.figures.style import as_png  # loads Matplotlib

    def drawing(plot: Callable[..., Any], **options: Any) -> Content:
        return lambda path: path.write_bytes(as_png(plot(**options), velocity))

    marks = _marks(velocity)
    summary = summary | marks | {FORMAT_KEY: str(FORMAT)}
    files: dict[str, Content] = {"summary.json": json.dumps(summary, indent=1, ensure_ascii=False)}
    shown: list[object] = [summary]
    for name, each in (further or {}).items():
        if isinstance(each, pd.DataFrame):
            shown.append(each.to_csv())
            each = encode_csv(each.assign(**marks))
        files[name] = each
    files["errors.png"] = drawing(velocity.gdiv.plot)
    if not is_stack(velocity):  # a stack shares its map with its report
        files[MAP] = drawing(velocity.gdiv.plot_map, image=context.image)
    if not identifier:
        dates = (velocity.attrs[name][:10] for name in ("date_start", "date_end"))
        identifier = escape_file_name(" ".join([velocity.attrs["matcher"], *dates]))
    return save_product(velocity, identifier, replaced, files, shown, context, stored)


def _marks(velocity: xr.Dataset) -> dict[str, Any]:
    return {key: text for key, text in velocity.attrs.items() if key == "synthetic"}


def list_written(folder: Path, names: Sequence[str]) -> str:
    """Tell the user which files were written, and which to open first."""
    first = folder / (REPORT if REPORT in names else MAP)
    return (
        f"\nwrote to {folder}: {', '.join(names)}\n"
        "the GeoTIFFs omit flagged vectors; velocity.zarr contains all vectors and their flags\n"
        f"start with: {first}"
    )


def save_product(
    velocity: xr.Dataset,
    identifier: str,
    replaced: Replaced,
    further: Mapping[str, Content],
    shown: object = None,
    context: Context | None = None,
    stored: "StoredMap | None" = None,
) -> list[str]:
    """Write a velocity and `further` files to ``replaced.folder``, and return their names.

    The caller holds the lock. `identifier` is that of the STAC item. `shown` is the data, as for
    JSON, that the further files show in addition to the velocity. A stack also gets its report,
    which states the `context`, its pictures and its years. If the velocity is `stored`, the data
    come from there, and `velocity` is a thinned copy for the pictures.
    """
    token = tokenize(velocity, json.dumps(shown, sort_keys=True))
    if stored:
        token = tokenize(token, measure(stored.path))
        files = plan_product(stored.dataset, identifier, stored=stored.path) | dict(further)
    else:
        files = plan_product(velocity, identifier) | dict(further)
    outdated = list(PRODUCT_FILES)
    if is_stack(velocity):
        from gdiv.figures.report import companion_files  # loads Matplotlib

        if stored:
            files[YEARS] = partial(stored.write_changed, arrange_for_ticoi)
        else:
            files[YEARS] = lambda path: create_zarr(arrange_for_ticoi(velocity), path)
        files |= companion_files(velocity, context or Context())
        outdated += COMPANIONS
    write_outputs(replaced, files, token, outdated, **_marks(velocity))
    return list(files)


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
                "the map is large, so the figures, the profile and the report show one pixel out "
                f"of every {step} x {step}; the GeoTIFFs and the Zarr stores have the full "
                "resolution",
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
            note_written(self.stored.path, measure(self.stored.path))
        return self._replace(shown=self.shown.assign_attrs(notes=text))


def choose_store(folder: Path, cube: xr.Dataset) -> Path | None:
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
    if (path := choose_store(folder, cube)) is None:
        velocity = gdiv.velocity_from_stack(cube, checkpoints=checkpoints, **options)
        return Solved.of(velocity.assign_attrs(attributes), cube.get("stable"))
    remove_scratch(path)
    gdiv.velocity_from_stack(cube, checkpoints=checkpoints, store=path, **options)
    stored = tiled.StoredMap(path)
    stored.update(xr.Dataset(attrs=attributes))
    return Solved.of_store(stored, cube.stable.values)


@contextmanager
def adopting(folder: Path, velocity: xr.Dataset, stable: xr.DataArray) -> Iterator[Solved]:
    """Summarise a velocity that the user has solved; a large one is copied to the locked folder."""
    stable = stable.reindex_like(velocity.v)
    if tiled.fits_memory(velocity):
        yield Solved.of(velocity.compute(), stable)
        return
    path = folder / CHECKPOINTS / JOINED / STORE
    remove_scratch(path)
    windows = list_tiles(velocity.v.shape)
    tiles = ((each, velocity.isel(y=each[0], x=each[1]).compute()) for each in windows)
    tiled.write_tiles(tiles, velocity.y.values, velocity.x.values, path)
    yield Solved.of_store(tiled.StoredMap(path), stable.values)
    remove_scratch(path)
    remove_empty_folders(folder / CHECKPOINTS)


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
    solved, context = solved.with_notes(context.notes), replace(context, step=solved.step)
    # The user's filters of warnings must not remove the notes of the solver.
    own = solved.shown.attrs["notes"].splitlines()
    summary = solved.summary | {"notes": list(dict.fromkeys([*context.notes, *own]))}
    return save_velocity(
        solved.shown, summary, context, replaced, identifier, further, solved.stored
    )


def remove_checkpoints(folder: Path) -> None:
    """Remove the files of `solve_into`, once the product is written."""
    remove_scratch(folder / CHECKPOINTS / JOINED / STORE)
    remove_blocks(folder / CHECKPOINTS)
