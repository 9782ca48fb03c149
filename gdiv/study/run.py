"""Run the notebooks in their order with papermill, and skip those that are up to date."""

import json
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from uuid import uuid4

from gdiv.archives.archive import find_items
from gdiv.archives.archive_stack import ArchiveStack
from gdiv.archives.choose import grid_of_items, most_scenes_of
from gdiv.archives.stac_items import UNREADABLE
from gdiv.base.errors import StudyError, listed, require_installed
from gdiv.base.files import expanding_home, read_record, relative
from gdiv.base.hashes import hash_values
from gdiv.base.installation import OWN_CATALOG, code_hash, environment, shipped_path
from gdiv.base.parallel import connect, return_freed_memory, use_cluster
from gdiv.base.safe_writing import write_result
from gdiv.catalog import load_catalog, own_catalog
from gdiv.jobs import costs
from gdiv.jobs.output_folder import Replaced, lock_folder
from gdiv.raft.kept_checkpoint import list_checkpoints
from gdiv.study import naming, opening
from gdiv.study.executed import DECLARATION, adapt_links, trust_notebook
from gdiv.study.own_modules import watching_imports
from gdiv.study.parameters import (
    change_profile,
    check_parameter,
    choose_training_device,
    is_long,
    join_words,
)
from gdiv.study.records import Record, ResultFolder, choose_storage
from gdiv.study.study import CHECKPOINTS, FIRST, READ, RUNNER, Runner, Study

#: Parameters of every notebook; the command has an option for each.
COMMON = ("glacier", "profile", "source", "workspace")
#: Parameter that accepts a long training on the CPU. It changes no result, so it causes no rerun.
ON_CPU = "train_on_cpu"
#: Notebook that runs only when it is asked for.
OPTIONAL = "08"
#: Reason to run a notebook that is up to date.
ASKED = "it was requested"
#: Notebooks that train, with the parameter of their steps.
TRAINING = {"04": "steps", "06": "joint_steps"}


