"""Run the numbered notebooks of a study; repeat a notebook only if its inputs have changed."""

import ast
import os
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

from gdiv.base.errors import StudyError, require_installed
from gdiv.base.files import read_record
from gdiv.base.home import expanding_home
from gdiv.base.installation import environment, shipped_path
from gdiv.base.parallel import count_cores, return_freed_memory
from gdiv.base.safe_writing import locked
from gdiv.catalog import OWN_CATALOG, Profile, load_catalog, own_catalog
from gdiv.study.costs import estimate_size
from gdiv.study.footprint import estimate_trainings, require_memory
from gdiv.study.opening import open_study, resolve_study
from gdiv.study.runner.execution import RunError, usable_home
from gdiv.study.runner.notebook import Notebook, Progress, retire_removed
from gdiv.study.runner.parameters import (
    COMMON,
    ON_CPU,
    OWN_RUN,
    SEASONS,
    convert_parameter,
    select_chosen,
)
from gdiv.study.runner.plan import MAX_CPU_SECONDS, describe_training, training_device
from gdiv.study.runner.request import Request, describe_twin, prepare_request
from gdiv.study.runner.side_by_side import count_places, has_room, running_ahead
from gdiv.study.settings import NAMES, change_settings
from gdiv.study.stored.cluster import use_cluster
from gdiv.study.stored.replaced import Replaced, repair_record
from gdiv.study.stored.run_record import (
    DESCRIPTION,
    REQUEST,
    choose_storage,
    dataset_folder,
    note_request,
    read_run,
)
from gdiv.study.stored.workspace import (
    SHARED_JOURNAL,
    describe_space,
    relative,
    split_source,
)
from gdiv.study.study import Study

