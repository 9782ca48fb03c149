"""Reduce code and values to what can change a number, equally in every version of Python."""

import ast
import dataclasses
import inspect
import json
from collections.abc import Iterator
from functools import cache, partial
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np
import xarray as xr
from pydantic import BaseModel

from gdiv.base.files import hash_parts

__all__ = ["digest", "hash_code", "hash_content", "hash_settings", "hash_values"]

BENCH = Path(__file__).resolve().parent
#: Modules that keep results, and compute none.
BOOKKEEPING = ("code_identity", "kept_results", "method_versions", "small_cases")
#: Fields of Python's syntax that change no result.
INERT = ("annotation", "returns", "kind", "type_comment", "type_ignores")
#: Calls that only address the user.
MESSAGES = ("print", "warnings.warn", "sys.exit", "parser.error")


def digest(*parts: str | bytes) -> str:
    """Hash to twelve hexadecimal digits."""
    return hash_parts(*parts)[:12]


def _words(node: object) -> Iterator[str]:
    """List the syntax without docstrings and messages."""
    if isinstance(node, list):
        yield from (word for each in node for word in _words(each))
    elif not isinstance(node, ast.AST):
        yield repr(node)
    elif isinstance(node, ast.Raise):
        yield "raise"
    elif not (isinstance(node, ast.Expr) and _is_prose(node.value)):
        yield type(node).__name__
        for name, value in ast.iter_fields(node):
            if name not in INERT and value not in (None, []):
                yield from (name, *_words(value), ";")


def _is_prose(node: ast.expr) -> bool:
    is_message = isinstance(node, ast.Call) and ast.unparse(node.func) in MESSAGES
    return is_message or isinstance(node, ast.Constant)


_parse = cache(ast.parse)


def hash_code(path: Path) -> str:
    """Hash the syntax of a module or a notebook, or the content of another file."""
    content = path.read_bytes()
    if path.suffix == ".ipynb":
        cells = [cell for cell in json.loads(content)["cells"] if cell["cell_type"] == "code"]
        return digest(*_words([_parse("".join(cell["source"])) for cell in cells]))
    if path.suffix == ".py":
        return digest(*_words(_parse(content)))
    return hash_content(path)


def hash_content(path: Path) -> str:
    """Hash a file, whichever ends its lines have."""
    return digest(path.read_bytes().replace(b"\r\n", b"\n"))


def hash_settings(path: Path) -> list[str]:
    """Hash each constant, field and default argument that has a number or a switch.

    A small case cannot guard these, since it may never reach a limit or a threshold.
    """
    return [
        digest(name, *_words(value))
        for name, value in _list_settings(_parse(path.read_bytes()).body)
        if any(isinstance(getattr(each, "value", None), int | float) for each in ast.walk(value))
        and not isinstance(value, ast.JoinedStr)
    ]


def _list_settings(body: list[ast.stmt]) -> Iterator[tuple[str, ast.expr]]:
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from _list_settings(node.body)
        elif isinstance(node, ast.FunctionDef):
            defaults = filter(None, [*node.args.defaults, *node.args.kw_defaults])
            yield from ((f"{node.name} {n}", value) for n, value in enumerate(defaults))
        elif isinstance(node, ast.Assign):
            yield "".join(_words(node.targets)), node.value
        elif isinstance(node, ast.AnnAssign) and node.value:
            yield "".join(_words(node.target)), node.value


def hash_values(*values: Any) -> str:
    """Hash data and functions. One of a bench counts with all the code and values that it names."""
    return digest(json.dumps(_describe(values, set())))


def _describe(value: Any, visited: set[Any]) -> Any:
    """Convert a value for JSON; folders and modules count for nothing."""
    if value is None or isinstance(value, Path | ModuleType):
        return None
    if isinstance(value, list | tuple):
        return [_describe(each, visited) for each in value]
    if isinstance(value, np.ndarray):
        is_text = value.dtype.kind in "OUT"
        return [value.shape, digest(str(value.tolist()) if is_text else value.tobytes())]
    if (parts := _split(value)) is not None:
        return _describe(parts, visited)
    return _describe_code(inspect.unwrap(value), visited) if callable(value) else str(value)


def _split(value: Any) -> list[Any] | None:
    """Parts of a container; None for anything else."""
    if isinstance(value, dict):
        return list(value.items())
    if isinstance(value, set | frozenset):
        return sorted(value)
    if isinstance(value, xr.Dataset):
        return [(name, value[name].values) for name in sorted(value.variables)]
    if isinstance(value, partial):
        return [value.func, value.args, value.keywords]
    if isinstance(value, BaseModel):
        return [value.model_dump(mode="json", exclude={"label"})]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return [dataclasses.asdict(value)]
    return None


def _describe_code(code: Any, visited: set[Any]) -> Any:
    """A function or class of a bench. Others count by name, since versions describe them."""
    module = inspect.getmodule(code)
    file = Path(getattr(module, "__file__", None) or "").resolve()
    if BENCH not in file.parents or file.stem in BOOKKEEPING or code in visited:
        return getattr(code, "__name__", None)
    visited.add(code)
    nodes = [node for node in ast.walk(_parse(file.read_bytes())) if _defines(node, code)]
    names = {each.id for node in nodes for each in ast.walk(node) if isinstance(each, ast.Name)}
    named = [vars(module)[name] for name in sorted(names & vars(module).keys() - {"__file__"})]
    enclosed = [cell.cell_contents for cell in getattr(code, "__closure__", None) or ()]
    return [digest(*_words(nodes)), _describe(named + enclosed, visited)]


def _defines(node: ast.AST, code: Any) -> bool:
    if code.__name__ == "<lambda>":
        return isinstance(node, ast.Lambda) and node.lineno == code.__code__.co_firstlineno
    return isinstance(node, ast.FunctionDef | ast.ClassDef) and node.name == code.__name__
