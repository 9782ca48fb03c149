"""Make the executed notebook 00 of a run the first screen: ``python binder/welcome.py RUN``."""

import subprocess
import sys
import tempfile
from pathlib import Path

import nbformat

from gdiv.study.stored.results import update_size

FIRST = Path("notebooks/00_the_study_on_one_page.ipynb")
WELCOME = (
    "**[Open the interactive map](../products/stack/map.html)** of this run's synthetic glacier. "
    "The pictures below show the real Rhone Glacier.\n\n"
    "All notebooks in this folder show their results. To repeat one, choose *Run > Run All Cells*. "
    "Binder has memory for one notebook at a time, so it then restarts the previous one."
)


def add_welcome(path: Path) -> None:
    """Link to the map below the title, and fold the code that precedes the first pictures."""
    notebook = nbformat.read(path, as_version=4)
    cells = [cell for cell in notebook.cells if cell.id != "welcome"]
    cells.insert(1, nbformat.v4.new_markdown_cell(WELCOME, id="welcome"))
    for cell in cells:
        if "remove-input" in cell.metadata.get("tags", []):
            cell.metadata["jupyter"] = {"source_hidden": True}
    notebook.cells = cells
    nbformat.write(notebook, path)
    subprocess.run(["jupyter", "trust", path], check=True)


def open_at_start(run: Path) -> None:
    """Import workspace.json with the notebooks of the run in place of the stored ones."""
    stored = Path(__file__).with_name("workspace.json").read_text()
    with tempfile.TemporaryDirectory() as folder:
        workspace = Path(folder) / "workspace.json"
        workspace.write_text(stored.replace("notebooks", (run / "notebooks").as_posix()))
        subprocess.run(["jupyter", "lab", "workspaces", "import", workspace], check=True)


if __name__ == "__main__":
    run = Path(sys.argv[1])
    add_welcome(run / FIRST)
    update_size(run, FIRST.as_posix())  # or `gdiv run` would take the welcome for damage
    open_at_start(run)
