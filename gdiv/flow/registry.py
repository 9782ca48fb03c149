"""The interface of a matcher, and the registry of matchers by name.

Each module of `gdiv.flow.matchers` that defines ``MATCHER`` provides one. Other packages provide
matchers through the entry point group ``gdiv.matchers`` (docs/maintained.md).
"""

import difflib
import importlib
import inspect
import pkgutil
import re
import threading
import warnings
from importlib.metadata import entry_points
from typing import Any, Protocol, runtime_checkable

import gdiv.flow.matchers
from gdiv.base.errors import FixableError, require_installed
from gdiv.images.arrays import Component, Image

#: Pattern of valid names; they are used in file names and keys of claims.
NAME = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*")
#: Pattern of colours.
COLOUR = re.compile(r"#[0-9a-fA-F]{6}")
#: Reserved names: results of the study use them in place of a matcher's name.
RESERVED = {"second-season"}
#: Entry point group in which other packages provide matchers.
ENTRY_POINTS = "gdiv.matchers"
#: Extras of gdiv that install the packages required by its own matchers.
EXTRAS = {"torch": "train", "safetensors": "train"}
#: Colour for unknown matcher names.
GREY = "#777777"
#: Label and colour of the two recipes and of the stack, which a study lists beside matchers.
CHAIN_RESULTS = {
    "paper-raft": ("RAFT, paper's method", "#332288"),
    "paper-horn-schunck": ("Horn-Schunck, paper's method", "#44AA99"),
    "joint-labels": ("Horn-Schunck, joint", "#999933"),
    "joint-raft": ("RAFT, joint", "#AA4499"),
    "stack": ("Stack", "#117733"),
}
#: Matchers by name, and those of them that every process finds.
_registered: dict[str, "Matcher"] = {}
_installed: dict[str, "Matcher"] = {}
_loading = threading.RLock()
_loaded = False


@runtime_checkable
class Matcher(Protocol):
    """Interface of every matcher.

    Attributes
    ----------
    name : str
        Key, such as ``"horn-schunck"``: lower case, with hyphens.
    label : str
        Name in figures and tables, such as ``"Horn-Schunck"``.
    colour : str
        Colour of its lines and points, as ``"#RRGGBB"``.
    cost : float
        Time for a pair of 256 x 256 pixels as a multiple of DIS, to an order of magnitude.
    needs : tuple of str
        Packages that `match` imports beyond gdiv's core, by their import names.

    Notes
    -----
    Further arguments of `match` are options of the matcher; `gdiv.match_images` passes them by
    name. A matcher with the attribute ``baseline = True`` serves only for comparison: its vectors
    are never rejected for a poor match.
    """

    name: str
    label: str
    colour: str
    cost: float
    needs: tuple[str, ...]

    def match(self, reference: Image, secondary: Image) -> tuple[Component, ...]:
        """Find the displacement between two images.

        Parameters
        ----------
        reference, secondary : ndarray, shape (H, W)
            float32 on any brightness scale; NaN is no data.

        Returns
        -------
        u, v : ndarray, shape (H, W)
            Displacement along columns and rows in pixels, with
            ``secondary(x + u, y + v) = reference(x, y)``; NaN where there is no match.
        sigma_u, sigma_v : ndarray, shape (H, W), optional
            Their standard errors in pixels. Without them, gdiv estimates the errors.
        """
        ...


class UnknownMatcherError(FixableError, ValueError):
    """No matcher has this name; the message lists those that exist."""

    def __init__(self, name: str) -> None:
        close = difflib.get_close_matches(name.lower(), list_matchers(), n=1)
        hint = f" Did you mean {close[0]!r}?" if close else ""
        if ":" in name:
            hint = (
                " A study runs in several processes, which find your matcher through an entry "
                f"point of the group {ENTRY_POINTS} (docs/maintained.md)."
            )
        elif "." in name:
            hint = " Name your own matcher with a colon, as module:object."
        existing = ", ".join(list_matchers())
        super().__init__(f"no matcher {name!r}; choose from: {existing}.{hint}")


def register_matcher(matcher: Matcher, replace: bool = False) -> None:
    """Make a matcher available under its name in this process.

    Parameters
    ----------
    matcher : Matcher
        Object with the attributes of `gdiv.Matcher`.
    replace : bool, optional
        Replace a matcher of the same name instead of raising.

    Raises
    ------
    TypeError
        If an attribute is missing or has the wrong type; the message names it.
    ValueError
        If the name is not valid or is taken.

    Notes
    -----
    Notebooks run in separate processes. For ``gdiv run``, provide the matcher through the entry
    point group ``gdiv.matchers`` of a package.

    Examples
    --------
    >>> class Static:
    ...     name, label, colour = "static", "No motion", "#777777"
    ...     cost, needs = 0.0, ()
    ...     def match(self, reference, secondary):
    ...         return 0 * reference, 0 * reference
    >>> register_matcher(Static(), replace=True)
    >>> "static" in list_matchers()
    True
    """
    check_matcher(matcher)
    if matcher.name in _matchers() and not replace:
        raise ValueError(
            f"matcher {matcher.name!r} already exists; choose another name, or pass replace=True"
        )
    _matchers()[matcher.name] = matcher


