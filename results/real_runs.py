"""Run the notebooks on real scenes: on the bare tongue of Zmutt, and on the whole Rhone Glacier."""

import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import papermill
import yaml

import gdiv
from gdiv.imagery.local.folder_items import write_items

__all__ = ["ROOT", "SWISS", "TUTORIAL", "WORK", "main"]

ROOT = Path(__file__).resolve().parent.parent
SWISS = ROOT.parent / "shared" / "swiss"
WORK = ROOT / "runs" / "results" / "runs"
TUTORIAL = "glaciology.ipynb"
#: The tongue, with the years of the paper's design: train on one, and map the one before.
TONGUE = {
    "label": "Tongue of Zmutt",
    "bbox": [7.6123, 45.9845, 7.6394, 46.0005],
    "min_clear": 0.2,  # the default would leave only two pairs for the map
    "season": {"start": "07-15", "end": "09-30"},
    "years": {"train": [2017, 2018], "validation": [2016, 2017]},
}
ONLY = "01,02,03,04,05,06,07,08"
MATCHERS = "horn-schunck,raft,learned-solver,dis"


def run_study(key: str, changes: dict[str, object]) -> None:
    """Describe a copy of the scenes of a glacier as STAC items, and run the study on them."""
    scenes = WORK / f"{key}-scenes"
    entry = gdiv.load_catalog().glaciers[key].model_dump(mode="json", exclude_defaults=True)
    if not (scenes / "items.json").exists():
        shutil.copytree(SWISS / key, scenes, copy_function=shutil.copyfile, dirs_exist_ok=True)
        scenes.chmod(0o755)
        (scenes / "catalog.yaml").write_text(yaml.safe_dump({"glaciers": {key: entry | changes}}))
        write_items(scenes)
    files = (
        f"--source {scenes.name}/items.json --catalog {scenes.name}/catalog.yaml --workspace {key}"
    )
    command = f"-m gdiv run {key} --profile demo --matchers {MATCHERS} {files} --only {ONLY}"
    subprocess.run([sys.executable, *command.split()], cwd=WORK, check=True)


def main() -> None:
    """Run the command line."""
    with ThreadPoolExecutor() as pool:
        tongue = pool.submit(run_study, "zmutt", TONGUE)
        # Through a real STAC server, which also gives the stack its second band.
        subprocess.run(["make", "archive", f"MATCHERS={MATCHERS}"], cwd=ROOT, check=True)
        tongue.result()
    result = {"result": str(ROOT / "runs" / "archive" / "products" / "stack")}
    papermill.execute_notebook(
        ROOT / "notebooks" / "tutorials" / TUTORIAL, WORK / TUTORIAL, result, cwd=WORK
    )


if __name__ == "__main__":
    main()
