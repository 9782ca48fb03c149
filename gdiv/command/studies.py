"""Commands of a study: run, search, check or remove it."""

import argparse
import hashlib
import shlex
import shutil
from pathlib import Path

from gdiv.catalog import OWN_CATALOG, load_catalog, own_catalog
from gdiv.formats import FORMAT_KEY
from gdiv.imagery.folder import read_folder
from gdiv.imagery.folder_items import write_items
from gdiv.imagery.folder_table import format_fates, format_files
from gdiv.installation import checkout
from gdiv.region.plan import PLAN
from gdiv.study.announcement import is_described
from gdiv.study.claims import read_claims
from gdiv.study.dry_run import format_plan, plan_run
from gdiv.study.execution import environment
from gdiv.study.integrity import check_run
from gdiv.study.outputs import CHECKSUMS, check_outputs
from gdiv.study.own_glacier import describe_glacier, key_of, write_catalog
from gdiv.study.run import run_study
from gdiv.study.run_record import RECORD, SPARE, is_earlier, read_run
from gdiv.study.storage import remove_datasets
from gdiv.study.summary import summarise_run
from gdiv.study.workspace import StudyError, default_workspace, locked, relative

__all__ = ["check", "clean", "run_named", "search_scenes"]

#: Files and folders of a run that a reader opens, and their content.
CONTENTS = {
    "notebooks/": "the executed study",
    "products/map.html": "the interactive map; open it in a browser",
    "products/stack/": "the velocity from all scenes at once",
    "products/annual/": "the velocity of every year",
    "products/": "the velocity as GeoTIFF and Zarr",
    "figures/": "every figure as PNG and SVG",
    "claims.json": "all numbers, with units and meanings",
}


def run_named(arguments: argparse.Namespace) -> None:
    """Run a study, and print its main results and their location."""
    if arguments.scenes:
        own = own_catalog()
        if own is not None:
            raise StudyError(
                f"--scenes writes its own catalog; omit {own}, or name one of its glaciers and "
                f"--source FOLDER/items.json"
            )
        with environment(**{OWN_CATALOG: str(_prepare_own_scenes(arguments))}):
            folder = _run(arguments)
    elif arguments.outline or arguments.band or arguments.aligned:
        raise StudyError("--outline, --band and --aligned require --scenes FOLDER")
    elif not arguments.glacier:
        raise StudyError(
            "name a glacier of the catalog (see `gdiv glaciers`), or a folder of scenes: "
            "gdiv run --scenes FOLDER --outline FILE"
        )
    else:
        folder = _run(arguments)
    _report(folder, arguments.glacier)


def _run(arguments: argparse.Namespace) -> Path:
    """Run the study that the arguments name."""
    return run_study(
        arguments.glacier,
        arguments.profile,
        arguments.source,
        arguments.workspace,
        arguments.only,
        _split_parameters(arguments.parameter),
        arguments.matchers,
        arguments.cluster,
        arguments.store,
        getattr(arguments, "train_on_cpu", False),  # absent from the arguments of older callers
        getattr(arguments, "overwrite", False),
    )


def _prepare_own_scenes(arguments: argparse.Namespace) -> Path:
    """Write items and a catalog for a folder of scenes, and set the arguments that name them."""
    if arguments.glacier or arguments.source:
        raise StudyError("--scenes replaces GLACIER and --source; omit both")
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
    scenes, fates = read_folder(folder, arguments.band)
    print(format_files(scenes), format_fates(folder, fates), sep="\n")
    key = key_of(folder.name)
    if key in load_catalog().glaciers:
        key += "-own"
    entry = describe_glacier(scenes, outline, folder.name, arguments.speed)
    entry["outline"] = relative(outline, folder)
    arguments.glacier = key
    arguments.source = str(write_items(folder, scenes, arguments.aligned))
    if not arguments.workspace:
        name = f"{key}-{hashlib.sha256(str(folder).encode()).hexdigest()[:6]}"
        arguments.workspace = str(default_workspace(name, arguments.profile, ""))
    catalog = write_catalog(folder, key, entry)
    print(f"\ncatalog entry in {catalog}:\n{catalog.read_text(encoding='utf-8')}")
    command = ["gdiv", "run", key, "--profile", arguments.profile, "--catalog", str(catalog)]
    command += ["--source", arguments.source, "--workspace", arguments.workspace]
    print(f"after editing it, run: {shlex.join(command)}\n")
    return catalog


