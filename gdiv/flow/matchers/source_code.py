"""Source code of the matchers of other packages, on which stored results depend."""

import hashlib
import sys
import sysconfig
from collections.abc import Iterable
from importlib.util import find_spec
from pathlib import Path

from gdiv.flow.matchers.registry import get_matcher
from gdiv.installation import PACKAGE

__all__ = ["neighbouring_modules", "source_files", "source_hash"]


def source_hash(names: Iterable[str]) -> str:
    """Hash the source files of matchers outside gdiv, so that results depend on them.

    Parameters
    ----------
    names : iterable of str
        Names of matchers. Those of gdiv are skipped, since each notebook declares the version of
        its method.

    Returns
    -------
    str
        Sixteen hexadecimal digits.
    """
    digest = hashlib.sha256()
    for name in sorted(names):
        module = type(get_matcher(name)).__module__
        package = module.partition(".")[0]
        if package == "gdiv":
            continue
        digest.update(name.encode())
        for path in source_files(package):
            digest.update(path.read_bytes())
    return digest.hexdigest()[:16]


def source_files(package: str) -> list[Path]:
    """List the files of an imported package or module: its code, weights and other data.

    Parameters
    ----------
    package : str
        Name of the package or module.

    Returns
    -------
    list of Path
        Files in order; empty for objects defined interactively.
    """
    spec = find_spec(package) if package in sys.modules and package != "__main__" else None
    if spec is None:
        return []
    folders = spec.submodule_search_locations
    if folders:
        files = (path for folder in folders for path in Path(folder).rglob("*") if path.is_file())
        # Python and Numba write their caches there while the package is used.
        return sorted(path for path in files if "__pycache__" not in path.parts)
    return [Path(spec.origin)] if spec.origin and spec.origin.endswith(".py") else []


def neighbouring_modules(package: str) -> list[Path]:
    """List the imported modules that are in the same folder as a user's module.

    Parameters
    ----------
    package : str
        Name of the user's module or package. Code in a notebook counts as in the current folder.

    Returns
    -------
    list of Path
        Source files of the imported modules in that folder and below it, except those of gdiv and
        of installed packages.
    """
    module = sys.modules.get(package)
    location = next(iter(getattr(module, "__path__", [])), getattr(module, "__file__", None))
    folder = Path(location).parent if location else Path.cwd()
    # Asking a lazy module for an attribute that it lacks would make it import its content.
    loaded = (getattr(each, "__dict__", {}) for each in list(sys.modules.values()))
    files = (Path(names["__file__"]) for names in loaded if names.get("__file__"))
    return [file for file in files if file.is_relative_to(folder) and _is_own_source(file)]


def _is_own_source(file: Path) -> bool:
    """Check that a file exists and belongs neither to gdiv nor to Python or installed packages."""
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(file.parts)
    others = (PACKAGE, Path(sysconfig.get_path("stdlib")))
    is_foreign = is_installed or any(file.is_relative_to(folder) for folder in others)
    return not is_foreign and file.is_file()
