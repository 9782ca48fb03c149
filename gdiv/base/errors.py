"""Errors that the user can fix, such as a misspelt name or a missing result.

Wording of messages.

Optional packages: the error for a missing package names the extra that installs it.

Limits on the size of inputs, well above real use; docs/limits.md explains them.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from importlib.util import find_spec

if sys.platform == "win32":
    pass
else:
    pass

#: Number of things that a message names.
MAX_LISTED = 10
#: Largest count of each kind, and the remedy beyond it.
LIMITS = {
    # Eight tiles of Sentinel-2.
    "pixels": (1_000_000_000, "use an outline of a smaller area, or larger pixels"),
    "vertices": (2_000_000, "simplify the shapes, for example with GeoDataFrame.simplify(1)"),
    "items": (50_000, "keep only the items of your area and years"),
    # Of a file of items; parsing takes about seven times its size in memory.
    "bytes": (500_000_000, "keep only the items of your area and years"),
    # Sentinel-2 has passed an Alpine glacier about 1,400 times in ten years.
    "scenes": (5_000, "use fewer years or a shorter season"),
    "pairs": (500_000, "use fewer scenes or a narrower interval of days"),
}


class FixableError(Exception):
    """An error whose message states the problem and the fix, so that no traceback is shown."""

    def _render_traceback_(self) -> list[str]:
        """Return the lines that IPython and Jupyter show instead of the traceback."""
        return [f"{type(self).__name__}: {self}"]


def counted(count: float, noun: str) -> str:
    """Format a count with its noun, in the singular or the plural.

    Parameters
    ----------
    count : float
        Count; it is rounded to a whole number.
    noun : str
        Singular of a noun whose plural ends in "s".

    Returns
    -------
    str
        Count and noun.

    Examples
    --------
    >>> counted(1, "pair"), counted(12, "pair")
    ('1 pair', '12 pairs')
    """
    number = f"{count:.0f}"
    return f"{number} {noun}" if number == "1" else f"{number} {noun}s"


def listed(things: Iterable[object]) -> str:
    """Name the first ten things, each once, and count the others.

    Parameters
    ----------
    things : iterable
        Things to name.

    Returns
    -------
    str
        Names separated by commas.

    Examples
    --------
    >>> listed("abcdefghijkl")
    'a, b, c, d, e, f, g, h, i, j and 2 more'
    """
    names = list(dict.fromkeys(map(str, things)))
    more = f" and {len(names) - MAX_LISTED} more" if len(names) > MAX_LISTED else ""
    return ", ".join(names[:MAX_LISTED]) + more


class MissingPackageError(FixableError, ModuleNotFoundError):
    """A missing package; the message names the task and the extra of gdiv that installs it."""


@contextmanager
def requires(extra: str, task: str) -> Iterator[None]:
    """Translate a failed import inside the block into a `MissingPackageError`.

    Parameters
    ----------
    extra : str
        Extra of gdiv that installs the packages imported in the block, such as "train".
    task : str
        Task that needs them, as the subject of the message, such as "this figure".

    Raises
    ------
    MissingPackageError
        If a package from outside gdiv is missing.

    Examples
    --------
    >>> with requires("maps", "this figure"):  # doctest: +ELLIPSIS
    ...     import no_such_package
    Traceback (most recent call last):
    gdiv.base.errors.MissingPackageError: this figure needs no_such_package, ...
    """
    try:
        yield
    except MissingPackageError:
        raise
    except ModuleNotFoundError as error:
        missing = (error.name or "").partition(".")[0]
        if missing in ("", "gdiv"):
            raise
        raise _missing(missing, extra, task) from None


def require_installed(extra: str, task: str, *packages: str) -> None:
    """Check that packages are installed, without importing them.

    Importing takes seconds for some of them.

    Parameters
    ----------
    extra : str
        Extra of gdiv that installs them; empty for packages that gdiv does not install.
    task : str
        Task that needs them, as the subject of the message.
    *packages : str
        Import names.

    Raises
    ------
    MissingPackageError
        For the first package that is not installed.
    """
    for name in packages:
        try:
            installed = find_spec(name) is not None
        except (ImportError, ValueError):  # blocked by an import hook, or partially loaded
            installed = False
        if not installed:
            raise _missing(name, extra, task)


def _missing(name: str, extra: str, task: str) -> MissingPackageError:
    """Error for a missing package, with the command that installs it."""
    package = f'"gdiv[{extra}]"' if extra else name
    return MissingPackageError(
        f"{task} needs {name}, which is not installed; install it with: pip install {package}",
        name=name,
    )


class LimitError(FixableError, ValueError):
    """An input is larger than a limit; the message gives its size, the limit and the fix."""


def check_limit(kind: str, count: int, name: str) -> None:
    """Raise an error if a count exceeds its limit.

    Parameters
    ----------
    kind : {"pixels", "vertices", "items", "bytes", "scenes", "pairs"}
        Things that were counted.
    count : int
        Their number.
    name : str
        Input that has them, for the message.

    Raises
    ------
    LimitError
        If there are too many.

    Examples
    --------
    >>> check_limit("scenes", 6000, "the folder")
    Traceback (most recent call last):
    gdiv.base.errors.LimitError: the folder has 6,000 scenes, above the limit of 5,000; ...
    """
    limit, remedy = LIMITS[kind]
    if count > limit:
        raise LimitError(f"{name} has {count:,} {kind}, above the limit of {limit:,}; {remedy}")


class StudyError(FixableError, RuntimeError):
    """An unusable or incomplete workspace; the message states the problem and the fix."""
