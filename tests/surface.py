"""List what a checkout of gdiv offers to programs.

After a release: ``python tests/surface.py CHECKOUT > tests/releases/RELEASE.json``.
``test_releases.py`` holds today's code to every list in that folder.
"""

import argparse
import ast
import inspect
import json
import pkgutil
import re
import runpy
import sys
import warnings
from functools import cached_property
from importlib import import_module
from pathlib import Path
from unittest import mock


class Default:
    """Stands for any default value."""

    def __repr__(self):
        return "..."


def describe(value):
    """Give the signature of a callable without annotations and defaults; else an empty string."""
    if not callable(value) or (inspect.isclass(value) and issubclass(value, BaseException)):
        return ""
    try:
        parameters = inspect.signature(value).parameters.values()
    except ValueError:  # an alias of a built-in type
        return ""
    bare = [
        inspect.Parameter(
            each.name, each.kind, default=each.empty if each.default is each.empty else Default()
        )
        for each in parameters
    ]
    return str(inspect.Signature(bare))


def list_members(kind):
    """List the public methods and properties that gdiv gives a class."""
    members = {}
    for base in kind.__mro__:
        for name, value in vars(base).items():
            if name.startswith("_") or not base.__module__.startswith("gdiv"):
                continue
            if isinstance(value, property | cached_property):
                members.setdefault(name, "")
            elif inspect.isfunction(value) or isinstance(value, classmethod | staticmethod):
                members.setdefault(name, describe(getattr(kind, name)))
    return members


def list_published(root):
    """Yield module and name of everything on the reference pages of the site."""
    if (public := root / "docs" / "public.py").exists():
        yield from (("gdiv", name) for name in import_module("gdiv").__all__)
        yield from (name.rpartition(".")[::2] for name in runpy.run_path(public)["public_names"]())
        return
    reference = root / "docs" / "reference.md"  # version 0.1.0 had pages for some modules only
    if reference.exists():
        modules = re.findall(r"automodule:: (\S+)", reference.read_text(encoding="utf-8"))
    else:
        walked = pkgutil.walk_packages([str(root / "gdiv")], "gdiv.")
        modules = ["gdiv", *(each.name for each in walked if "._" not in each.name)]
    for path in modules:
        module = import_module(path)
        names = {*getattr(module, "__all__", ()), *getattr(module, "_MOVED", ())}
        for name, value in list(vars(module).items()):
            own = getattr(value, "__module__", "") == path and not name.startswith("_")
            if own and callable(value) and value.__doc__:
                names.add(name)
        yield from ((path, name) for name in names)


def read_cells(path):
    """Read the code cells of a notebook: source and tags."""
    cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
    code = [cell for cell in cells if cell["cell_type"] == "code"]
    return [("".join(cell["source"]), cell["metadata"].get("tags", [])) for cell in code]


def list_used(root):
    """Yield module and name of everything that the notebooks import or call."""
    for path in (root / "notebooks").glob("*.ipynb"):
        nodes = list(ast.walk(ast.parse("\n".join(source for source, _ in read_cells(path)))))
        modules = {"gdiv": "gdiv"}
        for node in nodes:
            if isinstance(node, ast.ImportFrom) and node.module.startswith("gdiv"):
                for each in node.names:
                    try:
                        module = import_module(f"{node.module}.{each.name}")
                        modules[each.asname or each.name] = module.__name__
                    except ImportError:
                        yield node.module, each.name
        for node in nodes:
            module = isinstance(node, ast.Attribute) and modules.get(ast.unparse(node.value))
            if module and hasattr(import_module(module), node.attr):  # a variable may hide it
                yield module, node.attr


def list_names(root):
    """List the signature of each name and member, by module."""
    modules = {}
    for module, name in sorted({*list_published(root), *list_used(root)}):
        value = getattr(import_module(module), name)
        names = modules.setdefault(module, {})
        names[name] = describe(value)
        if inspect.isclass(value):
            names |= {f"{name}.{key}": each for key, each in sorted(list_members(value).items())}
    return modules


def list_commands():
    """List the positional arguments and flags of each command, with their choices."""
    catch = mock.patch.object(
        argparse.ArgumentParser, "parse_args", autospec=True, side_effect=SystemExit
    )
    with catch as parse:
        try:
            import_module("gdiv.command").main([])
        except SystemExit:
            parsers = [parse.call_args.args[0]]
    commands = {}
    for parser in parsers:
        words = commands[parser.prog] = []
        positions = 0
        for action in parser._actions:
            if isinstance(action, argparse._SubParsersAction):
                parsers.extend(action.choices.values())
                continue
            positions += not action.option_strings
            for name in action.option_strings or [f"argument {positions}"]:
                words += [name, *(f"{name} {choice}" for choice in action.choices or ())]
                words += [] if action.required else [f"without {name}"]
    return commands


def list_parameters(root):
    """List the parameters of each notebook, with their types."""
    notebooks = {}
    for path in sorted((root / "notebooks").glob("*.ipynb")):
        values = {}
        for source, tags in read_cells(path):
            if "parameters" in tags:
                exec(source, {}, values)
        values.pop("__annotations__", None)
        notebooks[path.name] = [f"{name}: {type(each).__name__}" for name, each in values.items()]
    return notebooks


def list_catalog():
    """List the entries of the catalog, and the keys of each of its models."""
    catalog = import_module("gdiv").load_catalog()
    schema = catalog.model_json_schema()
    models = {"Catalog": schema} | schema["$defs"]
    keys = {name: list(model.get("properties", ())) for name, model in models.items()}
    kinds = ("glaciers", "sources", "profiles")
    return keys | {kind: list(getattr(catalog, kind)) for kind in kinds}


def list_surface(root):
    """List everything that the checkout offers."""
    claims = root / "results" / "published" / "claims.json"
    return {
        "names": list_names(root),
        "commands": list_commands(),
        "notebooks": list_parameters(root),
        "catalog": list_catalog(),
        "claims": list(json.loads(claims.read_text(encoding="utf-8"))),
    }


if __name__ == "__main__":
    checkout = Path(sys.argv[1]).resolve()
    sys.path.insert(0, str(checkout))
    warnings.simplefilter("ignore", DeprecationWarning)
    # Until its first use, a model of the catalog has only the signature ``(**data)``.
    for model in ("Glacier", "Catalog", "Profile", "Source"):
        pkgutil.resolve_name(f"gdiv.catalog:{model}").model_rebuild(force=True)
    print(json.dumps(list_surface(checkout), indent=1))
