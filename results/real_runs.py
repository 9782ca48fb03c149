"""Run the notebooks and the tutorial on the real scenes of the Rhone Glacier."""

import subprocess
from pathlib import Path

import papermill

__all__ = ["ROOT", "SWISS", "TUTORIAL", "WORK", "main"]

ROOT = Path(__file__).resolve().parent.parent
SWISS = ROOT.parent / "shared" / "swiss"
WORK = ROOT / "runs" / "results" / "runs"
TUTORIAL = "glaciology.ipynb"
MATCHERS = "horn-schunck,raft,learned-solver,dis"


def main() -> None:
    """Run the command line."""
    # Through a real STAC server, which also gives the stack its second band.
    subprocess.run(["make", "archive", f"MATCHERS={MATCHERS}"], cwd=ROOT, check=True)
    result = {"result": str(ROOT / "runs" / "archive" / "products" / "stack")}
    papermill.execute_notebook(
        ROOT / "notebooks" / "tutorials" / TUTORIAL, WORK / TUTORIAL, result, cwd=WORK
    )


if __name__ == "__main__":
    main()
