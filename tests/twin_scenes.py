"""Read the scenes of a rendered twin, and find the exact displacement between two of them."""

import json

import numpy as np
import rasterio

from gdiv.pixels.arrays import pixel_grid
from gdiv.twin.acquisitions import Clock, Distortion, Patterns
from gdiv.twin.ice import advect

#: Fixed-point steps from the world to a pixel; the patterns of the errors are smooth.
INVERSIONS = 8


def read_twin_items(folder):
    """Read the items of a twin, by their id."""
    features = json.loads((folder / "items.json").read_text(encoding="utf-8"))["features"]
    return {item["id"]: item for item in features}


def read_asset(folder, item, asset="nir"):
    """Read the digital numbers of an asset."""
    with rasterio.open(folder / item["assets"][asset]["href"]) as file:
        return file.read(1).astype(np.float32)


def choose_clear_pair(twin, year):
    """Choose a nearly cloudless scene of a season and one of the next; return their ids."""
    used = twin["table"].query("verdict == 'use' and clear > 0.95")
    return used[used.season_year == year].id.iloc[0], used[used.season_year == year + 1].id.iloc[0]


def true_displacement(truth, reference, secondary):
    """Find ``u, v`` (pixels) between two scenes.

    It includes the geolocation errors of both scenes, so that
    ``secondary(x + u, y + v) = reference(x, y)`` holds for the images.
    """
    patterns = Patterns(truth.relief.values, truth.thinning_pattern.values)
    first, second = (truth.sel(scene=scene) for scene in (reference, secondary))
    pixels = pixel_grid((truth.sizes["y"], truth.sizes["x"]), float)
    points = np.stack(_distortion(first).to_world(patterns, *pixels))
    clock = Clock(*(truth.attrs[f"clock_{name}"] for name in Clock._fields))
    ice_years = clock.ice_years(float(first.day), float(second.day))
    moved = advect(truth.vx.values, truth.vy.values, truth.attrs["spacing"], points, ice_years)
    found = _from_world(_distortion(second), patterns, moved)
    u, v = (found - pixels).astype(np.float32)
    return u, v


def _distortion(scene):
    return Distortion(
        scene["shift"].values,
        float(scene.relief_shift),
        float(scene.thinning_shift),
        scene.jitter.transpose("component", "y").values,
    )


def _from_world(distortion, patterns, points):
    """Invert `Distortion.to_world`."""
    positions = points
    for _ in range(INVERSIONS):
        positions = positions + points - np.stack(distortion.to_world(patterns, *positions))
    return positions
