"""Run the script of `make real` in an empty folder, and the tutorial on its study."""

import subprocess
import sys
from pathlib import Path

import papermill

__all__ = ["STUDY", "TUTORIAL", "WORK", "main"]

ROOT = Path(__file__).resolve().parent.parent
WORK = ROOT / "runs" / "results" / "runs"
STUDY = WORK / "runs" / "real"
TUTORIAL = "glaciology.ipynb"


def main() -> None:
    """Run the command line."""
    subprocess.run([sys.executable, ROOT / "archive" / "real.py"], cwd=WORK, check=True)
    result = {"result": (STUDY / "products" / "stack").relative_to(WORK).as_posix()}
    papermill.execute_notebook(
        ROOT / "notebooks" / "tutorials" / TUTORIAL, WORK / TUTORIAL, result, cwd=WORK
    )


if __name__ == "__main__":
    main()
