"""Run the benchmark for registered matchers or user-defined functions, given by name."""

import hashlib
import importlib
import sys
import tempfile
import warnings
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from gdiv.benchmark.cases import Split
from gdiv.benchmark.evaluation import (
    Contestant,
    describe_failure,
    evaluate,
    evaluate_real,
    hash_arrays,
    match_contestant,
)
from gdiv.benchmark.kinds import BenchmarkError
from gdiv.benchmark.results import UNIT, summarise_benchmark
from gdiv.benchmark.suite import cache_folder, list_cases
from gdiv.flow.matchers.matching import match_images
from gdiv.flow.matchers.protocol import Matcher, check_matcher
from gdiv.flow.matchers.registry import get_matcher
from gdiv.flow.matchers.source_code import source_files, source_hash
from gdiv.images.arrays import Flow
from gdiv.images.textures import fractal_texture
from gdiv.study.provenance import code_hash

__all__ = ["TRAINED_ON", "contestant", "run_benchmark"]

#: Cases whose texture or glacier was used to train the network shipped with gdiv.
TRAINED_ON = {
    "raft": ("dev-moved", "dev-twin-argentiere", "dev-twin-tasman"),
}
#: Side in pixels of the pair on which matchers outside gdiv are tested.
TEST_SIDE = 128
#: Its displacements (u, v) in pixels. The second reveals settings that only affect large motion.
TEST_SHIFTS = ((2, 1), (16, -12))


def contestant(name: str) -> Contestant:
    """Make a contestant from a registered matcher or a function.

    Parameters
    ----------
    name : str
        Name of a registered matcher, or ``package.module:function``. The function takes the
        reference and the secondary ``(H, W)`` and returns u and v, or u, v and their standard
        errors, in pixels.

    Returns
    -------
    Contestant
        The matcher, ready for the benchmark.

    Raises
    ------
    BenchmarkError
        If the function cannot be imported, or fails on a small pair.
    UnknownMatcherError
        If no matcher has this name.
    """
    if ":" in name:
        function = _import(name)
        if isinstance(function, Matcher):
            function = partial(match_images, matcher=function)
        package = name.partition(":")[0].partition(".")[0]
        sources = b"".join(path.read_bytes() for path in source_files(package))
        identity = code_hash() + hashlib.sha256(sources).hexdigest()[:16]
        return _tested(Contestant(name, function, identity))
    matcher = get_matcher(name)  # raises if the matcher is unknown or a package is missing
    identity = code_hash() + source_hash([name])
    function = partial(match_images, matcher=name)
    entry = Contestant(name, function, identity, TRAINED_ON.get(name, ()))
    return entry if type(matcher).__module__.startswith("gdiv.") else _tested(entry)


def _tested(entry: Contestant) -> Contestant:
    """Test a matcher outside gdiv on small pairs, and add the results to its identity.

    The files of its package do not determine its results: it may read weights, import other
    modules, or be defined in a notebook.
    """
    reference = fractal_texture(TEST_SIDE, 1.3, seed=0).astype(np.float32)
    secondaries = [np.roll(reference, shift, axis=(1, 0)) for shift in TEST_SHIFTS]
    try:
        matches = [match_contestant(entry, reference, secondary) for secondary in secondaries]
    except Exception as error:
        raise BenchmarkError(
            f"{entry.name} fails on a pair of {TEST_SIDE} x {TEST_SIDE} pixels: "
            f"{describe_failure(error)}"
        ) from error
    flow, _ = matches[0]
    _check_direction(entry.name, flow)
    arrays = [array for match in matches for array in match if array is not None]
    return entry._replace(identity=entry.identity + hash_arrays(arrays))


def _check_direction(name: str, flow: Flow) -> None:
    """Warn if a matcher finds the first test displacement with another sign or order."""
    u, v = TEST_SHIFTS[0]
    median = tuple(round(float(np.median(part))) for part in np.nan_to_num(flow.astype(float)))
    if median in ((-u, -v), (v, u), (-v, -u)):
        warnings.warn(
            f"{name} returns (u, v) = {median} for a displacement of {(u, v)}; check the sign and "
            f"the order: secondary(x + u, y + v) = reference(x, y)",
            stacklevel=2,
        )


