"""Command for many glaciers: plan a region, and run it."""

import argparse
import re
from pathlib import Path
from textwrap import shorten

import yaml

from gdiv.catalog import OWN_CATALOG, load_catalog, own_catalog
from gdiv.escaping import write_csv
from gdiv.files import read_text
from gdiv.formats import FORMAT, FORMAT_KEY
from gdiv.region.glaciers import MIN_AREA, describe_glaciers
from gdiv.region.plan import PLAN, plan_region, summarise_plan
from gdiv.study.cluster import connect, use_cluster
from gdiv.study.dependencies import hash_content
from gdiv.study.execution import environment
from gdiv.study.workspace import StudyError
from gdiv.wording import counted

__all__ = ["plan_or_run"]

#: File extensions of catalogs, which are run unchanged.
CATALOGS = (".yaml", ".yml")
#: Month and day.
DAY = re.compile(r"(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])")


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
    catalog = _find_catalog(arguments, folder)
    if arguments.run and not arguments.cluster.startswith("local:"):
        with use_cluster(arguments.cluster):
            connect()  # an unusable cluster ends the command before the glaciers are planned
    with environment(**{OWN_CATALOG: str(catalog)}):
        keys = _keys(catalog)
        refused = _plan(arguments, folder, keys)
        if arguments.run:
            _run(arguments, folder, keys, refused)
        else:
            print(f"\nplan: {folder / PLAN}; add --run to run it")


def _find_catalog(arguments: argparse.Namespace, folder: Path) -> Path:
    """Catalog of the region: the file of the arguments, or one made from its outlines."""
    file = Path(arguments.glaciers).resolve()
    if not file.is_file():
        raise StudyError(
            f"{arguments.glaciers} does not exist; give a file of outlines or a catalog (*.yaml)"
        )
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise StudyError(f"cannot write to {folder} ({error.strerror or error})") from None
    if file.suffix.lower() not in CATALOGS:
        return _write_catalog(arguments, file, folder)
    if arguments.years or arguments.season or arguments.min_area != MIN_AREA:
        raise StudyError(
            f"--years, --season and --min-area apply only to outlines; edit {file.name} instead"
        )
    return file


def _plan(arguments: argparse.Namespace, folder: Path, keys: list[str]) -> dict[str, str]:
    """Write and print the plan; return the reason why each rejected glacier cannot run, by key."""
    # Imported here, so that other commands start fast and write no caches before a run has its own
    # home folder.
    from gdiv.region.one_glacier import SUMMARY

    plan = plan_region(keys, arguments.profile, arguments.source, arguments.matcher)
    write_csv(plan, folder / PLAN)
    print(plan.drop(columns=["label", "reason"]).to_string(index=False))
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
    return refused


def _write_catalog(arguments: argparse.Namespace, outlines: Path, folder: Path) -> Path:
    """Write a catalog of the glaciers in a file of outlines; keep an existing one."""
    if not arguments.years:
        raise StudyError("give the two seasons to compare: --years 2020 2021")
    if arguments.years[0] >= arguments.years[1]:
        raise StudyError("--years needs the earlier season first, such as --years 2020 2021")
    if arguments.season and not all(map(DAY.fullmatch, arguments.season)):
        raise StudyError("--season needs two days as MM-DD, such as --season 07-15 09-30")
    catalog = folder / "glaciers.yaml"
    season = tuple(arguments.season) if arguments.season else None
    first, second = arguments.years
    checksum = hash_content(outlines)[:8]
    made_of = f"{outlines.name} ({checksum}), {first} to {second}, "
    made_of += f"at least {arguments.min_area:g} km²"
    if season:
        made_of += f", {season[0]} to {season[1]}"
    header = f"# Glaciers of {made_of}. Written by gdiv; edit the entries as you like.\n"
    if not catalog.exists():
        entries = describe_glaciers(
            outlines, arguments.years, folder / "outlines", arguments.min_area, season
        )
        described = {FORMAT_KEY: FORMAT, "glaciers": entries}
        content = yaml.safe_dump(described, sort_keys=False, allow_unicode=True)
        catalog.write_text(header + content, encoding="utf-8")
    elif not read_text(catalog).startswith(header):
        raise StudyError(
            f"{catalog} was made with other options ({read_text(catalog).splitlines()[0]}); use "
            f"another folder, or remove the catalog"
        )
    print(f"catalog: {catalog}")
    return catalog


def _keys(catalog: Path) -> list[str]:
    """Keys of the glaciers of a catalog."""
    load_catalog()  # checks the file and every entry
    glaciers = yaml.safe_load(read_text(catalog)).get("glaciers")
    if not glaciers:
        raise StudyError(f"{catalog} has no glaciers; add entries under glaciers:")
    return list(glaciers)


def _run(
    arguments: argparse.Namespace, folder: Path, keys: list[str], refused: dict[str, str]
) -> None:
    """Run the glaciers and print the location of the results."""
    from gdiv.region.running import run_region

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
        raise StudyError(f"every glacier failed; see {folder / 'summary.csv'}")
    print(f"\n{len(table) - len(failed)} of {counted(len(table), 'glacier')} done")
    for row in failed.itertuples():
        print(f"  failed: {row.glacier}: {shorten(str(row.reason), 200)}")
    print(f"results: {folder}: summary.csv, map.gpkg, map.png, collection.json")
