"""Rooms and arrows: packages and modules of gdiv, and the imports between them.

``python docs/rooms.py [FOLDER]`` counts them for the package in FOLDER (``gdiv`` if left out), and
for each folder inside. An arrow is an import from one room into another, at any depth and also
inside functions; type-only imports count.
"""

import ast
import sys
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

ROOT = Path(__file__).parent.parent
Arrows = dict[str, set[str]]

#: From the ground up. A room imports only rooms before it.
ORDER = (
    "base", "catalog", "pixels", "scenes", "twin", "maps", "stack", "paper", "raft",
    "checks", "figures", "accessor", "jobs", "study", "region", "command",
)  # fmt: skip


@cache
def imported(path: Path) -> set[str]:
    """Dotted names that a module imports."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module:
            names |= {f"{node.module}.{alias.name}" for alias in node.names}
    return names


def arrows(folder: Path, prefix: str) -> Arrows:
    """Rooms of a package folder, and for each the rooms beside it that it imports."""
    rooms = {
        path.stem
        for path in folder.iterdir()
        if (path.suffix == ".py" and path.stem not in ("__init__", "__main__"))
        or (path / "__init__.py").is_file()
    }
    imports: Arrows = {room: set() for room in sorted(rooms)}
    for room in rooms:
        single = folder / f"{room}.py"
        modules = [single] if single.is_file() else sorted((folder / room).rglob("*.py"))
        for module in modules:
            for name in imported(module):
                if name.startswith(prefix + "."):
                    target = name.removeprefix(prefix + ".").split(".")[0]
                    if target in rooms and target != room:
                        imports[room].add(target)
    return imports


def circular(imports: Arrows) -> list[str]:
    """Rooms of a circle of imports; empty if there is none."""
    try:
        list(TopologicalSorter(imports).static_order())
    except CycleError as error:
        return list(error.args[1])
    return []


def upward(imports: Arrows) -> list[str]:
    """Arrows against `ORDER`, as "from -> to"."""
    rank = {room: index for index, room in enumerate(ORDER)}
    return [
        f"{room} -> {target}"
        for room, targets in imports.items()
        for target in sorted(targets)
        if rank.get(target, -1) > rank.get(room, len(ORDER))
    ]


def count(package: Path) -> None:
    """Print rooms, arrows, circles and the longest module of a package and of its folders."""
    modules = sorted(package.rglob("*.py"))
    lines = {path: len(path.read_text(encoding="utf-8").splitlines()) for path in modules}
    longest = max(lines, key=lambda path: lines[path])
    print(f"{len(modules)} modules, {sum(lines.values())} lines", end="; ")
    print(f"longest {longest.relative_to(package)}, {lines[longest]}")
    folders = sorted({path.parent for path in modules})
    for folder in folders:
        relative = folder.relative_to(package.parent)
        imports = arrows(folder, ".".join(relative.parts))
        if len(imports) < 2:
            continue
        circle = circular(imports)
        note = f"  circle: {', '.join(circle)}" if circle else ""
        number = sum(len(targets) for targets in imports.values())
        print(f"{relative.as_posix():<28}{len(imports):>3} rooms {number:>4} arrows{note}")
    if up := upward(arrows(package, package.name)):
        print("arrows that run back up:", ", ".join(up))


if __name__ == "__main__":
    count(Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else ROOT / "gdiv")
