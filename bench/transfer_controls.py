"""Check that the pretrained joint RAFT measures the motion of glaciers that it never saw.

The shares are those of `gdiv.velocity.joint.control_network`, for both seeds and for their guide
alone. With shuffled dates, no ice should be trusted. The GPS of the Rhone Glacier is only reported.
"""

import warnings
from typing import Any

import pandas as pd
from site_scores import score_sites
from threads import set_threads
from transfer import SEEDS, TARGET
from transfer_cases import GROUPS, open_case, select_last_year
from transfer_glaciers import shuffle_dates

from gdiv.base.files import read_record, write_json
from gdiv.flow.raft.checkpoints import load_weights
from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted

__all__ = ["main"]


def control_glacier(glacier: str, networks: dict[str, Any]) -> dict[str, dict[str, float]]:
    """Control the last year, whose few scenes leave a network most to change."""
    cube = open_case(glacier).cube
    year = select_last_year(glacier)
    frames = joint.prepare_frames(cube.isel(scene=list(year.scenes))).compute()
    labels = joint.label_frames(frames).compute()
    shuffled = joint.prepare_frames(shuffle_dates(cube)).compute()
    rows = {}
    for name, network in networks.items():
        velocity = joint.assess_motion(shuffled, joint.predict_frames(shuffled, network))
        trusted = float(is_trusted(velocity["flags"])[shuffled.glacier.values > 0].mean())
        rows[name] = joint.control_network(frames, labels, network) | {"shuffled": trusted}
    return rows


def score_gps(networks: dict[str, Any]) -> dict[str, list[float]]:
    """Find the mean error at all sites of the Rhone Glacier, with its interval."""
    case = open_case("rhone")
    frames = joint.prepare_frames(case.cube).compute()
    errors = {}
    for name, network in networks.items():
        velocity = joint.assess_motion(frames, joint.predict_frames(frames, network))
        errors[name] = score_sites([velocity], case.sites["all sites"])["error"]
    return errors


def main() -> None:
    """Run the command line."""
    set_threads(1)
    warnings.simplefilter("ignore", UserWarning)  # the scenes have no stable ground
    networks: dict[str, Any] = {"guide": FeatureRaft().eval()}  # untrained, it changes nothing
    networks |= {f"seed {number}": load_weights(path)[0] for number, path in enumerate(SEEDS)}
    controls = {glacier: control_glacier(glacier, networks) for glacier in GROUPS["real"]}
    print(pd.concat({name: pd.DataFrame(rows).T for name, rows in controls.items()}).round(2))
    write_json(TARGET, read_record(TARGET) | {"controls": controls, "gps": score_gps(networks)})


if __name__ == "__main__":
    main()
