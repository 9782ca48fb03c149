"""Commands that plan or run a study, and check or remove stored results."""

import argparse
import json
import shlex
from pathlib import Path
from textwrap import fill

from gdiv.base.errors import MissingPackageError, StudyError, listed, require_installed
from gdiv.base.files import hash_parts
from gdiv.base.formats import FORMAT_KEY
from gdiv.base.installation import checkout, environment
from gdiv.base.safe_writing import locked, write_result
from gdiv.catalog import OWN_CATALOG, load_catalog, own_catalog
from gdiv.jobs.output_folder import CHECKSUMS, check_outputs, is_unfinished
from gdiv.region.plan import (
    PLAN,
    SUMMARY,
    TABLE,
    list_sheets,
)
from gdiv.scenes.companions import find_companion
from gdiv.scenes.folder import Folder
from gdiv.scenes.folder_items import describe_scenes, format_fates, format_files, write_items
from gdiv.study.answer import state_answer
from gdiv.study.claims import read_claims
from gdiv.study.own_glacier import describe_glacier, key_of, write_catalog
from gdiv.study.runner.execution import read_notebook
from gdiv.study.runner.links import adapt_links
from gdiv.study.runner.plan import format_plan, plan_run
from gdiv.study.runner.request import Request, plan_request
from gdiv.study.runner.run import NOTEBOOKS, run_study
from gdiv.study.stored.cleaning import clean_run
from gdiv.study.stored.page import FRONT_PAGE
from gdiv.study.stored.results import check_run
from gdiv.study.stored.run_record import (
    DESCRIPTION,
    RECIPE,
    RECORD,
    SPARE,
    State,
    is_before_format_2,
    read_run,
    remove_datasets,
)
from gdiv.study.stored.workspace import default_workspace, relative
from gdiv.study.summary import WIDTH, list_warnings, summarise_run

#: Interactive map of notebook 07.
JOINT_MAP = "products/map.html"
#: Files and folders of a run that a reader opens, and their content.
CONTENTS = {
    "notebooks/": "the executed study",
    "products/stack/": "the velocity from all scenes at once; open its map.html",
    "products/": "the velocity from the joint RAFT; open its map.html",
    "products/annual/": "its velocity of every year",
    "figures/": "every figure as PNG and SVG",
    "claims.json": "all numbers, with units and meanings",
}


def run_named(arguments: argparse.Namespace) -> None:
    """Run a study, and print its main results and their location."""
    if arguments.scenes:
        if own := own_catalog():
            raise StudyError(
                f"--scenes writes its own catalog; omit {own}, or name one of its glaciers and "
                f"--source FOLDER/items.json"
            )
        with environment(**{OWN_CATALOG: str(_prepare_own_scenes(arguments))}):
            folder = _run(arguments)
    elif arguments.outline or arguments.bands or arguments.aligned:
        raise StudyError("--outline, --bands and --aligned require --scenes FOLDER")
    elif not arguments.glacier:
        raise StudyError(
            "name a glacier of the catalog (see `gdiv glaciers`), any other, or a folder: "
            "gdiv run --scenes FOLDER --outline FILE; for only a velocity: gdiv glacier NAME"
        )
    else:
        folder = _run(arguments)
    _report(folder)


def _run(arguments: argparse.Namespace) -> Path:
    seasons = {"years": arguments.years, "season": arguments.season}
    return run_study(
        arguments.glacier,
        arguments.profile,
        arguments.source,
        arguments.workspace,
        arguments.only,
        _split_parameters(arguments.parameter)
        | {key: each for key, each in seasons.items() if each},
        cluster=arguments.cluster,
        store=arguments.store,
        train_on_cpu=arguments.train_on_cpu,
        overwrite=arguments.overwrite,
        serial=arguments.serial,
    )


