"""Find the source files on which a module depends, without running them."""

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

#: An absolute import, with its module and its names. Parsing the files would slow every start.
IMPORT = re.compile(r"^ *(?:from ([\w.]+) import (\([^)]*\)|.*)|import ([\w.]+))", re.MULTILINE)


def follow_imports(file: Path, root: Path) -> list[Path]:
    """List a file, and the modules below the search path `root` that it imports at any depth."""
    files = [file]
    for each in files:
        files += sorted(_find_imported(each, root, each.read_bytes()).difference(files))
    return sorted(files)


@cache
def _find_imported(file: Path, root: Path, source: bytes) -> frozenset[Path]:
    """Modules that a file imports from its own package or folder."""
    package, *inner = file.relative_to(root).parts
    names = (name.split(".") for name in _list_names(source.decode()))
    stems = [root.joinpath(*parts) for parts in names if parts[0] == package or not inner]
    paths = [path for stem in stems for path in (stem.with_suffix(".py"), stem / "__init__.py")]
    return frozenset(path for path in paths if path.is_file())


def _list_names(source: str) -> Iterator[str]:
    for module, names, whole in IMPORT.findall(source):
        yield module or whole
        yield from (f"{module}.{name}" for name in re.findall(r"\b[a-z]\w*", names))
