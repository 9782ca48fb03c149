"""Textures for the pairs that train the shipped weights: random ones, and parts of real scenes."""

import hashlib
import json
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import rasterio

from gdiv.flow.training.renderer import fractal_textures
from gdiv.flow.training.splines import spline_coefficients

__all__ = ["draw_textures", "hash_scenes", "read_scenes"]

#: Side of a texture, in pixels.
TEXTURE_SIDE = 512
#: Number of random textures, and approximate number of textures from real scenes.
RANDOM_TEXTURES = 40
REAL_TEXTURES = 8
#: Seed of the random textures.
SEED = 1


def draw_textures(scenes: Path | None) -> npt.NDArray[np.float32]:
    """Draw random textures, and add real ones if there are any.

    Parameters
    ----------
    scenes : Path or None
        Folder of an ItemCollection whose scenes provide about eight textures, repeated if there are
        fewer; None for random textures only.

    Returns
    -------
    ndarray, shape (count, 512, 512)
        Spline coefficients.
    """
    random = fractal_textures(RANDOM_TEXTURES, SEED)
    if scenes is None:
        return random
    real = _read_scene_textures(scenes)
    repeats = max(1, round(REAL_TEXTURES / len(real)))
    return np.concatenate([random, *[real] * repeats])


def _read_scene_textures(folder: Path) -> npt.NDArray[np.float32]:
    """Textures from the upper left and the lower right corner of each near-infrared scene."""
    textures = []
    for image in read_scenes(folder, "nir08").values():
        upper_left = image[:TEXTURE_SIDE, :TEXTURE_SIDE]
        lower_right = image[-TEXTURE_SIDE:, -TEXTURE_SIDE:]
        for part in (upper_left, lower_right):
            padding = [(0, TEXTURE_SIDE - side) for side in part.shape]
            textures.append(spline_coefficients(np.pad(part, padding, mode="reflect")))
    return np.stack(textures)


def read_scenes(folder: Path, asset: str) -> dict[str, npt.NDArray[np.float32]]:
    """Read one band of all scenes of an ItemCollection.

    Parameters
    ----------
    folder : Path
        Folder that holds ``items.json`` and the scenes.
    asset : str
        Key of the band. Scenes without it are left out.

    Returns
    -------
    dict of str to ndarray
        Digital numbers ``(H, W)`` by identifier of the scene; the first of several with one
        identifier.
    """
    images: dict[str, npt.NDArray[np.float32]] = {}
    for item in _read_items(folder):
        if asset in item["assets"] and item["id"] not in images:
            with rasterio.open(folder / item["assets"][asset]["href"]) as file:
                images[item["id"]] = file.read(1).astype(np.float32)
    return images


def hash_scenes(folder: Path) -> dict[str, str]:
    """Hash the scenes whose textures are used for training, for the model card.

    Parameters
    ----------
    folder : Path
        Folder that holds ``items.json`` and the scenes.

    Returns
    -------
    dict of str to str
        First sixteen digits of the SHA-256 of each file, by its path in the folder.
    """
    assets = [item["assets"] for item in _read_items(folder)]
    files = [each["nir08"]["href"] for each in assets if "nir08" in each]
    return {file: hashlib.sha256((folder / file).read_bytes()).hexdigest()[:16] for file in files}


def _read_items(folder: Path) -> list[dict[str, Any]]:
    """Items of the collection in a folder."""
    return json.loads((folder / "items.json").read_text(encoding="utf-8"))["features"]
