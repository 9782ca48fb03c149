"""A second glacier for the joint RAFT of a study, with a reference that it has not seen."""

from collections.abc import Mapping
from typing import Any

import numpy as np
import xarray as xr

from gdiv.base.errors import StudyError
from gdiv.checks.data_sets import fetch_stack
from gdiv.figures.comparisons import plot_speed_row
from gdiv.figures.method_names import method_label
from gdiv.maps.flags import is_trusted
from gdiv.raft.joint_labels import Labels, label_frames
from gdiv.scenes.folder_stack import open_stack
from gdiv.study.stored.workspace import log_access
from gdiv.study.study import Study
from gdiv.twin.tongues import Tongue

#: Swiss glaciers whose stacks have enough trusted ice for a score.
SCORED = ("zmutt", "ischmeer", "rhone")
#: Speed from which the ice of a stack is scored, m/yr; its errors are a large part of slower ice.
MOVING = 10
#: Quantile of the speeds at which the colours end.
FASTEST = 0.99
#: The synthetic glacier; it has few scenes, and flows to the west.
TONGUE = Tongue(seed=9, speed=5.0, half_width=36.0, angle=2.8, scenes=3)


def open_second_glacier(name: str = "") -> tuple[Labels, xr.Dataset]:
    """Solve the stack of a glacier for the joint RAFT of a study to map.

    Parameters
    ----------
    name : str, optional
        ``"zmutt"``, ``"ischmeer"`` or ``"rhone"``, whose Sentinel-2 scenes are downloaded once.
        By default the glacier is a synthetic tongue.

    Returns
    -------
    labels : gdiv.raft.joint_labels.Labels
        Its solved stack, as from `gdiv.label_frames`.
    reference : xarray.Dataset
        ``vx`` and ``vy`` of the ice that is scored. It is the true motion of the tongue, and the
        stack of a real glacier where that is trusted and exceeds 10 m/yr. The attributes ``title``
        and ``glacier`` name the reference and its glacier.
    """
    if not name:
        cube = TONGUE.render()
        vx, vy = (cube.glacier.copy(data=part) for part in TONGUE.truth(1))
        truth = xr.Dataset({"vx": vx, "vy": vy}).where(cube.glacier)
        glacier = "Synthetic tongue, not satellite data."
        return label_frames(cube), truth.assign_attrs(title="the true motion", glacier=glacier)
    if name not in SCORED:
        raise StudyError(
            f"second must be one of {', '.join(SCORED)}, or empty for a synthetic tongue; "
            f"got {name!r}"
        )
    labels = label_frames(open_stack(fetch_stack(name)).load())
    stack = labels.velocity
    reference = stack[["vx", "vy"]].where(is_trusted(stack["flags"]) & (stack.v > MOVING))
    glacier = f"{name.title()} Glacier. Contains modified Copernicus Sentinel data."
    return labels, reference.drop_attrs().assign_attrs(title="the stack", glacier=glacier)


def open_networks(study: Study) -> dict[str, Any]:
    """Open the trained network of a study that can map another glacier.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that may have the results of notebook 04.

    Returns
    -------
    dict
        The argument ``network`` of `gdiv.predict_frames` by the name of its method.
        It is empty until notebook 04 has run.
    """
    try:
        return {"joint-raft": study.open("joint-weights")}
    except StudyError as error:
        log_access("read", "data/joint-weights.safetensors")  # so that this is repeated with it
        print(f"note: the network of notebook 04 is left out, because {error}")
        return {}


def show_second_glacier(study: Study, title: str, maps: Mapping[str, xr.Dataset]) -> None:
    """Show and save the speed of some maps of the second glacier in a row.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that keeps the figure.
    title : str
        Title of the figure.
    maps : mapping of str to xarray.Dataset
        Velocities by title, or by the name of their method. The last sets the range of colours.
    """
    speeds: dict[str, Any] = {
        method_label(name): np.hypot(each.vx, each.vy) for name, each in maps.items()
    }
    *_, last = speeds.values()
    figure = plot_speed_row(speeds, float(last.quantile(FASTEST)))
    figure.suptitle(title, fontsize=9)
    study.figure("second-glacier", figure)
