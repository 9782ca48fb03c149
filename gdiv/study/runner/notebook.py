"""Bring one notebook of a run up to date: decide whether it runs, and record its success."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

from gdiv.base.errors import listed
from gdiv.base.escaping import escape_markdown
from gdiv.base.files import read_record
from gdiv.base.installation import environment
from gdiv.base.safe_writing import write_json
from gdiv.scenes.stac_items import NOTICE
from gdiv.study.bases.storage import INTACT
from gdiv.study.claims import OWN_CLAIMS, Claims, change_claims, read_claims
from gdiv.study.runner import freshness
from gdiv.study.runner.executed_copy import is_edited, renew_text
from gdiv.study.runner.execution import (
    UNFINISHED_COPY,
    Outcome,
    prepare_for_jupyter,
    read_notebook,
    run_notebook,
)
from gdiv.study.runner.freshness import VERSIONS, outline_code
from gdiv.study.runner.parameters import select_chosen
from gdiv.study.stored.failed_reads import UNREAD
from gdiv.study.stored.lineage import (
    ALTERED,
    RELEASE,
    has_record,
    list_changes,
    read_inputs,
    record_of,
)
from gdiv.study.stored.page import retire_page
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.results import (
    OWN,
    find_damage,
    locate,
    measure_size,
    record_step,
    stored_results,
)
from gdiv.study.stored.run_record import UNFINISHED, State, is_earlier, read_run, write_run
from gdiv.study.stored.uses import select_settings
from gdiv.study.stored.writing import ATTEMPT
from gdiv.study.study import Study

#: Folders that notebooks fill as a whole. Rendering and training resume from their content.
TWIN, CHECKPOINTS = "twin", "checkpoints"
FOLDERS = {"01": [TWIN], "04": [CHECKPOINTS]}
#: Notebook that writes the products, and their files in any release.
PUBLISHING = "07"
PRODUCT = re.compile(
    r"products/(joint/)?(annual/\d+/\w+\.tif|(velocity|annual|pairs)\.zarr|\w+\.tif"
    r"|item\.json|map\.html|stakes-and-profile\.gpkg)"
)
#: Name of the input that `VERSIONS` signs.
METHOD = "the method in gdiv"
#: Notebook that summarises the demo.
OVERVIEW = "00"
#: Notebook that shows stored maps of real glaciers, also in a synthetic run.
REAL_GLACIERS = "09"
#: Tag of the cell that states the finding of a notebook.
FINDING = "finding"


class _Ahead(NamedTuple):
    """How to await a notebook that was started ahead, and its external inputs then."""

    wait: Callable[[], Outcome]
    signed: dict[str, str]


class Progress:
    """Counts the notebooks that are done. Their times vary too much to predict those of others."""

    def __init__(self, numbers: Iterable[str]) -> None:
        self._is_done = dict.fromkeys(numbers, False)

    def skip(self, number: str) -> None:
        """Count a notebook that is up to date."""
        self._is_done[number] = True

    def finish(self, number: str) -> str:
        """Count a notebook that has run, and state the progress while others remain."""
        self.skip(number)
        done, total = sum(self._is_done.values()), len(self._is_done)
        return f"done: {done} of {total} notebooks" if done < total else ""


@dataclass
class Notebook:
    """One notebook of a run: its parameters, and the record of its last success in ``run.json``."""

    #: Notebook without outputs.
    path: Path
    study: Study
    folder: Path
    #: Parameters that all notebooks take, and those of this one.
    common: dict[str, str]
    own: dict[str, Any]
    progress: Progress
    #: Receives the results that the notebook replaces.
    replaced: Replaced
    _ahead: _Ahead | None = field(default=None, init=False)

    @property
    def number(self) -> str:
        """Number of the notebook, two digits."""
        return self.path.name[:2]

    @property
    def _executed(self) -> str:
        return f"notebooks/{self.path.name}"

    @property
    def _claims(self) -> Path:
        return self.folder.resolve() / "notebooks" / f"{self.number}.claims.part"

    def is_new(self) -> bool:
        """Check whether the notebook has neither a success nor results that it would replace."""
        is_stored = any(locate(self.folder, name).exists() for name in self._earlier_results({}))
        return self.number not in read_run(self.folder) and not is_stored

    def begin_ahead(self, wait: Callable[[], Outcome]) -> dict[str, str]:
        """Record that a new notebook starts before earlier ones end; return its environment."""
        self._ahead = _Ahead(wait, freshness.signatures(self.study))
        replaced = self._find_place()
        self._clear_failed_copies(replaced)
        return self._begin({}, replaced)

    def bring_up_to_date(self, forced: bool) -> None:
        """Run the notebook if it is `forced` or not up to date; print the reason and the time.

        Its earlier results stay in place until new ones replace them, and are then kept. If results
        are only damaged, the others are not computed again.
        """
        past = read_run(self.folder).get(self.number, {})
        change = self.describe_change()
        is_current = "inputs" in past and not change
        measures = past["measures"] if "inputs" in past and not is_earlier(past) else {}
        damage = find_damage(self.folder, measures, is_quick=True)
        if is_current and not damage and not forced:
            print(f"{self.path.stem}: up to date (took {past['seconds']:.0f} s)")
            self._clear_failed_copies(self._find_place())
            self._renew_text(past)
            self.progress.skip(self.number)
            return
        print(f"{self.path.stem} ...", flush=True)
        if change:
            print(f"  out of date: {change}")
        for name, fault in damage.items():
            print(f"  {name} is damaged: {fault}; it will be recomputed")
        if self._ahead:
            (seconds, reads, outputs), signed = self._ahead.wait(), self._ahead.signed
        else:
            signed = freshness.signatures(self.study)  # before the notebook reads them
            try:
                seconds, reads, outputs = self._replace_results(past, change, list(damage), forced)
            finally:
                retire_page(self._find_place(), freshness.Inputs(self.study))
        if TWIN in outputs:  # it has rendered its own inputs
            signed = freshness.signatures(self.study)
        is_repair = is_current and not forced
        self._finish(past["seconds"] if is_repair else seconds, reads, outputs, signed)
        progress = self.progress.finish(self.number)
        ending = f"; {progress}" if progress else ""
        print(f"{self.path.stem}: {seconds:.0f} s{ending}", flush=True)

    def _replace_results(
        self, past: State, change: str, damaged: list[str], forced: bool
    ) -> Outcome:
        """Run the notebook, and keep the results that it replaces or no longer makes."""
        replaced, is_current = self._find_place(), "inputs" in past and not change
        attempt = read_run(self.folder).get(UNFINISHED, {}).get(self.number, {})
        is_resumed = attempt.get("method") == VERSIONS.get(self.number)
        unusable = list(damaged)
        if (RELEASE in change or METHOD in change) and not is_resumed:
            unusable += {CHECKPOINTS}.intersection(FOLDERS.get(self.number, []))
        if replaced.set_aside(unusable):
            print(f"  {listed(unusable)}: kept in {replaced.place}", flush=True)
        self._clear_failed_copies(replaced)
        made = [name for name in past.get("outputs", []) if name not in (TWIN, CHECKPOINTS)]
        intact = [name for name in made if {name, record_of(Path(name).stem)}.isdisjoint(damaged)]

        earlier = [] if is_current else self._earlier_results(past)
        with replaced.keeping(earlier) as copies:
            variables = self._begin(past, replaced)
            variables[INTACT] = "\n".join(intact) if is_current and not forced else ""
            if forced:
                variables[ATTEMPT] = ""
            try:
                with environment(**variables):
                    outcome = run_notebook(self.path, self.folder, self.common | self.own)
            except BaseException:
                self._claims.unlink(missing_ok=True)
                raise
            for name in made:
                copies.pop(name, None)  # equal ones too, so that the kept results are complete
            products = (name for name in earlier if name.startswith("products/"))
            replaced.set_aside({*made, *products} - {*outcome[2], self._executed})
        return outcome

    def is_stale(self) -> bool:
        """Check whether the inputs have changed since the last success; False without one."""
        return bool(self.describe_change())

    def describe_change(self) -> str:
        """Name the inputs that have changed since the last success; empty without one."""
        state = read_run(self.folder)
        past = state.get(self.number, {})
        if is_earlier(past):
            return f"{RELEASE} changed"
        if "inputs" not in past:
            return ""
        inputs = freshness.Inputs(self.study)
        signed = {name: inputs.sign_file(name) for name in past["reads"] if name in freshness.FILES}
        now = self._inputs(state, past["reads"], signed)
        changed = [name for name, value in now.items() if past["inputs"].get(name) != value]
        # The records of its results decide too, as they do for a notebook that opens them.
        names = past.get("recorded", [])
        measures = {record_of(name): past["measures"][record_of(name)] for name in names}
        if find_damage(self.folder, measures):
            names = []  # that needs only a repair
        if not changed:
            changed = [each for name in names for each in list_changes(self.folder, name, inputs)]
        if changed:
            return f"{', '.join(dict.fromkeys(changed))} changed"
        if ALTERED in past:
            is_unfinished = self.number in state.get(UNFINISHED, {})
            return (
                "its last run did not end"
                if is_unfinished
                else "it has since run by hand, with other settings or results"
            )
        is_incomplete = any(read_inputs(self.folder, name).get(UNREAD) for name in names)
        return "some scenes could not be read" if is_incomplete else ""

    def _earlier_results(self, past: State) -> list[str]:
        """Outputs that the notebook may replace. Training itself keeps other checkpoints."""
        state = read_run(self.folder)
        by_hand = state.get(OWN, {}).get("measures", {})
        names = {*stored_results(self.folder, self.number), *FOLDERS.get(self.number, [])}
        if self.number == PUBLISHING:
            names |= {name for name in by_hand if PRODUCT.fullmatch(name)}
        if not past and self.number in state.get(UNFINISHED, {}):  # it resumes with its results
            results = (name for name in names if name.startswith("data/"))
            earlier = {name for name in results if not has_record(self.folder, Path(name).stem)}
            return sorted((names & by_hand.keys()) | earlier)
        return sorted({*names, *past.get("outputs", []), self._executed} - {CHECKPOINTS})

    def _find_place(self) -> Replaced:
        """The place of the replaced results; a resumed notebook adds to its earlier one."""
        name = read_run(self.folder).get(UNFINISHED, {}).get(self.number, {}).get("place")
        is_resumed = name and (self.folder / name).exists()
        return replace(self.replaced, name=name) if is_resumed else self.replaced

    def _clear_failed_copies(self, replaced: Replaced) -> None:
        """Remove the executed copies of runs that did not end; keep those that a reader edited."""
        state = read_run(self.folder)
        names = [f"notebooks/{UNFINISHED_COPY}{self.path.name}"]
        if self.number not in state and self.number in state.get(UNFINISHED, {}):
            names.append(self._executed)
        for name in names:
            if is_edited(self.folder / name, self.path):
                replaced.set_aside([name])
            (self.folder / name).unlink(missing_ok=True)

    def _begin(self, past: State, replaced: Replaced) -> dict[str, str]:
        """Record that the notebook runs, and return the variables of its kernel."""
        state = read_run(self.folder)
        attempt = {"place": replaced.name, "method": VERSIONS.get(self.number)}
        state.setdefault(UNFINISHED, {})[self.number] = attempt
        # A training that is interrupted has not damaged its checkpoints.
        state.get(self.number, {}).get("measures", {}).pop(CHECKPOINTS, None)
        write_run(self.folder, state)
        write_json(self._claims, dict.fromkeys(past.get("claims", [])))
        return {ATTEMPT: freshness.recipe_hash(self._base()), OWN_CLAIMS: str(self._claims)}

    def _adopt_claims(self) -> list[str]:
        """Replace the claims of the notebook in the run; return those that no other has made."""
        changes, state = read_record(self._claims), read_run(self.folder)
        change_claims(self.folder, changes)
        self._claims.unlink()
        others = [state[number] for number in state if number.isdigit() and number != self.number]
        taken = {key for entry in others for key in entry.get("claims", [])}
        return sorted(key for key, claim in changes.items() if claim and key not in taken)

    def _finish(
        self, seconds: float, reads: list[str], outputs: list[str], signed: dict[str, str]
    ) -> None:
        folders = [name for name in FOLDERS.get(self.number, []) if (self.folder / name).exists()]
        outputs = list(dict.fromkeys([*outputs, *folders, self._executed]))
        reads = [name for name in reads if name not in outputs]
        made = self._adopt_claims()
        self._prepare_for_readers(made)
        state = read_run(self.folder)
        inputs = self._inputs(state, reads, signed)
        state.pop("about", None)
        if self.study.synthetic:
            state["about"] = NOTICE
        del state[UNFINISHED][self.number]
        results = (Path(name).stem for name in outputs if name.startswith("data/"))
        records = {name: read_inputs(self.folder, name) for name in results}
        if unread := [name for each in records.values() for name in each.get(UNREAD, [])]:
            print(f"  note: left out as unreadable, until the next run: {listed(unread)}")
        recorded = [name for name, record in records.items() if record]
        files = [*outputs, *map(record_of, recorded)]
        entry = {
            "inputs": inputs,
            "text": self._text_hash(),
            "seconds": round(seconds, 1),
            "reads": reads,
            "outputs": outputs,
            "measures": {
                name: measure_size(locate(self.folder, name), is_quick=True) for name in files
            },
            "claims": made,
            "recorded": recorded,
        }
        record_step(self.folder, state, self.number, entry)
        for name in outputs:
            (self.folder / name).with_suffix(".journal.json").unlink(missing_ok=True)

    def _prepare_for_readers(self, keys: list[str]) -> None:
        """Add the notice of the run to the executed notebook, and adapt its links."""
        recorded = read_claims(self.folder)
        executed = self.folder / self._executed
        announce(executed, self.study, {key: recorded[key] for key in keys})
        prepare_for_jupyter(executed)

    def _renew_text(self, past: State) -> None:
        """Put changed text and comments around the outputs of the executed notebook."""
        if past["text"] == self._text_hash():
            return
        executed = self.folder / self._executed
        renew_text(executed, self.path)
        self._prepare_for_readers(past["claims"])
        past["measures"][self._executed] = measure_size(executed)
        entry = past | {"text": self._text_hash()}
        write_run(self.folder, read_run(self.folder) | {self.number: entry})

    def _inputs(self, state: State, reads: list[str], signed: dict[str, str]) -> dict[str, str]:
        return self._base() | freshness.sign_reads(self.study, state, reads, signed, self.number)

    def _base(self) -> dict[str, str]:
        """Signatures of the inputs that every notebook has."""
        code = ["".join(cell["source"]) for cell in self._cells() if cell["cell_type"] == "code"]
        settings = freshness.Inputs(self.study).sign_settings(select_chosen(self.path, self.own))
        return {
            METHOD: VERSIONS.get(self.number, ""),
            "the notebook's code": freshness.recipe_hash([outline_code(each) for each in code]),
            **select_settings(self.number, settings),
        }

    def _cells(self) -> list[dict[str, Any]]:
        return list(read_notebook(self.path)["cells"])

    def _text_hash(self) -> str:
        return freshness.recipe_hash(["".join(cell["source"]) for cell in self._cells()])


def retire_removed(replaced: Replaced) -> None:
    """Set aside the outputs and the claims of notebooks that only an earlier release has."""
    folder = replaced.folder
    entries = {key: entry for key, entry in read_run(folder).items() if is_earlier(entry)}
    removed = entries.keys() - VERSIONS.keys()
    for number in sorted(removed):
        if replaced.set_aside(entries[number].get("outputs", [])):
            print(f"gdiv no longer has notebook {number}; its results are kept in {replaced.place}")
        change_claims(folder, dict.fromkeys(entries[number].get("claims", [])))
        write_run(folder, {key: each for key, each in read_run(folder).items() if key != number})


def is_described(glacier: str, synthetic: bool) -> bool:
    """Check whether a run is for the twin whose results are published.

    Parameters
    ----------
    glacier : str
        Key of the catalog.
    synthetic : bool
        True if the scenes are synthetic.

    Returns
    -------
    bool
        True for the demo.
    """
    return synthetic and glacier == "synthetic"


def announce(output: Path, study: Study, claims: Claims) -> None:
    """Insert a notice below the introduction, the first cell, of an executed notebook.

    It says whether the scenes are synthetic, and repeats the finding if the notebook has `claims`.
    """
    notebook = read_notebook(output)
    label = escape_markdown(study.glacier.label)
    parts = []
    if study.synthetic and output.name.startswith(REAL_GLACIERS):
        parts.append("**The scenes of this run are synthetic; the Swiss glaciers are real.**")
    elif study.synthetic:
        parts.append("**The scenes of this run are synthetic images, rendered by gdiv.**")
    if output.name.startswith(OVERVIEW) and not is_described(study.key, study.synthetic):
        parts.append(f"The results for {label} are in [notebook 06](06_a_year_of_motion.ipynb).")
    if claims:
        subject = escape_markdown(study.subject)
        parts += [
            f"**Result for {subject}:** {''.join(each['data']['text/markdown'])}"
            for cell in notebook["cells"]
            if FINDING in cell.get("metadata", {}).get("tags", [])
            for each in cell["outputs"]
            if each.get("data", {}).get("text/markdown")
        ]
    if parts:
        notice = "\n>\n".join(f"> {part}" for part in parts)
        cell = {"cell_type": "markdown", "id": "notice", "metadata": {}, "source": notice}
        notebook["cells"].insert(1, cell)
        write_json(output, notebook)
