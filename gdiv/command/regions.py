"""The command that plans and runs the glaciers of a region."""

import argparse
import re
from pathlib import Path
from textwrap import shorten

import pandas as pd
import yaml

from gdiv.base.cluster import connect, use_cluster
from gdiv.base.errors import StudyError, counted
from gdiv.base.escaping import write_csv
from gdiv.base.files import read_text
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.installation import environment
from gdiv.base.safe_writing import remove_parts, replacing
from gdiv.catalog import MONTH_DAY, OWN_CATALOG, load_catalog, own_catalog
from gdiv.jobs.output_folder import holding
from gdiv.jobs.replaced import Replaced
from gdiv.region.plan import (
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
from gdiv.study.runner.freshness import hash_content

#: File extensions of catalogs, which are run unchanged.
CATALOGS = (".yaml", ".yml")
#: Catalog that is made from the outlines of a region.
REGION_CATALOG = "glaciers.yaml"
#: Month and day.
DAY = re.compile(MONTH_DAY)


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
            if arguments.only and is_catalog:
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
    plan = plan_region(keys, arguments.profile, arguments.source, folder)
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
    return refused


def _write_catalog(arguments: argparse.Namespace, outlines: Path, catalog: Path) -> None:
    """Write a catalog of the glaciers in a file of outlines; keep an existing one."""
    if not arguments.years:
        raise StudyError("give the first and last season: --years 2020 2021")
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
    if only := " ".join(arguments.only.split()):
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
    from gdiv.region.running import run_region

    with use_cluster(arguments.cluster):
        table = run_region(
            folder,
            keys,
            arguments.profile,
            arguments.source,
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