#: Numbers of the notebooks that judge the scenes, choose the pairs and train the networks.
JUDGING = "01"
PAIRING = "02"
TRAINING = "04"
NOTEBOOKS = shipped_path("notebooks")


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
    serial: bool = False,
) -> Path:
    """Run the notebooks of a study and return its folder.

    A notebook runs if its results are missing, damaged or out of date. The results that it replaces
    are kept in the subfolder ``replaced``.

    Parameters
    ----------
    glacier, profile, source, workspace : str
        As in `gdiv.open_study`: keys of the catalog, the source of the scenes, and the folder.
        Any other `glacier` is found as by `gdiv.find_glacier`, and its scenes are downloaded; the
        parameters ``years`` and ``season`` choose them.
    only : str, optional
        Numbers of notebooks to run, separated by commas, even if their inputs have not changed.
    parameters : dict, optional
        Parameters of single notebooks, such as ``{"filter": "none"}``.
    cluster : str, optional
        Address of a Dask scheduler, or ``"local:N"`` for N processes on this machine. If empty, the
        environment variable ``DASK_SCHEDULER_ADDRESS`` is used if set, otherwise local threads.
    store : str, optional
        Location of the datasets, such as ``"s3://bucket/run"``, which workers without access to
        the folder of the run can use; if empty, its subfolder ``data``.
    train_on_cpu : bool, optional
        Accept a training of more than an hour if there is no GPU.
    overwrite : bool, optional
        Discard the results that are replaced.
    serial : bool, optional
        Run one notebook at a time. By default, those that have not run yet run side by side if the
        machine has the cores and the memory.

    Returns
    -------
    Path
        Folder of the run.

    Raises
    ------
    CatalogError, StudyError
        For an unknown glacier, profile, source or parameter, or a workspace that is in use or
        cannot be written to, or a long training without a GPU, before anything runs.
    MissingPackageError
        If a package that the notebooks need is not installed.
    RunError
        At the first cell that fails.
    """
    require_installed("study", "running notebooks", "papermill", "ipykernel", "hvplot", "torch")
    catalog_file = own_catalog()
    # Use its full path, since kernels start in the workspace.
    catalog = environment(**{OWN_CATALOG: str(catalog_file) if catalog_file else None})
    given = (parameters or {}) | ({ON_CPU: True} if train_on_cpu else {})
    with usable_home(), use_cluster(cluster), catalog:
        chosen = notebooks(only)
        consent = {name: value for name, value in given.items() if name == ON_CPU}
        consent = check_parameters(consent, notebooks())
        others = {name: value for name, value in given.items() if name != ON_CPU}
        checked = check_parameters(others, chosen)
        glacier = convert_parameter("glacier", glacier, "")
        is_listed = glacier in load_catalog().glaciers
        usual = load_catalog().pick("profiles", profile)
        change_settings(usual, {name: checked[name] for name in NAMES if checked.get(name)})
        seasons = checked.get("years", ""), checked.get("season", "")
        first = JUDGING if notebooks(JUDGING)[0] in chosen else chosen[0].name[:2]
        request = Request(glacier, profile, source, str(workspace), *seasons)
        replaced = Replaced(request.folder.resolve(), overwrite)
        prepare_request(request, first, replaced.name)
        if not is_listed and (asked := read_record(request.folder / DESCRIPTION).get("request")):
            glacier = asked["glacier"]  # all notebooks get one spelling
        study = open_study(glacier, profile, source, request.folder)
        if is_listed:  # results of an earlier release may belong to another entry
            study = replace(study, glacier=resolve_study(glacier, profile, source)[0])
        varied = study.with_settings(**{name: checked[name] for name in NAMES if name in checked})
        if notebooks(JUDGING)[0] in chosen:
            study.check_outline()
        for line in filter(None, [describe_twin(study), *study._describe_files()]):
            print(line)
        if study.caution:
            print(f"note: {study.caution}")
        if stakes := study.check_stakes():
            print(stakes)
        folder = study.folder.resolve()
        common = {
            "glacier": glacier,
            "profile": profile,
            "source": _relative_source(study, source) if is_listed else source,
            "workspace": OWN_RUN,
        }
        (folder / "notebooks").mkdir(exist_ok=True)
        progress = Progress(path.name[:2] for path in chosen)

        def prepared(path: Path) -> Notebook:
            names = notebook_parameters(path)
            own = {name: value for name, value in checked.items() if name in names}
            if path not in chosen:  # it keeps the parameters with which it last ran
                own = read_run(folder).get(REQUEST, {}).get(path.name[:2], {}) | own
            unhashed = (common | consent) if ON_CPU in names else common
            return Notebook(path, study, folder, unhashed, own, progress, replaced)

        with locked(folder):
            repair_record(replaced)
            choose_storage(folder, store)
            if notebooks(TRAINING)[0] in chosen:
                _plan_training(prepared(notebooks(TRAINING)[0]), varied.profile, bool(only))
            if only:
                skipped = [path for path in notebooks() if path < chosen[-1] and path not in chosen]
                _warn_of_stale(map(prepared, skipped))
            else:
                retire_removed(replaced)
            steps = list(map(prepared, chosen))
            note_request(
                folder, {each.number: select_chosen(each.path, each.own) for each in steps}
            )
            _run_all(steps, bool(only), serial)
    return folder