def _report(folder: Path, glacier: str) -> None:
    """Print the main results of a run and where to find the others."""
    claims = read_claims(folder)
    if summary := summarise_run(claims):
        print(f"\n{summary}")
    results = _relative_if_below(folder)
    print(f"\nresults: {results}")
    for name, content in CONTENTS.items():
        if (results / name).exists():
            print(f"  {name:<19}{content}")
    # Notebook 00 summarises the demo; 06 has the velocity of any other run.
    number = "00" if is_described(glacier, "scenes.synthetic" in claims) else "06"
    executed = sorted((results / "notebooks").glob("*.ipynb"))
    first = next((path for path in executed if path.name.startswith(number)), executed[-1])
    print(f"start with: {first}")
    if root := checkout():
        study = folder.relative_to(root) if folder.is_relative_to(root) else folder
        where = "" if root == Path.cwd() else f" (in {root})"
        print(f"open the notebooks: make lab STUDY={shlex.quote(study.as_posix())}{where}")


def _split_parameters(texts: list[str]) -> dict[str, str]:
    """Split NAME=VALUE into parameters of notebooks."""
    parameters = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not name or not equals:
            raise StudyError(f"-p {text} must have the form NAME=VALUE")
        parameters[name] = value
    return parameters


def _relative_if_below(folder: Path) -> Path:
    """Make a folder relative to the current one if it is inside it."""
    here = Path.cwd()
    return folder.relative_to(here) if folder.is_relative_to(here) else folder


def search_scenes(arguments: argparse.Namespace) -> None:
    """Print the scenes and pairs that a run would use, without writing anything."""
    plan = plan_run(arguments.glacier, arguments.profile, arguments.source, arguments.matchers)
    print(format_plan(plan))


def check(arguments: argparse.Namespace) -> None:
    """Check the stored results of a run, a region or a pair.

    Raises
    ------
    StudyError
        If a result is damaged; the message lists all.
    """
    folder = Path(arguments.glacier).resolve()
    if arguments.glacier in load_catalog().glaciers or not (folder / CHECKSUMS).exists():
        folder = _folder_of_run(arguments)
    found = check_outputs(folder)
    for run in _runs_in(folder):
        label = "" if run == folder else f"{run.name}/"
        found |= {f"{label}{name}": fault for name, fault in check_run(run).items()}
    if not found:
        raise StudyError(f"{folder} has no record of its results; run it with gdiv run")
    faults = [f"{name}: {fault}" for name, fault in found.items() if fault]
    if faults:
        listed = "\n  ".join(faults)
        raise StudyError(
            f"{len(faults)} of {len(found)} results in {folder} are damaged; repeat the command "
            f"that made them, which keeps whatever it replaces:\n  {listed}"
        )
    print(f"{len(found)} results in {folder} are undamaged")
    if any(_is_of_earlier_format(run) for run in _runs_in(folder)):
        print("note: an earlier release recorded no hashes of some of them, so they were only read")


def _is_of_earlier_format(run: Path) -> bool:
    """Check whether format 0 or 1 has written a part of a run."""
    state = read_run(run)
    return FORMAT_KEY not in state or any(map(is_earlier, state.values()))


def clean(arguments: argparse.Namespace) -> None:
    """Remove the folder of a run, or those of the glaciers of a region."""
    folder = _folder_of_run(arguments)
    for run in _runs_in(folder):
        with locked(run):  # raises if a study is using it
            remove_datasets(run)
        try:
            shutil.rmtree(run)
        except OSError as error:
            raise StudyError(f"{run} could not be removed ({error.strerror or error})") from None
        print(f"removed {run}")


def _folder_of_run(arguments: argparse.Namespace) -> Path:
    """Return the existing run folder that the arguments select."""
    if arguments.glacier not in load_catalog().glaciers and _runs_in(Path(arguments.glacier)):
        return Path(arguments.glacier).resolve()
    load_catalog().pick("glaciers", arguments.glacier)
    load_catalog().pick("profiles", arguments.profile)
    if arguments.workspace:
        folder = Path(arguments.workspace)
    else:
        folder = default_workspace(arguments.glacier, arguments.profile, arguments.source)
    if not _is_run(folder):
        raise StudyError(f"{folder} is not a run folder; nothing was changed")
    return folder


def _runs_in(folder: Path) -> list[Path]:
    """The folder itself if it is a run folder, or the run folders of a region's glaciers."""
    if _is_run(folder):
        return [folder]
    if not (folder / PLAN).exists():
        return []
    return sorted(filter(_is_run, folder.iterdir()))


def _is_run(folder: Path) -> bool:
    """Check whether a folder has the record of a run."""
    return (folder / RECORD).exists() or (folder / SPARE).exists()
