"""Run the benchmark for registered matchers or user-defined functions."""

import tempfile
from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from dask.base import tokenize

from gdiv.base.files import hash_parts
from gdiv.base.home import expanding_home
from gdiv.base.installation import code_hash
from gdiv.flow import plugins
from gdiv.flow.matching import match_images
from gdiv.flow.plugins import MatcherLike
from gdiv.validation.benchmark.cases import BenchmarkError, Split
from gdiv.validation.benchmark.evaluation import (
    Contestant,
    describe_failure,
    evaluate,
    evaluate_real,
    hash_arrays,
    match_contestant,
)
from gdiv.validation.benchmark.results import UNIT, summarise_benchmark
from gdiv.validation.benchmark.suite import cache_folder, list_cases

#: Cases whose texture or glacier was used to train the network shipped with gdiv.
TRAINED_ON = {
    "raft": ("dev-moved", "dev-twin-argentiere", "dev-twin-tasman"),
    "learned-solver": ("dev-twin-argentiere", "dev-twin-tasman"),
}
#: Displacement (u, v) in pixels of a second trial, for settings that only affect large motion.
LARGE_SHIFT = (16, -12)


def contestant(matcher: MatcherLike) -> Contestant:
    """Make a contestant from a matcher as in `run_benchmark`; one outside gdiv is tried first."""
    chosen = plugins.as_matcher(matcher)
    name = matcher if isinstance(matcher, str) else chosen.name
    if isinstance(chosen, plugins.FunctionMatcher):
        function = chosen.match  # without gdiv's estimate of errors, to time the function alone
    else:
        function = partial(match_images, matcher=chosen)
    module = name.partition(":")[0] if ":" in name else type(chosen).__module__
    package = module.partition(".")[0]
    if package == "gdiv" and matcher == chosen.name:
        return Contestant(name, function, code_hash(), TRAINED_ON.get(name, ()))
    entry = Contestant(name, function)
    identity = code_hash() + _try_matcher(entry)
    # After the trial, which loads the modules that the matcher imports only when it is called.
    files = sorted({*plugins.source_files(package), *plugins.neighbouring_modules(package)})
    identity += hash_parts(*(path.read_bytes() for path in files))[:16]
    if not isinstance(matcher, str):
        identity += tokenize(matcher)  # its settings, which no file contains
    return entry._replace(identity=identity)


def _try_matcher(entry: Contestant) -> str:
    """Try a matcher outside gdiv on small pairs, and return a hash of the results.

    Its source files do not determine its results: it may read weights, or be defined in a notebook.
    """
    pairs = [plugins.make_trial_pair(shift) for shift in (plugins.SHIFT, LARGE_SHIFT)]
    try:
        matches = [match_contestant(entry, *pair) for pair in pairs]
    except Exception as error:
        hint = "; matchers receive NumPy arrays (H, W)" if "ndarray" in str(error) else ""
        raise BenchmarkError(
            f"{entry.name} fails on a pair of {plugins.SIDE} x {plugins.SIDE} pixels: "
            f"{describe_failure(error)}{hint}"
        ) from error
    flow, _ = matches[0]
    plugins.warn_of_mistakes(entry.name, flow)
    return hash_arrays(array for match in matches for array in match if array is not None)


@expanding_home
def run_benchmark(
    matchers: MatcherLike | Sequence[MatcherLike],
    split: Split = "dev",
    cases: str | Sequence[str] = (),
    scenes: str | Path | None = None,
    store: str | Path | None = None,
) -> dict[str, Any]:
    """Score matchers on the benchmark.

    Parameters
    ----------
    matchers : str, Matcher, callable, or a sequence of these
        Names of registered matchers, matcher objects, functions, or either of the last two as
        ``package.module:object``. A function takes two images ``(H, W)`` and returns u and v, and
        optionally their standard errors, in pixels. DIS, the unit of relative errors, is added.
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
        ``split``, ``hash`` of the recipes of the cases, ``cases`` (their number by kind),
        ``skipped``, the scores of ``real`` pairs by site, and ``rows``: one per matcher and kind,
        and one for all but the smooth cases ("ice"). A row has the scores of each class of pixels
        as ``[value, low, high]``, and in ``behind`` the matchers whose error on ice is smaller in
        the same resamples.

    Raises
    ------
    BenchmarkError
        If a matcher fails, all cases are skipped, or scores cannot be stored.
    TypeError
        If a case is not given by its name.
    UnknownCaseError, UnknownMatcherError, MatcherImportError
        If there is no such case or matcher.

    Examples
    --------
    >>> import tempfile
    >>> store = tempfile.mkdtemp()
    >>> results = run_benchmark(["zero"], "dev", ["dev-drawn-tongue"], store=store)
    >>> [row["matcher"] for row in results["rows"] if row["group"] == "ice"]
    ['dis', 'zero']
    """
    cases = _as_list(cases)
    if not all(isinstance(name, str) for name in cases):
        raise TypeError("cases must be names, such as case.name")
    if split == "dev" and "real" in cases:
        raise BenchmarkError("real pairs belong to the test split; add --split test")
    contestants = _contestants([UNIT, *_as_list(matchers)])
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


def _as_list(values: Any) -> list[Any]:
    if isinstance(values, str):
        return values.split(",")
    return list(values) if isinstance(values, Sequence) else [values]


def _contestants(matchers: list[MatcherLike]) -> list[Contestant]:
    """Make one contestant per matcher; scores are stored by name, so names must differ."""
    distinct = [each for index, each in enumerate(matchers) if each not in matchers[:index]]
    contestants = [contestant(matcher) for matcher in distinct]
    name, count = Counter(each.name for each in contestants).most_common(1)[0]
    if count > 1:
        raise BenchmarkError(f"{count} matchers are named {name}; define one function for each")
    return contestants


def _prepare_store(store: str | Path | None) -> Path:
    try:
        folder = Path(store) if store is not None else cache_folder()
        folder.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=folder).close()
    except OSError as error:
        raise BenchmarkError(f"scores cannot be stored: {error}; pass a folder as store") from error
    return folder
