"""A user's matchers: functions and objects, common mistakes, and the hash of their code."""

import importlib
from types import SimpleNamespace

import numpy as np
import pytest
from gdiv.flow.plugins import as_matcher, source_files, source_hash, warn_of_mistakes

import gdiv
from gdiv.flow.calibration import is_calibrated
from gdiv.images.textures import fractal_texture


def dis(reference, secondary, shift=0.0):
    return np.full_like(reference, shift), np.zeros_like(reference)


def test_a_function_gets_its_options_a_quality_and_errors():
    texture = fractal_texture(96, 1.3, seed=0)
    images = texture[:, 5:], texture[:, :-5]
    right = gdiv.match_images(*images, dis, shift=5)
    wrong = gdiv.match_images(*images, dis)
    assert np.nanmedian(right.u) == 5
    assert np.median(right.quality) > 0.9 > 0.5 > np.median(wrong.quality)
    assert np.nanmedian(right.sigma_u) < np.nanmedian(wrong.sigma_u)


def test_a_function_does_not_get_the_calibration_of_a_matcher_with_the_same_name():
    assert is_calibrated(as_matcher("dis").name)
    assert not is_calibrated(as_matcher(dis).name)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (3, "got int"),
        (dict, "dict is a class"),
        (SimpleNamespace(match=dis), "attributes name, label"),
    ],
)
def test_other_values_are_rejected(value, message):
    with pytest.raises(TypeError, match=message):
        as_matcher(value)


def uniform(u, v):
    return np.stack([np.full((8, 8), float(u)), np.full((8, 8), float(v))])


@pytest.mark.parametrize(
    ("flow", "message"),
    [
        (uniform(-2, -1), "check the sign"),
        (uniform(1, 2), "and the order"),
        (uniform(2, 1) / 8, "0.12 times the displacement"),
        (uniform(2, 1) * 2, "2 times the displacement"),
        (uniform(2, np.nan), "only NaN"),
    ],
)
def test_a_mistake_is_named(flow, message):
    with pytest.warns(UserWarning, match=f"mine returns .*{message}"):
        warn_of_mistakes("mine", flow)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("flow", [uniform(2, 1), uniform(1.6, 0.9), uniform(0, 0)])
def test_inaccurate_matchers_and_the_baseline_are_accepted(flow):
    warn_of_mistakes("mine", flow)


def test_the_source_hash_depends_on_matchers_of_other_packages_only():
    assert source_hash(["dis", "raft"]) == source_hash([])
    assert source_hash(["phase-correlation"]) != source_hash([])


def test_new_weights_of_a_package_change_its_hash(tmp_path, monkeypatch):
    package = tmp_path / "with_weights"
    package.mkdir()
    (package / "__init__.py").write_text("")
    (package / "weights.bin").write_bytes(b"1")
    (package / "__pycache__").mkdir()
    (package / "__pycache__" / "kernel.nbi").write_bytes(b"cache of Numba")
    monkeypatch.syspath_prepend(tmp_path)
    importlib.import_module("with_weights")
    assert [path.name for path in source_files("with_weights")] == [
        "__init__.py",
        "weights.bin",
    ]


def test_a_function_is_labelled_by_its_name():
    assert (as_matcher("dis").label, as_matcher(dis).label) == ("DIS", "dis")
