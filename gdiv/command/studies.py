"""Commands that plan, run, check or remove the study of a glacier or of a region."""

import argparse
import json
import re
import shlex
from pathlib import Path
from textwrap import fill, shorten

import pandas as pd
import yaml

from gdiv.base.errors import MissingPackageError, StudyError, counted, listed, require_installed
from gdiv.base.escaping import write_csv
from gdiv.base.files import hash_parts, locked, read_text, remove_parts, replacing
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.installation import checkout
from gdiv.catalog import OWN_CATALOG, load_catalog, own_catalog
from gdiv.catalog.glacier import MONTH_DAY
from gdiv.imagery.files.locations import find_companion
from gdiv.imagery.local.folder import read_folder
from gdiv.imagery.local.folder_items import format_fates, format_files, write_items
from gdiv.study.answer import state_answer
from gdiv.study.claims import Claims, read_claims
from gdiv.study.own_glacier import describe_glacier, key_of, write_catalog
from gdiv.study.region.plan import (
    MIN_AREA,
    PAGE,
    PLAN,
    SUMMARY,
    TABLE,
    describe_glaciers,
    list_sheets,
    plan_region,
    select_glaciers,
    summarise_plan,
)
from gdiv.study.runner.execution import read_notebook
from gdiv.study.runner.freshness import hash_content
from gdiv.study.runner.links import adapt_links
from gdiv.study.runner.notebook import is_described
from gdiv.study.runner.plan import format_plan, plan_run
from gdiv.study.runner.request import Request, plan_request
from gdiv.study.runner.run import NOTEBOOKS, run_study
from gdiv.study.stored.cleaning import clean_run
from gdiv.study.stored.cluster import connect, environment, use_cluster
from gdiv.study.stored.outputs import CHECKSUMS, check_outputs, holding, is_unfinished
from gdiv.study.stored.page import FRONT_PAGE
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.results import check_run
from gdiv.study.stored.run_record import (
    DESCRIPTION,
    RECORD,
    SPARE,
    is_earlier,
    read_run,
    remove_datasets,
)
from gdiv.study.stored.workspace import default_workspace, relative
from gdiv.study.summary import WIDTH, list_warnings, summarise_run
from gdiv.velocity.stack import STACK

#: Files and folders of a run that a reader opens, and their content.
CONTENTS = {
    "notebooks/": "the executed study",
    "products/stack/": "the velocity from all scenes at once; open its map.html",
    "products/joint/": "the velocity from the joint RAFT",
    "products/map.html": "the interactive map of the pairs alone",
    "products/annual/": "the velocity of every year",
    "products/": "the velocity as GeoTIFF and Zarr",
    "figures/": "every figure as PNG and SVG",
    "claims.json": "all numbers, with units and meanings",
}
#: File extensions of catalogs, which are run unchanged.
CATALOGS = (".yaml", ".yml")
#: Catalog that is made from the outlines of a region.
REGION_CATALOG = "glaciers.yaml"
#: Month and day.
DAY = re.compile(MONTH_DAY)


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
    elif arguments.outline or arguments.band or arguments.aligned:
        raise StudyError("--outline, --bands and --aligned require --scenes FOLDER")
    elif not arguments.glacier:
        raise StudyError(
            "name a glacier of the catalog (see `gdiv glaciers`), any other, or a folder: "
            "gdiv run --scenes FOLDER --outline FILE; for only a velocity: gdiv glacier NAME"
        )
    else:
        folder = _run(arguments)
    _report(folder, arguments.glacier)


