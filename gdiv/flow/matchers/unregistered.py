"""Matchers that are not registered: plain functions, and objects named as ``module:object``."""

import importlib
import reprlib
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, TypeAlias

from gdiv.errors import FixableError
from gdiv.flow.matchers.protocol import Matcher, check_matcher
from gdiv.flow.matchers.registry import GREY, get_matcher
from gdiv.images.arrays import Component

__all__ = [
    "FunctionMatcher",
    "MatchFunction",
    "MatcherImportError",
    "MatcherLike",
    "as_matcher",
    "choose_matcher",
]

#: Matcher of `gdiv.match_images` and ``gdiv pair``.
DEFAULT = "learned-solver"
#: Function with the arguments and results of `gdiv.Matcher.match`.
MatchFunction: TypeAlias = Callable[..., tuple[Component, ...]]
#: A matcher, or a name or function that `as_matcher` converts to one.
MatcherLike: TypeAlias = str | Matcher | MatchFunction


class MatcherImportError(FixableError, ValueError):
    """A name of the form ``module:object`` does not refer to a matcher or a function."""


class FunctionMatcher:
    """Matcher made from a function of two images.

    Parameters
    ----------
    match : callable
        Function with the arguments and results of `gdiv.Matcher.match`.
    """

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
    """Convert a name or a function to a matcher.

    Parameters
    ----------
    matcher : str, Matcher or callable
        Name of a registered matcher, a matcher, a function of two images, or either of the last
        two as ``package.module:object``. The module may be in the current folder.

    Returns
    -------
    Matcher
        The matcher.

    Raises
    ------
    UnknownMatcherError
        If no matcher has this name.
    MatcherImportError
        If the object cannot be imported, or is neither a matcher nor a function.
    TypeError
        If `matcher` is of another type.

    Examples
    --------
    >>> def static(reference, secondary):
    ...     return 0 * reference, 0 * reference
    >>> as_matcher("dis").label, as_matcher(static).label
    ('DIS', 'static')
    """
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
    """Import ``package.module:object``, also from the current folder."""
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
