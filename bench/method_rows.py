"""Parts of the benches that compare whole methods: their folders, pairs and stored maps."""

import time
from collections.abc import Callable
from pathlib import Path

import numpy as np
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.files import replacing
from gdiv.velocity.stack.inputs.pairs import choose_pairs

__all__ = ["ROOT", "SWISS", "WORK", "Ends", "moving_ice", "stack_pairs", "stored", "years_of"]

ROOT = Path(__file__).resolve().parent.parent
#: Real scenes, which are not part of gdiv (docs/real_ice.md).
SWISS = ROOT.parent / "shared" / "swiss"
#: Each result keeps its steps in a folder here, which `make results` empties when they are stale.
WORK = ROOT / "runs" / "results"
#: Speed of the stack from which ice is scored, m/yr: one pixel.
MOVING = 10.0
#: Positions of the earlier and the later scene of a pair.
Ends = list[int]


def years_of(cube: xr.Dataset) -> np.ndarray:
    """Years of each scene since the first."""
    return (cube.time - cube.time[0]).values / np.timedelta64(1, "D") / DAYS_PER_YEAR


def stack_pairs(cube: xr.Dataset) -> list[Ends]:
    """List the pairs that the stack uses."""
    return [sorted([pair.first, pair.second]) for pair in choose_pairs(years_of(cube))]


def moving_ice(stack: xr.Dataset) -> xr.DataArray:
    """Select the ice on which a stack is the reference for other maps."""
    return (stack["flags"] == 0) & (stack.v > MOVING)


def stored(path: Path, compute: Callable[[], xr.Dataset]) -> xr.Dataset:
    """Compute a dataset once; its attribute ``seconds`` gains the time of this process."""
    if not path.exists():
        begun = time.process_time()
        result = compute().load()
        result.attrs["seconds"] = result.attrs.get("seconds", 0) + time.process_time() - begun
        path.parent.mkdir(parents=True, exist_ok=True)
        with replacing(path) as partial:
            result.drop_encoding().to_zarr(partial, zarr_format=2)
    return xr.open_zarr(path, decode_coords="all").load()
