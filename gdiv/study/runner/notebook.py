"""Bring one notebook of a run up to date: decide whether it runs, and record its success."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

from gdiv.base.errors import listed
from gdiv.base.escaping import escape_markdown
from gdiv.base.files import write_json
from gdiv.imagery.stac.items import NOTICE
from gdiv.study.bases.storage import INTACT
from gdiv.study.claims import Claims, adopt_claims, forget_claims, read_claims
from gdiv.study.runner import freshness
from gdiv.study.runner.execution import Outcome, prepare_for_jupyter, read_notebook, run_notebook
from gdiv.study.runner.freshness import VERSIONS, outline_code
from gdiv.study.runner.plan import TimeLeft
from gdiv.study.stored.cluster import environment
from gdiv.study.stored.failed_reads import UNREAD
from gdiv.study.stored.lineage import BY_HAND, read_inputs, record_of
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
from gdiv.study.stored.writing import ATTEMPT
from gdiv.study.study import Study

#: Folders that notebooks fill as a whole. Rendering and training resume from their content.
TWIN, CHECKPOINTS = "twin", "checkpoints"
FOLDERS = {"01": [TWIN], "04": [CHECKPOINTS]}
#: Notebook that writes the products.
PUBLISHING = "07"
#: Name of the input that `VERSIONS` signs.
METHOD = "the method in gdiv"
#: Why results of formats 0 and 1 are out of date; their record does not say what they depend on.
EARLIER = "an earlier release of gdiv made its results"
#: Notebook that summarises the demo.
OVERVIEW = "00"
#: Notebook that shows stored maps of real glaciers, also in a synthetic run.
REAL_GLACIERS = "09"
#: Notebook that does not depend on the run, and its notice.
PUBLISHED = "10"
SYNTHETIC_NOTICE = (
    "This notebook shows results from synthetic pairs and real scenes. They do not depend on the "
    "scenes of this run."
)
#: Tag of the cell that states the finding of a notebook.
FINDING = "finding"


class _Ahead(NamedTuple):
    """How to await a notebook that was started ahead, and its external inputs and attempt then."""

    wait: Callable[[], Outcome]
    signed: dict[str, str]
    attempt: str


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
    #: Hash of the sources of matchers outside gdiv, if the notebook compares matchers.
    matchers_hash: str
    time_left: TimeLeft
    #: Receives the results that the notebook replaces; by default a new folder.
    replaced: Replaced | None = None
    _ahead: _Ahead | None = field(default=None, init=False)

    @property
    def number(self) -> str:
        """Number of the notebook, two digits."""
        return self.path.name[:2]

    @property
    def _executed(self) -> str:
        return f"notebooks/{self.path.name}"

    def is_new(self) -> bool:
        """Check whether the notebook has neither a success nor results that it would replace."""
        state = read_run(self.folder)
        names = self._earlier_results({}, "")
        names += state.get(UNFINISHED, {}).get(self.number, {}).get("names", [])
        is_stored = any(locate(self.folder, name).exists() for name in names)
        return self.number not in state and not is_stored

    def begin_ahead(self, wait: Callable[[], Outcome]) -> str:
        """Record that a new notebook starts before earlier ones have ended; return its attempt."""
        signed = freshness.signatures(self.study)
        attempt = self._attempt(signed)
        self._begin({}, [], is_repair=False)
        state = read_run(self.folder)
        state[UNFINISHED][self.number]["attempt"] = attempt
        write_run(self.folder, state)
        self._ahead = _Ahead(wait, signed, attempt)
        self.time_left.overlap(self.number)
        return attempt

    def bring_up_to_date(self, forced: bool) -> None:
        """Run the notebook if it is `forced` or not up to date; print the reason and the time.

        Results that are out of date or damaged are kept. If results are only damaged, the others
        are not computed again.
        """
        past = read_run(self.folder).get(self.number, {})
        change = self.describe_change()
        is_current = "inputs" in past and not change
        damage = find_damage(self.folder, past["measures"]) if "inputs" in past else {}
        if is_current and not damage and not forced:
            print(f"{self.path.stem}: up to date (took {past['seconds']:.0f} s)")
            self._renew_text(past)
            self.time_left.skip(self.number)
            return
        print(f"{self.path.stem} ...", flush=True)
        if change:
            print(f"  out of date: {change}")
        for name, fault in damage.items():
            print(f"  {name} is damaged: {fault}; it will be recomputed")
        names = list(damage) if is_current else [*damage, *self._earlier_results(past, change)]
        is_repair = is_current and not forced
        replaced, names = self._begin(past, names, is_repair)
        intact = [name for name in past["outputs"] if name not in damage] if is_repair else []
        intact = [name for name in intact if record_of(Path(name).stem) not in damage]
        try:
            (seconds, reads, outputs), signed = self._execute(forced, intact)
        except BaseException:
            replaced.put_back([] if is_current else names)
            raise
        # These only resembled results of this notebook.
        replaced.put_back(set(names) - {*past.get("outputs", []), *damage, TWIN, CHECKPOINTS})
        if self.study.source.kind == "twin":  # the first notebook renders the scenes
            signed = freshness.signatures(self.study)
        self._finish(past["seconds"] if is_repair else seconds, reads, outputs, signed)
        left = self.time_left.finish(self.number, seconds)
        ending = f"; {left}" if left else ""
        print(f"{self.path.stem}: {seconds:.0f} s{ending}", flush=True)

    def _execute(self, forced: bool, intact: list[str]) -> tuple[Outcome, dict[str, str]]:
        """Run or await the notebook; also return its external inputs from before it read them."""
        if self._ahead:
            return self._ahead.wait(), self._ahead.signed
        signed = freshness.signatures(self.study)
        attempt = "" if forced else self._attempt(signed)
        with environment(**{ATTEMPT: attempt or None, INTACT: "\n".join(intact) or None}):
            return run_notebook(self.path, self.folder, self.common | self.own), signed

    def is_stale(self) -> bool:
        """Check whether the inputs have changed since the last success; False without one."""
        return bool(self.describe_change())

    def describe_change(self) -> str:
        """Name the inputs that have changed since the last success; empty without one."""
        state = read_run(self.folder)
        past = state.get(self.number, {})
        if "inputs" not in past:
            return EARLIER if is_earlier(past) else ""
        now = self._inputs(state, past["reads"], freshness.signatures(self.study))
        changed = [name for name, value in now.items() if past["inputs"].get(name) != value]
        if changed:
            return f"{', '.join(changed)} changed"
        records = [read_inputs(self.folder, name) for name in past.get("recorded", [])]
        reasons = {
            "it has since run by hand, perhaps with other settings": BY_HAND in past,
            "some scenes could not be read": any(each.get(UNREAD) for each in records),
        }
        return next((reason for reason, applies in reasons.items() if applies), "")

    def _earlier_results(self, past: State, change: str) -> list[str]:
        state = read_run(self.folder)
        found = stored_results(self.folder, self.number)
        if self.number == PUBLISHING:
            found += [f"products/{path.name}" for path in (self.folder / "products").glob("*")]
        if not past and self.number in state.get(UNFINISHED, {}):  # it resumes with its results
            return [name for name in found if name in state.get(OWN, {}).get("measures", {})]
        names = {*found, self._executed}
        if past:
            names |= {*past["outputs"], *FOLDERS.get(self.number, [])}
        if change != EARLIER and METHOD not in change:
            names.discard(CHECKPOINTS)  # training recognises those that still apply
        return sorted(names)

    def _begin(self, past: State, names: list[str], is_repair: bool) -> tuple[Replaced, list[str]]:
        """Set results aside and forget the last success; return their place and names."""
        replaced = self.replaced or Replaced(self.folder)
        state = read_run(self.folder)
        names = [name for name in names if locate(self.folder, name).exists()]
        unfinished = state.setdefault(UNFINISHED, {}).get(self.number)
        if unfinished and not past and not replaced.overwrite:
            replaced = replace(replaced, name=unfinished["place"])
            names = sorted({*names, *unfinished["names"]})
        if replaced.set_aside(names):
            print(f"  its earlier results are kept in {self.folder / replaced.name}", flush=True)
        state[UNFINISHED][self.number] = {"place": replaced.name, "names": names}
        if not is_repair:
            state.pop(self.number, None)
        write_run(self.folder, state)
        forget_claims(self.folder, past.get("claims", []))
        return replaced, names

    def _finish(
        self, seconds: float, reads: list[str], outputs: list[str], signed: dict[str, str]
    ) -> None:
        folders = [name for name in FOLDERS.get(self.number, []) if (self.folder / name).exists()]
        outputs = [*outputs, *folders, self._executed]
        reads = [name for name in reads if name not in outputs]
        made = adopt_claims(self.folder)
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
            "fingerprint": freshness.recipe_hash(inputs),
            "inputs": inputs,
            "text": self._text_hash(),
            "seconds": round(seconds, 1),
            "reads": reads,
            "outputs": outputs,
            "measures": {name: measure_size(locate(self.folder, name)) for name in files},
            "claims": made,
            "recorded": recorded,
            **({"attempt": self._ahead.attempt} if self._ahead else {}),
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
        notebook = read_notebook(executed)
        ran = iter(cell for cell in notebook["cells"] if cell["cell_type"] == "code")
        cells = []
        for cell in self._cells():
            done = next(ran) if cell["cell_type"] == "code" else cell
            cells.append(done | {"id": cell["id"], "source": cell["source"]})
            if "parameters" in cell["metadata"].get("tags", []):
                cells.append(next(ran))  # papermill's cell with their values
        write_json(executed, notebook | {"cells": cells})
        self._prepare_for_readers(past["claims"])
        past["measures"][self._executed] = measure_size(executed)
        entry = past | {"text": self._text_hash()}
        write_run(self.folder, read_run(self.folder) | {self.number: entry})

    def _attempt(self, signed: dict[str, str]) -> str:
        """Hash of all possible inputs of the notebook, whether or not it reads them.

        A notebook that is started ahead has no fingerprint yet, so its attempt stands for it.
        """
        state = read_run(self.folder)
        earlier = {
            number: entry.get("attempt") or entry.get("fingerprint")
            for number, entry in (state.get(UNFINISHED, {}) | state).items()
            if number < self.number
        }
        return freshness.recipe_hash(self._base(), signed, earlier)

    def _inputs(self, state: State, reads: list[str], signed: dict[str, str]) -> dict[str, str]:
        return self._base() | freshness.sign_reads(self.study, state, reads, signed, self.number)

    def _base(self) -> dict[str, str]:
        """Signatures of the inputs that every notebook has."""
        code = ["".join(cell["source"]) for cell in self._cells() if cell["cell_type"] == "code"]
        return {
            METHOD: VERSIONS.get(self.number, ""),
            "the notebook's code": freshness.recipe_hash([outline_code(each) for each in code]),
            "the catalog": freshness.shared_hash(self.study),
            "the parameters": freshness.recipe_hash(self.own),
            "the code of a matcher": self.matchers_hash,
        }

    def _cells(self) -> list[dict[str, Any]]:
        return list(read_notebook(self.path)["cells"])

    def _text_hash(self) -> str:
        return freshness.recipe_hash([cell["source"] for cell in self._cells()])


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
        True for the synthetic Mer de Glace.
    """
    return synthetic and glacier == "mer-de-glace"


def announce(output: Path, study: Study, claims: Claims) -> None:
    """Insert a notice below the introduction, the first cell, of an executed notebook.

    It says whether the scenes are synthetic, and repeats the finding if the notebook has `claims`.
    """
    notebook = read_notebook(output)
    label = escape_markdown(study.glacier.label)
    parts = []
    if output.name.startswith(PUBLISHED):
        parts.append(f"**{SYNTHETIC_NOTICE}**")
    elif study.synthetic and output.name.startswith(REAL_GLACIERS):
        parts.append("**The scenes of this run are synthetic, but the glaciers below are real.**")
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
