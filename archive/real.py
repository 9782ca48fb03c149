"""Download the Rhone Glacier with its GPS surveys, and run the published study on it.

`make real` runs this script; it passes further options to `gdiv run`. The scenes are described as
STAC items in a file, so they need no server. A repeated call resumes.
"""

import shutil
import sys
from pathlib import Path

from scenes import write_real_scenes

import gdiv
from gdiv import command
from gdiv.base.safe_writing import replacing, write_json
from gdiv.checks.data_sets import NOTE, STAKES

GLACIER = "rhone"
#: Source of the catalog whose names of assets the items have.
SOURCE = "earth-search-l1c"
#: The paper's RAFT learns from all years, as the joint RAFT does.
PARAMETERS = ("-p", "all_years=true")
RUNS = Path("runs")
SCENES, WORKSPACE = RUNS / "real-scenes", RUNS / "real"


def describe_scenes(sample: Path, folder: Path) -> Path:
    """Write a sample as an archive holds it, with one file per band; return the file of items."""
    if not folder.exists():
        glacier = gdiv.load_catalog().glaciers[GLACIER]
        with replacing(folder) as unfinished:
            unfinished.mkdir()
            items = write_real_scenes(sample, glacier, unfinished, ".")
            write_json(unfinished / "items.json", {"type": "FeatureCollection", "features": items})
    for name in ("outline.geojson", NOTE, STAKES):
        if (sample / name).exists() and not (folder / name).exists():  # it may have been edited
            shutil.copyfile(sample / name, folder / name)
    return folder / "items.json"


def main(options: list[str]) -> int:
    """Run the command line."""
    if status := command.main(["sample", "--real", GLACIER, str(SCENES)]):
        return status
    items = describe_scenes(SCENES / GLACIER, SCENES / "sentinel-2-l1c")
    if not items.with_name(STAKES).exists():
        print("without the surveys, the study uses the speeds of the six sites in the catalog")
    words = ["run", GLACIER, "--source", f"{SOURCE}@{items}"]
    if not any(option.startswith(("-o", "--output")) for option in options):
        words += "-o", str(WORKSPACE)
    if not any(option.startswith("all_years=") for option in options):
        words += PARAMETERS
    words += options
    print("gdiv", *words, flush=True)
    return command.main(words)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
