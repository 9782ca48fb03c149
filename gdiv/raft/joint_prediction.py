"""The map of a joint RAFT, in the form of the stack's.

The network's vector is the stack's plus their difference d, which is zero where the network cannot
read the ice. Each year is the stack's year plus d, and each error is

    sigma^2 = sigma_stack^2 + mean of d^2 nearby.
"""

import math
from functools import partial
from itertools import product
from typing import Any, NamedTuple

import numpy as np
import torch
import xarray as xr
from scipy import ndimage

from gdiv.base.parallel import counting_blocks, stream_tasks, without_nested_threads
from gdiv.geo.grid import Variable
from gdiv.maps.flags import DOUBT_BITS, FLAGS, has_flag
from gdiv.maps.uncertainty import speed_error
from gdiv.maps.years import REPEATS_LABEL, change_maps
from gdiv.pixels.arrays import Flow, Image, Window, overlap, whole_of, within
from gdiv.pixels.cells import PATCH, local_mean, spread
from gdiv.raft.device import copy_to_fastest_device, one_thread_on_gpu
from gdiv.raft.joint_costs import Frames
from gdiv.raft.joint_labels import Labels, Lesson
from gdiv.raft.joint_network import Costs, JointRaft, Volume
from gdiv.raft.weights import check_runnable
from gdiv.scenes.own_cube import restore_order
from gdiv.stack.assembly import along_paths, fade_frame, limit_of_error
from gdiv.stack.averaging import Periods
from gdiv.stack.one_block import Block
from gdiv.stack.verdict import warn_of_notes

#: Name of the method in results.
JOINT_RAFT = "joint-raft"
#: Most costs that the network reads at once. It holds eight copies, which then take 0.6 GB.
MAX_COSTS = 2e7
#: Cells around a window beyond which the network's neighbourhoods have faded.
HALO = 12
#: Sigma of the window in which the distance from the labels is measured, pixels.
NEARBY = 5.0
#: Weight of the label from which a vector is no longer the network's own.
BORROWED = 0.1
#: Share of the labels' motion below which a network has not learned to measure.
LEARNED = 0.5
#: Share of the ice from which a note names the repeated labels.
NOTED = 0.01
REPEATED = {
    "long_name": (
        "ice beyond the network's search range, whose vector comes wholly or partly from the stack"
    ),
    "units": "1",
}
YEARS = (
    "the annual maps, the trend and the seasonal cycle come from the stack, and are centred on the "
    "network's mean"
)


class _Reading(NamedTuple):
    """The network's result in one block."""

    layers: Image  # (5, H, W): d to the right and down in pixels per year, its sizes, `repeated`
    found: float  # sum of the products of the network's motion and the trusted labels
    taught: float  # sum of the squares of these labels


def predict_frames(labels: Labels, network: JointRaft) -> xr.Dataset:
    """Predict the velocity of a glacier with a joint RAFT, from the scenes of all years at once.

    Parameters
    ----------
    labels : Labels
        From `gdiv.label_frames`, of any glacier. They provide the co-registered scenes, the time
        interval of the pairs, and the search range.
    network : torch.nn.Module
        From `gdiv.JointTraining` or `gdiv.load_weights`. It runs on a GPU if there is one.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.velocity_from_stack`, but only on the ice. It has the stack's flags, and
        uncertainties that include the difference from the stack. ``repeats_label`` is 1 on ice that
        is too fast for the network or surges, where the vector is the stack's. The years (see
        `gdiv.annual_velocity`) differ from the mean as the stack's do.

    Raises
    ------
    TypeError
        If the arguments are of the wrong type.
    ValueError
        If gdiv no longer has the layers of the network.

    Warns
    -----
    UserWarning
        If the stack warns, or the network finds less than half of its motion. The attributes
        ``verdict`` and ``notes`` store these messages.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> velocity = gdiv.predict_frames(examples.labels(), gdiv.set_by_hand())
    >>> round(float(velocity.v.median()), -1)
    30.0
    """
    check_runnable(network)
    if not all(map(isinstance, (labels, network), (Labels, JointRaft))):
        raise TypeError(
            "predict_frames takes the result of gdiv.label_frames and a joint RAFT; "
            "gdiv.velocity_from_raft(cube, network=...) applies either kind of RAFT to a cube"
        )
    difference, share = _read_blocks(labels, network)
    stack = labels.velocity
    repeated = float(difference[REPEATS_LABEL].sum() / labels.stack.cube.glacier.sum())
    if stack.chunks:
        difference = difference.chunk(stack.vx.chunksizes)

    # The mean and the years move by the same difference.
    ice = ~has_flag(stack["flags"], "outside_outline").variable
    move = partial(_add_difference, difference=difference, ice=ice, has_learned=share >= LEARNED)
    velocity = change_maps(stack, move)
    velocity.attrs = _describe(stack.attrs, share, repeated)
    warn_of_notes(velocity)
    return velocity


