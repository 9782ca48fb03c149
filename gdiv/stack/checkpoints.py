"""Store solved blocks, so that an interrupted stack resumes."""

import hashlib
import json
import logging
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import fields
from functools import cache
from pathlib import Path
from typing import Any
from zipfile import BadZipFile

import cv2
import numba
import numpy as np
import scipy

from gdiv.base.files import hash_file, hash_parts
from gdiv.base.safe_writing import replacing
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import ICE, Cells
from gdiv.stack.assessment import Assessment
from gdiv.stack.history import History, Period, Rate
from gdiv.stack.months import Spurt
from gdiv.stack.one_block import Block, Findings
from gdiv.stack.preparation import Problem
from gdiv.stack.scene_contrast import Scenes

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
            f"cannot store a block in {folder} ({error.strerror}); a repeat will solve it again"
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
