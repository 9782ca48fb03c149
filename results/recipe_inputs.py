"""Identify everything that a published result is made from."""

import ast
from collections.abc import Callable, Iterator
from importlib import import_module
from pathlib import Path

import benches  # noqa: F401
from code_identity import BOOKKEEPING, digest, hash_code, hash_content, hash_values
from imported_files import IMPORT, follow_imports
from method_versions import identify_methods
from recipes import PUBLISHED, RECIPES, Recipe

from gdiv.catalog import built_in_catalog
from gdiv.checks.data_sets import identify_set

__all__ = ["identify_inputs", "identify_outputs", "list_scripts"]


def identify_inputs(root: Path, recipe: Recipe) -> dict[str, str]:
    """Hash each input, under the name by which a change is reported."""
    inputs = identify_methods(recipe.methods, root) | {"commands": "; ".join(recipe.commands)}
    for script in list_scripts(root, recipe):
        inputs[script.relative_to(root).as_posix()] = hash_code(script)
        inputs |= _hash_constants(script)
    inputs |= {name: identify_set(name) for name in recipe.data.split()}
    inputs |= {name: _hash_entry(name) for name in recipe.catalog.split()}
    for name in recipe.reads.split():
        inputs[name] = hash_values(identify_inputs(root, RECIPES[name]))
    inputs |= _hash_files(root, recipe.code, hash_code)
    return inputs | _hash_files(root, recipe.text, hash_content)


def identify_outputs(root: Path, recipe: Recipe) -> dict[str, str]:
    """Hash the published files."""
    return _hash_files(root / PUBLISHED, recipe.outputs, hash_content)


def list_scripts(root: Path, recipe: Recipe) -> list[Path]:
    """List the scripts of the commands, and those beside them or in bench/ that they import."""
    called = [root / word for word in " ".join(recipe.commands).split() if word.endswith(".py")]
    scripts = {each for script in called for each in follow_imports(script, script.parent)}
    imports = (found for each in scripts for found in IMPORT.findall(each.read_text("utf-8")))
    named = {root / "bench" / f"{module or whole}.py" for module, _, whole in imports}
    for script in filter(Path.exists, named):
        scripts.update(follow_imports(script, script.parent))
    return sorted(script for script in scripts if script.stem not in BOOKKEEPING)


def _hash_constants(script: Path) -> Iterator[tuple[str, str]]:
    """Values that a script imports from gdiv, whichever method they belong to."""
    for node in ast.walk(ast.parse(script.read_bytes())):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("gdiv."):
            for name in (each.name for each in node.names if each.name.isupper()):
                yield (
                    f"{node.module}.{name}",
                    hash_values(getattr(import_module(node.module), name)),
                )


def _hash_entry(name: str) -> str:
    section, _, key = name.partition(".")
    entries = getattr(built_in_catalog(), section)
    chosen = [entries[key]] if key else entries.values()
    return hash_values([entry.model_dump(mode="json", exclude={"label"}) for entry in chosen])


def _hash_files(folder: Path, patterns: str, hash_file: Callable[[Path], str]) -> dict[str, str]:
    """Hash the files of each pattern, without hidden ones and caches."""
    hashes = {}
    for pattern in patterns.split():
        paths = (path for top in folder.glob(pattern) for path in (top, *top.rglob("[!.]*")))
        files = (path for path in paths if path.is_file() and path.parent.name[0] not in "._")
        hashes[pattern] = digest(*map(hash_file, sorted(files)))
    return hashes
