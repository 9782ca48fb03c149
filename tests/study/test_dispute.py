"""A study says where its two final maps are trusted but disagree."""

from types import SimpleNamespace

import numpy as np
import pytest
import xarray as xr

from gdiv.study.claims import change_claims
from gdiv.study.story import dispute
from gdiv.study.summary import list_warnings
from gdiv.velocity.flags import FLAGS

X = 10.0 * np.arange(300)
#: Growth of the speed of a synthetic outlet along its flow, per year.
STRAIN = 0.4


def make_outlet(travel):
    """Each vector is the velocity halfway along its path."""
    speed = np.tile((100 + STRAIN * X) / (1 - STRAIN * travel / 2), (20, 1))
    layers = {"vx": speed, "vy": 0 * speed, "vx_error": 0.02 * speed, "vy_error": 0.02 * speed}
    layers["flags"] = np.tile(np.where(X[-1] > X, 0, FLAGS["outside_outline"]), (20, 1))
    maps = {name: (("y", "x"), each) for name, each in layers.items()}
    return xr.Dataset(maps, {"y": -10.0 * np.arange(20), "x": X}, {"travel_years": travel})


def compare(stack, joint, monkeypatch):
    recorded = {}
    study = SimpleNamespace(open=lambda _: joint, record=recorded.__setitem__)
    monkeypatch.setattr(dispute, "show_speeds", lambda *_: recorded.setdefault("drawn", True))
    dispute.show_dispute(study, stack)
    return recorded


def test_the_same_flow_over_two_paths_is_no_dispute(monkeypatch):
    assert compare(make_outlet(1), make_outlet(1 / 16), monkeypatch) == {"stack.disputed": 0}


@pytest.mark.parametrize("flag", [0, FLAGS["filled"]])
def test_only_trusted_ice_is_disputed_and_the_terminal_says_so(monkeypatch, tmp_path, flag):
    joint = make_outlet(1)
    joint.vx[:5] *= 0.5
    joint["flags"][:5] |= flag
    recorded = compare(make_outlet(1), joint, monkeypatch)
    share = recorded["stack.disputed"]
    assert share == (0 if flag else 0.25)
    assert ("drawn" in recorded) == (not flag)
    change_claims(tmp_path, {"stack.disputed": {"value": share, "unit": "1", "meaning": ""}})
    assert any("on 25 % of the ice" in each for each in list_warnings(tmp_path)) == (not flag)
