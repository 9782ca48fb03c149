"""Repeat the published results whose code or data have changed; `make results` runs this.

``sources.json`` holds the hashes from which each result was made. An interrupted result resumes
from its folder in ``runs/results``, but only if its inputs are still the same.
"""

import argparse
import ast
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from recipes import PUBLISHED, RECIPES, Recipe

__all__ = ["find_changes", "main", "make"]

ROOT = Path(__file__).resolve().parent.parent
RECORD = "results/sources.json"
#: Folder of the real data, relative to the checkout.
DATA = "../shared"
#: Libraries whose versions can change a number.
LIBRARIES = re.compile(
    r"^(?:numpy|scipy|numba|torch|onnxruntime|opencv\S*|scikit-image)==\S+", re.M
)
#: Fields of Python's syntax that change no result.
INERT = ("annotation", "returns", "kind", "type_comment", "type_ignores")


def _words(node: object) -> Iterator[str]:
    """List the syntax without docstrings, in the same way for every version of Python."""
    if isinstance(node, list):
        yield from (word for each in node for word in _words(each))
    elif not isinstance(node, ast.AST):
        yield repr(node)
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        yield type(node).__name__
        for name, value in ast.iter_fields(node):
            if name not in INERT and value not in (None, []):
                yield from (name, *_words(value), ";")


@cache
def _hash_file(path: Path, _modified: int, as_syntax: bool) -> bytes:
    content = path.read_bytes()
    if as_syntax and path.suffix in (".py", ".ipynb"):
        sources = [content.decode()]
        if path.suffix == ".ipynb":
            cells = json.loads(content)["cells"]
            sources = ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"]
        content = " ".join(_words([*map(ast.parse, sources)])).encode()
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).digest()


def _hash(folder: Path, patterns: str, as_syntax: bool = True) -> dict[str, str]:
    """Hash the files of each pattern; a pattern without files has no entry."""
    hashes = {}
    for pattern in patterns.split():
        paths = (path for top in folder.glob(pattern) for path in (top, *top.rglob("*")))
        files = sorted(
            path
            for path in paths
            if path.is_file()
            and path.suffix != ".md"
            and "__pycache__" not in path.parts
            and path.name[0] != "."
        )
        if parts := [_hash_file(path, path.stat().st_mtime_ns, as_syntax) for path in files]:
            hashes[pattern] = hashlib.sha256(b"".join(parts)).hexdigest()[:12]
    return hashes


def _inputs(root: Path, recipe: Recipe) -> dict[str, dict[str, str]]:
    libraries = " ".join(LIBRARIES.findall((root / "constraints.txt").read_text("utf-8")))
    tools = {"libraries": libraries, "commands": "; ".join(recipe.commands)}
    for name in recipe.reads.split():
        earlier = json.dumps(_inputs(root, RECIPES[name])["code"])
        tools[name] = hashlib.sha256(earlier.encode()).hexdigest()[:12]
    code = _hash(root, recipe.code) | _hash(root, recipe.text, False)
    return {"code": code | tools, "data": _hash(root / DATA, recipe.data)}


def _read(path: Path) -> dict[str, dict[str, dict[str, str]]]:
    return json.loads(path.read_text("utf-8")) if path.exists() else {}


def find_changes(root: Path, name: str, recipe: Recipe) -> list[str]:
    """Name what has changed since a result was made; data that are absent count as unchanged."""
    if not (past := _read(root / RECORD).get(name)):
        return ["it has no record"]
    now = _inputs(root, recipe) | {"outputs": _hash(root / PUBLISHED, recipe.outputs, False)}
    now["data"] = past["data"] | now["data"]
    return [
        key
        for kind in now
        for key in now[kind] | past[kind]
        if now[kind].get(key) != past[kind].get(key)
    ]


def _has_begun(root: Path, name: str, recipe: Recipe) -> bool:
    return _read(root / "runs" / "results" / name / "inputs.json") == {name: _inputs(root, recipe)}


def make(root: Path, name: str, recipe: Recipe) -> None:
    """Run the commands of a result, and record what they began with."""
    for earlier in recipe.reads.split():  # another machine may have made it
        if not _has_begun(root, earlier, RECIPES[earlier]):
            make(root, earlier, RECIPES[earlier])
    inputs, work = _inputs(root, recipe), root / "runs" / "results" / name
    if absent := set(recipe.data.split()) - set(inputs["data"]):
        sys.exit(f"{name} needs {', '.join(sorted(absent))} in {DATA}; see docs/real_ice.md")
    if not _has_begun(root, name, recipe):
        shutil.rmtree(work, ignore_errors=True)
        work.mkdir(parents=True)
        (work / "inputs.json").write_text(json.dumps({name: inputs}), "utf-8")
    for command in recipe.commands:
        words = [sys.executable if word == "python" else word for word in command.split()]
        # Times are those of one thread.
        threads = {"OMP_NUM_THREADS": "1", "NUMBA_NUM_THREADS": "1"} if "bench/" in command else {}
        if subprocess.run(words, cwd=root, env=os.environ | threads).returncode:
            sys.exit(f"{command} has failed; make results resumes with it")
    made = inputs | {"outputs": _hash(root / PUBLISHED, recipe.outputs, False)}
    record = json.dumps(_read(root / RECORD) | {name: made}, indent=1, sort_keys=True)
    (root / RECORD).write_text(record + "\n", "utf-8")


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=RECIPES, default=RECIPES)
    parser.add_argument("--check", action="store_true", help="only list what is stale")
    arguments = parser.parse_args()
    stale = []
    for name in (name for name in RECIPES if name in arguments.only):
        changes = find_changes(ROOT, name, RECIPES[name])
        print(f"{name}: {'stale: ' + ', '.join(changes) if changes else 'current'}", flush=True)
        if changes and arguments.check:
            stale.append(name)
        elif changes:
            make(ROOT, name, RECIPES[name])
    if stale:
        sys.exit("to repeat the stale results: make results")


if __name__ == "__main__":
    main()
