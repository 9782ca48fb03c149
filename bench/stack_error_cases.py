"""Solve the cases on which the errors of the stack are trained and judged, and sample them.

Drawn tongues and twins have a known motion. Two halves of a real glacier's scenes should agree.
"""

from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import xarray as xr
from question import TRAINING
from varied_tongues import draw_varied_tongue

import gdiv
from gdiv.base.files import replacing
from gdiv.imagery.local.own_data import standardise_cube
from gdiv.validation.benchmark.stacks import make_stack, stack_cases
from gdiv.velocity.stack.errors.network import Budget
from gdiv.velocity.stack.inputs.cells import CELL, coarsen
from gdiv.velocity.stack.large.layout import Place, whole_of
from gdiv.velocity.stack.maps.blending import Blend
from gdiv.velocity.stack.one_block import MIN_SIDE, solve_block
from gdiv.velocity.stack.product import describe_problem

__all__ = ["Case", "Sample", "list_cases", "load_sample"]

#: Seed of the first tongue; those below belong to tests and benchmarks.
FIRST_SEED = 10_000
#: Splits of successive tongues. Their number has no factor in common with the eight kinds of
#: `draw_tongue` or with `COARSE`.
SPLITS = ("train",) * 9 + ("dev", "test")
#: One of this many tongues has pixels of twice the size, which alias its texture.
COARSE = 3
#: Real glaciers with enough scenes for halves, and the ways in which each is divided.
HALVED = {"train": ("ferpecle", "oberer-grindelwald", "ried"), "test": ("rhone", "zmutt")}
DIVISIONS = 4
#: Side of a twin, pixels.
SIDE = 256
#: Pixels that are drawn from a case of each kind.
DRAWN = {"tongue": 600, "twin": 2000, "real": 4000}


class Case(NamedTuple):
    """A stack with a truth, or with two halves."""

    split: str
    kind: str
    number: int
    glacier: str = ""


class Sample(NamedTuple):
    """Pixels of a case; speeds are in pixels per year."""

    budget: Budget  # each array begins with (pixels, solutions)
    error: Any  # (pixels, 2)
    speed: Any
    flagged: Any


def list_cases(tongues: int) -> list[Case]:
    """List the halves, the twins and some tongues."""
    cases = [
        Case(split, "real", number, name)
        for split, names in HALVED.items()
        for name in names
        for number in range(DIVISIONS)
    ]
    cases += [Case("dev", "twin", n) for n in range(len(stack_cases("dev")))]
    return cases + [Case(SPLITS[n % len(SPLITS)], "tongue", FIRST_SEED + n) for n in range(tongues)]


def load_sample(swiss: Path, folder: Path, case: Case) -> Sample:
    """Read the sample of a case, after solving it if necessary."""
    path = folder / f"{case.glacier or case.kind}-{case.number}.npz"
    if not path.exists():
        with replacing(path) as partial, partial.open("wb") as file:
            np.savez(file, **_sample(swiss, case))
    with np.load(path) as stored:
        budget = Budget(*(stored[name] for name in Budget._fields))
        return Sample(budget, stored["error"], stored["speed"], stored["flagged"].any(1))


def _render(swiss: Path, case: Case) -> tuple[list[xr.Dataset], Any]:
    """Make the stacks of a case, and the true velocity (2, H, W) in m/yr if there is one."""
    if case.kind == "real":
        cube = gdiv.open_stack(swiss / case.glacier).load()
        count = cube.sizes["scene"]
        swapped = np.random.default_rng(case.number).integers(2, size=count).repeat(2)[:count]
        return [cube.isel(scene=(np.arange(count) + swapped) % 2 == n) for n in (0, 1)], None
    if case.kind == "twin":
        cube, known = make_stack(stack_cases("dev")[case.number], SIDE)
        return [cube], np.array([known.vx, known.vy])
    tongue = draw_varied_tongue(case.number, [swiss / name for name in TRAINING])
    cube, truth = tongue.render(), tongue.truth(1e-3)
    if case.number % COARSE:
        return [cube], truth
    cube = cube.coarsen(x=2, y=2).reduce(np.mean)
    return [cube.assign(glacier=cube.glacier > 0.5, stable=cube.stable == 1)], coarsen(truth, 2)


def _sample(swiss: Path, case: Case) -> dict[str, Any]:
    cubes, truth = _render(swiss, case)
    places = np.random.default_rng(0).choice(np.argwhere(cubes[0].glacier.values), DRAWN[case.kind])
    solved = [_solve(cube, places) for cube in cubes]
    found = {name: np.stack([each[name] for each in solved], 1) for name in solved[0]}
    pixel = float(cubes[0].x[1] - cubes[0].x[0])
    other = found["velocity"][:, -1] if truth is None else truth[:, *places.T].T / pixel
    found |= {"error": found["velocity"][:, 0] - other, "speed": np.hypot(*other.T)}
    kept = found["counts"].all(1) & np.isfinite(found["error"]).all(1)
    return {name: values[kept] for name, values in found.items()}


def _solve(cube: xr.Dataset, places: Any) -> dict[str, Any]:
    cube = standardise_cube(cube, None, MIN_SIDE)
    arrays = cube.reflectance.data, cube.glacier.values > 0, cube.stable.values
    block = solve_block(describe_problem(cube)._replace(steady=True), arrays, keeps_budget=True)
    assert block is not None
    found, factor = block.assessment, block.findings.factor
    assert found.budget is not None
    window = whole_of(block.ice.shape)
    blend = Blend([(Place(window, window), block)], window)
    cells = block.cells.numbers[*places.T // (CELL * factor)]
    return {
        "features": found.budget.features[cells],
        "parts": factor**2 * found.budget.parts[cells],
        "fixed": factor**2 * found.budget.fixed[cells],
        "velocity": blend.vectors(lambda each: each.velocity, True)[:, *places.T].T * [1, -1],
        "flagged": (found.filled | found.stationary)[cells],
        # The error of a rejected motion is that motion, whatever the network says.
        "counts": block.ice[*places.T] & (block.findings.trust == 1),
    }
