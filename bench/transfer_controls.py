"""Check that a pretrained joint RAFT measures the motion of glaciers that it never saw.

The shares are those of `gdiv.velocity.joint.control_network`, for the network and for its guide
alone. With shuffled dates, no ice should be trusted.
"""

import argparse
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from threads import set_threads
from transfer_cases import GROUPS, list_selections, open_case

from gdiv.flow.raft.checkpoints import load_weights
from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted

__all__ = ["main"]


def _trust_shuffled(cube: xr.Dataset, network: Any) -> float:
    dates = np.random.default_rng(0).permutation(cube.time.values)
    frames = joint.prepare_frames(cube.assign_coords(time=("scene", dates))).compute()
    velocity = joint.assess_motion(frames, joint.predict_frames(frames, network))
    return float(is_trusted(velocity["flags"])[frames.glacier.values > 0].mean())


def control_glacier(glacier: str, network: Any) -> dict[str, dict[str, float]]:
    """Control the last year, whose few scenes leave the network most to change."""
    cube = open_case(glacier).cube
    *_, year = (each for each in list_selections(glacier) if each.row == "one year")
    frames = joint.prepare_frames(cube.isel(scene=list(year.scenes))).compute()
    labels = joint.label_frames(frames).compute()
    untrained = FeatureRaft().eval()  # it keeps its guide
    shuffled = {"trusted if shuffled": _trust_shuffled(cube, network)}
    return {
        f"{glacier}, guide": joint.control_network(frames, labels, untrained),
        f"{glacier}, network": joint.control_network(frames, labels, network) | shuffled,
    }


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("weights", type=Path, help="from python -m training.joint_raft")
    network = load_weights(parser.parse_args().weights)[0]
    set_threads(1)
    warnings.simplefilter("ignore", UserWarning)  # the scenes have no stable ground
    rows: dict[str, dict[str, float]] = {}
    for glacier in GROUPS["real"]:
        rows |= control_glacier(glacier, network)
    print(pd.DataFrame(rows).T.round(2).to_string(na_rep=""))


if __name__ == "__main__":
    main()