def _read_blocks(labels: Labels, network: JointRaft) -> tuple[xr.Dataset, float]:
    """Join the differences of all blocks in m/yr; add the share of the motion that is found."""
    cube, blocks = labels.stack.cube, labels.stack.blocks
    layers = np.zeros((5, *cube.glacier.shape), np.float32)
    weights = np.zeros(cube.glacier.shape, np.float32)
    found = taught = 0.0
    work = partial(_read_block, network, labels.stack.periods)
    readings = stream_tasks(work, blocks, "raft")
    for number, reading in counting_blocks(readings, len(blocks.places), "the joint RAFT"):
        window, frame = blocks.places[number]
        weight = fade_frame(frame)[within(window, frame)] * np.isfinite(reading.layers[0])
        layers[:, *window] += weight * np.nan_to_num(reading.layers)
        weights[window] += weight
        found += reading.found
        taught += reading.taught
    np.divide(layers, weights, out=layers, where=weights > 0)
    layers[:4] *= cube.attrs["spacing"] / np.asarray(cube.coords.get("map_scale", 1))
    layers[1] *= -1  # rows run south
    maps = dict(zip(("vx", "vy", "vx_error", "vy_error"), layers, strict=False))
    maps[REPEATS_LABEL] = (layers[4] > BORROWED) & cube.glacier.values
    difference = xr.Dataset({name: (("y", "x"), each) for name, each in maps.items()})
    return restore_order(difference, cube), found / taught if taught else 1.0


def _read_block(network: JointRaft, periods: Periods, block: Block) -> _Reading:
    lesson = Lesson(block, periods)
    label, ice = lesson.flow, lesson.ice
    flow = read_frames(network, lesson.merge_frames(), lesson.reach)
    tested = lesson.trusted & (lesson.repeated <= BORROWED)
    found, taught = (float((each * label)[:, tested].sum()) for each in (flow, label))

    # As in the stack, a vector is the mean over the path of the ice that starts at its pixel.
    corner, interval = np.zeros(2, np.float32), np.float32(lesson.interval)
    own, given = (
        along_paths(each / interval, ice, periods.travel, periods.longest, corner)
        for each in (flow, label)
    )
    halfway = np.indices(ice.shape) + periods.travel / 2 * np.nan_to_num(given[::-1])
    ahead = ndimage.map_coordinates(lesson.repeated, halfway, order=1)
    repeated = np.maximum(lesson.repeated, ahead).clip(0, 1)

    factor = block.findings.factor
    difference = factor * (1 - repeated) * (own - given)
    sizes = [np.sqrt(local_mean(each**2, ice, NEARBY)) for each in difference]
    layers = [
        spread(each, ice, factor, block.ice.shape) for each in (*difference, *sizes, repeated)
    ]
    return _Reading(np.stack(layers), found, taught)


def read_frames(network: JointRaft, frames: Frames, reach: int) -> Flow:
    """Predict the motion (2, H, W) in pixels per interval, in windows that fit the memory."""
    volume = Volume(frames, reach)
    cells = whole_of(volume.numbers.shape)
    flow = np.zeros((2, *frames.ice.shape), np.float32)
    for window in _list_windows(volume.numbers.shape, reach):
        if frames.ice[_to_pixels(window)].any():
            wide = overlap(window, cells, HALO)
            inner = _to_pixels(within(window, wide))
            flow[:, *_to_pixels(window)] = _run(network, volume.cut(wide))[:, *inner]
    return flow


