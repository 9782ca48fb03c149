"""After any edits, copies and interrupted reruns, a result is refused or is that of a fresh run."""

import itertools
import os
import shutil
import tempfile
import warnings
from contextlib import suppress
from functools import cache
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import HealthCheck, Phase, seed, settings, strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule, run_state_machine_as_test
from tiny_study import INPUTS, MADE_OF, NUMBERS, TinyStudy, read_text_of

import gdiv
from gdiv.base import safe_writing
from gdiv.base.errors import StudyError
from gdiv.study.stored.results import find_result

#: Another seed explores other histories.
SEED = int(os.environ.get("GDIV_HISTORY_SEED", 0))
OWN_FILES = ("thesis.txt", "data/notes.txt", "products/v.qml", "data/pairs.csv", "data/history.csv")


def read_all(study):
    """The results that a study does not refuse."""
    texts = {}
    for name in MADE_OF:
        with suppress(StudyError):
            texts[name] = read_text_of(study, name)
    return texts


@cache
def run_afresh(**values):
    with tempfile.TemporaryDirectory() as folder:
        tiny = TinyStudy(folder, **values)
        tiny.run()
        return read_all(tiny.begin("05"))


class History(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.scratch, self.count = Path(tempfile.mkdtemp()), itertools.count()
        self.tiny = TinyStudy(self.scratch / "first")
        self.tiny.run()
        self.own_texts = []
        #: Inputs of the last `gdiv run`; None once something else may have changed its outputs.
        self.completed = dict(self.tiny.values)

    def teardown(self):
        shutil.rmtree(self.scratch)

    @property
    def fresh(self):
        return run_afresh(**self.tiny.values | {"country": 1})

    @rule(name=st.sampled_from(INPUTS), then=st.sampled_from(["", "01", "0102", "0304"]))
    def change_an_input(self, name, then):
        self.tiny.change(name, 3 - self.tiny.values[name])
        for number in NUMBERS:
            if number in then:
                self.rerun_one_step(number, is_by_hand=True)

    @rule(name=st.sampled_from([*OWN_FILES, "../ice.qgz"]))
    def write_a_file(self, name):
        self.own_texts.append(f"the user's line {next(self.count)}\n".encode())
        path = self.tiny.folder / name
        path.parent.mkdir(exist_ok=True)
        with path.open("ab") as file:
            file.write(self.own_texts[-1])
        if path.stem in MADE_OF:
            self.completed = None

    @rule()
    def copy_the_project(self):
        old, self.tiny.root = self.tiny.root, self.scratch / f"copy-{next(self.count)}"
        shutil.copytree(old, self.tiny.root, copy_function=shutil.copy)
        shutil.rmtree(old)

    @rule(depth=st.integers(0, 2))
    def move_the_run(self, depth):
        old, self.tiny.workspace = self.tiny.folder, "deep/" * depth + f"run-{next(self.count)}"
        os.renames(old, self.tiny.folder)

    @rule(number=st.sampled_from(NUMBERS), is_by_hand=st.booleans())
    def rerun_one_step(self, number, is_by_hand):
        if self.completed != self.tiny.values:
            self.completed = None
        usable = read_all(self.tiny.begin("05"))
        try:
            (self.tiny.by_hand if is_by_hand else self.tiny.run)(number)
        except StudyError:
            earlier = {name for name in MADE_OF if find_result(name).maker < number}
            assert not earlier <= usable.keys()

    @rule(name=st.sampled_from(INPUTS), writes=st.integers(0, 40), is_by_hand=st.booleans())
    def interrupt_a_rerun(self, name, writes, is_by_hand):
        """Stop before any one of the renamings by which files get their content."""
        self.change_an_input(name, "")
        self.completed, calls, rename = None, itertools.count(), safe_writing.rename

        def rename_or_stop(*paths):
            if next(calls) == writes:
                raise KeyboardInterrupt
            rename(*paths)

        whole = self.read_stored()
        with mock.patch.object(safe_writing, "rename", rename_or_stop), suppress(KeyboardInterrupt):
            for number in NUMBERS if is_by_hand else [""]:
                (self.tiny.by_hand if is_by_hand else self.tiny.run)(number)
        contents = self.read_files()
        for text in whole.values():
            assert any(text.encode() in content for content in contents)

    @rule()
    def run_the_study(self):
        executed = self.tiny.run()
        assert read_all(self.tiny.begin("05")) == self.fresh
        if self.completed:
            then = run_afresh(**self.completed | {"country": 1})
            changed = {find_result(name).maker for name in then if then[name] != self.fresh[name]}
            assert set(executed) == changed
        assert not self.tiny.run()
        self.completed = dict(self.tiny.values)

    def read_stored(self):
        with self.tiny.catalog(), warnings.catch_warnings(action="ignore"):
            return read_all(gdiv.open_study(**self.tiny.common))

    def read_files(self):
        return [path.read_bytes() for path in self.tiny.root.rglob("*") if path.is_file()]

    @invariant()
    def exactly_the_results_of_a_fresh_run_are_used(self):
        fresh, stored, unchanged = self.fresh, self.read_stored(), {}
        for name, parents in MADE_OF.items():
            if stored.get(name) == fresh[name] and unchanged.keys() >= set(parents):
                unchanged[name] = fresh[name]
        with self.tiny.catalog():
            used = read_all(self.tiny.begin("05"))
        assert used.items() <= fresh.items()
        assert unchanged.keys() <= used.keys()

    @invariant()
    def the_files_of_the_user_survive(self):
        contents = self.read_files()
        for text in self.own_texts:
            assert any(text in content for content in contents)


@pytest.mark.slow
@pytest.mark.push
def test_no_history_gives_a_wrong_result_or_loses_a_file():
    options = settings(
        max_examples=8,
        stateful_step_count=12,
        deadline=None,
        database=None,
        phases=[Phase.generate],  # shrinking would take many minutes
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(seed(SEED)(History), settings=options)
