"""Real glaciers as teachers: their labels come from all years, but the network gets few scenes."""

import warnings
from pathlib import Path

import numpy as np
from numpy.random import Generator

from gdiv.imagery.local.stack import open_stack
from gdiv.velocity.joint.areas import load_levels
from gdiv.velocity.joint.dataset import Timing
from gdiv.velocity.joint.fields import pad_to_patches
from gdiv.velocity.joint.labels import refine, solve_labels
from gdiv.velocity.joint.preparation import prepare_frames
from gdiv.velocity.joint.support import CONFIRMED, append_checks
from gdiv.velocity.stack.inputs.scenes import Integers
from training.joint_raft.series import Lesson
from training.real_ice import BANDS, RealIce, log_uniform

#: Swiss glaciers on which the joint labels confirm some motion. Rhone, Zmutt and Ischmeer are kept
#: for the test.
TEACHERS = ("oberer-grindelwald", "ferpecle", "ried", "lang", "brenay", "forno")
#: Shares of the selections with most scenes, with those of one year, and with four.
KINDS = (0.25, 0.3, 0.45)
#: Share of the scenes that the first kind keeps.
MOST = 0.85
#: Range of the factor by which a glacier is made faster.
HASTENED = (0.75, 1.6)
#: Shares of the varied lessons that skip a summer, and that have the blue band.
SKIPPING, BLUE = 1 / 4, 1 / 3


def open_teacher(folder: Path) -> tuple[Lesson, RealIce]:
    """Register and label the scenes of a glacier; also return them as a source of textures."""
    cube = open_stack(folder).load()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # the scenes have no stable ground
        frames = [prepare_frames(cube.sel(band=[band])).load() for band in BANDS]
    levels = load_levels(frames[0])
    timing, ice = Timing.of(frames[0]), levels[0].frames.ice
    # Further warps bring the labels about 6 % closer to the stack.
    layers = append_checks(levels, refine(levels, solve_labels(levels)))
    is_confirmed = ice & (layers[2] >= CONFIRMED)
    flow = np.where(is_confirmed, layers[:2], np.float32("nan"))
    scenes = pad_to_patches(np.stack([each.scene_contrast.values for each in frames]))
    lesson = Lesson(scenes, timing.scene_time, timing.scene_view, ice, flow)
    images = cube.reflectance.sel(band=list(BANDS)).transpose("scene", "band", ...).values
    return lesson, RealIce(images, lesson.years.astype(float), lesson.orbits, flow, is_confirmed)


def select_scenes(teacher: Lesson, rng: Generator) -> Lesson:
    """Choose most scenes, those of two successive summers, or two of each of these summers."""
    summers = _number_summers(teacher)
    first = rng.integers(summers.max())
    both = [rng.permutation(np.flatnonzero(summers == each)) for each in (first, first + 1)]
    choices = (
        np.union1d(np.flatnonzero(rng.random(len(summers)) < MOST), [each[0] for each in both]),
        np.concatenate(both),
        np.concatenate([each[:2] for each in both]),
    )
    return teacher.select(np.sort(choices[rng.choice(len(KINDS), p=KINDS)]))


def vary_scenes(teacher: Lesson, rng: Generator) -> Lesson:
    """Choose scenes, and change their band and the speed of their ice.

    Most teachers are slow. Over two years, they resemble fast ice: it moves far, and little lasts.
    """
    summers = _number_summers(teacher)
    if summers.max() >= 2 and rng.random() < SKIPPING:
        first = rng.integers(summers.max() - 1)
        teacher = teacher.select(np.flatnonzero(np.isin(summers, [first, first + 2])))
        lesson = select_scenes(teacher, rng).hasten(2)
    else:
        lesson = select_scenes(teacher, rng).hasten(log_uniform(*HASTENED, rng))
    return lesson._replace(scenes=lesson.scenes[1:]) if rng.random() < BLUE else lesson


def _number_summers(teacher: Lesson) -> Integers:
    return np.cumsum(np.diff(teacher.years, prepend=teacher.years[0]) > 0.5)


def choose_teacher(teachers: list[Lesson], rng: Generator) -> Lesson:
    """Choose a glacier in proportion to its labelled area."""
    areas = np.array([np.isfinite(each.flow[0]).sum() for each in teachers])
    return teachers[rng.choice(len(teachers), p=areas / areas.sum())]
