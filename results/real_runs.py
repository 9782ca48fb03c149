"""Run the script of `make real` in an empty folder, and the tutorial on its study."""

import subprocess
import sys
from pathlib import Path

import papermill
from pictures import PUBLISHED, reduce_colours
from PIL import Image

from gdiv.base.safe_writing import write_json
from gdiv.study.claims import read_claims

__all__ = ["STUDY", "TUTORIAL", "WORK", "main"]

ROOT = Path(__file__).resolve().parent.parent
WORK = ROOT / "runs" / "results" / "runs"
STUDY = WORK / "runs" / "real"
TUTORIAL = "glaciology.ipynb"
#: Claims that the README and the manual state.
PREFIXES = ("answer.", "gains.", "means.", "rungs.", "paper.", "second.")


def publish_scores() -> None:
    """Publish the scores and the picture of the README, as the study has computed them."""
    claims = read_claims(STUDY)
    scores = {key: claims[key] for key in sorted(claims) if key.startswith(PREFIXES)}
    write_json(PUBLISHED / "rhone-scores.json", scores)
    picture = Image.open(STUDY / "figures" / "standing.png")
    reduce_colours(picture).save(PUBLISHED / "joint-rhone.png", optimize=True)


def main() -> None:
    """Run the command line."""
    command = [sys.executable, str(ROOT / "archive" / "real.py")]
    subprocess.run(command, cwd=WORK, check=True)
    publish_scores()
    subprocess.run([*command, "--only", "00"], cwd=WORK, check=True)  # it shows both
    result = {"result": (STUDY / "products" / "stack").relative_to(WORK).as_posix()}
    papermill.execute_notebook(
        ROOT / "notebooks" / "tutorials" / TUTORIAL, WORK / TUTORIAL, result, cwd=WORK
    )


if __name__ == "__main__":
    main()
