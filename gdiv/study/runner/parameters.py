"""Check and convert the parameters of notebooks, from the command line or from papermill."""

import ast
import json
from pathlib import Path
from typing import Any

from gdiv.base.errors import StudyError

KINDS = {bool: "true or false", int: "a non-negative integer", float: "a number"}
#: Parameters whose values may be lists, and the text between their parts.
LISTS = {"matchers": ",", "glacier": ",", "years": " ", "season": " "}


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
        absent = "none" if name in ("filter", "matchers") else default
        return absent if value is None else str(value)
    try:
        if isinstance(default, bool):
            return {"true": True, "1": True, "false": False, "0": False}[str(value).lower()]
        number = type(default)(str(value))
        if isinstance(number, float) or number >= 0:
            return number
    except (KeyError, ValueError):
        pass
    raise StudyError(f"parameter {name}={value} must be {KINDS[type(default)]}")
