"""Arrange an executed notebook for reading: question and credit first, bookkeeping folded."""

import json
import re
from typing import Any

from gdiv.study.runner.links import PUBLISHED_ROW

__all__ = ["arrange_cells", "state_parameters"]

Cell = dict[str, Any]
#: Tags of the cells whose code is folded. GitHub ignores the metadata that does so in Jupyter.
FOLDED = {"bookkeeping", "finding", "remove-input"}
OWN_LINK = re.compile(r" \[Read it with outputs\].*")
ABOUT = "## About this notebook"
TABLE = re.compile(r"(^\|.*\n)+\n", re.MULTILINE)
#: Sentence on the default data, which a run on real scenes replaces with their credit.
DEFAULT_DATA = re.compile(r" (The default data|By default the) [^.]*synthetic twin[^.]*\.")


def state_parameters(cells: list[Cell], parameters: dict[str, Any]) -> list[Cell]:
    """Replace the defaults in the cell of the parameters by the values of a run."""

    def with_values(cell: Cell) -> Cell:
        lines = ["# These are the values of the published run, `make real`."]
        for line in "".join(cell["source"]).splitlines():
            if (name := line.partition(":")[0]) in parameters:
                line = f"{line.partition(' = ')[0]} = {_as_python(parameters[name])}"
            lines.append(line)
        return cell | {"source": "\n".join(lines)}

    return [with_values(c) if "parameters" in c["metadata"].get("tags", []) else c for c in cells]


def _as_python(value: Any) -> str:
    """Write a value as a literal; a text gets the double quotes of the stored notebooks."""
    return json.dumps(value) if isinstance(value, str) else repr(value)


def arrange_cells(stored: list[Cell], executed: list[Cell], credit: str) -> list[Cell]:
    """Join the stored cells with the outputs of a run; `credit` is empty for synthetic scenes."""
    code = (cell for cell in executed if cell["cell_type"] == "code")
    first, *rest = (
        next(code) | {"source": cell["source"]} if cell["cell_type"] == "code" else _relink(cell)
        for cell in stored
    )
    rest = [part for cell in rest for part in _fold(cell)]
    rest.sort(key=lambda cell: "".join(cell["source"]).startswith(ABOUT))
    text = first["source"]
    if table := TABLE.search(text):
        text = text.replace(table[0], "")
        rest.append(first | {"source": f"{ABOUT}\n\n{table[0].strip()}"})
    if credit:
        text = f"{DEFAULT_DATA.sub('', text)}\n\n*{credit}*"
    return [first | {"source": text}, *rest]


def _relink(cell: Cell) -> Cell:
    """Adapt the links of a text cell to the folder of the published copies."""
    text = PUBLISHED_ROW.sub("", OWN_LINK.sub("", "".join(cell["source"])))
    return cell | {"source": re.sub(r"\]\((\.\./)+", "](../../../", text)}


def _fold(cell: Cell) -> list[Cell]:
    """Show the outputs of a cell of bookkeeping, and its code on request."""
    if FOLDED.isdisjoint(cell.get("metadata", {}).get("tags", [])):
        return [cell]
    code = "".join(cell["source"])
    text = f"<details><summary>Code</summary>\n\n```python\n{code}\n```\n\n</details>"
    shown = [cell | {"source": ""}] if cell.get("outputs") else []
    return [*shown, {"cell_type": "markdown", "metadata": {}, "source": text}]
