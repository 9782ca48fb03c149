"""Co-registered real scenes with the stack's map, in small files that open without gdiv."""

from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

#: Steps per unit in which the contrast, the flow and its error are stored as integers.
CONTRAST, FLOW, ERROR = 4, 32, 16
#: Largest error that is stored, pixels per year.
MAX_ERROR = 15


class Case(NamedTuple):
    """One block of a glacier."""

    images: np.ndarray  # (scenes, H, W), local contrast; 0 without data
    ice: np.ndarray
    years: np.ndarray
    summers: np.ndarray
    flow: np.ndarray  # (2, H, W) of the stack, pixels per year
    error: np.ndarray  # of that flow; infinite where it is flagged


def read_case(path: Path) -> Case:
    """Read a file of `write_cases`."""
    stored = np.load(path)
    ice, years, seasons = stored["ice"], stored["years"], stored["seasons"]
    images = np.zeros((len(years), *ice.shape), np.float32)
    images[:, ice] = stored["images"] / CONTRAST
    error = np.where(stored["trusted"], stored["sigma"] / ERROR, np.inf)
    return Case(images, ice, years, seasons - seasons[0], stored["flow"] / FLOW, error)


def write_cases(labels: Any, stem: Path) -> None:
    """Write a file for each block of `gdiv.label_frames` that was solved on the given pixels."""
    velocity, blocks = labels.velocity, labels.stack.blocks
    error = np.hypot(velocity.vx_error, velocity.vy_error).values
    parts = zip(blocks, blocks.places, labels.lessons(), strict=True)
    for number, (block, place, lesson) in enumerate(parts):
        scenes = block.registered
        sigma = np.nan_to_num(error[place.window] / scenes.spacing, nan=MAX_ERROR)
        if sigma.shape != scenes.ice.shape:
            continue
        height, width = sigma.shape
        flow = np.nan_to_num(lesson.flow[:, :height, :width] / lesson.interval)
        np.savez_compressed(
            f"{stem}.{number}.npz",
            images=np.round(CONTRAST * scenes.images[:, scenes.ice]).astype("i1"),
            ice=scenes.ice,
            years=scenes.years,
            seasons=scenes.seasons,
            flow=np.round(FLOW * flow).astype("i2"),
            trusted=lesson.trusted[:height, :width],
            sigma=np.round(ERROR * sigma.clip(0, MAX_ERROR)).astype("u1") * scenes.ice,
        )
