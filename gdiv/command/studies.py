"""Commands that plan or run a study, and check or remove stored results."""

import argparse
import shlex
from pathlib import Path

from gdiv.base.errors import StudyError, listed
from gdiv.base.files import hash_parts
from gdiv.base.installation import OWN_CATALOG, environment
from gdiv.jobs.output_folder import check_outputs
from gdiv.study import run, upkeep
from gdiv.study.front_page import summarise_study
from gdiv.study.opening import choose_folder
from gdiv.study.own_glacier import describe_folder


def run_named(arguments: argparse.Namespace) -> None:
    """Run a study, and print its main results and their location."""
    a, catalog = arguments, {}
    if a.scenes:
        outline = Path(a.outline) if a.outline else None
        a.glacier, own, items = describe_folder(
            Path(a.scenes), outline, a.bands, a.aligned, a.max_speed
        )
        a.source, catalog = str(items), {OWN_CATALOG: str(own)}
        a.workspace = (
            a.workspace or f"runs/{a.glacier}-{hash_parts(str(own.parent))[:6]}-{a.profile}"
        )
    given = dict(each.partition("=")[::2] for each in a.parameter)
    given |= {key: each for key, each in (("years", a.years), ("season", a.season)) if each}
    with environment(**catalog):
        folder = run.run_study(
            a.glacier,
            a.profile,
            a.source,
            a.workspace,
            a.only,
            given,
            cluster=a.cluster,
            store=a.store,
            train_on_cpu=a.train_on_cpu,
            overwrite=a.overwrite,
            notebooks=a.notebooks,
        )
    print(f"\n{summarise_study(folder)}\n\nresults: {folder}")
    if (folder / "index.html").exists():
        print(f"start with: {folder / 'index.html'}")
    print(f"open the notebooks: jupyter lab {shlex.quote(str(folder))}")


def copy_notebooks(arguments: argparse.Namespace) -> None:
    """Copy the notebooks and the tutorials."""
    run.copy_notebooks(Path(arguments.folder))
    print(f"the notebooks are in {arguments.folder}")


def search_scenes(arguments: argparse.Namespace) -> None:
    """Print the scenes that a run would use."""
    run.plan_study(arguments.glacier, arguments.profile, arguments.source)


def _folder(a: argparse.Namespace) -> Path:
    if Path(a.glacier).is_dir():
        return Path(a.glacier).resolve()
    return choose_folder(a.glacier, a.profile, a.source, a.workspace)


def check(arguments: argparse.Namespace) -> None:
    """Check the results of a run, a stack or a pair."""
    folder = _folder(arguments)
    found = upkeep.check_study(folder) if upkeep.is_study(folder) else check_outputs(folder)
    if not found or upkeep.is_unfinished(folder):
        raise StudyError(f"{folder} is unfinished, or has no record of its results")
    if faults := [f"{name}: {fault}" for name, fault in found.items() if fault]:
        raise StudyError("\n  ".join(["damaged or out of date:", *faults]))
    print(f"{len(found)} results in {folder} are undamaged")


def clean(arguments: argparse.Namespace) -> None:
    """Remove a run, except for the user's files."""
    folder = _folder(arguments)
    if not upkeep.is_study(folder):
        raise StudyError(f"{folder} is not a run folder; nothing was changed")
    if kept := upkeep.clean_study(folder):
        print(
            f"removed the results in {folder}; these files may be yours, and stay: {listed(kept)}"
        )
    else:
        print(f"removed {folder}")
