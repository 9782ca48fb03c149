"""Solve a stack block by block, here or on a cluster, and store the blocks so that it resumes."""

import hashlib
import json
import logging
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import fields
from functools import cache, partial
from pathlib import Path
from typing import Any
from zipfile import BadZipFile

import cv2
import numba
import numpy as np
import scipy

from gdiv.base.errors import InputError
from gdiv.base.files import hash_file, hash_parts
from gdiv.base.parallel import (
    counting_blocks,
    return_freed_memory,
    single_blas_thread,
    stream_tasks,
)
from gdiv.base.safe_writing import replacing
from gdiv.pixels.arrays import Image, Mask, Window, meet
from gdiv.pixels.cells import ICE, Cells
from gdiv.stack.assessment import Assessment
from gdiv.stack.history import History, Period, Rate
from gdiv.stack.layout import Place, place_blocks
from gdiv.stack.one_block import Block, Findings, Problem, solve_block
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.screening import Losses, ScreenedCube, cut_window, read_scenes
from gdiv.stack.within_season import Spurt

#: The records that a file may hold.
RECORDS = {
    kind.__name__: kind
    for kind in (Block, Findings, Assessment, History, Period, Rate, Spurt, Scenes)
}
#: Pattern of the name of a block: a SHA-256.
NAME = "[0-9a-f]" * 64
#: Folder among the results that holds the solved blocks until the product is written.
CHECKPOINTS = ".blocks"
#: Errors from reading a file that is damaged, or that other code wrote.
UNREADABLE = (OSError, EOFError, BadZipFile, ValueError, KeyError, TypeError, RuntimeError)

report = logging.getLogger(__name__).info


def name_block(problem: Problem, images: Image, ice: Mask, stable: Mask) -> str:
    """Hash all that the solution of a block depends on: pixels, masks, options and code."""
    options = [np.asarray(value).tolist() for value in problem]
    digest = hashlib.sha256(repr((hash_code(), options, images.shape)).encode())
    for array in (*images, ice, stable):
        digest.update(array.tobytes())
    return digest.hexdigest()


def write_block(folder: Path, name: str, block: Block) -> Path | None:
    """Store a block completely and return its file; None on a full disk, which is no error.

    The file holds arrays and a JSON description of their nesting, so reading runs no stored code.
    """
    arrays: dict[str, Any] = {}
    layout = json.dumps(_encode(block, arrays))
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with replacing(folder / f"{name}.npz") as partial:
            np.savez(partial, layout=layout, **arrays)
    except OSError as error:
        logging.getLogger(__name__).warning(
            f"cannot store a block in {folder} ({error.strerror}); it will be solved again if you "
            "repeat the command"
        )
        return None
    return folder / f"{name}.npz"


def read_block(path: Path) -> Block | None:
    """Read a block; None if it is damaged, which the checksum of each array shows."""
    with suppress(*UNREADABLE), path.open("rb") as file:
        arrays = np.load(file, allow_pickle=False)
        return _decode(json.loads(arrays["layout"].item()), arrays)
    return None


def list_blocks(folder: Path) -> dict[str, Path]:
    """Find the files of the undamaged blocks in a folder, by name."""
    return {path.stem: path for path in folder.glob(f"{NAME}.npz") if read_block(path)}


def remove_blocks(folder: Path) -> None:
    """Remove stored and partly stored blocks, and the folder if it holds nothing else."""
    for path in list(folder.glob(f"{NAME}*.npz")):
        path.unlink()
    with suppress(OSError):
        folder.rmdir()


@cache
def hash_code() -> str:
    """Hash the package and the versions of its numerical libraries."""
    package = Path(__file__).parents[1]
    files = sorted([*package.rglob("*.py"), *package.rglob("*.json")])
    versions = [library.__version__ for library in (np, scipy, numba, cv2)]
    return hash_parts(*map(hash_file, files), *versions)


