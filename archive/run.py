"""Run the study and `gdiv glacier` against a real STAC server on loopback, and check the results.

`make archive` runs this script. It serves the Sentinel-2 scenes of the Rhone Glacier and compares
the velocity with GPS. If these scenes are absent, it serves the synthetic glacier.
The run in `runs/archive` is replaced, so that all of its requests are counted. `--resume`
keeps it instead, and only runs the notebooks that are out of date, without the checks.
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
from urllib.parse import urlsplit

import pandas as pd
import yaml
from by_name import check_by_name, compare_at_stakes, solve_folder
from scenes import Item, describe_collection, write_outline, write_real_scenes, write_twin_scenes
from servers import Archive, Traffic, print_traffic, run_servers

from gdiv import annual_velocity, load_catalog, open_study
from gdiv.base.errors import FixableError
from gdiv.base.files import read_record
from gdiv.base.installation import environment
from gdiv.base.safe_writing import write_json
from gdiv.catalog import Glacier
from gdiv.checks.data_sets import RHONE_GPS, STACKS, fetch_together, find_set
from gdiv.checks.originals import DataError
from gdiv.checks.swiss_references import GPS_CREDIT
from gdiv.checks.swiss_scenes import CREDIT
from gdiv.study.claims import read_claims
from gdiv.study.published import CHAIN, JOINT_MAPS
from gdiv.study.runner.plan import plan_run
from gdiv.study.study import Study

ROOT = Path(__file__).resolve().parent.parent
WORKSPACE = ROOT / "runs" / "archive"
#: Ports of the run. Its results name the addresses of the servers, so it resumes only with these.
PORTS = WORKSPACE / "ports.json"
#: Glacier and source of the catalog, for the real scenes and for the twin.
REAL = ("rhone", "earth-search-l1c")
TWIN = ("synthetic", "earth-search")
#: Tolerated error of the bytes that `gdiv search` estimates, as a fraction.
ESTIMATE_TOLERANCE = 0.3
#: Largest misfit of the stack at the stakes of the twin, m/yr.
TWIN_MISFIT = 6
#: In the file of an executed notebook: a table without rows, or a warning that is not gdiv's.
BLEMISH = re.compile(r'<tbody>[\\n",\s]*</tbody>|RuntimeWarning|TqdmWarning')
#: Settings that a reduced run takes from the profile `smoke`. Its method and tiles are unchanged.
SIZES = ("usable_scenes", "max_pairs")
#: Training of a reduced run. A step of the full RAFT and its validation take a CPU half a minute.
TRAINING = {"train_steps": 2, "batch": 1}


def served_glacier(key: str) -> Glacier:
    """Take a glacier of the catalog; the synthetic one gets a place in Rhone's file of outlines."""
    glaciers = load_catalog().glaciers
    invented = {"rgi": "RGI60-11.99999", "outline": glaciers[REAL[0]].outline}
    return glaciers[key].model_copy(update=invented if key == TWIN[0] else {})


def write_catalog(archive: Archive, profile: str, reduced: bool) -> Path:
    """Write the catalog of the run: the address of the outlines, and the profile if reduced."""
    entries: dict[str, object] = {"services": {"outlines": [f"{archive.files_url}/rgi/"]}}
    entries["glaciers"] = {TWIN[0]: served_glacier(TWIN[0]).model_dump(mode="json")}
    if reduced:
        profiles = load_catalog().profiles
        settings = profiles[profile].model_dump(mode="json", exclude_unset=True)
        sizes = profiles["smoke"].model_dump(mode="json", include=set(SIZES))
        entries["profiles"] = {profile: settings | sizes | TRAINING}
    path = WORKSPACE / "catalog.yaml"
    path.write_text(yaml.safe_dump(entries), "utf-8")
    return path