def _prepare_own_scenes(arguments: argparse.Namespace) -> Path:
    """Write items and a catalog for a folder of scenes, and set the arguments that name them."""
    if arguments.glacier or arguments.source:
        raise StudyError("--scenes replaces GLACIER and --source; omit both")
    arguments.outline = arguments.outline or find_companion(
        Path(arguments.scenes), "outline.geojson"
    )
    if not arguments.outline:
        raise StudyError("--scenes also needs the outline of the ice: --outline FILE")
    folder, outline = Path(arguments.scenes).resolve(), Path(arguments.outline).resolve()
    if not outline.exists():  # a geodatabase is a folder
        raise StudyError(f"the outline {arguments.outline} does not exist")
    beside = folder / "outline.geojson"
    if beside.exists() and beside.resolve() != outline:
        raise StudyError(
            f"{beside} is next to the scenes and would be used instead of {arguments.outline}; "
            f"remove one of them"
        )
    listed = Folder(folder)
    scenes = describe_scenes(listed, arguments.bands)
    print(format_files(scenes), format_fates(folder, listed.fates), sep="\n")
    key = key_of(folder.name)
    if key in load_catalog().glaciers:
        key += "-own"
    entry = describe_glacier(scenes, outline, folder.name, arguments.max_speed)
    entry["outline"] = relative(outline, folder)
    arguments.glacier = key
    arguments.source = str(write_items(folder, scenes, arguments.aligned))
    if not arguments.workspace:
        name = f"{key}-{hash_parts(str(folder))[:6]}"
        arguments.workspace = str(default_workspace(name, arguments.profile, ""))
    catalog = write_catalog(folder, key, entry)
    print(f"\ncatalog entry in {catalog}:\n{catalog.read_text(encoding='utf-8')}")
    command = ["gdiv", "run", key, "--profile", arguments.profile, "--catalog", str(catalog)]
    command += ["--source", arguments.source, "--workspace", arguments.workspace]
    print(f"after editing it, run: {shlex.join(command)}\n")
    return catalog


def _report(folder: Path) -> None:
    claims = read_claims(folder)
    if summary := summarise_run(claims):
        print(f"\n{summary}")
    for warning in list_warnings(folder):
        print(warning)
    results = _relative_if_below(folder, Path.cwd())
    subject = "synthetic ice" if "scenes.synthetic" in claims else "ice"
    # The page is moved away once its answer is out of date.
    if (folder / FRONT_PAGE).exists() and (answer := state_answer(claims, subject)):
        print(f"\n{fill(answer, WIDTH)}")
    print(f"\nresults: {results}")
    if (folder / FRONT_PAGE).exists():
        print(f"start with: {results / FRONT_PAGE}")
    else:
        _list_contents(results)
    if root := checkout():
        study = _relative_if_below(folder, root)
        where = "" if root == Path.cwd() else f" (in {root})"
        print(f"open the notebooks: make lab STUDY={shlex.quote(study.as_posix())}{where}")
    else:
        print(f"open the notebooks: jupyter lab {shlex.quote(str(results))}")


def _list_contents(results: Path) -> None:
    """List what a run has so far, if its front page is not yet written."""
    for name, content in CONTENTS.items():
        if (results / name).exists():
            print(f"  {name:<19}{content}")
    if (results / JOINT_MAP).exists():
        print(f"start with: {results / JOINT_MAP}")
    else:
        print(f"start with: {max((results / 'notebooks').glob('[0-9][0-9]_*.ipynb'))}")


def _split_parameters(texts: list[str]) -> dict[str, str]:
    parameters = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not name or not equals:
            raise StudyError(f"-p {text} must have the form NAME=VALUE")
        parameters[name] = value
    return parameters


def _relative_if_below(folder: Path, base: Path) -> Path:
    return folder.relative_to(base) if folder.is_relative_to(base) else folder


def copy_notebooks(arguments: argparse.Namespace) -> None:
    """Copy the notebooks and the tutorials; a file that is there already stays."""
    folder = Path(arguments.folder)
    for source in sorted([*NOTEBOOKS.glob("*.ipynb"), *NOTEBOOKS.glob("tutorials/*.ipynb")]):
        target = folder / source.relative_to(NOTEBOOKS)
        notebook = read_notebook(source)
        adapt_links(notebook, target.parent)
        copy = json.dumps(notebook, indent=1).encode()
        if not target.exists():
            write_result(target, copy, is_own=lambda _: False)
        elif target.read_bytes() not in (copy, source.read_bytes()):
            print(f"kept your {target}, which differs; remove it to get the original")
    print(f"the notebooks are in {folder}")
    try:
        require_installed("study", "opening them", "jupyterlab", "papermill", "hvplot", "torch")
    except MissingPackageError as error:
        print(f"note: {error}")
    print(f"open them with: jupyter lab {shlex.quote(str(folder))}")