@expanding_home
def run_study(
    glacier: str,
    profile: str = "demo",
    source: str = "",
    workspace: str | Path = "",
    only: str = "",
    parameters: dict[str, Any] | None = None,
    *,
    cluster: str = "",
    store: str = "",
    train_on_cpu: bool = False,
    overwrite: bool = False,
    notebooks: str | Path = "",
) -> Path:
    """Run the notebooks of a study from Python, as ``gdiv run`` does.

    A notebook is run if its code, its parameters or the modules of your own that it imports have
    changed, or if its results are missing, damaged or out of date. Results that it replaces are
    moved to the subfolder ``replaced``.

    Parameters
    ----------
    glacier, profile, source, workspace : str
        As in `gdiv.begin_study`: any glacier, a key of a profile, the source of the scenes, and the
        folder.
    only : str, optional
        Numbers of notebooks to run, separated by commas, even if they are up to date. Notebook 08
        runs only if it is named here.
    parameters : dict, optional
        Parameters of single notebooks, such as ``{"filter": "none", "years": "2019 2023"}``.
    cluster : str, optional
        Address of a Dask scheduler, or ``"local:N"`` for N processes on this machine. If empty, the
        environment variable ``DASK_SCHEDULER_ADDRESS`` is used if set, otherwise local threads.
    store : str, optional
        Location of the datasets, such as ``"s3://bucket/run"``, which workers without access to
        the folder of the run can use; if empty, its subfolder ``data``.
    train_on_cpu : bool, optional
        Without a GPU, train on the CPU even if that takes more than an hour.
    overwrite : bool, optional
        Discard the results that are replaced, unless they have been edited.
    notebooks : path, optional
        Folder of your own copies of the notebooks, as from ``gdiv notebooks``.

    Returns
    -------
    Path
        Folder of the run.

    Raises
    ------
    CatalogError, StudyError
        For an unknown glacier, profile, source or parameter, a workspace that is in use or cannot
        be written to, or a long training without a GPU, before anything runs; and at the first
        cell that fails.
    MissingPackageError
        If a package that the notebooks need is not installed.

    Examples
    --------
    The demo trains two networks, and takes several minutes:

    >>> import gdiv
    >>> folder = gdiv.run_study("synthetic", profile="demo")  # doctest: +SKIP
    """
    require_installed("study", "running notebooks", "papermill", "ipykernel", "hvplot", "torch")
    every = list_notebooks(Path(notebooks or shipped_path("notebooks")))
    chosen = _choose(every, only)
    given = _check_parameters((parameters or {}) | ({ON_CPU: True} if train_on_cpu else {}), every)
    load_catalog().pick("profiles", profile)
    years, season = given.get("years"), given.get("season")
    request, folder = opening.read_request(glacier, profile, source, workspace, years, season)
    if "{" in str(folder) or "}" in str(folder):  # papermill interprets braces as parameters
        raise StudyError(f"the path {folder} contains a brace; name another folder: -o DIR")
    if any(path.parent.resolve() == folder / "notebooks" for path in every.values()):
        raise StudyError(
            f"the executed copies would replace the notebooks in {folder / 'notebooks'}; copy "
            "these to another folder, or name another one for the run: -o DIR"
        )

    catalog = own_catalog()  # with its full path, since kernels start in the run's folder
    with (
        lock_folder(folder),
        use_cluster(cluster),
        environment(**{OWN_CATALOG: str(catalog) if catalog else None}),
    ):
        connect()
        replaced = Replaced(folder, overwrite)
        if FIRST in chosen:
            opening.prepare_folder(request, profile, ResultFolder(replaced), given)
        study = opening.open_study(request.glacier, profile, request.source, folder)
        study.results.replaced = replaced
        if not (folder / opening.ARGUMENTS).exists():  # notebook 01 is left out
            opening.note_arguments(request, profile, replaced)
        choose_storage(folder, store)
        print(study, *study.site.describe_files(), sep="\n")

        steps = {n: _Step(study, path, request, given, bool(only)) for n, path in every.items()}
        _require_effect(steps, list(chosen))
        _check_training_time(study, given, [steps[n] for n in TRAINING if n in chosen])
        try:
            for number in chosen:
                steps[number].bring_up_to_date()
        finally:  # not before, since a repair may make the page fresh again
            study.results.retire_answers()
        for draft in [] if only else study.results.drafts():
            study.results.discard(draft)
        if replaced.place.exists():
            print(f"earlier results are kept in {replaced.place}")
    return folder


def list_notebooks(folder: Path) -> dict[str, Path]:
    """List the notebooks of a folder by their numbers, in order."""
    found: dict[str, Path] = {}
    for path in sorted(folder.glob("[0-9][0-9]_*.ipynb")):
        if (other := found.setdefault(path.name[:2], path)) != path:
            raise StudyError(f"{other} and {path.name} have the same number; rename one of them")
        if not _read_cells(path):
            raise StudyError(f"{path} is not a notebook, or has no code; repair it, or rename it")
    if not found:
        raise StudyError(f"{folder} has no numbered notebooks; copy them with: gdiv notebooks DIR")
    return found


def _choose(every: dict[str, Path], only: str) -> dict[str, Path]:
    wanted = {number.strip().zfill(2) for number in only.split(",") if number.strip()}
    if only and not (wanted and wanted <= every.keys()):
        raise StudyError(f"no notebook {only!r}; choose from: {', '.join(every)}")
    return {n: path for n, path in every.items() if (n in wanted if only else n != OPTIONAL)}


def _read_cells(path: Path, tag: str = "") -> list[str]:
    """Read the code of a notebook, or of its cells with a tag."""
    cells = [cell for cell in read_record(path).get("cells", []) if cell["cell_type"] == "code"]
    tagged = (cell for cell in cells if not tag or tag in cell["metadata"].get("tags", []))
    return ["".join(cell["source"]) for cell in tagged]


def _list_parameters(path: Path) -> dict[str, str]:
    """List the parameters of a notebook, with their declared types."""
    lines = (line for cell in _read_cells(path, "parameters") for line in cell.splitlines())
    return {match["name"]: match["kind"] for match in map(DECLARATION.fullmatch, lines) if match}


