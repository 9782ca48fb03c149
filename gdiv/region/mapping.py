"""From a file of glaciers to the catalog, the plan and the results of their region."""

from collections.abc import Sequence
from pathlib import Path
from textwrap import shorten

import pandas as pd
import yaml

from gdiv.base.cluster import connect, use_cluster
from gdiv.base.errors import StudyError, counted
from gdiv.base.escaping import write_csv
from gdiv.base.files import read_text
from gdiv.base.hashes import measure
from gdiv.base.installation import OWN_CATALOG, environment
from gdiv.base.safe_writing import remove_parts, replacing
from gdiv.catalog import load_catalog, own_catalog
from gdiv.jobs.output_folder import holding
from gdiv.jobs.replaced import Replaced
from gdiv.region.entries import MIN_AREA, Selection, select_glaciers, write_catalog
from gdiv.region.folders import PAGE, PLAN, SUMMARY, TABLE, list_sheets
from gdiv.region.plan import plan_region, summarise_plan

#: File extensions of catalogs, which are run unchanged.
CATALOGS = (".yaml", ".yml")
#: Catalog that is made from the outlines of a region.
REGION_CATALOG = "glaciers.yaml"


def map_region(
    file: Path,
    output: str,
    *,
    years: Sequence[int] | None,
    season: Sequence[str] | None,
    min_area: float,
    only: str,
    profile: str,
    source: str,
    core_hour: float,
    gigabyte_month: float,
    run: bool,
    workers: int,
    cluster: str,
    store: str,
) -> None:
    """Plan the glaciers of a file of outlines or of a catalog, and `run` them if requested."""
    # 1. Refuse what cannot work before the glaciers are planned.
    is_catalog = file.suffix.lower() in CATALOGS
    if workers < 1:
        raise StudyError(f"--workers must be at least 1, got {workers}")
    if own := own_catalog():
        raise StudyError(
            f"a region has its own catalog and cannot be combined with {own.name}; add your "
            f"sources and profiles to the catalog of the region, and pass that file to gdiv region"
        )
    if not file.is_file():
        raise StudyError(f"{file} does not exist; give a file of outlines or a catalog (*.yaml)")
    if is_catalog and (years or season or min_area != MIN_AREA):
        raise StudyError(
            f"--years, --season and --min-area apply only to outlines; edit {file.name} instead"
        )
    if run and not cluster.startswith("local:"):
        with use_cluster(cluster):
            connect()

    # 2. Write the catalog and the plan. Those of a running region must not change.
    file, folder = file.resolve(), Path(output).resolve()
    catalog = file if is_catalog else folder / REGION_CATALOG
    with holding(folder):
        remove_parts(folder, [PLAN, REGION_CATALOG])
        if not is_catalog:
            write_catalog(file, catalog, Selection(years or (), season, min_area, only))
        with environment(**{OWN_CATALOG: str(catalog)}):
            keys = _list_keys(catalog, only if is_catalog else "")
            plan = plan_region(keys, profile, source, folder)
        refused = _show_plan(plan, folder)
    print(f"\n{summarise_plan(plan, core_hour, gigabyte_month)}")
    if not run:
        print(f"\nplan: {folder / PLAN}; add --run to run it")
        return

    # 3. Run it.
    from gdiv.region.running import run_region  # loads the solver and Matplotlib

    with environment(**{OWN_CATALOG: str(catalog)}), use_cluster(cluster):
        _show_results(run_region(folder, keys, profile, source, workers, refused, store), folder)


def _list_keys(catalog: Path, only: str) -> list[str]:
    entries = load_catalog().glaciers  # checks the file and every entry
    keys = list(yaml.safe_load(read_text(catalog)).get("glaciers") or ())
    if not keys:
        raise StudyError(f"{catalog} has no glaciers; add entries under glaciers:")
    names = pd.DataFrame([(entries[key].label, key, entries[key].rgi or "") for key in keys], keys)
    return list(names.index[select_glaciers(only, names)]) if only else keys


def _show_plan(plan: pd.DataFrame, folder: Path) -> dict[str, str]:
    """Write and print the plan; return the reason why each rejected glacier cannot run, by key."""
    with replacing(folder / PLAN) as partial:
        write_csv(plan, partial)
        if measure(partial) != measure(folder / PLAN):  # the user may have added to it
            Replaced(folder).set_aside([PLAN])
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
    if len(refused) == len(plan):
        raise StudyError(f"no glacier can run; see {folder / PLAN}")
    return refused


def _show_results(table: pd.DataFrame, folder: Path) -> None:
    failed = table[table.status == "failed"]
    if len(failed) == len(table):
        raise StudyError(f"every glacier failed; see {folder / TABLE}")
    print(f"\n{len(table) - len(failed)} of {counted(len(table), 'glacier')} done")
    for row in failed.itertuples():
        print(f"  failed: {row.glacier}: {shorten(str(row.reason), 200)}")
    print(f"results: {folder}: summary.csv, map.gpkg, map.png, collection.json")
    if sheets := list_sheets(folder):
        print(f"mosaic: {', '.join(map(str, sheets))}\nstart with: {sheets[0] / PAGE}")
