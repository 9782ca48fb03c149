"""Run the tutorial on the study of `make real`."""

from pathlib import Path

import papermill

__all__ = ["STUDY", "TUTORIAL", "WORK", "main"]

ROOT = Path(__file__).resolve().parent.parent
WORK = ROOT / "runs" / "results" / "runs"
STUDY = WORK / "study"
TUTORIAL = "glaciology.ipynb"


def main() -> None:
    """Run the command line."""
    result = {"result": str(STUDY / "products" / "stack")}
    papermill.execute_notebook(
        ROOT / "notebooks" / "tutorials" / TUTORIAL, WORK / TUTORIAL, result, cwd=WORK
    )


if __name__ == "__main__":
    main()
