"""Check and convert the parameters of notebooks, from the command line or from papermill."""

import ast
import json
import re
from pathlib import Path
from typing import Any

from gdiv.base.errors import StudyError
from gdiv.base.home import expand_home
from gdiv.base.installation import shipped_path

#: Parameters of every notebook; the command has an option for each.
COMMON = ("glacier", "profile", "source", "workspace")
#: The workspace as seen from its executed notebooks, so that they also run in JupyterLab.
OWN_RUN = ".."
#: Parameters that choose the scenes of a download, which then stand for them.
SEASONS = ("years", "season")
#: Parameter that accepts a long training on the CPU. It changes no result, so it causes no rerun.
ON_CPU = "train_on_cpu"
KINDS = {bool: "true or false", int: "a non-negative integer", float: "a number"}
#: Line of a parameter with its type, its default and its comment.
DECLARATION = re.compile(r"(?P<start>(?P<name>\w+): \w+ = ).*?(?P<comment>(  # .*)?)")
#: Parameters whose values may be lists, and the text between their parts.
LISTS = {"glacier": ",", "years": " ", "season": " "}


def find_notebook(number: str) -> Path:
    """Find the stored notebook of a number."""
    return min(shipped_path("notebooks").glob(f"{number}_*.ipynb"))


def select_chosen(path: Path, parameters: dict[str, Any]) -> dict[str, Any]:
    """Select the parameters that change the results of a notebook, and are not at their default."""
    defaults = read_defaults(path)
    return {
        name: value
        for name, value in parameters.items()
        if name not in (*COMMON, *SEASONS, ON_CPU) and value != defaults.get(name)
    }


def merge_parameters(notebook: dict[str, Any]) -> None:
    """Write the values of a run into the cell of the defaults, and remove papermill's cell.

    That cell comes second, so it would undo whatever a reader edits in the first.
    """
    values = dict(notebook["metadata"].get("papermill", {}).get("parameters", {}))
    if not values:
        return
    tagged = {tag: cell for cell in notebook["cells"] for tag in cell["metadata"].get("tags", [])}
    if "parameters" not in tagged:
        return

    def as_code(value: Any) -> str:
        return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)

    lines = "".join(tagged["parameters"]["source"]).splitlines()
    for index, line in enumerate(lines):
        if (match := DECLARATION.fullmatch(line)) and match["name"] in values:
            lines[index] = match["start"] + as_code(values.pop(match["name"])) + match["comment"]
    lines += [f"{name} = {as_code(value)}" for name, value in values.items()]
    tagged["parameters"]["source"] = "\n".join(lines)
    if "injected-parameters" in tagged:
        notebook["cells"].remove(tagged["injected-parameters"])


def read_defaults(path: Path) -> dict[str, Any]:
    """Read the parameters of a notebook with their defaults."""
    cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
    tagged = (cell for cell in cells if "parameters" in cell["metadata"].get("tags", []))
    lines = (line for cell in tagged for line in ast.parse("".join(cell["source"])).body)
    return {
        ast.unparse(line.target): ast.literal_eval(line.value)
        for line in lines
        if isinstance(line, ast.AnnAssign) and line.value
    }


def convert_parameter(name: str, value: Any, default: Any) -> Any:
    """Give a value the type of its default, or raise a StudyError."""
    if isinstance(value, list | tuple | range) and name in LISTS:
        value = LISTS[name].join(map(str, value))
    if isinstance(default, str):
        # papermill reads the word None as Python's.
        absent = "none" if name == "filter" else default
        text = absent if value is None else str(expand_home(value))
        if name == "glacier" and (value is None or not text.strip()):
            raise StudyError(
                "the parameter glacier is empty; give a name, an outline, or a key such as "
                "synthetic"
            )
        return text
    try:
        if isinstance(default, bool):
            return {"true": True, "1": True, "false": False, "0": False}[str(value).lower()]
        number = type(default)(str(value))
        if isinstance(number, float) or number >= 0:
            return number
    except (KeyError, ValueError):
        pass
    raise StudyError(f"parameter {name}={value} must be {KINDS[type(default)]}")