def _list_windows(shape: tuple[int, ...], reach: int) -> list[Window]:
    """Divide a grid of cells into windows whose costs fit the memory, with their halos."""
    most = MAX_COSTS / (2 * reach + 1) ** 2
    if math.prod(shape) <= most:
        return [whole_of(shape)]
    side = int(math.sqrt(most)) - 2 * HALO
    rows, columns = ([slice(n, min(n + side, end)) for n in range(0, end, side)] for end in shape)
    return list(product(rows, columns))


def _to_pixels(cells: Window) -> Window:
    rows, columns = (slice(PATCH * each.start, PATCH * each.stop) for each in cells)
    return rows, columns


def _run(network: JointRaft, costs: Costs) -> Flow:
    with one_thread_on_gpu(network), without_nested_threads(), torch.no_grad():
        network = copy_to_fastest_device(network)
        batch = Costs._make(each[None] for each in costs).to(network.trust.weight.device)
        flow = np.asarray(network(batch)[-1][0].cpu())
    if not np.isfinite(flow).all():  # the map would show the stack's vectors in these places
        raise ValueError("the network predicts NaN or infinite flows; train a new one")
    return flow


def _replace(velocity: xr.Dataset, name: str, values: Variable) -> None:
    """Give a variable new values, and keep its attributes and its type."""
    layer = velocity[name].variable
    velocity[name] = layer.copy(data=values.transpose(*layer.dims).data.astype(layer.dtype))


def _add_difference(
    stack: xr.Dataset, difference: xr.Dataset, ice: Variable, has_learned: bool
) -> xr.Dataset:
    """Change the vectors, the errors and the flags of the mean or of one year."""
    # 1. Nothing but the ice is mapped.
    velocity = stack.copy()
    for name, layer in stack.items():
        if layer.dtype.kind == "f":
            _replace(velocity, str(name), layer.variable.where(ice))

    # 2. The errors include the distance from the stack.
    own: dict[str, Any] = {}
    for name in ("vx", "vy"):
        error = f"{name}_error"
        own[name] = velocity[name].variable + difference[name].variable
        own[error] = np.hypot(velocity[error].variable, difference[error].variable)
    least = np.minimum(own["vx_error"], own["vy_error"])  # a zero vector has no direction
    own["v_error"] = np.maximum(speed_error(xr.Dataset(own)).variable, least)
    own["v"] = np.hypot(own["vx"], own["vy"])

    # 3. The stack's flags stay.
    flags = velocity["flags"].variable
    added = {
        "no_vector": own["v"].isnull(),
        "uncertain": 2 * own["v_error"] > limit_of_error(own["v"]),
        "filled": (flags & DOUBT_BITS == 0) & own["v"].notnull() & (not has_learned),
    }
    for name, where in added.items():
        flags = flags | FLAGS[name] * where
    for name, values in (own | {"flags": flags}).items():
        _replace(velocity, name, values)
    marks = difference[REPEATS_LABEL].variable.astype(np.int16)
    return velocity.assign({REPEATS_LABEL: (marks.dims, marks.data, REPEATED)})


def _describe(stack: dict[Any, Any], share: float, repeated: float) -> dict[Any, Any]:
    """Adapt the stack's attributes, given the shares of its motion and of the repeated ice."""
    verdict, notes = stack["verdict"], stack["notes"].splitlines()
    if share < LEARNED and not verdict:
        verdict = (
            f"the network recovers only {100 * max(share, 0):.0f} % of the motion in its labels, "
            "so do not use the speeds; train it for more steps, with steps= in Python or the "
            "parameter joint_steps of a study"
        )
    if repeated >= NOTED:
        notes.append(
            f"{100 * repeated:.0f} % of the ice is too fast for the network or surges, so the "
            f"map uses the stack's vectors there; the variable {REPEATS_LABEL} marks this ice"
        )
    return stack | {
        "title": stack["title"].replace("a stack", "a joint RAFT"),
        "matcher": JOINT_RAFT,
        "comment": YEARS,
        "verdict": verdict,
        "notes": "\n".join(notes),
    }
