"""Compare the executed copy of a notebook with the stored one, and renew its text."""

from pathlib import Path
from typing import Any

from gdiv.base.safe_writing import write_json
from gdiv.study.runner.execution import read_notebook
from gdiv.study.runner.parameters import merge_parameters

#: Tags of the cells that papermill adds.
ADDED = {"injected-parameters", "papermill-error-cell-tag"}


def _own_cells(notebook: dict[str, Any]) -> list[dict[str, Any]]:
    cells = notebook["cells"]
    return [cell for cell in cells if ADDED.isdisjoint(cell["metadata"].get("tags", []))]


def is_edited(copy: Path, stored: Path) -> bool:
    """Check whether the copy of a run that did not end has cells that papermill did not write."""
    notebook, original = read_notebook(copy), read_notebook(stored)
    if not notebook["cells"]:
        return False
    sources = {"".join(cell["source"]) for cell in original["cells"]}
    merge_parameters(original | {"metadata": notebook["metadata"]})
    sources |= {"".join(cell["source"]) for cell in original["cells"]}
    return any("".join(cell["source"]) not in sources for cell in _own_cells(notebook))


def renew_text(copy: Path, stored: Path) -> None:
    """Put the text and the comments of the stored notebook around the outputs of its copy."""
    notebook = read_notebook(copy)
    ran = (cell for cell in _own_cells(notebook) if cell["cell_type"] == "code")
    cells = []
    for cell in read_notebook(stored)["cells"]:
        done = next(ran) if cell["cell_type"] == "code" else cell
        cells.append(done | {"id": cell["id"], "source": cell["source"]})
    notebook["cells"] = cells
    merge_parameters(notebook)
    write_json(copy, notebook)
