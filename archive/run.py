"""Run the study and `gdiv glacier` against a real STAC server on loopback, and check the results.

`make archive` runs this script. It serves the Sentinel-2 scenes of the Rhone Glacier. The run in
`runs/archive` is replaced, so that all of its requests are counted.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pandas as pd
import yaml
from by_name import check_by_name, check_traffic, compare_at_stakes, solve_folder
from scenes import Item, describe_collection, write_outline, write_real_scenes
from servers import Archive, print_traffic, run_servers

import gdiv
from gdiv.base.errors import FixableError
from gdiv.base.installation import environment
from gdiv.catalog import Glacier
from gdiv.checks.data_sets import RHONE_GPS, fetch_set, fetch_stack
from gdiv.checks.swiss_data import CREDIT, GPS_CREDIT
from gdiv.study.study import Study

WORKSPACE = Path(__file__).resolve().parent.parent / "runs" / "archive"
#: Keys of the catalog.
GLACIER, SOURCE = "rhone", "earth-search-l1c"
#: In the file of an executed notebook: a table without rows, or a warning that is not gdiv's.
BLEMISH = re.compile(r'<tbody>[\\n",\s]*</tbody>|RuntimeWarning|TqdmWarning')


def fill_archive(archive: Archive, glacier: Glacier, scenes: Path) -> list[Item]:
    """Load scenes and outline into the archive, put the stakes into the run; return the items."""
    items = write_real_scenes(scenes, glacier, archive.www, archive.files_url)
    write_outline(scenes / "outline.geojson", glacier, archive.www / "rgi")
    name = gdiv.load_catalog().sources[SOURCE].collection
    served = [item | {"collection": name} for item in items]
    archive.load(describe_collection(name, glacier), served)

    stakes = pd.read_csv(fetch_set(RHONE_GPS)).assign(crs=glacier.epsg)
    stakes.to_csv(WORKSPACE / "stakes.csv", index=False)
    (WORKSPACE / "NOTE.md").write_text(f"{CREDIT}\n{GPS_CREDIT}", "utf-8")
    return items


def check_loading(study: Study, served: int) -> dict[str, bool]:
    """Check what notebooks 01 and 02 have read from the servers."""
    scenes = study.open("scenes")
    used = (scenes.verdict == "use").sum()
    has_pixels = study.open("cube").reflectance.notnull().any(["y", "x"])
    notebooks = (path.read_text("utf-8") for path in study.folder.glob("notebooks/*.ipynb"))
    is_clean = not any(map(BLEMISH.search, notebooks))
    return {
        "no notebook shows an empty table or the warning of a library": is_clean,
        f"all {served} scenes were found, and some are dropped": used < len(scenes) == served,
        "the cube has the pixels of the others": int(has_pixels.sum()) == used,
        "the scenes are not marked as synthetic": not study.synthetic,
    }


def check_result(study: Study) -> dict[str, bool]:
    """Check that the run is complete, and that the stack beats zero motion."""
    errors = study.open("scores").set_index("method").at_stakes
    years = {period[-1] for period in study.glacier.years.periods}
    has_vector = gdiv.annual_velocity(study.open("stack")).v.notnull().any(["y", "x"])
    mapped = set(has_vector.year[has_vector.values].values.tolist())
    return {
        "the study has its page": (study.folder / "index.html").exists(),
        f"the stack has a velocity for {', '.join(map(str, sorted(years)))}": years <= mapped,
        "every map has a score at GPS": bool(errors.notna().all()),
        "the stack has less than half the error of zero motion": errors["stack"] < errors.zero / 2,
    }


def check_study(archive: Archive, served: int, arguments: argparse.Namespace) -> dict[str, bool]:
    """Run the study by its command, print its traffic, and check it."""
    catalog = WORKSPACE / "catalog.yaml"
    services = {"outlines": [f"{archive.files_url}/rgi/"]}
    catalog.write_text(yaml.safe_dump({"services": services}), "utf-8")
    source = f"{SOURCE}@{archive.stac_url}"
    command = [sys.executable, "-m", "gdiv"]
    shared = [GLACIER, "--profile", arguments.profile, "--source", source]
    options = [*shared, "-o", str(WORKSPACE), *["--only", "01,02"] * arguments.loading]
    print(f"{served} scenes at {archive.stac_url}\ngdiv run {' '.join(options)}", flush=True)

    # The files of this archive must enter neither the user's cache nor that of `gdiv glacier`.
    with environment(GDIV_CATALOG=str(catalog), XDG_CACHE_HOME=str(archive.folder / "study")):
        plan = subprocess.check_output([*command, "search", *shared], text=True)
        archive.take_traffic()
        if subprocess.run([*command, "run", *options]).returncode:
            return {"the study has run": False}
        traffic = archive.take_traffic()
        study = gdiv.open_study(GLACIER, arguments.profile, source, WORKSPACE)
        checks = check_traffic("the study", plan, traffic) | check_loading(study, served)
        if not arguments.loading:
            checks |= check_result(study)
    print_traffic("the study", traffic)
    return checks


def run_against(archive: Archive, scenes: Path, arguments: argparse.Namespace) -> bool:
    """Fill the archive, run the study and the glacier by its name, and print the checks."""
    glacier = gdiv.load_catalog().glaciers[GLACIER]
    items = fill_archive(archive, glacier, scenes)
    with ThreadPoolExecutor() as pool:
        reference = pool.submit(solve_folder, scenes, WORKSPACE)
        checks = {} if arguments.no_study else check_study(archive, len(items), arguments)
        checks |= check_by_name(archive, glacier, items, scenes, WORKSPACE)
    reference.result()
    checks |= compare_at_stakes(WORKSPACE)
    print("checks:")
    for statement, holds in checks.items():
        print(f"  {'ok    ' if holds else 'FAILED'} {statement}")
    return all(checks.values())


def main() -> int:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="conda environment of archive/environment.yml")
    parser.add_argument("--profile", default="demo", help="smoke is the short form")
    parser.add_argument("--no-study", action="store_true", help="run only gdiv glacier")
    parser.add_argument("--loading", action="store_true", help="run only notebooks 01 and 02")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    os.environ["no_proxy"] = ",".join(filter(None, [os.environ.get("no_proxy"), "127.0.0.1"]))
    try:
        gdiv.load_catalog().pick("profiles", arguments.profile)
        scenes = fetch_stack(GLACIER)
        shutil.rmtree(WORKSPACE, ignore_errors=True)
        WORKSPACE.mkdir(parents=True)
        print("starting PostgreSQL, stac-fastapi-pgstac and nginx on loopback", flush=True)
        with (
            tempfile.TemporaryDirectory() as folder,
            run_servers(arguments.programs.resolve(), Path(folder)) as archive,
        ):
            passed = run_against(archive, scenes, arguments)
    except FixableError as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    print("the servers are stopped")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
