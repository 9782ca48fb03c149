"""Collect actual errors beside the stated ones, from GPS, disjoint scenes and synthetic ice."""

from collections.abc import Iterable, Sequence
from itertools import combinations
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from scoring import with_map_position
from tongues import Tongue, draw_tongue

import gdiv
from gdiv.checks.data_sets import DECADES, fetch_set
from gdiv.checks.decade_data import STAKES
from gdiv.maps.flags import has_flag
from gdiv.pixels.arrays import Mask, Series, whole_of
from gdiv.scenes.own_cube import standardise_cube
from gdiv.stack.assembly import Blend
from gdiv.stack.fitting import Settings
from gdiv.stack.one_block import MIN_SIDE
from gdiv.stack.product import SolvedStack, with_crs_of
from gdiv.stack.variances import FACTORS

#: Pixels between two samples of a map.
STEP = 5


class Samples(NamedTuple):
    """Places with a vector and a reference, in m/yr; the last axis counts the places."""

    errors: Series  # (2, places)
    variances: Series  # (2, places); as stated
    terms: Series  # (`FACTORS`, 2, places); the part of the variances that has fitted factors
    speeds: Series  # of the reference
    trusted: Mask

    def select(self, chosen: Any) -> "Samples":
        """Keep some places."""
        return Samples._make(each[..., chosen] for each in self)

    def divided_by(self, unit: float) -> "Samples":
        """Change the unit of the speeds."""
        return Samples(
            self.errors / unit,
            self.variances / unit**2,
            self.terms / unit**2,
            self.speeds / unit,
            self.trusted,
        )


def join(parts: Iterable[Samples]) -> Samples:
    """Put several sets of samples together."""
    return Samples._make(np.concatenate(each, -1) for each in zip(*parts, strict=True))


def solve(cube: xr.Dataset) -> xr.Dataset:
    """Solve a stack, and add the variable ``terms`` of its variance."""
    cube = standardise_cube(cube, None, MIN_SIDE)
    solved = SolvedStack(cube, Settings(keeps_terms=True))
    velocity = with_crs_of(solved.load(), cube)
    whole = whole_of(velocity.vx.shape)
    blend = Blend(solved.blocks.over(whole), whole)
    sigmas = [
        blend.vectors(lambda block, n=n: np.sqrt(block.assessment.terms[n]))
        for n in range(len(FACTORS))
    ]
    terms = (cube.attrs["spacing"] * np.array(sigmas)) ** 2
    return velocity.assign(terms=(("term", "component", "y", "x"), terms))


def is_ice(velocity: xr.Dataset) -> Mask:
    """Find the pixels inside the outline."""
    return ~has_flag(velocity["flags"], "outside_outline").values


def _stack(layers: xr.Dataset, *names: str) -> Series:
    return np.array([layers[name].values for name in names])


def compare_at(velocity: xr.Dataset, places: pd.DataFrame) -> Samples:
    """Compare a map with places that have ``x``, ``y``, ``vx``, ``vy``, and perhaps a ``year``.

    A place without a vector stays in the samples, as an untrusted one whose error is NaN.
    """
    axes = [axis for axis in ("x", "y", "year") if axis in places]
    points = {axis: xr.DataArray(places[axis].to_numpy(), dims="place") for axis in axes}
    if "year" in places:
        velocity = gdiv.annual_velocity(velocity).assign(terms=velocity.terms)
    found = velocity.sel(points, method="nearest")
    true = places[["vx", "vy"]].to_numpy().T
    return Samples(
        errors=_stack(found, "vx", "vy") - true,
        variances=_stack(found, "vx_error", "vy_error") ** 2,
        terms=found.terms.transpose(..., "place").values,
        speeds=np.hypot(*true),
        trusted=gdiv.is_trusted(found["flags"]),
    )


def _list_places(grid: xr.Dataset, ice: Mask, vectors: Series) -> pd.DataFrame:
    """Sample some vectors (2, y, x) on the ice of a grid."""
    rows, columns = STEP * np.array(np.nonzero(ice[::STEP, ::STEP]))
    vx, vy = vectors[:, rows, columns]
    return pd.DataFrame({"x": grid.x.values[columns], "y": grid.y.values[rows], "vx": vx, "vy": vy})


def compare_subsets(maps: Sequence[xr.Dataset]) -> Samples:
    """Compare every two maps of disjoint scenes; their variances add up."""
    ice = np.all([is_ice(each) for each in maps], 0)
    places = _list_places(maps[0], ice, np.zeros((2, *ice.shape)))
    sides = [compare_at(each, places) for each in maps]
    return join(
        Samples(
            errors=one.errors - other.errors,
            variances=one.variances + other.variances,
            terms=one.terms + other.terms,
            speeds=np.hypot(*(one.errors + other.errors)) / 2,
            trusted=one.trusted & other.trusted,
        )
        for one, other in combinations(sides, 2)
    )


def solve_subsets(cube: xr.Dataset, count: int, solved: int | None = None) -> list[xr.Dataset]:
    """Deal the scenes out to some subsets in turn, and solve the first ones; by default, all."""
    return [solve(cube.isel(scene=slice(n, None, count)).load()) for n in range(solved or count)]


def read_surveys(path: Path, velocity: xr.Dataset) -> pd.DataFrame:
    """List annual surveys at their starting points on a map."""
    surveys = with_map_position(pd.read_csv(path, parse_dates=["end"]), velocity.rio.crs)
    return surveys.assign(year=surveys.end.dt.year)


def solve_decade(glacier: str) -> tuple[xr.Dataset, pd.DataFrame]:
    """Solve eleven summers, and read their surveys."""
    folder = fetch_set(DECADES[glacier])
    velocity = solve(gdiv.open_stack(folder).load())
    return velocity, read_surveys(folder / STAKES, velocity)


def solve_tongue(seed: int) -> tuple[Tongue, xr.Dataset, Series]:
    """Solve a synthetic glacier, and add its true vectors (2, y, x)."""
    tongue = draw_tongue(seed)
    velocity = solve(tongue.render())
    return tongue, velocity, tongue.truth(velocity.travel_years)


def compare_with_truth(velocity: xr.Dataset, true: Series) -> Samples:
    """Compare the ice of a map with true vectors (2, y, x)."""
    return compare_at(velocity, _list_places(velocity, is_ice(velocity), true))