def _encode(value: Any, arrays: dict[str, Any]) -> tuple[str, Any]:
    """Describe a value by its kind and content, and add its arrays to `arrays`."""
    if isinstance(value, np.ndarray | np.generic):
        name = str(len(arrays))
        arrays[name] = value
        return "array", name
    if isinstance(value, Cells):
        return "cells", _encode(value.pixels, arrays)
    if isinstance(value, Scenes):
        return "Scenes", [_encode(getattr(value, each.name), arrays) for each in fields(value)]
    if isinstance(value, dict):
        return "dict", [_encode(item, arrays) for item in value.items()]
    if isinstance(value, tuple):
        return type(value).__name__, [_encode(item, arrays) for item in value]
    return "plain", value


def _decode(layout: list[Any], arrays: Mapping[str, Any]) -> Any:
    kind, content = layout
    if kind == "plain":
        return content
    if kind == "array":
        return arrays[content][()]  # a scalar becomes a scalar again
    if kind == "cells":
        zones = _decode(content, arrays)
        return Cells(zones == ICE, zones > 0)
    items = [_decode(item, arrays) for item in content]
    if kind == "dict":
        return dict(items)
    return tuple(items) if kind == "tuple" else RECORDS[kind](*items)


class Part:
    """The input of a block. Dask does not look into it, so only its own task reads its pixels."""

    def __init__(self, scenes: ScreenedCube, window: Window) -> None:
        self.images = cut_window(scenes.images, window)
        self.read = scenes.take(window)
        self.screen = scenes.screen
        self.ice = scenes.ice[window]
        self.stable = scenes.stable[window]
        self.losses = Losses()  # known after `load`

    def load(self) -> tuple[Image, Mask, Mask]:
        """Read the scenes without their copies, and keep no reference to them."""
        images = self.read.pop() if self.read else read_scenes(self.images)
        images, self.losses = self.screen.apply(images, self.ice, self.stable)
        return images, self.ice, self.stable


class Blocks:
    """The solved blocks of some scenes, which may be lazy.

    With a `folder`, they stay there, and only missing ones are solved. The client stores them, so
    workers need no access to it.
    """

    def __init__(self, scenes: ScreenedCube, problem: Problem, folder: Path | None) -> None:
        places = place_blocks(scenes.ice, *scenes.images.shape[:2])
        stored = list_blocks(folder) if folder else {}
        work = partial(_solve_missing, problem, set(stored) if folder else None)
        parts = (Part(scenes, place.window) for place in places)
        if len(places) > 1:
            report(f"solving {len(places)} blocks")
        kept: dict[int, Block | Path] = {}
        self.losses = Losses()
        solved = counting_blocks(stream_tasks(work, parts, "stack"), len(places), "the stack")
        for done, (number, result) in enumerate(solved, 1):
            name, block, losses = result
            self.losses = self.losses.plus(losses)
            if name in stored:
                kept[number] = stored[name]
            elif block is not None:
                path = write_block(folder, name, block) if folder else None
                kept[number] = path if path and len(places) > 1 else block
            if name in stored or len(places) > 1:
                state = "reused from an earlier run" if name in stored else "solved"
                report(f"block {done} of {len(places)} is {state}")
        #: Places of the blocks that have a solution, in an order that no worker changes.
        self.places = [places[number] for number in sorted(kept)]
        self._kept = [kept[number] for number in sorted(kept)]

    def __iter__(self) -> Iterator[Block]:
        return map(_load, self._kept)

    def over(self, window: Window) -> Iterator[tuple[Place, Block]]:
        """Read the blocks that reach into a window."""
        for place, kept in zip(self.places, self._kept, strict=True):
            if meet(place.window, window):
                yield place, _load(kept)


def _load(kept: Block | Path) -> Block:
    block = read_block(kept) if isinstance(kept, Path) else kept
    if block is None:
        raise InputError(f"the solved block {kept} was removed or damaged; repeat the command")
    return block


def _solve_missing(
    problem: Problem, stored: set[str] | None, part: Part
) -> tuple[str, Block | None, Losses]:
    """Name a block, and solve it unless it is stored. Without a store it needs no name."""
    with single_blas_thread():  # on busy cores, its threads spin for longer than they work
        # The list hands over the only reference, so that the solver can free the bands.
        loaded = [part.load()]
        name = "" if stored is None else name_block(problem, *loaded[0])
        if stored and name in stored:
            return name, None, part.losses
        return_freed_memory()  # of the threads that have read the scenes
        block = solve_block(problem, loaded.pop())
    return_freed_memory()
    return name, block, part.losses