def _run(arguments: argparse.Namespace) -> Path:
    seasons = {name: getattr(arguments, name, None) for name in ("years", "season")}
    return run_study(
        arguments.glacier,
        arguments.profile,
        arguments.source,
        arguments.workspace,
        arguments.only,
        _split_parameters(arguments.parameter)
        | {key: each for key, each in seasons.items() if each},
        arguments.matchers,
        arguments.cluster,
        arguments.store,
        getattr(arguments, "train_on_cpu", False),  # absent from the arguments of older callers
        getattr(arguments, "overwrite", False),
        getattr(arguments, "serial", False),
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
        name = f"{key}-{hash_parts(str(folder))[:6]}"
        arguments.workspace = str(default_workspace(name, arguments.profile, ""))
    catalog = write_catalog(folder, key, entry)
    print(f"\ncatalog entry in {catalog}:\n{catalog.read_text(encoding='utf-8')}")
    command = ["gdiv", "run", key, "--profile", arguments.profile, "--catalog", str(catalog)]
    command += ["--source", arguments.source, "--workspace", arguments.workspace]
    print(f"after editing it, run: {shlex.join(command)}\n")
    return catalog


def _report(folder: Path, glacier: str) -> None:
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
        _list_contents(results, glacier, claims)
    if root := checkout():
        study = _relative_if_below(folder, root)
        where = "" if root == Path.cwd() else f" (in {root})"
        print(f"open the notebooks: make lab STUDY={shlex.quote(study.as_posix())}{where}")
    else:
        print(f"open the notebooks: jupyter lab {shlex.quote(str(results))}")


def _list_contents(results: Path, glacier: str, claims: Claims) -> None:
    if "joint.error" in claims and "product.pairs" not in claims:
        print(f"start with: {results / 'products' / 'map.html'}")
        return
    for name, content in CONTENTS.items():
        if (results / name).exists():
            print(f"  {name:<19}{content}")
    # Notebook 00 summarises the demo; 11 has the stack of any other run, and 06 its pairs.
    own = "11" if "stack.better" in claims and claims["stack.better"]["value"] else "06"
    number = "00" if is_described(glacier, "scenes.synthetic" in claims) else own
    executed = sorted((results / "notebooks").glob("*.ipynb"))
    by_number = {path.name[:2]: path for path in executed}
    print(f"start with: {by_number.get(number) or by_number.get('06', executed[-1])}")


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
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(copy)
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
    plan = plan_run(arguments.glacier, arguments.profile, arguments.source, arguments.matchers)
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
    if any(FORMAT_KEY not in state or any(map(is_earlier, state.values())) for state in states):
        print("note: an earlier release recorded no hashes of some of them, so they were only read")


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
    if "recipe" in read_run(folder):  # a glacier of a region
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


def plan_or_run(arguments: argparse.Namespace) -> None:
    """Plan the glaciers of a file, and run them if requested."""
    if arguments.workers < 1:
        raise StudyError(f"--workers must be at least 1, got {arguments.workers}")
    if own := own_catalog():
        raise StudyError(
            f"a region has its own catalog and cannot be combined with {own.name}; add your "
            f"sources and profiles to the catalog of the region, and pass that file to gdiv region"
        )
    folder = Path(arguments.output).resolve()
    file = _find_glaciers(arguments)
    if arguments.run and not arguments.cluster.startswith("local:"):
        with use_cluster(arguments.cluster):
            connect()  # an unusable cluster ends the command before the glaciers are planned
    is_catalog = file.suffix.lower() in CATALOGS
    catalog = file if is_catalog else folder / REGION_CATALOG
    with holding(folder):  # the plan of a running region must not change
        remove_parts(folder, [PLAN, REGION_CATALOG])
        if not is_catalog:
            _write_catalog(arguments, file, catalog)
        with environment(**{OWN_CATALOG: str(catalog)}):
            load_catalog()  # checks the file and every entry
            keys = list(yaml.safe_load(read_text(catalog)).get("glaciers") or ())
            if not keys:
                raise StudyError(f"{catalog} has no glaciers; add entries under glaciers:")
            if getattr(arguments, "only", "") and is_catalog:
                keys = _select_keys(arguments.only, keys)
            refused = _plan(arguments, folder, keys)
    if not arguments.run:
        print(f"\nplan: {folder / PLAN}; add --run to run it")
        return
    with environment(**{OWN_CATALOG: str(catalog)}):
        _run_glaciers(arguments, folder, keys, refused)


def _select_keys(only: str, keys: list[str]) -> list[str]:
    entries = load_catalog().glaciers
    names = pd.DataFrame([(entries[key].label, key, entries[key].rgi or "") for key in keys], keys)
    return list(names.index[select_glaciers(only, names)])


def _find_glaciers(arguments: argparse.Namespace) -> Path:
    """File of outlines, or catalog, that the arguments name."""
    file = Path(arguments.glaciers).resolve()
    if not file.is_file():
        raise StudyError(
            f"{arguments.glaciers} does not exist; give a file of outlines or a catalog (*.yaml)"
        )
    has_selection = arguments.years or arguments.season or arguments.min_area != MIN_AREA
    if has_selection and file.suffix.lower() in CATALOGS:
        raise StudyError(
            f"--years, --season and --min-area apply only to outlines; edit {file.name} instead"
        )
    return file


def _plan(arguments: argparse.Namespace, folder: Path, keys: list[str]) -> dict[str, str]:
    """Write and print the plan; return the reason why each rejected glacier cannot run, by key."""
    plan = plan_region(keys, arguments.profile, arguments.source, arguments.matcher, folder)
    with Replaced(folder).keeping([PLAN]), replacing(folder / PLAN) as partial:
        write_csv(plan, partial)
    print(plan.drop(columns="reason").to_string(index=False))
    for reason, rejected in plan[plan.reason != ""].groupby("reason"):
        names = shorten(", ".join(rejected.glacier), 80, placeholder=" …")
        print(f"\ncannot run ({len(rejected)}): {names}\n  {reason}")
    # Finished glaciers are kept, even if their scenes cannot be searched now.
    refused = {
        key: reason
        for key, reason in zip(plan.glacier, plan.reason, strict=True)
        if reason and not (folder / key / SUMMARY).exists()
    }
    if len(refused) == len(keys):
        raise StudyError(f"no glacier can run; see {folder / PLAN}")
    print(f"\n{summarise_plan(plan, arguments.core_hour, arguments.gigabyte_month)}")
    if arguments.matcher != STACK:
        print(
            "on real ice, pairs read too slow; prefer --matcher stack, which also writes an atlas"
        )
    return refused


def _write_catalog(arguments: argparse.Namespace, outlines: Path, catalog: Path) -> None:
    """Write a catalog of the glaciers in a file of outlines; keep an existing one."""
    if not arguments.years:
        raise StudyError("give the two seasons to compare: --years 2020 2021")
    if arguments.years[0] >= arguments.years[1]:
        raise StudyError("--years needs the earlier season first, such as --years 2020 2021")
    if arguments.season and not all(map(DAY.fullmatch, arguments.season)):
        raise StudyError("--season needs two days as MM-DD, such as --season 07-15 09-30")
    season = tuple(arguments.season) if arguments.season else None
    first, second = arguments.years
    checksum = hash_content(outlines)[:8]
    made_of = f"{outlines.name} ({checksum}), {first} to {second}, "
    made_of += f"at least {arguments.min_area:g} km²"
    if season:
        made_of += f", {season[0]} to {season[1]}"
    if only := " ".join(getattr(arguments, "only", "").split()):
        made_of += f", only {only}"
    header = f"# Glaciers of {made_of}. Written by gdiv; edit the entries as you like.\n"
    if not catalog.exists():
        entries = describe_glaciers(
            outlines,
            arguments.years,
            catalog.parent / "outlines",
            arguments.min_area,
            season,
            only,
            arguments.matcher == STACK,
        )
        described = {FORMAT_KEY: FORMAT, "glaciers": entries}
        content = yaml.safe_dump(described, sort_keys=False, allow_unicode=True)
        with replacing(catalog) as partial:
            partial.write_text(header + content, encoding="utf-8")
    elif not read_text(catalog).startswith(header):
        raise StudyError(
            f"{catalog} was made with other options ({read_text(catalog).splitlines()[0]}); use "
            f"another folder, or remove the catalog"
        )
    print(f"catalog: {catalog}")


def _run_glaciers(
    arguments: argparse.Namespace, folder: Path, keys: list[str], refused: dict[str, str]
) -> None:
    # Imported here, so that other commands start fast and write no caches before a run has its own
    # home folder.
    from gdiv.study.region.running import run_region

    with use_cluster(arguments.cluster):
        table = run_region(
            folder,
            keys,
            arguments.profile,
            arguments.source,
            arguments.matcher,
            arguments.workers,
            refused,
            arguments.store,
        )
    failed = table[table.status == "failed"]
    if len(failed) == len(table):
        raise StudyError(f"every glacier failed; see {folder / TABLE}")
    print(f"\n{len(table) - len(failed)} of {counted(len(table), 'glacier')} done")
    for row in failed.itertuples():
        print(f"  failed: {row.glacier}: {shorten(str(row.reason), 200)}")
    print(f"results: {folder}: summary.csv, map.gpkg, map.png, collection.json")
    if sheets := list_sheets(folder):
        print(f"mosaic: {', '.join(map(str, sheets))}\nstart with: {sheets[0] / PAGE}")