def list_matchers() -> tuple[str, ...]:
    """List the names of all matchers.

    Returns
    -------
    tuple of str
        Matchers of gdiv, of installed packages, and those registered in this process.

    Examples
    --------
    >>> {"correlation", "dis", "farneback", "horn-schunck", "raft"} <= set(list_matchers())
    True
    """
    return tuple(_matchers())


def get_matcher(name: str) -> Matcher:
    """Look up a matcher and check that the packages it needs are installed."""
    matchers = _matchers()
    if name not in matchers:
        raise UnknownMatcherError(name)
    matcher = matchers[name]
    for package in matcher.needs:
        require_installed(EXTRAS.get(package, ""), matcher.label, package)
    return matcher


def is_installed(matcher: Matcher) -> bool:
    """Check whether other processes find a matcher too: it is gdiv's or has an entry point."""
    return _installed.get(matcher.name) is matcher


def matcher_options(matcher: Matcher) -> set[str] | None:
    """Name the arguments of `match` after the two images; None if it accepts any."""
    parameters = list(inspect.signature(matcher.match).parameters.values())[2:]
    if any(each.kind == each.VAR_KEYWORD for each in parameters):
        return None
    return {each.name for each in parameters}


def check_matcher(matcher: Any) -> None:
    """Raise `TypeError` or `ValueError` unless an object is a matcher with a usable name."""
    needed = [*Matcher.__annotations__, "match"]
    missing = [name for name in needed if not hasattr(matcher, name)]
    if missing:
        raise TypeError(f"a matcher needs the attributes {', '.join(missing)}; see gdiv.Matcher")
    if isinstance(matcher, type):
        raise TypeError(f"{matcher.__name__} is a class; register an object: {matcher.__name__}()")
    if not isinstance(matcher.needs, tuple):
        raise TypeError(f"needs must be a tuple such as ('torch',), got {matcher.needs!r}")
    if not isinstance(matcher.cost, int | float):
        raise TypeError(f"cost must be a number, got {matcher.cost!r}")
    if not COLOUR.fullmatch(str(matcher.colour)):
        raise ValueError(f"colour must have the form '#RRGGBB', got {matcher.colour!r}")
    if not NAME.fullmatch(str(matcher.name)) or matcher.name in RESERVED:
        raise ValueError(
            f"{matcher.name!r} cannot be the name of a matcher; use lower case, digits and single "
            f"hyphens, such as 'my-matcher'"
        )


def _matchers() -> dict[str, Matcher]:
    global _loaded
    with _loading:
        if not _loaded:
            _loaded = True  # set first: a package may register a matcher while it is imported
            for module in pkgutil.iter_modules(gdiv.flow.matchers.__path__):
                own = importlib.import_module(f"gdiv.flow.matchers.{module.name}")
                if hasattr(own, "MATCHER"):
                    _registered[own.MATCHER.name] = own.MATCHER
            _load_installed()
            _installed.update(_registered)
    return _registered


def _load_installed() -> None:
    """Register the matchers of other packages; a broken one must not stop studies without it."""
    for entry in entry_points(group=ENTRY_POINTS):
        try:
            matcher = entry.load()
            check_matcher(matcher)
            if matcher.name in _registered and _registered[matcher.name] is not matcher:
                raise ValueError(f"the name {matcher.name!r} is taken")
        except Exception as error:
            warnings.warn(
                f"skipping the matcher {entry.name!r} of {entry.value}: {error}", stacklevel=4
            )
        else:
            _registered[matcher.name] = matcher


def matchers_with_option(option: str) -> list[str]:
    """List the names of the matchers that take an option."""
    return [name for name, each in _matchers().items() if option in (matcher_options(each) or ())]


def matcher_label(name: str) -> str:
    """Find the label of a method for figures and tables.

    Parameters
    ----------
    name : str
        Name of a matcher, or of a map of the study such as ``"joint-raft"``.

    Returns
    -------
    str
        The label. A remark after a comma is kept, as is an unknown name.
    """
    known, comma, remark = name.partition(",")
    if known in CHAIN_RESULTS:
        return CHAIN_RESULTS[known][0] + comma + remark
    matcher = _matchers().get(known)
    return matcher.label + comma + remark if matcher else name


def matcher_colour(name: str) -> str:
    """Find the colour of a method for figures.

    Parameters
    ----------
    name : str
        Name of a matcher, or of a map of the study such as ``"joint-raft"``.

    Returns
    -------
    str
        ``"#RRGGBB"``; grey for an unknown name.
    """
    if name in CHAIN_RESULTS:
        return CHAIN_RESULTS[name][1]
    matcher = _matchers().get(name)
    return matcher.colour if matcher else GREY
