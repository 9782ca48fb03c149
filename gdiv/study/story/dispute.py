"""Compare the two final maps of a study, which come from the same scenes by different methods."""

import numpy as np
import xarray as xr

from gdiv.study.published import JOINT
from gdiv.study.story.pictures import show_speeds
from gdiv.study.story.samples import load_overview
from gdiv.study.study import Study
from gdiv.study.summary import describe_dispute
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.contradiction import COMPARED, find_differing, lengthen_paths

#: Joint standard errors beyond which the maps disagree; chance exceeds them at 0.5 % of the places.
SIGMAS = 3.0


def show_dispute(study: Study, stack: xr.Dataset) -> None:
    """Record, state and draw where the stack and the joint RAFT are trusted but disagree.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 05.
    stack : xarray.Dataset
        The stack's velocity.
    """
    both = {"stack": stack, JOINT[1]: study.open(f"mosaic-{JOINT[1]}")}
    both = {name: load_overview(each[COMPARED]) for name, each in both.items()}
    # On an outlet, the two state the mean over different paths.
    travel = max(each.attrs.get("travel_years", 0) for each in both.values())
    both = {name: lengthen_paths(each, travel) for name, each in both.items()}
    shared = np.all([is_trusted(each["flags"]) for each in both.values()], 0)
    disputed = shared & find_differing(both["stack"], both[JOINT[1]], SIGMAS)
    share = disputed.sum() / shared.sum() if shared.any() else np.nan
    study.record("stack.disputed", share)
    if sentence := describe_dispute(share):
        print(f"Note: {sentence}")
        there = both[JOINT[1]].where(xr.DataArray(disputed, dims=("y", "x")))
        show_speeds(study, "disputed", both | {"where they disagree": there})
    elif shared.any():
        print("Where both maps are trusted, they agree within their errors.")
    else:
        print("No ice is trusted in both maps, so they cannot check each other.")
