"""Compare the stack with matchers of pairs on real ice, with the same scenes, bands and sites.

`make results` runs this script. Every method is scored in two ways: with a vector everywhere, and
with only those that it trusts.
"""

import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np
import pandas as pd
import pyproj
import xarray as xr
from chips import autorift_with_gaps
from method_rows import ROOT, SWISS, WORK, Ends, stack_pairs, stored, years_of
from peers import PEERS
from scipy import ndimage, stats

import gdiv
from gdiv.base.files import write_json
from gdiv.imagery.local.own_data import standardise_pair
from gdiv.images.arrays import Flow, Image
from gdiv.images.contrast import local_contrast
from gdiv.validation.benchmark.tongues import Tongue
from gdiv.velocity.stack.inputs.pairs import SEASON

__all__ = ["METHODS", "main", "read_sites", "score_cells", "score_sites"]

TARGET = ROOT / "results" / "published" / "bench-comparison.json"
FOLDER = WORK / "comparison"
WITH_GPS = ("rhone", "silvretta")
WITH_MAP = ("ischmeer", "lang", "mittelaletsch", "oberer-grindelwald")
#: Speed from which a cell of Millan's map counts, m/yr: over three times its own error at GPS.
FAST = 40
#: Scale of the local contrast for the peers, pixels, as tuned in the leaderboard. It also removes
#: the edge of the mask, which would otherwise match itself.
LIGHT = 5
#: Rows and columns that are cut off, which moves the cells and chips of each method on the ice.
CROPS = (0, 1, 2)

#: Displacement in pixels, and the seconds spent in another process.
Peer = Callable[[Image, Image], tuple[Flow, float]]


def annual_pairs(cube: xr.Dataset) -> list[Ends]:
    """Select the pairs of the stack that join two summers and share an orbit."""
    years, orbits = years_of(cube), cube.orbit.values
    pairs = stack_pairs(cube)
    return [[i, j] for i, j in pairs if orbits[i] == orbits[j] and years[j] - years[i] > SEASON]


def _autorift(reference: Image, secondary: Image, chip: int) -> tuple[Flow, float]:
    """autoRIFT with its default high-pass filter, search limit and filter of outliers."""
    first, second = (np.nan_to_num(local_contrast(each, LIGHT)) for each in (reference, secondary))
    return autorift_with_gaps(first, second, chip=chip, width=5, reach=25)


def _dis(reference: Image, secondary: Image) -> tuple[Flow, float]:
    """DIS of OpenCV at full resolution, as tuned in the leaderboard."""
    match = PEERS["DIS, finest scale 0"].make(light=LIGHT, finest=0, patch=8)
    return np.asarray(match(reference, secondary)), 0.0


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


def _with_composites(matcher: Any, cube: xr.Dataset, _: list[Ends]) -> xr.Dataset:
    return gdiv.velocity_from_composites(cube, matcher=matcher)[["vx", "vy", "v", "flags"]]


def _autorift_on_composites(chip: int, cube: xr.Dataset, pairs: list[Ends]) -> xr.Dataset:
    spent = []

    def match(reference: Image, secondary: Image) -> Flow:
        flow, seconds = _autorift(reference, secondary, chip)
        spent.append(seconds)
        return flow

    return _with_composites(match, cube, pairs).assign_attrs(seconds=sum(spent))


def successive_summers(cube: xr.Dataset) -> list[Ends]:
    """List the pairs of composites."""
    return [[n, n + 1] for n in range(np.unique(cube.time.dt.year).size - 1)]


def _with_stack(cube: xr.Dataset, _: list[Ends]) -> xr.Dataset:
    return gdiv.velocity_from_stack(cube)[["vx", "vy", "v", "vx_error", "vy_error", "flags"]]


def _without_motion(cube: xr.Dataset, _: list[Ends]) -> xr.Dataset:
    return xr.Dataset(dict.fromkeys(["vx", "vy", "v"], 0.0 * cube.glacier))


class Method(NamedTuple):
    """A way from the scenes of a glacier to its mean velocity."""

    label: str
    solve: Callable[[xr.Dataset, list[Ends]], xr.Dataset]
    choose: Callable[[xr.Dataset], list[Ends]] = annual_pairs


#: Chips of 32 to 64 pixels are the default of autoRIFT; those of 16 to 32 suit narrow ice.
SMALL, LARGE = (partial(_with_peer, partial(_autorift, chip=chip)) for chip in (16, 32))
METHODS = {
    "stack": Method("the stack", _with_stack, stack_pairs),
    "composites": Method(
        "composites, learned solver",
        partial(_with_composites, "learned-solver"),
        successive_summers,
    ),
    "composites-raft": Method(
        "composites, RAFT", partial(_with_composites, "raft-alone"), successive_summers
    ),
    "composites-autorift-16": Method(
        "composites, autoRIFT 16", partial(_autorift_on_composites, 16), successive_summers
    ),
    "composites-autorift-32": Method(
        "composites, autoRIFT 32", partial(_autorift_on_composites, 32), successive_summers
    ),
    "autorift-16": Method("autoRIFT 16", SMALL),
    "autorift-32": Method("autoRIFT 32", LARGE),
    "opencv-dis": Method("OpenCV DIS", partial(_with_peer, _dis)),
    "learned-solver": Method("learned solver", partial(_with_matcher, "learned-solver")),
    "horn-schunck": Method("Horn-Schunck", partial(_with_matcher, "horn-schunck")),
    "zero": Method("zero motion", _without_motion, lambda _: []),
}


