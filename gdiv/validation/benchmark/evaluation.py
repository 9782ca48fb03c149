"""Match every case with a matcher and store its scores, so that a benchmark can resume."""

import json
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from tqdm import tqdm

from gdiv.base.errors import counted
from gdiv.base.files import hash_parts, replacing, write_json
from gdiv.base.installation import PACKAGE
from gdiv.flow.matching import Match, check_components
from gdiv.images.arrays import Flow, Image
from gdiv.validation.benchmark.cases import BenchmarkError, Case, Pair
from gdiv.validation.benchmark.real_scenes import SITES, RealScenes, Site, needed_pairs, score_site
from gdiv.validation.benchmark.scores import BlockScores, score_blocks, sparsification
from gdiv.validation.benchmark.suite import load_case
from gdiv.validation.benchmark.textures import MissingSceneError

#: Side of the window that each matcher matches first, which loads packages and compiled kernels.
WARM_UP = 128


class Contestant(NamedTuple):
    """A matcher of the benchmark.

    `match` takes the reference and the secondary ``(H, W)``. It returns a `Match`, or u and v, and
    optionally their stated errors, in pixels; NaN where there is none.
    """

    name: str  # unique
    match: Callable[[Image, Image], Any]
    identity: str = ""  # settings and code; stored scores are reused only if it is equal
    trained_on: tuple[str, ...] = ()  # prefixes of cases whose texture or glacier it was trained on


class CaseScores(NamedTuple):
    """Scores of one matcher on one case."""

    blocks: BlockScores
    seconds_per_megapixel: float
    ause: float  # NaN without stated errors


def evaluate(
    contestants: Sequence[Contestant],
    cases: Sequence[Case],
    store: Path,
    scenes: Path | None = None,
) -> tuple[dict[str, dict[str, CaseScores]], dict[str, str]]:
    """Return scores by matcher and case, reused from `store`, and the reason of each skipped case.

    All matchers run on one case before the next, so that drifts in machine speed affect them
    equally.
    """
    scores: dict[str, dict[str, CaseScores]] = {each.name: {} for each in contestants}
    skipped = {}
    warm = set()
    reused: Counter[str] = Counter()
    for case in tqdm(cases, desc="benchmark", unit="case"):
        try:
            pair = load_case(case, scenes, store / "twins")
        except MissingSceneError as error:
            skipped[case.name] = str(error)
            continue
        content = hash_arrays(pair)
        for contestant in contestants:
            file = _score_file(store, contestant, f"{case.name}-{content}.npz")
            if file.is_file():
                reused[contestant.name] += 1
            else:
                if contestant.name not in warm:
                    warm.add(contestant.name)
                    match_contestant(contestant, *(image[:WARM_UP, :WARM_UP] for image in pair[:2]))
                try:
                    _store_scores(contestant, pair, file)
                except Exception as error:
                    raise BenchmarkError(
                        f"{contestant.name} failed on case {case.name}: "
                        f"{describe_failure(error)}; the same command resumes with this case"
                    ) from error
            scores[contestant.name][case.name] = _read(file)
    if reused:
        listed = ", ".join(f"{name} ({counted(count, 'case')})" for name, count in reused.items())
        print(f"scores reused: {listed}; to compute them again, remove {store / 'scores'}")
    return scores, skipped


def describe_failure(error: Exception) -> str:
    """Describe the error of a matcher, with the last line outside gdiv and installed packages."""
    message = traceback.format_exception_only(error)[-1].strip()
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        file = Path(frame.filename)
        if not file.is_relative_to(PACKAGE) and "site-packages" not in file.parts:
            return f"{message} ({file.name}, line {frame.lineno})"
    return message


def hash_arrays(arrays: Iterable[npt.NDArray[Any]]) -> str:
    """Hash the content of arrays to eight hexadecimal digits."""
    return hash_parts(*(np.asarray(array, np.float32).tobytes() for array in arrays))[:8]


def _score_file(store: Path, contestant: Contestant, name: str) -> Path:
    identity = hash_parts(f"{contestant.name} {contestant.identity}")[:12]
    return store / "scores" / identity / name


def match_contestant(
    contestant: Contestant, reference: Image, secondary: Image
) -> tuple[Flow, Flow | None]:
    """Return the flow and the stated errors ``(2, H, W)``, in pixels, that a matcher finds.

    The matcher gets copies of the images, which it may change.
    """
    found = contestant.match(reference.copy(), secondary.copy())
    if isinstance(found, Match):
        found = found.u, found.v, found.sigma_u, found.sigma_v
    return check_components(contestant.name, found, reference.shape)


def _store_scores(contestant: Contestant, pair: Pair, file: Path) -> None:
    start = time.perf_counter()
    flow, sigma = match_contestant(contestant, pair.reference, pair.secondary)
    seconds = time.perf_counter() - start
    ause = float("nan") if sigma is None else sparsification(pair, flow, sigma)
    megapixels = pair.reference.size / 1e6
    sums = score_blocks(pair, flow, sigma)
    blocks = {key: value.astype(np.float32) for key, value in sums._asdict().items()}
    file.parent.mkdir(parents=True, exist_ok=True)
    with replacing(file) as partial, partial.open("wb") as stream:
        np.savez_compressed(stream, seconds=seconds / megapixels, ause=ause, **blocks)


def _read(file: Path) -> CaseScores:
    with np.load(file) as stored:
        blocks = {key: stored[key].astype(np.float64) for key in BlockScores._fields}
        return CaseScores(BlockScores(**blocks), float(stored["seconds"]), float(stored["ause"]))


def evaluate_real(
    contestants: Sequence[Contestant],
    store: Path,
    scenes: Path | None = None,
    sites: Sequence[Site] = SITES,
) -> tuple[dict[str, dict[str, Any]], dict[str, str]]:
    """Score matchers on real pairs; return results by site, and the reason of each skipped site.

    A result has ``scores`` by matcher, and the ``caveat`` and ``block_grid`` of `RealScenes`.
    """
    results: dict[str, dict[str, Any]] = {}
    skipped = {}
    for place in tqdm(sites, desc="real pairs", unit="place"):
        try:
            real = RealScenes(scenes, place)
        except MissingSceneError as error:
            skipped[place.folder] = str(error)
            continue
        content = hash_arrays([*real.images.values(), real.ice, real.stable])
        by_matcher = {}
        for contestant in contestants:
            file = _score_file(store, contestant, f"real-{place.folder}-{content}.json")
            if not file.is_file():
                file.parent.mkdir(parents=True, exist_ok=True)
                write_json(file, _score_real(contestant, real), indent=None)
            # Scores that are missing are stored as NaN, which is not valid JSON.
            by_matcher[contestant.name] = json.loads(
                file.read_text(encoding="utf-8"), parse_constant=lambda _: None
            )
        results[place.folder] = {
            "scores": by_matcher,
            "caveat": real.caveat,
            "block_grid": real.block_grid,
        }
    return results, skipped


def _score_real(contestant: Contestant, real: RealScenes) -> dict[str, Any]:
    flows = {
        (first, second): match_contestant(contestant, real.images[first], real.images[second])[0]
        for first, second in needed_pairs(real.site)
    }
    return {name: list(estimate) for name, estimate in score_site(real, flows).items()}
