"""The public boundary: the names of gdiv that users, notebooks and guides call.

They have full docstrings and pages on the site. ``python docs/public.py`` lists them.
"""

import ast
import inspect
import json
import re
from collections.abc import Iterator
from pathlib import Path
from pkgutil import resolve_name

import gdiv
from gdiv import figures

ROOT = Path(__file__).parent.parent
#: Classes whose objects users receive or pass without importing them.
RECEIVED = (
    "gdiv.accessor.GdivAccessor",
    "gdiv.catalog.Catalog",
    "gdiv.catalog.Glacier",
    "gdiv.catalog.Profile",
    "gdiv.catalog.Source",
    "gdiv.study.study.Study",
)


def _names_in(code: str) -> Iterator[str]:
    """Dotted names that code imports from gdiv, or reads from a module that it imports."""
    nodes = list(ast.walk(ast.parse(code)))
    imported = {
        each.asname or each.name: f"{node.module}.{each.name}"
        for node in nodes
        if isinstance(node, ast.ImportFrom) and (node.module or "").split(".")[0] == "gdiv"
        for each in node.names
    }
    yield from imported.values()
    for node in nodes:
        holder = isinstance(node, ast.Attribute) and imported.get(ast.unparse(node.value))
        if holder and hasattr(resolve_name(holder), node.attr):  # a variable may hide the module
            yield f"{holder}.{node.attr}"


def _used_names() -> Iterator[str]:
    """Dotted names in the code of the notebooks, and in the code and text of the guides."""
    for path in (*ROOT.glob("notebooks/*.ipynb"), *ROOT.glob("notebooks/tutorials/*.ipynb")):
        cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
        code = ("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code")
        yield from _names_in("\n".join(code))
    docs = ROOT / "docs"
    for path in (ROOT / "README.md", *docs.glob("*.md"), *docs.glob("howto/*.md")):
        text = path.read_text(encoding="utf-8")
        yield from _names_in("\n".join(re.findall(r"^```python\n(.*?)^```", text, re.M | re.S)))
        yield from re.findall(r"`~?(gdiv(?:\.\w+){2,})[`(]", text)


def public_names() -> list[str]:
    """Functions and classes of the public boundary, by the modules that define them."""
    names = {*RECEIVED, *_used_names()}
    for package in (gdiv, figures):
        names |= {f"{package.__name__}.{name}" for name in package.__all__}
    values = (resolve_name(name) for name in names)
    own = (
        each for each in values if callable(each) and inspect.getmodule(each).__name__[:4] == "gdiv"
    )
    return sorted({f"{each.__module__}.{each.__qualname__.partition('.')[0]}" for each in own})


if __name__ == "__main__":
    print(*public_names(), sep="\n")
