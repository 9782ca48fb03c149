"""Matchers that users bring: plain functions, and objects named as ``module:object``.

A trial on a small pair with a known shift reveals common mistakes. Stored results depend on the
source code of such matchers.
"""

import hashlib
import importlib
import reprlib
import sys
import sysconfig
import warnings
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import Any, TypeAlias

import numpy as np

from gdiv.base.errors import FixableError
from gdiv.base.installation import PACKAGE
from gdiv.flow.registry import GREY, Matcher, check_matcher, get_matcher
from gdiv.images.arrays import Component, Flow, Image
from gdiv.images.textures import fractal_texture

#: Matcher of `gdiv.match_images` and ``gdiv pair``.
DEFAULT = "learned-solver"
#: Function with the arguments and results of `gdiv.Matcher.match`.
MatchFunction: TypeAlias = Callable[..., tuple[Component, ...]]
#: A matcher, or a name or function that `as_matcher` converts to one.
MatcherLike: TypeAlias = str | Matcher | MatchFunction
#: Side of the trial pair and its displacement (u, v), in pixels.
SIDE = 128
SHIFT = (2, 1)
#: Largest angle in degrees between a displacement and the true one that counts as parallel.
MAX_ANGLE = 10
#: Factor by which the length of a parallel displacement may differ from the true length.
MAX_FACTOR = 1.8


class MatcherImportError(FixableError, ValueError):
    """A name of the form ``module:object`` does not refer to a matcher or a function."""


class FunctionMatcher:
    """Matcher made from a function of two images."""

    colour = GREY
    cost = 1.0  # unknown; only studies, which need registered matchers, estimate their time
    needs: tuple[str, ...] = ()

    def __init__(self, match: MatchFunction) -> None:
        self.match = match
        function = match.func if isinstance(match, partial) else match
        self.label: str = getattr(function, "__name__", type(function).__name__)
        if isinstance(match, partial):
            settings = (f"{key}={reprlib.repr(value)}" for key, value in match.keywords.items())
            self.label += f"({', '.join(settings)})"
        # With its module, a function named "dis" does not get the error calibration of DIS.
        self.name = f"{getattr(function, '__module__', '')}:{self.label}"


def choose_matcher(matcher: MatcherLike | None, options: Mapping[str, Any]) -> Matcher:
    """Return the given matcher, or the default: the learned solver, unless options name another.

    A ``network`` selects RAFT hybrid, and ``settings`` or ``regions`` select Horn-Schunck.
    """
    if matcher is not None:
        return as_matcher(matcher)
    if "network" in options:
        return get_matcher("raft")
    return get_matcher("horn-schunck" if {"settings", "regions"} & set(options) else DEFAULT)


def as_matcher(matcher: object) -> Matcher:
    """Convert a registered name, a function, or ``package.module:object`` to a matcher."""
    if isinstance(matcher, str):
        return _import_matcher(matcher) if ":" in matcher else get_matcher(matcher)
    if isinstance(matcher, type):
        raise TypeError(f"{matcher.__name__} is a class; use an instance of it, or a function")
    if hasattr(matcher, "match"):
        if not hasattr(matcher, "name"):
            check_matcher(matcher)  # raises, and names all missing attributes
        return matcher  # type: ignore[return-value]
    if not callable(matcher):
        kind = type(matcher).__name__
        raise TypeError(f"expected a matcher, its name or a function of two images, got {kind}")
    return FunctionMatcher(matcher)


def _import_matcher(name: str) -> Matcher:
    module, _, attribute = name.partition(":")
    if module.endswith(".py"):
        raise MatcherImportError(f"name the module without .py: {module[:-3]}:{attribute}")
    here = str(Path.cwd())
    if here not in sys.path:
        sys.path.insert(0, here)
    try:
        imported = getattr(importlib.import_module(module), attribute)
    except Exception as error:  # the module may fail in any way
        missing = isinstance(error, ModuleNotFoundError) and error.name == module
        fix = f"; run the command in the folder of {module}.py, or install it" if missing else ""
        raise MatcherImportError(f"{name} cannot be imported: {error}{fix}") from error
    try:
        if not callable(imported):
            check_matcher(imported)
        return as_matcher(imported)
    except (TypeError, ValueError) as error:
        raise MatcherImportError(f"{name} is neither a function nor a matcher: {error}") from None


def make_trial_pair(shift: tuple[int, int] = SHIFT) -> tuple[Image, Image]:
    """Make a random texture ``(SIDE, SIDE)`` and a copy that is shifted by ``(u, v)`` pixels."""
    reference = fractal_texture(SIDE, 1.3, seed=0).astype(np.float32)
    return reference, np.roll(reference, shift, axis=(1, 0))


def warn_of_mistakes(name: str, flow: Flow) -> None:
    """Warn if the trial pair's flow is all NaN, or `SHIFT` with the wrong sign, order or scale."""
    if mistake := _describe_mistake(flow):
        # From this line, so that Python shows it once even if the matcher is tried twice.
        warnings.warn(f"{name} {mistake}", stacklevel=1)


def _describe_mistake(flow: Flow) -> str:
    """Describe the mistake that explains a displacement; empty if there is none."""
    vectors = flow[:, np.isfinite(flow).all(axis=0)]
    if not vectors.size:
        return "returns only NaN for a test pair with clear texture; check the matcher"
    u, v = SHIFT
    found_u, found_v = np.median(vectors, axis=1).tolist()
    rounded = (round(found_u), round(found_v))
    if rounded in ((-u, -v), (v, u), (-v, -u)):
        return (
            f"returns (u, v) = {rounded} for a displacement of {SHIFT}; check the sign and the "
            f"order: secondary(x + u, y + v) = reference(x, y)"
        )
    ratio = complex(found_u, found_v) / complex(u, v)
    is_parallel = ratio.real > 0 and abs(np.angle(ratio, deg=True)) <= MAX_ANGLE
    if is_parallel and not 1 / MAX_FACTOR <= abs(ratio) <= MAX_FACTOR:
        return (
            f"returns {abs(ratio):.2g} times the displacement of a test pair; check that u and v "
            f"are in pixels of the input images"
        )
    return ""


def source_hash(names: Iterable[str]) -> str:
    """Hash the source files of matchers, so that results depend on them.

    Those of gdiv are skipped, since each notebook declares the version of its method.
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
    """List the code, weights and data of an imported package or module; none for a notebook's."""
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
    """List a user's imported files in and below a module's folder; a notebook's is the current."""
    module = sys.modules.get(package)
    location = next(iter(getattr(module, "__path__", [])), getattr(module, "__file__", None))
    folder = Path(location).parent if location else Path.cwd()
    # Asking a lazy module for an attribute that it lacks would make it import its content.
    loaded = (getattr(each, "__dict__", {}) for each in list(sys.modules.values()))
    files = (Path(names["__file__"]) for names in loaded if names.get("__file__"))
    return [file for file in files if file.is_relative_to(folder) and _is_own_source(file)]


def _is_own_source(file: Path) -> bool:
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(file.parts)
    others = (PACKAGE, Path(sysconfig.get_path("stdlib")))
    is_foreign = is_installed or any(file.is_relative_to(folder) for folder in others)
    return not is_foreign and file.is_file()