def _import(name: str) -> Any:
    """Import ``package.module:function``, or a matcher, also from the current folder."""
    module, _, function = name.partition(":")
    if module.endswith(".py"):
        raise BenchmarkError(f"name the module without .py: {module[:-3]}:{function}")
    here = str(Path.cwd())
    if here not in sys.path:
        sys.path.insert(0, here)
    try:
        found = getattr(importlib.import_module(module), function)
    except Exception as error:  # the module may fail in any way
        missing = isinstance(error, ModuleNotFoundError) and error.name == module
        cure = f"; run the command in the folder of {module}.py, or install it" if missing else ""
        raise BenchmarkError(f"{name} cannot be imported: {error}{cure}") from error
    if isinstance(found, type):
        raise BenchmarkError(
            f"{name} is a class; name an object of it, or a function of two images"
        )
    if not callable(found):
        try:
            check_matcher(found)
        except (TypeError, ValueError) as error:
            raise BenchmarkError(f"{name} is neither a function nor a matcher: {error}") from None
    return found


def run_benchmark(
    matchers: str | Sequence[str],
    split: Split = "dev",
    cases: str | Sequence[str] = (),
    scenes: str | Path | None = None,
    store: str | Path | None = None,
) -> dict[str, Any]:
    """Score matchers on the benchmark.

    Parameters
    ----------
    matchers : str or sequence of str
        Registered matchers, or functions as ``package.module:function``; ``__main__:function`` for
        one defined in a notebook. DIS, whose error is the unit of relative errors, is always added.
    split : {"dev", "test"}, optional
        Choose methods and settings on "dev", and score once on "test".
    cases : str or sequence of str, optional
        Kinds of cases, or prefixes of their names; all cases by default.
    scenes : str or Path, optional
        Folder with one subfolder per site of real scenes. Cases whose scene is absent are skipped.
    store : str or Path, optional
        Folder for scores and rendered twins; by default a folder in the user's cache. Stored
        scores are reused if code, matcher and case are unchanged.

    Returns
    -------
    dict
        Results of `gdiv.benchmark.results.summarise_benchmark`, and ``real``: those of
        `gdiv.benchmark.evaluation.evaluate_real`.

    Raises
    ------
    BenchmarkError
        If a function cannot be imported, all cases are skipped, or scores cannot be stored.
    TypeError
        If a matcher or a case is not given by its name.
    UnknownCaseError, UnknownMatcherError
        If there is no such case or matcher.

    Examples
    --------
    >>> import tempfile
    >>> store = tempfile.mkdtemp()
    >>> results = run_benchmark(["zero"], "dev", ["dev-drawn-tongue"], store=store)
    >>> [row["matcher"] for row in results["rows"] if row["group"] == "ice"]
    ['dis', 'zero']
    """
    matchers = _require_names(
        matchers,
        "matchers must be names: of registered matchers, or of functions as "
        "'package.module:function', in a notebook '__main__:function'",
    )
    cases = _require_names(cases, "cases must be names, such as case.name")
    if split == "dev" and "real" in cases:
        raise BenchmarkError("real pairs belong to the test split; add --split test")
    contestants = [contestant(name) for name in dict.fromkeys([UNIT, *matchers])]
    wanted = [name for name in cases if name != "real"]
    exact = list_cases(split, wanted) if wanted or not cases else []
    folder = _prepare_store(store)
    real_folder = Path(scenes) if scenes is not None else None
    if real_folder is not None and not real_folder.is_dir():
        raise BenchmarkError(f"the folder of real scenes, {real_folder}, does not exist")
    scores, skipped = evaluate(contestants, exact, folder, real_folder)
    if exact and len(skipped) == len(exact):
        raise BenchmarkError(f"all cases were skipped: {next(iter(skipped.values()))}")
    results = summarise_benchmark(contestants, exact, scores, skipped) if exact else {"rows": []}
    if split == "test" and (not cases or "real" in cases):
        results["real"], skipped_sites = evaluate_real(contestants, folder, real_folder)
        results["skipped"] = results.get("skipped", {}) | skipped_sites
    return results


def _require_names(values: Any, advice: str) -> Sequence[str]:
    """Names, given as one or several; raise an error with the advice for anything else."""
    if isinstance(values, str):
        return values.split(",")
    names = values if isinstance(values, Sequence) else [values]
    if any(not isinstance(name, str) for name in names):
        raise TypeError(advice)
    return names


def _prepare_store(store: str | Path | None) -> Path:
    """Folder for scores, which exists and can be written to."""
    try:
        folder = Path(store) if store is not None else cache_folder()
        folder.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=folder).close()
    except OSError as error:
        raise BenchmarkError(f"scores cannot be stored: {error}; pass a folder as store") from error
    return folder