def _check_parameters(given: Mapping[str, Any], every: dict[str, Path]) -> dict[str, Any]:
    """Convert parameters that some notebook has, and leave out the empty ones."""
    kinds = {name: kind for path in every.values() for name, kind in _list_parameters(path).items()}
    names = [name for name in kinds if name not in COMMON]
    if unknown := [name for name in given if name not in names]:
        raise StudyError(
            f"no notebook parameter {listed(map(repr, unknown))}; choose from: {', '.join(names)} "
            "(or use the options --profile, --source and -o)"
        )
    checked = {name: check_parameter(name, value, kinds[name]) for name, value in given.items()}
    return {name: value for name, value in checked.items() if value is not None}


def _require_effect(steps: dict[str, "_Step"], chosen: list[str]) -> None:
    """Refuse a parameter of an earlier notebook that is not chosen, and has run without it."""
    received = {name for number in chosen for name in steps[number].own}
    for step in (step for number, step in steps.items() if number < max(chosen)):
        stored = step.study.results.record(step.name).get("parameters", step.settings)
        for name, text in step.settings.items():
            if name not in received and stored.get(name) != text:
                raise StudyError(
                    f"notebook {step.number} has not run with {name}={text}; add it and the "
                    "following ones to --only, or omit --only"
                )


def _check_training_time(study: Study, given: dict[str, Any], trainings: list["_Step"]) -> None:
    """Announce a long training, or refuse it before any other work; a short one needs no check."""
    pending = [step.number for step in trainings if step.reason]
    omitted = {name: 1 for number, name in TRAINING.items() if number not in pending}
    profile = change_profile(study.profile, given | omitted)
    if is_long(profile):
        device = choose_training_device(profile, given.get(ON_CPU, False))
        print("training:", costs.describe_training(profile) if device == "cpu" else f"on {device}")


class _Step:
    """One notebook of a run. Its executed copy is a result, made of all that it reads and saves."""

    def __init__(
        self, study: Study, path: Path, request: naming.Request, given: dict[str, Any], force: bool
    ) -> None:
        self.study, self.path, self.request, self.is_forced = study, path, request, force
        self.number, self.name = path.name[:2], f"notebooks/{path.name}"
        #: The parameters that were given for this notebook, and as text those that change results.
        self.own = {name: given[name] for name in _list_parameters(path) if name in given}
        self.settings = {n: join_words(value) for n, value in self.own.items() if n != ON_CPU}
        self.code = hash_values(code_hash(), _read_cells(path), self.settings)

    @property
    def reason(self) -> str:
        """Why the notebook has to run; empty if it is up to date."""
        results = self.study.results
        if not results.record(self.name):
            return "it has not run yet"
        if results.find_damage(self.name) and results.locate(self.name).exists():
            return (
                "its copy in the run folder has been edited. That copy is kept, but gdiv runs "
                f"{self.path}; to run your own notebooks, name their folder: --notebooks DIR"
            )
        if results.record(self.name).get("code") != self.code:
            return "its code, its parameters or gdiv have changed"
        if fault := results.find_fault(self.name):
            return fault.rpartition("; ")[0]
        if self._has_lost_scenes():
            return "some scenes could not be downloaded"
        return ASKED if self.is_forced else ""

    @property
    def _is_remote(self) -> bool:
        return self.study.site.source.kind == "stac"

    def _has_lost_scenes(self) -> bool:
        if self.number != FIRST or not self._is_remote:
            return False
        return UNREADABLE in list(self.study.open("scenes").get("cause", []))

    def bring_up_to_date(self) -> None:
        """Run the notebook if there is a reason, and print that and its time."""
        from gdiv.study.kernel import execute_notebook  # loads papermill

        results, reason = self.study.results, self.reason
        if not reason:
            print(f"{self.path.stem}: up to date")
            return
        is_repeated = bool(results.record(self.name))
        print(f"{self.path.stem} ...{f' ({reason})' * is_repeated}", flush=True)

        code = "" if reason == ASKED else self.code  # or else it would reuse its datasets
        replaced = results.replaced
        is_shipped = _read_cells(self.path) == _read_cells(
            shipped_path("notebooks") / self.path.name
        )
        runner = Runner(
            str(results.path), uuid4().hex, code, replaced.name, replaced.overwrite, is_shipped
        )
        record: Record = {"by": self.number, "code": self.code, "parameters": self.settings}
        record |= {"results": {}, "inputs": {}}
        start = time.perf_counter()
        return_freed_memory()  # the kernel needs it now
        (results.path / "notebooks").mkdir(exist_ok=True)
        (results.path / READ).unlink(missing_ok=True)
        try:
            with (
                results.writing(self.name, record) as copy,
                environment(**{RUNNER: json.dumps(runner)}),
                watching_imports(results.path) as record["modules"],
            ):
                execute_notebook(self.path, Path(str(copy)), results.path, self._common | self.own)
                record |= read_record(results.path / READ)
                record["results"] |= self._collect_results(runner.execution)
        finally:
            (results.path / READ).unlink(missing_ok=True)
            results.remove_remains(READ)
        for checkpoint, is_finished in list_checkpoints(results.path / CHECKPOINTS).items():
            if is_finished:  # it was kept in case the rest of the notebook was interrupted
                checkpoint.unlink()
        trust_notebook(results.path / self.name)
        print(f"{self.path.stem}: {time.perf_counter() - start:.0f} s", flush=True)

    @property
    def _common(self) -> dict[str, str]:
        """The parameters of all notebooks, with paths as seen from them, so that none is stored."""
        start, glacier = self.study.folder / "notebooks", self.request.glacier
        is_file = Path(glacier).suffix and Path(glacier).exists()
        return {
            "glacier": relative(Path(glacier).resolve(), start) if is_file else glacier,
            "profile": self.study.profile_key,
            "source": naming.from_folder(self.request.source, start),
            "workspace": opening.OWN_RUN,
        }

    def _collect_results(self, execution: str) -> dict[str, Any]:
        """List what the notebook has saved, and set aside what only its earlier runs have made."""
        saved, results = {}, self.study.results
        for name, record in results.records().items():
            if record.get("execution") == execution:
                saved[name] = record["hash"]
            elif record.get("execution") and record["by"] == self.number:
                results.set_aside([name])
        return saved


