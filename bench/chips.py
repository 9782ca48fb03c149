"""Match chips with autoRIFT, which runs in an environment of its own."""

import atexit
import json
import subprocess
import tempfile
from functools import cache
from pathlib import Path

import numpy as np
import numpy.typing as npt
from scipy import ndimage

from gdiv.pixels.arrays import Flow, Image

#: Displacement ``(2, rows, columns)`` on a lattice of points, NaN where there is none.
Lattice = npt.NDArray[np.float32]

#: Interpreter of the environment that `make .venv/autorift` creates: autoRIFT needs an older NumPy.
AUTORIFT = Path(__file__).parent.parent / ".venv" / "autorift" / "bin" / "python"


@cache
def _autorift_process() -> subprocess.Popen[str]:
    """Start autoRIFT once, so that its time does not include the start."""
    # -E ignores PYTHONPATH, which in the kernel of a notebook names the library of another Python.
    process = subprocess.Popen(
        [AUTORIFT, "-E", "-W", "ignore", Path(__file__).with_name("autorift_process.py")],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    atexit.register(process.communicate)  # closes its input, and waits for its end
    return process


def autorift_with_gaps(reference: Image, secondary: Image, **settings: int) -> tuple[Flow, float]:
    """Match with autoRIFT, and keep the gaps of its filters; also return its processor seconds."""
    found, start, seconds = _request(reference, secondary, **settings)
    lattice = reference.shape, settings["chip"], start
    gaps = _to_pixels(np.isnan(found).astype(np.float32), *lattice) > 0.5
    return np.where(gaps, np.nan, _to_pixels(found, *lattice)).astype(np.float32), seconds


def _request(reference: Image, secondary: Image, **settings: int) -> tuple[Lattice, float, float]:
    """Return the lattice of autoRIFT, the position of its first point, and the seconds taken."""
    process = _autorift_process()
    assert process.stdin is not None and process.stdout is not None
    with tempfile.TemporaryDirectory() as folder:
        files = {"pair": f"{folder}/pair.npy", "found": f"{folder}/found.npy"}
        np.save(files["pair"], np.stack([reference, secondary]).astype(np.float32))
        print(json.dumps({**files, **settings}), file=process.stdin, flush=True)
        if not (seconds := process.stdout.readline()):
            raise RuntimeError("autoRIFT failed, see above")
        *found, x, _ = np.load(files["found"]).astype(np.float32)
    return np.stack(found), float(x[0, 0]), float(seconds)


def _fill(found: Lattice) -> Lattice:
    """Fill gaps with the nearest vector, or zero if there is none."""
    gaps = np.isnan(found[0])
    if gaps.all():
        return np.zeros_like(found)
    nearest = ndimage.distance_transform_edt(gaps, return_distances=False, return_indices=True)
    return found[:, *nearest]


def _to_pixels(found: Lattice, shape: tuple[int, ...], step: int, start: float) -> Flow:
    """Interpolate a lattice, which begins at `start`, to all pixels."""
    rows, columns = (np.arange(size) for size in shape)
    points = np.meshgrid((rows - start) / step, (columns - start) / step, indexing="ij")
    return np.stack(
        [ndimage.map_coordinates(part, points, order=1, mode="nearest") for part in _fill(found)]
    ).astype(np.float32)
