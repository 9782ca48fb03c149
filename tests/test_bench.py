"""The pairs of the benchmark are as described, and the calibration and the gate work."""

import sys

import numpy as np
import pytest
from places import ROOT

sys.path.insert(0, str(ROOT / "bench"))
import calibration
import gate
from gdiv.validation.benchmark import smooth
from gdiv.validation.benchmark.scores import CLASSES

from gdiv.flow.calibration import IMAGES_ALONE, WITH_SECOND, calibrate


def test_synthetic_pairs_differ_only_as_specified():
    pairs = {case: smooth.synthetic(case, 128, 1) for case in smooth.SYNTHETIC}
    for case, pair in pairs.items():
        assert np.array_equal(pair.flow, pairs["clean"].flow), case
        if case == "shadow":  # pixels outside the shadow do not change
            continue
        assert np.corrcoef(pair.reference.ravel(), pairs["clean"].reference.ravel())[0, 1] > 0.98, (
            case
        )
    still = smooth.synthetic("clean", 128, 1, reach=1e-6)
    assert (still.secondary - still.reference).std() == pytest.approx(
        smooth.NOISE * 2**0.5, rel=0.1
    )
    degraded = smooth.synthetic("decorrelation", 128, 1, reach=1e-6)
    correlation = np.corrcoef(degraded.reference.ravel(), degraded.secondary.ravel())[0, 1]
    assert correlation == pytest.approx(0.85**0.5, abs=0.06)


def test_shadows_darken_parts_of_both_images():
    clean, shadow = (smooth.synthetic(case, 128, 1) for case in ("clean", "shadow"))
    for one, two in zip(clean[:2], shadow[:2], strict=True):
        light = (two + 0.1) / (one - one.min() + 0.1)  # offset to avoid noise near black
        assert 0.02 < (light < 0.5).mean() < 0.6 and (np.abs(light - 1) < 0.1).mean() > 0.3


@pytest.mark.slow
def test_a_calibration_recovers_the_drawn_errors():
    rng = np.random.default_rng(0)
    samples = []
    for number in range(6):
        image_error, second = np.exp(rng.normal(-3, 1, (2, 2, 3000)))
        error = rng.normal(size=(2, 3000)) * 1.5 * image_error**0.7 * (second + 0.02) ** 0.4
        classes = np.ones((len(CLASSES), 3000), bool)
        samples.append(
            calibration.Sample(str(number), image_error, second, error, second[0], classes)
        )
    fitted = calibration.fit(samples, WITH_SECOND)
    assert fitted.image_error == pytest.approx(0.7, abs=0.05)
    assert fitted.second == pytest.approx(0.4, abs=0.05)
    sigmas = [calibrate(sample.image_error, sample.second, fitted) for sample in samples]
    scores = calibration.score(samples, sigmas)
    assert scores["coverage"]["ice"] == pytest.approx(0.683, abs=0.02)
    # The sigma from which errors were drawn ranks pixels best.
    assert scores["ause"] == pytest.approx(scores["ause_of_sigma"], abs=0.05)
    alone = calibration.fit(samples, IMAGES_ALONE)
    worse = calibration.score(samples, [calibrate(s.image_error, None, alone) for s in samples])
    assert worse["crps"] > scores["crps"] and worse["ause"] > scores["ause"]


def test_the_gate_reports_only_kernels_that_are_slower_in_every_attempt(monkeypatch):
    ratios = {
        "before": [{"slower": 2.0, "disturbed": 2.0, "equal": 2.0}] * 3,
        "after": [{"slower": 2.3, "disturbed": each, "equal": 2.1} for each in (3.0, 2.0, 3.0)],
    }
    monkeypatch.setattr(gate, "_measure_version", lambda version: ratios[version].pop())
    assert gate.find_slower("before", "after") == {"slower"}