def fill_archive(archive: Archive, swiss: Path | None, profile: str) -> list[Item]:
    """Load scenes and outline into the archive, put the stakes into the run; return the items."""
    catalog = load_catalog()
    key, source = REAL if swiss else TWIN
    glacier = served_glacier(key)
    if swiss:
        items = write_real_scenes(swiss / key, glacier, archive.www, archive.files_url)
        outline = swiss / key / "outline.geojson"
        stakes = pd.read_csv(swiss / "rhone-gps.csv").assign(crs=glacier.epsg)
        stakes.to_csv(WORKSPACE / "stakes.csv", index=False)
        (WORKSPACE / "NOTE.md").write_text(f"{CREDIT}\n{GPS_CREDIT}", "utf-8")
    else:
        chosen = catalog.pick("profiles", profile)
        items = write_twin_scenes(glacier, chosen, archive.www, archive.files_url)
        outline = archive.www / "outline.geojson"
        shutil.copy(archive.www / "stakes.geojson", WORKSPACE)
    write_outline(outline, glacier, archive.www / "rgi")
    name = catalog.sources[source].collection
    archive.load(
        describe_collection(name, glacier), [item | {"collection": name} for item in items]
    )
    return items


def check_loading(
    study: Study, served: int, traffic: dict[str, Traffic], estimate: float
) -> dict[str, bool]:
    """Check what notebooks 01 and 02 have read from the servers."""
    claims = {key: claim["value"] for key, claim in read_claims(study.folder).items()}
    has_pixels = study.open("cube").reflectance.notnull().any(["y", "x"])
    read = traffic["images"].bytes
    return {
        "no notebook shows an empty table or the warning of a library": not any(
            BLEMISH.search(path.read_text("utf-8"))
            for path in (study.folder / "notebooks").glob("*.ipynb")
        ),
        f"all {served} scenes were found, and some are dropped": (
            claims["scenes.used"] < claims["scenes.found"] == served
        ),
        "the cube has the pixels of the others": int(has_pixels.sum()) == claims["scenes.used"],
        "the scenes are marked as synthetic only if they are": (
            study.synthetic == (study.key == TWIN[0])
        ),
        "no request failed": not any(each.failed for each in traffic.values()),
        f"gdiv search estimated {estimate / 1e6:.1f} MB of images, within 30 %": (
            abs(estimate - read) <= ESTIMATE_TOLERANCE * read
        ),
    }


def check_result(study: Study) -> dict[str, bool]:
    """Check that the run is complete and reports its errors; accuracy on real ice is not judged."""
    claims = {key: claim["value"] for key, claim in read_claims(study.folder).items()}
    record = read_record(study.folder / "run.json")
    notebooks = [path.name[:2] for path in (ROOT / "notebooks").glob("*.ipynb")]
    years = [period[-1] for period in study.glacier.years.periods]
    has_vector = annual_velocity(study.open("stack")).v.notnull().any(["y", "x"])
    surveys = int(study.stakes().year.isin(has_vector.year.values).sum())
    checks = {
        f"all {len(notebooks)} notebooks have run": set(notebooks) <= set(record),
        f"the stack has a velocity for {', '.join(map(str, years))}": (
            set(years) <= set(has_vector.year[has_vector.values].values.tolist())
        ),
        f"all {surveys} surveys of stakes count": claims["stakes.stack.surveys"] == surveys,
        "the solver and the network of both recipes each have a mosaic": all(
            bool(study.open(name).vx.notnull().any())
            for name in (*(f"mosaic-{each}" for each in CHAIN), *JOINT_MAPS.values())
        ),
    }
    if study.synthetic:
        close = claims["stakes.stack.misfit"] < TWIN_MISFIT
        checks[f"the stack is within {TWIN_MISFIT} m/yr of the twin's stakes"] = close
    return checks


def check_study(
    archive: Archive, swiss: Path | None, served: int, arguments: argparse.Namespace
) -> dict[str, bool]:
    """Run the study by its command, print its traffic, and check it."""
    profile = arguments.profile
    catalog = write_catalog(archive, profile, arguments.reduced)
    key, name = REAL if swiss else TWIN
    source = f"{name}@{archive.stac_url}"
    options = ["--profile", profile, "--source", source, "--workspace", str(WORKSPACE)]
    options += ["--catalog", str(catalog)]
    options += ["--only", "01,02"] if arguments.loading else []
    print(f"{served} scenes at {archive.stac_url}\ngdiv run {key} {' '.join(options)}", flush=True)
    # The files of this archive must enter neither the user's cache nor that of `gdiv glacier`.
    with environment(GDIV_CATALOG=str(catalog), XDG_CACHE_HOME=str(archive.folder / "study")):
        estimate = plan_run(key, profile, source).bytes_read  # before the cache is filled
        archive.take_traffic()
        if subprocess.run([sys.executable, "-m", "gdiv", "run", key, *options]).returncode:
            return {"the study has run": False}
        if arguments.resume:
            return {"the study has run": True}
        traffic = archive.take_traffic()
        study = open_study(key, profile, source, WORKSPACE)
        checks = check_loading(study, served, traffic, estimate)
        if not arguments.loading:
            checks |= check_result(study)
        # The results can then be opened without the servers.
        study.outline().to_crs(4326).to_file(WORKSPACE / "outline.geojson")
    counts = {kind: each._asdict() for kind, each in traffic.items()}
    write_json(WORKSPACE / "archive.json", {"traffic": counts, "estimated_bytes": estimate})
    print_traffic("the study", traffic)
    return checks


