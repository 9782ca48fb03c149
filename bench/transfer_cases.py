"""The test of the pretrained joint RAFT: glaciers that it never saw, with many or few scenes.

Each selection of scenes is registered on its own, as a user's would be. Maps have two scores:

- their distance from the reference: the stack of all scenes on its trusted ice above 10 m/yr, or
  the truth of the synthetic twin;
- the correlation of annual pairs of the other scenes along the motion, minus that against it, on
  all ice. It needs no reference, and shares no pixels with the map.

Flagged vectors count in both. Beside them stand the shares of the reference's ice that is flagged,
and that is silently wrong: trusted, but over three sigma from the reference.
"""

from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

import numpy as np
import xarray as xr
from transfer_glaciers import Case, load_real, load_twin

from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.dataset import Timing, to_flow
from gdiv.velocity.joint.fields import pad_to_patches, to_cells
from gdiv.velocity.joint.frames import MAIN, SHORT, Frames, find_stationary
from gdiv.velocity.joint.levels import MIN_REACH, Level
from gdiv.velocity.joint.support import compare_with_reverse
from gdiv.velocity.stack.inputs.cells import CELL, pool

__all__ = [
    "GROUPS",
    "ROWS",
    "Selection",
    "list_selections",
    "open_case",
    "score_squares",
    "select_last_year",
]

GROUPS = {"real": ("rhone", "zmutt", "ischmeer"), "synthetic": ("twin",)}
#: The second exists so that many scenes can be checked by others.
ROWS = ("all scenes", "two thirds", "one year", "four scenes")
#: Selections of four scenes from each year.
DRAWS = 2
#: Side of the squares within which errors are alike, pixels; the intervals resample them.
SQUARE = 64


class Selection(NamedTuple):
    """Some scenes of a glacier, by their positions."""

    glacier: str
    row: str
    scenes: tuple[int, ...]


def open_case(glacier: str) -> Case:
    """Load the scenes and the reference of a glacier."""
    return load_twin() if glacier == "twin" else load_real(glacier)


def list_selections(glacier: str) -> Iterator[Selection]:
    """List the inputs of all rows. A year has the scenes of two successive summers."""
    summers = open_case(glacier).cube.time.dt.year.values
    every, rng = np.arange(len(summers)), np.random.default_rng(0)
    choices = [("all scenes", every), ("two thirds", every[every % 3 != 1])]
    for summer in np.unique(summers)[:-1]:
        both = [every[summers == each] for each in (summer, summer + 1)]
        choices.append(("one year", np.concatenate(both)))
        for _ in range(DRAWS if min(map(len, both)) >= 2 else 0):
            choices.append(("four scenes", np.ravel([rng.permutation(each)[:2] for each in both])))
    for row, scenes in choices:
        yield Selection(glacier, row, tuple(np.sort(scenes).tolist()))


def select_last_year(glacier: str) -> Selection:
    """Select the scenes of the last two summers."""
    return [each for each in list_selections(glacier) if each.row == "one year"][-1]


@cache
def _all_frames(glacier: str) -> xr.Dataset:
    return joint.prepare_frames(open_case(glacier).cube).compute()


@cache
def _single_scenes(glacier: str) -> Frames:
    frames = _all_frames(glacier)
    time, scenes = Timing.of(frames).scene_time, pad_to_patches(frames.scene_contrast.values)
    ice = pad_to_patches(frames.glacier.values > 0)
    return Frames(scenes, find_stationary(scenes, time), time, np.zeros(len(time)), ice)


def _hold_out(selection: Selection) -> Level:
    """Pair the single scenes that a selection lacks."""
    used = open_case(selection.glacier).cube.scene.values[list(selection.scenes)]
    is_used = np.isin(_all_frames(selection.glacier).scene_id, list(map(str, used)))
    others = _single_scenes(selection.glacier).select(~is_used)
    return Level(1, MIN_REACH, others, others.pairs(SHORT, MAIN))


@cache
def _all_labels(glacier: str) -> xr.Dataset:
    return joint.label_frames(_all_frames(glacier)).compute()


def score_squares(selection: Selection, motions: list[xr.Dataset]) -> dict[str, np.ndarray]:
    """Add up each score, ``(motion, square)``; a further last motion gives the unit of each.

    The error is relative to that of no motion, and the correlation to that of the labels of all
    scenes, which have seen the held-out ones.
    """
    reference = open_case(selection.glacier).reference
    frames, others = _all_frames(selection.glacier), _hold_out(selection)
    ice = others.frames.ice
    has_ice = pool(ice, SQUARE) > 0

    def measure_error(motion: xr.Dataset) -> np.ndarray:
        errors = [motion[name].values - reference[name].values for name in ("vx", "vy")]
        return pool(np.nan_to_num(np.hypot(*errors)), SQUARE)[has_ice]

    def measure_correlation(motion: xr.Dataset) -> np.ndarray:
        cells = to_cells(pad_to_patches(to_flow(motion, frames)), ice)
        gain = sum(compare_with_reverse(others, cells), np.zeros(cells.shape[1:]))
        return pool(gain / max(len(others.pairs), 1), SQUARE // CELL)[has_ice]

    def count_doubts(motion: xr.Dataset) -> list[np.ndarray]:
        trusted = is_trusted(motion["flags"])
        errors = [abs(motion[f"assessed_{n}"].values - reference[n].values) for n in ("vx", "vy")]
        is_beyond = np.any(errors > 3 * np.array([motion.vx_error, motion.vy_error]), 0)
        return [pool(each & is_scored, SQUARE)[has_ice] for each in (~trusted, trusted & is_beyond)]

    is_scored = reference.vx.notnull().values
    area = pool(is_scored, SQUARE)[has_ice]
    flagged, silent = zip(*map(count_doubts, motions), strict=True)

    # A gap counts as no motion.
    *maps, labels = (
        each[["vx", "vy"]].fillna(0) for each in (*motions, _all_labels(selection.glacier))
    )
    return {
        "error": np.array([measure_error(each) for each in (*maps, 0 * labels)]),
        "correlation": np.array([measure_correlation(each) for each in (*maps, labels)]),
        "flagged": np.array([*flagged, area]),
        "silent": np.array([*silent, area]),
    }
