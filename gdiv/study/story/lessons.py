"""Pictures of the inside of the joint recipe: its costs, its levels, and its refinements."""

from typing import Any

import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import counted
from gdiv.figures.method import Plane, plot_costs
from gdiv.pixels.arrays import Image
from gdiv.pixels.cells import PATCH
from gdiv.study.story.pictures import show_speeds
from gdiv.study.story.samples import sample_window
from gdiv.study.study import Study
from gdiv.twin.tongues import Tongue
from gdiv.velocity import joint
from gdiv.velocity.joint.areas import AREA_RIM, load_levels
from gdiv.velocity.joint.costs import sum_costs
from gdiv.velocity.joint.dataset import SCENE, unit_speed
from gdiv.velocity.joint.frames import DISTINCT
from gdiv.velocity.joint.levels import Level
from gdiv.velocity.joint.support import CONFIRMED

#: A glacier of about 50 m/yr with an icefall that is six times as fast.
ICEFALL = Tongue(seed=3, speed=5.0, icefall=5.0, snow=0.0, scenes=10)
#: Levels that are drawn: a year, a quarter and a sixteenth.
LEVELS = 3
#: Sides of the windows whose costs are drawn, cells. The first is about that in which the support
#: is measured, and the second fits into the icefall.
WIDE, NARROW = 4, 2


def show_costs(study: Study) -> None:
    """Show and save the costs at one place, for two single pairs of frames and for all pairs.

    Of the confirmed ice with a usual support, the place is the one that is sheared least.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the joint labels.
    """
    window = sample_window(study)
    frames = study.open("joint-frames").drop_dims(SCENE, errors="ignore").isel(window)
    labels, step = study.open("joint-labels").isel(window).load(), unit_speed(frames)
    is_within = (labels.v > DISTINCT * step) & (labels.v < frames.attrs["reach"] * step)
    support = labels.support.where(is_within & (labels.support > CONFIRMED))
    if not support.count():
        print("No ice moves distinctly in these pairs, so no costs are drawn.")
        return
    place = _find_even_place(labels, support.values)
    velocity = float(labels.vx[place]), float(labels.vy[place])

    rows, columns = (slice(max(n - AREA_RIM, 0), n + AREA_RIM) for n in place)
    level = load_levels(frames.isel(y=rows, x=columns).load())[0]
    level, middle = level._replace(reach=level.first_reach), np.minimum(place, AREA_RIM)
    singles = [_sum_at(level._replace(pairs=[pair]), middle, WIDE) for pair in level.pairs]
    singles = [costs for costs in singles if costs.any()] or singles  # others are under cloud
    marked = np.array([-velocity[1], velocity[0]]) / step + level.reach
    singles.sort(key=lambda costs: _measure_peak(costs, marked))
    shown = {"a poor pair": singles[len(singles) // 4], "a median pair": singles[len(singles) // 2]}
    shown[f"the sum of {counted(len(singles), 'pair')}"] = np.sum(singles, 0)
    planes = [Plane(title, costs, step, velocity) for title, costs in shown.items()]
    study.figure("costs", plot_costs([planes], "velocity of the joint labels"))
    hits = [abs(ndimage.maximum_position(costs) - marked).max() <= 1 for costs in singles]
    print(f"Alone, {sum(hits)} of {len(hits)} pairs peak within a pixel of the marked velocity.")


def _measure_peak(costs: Image, place: Any) -> float:
    """Measure the costs at a row and a column in their standard deviations, as they are drawn."""
    value = ndimage.map_coordinates(costs, place[:, None], order=1, mode="nearest")[0]
    return float((value - costs.mean()) / (costs.std() or 1))


def _find_even_place(labels: xr.Dataset, support: Image) -> Any:
    """Find the pixel between the quartiles of the support whose window moves most as a whole."""
    low, high = np.nanquantile(support, [0.25, 0.75], method="nearest")
    components = np.nan_to_num([labels.vx.values, labels.vy.values])
    shear = sum(ndimage.morphological_gradient(each, WIDE * PATCH) for each in components)
    return ndimage.minimum_position(shear, (support >= low) & (support <= high))


def show_levels(study: Study) -> None:
    """Show and save the costs of a synthetic tongue and its icefall, at each level of time.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that keeps the figure.
    """
    frames = joint.prepare_frames(ICEFALL.render()).compute()
    levels, truth = load_levels(frames)[:LEVELS], ICEFALL.truth(travel=0.02)
    speed = np.hypot(*truth)
    last = speed.shape[1] - 3 * PATCH
    places = {"tongue": (speed[:, last].argmax(), last), "icefall": ndimage.maximum_position(speed)}

    def describe(name: str, level: Level) -> Plane:
        days = DAYS_PER_YEAR * frames.attrs["interval"] * level.span
        costs, velocity = _sum_at(level, places[name], NARROW), tuple(truth[:, *places[name]])
        step = unit_speed(frames) / level.scale
        return Plane(f"{name}, pairs of {days:.0f} days", costs, step, velocity)

    rows = [[describe(name, level) for level in levels] for name in places]
    figure = plot_costs(rows, "true velocity")
    figure.suptitle("Synthetic glacier with an icefall, not satellite data", fontsize=9)
    study.figure("levels", figure)


def _sum_at(level: Level, place: Any, side: int) -> Image:
    """Sum the costs of the cells around a pixel; short pairs without what stays in place."""
    cells = np.zeros(np.array(level.frames.ice.shape) // PATCH, bool)
    row, column = (max(round(n / PATCH) - side // 2, 0) for n in place)
    cells[row : row + side, column : column + side] = True
    motions = np.arange(-level.reach, level.reach + 1.0)
    costs = sum_costs(level.frames.weakened(), level.pairs, cells, motions).sum(0)
    return costs - costs[::-1, ::-1] if level.within_summer else costs


def show_refinements(study: Study, network: Any) -> None:
    """Show and save the speed after each refinement of a joint RAFT, beside its labels.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the joint labels. Of a large glacier, its `sample_window` is shown.
    network : torch.nn.Module
        From `gdiv.velocity.joint.JointTraining`. It reads only the top level of time here.
    """
    from gdiv.velocity.joint.prediction import list_refinements  # notebook 03 needs no PyTorch

    window = sample_window(study)
    frames = study.open("joint-frames").drop_dims(SCENE, errors="ignore").isel(window).load()
    labels = study.open("joint-labels").isel(window).load()
    height, width = labels.v.shape
    maps = {}
    for number, flow in enumerate(list_refinements(network, load_levels(frames)), 1):
        right, down = unit_speed(frames) * flow[:, :height, :width]
        layers = {"vx": labels.vx.copy(data=right), "vy": labels.vy.copy(data=-down)}
        distance = np.nanmean(np.hypot(right - labels.vx.values, down + labels.vy.values))
        maps[f"refinement {number}\n{distance:.1f} m/yr from the labels"] = xr.Dataset(layers)
    show_speeds(study, "before-and-after", maps | {"its labels": labels})
