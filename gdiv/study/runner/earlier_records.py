"""Translate the records of a study that an earlier release has stored, so that it stays fresh.

A signature is translated only while it still fits its input. Any other stays, and so outdates its
result. No result is changed.
"""

from copy import deepcopy
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np

from gdiv.base.files import write_json
from gdiv.imagery.cube import load_cube
from gdiv.imagery.grid import grid_of_items
from gdiv.imagery.stac.archive import find_items
from gdiv.study.runner import earlier_signatures
from gdiv.study.runner.execution import read_executed_parameters
from gdiv.study.runner.freshness import (
    BY_CONTENT,
    FILES,
    VERSIONS,
    Inputs,
    recipe_hash,
    shared_hash,
)
from gdiv.study.runner.parameters import COMMON, ON_CPU, find_notebook, select_chosen
from gdiv.study.stored import lineage, uses
from gdiv.study.stored.results import (
    list_edited,
    recorded_sizes,
    result_path,
    stored_results,
    update_size,
)
from gdiv.study.stored.run_record import REQUEST, read_run, write_run
from gdiv.study.stored.writing import move_links, read_result
from gdiv.study.study import Study

#: The one signature that stood for all settings.
CATALOG = "the catalog"
#: Notebooks that read the pixels of the source. The stack of the last reads more than the cube has.
READING_PIXELS = ("01", "02", "11")


def translate_records(study: Study) -> None:
    """Bring the records of the notebooks and the results of a run into today's form."""
    translation = _Translation(study)
    translation.translate_notebooks()
    translation.translate_results()