def search_scenes(arguments: argparse.Namespace) -> None:
    """Print the scenes and pairs that a run would use, without writing anything."""
    if arguments.glacier not in load_catalog().glaciers:
        plan_request(Request(arguments.glacier, arguments.profile, arguments.source, ""))
        return
    plan = plan_run(arguments.glacier, arguments.profile, arguments.source)
    print(format_plan(plan))


def check(arguments: argparse.Namespace) -> None:
    """Check the results of a run, a region, a stack or a pair; the error lists all damaged ones."""
    folder = _folder_to_check(arguments)
    found = check_outputs(folder)
    for sheet in list_sheets(folder):
        found |= {f"{sheet.name}/{name}": fault for name, fault in check_outputs(sheet).items()}
    for run in _runs_in(folder):
        label = "" if run == folder else f"{run.name}/"
        found |= {f"{label}{name}": fault for name, fault in check_run(run).items()}
    faults = [f"{name}: {fault}" for name, fault in found.items() if fault]
    if _is_unfinished(folder):
        damage = "".join(f"\n  {fault}" for fault in faults)
        raise StudyError(
            f"{folder} is unfinished: its command was interrupted, or is still running; repeat the "
            f"command to finish it{damage}"
        )
    if not found:
        raise StudyError(
            f"{folder} has no record of its results; run the command that writes it, such as "
            f"gdiv run or gdiv stack"
        )
    if faults:
        lines = "\n  ".join(faults)
        raise StudyError(
            f"{len(faults)} of {len(found)} results in {folder} are damaged; repeat the command "
            f"that made them, which keeps whatever it replaces:\n  {lines}"
        )
    print(f"{len(found)} results in {folder} are undamaged")
    states = map(read_run, _runs_in(folder))
    if any(map(_lacks_hashes, states)):
        print("note: an earlier release recorded no hashes of some of them, so they were only read")


def _lacks_hashes(state: State) -> bool:
    return FORMAT_KEY not in state or any(map(is_before_format_2, state.values()))


def _folder_to_check(arguments: argparse.Namespace) -> Path:
    """Folder that the arguments name. The key of a glacier means its run, if that exists."""
    folder = Path(arguments.glacier)
    if arguments.glacier not in load_catalog().glaciers:
        if folder.is_dir():
            return folder.resolve()
        if folder.exists() or folder.name != arguments.glacier:
            raise StudyError(f"{folder} is not a folder; name one with results")
    try:
        return _folder_of_run(arguments)
    except StudyError:
        if arguments.workspace or not (folder / CHECKSUMS).exists():
            raise
        return folder.resolve()


def _is_unfinished(folder: Path) -> bool:
    """Check whether a pair, a stack, a region or one of its glaciers lacks its last results."""
    if (folder / CHECKSUMS).exists():
        return is_unfinished(folder)
    if RECIPE in read_run(folder):  # a glacier of a region
        return not (folder / SUMMARY).exists()
    is_region = not _is_run(folder) and bool(_runs_in(folder))
    return is_region and not (folder / TABLE).exists()


def clean(arguments: argparse.Namespace) -> None:
    """Remove a run, or the glaciers of a region, except for the user's files."""
    folder = _folder_of_run(arguments)
    for run in _runs_in(folder):
        with locked(run):  # raises if a study is using it
            remove_datasets(run)
        try:
            kept = clean_run(run)
        except OSError as error:
            raise StudyError(f"{run} could not be removed ({error.strerror or error})") from None
        if kept:
            print(
                f"removed the results in {run}; these files may be yours, and stay: {listed(kept)}"
            )
        else:
            print(f"removed {run}")


def _folder_of_run(arguments: argparse.Namespace) -> Path:
    if arguments.glacier not in load_catalog().glaciers and _runs_in(Path(arguments.glacier)):
        return Path(arguments.glacier).resolve()
    load_catalog().pick("profiles", arguments.profile)
    if arguments.workspace:
        folder = Path(arguments.workspace)
    else:
        folder = default_workspace(arguments.glacier, arguments.profile, arguments.source)
    if not (folder / DESCRIPTION).exists():
        load_catalog().pick("glaciers", arguments.glacier)
    if not _is_run(folder):
        raise StudyError(f"{folder} is not a run folder; nothing was changed")
    return folder


def _runs_in(folder: Path) -> list[Path]:
    if _is_run(folder):
        return [folder]
    if not (folder / PLAN).exists():
        return []
    return sorted(filter(_is_run, folder.iterdir()))


def _is_run(folder: Path) -> bool:
    return (folder / RECORD).exists() or (folder / SPARE).exists()
