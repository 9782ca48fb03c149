"""Run a study end to end; repeat a notebook only if its inputs have changed."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from gdiv.catalog import OWN_CATALOG, load_catalog, own_catalog
from gdiv.extras import require_installed
from gdiv.flow.matchers.registry import get_matcher, is_installed
from gdiv.flow.matchers.source_code import source_hash
from gdiv.study.cluster import use_cluster
from gdiv.study.execution import environment, usable_home
from gdiv.study.notebook import Notebook
from gdiv.study.opening import open_study, resolve_matchers, resolve_study
from gdiv.study.parameters import MATCHERS, check_parameters, notebook_parameters, notebooks
from gdiv.study.replaced import Replaced, repair_record
from gdiv.study.run_record import read_run
from gdiv.study.space import describe_space, estimate_size
from gdiv.study.storage import choose_storage, dataset_folder
from gdiv.study.study import Study
from gdiv.study.time_left import TimeLeft
from gdiv.study.training_time import (
    MAX_CPU_SECONDS,
    describe_training,
    estimate_training,
    training_device,
)
from gdiv.study.workspace import StudyError, locked, relative, split_source

__all__ = ["run_study"]

#: Numbers of the notebooks that choose the pairs and train the networks.
PAIRING = "02"
TRAINING = "04"
#: Parameter that accepts a long training on the CPU. It changes no result, so it causes no rerun.
ON_CPU = "train_on_cpu"


def run_study(
    glacier: str,
    profile: str = "demo",
    source: str = "",
    workspace: str | Path = "",
    only: str = "",
    parameters: dict[str, Any] | None = None,
    matchers: str | Sequence[str] = "",
    cluster: str = "",
    store: str = "",
    train_on_cpu: bool = False,
    overwrite: bool = False,
) -> Path:
    """Run the notebooks of a study and return its folder.

    A notebook runs if its results are missing, damaged or out of date. The results that it replaces
    are kept in the subfolder ``replaced``.

    Parameters
    ----------
    glacier : str
        Key of the catalog.
    profile : str, optional
        Profile of the catalog: ``"smoke"``, ``"demo"``, ``"full"`` or ``"paper"``.
    source : str, optional
        Source of the scenes, as in `gdiv.open_study`; that of the profile if empty.
    workspace : path, optional
        Folder of the run; ``runs/GLACIER-PROFILE`` if empty.
    only : str, optional
        Numbers of notebooks to run, separated by commas, even if their inputs have not changed.
    parameters : dict, optional
        Parameters of single notebooks, such as ``{"packed": True}``.
    matchers : str or sequence of str, optional
        Names of matchers, or one comma-separated string; those of the profile if empty.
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

    Returns
    -------
    Path
        Folder of the run.

    Raises
    ------
    CatalogError, StudyError
        For an unknown glacier, profile, source, matcher or parameter, or a workspace that is in use
        or cannot be written to, or a long training without a GPU, before anything runs.
    MissingPackageError
        If a package that the notebooks need is not installed.
    RunError
        At the first cell that fails.
    """
    require_installed("study", "running notebooks", "papermill", "ipykernel", "hvplot", "torch")
    own = own_catalog()
    # Use its full path, since kernels start in the workspace.
    catalog = environment(**{OWN_CATALOG: str(own) if own else None})
    given = (parameters or {}) | ({ON_CPU: True} if train_on_cpu else {})
    with usable_home(), use_cluster(cluster), catalog:
        return _run(glacier, profile, source, workspace, only, given, matchers, store, overwrite)


def _run(
    glacier: str,
    profile: str,
    source: str,
    workspace: str | Path,
    only: str,
    parameters: dict[str, Any],
    matchers: str | Sequence[str],
    store: str,
    overwrite: bool,
) -> Path:
    """Check all arguments, then bring the notebooks up to date."""
    chosen = notebooks(only)
    consent = {name: value for name, value in parameters.items() if name == ON_CPU}
    consent = check_parameters(consent, notebooks())
    others = {name: value for name, value in parameters.items() if name != ON_CPU}
    checked = check_parameters(others, chosen)
    compared = resolve_matchers(matchers or load_catalog().pick("profiles", profile).matchers)
    for name in compared:
        # Fails before a folder is created if a package is missing.
        if not is_installed(get_matcher(name)):
            raise StudyError(
                f"the matcher {name} is registered only in this process, but each notebook runs "
                f"in its own; provide it through an entry point (docs/howto/add_a_matcher.md)"
            )
    study = open_study(glacier, profile, source, workspace)
    # Results of an earlier release may belong to another entry; new ones follow the catalog.
    study = replace(study, glacier=resolve_study(glacier, profile, source, "")[0])
    if checked.get("matcher", compared[0]) not in compared:
        raise StudyError(
            f"parameter matcher={checked['matcher']}: this study compares {', '.join(compared)}"
        )
    if compared != study.profile.matchers:
        checked[MATCHERS] = ",".join(compared)
    if study.caution:
        print(f"note: {study.caution}")
    if stakes := study.check_stakes():
        print(stakes)
    folder = study.folder.resolve()
    common = {
        "glacier": glacier,
        "profile": profile,
        "source": _relative_source(study, source),
        "workspace": "..",  # as seen from its notebooks, so that they also run in JupyterLab
    }
    (folder / "notebooks").mkdir(exist_ok=True)
    time_left = TimeLeft(path.name[:2] for path in chosen)
    replaced = Replaced(folder, overwrite)

    def prepared(path: Path) -> Notebook:
        names = notebook_parameters(path)
        own = {name: value for name, value in checked.items() if name in names}
        hashed = source_hash(compared) if MATCHERS in names else ""
        unhashed = (common | consent) if ON_CPU in names else common
        return Notebook(path, study, folder, unhashed, own, hashed, time_left, replaced)

    with locked(folder):
        repair_record(replaced)
        choose_storage(folder, store)
        if notebooks(TRAINING)[0] in chosen:
            _plan_training(prepared(notebooks(TRAINING)[0]), forced=bool(only))
        if only:
            skipped = [path for path in notebooks() if path < chosen[-1] and path not in chosen]
            _warn_of_stale(map(prepared, skipped))
        for path in chosen:
            prepared(path).bring_up_to_date(forced=bool(only))
            if path.name.startswith(PAIRING):
                print(_describe_space(study, compared))
    return folder


def _plan_training(notebook: Notebook, forced: bool) -> None:
    """Announce a long training that has yet to run, or refuse it before any other work."""
    profile = notebook.study.profile
    seconds = estimate_training(profile)
    if seconds <= MAX_CPU_SECONDS:
        return
    if not forced and TRAINING in read_run(notebook.folder) and not notebook.is_stale():
        return
    device = training_device(profile, bool(notebook.common.get(ON_CPU)))
    on_cpu = device == "cpu"
    print(f"training: {describe_training(profile) if on_cpu else f'on the GPU ({device})'}")
    notebook.time_left.set_apart(TRAINING, seconds if on_cpu else None)


def _describe_space(study: Study, matchers: Sequence[str]) -> str:
    """Estimate the size of all displacements, now that the pairs are known."""
    pixels = study.grid.width * study.grid.height
    needed = estimate_size(pixels, len(study.open("pairs")), len(matchers))
    return describe_space(needed, dataset_folder(study.folder))


def _warn_of_stale(earlier: Iterable[Notebook]) -> None:
    """Print the notebooks whose stored results would change if they ran again."""
    changes = {notebook.number: notebook.describe_change() for notebook in earlier}
    if stale := {number: change for number, change in changes.items() if change}:
        reasons = "; ".join(dict.fromkeys(stale.values()))
        print(
            f"note: results of notebooks {', '.join(stale)} are out of date ({reasons}) and are "
            f"used as they are; omit --only to update them"
        )


def _relative_source(study: Study, source: str) -> str:
    """Source relative to the folder where notebooks run, so that no user path is stored."""
    if study.source.kind != "file" or not study.source.path:
        return source
    key, _ = split_source(source)
    prefix = f"{key}@" if key else ""
    return prefix + relative(study.source.path, study.folder.resolve() / "notebooks")
