"""The cases of `ablation.py`: real and synthetic stacks, each with its own scorer.

The data and the generators lie outside the repository. A case is named ``kind/name``.
"""

import importlib
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage
from scipy.special import expit

import gdiv
from gdiv.imagery.fetching.stack_cube import MAX_SCENES, find_useless
from gdiv.imagery.stac.assets import classify

__all__ = ["Case", "Score", "open_case"]

#: Folder and reference of each real case. Millan et al. (2022) is a peer, not the truth.
REAL = {
    "rhone": ("swiss", "swiss/rhone-gps.csv"),
    "ischmeer": ("more-ice", "more-ice/millan/ischmeer.csv"),
    "allalin-landsat": ("far-ice", "far-ice/allalin-landsat/reference.csv"),
    "everest-hillshades": ("far-ice", ""),
    "forno": ("swiss", ""),
}
#: Speed from which a cell of that peer counts, m/yr; slower ones are mostly noise.
FAST = 40
#: Window of the Khumbu icefall, and a speed that it certainly exceeds, m/yr (Altena and Kääb 2020).
ICEFALL = {"x": slice(487150, 487450), "y": slice(3096850, 3096550)}
ICEFALL_SPEED = 200
#: Rows of Forno's snout, which flows to the north.
SNOUT = {"y": slice(0, 60)}
#: Seed of the imitated archive, and the first day of its late season.
ARCHIVE_SEED, LATE = 1, "08-15"


class Score(NamedTuple):
    """Quality of a result, each in per cent."""

    error: float  # of the mean speed
    silent: float  # of the ice: wrong beyond three sigma without a flag
    flagged: float


class Case(NamedTuple):
    """A cube, and the function that scores its result."""

    cube: xr.Dataset
    score: Callable[[xr.Dataset], Score]


def open_case(data: Path, name: str) -> Case:
    """Open or render a case."""
    kind, _, own = name.partition("/")
    openers = {"real": _real, "world": _world, "changing": _changing, "archive": _archive}
    return openers[kind](data, own)


def _load(data: Path, folder: str, name: str) -> ModuleType:
    sys.path.append(str(data / folder))
    return importlib.import_module(name)


def _real(data: Path, name: str) -> Case:
    folder, reference = REAL[name]
    cube = gdiv.open_stack(data / folder / name).load()
    if not reference:
        return Case(cube, _score_snout if name == "forno" else _score_icefall)
    checks, places = _load(data, "more-ice", "real_checks"), pd.read_csv(data / reference)
    if "lon" in places:
        places = checks.read_sites(data / reference)
    elif "millan" in reference:
        places = places[np.hypot(places.vx, places.vy) > FAST]

    def score(found: xr.Dataset) -> Score:
        row = checks.compare(found, places)
        return Score(100 * row.error / row.speed, row["silent%"], row["flagged%"])

    return Case(cube, score)


def _score_icefall(found: xr.Dataset) -> Score:
    fall = found.sel(ICEFALL)
    return _score_window(fall, fall.v + 3 * fall.v_error < ICEFALL_SPEED)


def _score_snout(found: xr.Dataset) -> Score:
    snout = found.isel(SNOUT)
    return _score_window(snout, snout.vy + 3 * snout.vy_error < 0)


def _score_window(found: xr.Dataset, is_wrong: xr.DataArray) -> Score:
    """Score ice without a reference, of which only a bound is known."""
    ice = found.v.notnull().values
    is_flagged = found["flags"].values[ice] != 0
    return Score(np.nan, 100 * np.mean(is_wrong.values[ice] & ~is_flagged), 100 * is_flagged.mean())


def _changing(data: Path, name: str) -> Case:
    changing = _load(data, "more-ice", "changing_ice")
    case = changing.CASES[name]
    cube = changing.render(case, str(data / "swiss"))

    def score(found: xr.Dataset) -> Score:
        row = changing.score(case, cube, found)
        return Score(100 * row["annual"] / row["speed"], row["silent%"], row["flagged%"])

    return Case(cube, score)


def _steep_icefall(land: Any) -> Any:
    """Make a valley whose ice is nine times as fast for 400 m, and loses its texture there."""
    fall = np.exp(-((land.s / 25) ** 2))
    return land.valley(45 * (1 + 8 * fall), broken=expit(12 * (fall - 0.5)), scenes=8)


def _world(data: Path, name: str) -> Case:
    world = _load(data, "more-ice", "world_ice")
    world.CASES["steep icefall"] = _steep_icefall
    glacier, cube = world.render(name, str(data / "swiss"), 0, data / "real" / "narrow-warped")

    def score(found: xr.Dataset) -> Score:
        row = world.score(glacier, cube, found, np.zeros((2, 2, *cube.glacier.shape)))
        return Score(100 * row["error"], row["silent%"], row["flagged%"])

    return Case(cube, score)


def _archive(data: Path, name: str) -> Case:
    """Render an imitated archive, without its server; ``slow late`` has only the late season."""
    archive = _load(data, "archive", "archive_ice")
    world = archive.World(archive.CASES[name.removesuffix(" late")], ARCHIVE_SEED, shared=data)
    first = LATE if name.endswith(" late") else ""
    scenes = [each for each in archive.render(world) if f"{each.moment:%m-%d}" >= first]

    def score(found: xr.Dataset) -> Score:
        _, ice, _, years = archive.compare(world, found)
        truth, trusted = years.mean(0)[ice], found["flags"].values[ice] == 0
        residual = np.nan_to_num(found.vx.values + 1j * found.vy.values)[ice] - truth
        is_wrong = abs(residual.real) > 3 * found.vx_error.values[ice]
        is_wrong |= abs(residual.imag) > 3 * found.vy_error.values[ice]
        error = np.sqrt(np.mean(abs(residual) ** 2)) / abs(truth).mean()
        return Score(*(100 * np.array([error, np.mean(is_wrong & trusted), np.mean(~trusted)])))

    return Case(_as_cube(world, _without_overcast(world, scenes), archive.BANDS), score)


def _without_overcast(world: Any, scenes: list[Any]) -> list[Any]:
    ice = world.outline[::2, ::2]
    rows = [
        (str(each.moment), each.moment.year, classify(each.numbers["scl"], "scl")[0][ice].mean())
        for each in scenes
    ]
    table = pd.DataFrame(rows, columns=["id", "season_year", "clear"])
    useless = find_useless(table, True, MAX_SCENES)
    return [each for row, each in enumerate(scenes) if row not in useless]


def _as_cube(world: Any, scenes: list[Any], bands: tuple[str, ...]) -> xr.Dataset:
    numbers = np.array([[each.numbers[band] for band in bands] for each in scenes], np.float32)
    offsets = np.array([1000 * each.is_reprocessed for each in scenes], np.float32)
    images = np.where(numbers > 0, numbers - offsets[:, None, None, None], np.nan) / 1e4
    stable = ndimage.distance_transform_edt(~world.outline & (world.other < -20)) > 10
    layers = {
        "reflectance": (("scene", "band", "y", "x"), images),
        "glacier": (("y", "x"), world.outline),
        "stable": (("y", "x"), stable),
    }
    rows, columns = (np.arange(side) + 0.5 for side in world.shape)
    grid = world.transform
    axes = {"x": grid.c + grid.a * columns, "y": grid.f + grid.e * rows, "band": list(bands)}
    for key, name in {"time": "moment", "orbit": "orbit", "baseline": "baseline"}.items():
        axes[key] = "scene", [getattr(each, name) for each in scenes]
    return xr.Dataset(layers, axes, {"crs": f"EPSG:{world.epsg}"})