def run_against(archive: Archive, swiss: Path | None, arguments: argparse.Namespace) -> bool:
    """Fill the archive, run the study and the glacier by its name, and print the checks."""
    items = fill_archive(archive, swiss, "smoke" if arguments.reduced else arguments.profile)
    if arguments.resume:
        return all(check_study(archive, swiss, len(items), arguments).values())
    urls = archive.stac_url, archive.files_url
    write_json(PORTS, {"ports": [urlsplit(url).port for url in urls]})
    key, _ = REAL if swiss else TWIN
    glacier = served_glacier(key)
    scenes = swiss and swiss / key
    with ThreadPoolExecutor() as pool:
        reference = scenes and pool.submit(solve_folder, scenes, WORKSPACE)
        checks = {} if arguments.no_study else check_study(archive, swiss, len(items), arguments)
        checks |= check_by_name(archive, glacier, items, scenes, WORKSPACE)
    if reference:
        reference.result()
        checks |= compare_at_stakes(WORKSPACE)
    print("checks:")
    for statement, holds in checks.items():
        print(f"  {'ok    ' if holds else 'FAILED'} {statement}")
    if not swiss:
        print("This run used synthetic scenes, not satellite data.")
    return all(checks.values())


def find_scenes(named: str) -> Path | None:
    """Find the folder with rhone/ and its surveys, unless one is named; None selects the twin."""
    if named:
        folder = Path(named)
    elif find_set(STACKS["rhone"]) and find_set(RHONE_GPS):
        folder = fetch_together(STACKS["rhone"], RHONE_GPS) / "swiss"
    else:
        folder = None
    if folder and (folder / "rhone" / "scenes.csv").exists():
        return folder
    absent = "there are no real scenes of the Rhone Glacier (make data downloads them)"
    if os.environ.get("GDIV_REQUIRE_DATA") and not named:
        raise DataError(absent)
    print(f"{absent}, so the synthetic glacier is served")
    return None


def main() -> int:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="conda environment of archive/environment.yml")
    parser.add_argument("--scenes", default="", help="folder with rhone/ and rhone-gps.csv")
    parser.add_argument("--profile", default="demo", help="smoke is the short form")
    parser.add_argument("--reduced", action="store_true", help="with few pairs and training steps")
    parser.add_argument("--no-study", action="store_true", help="run only gdiv glacier")
    parser.add_argument("--loading", action="store_true", help="run only notebooks 01 and 02")
    parser.add_argument("--resume", action="store_true", help="bring the last study up to date")
    arguments = parser.parse_args()
    ports = read_record(PORTS).get("ports", []) if arguments.resume else []
    arguments.resume = bool(ports)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    os.environ["no_proxy"] = ",".join(filter(None, [os.environ.get("no_proxy"), "127.0.0.1"]))
    try:
        load_catalog().pick("profiles", arguments.profile)
        swiss = find_scenes(arguments.scenes)
        if not arguments.resume:
            shutil.rmtree(WORKSPACE, ignore_errors=True)
            WORKSPACE.mkdir(parents=True)
        print("starting PostgreSQL, stac-fastapi-pgstac and nginx on loopback", flush=True)
        with (
            tempfile.TemporaryDirectory() as folder,
            run_servers(arguments.programs.resolve(), Path(folder), ports) as archive,
        ):
            passed = run_against(archive, swiss, arguments)
    except FixableError as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    print("the servers are stopped")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