def plan_study(glacier: str, profile: str = "demo", source: str = "") -> None:
    """Print the scenes of a study, and its download, disk, memory and time; no pixel is read."""
    request, folder = opening.read_request(glacier, profile, source, "")
    chosen = load_catalog().pick("profiles", profile)
    if request.glacier not in load_catalog().glaciers:
        naming.plan_by_name(request, naming.shorten_profile(chosen))
        return
    site = opening.find_site(request.glacier, source, folder)
    if site.is_twin:
        raise StudyError(
            f"the scenes of {glacier} are synthetic, so there is nothing to search; name a real "
            "glacier, or choose a source with --source"
        )
    items = find_items(site.source, site.glacier, site.glacier.years.seasons)
    grid = grid_of_items(items, site.source.image, site.glacier)
    scenes = ArchiveStack(items, site.source, site.glacier, grid, site.guess_ice(grid))
    table = scenes.table.assign(date=scenes.table.date.dt.strftime("%Y-%m-%d"))
    print(table[["date", "id", "orbit", "cloud_cover", "verdict", "reason"]].to_string(index=False))
    costs.state_costs(scenes, site.glacier.years.spanned, most_scenes_of(site.source), chosen)


def copy_notebooks(folder: Path) -> None:
    """Copy the notebooks and the tutorials; a file that is there already stays."""
    shipped = shipped_path("notebooks")
    for source in sorted([*shipped.glob("*.ipynb"), *shipped.glob("tutorials/*.ipynb")]):
        target, notebook = folder / source.relative_to(shipped), read_record(source)
        adapt_links(notebook, target.parent)
        copy = json.dumps(notebook, indent=1).encode()
        if not target.exists():
            write_result(target, copy, is_own=lambda _: False)
        elif target.read_bytes() not in (copy, source.read_bytes()):
            print(
                f"kept your {target}, which differs from the original; rename it to restore the "
                "original"
            )
