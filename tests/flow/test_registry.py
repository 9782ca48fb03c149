"""Register and look up matchers: of gdiv, of other packages, and registered at run time."""

import subprocess
import sys
from collections import Counter
from importlib.metadata import EntryPoint

import numpy as np
import pytest

import gdiv
from gdiv.base.errors import StudyError
from gdiv.base.methods import (
    Matcher,
    UnknownMatcherError,
    get_matcher,
    method_colour,
    method_label,
)
from gdiv.flow import registry


class Shifted:
    """A matcher that returns one shift for all images."""

    name = "shifted"
    label = "one shift"
    colour = "#123456"
    cost = 0.1
    needs = ()

    def match(self, reference, secondary, *, shift=1.0):
        return np.full(reference.shape, shift), np.zeros(reference.shape)


@pytest.fixture
def shifted():
    gdiv.register_matcher(Shifted())
    yield
    registry._matchers().pop("shifted")


@pytest.mark.parametrize("name", gdiv.list_matchers())
def test_matchers_have_the_attributes_of_the_protocol(name):
    matcher = get_matcher(name)
    assert isinstance(matcher, Matcher)
    assert matcher.name == name and matcher.label
    assert matcher.colour.startswith("#") and len(matcher.colour) == 7
    assert matcher.cost >= 0


@pytest.mark.parametrize("attribute", [method_label, method_colour])
def test_colours_and_labels_of_the_matchers_of_gdiv_are_unique(attribute):
    own = [name for name in gdiv.list_matchers() if "gdiv." in type(get_matcher(name)).__module__]
    counts = Counter(attribute(name) for name in own)
    assert counts.most_common(1)[0][1] == 1, counts.most_common(3)


@pytest.mark.slow
def test_a_matcher_of_another_package_is_found_by_its_entry_point():
    assert "phase-correlation" in gdiv.list_matchers()
    assert type(get_matcher("phase-correlation")).__module__ == "phase_correlation"
    printed = subprocess.run(
        [sys.executable, "-m", "gdiv", "matchers"], capture_output=True, text=True, check=True
    ).stdout
    assert "phase-correlation" in printed and "farneback" in printed


def test_a_registered_matcher_matches_images(shifted):
    image = np.random.default_rng(0).normal(size=(64, 64)).astype(np.float32)
    match = gdiv.match_images(image, image, "shifted", shift=2.0)
    assert np.nanmedian(match.u) == 2 and match.u.dtype == np.float32
    assert method_colour("shifted") == "#123456" and method_label("shifted") == "one shift"


def test_a_matcher_is_installed_whatever_the_name_of_its_entry_point(monkeypatch):
    entry = EntryPoint("phase", "phase_correlation:MATCHER", registry.ENTRY_POINTS)
    monkeypatch.setattr(registry, "entry_points", lambda group: [entry])
    monkeypatch.setattr(registry, "_loaded", False)
    monkeypatch.setattr(registry, "_registered", {})
    monkeypatch.setattr(registry, "_installed", {})
    assert registry.is_installed(get_matcher("phase-correlation"))


def test_a_name_can_be_registered_once(shifted):
    with pytest.raises(ValueError, match="matcher 'shifted' already exists"):
        gdiv.register_matcher(Shifted())
    gdiv.register_matcher(Shifted(), replace=True)


def test_an_incomplete_matcher_raises_an_error_with_the_missing_attributes():
    with pytest.raises(TypeError, match=r"colour, cost, needs, match; .*gdiv.Matcher"):
        gdiv.register_matcher(type("Half", (), {"name": "half", "label": "half"})())


def test_an_unknown_name_raises_an_error_that_lists_all():
    with pytest.raises(
        UnknownMatcherError, match=r"no matcher 'rafts'; choose from: .*raft.*mean 'raft'"
    ):
        get_matcher("rafts")
    with pytest.raises(UnknownMatcherError, match="Did you mean 'raft'"):
        get_matcher("RAFT")


def test_a_missing_package_raises_an_error_that_names_it(shifted):
    Shifted.needs = ("no_such_package",)
    try:
        with pytest.raises(
            gdiv.base.errors.MissingPackageError, match="pip install no_such_package"
        ):
            get_matcher("shifted")
    finally:
        Shifted.needs = ()


def test_an_unsupported_option_raises_an_error():
    image = np.zeros((64, 64), np.float32)
    with pytest.raises(ValueError, match="dis takes no option 'network'; only raft, raft-alone do"):
        gdiv.match_images(image, image, "dis", network=None)


def test_a_wrong_shape_raises_an_error_that_names_the_matcher(shifted):
    kept = Shifted.match
    Shifted.match = lambda self, a, b: (a[:2], b[:2])
    try:
        with pytest.raises(ValueError, match=r"'shifted' .*shape .*; return u and v"):
            gdiv.match_images(*np.zeros((2, 64, 64), np.float32), "shifted")
    finally:
        Shifted.match = kept


@pytest.mark.parametrize("name", ["My matcher", "a/b", "second-season", "two--hyphens", ""])
def test_names_unsuitable_for_files_or_claims_are_rejected(name):
    matcher = Shifted()
    matcher.name = name
    with pytest.raises(ValueError, match="name of a matcher; use lower"):
        gdiv.register_matcher(matcher)


def test_a_class_and_needs_as_text_are_rejected():
    with pytest.raises(TypeError, match=r"Shifted is a class; register an object: Shifted\(\)"):
        gdiv.register_matcher(Shifted)
    matcher = Shifted()
    matcher.needs = "torch"
    with pytest.raises(TypeError, match="needs must be a tuple"):
        gdiv.register_matcher(matcher)


def test_a_study_rejects_a_matcher_registered_only_in_this_process(shifted, tmp_path):
    with pytest.raises(StudyError, match="registered only in this process"):
        gdiv.run_study("mer-de-glace", "smoke", workspace=str(tmp_path), matchers="shifted")


def test_a_label_keeps_a_remark():
    assert method_label("raft, mean") == "RAFT hybrid, mean"