class _Translation:
    def __init__(self, study: Study) -> None:
        self.study, self.folder, self.inputs = study, study.folder, Inputs(study)

    def translate_notebooks(self) -> None:
        """Translate the entries of ``run.json``."""
        state = read_run(self.folder)
        stored = deepcopy(state)
        for number in sorted(VERSIONS.keys() & state.keys()):
            entry = state[number]
            inputs = entry.get("inputs", {})
            if inputs.get(CATALOG) == shared_hash(self.study):
                given = read_executed_parameters(self.folder, number)
                own = {key: each for key, each in given.items() if key not in (*COMMON, ON_CPU)}
                chosen = select_chosen(find_notebook(number), own)
                settings = uses.select_settings(number, self.inputs.sign_settings(chosen))
                if inputs.get(uses.PARAMETERS) != recipe_hash(own):
                    del settings[uses.PARAMETERS]  # its executed copy is lost
                inputs |= settings
                del inputs[CATALOG]
                state.setdefault(REQUEST, {}).setdefault(number, chosen)
                if number not in READING_PIXELS and inputs.pop(uses.PIXELS, None) is not None:
                    entry["reads"].remove(uses.PIXELS)
            inputs |= self._translate_files(inputs, number)
        if state != stored:
            write_run(self.folder, state)

    def translate_results(self) -> None:
        """Translate the records in ``data/inputs``, and add those that releases before lacked."""
        files = [file for number in VERSIONS for file in stored_results(self.folder, number)]
        stored = {
            Path(file).stem: lineage.read_inputs(self.folder, Path(file).stem) for file in files
        }
        records, measures = deepcopy(stored), recorded_sizes(self.folder)
        for file, name in zip(files, stored, strict=True):
            is_lost = not stored[name] and lineage.record_of(name) in measures
            if is_lost or list_edited(self.folder, [lineage.record_of(name)]):
                del records[name]  # a run repairs it
            elif "content" not in stored[name]:
                records[name]["content"] = self._hash(file)
                records[name].setdefault("stamp", records[name]["content"])
        stamps = {name: record["stamp"] for name, record in records.items()}
        for name, record in records.items():
            if not stored[name]:
                # It is older than any result that has a record.
                newer = {each: "" for each in stamps if stored[each]}
                record["results"] = uses.select_results(name, stamps | newer)
                record["files"] = self._sign_unrecorded(name)
            elif record.get("files", {}).get(CATALOG) == shared_hash(self.study):
                self._split_catalog(name, record, stamps, stored.get("items", {}))
            record["files"] |= self._translate_files(record["files"], lineage.maker_of(name))
        for name, record in records.items():
            if record != stored[name]:
                (self.folder / lineage.FOLDER).mkdir(exist_ok=True)
                write_json(self.folder / lineage.record_of(name), record)
                update_size(self.folder, lineage.record_of(name))

    def _hash(self, file: str) -> str:
        try:
            is_damaged = list_edited(self.folder, [file])
            return "" if is_damaged else self.study._hash_result(Path(file).stem)
        except (OSError, ValueError, KeyError, RuntimeError):  # opening it reports the fault
            return ""

    def _sign_unrecorded(self, name: str) -> dict[str, str]:
        """Take the inputs of a result from its notebook's entry, where they were translated."""
        entry = read_run(self.folder).get(lineage.maker_of(name), {}).get("inputs", {})
        known = {key: each for key, each in entry.items() if each.startswith(BY_CONTENT)}
        return uses.select_inputs(name, known, {})

    def _split_catalog(
        self, name: str, record: dict[str, Any], stamps: dict[str, str], items: dict[str, Any]
    ) -> None:
        """Replace the signature of the catalog by those of the settings, and complete the rest."""
        maker = lineage.maker_of(name)
        siblings = {key: each for key, each in stamps.items() if lineage.maker_of(key) == maker}
        if name.startswith("displacement-paper-") and "paper-labels" in stamps:
            weights = lineage.read_inputs(self.folder, "weights")
            is_current = record["results"].get("weights") == weights.get("stamp")
            used = weights.get("results", {}).get("paper-labels", "")
            siblings["paper-labels"] = used if is_current else ""
        record["results"] = uses.select_results(name, siblings | record["results"])
        record["parameters"] = read_run(self.folder).get(REQUEST, {}).get(maker, {})
        files = {key: each for key, each in record["files"].items() if key in FILES}
        if maker in READING_PIXELS:
            files.setdefault(uses.PIXELS, items.get("files", {}).get(uses.PIXELS, ""))
        method = uses.METHOD.format(maker)
        settings = self.inputs.sign_settings(record["parameters"])
        settings[method] = record["files"].get(method, "")
        record["files"] = uses.select_inputs(name, files, settings)

    def _translate_files(self, signed: dict[str, str], number: str) -> dict[str, str]:
        def still_fits(name: str, then: str) -> bool:
            if then == self._earlier[name]:
                return True
            return name == uses.PIXELS and number in READING_PIXELS[:-1] and self._gives_same_cube

        return {
            name: self.inputs.sign_file(name)
            for name, then in signed.items()
            if name in FILES and not then.startswith(BY_CONTENT) and still_fits(name, then)
        }

    @cached_property
    def _earlier(self) -> dict[str, str]:
        return earlier_signatures.signatures(self.study)

    @cached_property
    def _gives_same_cube(self) -> bool:
        """Recognise copied scenes, which have lost their times, by their items and their pixels."""
        study = self.study
        if study.source.kind != "file":
            return False
        try:
            items = find_items(study.source, study.glacier, study.seasons)
            stored = read_result(result_path(self.folder, "items"), "items")
            if recipe_hash(move_links(items, self.folder / "data")) != recipe_hash(stored):
                return False
            table = read_result(result_path(self.folder, "scenes"), "table")
            grid = grid_of_items(items, study.source.image, study.glacier)
            now = load_cube(items, table, study.source, grid).reflectance
            then = read_result(result_path(self.folder, "cube"), "dataset").reflectance
            scenes = zip(now, then, strict=True)
            return all(np.array_equal(a.values, b.values, equal_nan=True) for a, b in scenes)
        except Exception:  # any reader may fail, and notebook 01 then reports why
            return False
