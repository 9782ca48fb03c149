"""The methods of `comparison.py`, each from the scenes of a glacier to its mean velocity."""

from collections.abc import Callable
from functools import partial
from itertools import combinations
from typing import Any, NamedTuple

import cv2
import numpy as np
import xarray as xr
from chips import autorift_with_gaps
from method_rows import Ends, clear_scenes, stack_pairs, years_of

import gdiv
from gdiv.flow.inverse_search import to_bytes
from gdiv.imagery.local.own_data import standardise_pair
from gdiv.images.arrays import Flow, Image
from gdiv.images.contrast import local_contrast
from gdiv.velocity.stack.inputs.pairs import SEASON

__all__ = ["METHODS", "Method", "annual_pairs"]

#: Scale of the local contrast for the peers, pixels, as tuned on the benchmark of pairs. It also
#: removes the edge of the mask, which would otherwise match itself.
LIGHT = 5
#: Side of the patches of DIS, pixels, as tuned there.
PATCH = 8

#: Displacement in pixels, and the seconds spent in another process.
Peer = Callable[[Image, Image], tuple[Flow, float]]


def annual_pairs(cube: xr.Dataset) -> list[Ends]:
    """Select the pairs of the stack that join two summers and share an orbit."""
    years, orbits = years_of(cube), cube.orbit.values
    pairs = stack_pairs(cube)
    return [[i, j] for i, j in pairs if orbits[i] == orbits[j] and years[j] - years[i] > SEASON]


def clear_pairs(cube: xr.Dataset) -> list[Ends]:
    """Pair all clear scenes of successive summers that share an orbit."""
    years, orbits = cube.time.dt.year.values, cube.orbit.values
    clear = np.flatnonzero(clear_scenes(cube.sel(band="B08"))).tolist()
    pairs = combinations(clear, 2)
    return [[i, j] for i, j in pairs if orbits[i] == orbits[j] and years[j] - years[i] == 1]


def _autorift(reference: Image, secondary: Image, chip: int) -> tuple[Flow, float]:
    """autoRIFT with its default high-pass filter, search limit and filter of outliers."""
    first, second = (np.nan_to_num(local_contrast(each, LIGHT)) for each in (reference, secondary))
    return autorift_with_gaps(first, second, chip=chip, width=5, reach=25)


def _dis(reference: Image, secondary: Image) -> tuple[Flow, float]:
    """DIS of OpenCV (Kroeger et al. 2016, doi:10.1007/978-3-319-46493-0_29) at full resolution."""
    first, second = (np.nan_to_num(local_contrast(each, LIGHT)) for each in (reference, secondary))
    solver = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    solver.setFinestScale(0)
    solver.setPatchSize(PATCH)
    flow = solver.calc(to_bytes(first), to_bytes(second), None)
    return np.moveaxis(flow, -1, 0), 0.0


def _with_peer(match: Peer, cube: xr.Dataset, pairs: list[Ends]) -> xr.Dataset:
    """Match the merged bands that gdiv's matchers get, and combine the pairs in the same way."""
    velocities, seconds = [], 0.0
    for ends in pairs:
        pair = standardise_pair(cube.isel(scene=ends))
        flow, spent = match(pair.reference.values, pair.secondary.values)
        years = np.ptp(years_of(cube)[ends])
        u, v = (pair.reference.copy(data=part) * pair.spacing / years for part in flow)
        velocity = xr.Dataset({"vx": u, "vy": -v, "quality": xr.ones_like(u)}, {"years": years})
        velocities.append(velocity.astype(np.float32).where(pair.reference.notnull()))
        seconds += spent
    together = xr.concat(velocities, "pair", coords=["years"], compat="override")
    return gdiv.combine_pairs(together).assign_attrs(seconds=seconds)


def _with_matcher(name: str, cube: xr.Dataset, pairs: list[Ends]) -> xr.Dataset:
    return gdiv.combine_pairs([gdiv.velocity_from_pair(cube.isel(scene=p), name) for p in pairs])[
        ["vx", "vy", "v"]
    ]


def _with_composites(matcher: Any, cube: xr.Dataset) -> xr.Dataset:
    return gdiv.velocity_from_composites(cube, matcher=matcher)[["vx", "vy", "v", "flags"]]


def _autorift_on_composites(chip: int, cube: xr.Dataset) -> xr.Dataset:
    spent = []

    def match(reference: Image, secondary: Image) -> Flow:
        flow, seconds = _autorift(reference, secondary, chip)
        spent.append(seconds)
        return flow

    return _with_composites(match, cube).assign_attrs(seconds=sum(spent))


def successive_summers(cube: xr.Dataset) -> list[Ends]:
    """List the pairs of composites."""
    return [[n, n + 1] for n in range(np.unique(cube.time.dt.year).size - 1)]


def _without_motion(cube: xr.Dataset) -> xr.Dataset:
    return xr.Dataset(dict.fromkeys(["vx", "vy", "v"], 0.0 * cube.glacier))


def _without_vectors(cube: xr.Dataset) -> xr.Dataset:
    return _without_motion(cube) * np.nan


class Method(NamedTuple):
    """A way from the scenes of a glacier to its mean velocity."""

    label: str
    uses: str  # methods of method_versions.py
    solve: Callable[..., xr.Dataset]  # of the cube; and of its pairs, if it uses "pairs"
    choose: Callable[[xr.Dataset], list[Ends]] = annual_pairs

    def bind(self, pairs: list[Ends]) -> Callable[[xr.Dataset], xr.Dataset]:
        """Return the function of the cube alone."""
        if "pairs" not in self.uses.split():
            return self.solve
        return partial(self.solve, pairs=pairs) if pairs else _without_vectors


def _on_composites(label: str, matcher: str, solve: Callable[..., xr.Dataset]) -> Method:
    return Method(f"composites, {label}", f"composites {matcher}", solve, successive_summers)


#: Chips of 32 to 64 pixels are the default of autoRIFT; those of 16 to 32 suit narrow ice.
SMALL, LARGE = (partial(_with_peer, partial(_autorift, chip=chip)) for chip in (16, 32))
LEARNED = partial(_with_matcher, "learned-solver")
METHODS = {
    "stack": Method("the stack", "stack", gdiv.velocity_from_stack, stack_pairs),
    "composites": _on_composites(
        "learned solver", "learned-solver", partial(_with_composites, "learned-solver")
    ),
    "composites-raft": _on_composites(
        "RAFT", "raft-alone", partial(_with_composites, "raft-alone")
    ),
    "composites-autorift-16": _on_composites(
        "autoRIFT 16", "autorift", partial(_autorift_on_composites, 16)
    ),
    "composites-autorift-32": _on_composites(
        "autoRIFT 32", "autorift", partial(_autorift_on_composites, 32)
    ),
    "clear-learned-solver": Method(
        "clear pairs, learned solver", "learned-solver pairs", LEARNED, clear_pairs
    ),
    "clear-autorift-16": Method("clear pairs, autoRIFT 16", "autorift pairs", SMALL, clear_pairs),
    "autorift-16": Method("autoRIFT 16", "autorift pairs", SMALL),
    "autorift-32": Method("autoRIFT 32", "autorift pairs", LARGE),
    "opencv-dis": Method("OpenCV DIS", "dis pairs", partial(_with_peer, _dis)),
    "learned-solver": Method("learned solver", "learned-solver pairs", LEARNED),
    "horn-schunck": Method(
        "Horn-Schunck", "horn-schunck pairs", partial(_with_matcher, "horn-schunck")
    ),
    "zero": Method("zero motion", "images", _without_motion, lambda _: []),
}