def _sample(velocity: xr.Dataset, points: pd.DataFrame) -> pd.DataFrame:
    """Compare a map with some points; a gap takes the nearest vector."""
    at = {axis: velocity.indexes[axis].get_indexer(points[axis], "nearest") for axis in "yx"}
    gaps = velocity.vx.isnull().values
    nearest = ndimage.distance_transform_edt(gaps, return_indices=True)[1][:, at["y"], at["x"]]
    vx, vy = (np.nan_to_num(velocity[name].values[*nearest]) for name in ("vx", "vy"))
    return points.assign(
        measured=np.hypot(points.vx, points.vy),
        estimated=np.hypot(vx, vy),
        error=np.hypot(vx - points.vx, vy - points.vy),
        gap=gaps[at["y"], at["x"]],
        flagged=velocity["flags"].values[at["y"], at["x"]] != 0 if "flags" in velocity else False,
    )


def score_sites(maps: list[xr.Dataset], sites: pd.DataFrame) -> dict[str, Any]:
    """Average the scores of some crops at sites with ``x``, ``y``, ``vx`` and ``vy``.

    In ``trusted``, a gap or a flag counts as zero motion; ``kept`` leaves such sites out.
    """
    tables = [_sample(velocity, sites) for velocity in maps]
    every = pd.concat(tables).assign(withheld=lambda rows: rows.gap | rows.flagged)
    every["trusted"] = np.where(every.withheld, every.measured, every.error)
    table = every.groupby(level=0).mean(numeric_only=True)

    def with_interval(errors: pd.Series) -> list[float]:
        drawn = stats.bootstrap([errors], np.mean, method="percentile", random_state=0)
        return [errors.mean(), *drawn.confidence_interval]

    return {
        "error": with_interval(table.error),
        "trusted": with_interval(table.trusted),
        "kept": None if every.withheld.all() else every.error[~every.withheld.values].mean(),
        "crops": [each.error.mean() for each in tables],
        "bias": table.estimated.sum() / table.measured.sum() - 1,
        "gaps": table.gap.sum(),
        "flagged": table.flagged.sum(),
        "withheld": table.withheld.sum(),
        "sites": table[["measured", "estimated", "error"]].astype(float).round(2).to_dict("list"),
    }


def score_cells(velocity: xr.Dataset, cells: pd.DataFrame) -> dict[str, float]:
    """Score a map on the fast cells of another; the difference is relative to their speed."""
    table = _sample(velocity, cells[np.hypot(cells.vx, cells.vy) > FAST])
    return {
        "cells": len(table),
        "difference": table.error.sum() / table.measured.sum(),
        "gaps": table.gap.mean(),
        "flagged": table.flagged.mean(),
    }


def read_sites(path: Path, crs: str, year: int | None = None) -> pd.DataFrame:
    """Average the surveys of each site, or only those that end in a year."""
    surveys = pd.read_csv(path)
    if year:
        surveys = surveys[pd.to_datetime(surveys.end).dt.year == year]
    sites = surveys.groupby("name").mean(numeric_only=True)
    x, y = pyproj.Transformer.from_crs(4326, crs, always_xy=True).transform(sites.lon, sites.lat)
    return sites.assign(x=x, y=y)


def score_glacier(key: str, glacier: str) -> dict[str, Any]:
    """Map a glacier with one method, unless the map is stored, and score it."""
    more = SWISS.parent / "more-ice"
    folder = SWISS if (SWISS / glacier).exists() else more
    cube = gdiv.open_stack(folder / glacier).load()
    pairs = METHODS[key].choose(cube)
    maps = []
    for crop in CROPS if glacier in WITH_GPS else CROPS[:1]:
        solve = partial(METHODS[key].solve, cube.isel(y=np.s_[crop:], x=np.s_[crop:]), pairs)
        maps.append(stored(FOLDER / key / f"{glacier}-{crop}.zarr", solve))
    velocity = maps[0]
    row = {"scenes": cube.sizes["scene"], "pairs": len(pairs), "seconds": velocity.seconds}
    if glacier in WITH_GPS:
        return row | score_sites(maps, read_sites(folder / f"{glacier}-gps.csv", cube.crs))
    return row | score_cells(velocity, pd.read_csv(more / "millan" / f"{glacier}.csv"))


def main() -> None:
    """Run the command line."""
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    cv2.setNumThreads(1)
    small = Tongue().render()
    rows = {}
    for key, method in METHODS.items():
        print(key, flush=True)
        method.solve(small, annual_pairs(small)[:1])  # so that compiling is not timed
        rows[key] = {
            "label": method.label,
            **{name: score_glacier(key, name) for name in WITH_GPS + WITH_MAP},
        }
    write_json(TARGET, rows)


if __name__ == "__main__":
    main()