def _run_all(chosen: list[Notebook], forced: bool, serial: bool) -> None:
    """Bring notebooks up to date, side by side from the first after which all are new."""
    study = chosen[0].study
    for journal in (chosen[0].folder / "notebooks").glob(f"*{SHARED_JOURNAL}"):
        journal.unlink()  # of a run that was killed
    with ExitStack() as stack:
        is_shared = is_started = False
        for index, notebook in enumerate(chosen):
            if not is_shared and notebook.number >= PAIRING and has_room(study):
                # Also if they run one at a time, since training rounds by its number of threads.
                threads = os.environ.get("OMP_NUM_THREADS", str(count_cores() // 2))
                stack.enter_context(environment(OMP_NUM_THREADS=threads))
                is_shared = True
            later = chosen[index:]
            may_start = is_shared and len(later) > 1 and not (is_started or forced or serial)
            if may_start and all(each.is_new() for each in later):
                places = count_places(study)
                print(f"up to {places} notebooks run side by side, so their times overlap")
                stack.enter_context(running_ahead(later, places))
                is_started = True
            if notebook.number == PAIRING and study.path("items").exists():
                require_memory(study.grid.width * study.grid.height)  # before the scenes are read
            return_freed_memory()  # of the download or the last notebook; kernels need it now
            notebook.bring_up_to_date(forced)
            if notebook.number == PAIRING:
                print(_describe_space(study))


def _plan_training(notebook: Notebook, profile: Profile, forced: bool) -> None:
    """Announce a long training that has yet to run, or refuse it before any other work."""
    if estimate_trainings(profile) <= MAX_CPU_SECONDS:
        return
    if not forced and TRAINING in read_run(notebook.folder) and not notebook.is_stale():
        return
    device = training_device(profile, bool(notebook.common.get(ON_CPU)))
    on_cpu = device == "cpu"
    print(f"training: {describe_training(profile) if on_cpu else f'on the GPU ({device})'}")


def _describe_space(study: Study) -> str:
    pixels = study.grid.width * study.grid.height
    needed = estimate_size(pixels, len(study.open("pairs")))
    return describe_space(needed, dataset_folder(study.folder))


def _warn_of_stale(earlier: Iterable[Notebook]) -> None:
    changes = {notebook.number: notebook.describe_change() for notebook in earlier}
    if stale := {number: change for number, change in changes.items() if change}:
        reasons = "; ".join(dict.fromkeys(stale.values()))
        print(
            f"note: results of notebooks {', '.join(stale)} are out of date ({reasons}); "
            "omit --only to update them"
        )


def _relative_source(study: Study, source: str) -> str:
    """Source relative to the folder where notebooks run, so that no user path is stored."""
    if study.source.kind != "file" or not study.source.path:
        return source
    key, _ = split_source(source)
    prefix = f"{key}@" if key else ""
    return prefix + relative(study.source.path, study.folder.resolve() / "notebooks")


def notebooks(only: str = "") -> list[Path]:
    """List the numbered notebooks in order.

    Parameters
    ----------
    only : str, optional
        Numbers of those to list, separated by commas.

    Returns
    -------
    list of Path
        Files of the notebooks.
    """
    numbered = sorted(NOTEBOOKS.glob("[0-9][0-9]_*.ipynb"))
    numbers = [path.name[:2] for path in numbered]
    wanted = [number.strip().zfill(2) for number in only.split(",") if number.strip()]
    if only and not (wanted and set(wanted) <= set(numbers)):
        raise RunError(f"no notebook {only!r}; choose from: {', '.join(numbers)}")
    return [path for path in numbered if not only or path.name[:2] in wanted]


@cache
def notebook_parameters(path: Path) -> dict[str, Any]:
    """Read papermill's description of each parameter; its ``"default"`` is Python source."""
    import papermill

    return papermill.inspect_notebook(str(path))


def check_parameters(parameters: dict[str, Any], chosen: list[Path]) -> dict[str, Any]:
    """Check that the chosen notebooks take some parameters; convert each to its default's type."""
    defaults = {
        name: each["default"]
        for path in notebooks()
        for name, each in notebook_parameters(path).items()
    }
    extra = [name for name in defaults if name not in COMMON]
    checked: dict[str, Any] = {}
    for name, text in parameters.items():
        if name not in extra:
            raise StudyError(
                f"no notebook parameter {name!r}; choose from: {', '.join(extra) or 'none'} "
                f"(or use the options --profile, --source, --workspace)"
            )
        if name not in SEASONS and not any(name in notebook_parameters(path) for path in chosen):
            raise StudyError(f"notebook {chosen[0].name[:2]} has no parameter {name!r}")
        checked[name] = convert_parameter(name, text, ast.literal_eval(defaults[name]))
    return checked
