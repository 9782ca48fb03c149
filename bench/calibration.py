"""Calibrate the stated errors of every matcher on the dev split, and score them on the test split.

The scores are printed. `--fit` first fits the scale and powers of `gdiv.flow.calibration` to the
dev split and further cases of its kinds, and ships them; `--matchers` limits both steps.
"""

import argparse
import multiprocessing
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace
from functools import cache, partial
from importlib.resources import files
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
from kept_results import kept_folder
from method_versions import MATCHERS as VERSIONED
from public_cases import describe_sources, fetch_scenes, list_public
from scipy import optimize, stats
from threads import set_threads
from tqdm import tqdm

from gdiv.base.files import hash_file, read_record, write_json
from gdiv.flow.calibration import (
    ANY,
    CALIBRATIONS,
    FAILED,
    IMAGES_ALONE,
    MIN_SECOND,
    WITH_SECOND,
    Calibration,
    calibrate,
    local_rms,
    second_predictor,
)
from gdiv.flow.matching import measure_displacement
from gdiv.flow.registry import get_matcher
from gdiv.validation.benchmark.cases import Case, Split
from gdiv.validation.benchmark.scores import CLASSES, pixel_classes, sparsification_area
from gdiv.validation.benchmark.suite import load_case
from gdiv.validation.real_data.sets import TEXTURES

__all__ = ["Sample", "collect", "fit", "list_all", "main", "score"]

SHIPPED = Path(str(files("gdiv.flow.matchers").joinpath(CALIBRATIONS)))
MATCHERS = tuple(VERSIONED)
#: Added to the seeds of the dev split for further cases.
FURTHER_SEEDS = (500, 900)
#: Pixels drawn from each case, and fraction of them on ice.
PIXELS = 4000
ICE = 0.75
PROCESSES = 2
#: Fraction of a normal distribution within one standard deviation.
WITHIN_SIGMA = 0.683
#: Initial values of the fit: scale, powers, minimum error.
FIRST = {IMAGES_ALONE: (1.0, 1.0, 0.0, 0.01), WITH_SECOND: (1.0, 0.6, 0.5, 0.01)}
#: True error beyond which a match has failed, pixels.
LARGE_ERROR = 2.0


@dataclass
class Sample:
    """Pixels of one case.

    Attributes
    ----------
    case : str
        Name of the case.
    image_error, second, error : ndarray, shape (2, N)
        Image-based errors, the second predictor, and the true errors, in pixels.
    residual : ndarray, shape (N,)
        Forward-backward error in pixels.
    classes : ndarray of bool, shape (classes, N)
        Pixels of each of `gdiv.validation.benchmark.scores.CLASSES`.
    """

    case: str
    image_error: npt.NDArray[np.float64]
    second: npt.NDArray[np.float64]
    error: npt.NDArray[np.float64]
    residual: npt.NDArray[np.float64]
    classes: npt.NDArray[np.bool_]


def list_all(split: Split) -> Iterator[Case]:
    """List the cases of a split; of the dev split with further seeds.

    Parameters
    ----------
    split : {"dev", "test"}
        Split.

    Yields
    ------
    Case
        Cases.
    """
    cases = list_public(split)
    yield from cases
    for seed in FURTHER_SEEDS if split == "dev" else ():
        for case in cases:
            if case.kind in ("drawn", "moved"):
                yield replace(case, name=f"{case.name}-{seed}", seed=case.seed + seed)


def collect(case: Case, scenes: Path, matchers: Sequence[str] = MATCHERS) -> list[Sample]:
    """Match a case with every matcher in both directions.

    Parameters
    ----------
    case : Case
        Case.
    scenes : Path
        Folder with one subfolder per site of real scenes.
    matchers : sequence of str, optional
        Names of the matchers.

    Returns
    -------
    list of Sample
        One per matcher.

    Raises
    ------
    MissingSceneError
        If the scene of the case is absent: without it, the calibration would rest on other cases.
    """
    set_threads(1)
    return [_measure(case, name, scenes, _store(name, scenes)) for name in matchers]


@cache
def _hash_scenes(scenes: Path) -> list[str]:
    return [
        hash_file(path)
        for name in TEXTURES
        for path in sorted((scenes / Path(name).name).rglob("*.tif"))
    ]


def _store(matcher: str, scenes: Path) -> Path:
    return kept_folder(
        "errors",
        f"{matcher} benchmark",
        matcher,
        _measure,
        describe_sources(),
        _hash_scenes(scenes),
    )


def _twins() -> Path:
    return kept_folder("twins", "benchmark", describe_sources())


def _measure(case: Case, matcher: str, scenes: Path, store: Path) -> Sample:
    """Measure the pixels of a case with one matcher, and store them."""
    file = store / f"{case.name}-{matcher}.npz"
    if not file.is_file():
        pair = load_case(case, scenes, _twins())
        measured = measure_displacement(
            get_matcher(matcher), pair.reference, pair.secondary, check_consistency=True
        )
        second = np.broadcast_to(
            second_predictor(measured.stated, measured.residual), measured.flow.shape
        )
        is_sampled = pair.counted & measured.valid & np.isfinite(pair.flow).all(0)
        rng = np.random.default_rng(case.seed)
        rows, columns = np.nonzero(is_sampled)
        ice = pair.ice[is_sampled]
        weights = np.where(ice, ICE / ice.sum(), (1 - ICE) / max((~ice).sum(), 1))
        chosen = rng.choice(rows.size, min(PIXELS, rows.size // 4), False, weights / weights.sum())
        sampled_pixels = (..., rows[chosen], columns[chosen])
        file.parent.mkdir(parents=True, exist_ok=True)
        classes = pixel_classes(pair)
        np.savez_compressed(
            file,
            image_error=np.broadcast_to(measured.image_error, second.shape)[sampled_pixels],
            second=second[sampled_pixels],
            error=(measured.flow - pair.flow)[sampled_pixels],
            residual=local_rms(measured.residual)[sampled_pixels],
            classes=np.stack([classes[name] for name in CLASSES])[sampled_pixels],
        )
    with np.load(file) as stored:
        return Sample(case.name, **{name: stored[name] for name in stored.files})


def fit(samples: Sequence[Sample], kind: str) -> Calibration:
    """Fit scale and powers by quantile regression.

    Parameters
    ----------
    samples : sequence of Sample
        Pixels of all cases.
    kind : str
        Without or with the second predictor.

    Returns
    -------
    Calibration
        Scale and powers.
    """
    image_error, error = (
        np.concatenate([getattr(sample, name).ravel() for sample in samples])
        for name in ("image_error", "error")
    )
    second = np.concatenate([sample.second.ravel() for sample in samples])
    target = np.log(np.abs(error) + 1e-4)
    log_image, log_second = np.log(image_error), np.log(second + MIN_SECOND)

    def loss(values: npt.NDArray[np.float64]) -> float:
        log_scale, a, b, log_least = values
        predicted = log_scale + a * log_image + (b * log_second if kind == WITH_SECOND else 0)
        predicted = 0.5 * np.logaddexp(2 * predicted, 2 * log_least)
        difference = target - predicted
        pinball = np.maximum(WITHIN_SIGMA * difference, (WITHIN_SIGMA - 1) * difference)
        return float(pinball.mean())

    scale, a, b, least = FIRST[kind]
    first = (np.log(scale), a, b, np.log(least))
    found = optimize.minimize(loss, first, method="Nelder-Mead", options={"maxiter": 600}).x
    b = found[2] if kind == WITH_SECOND else 0.0
    a = found[1] if log_image.any() else 0.0  # a matcher that knows its errors has no other
    values = (np.exp(found[0]), a, b, np.exp(found[3]))
    return Calibration(*(round(float(value), 4) for value in values))


def _fitted_pixels(matcher: str, samples: Sequence[Sample]) -> Sequence[Sample]:
    """All pixels, or the ice of glacier-like cases for a matcher that knows its errors.

    Elsewhere its errors are below `MIN_SECOND`, and would bend the power for all others.
    """
    if matcher == ANY or not getattr(get_matcher(matcher), "knows_its_errors", False):
        return samples
    return [
        replace(
            each, image_error=each.image_error[ice], second=each.second[ice], error=each.error[ice]
        )
        for each in samples
        if "-smooth-" not in each.case
        for ice in [np.s_[:, each.classes[CLASSES.index("ice")]]]
    ]


def score(samples: Sequence[Sample], sigmas: Sequence[npt.NDArray[np.float64]]) -> dict[str, Any]:
    """Score stated errors.

    Parameters
    ----------
    samples : sequence of Sample
        Pixels of all cases.
    sigmas : sequence of ndarray, shape (2, N)
        Stated errors of each case, in pixels.

    Returns
    -------
    dict
        ``coverage`` of each class of pixels; the mean over cases of ``ause`` on ice and of its
        expectation if errors were Rayleigh distributed with the stated errors (``ause_of_sigma``);
        ``crps`` in pixels; the fraction of ice ``kept``, the fraction of it with large errors,
        ``far_off``, and the latter in the worst case, ``worst``.
    """
    rng = np.random.default_rng(0)
    rows = []
    for sample, sigma in zip(samples, sigmas, strict=True):
        ice = sample.classes[CLASSES.index("ice")]
        error = np.hypot(*sample.error[:, ice])
        stated = np.hypot(*sigma[:, ice])
        simulated = stated * rng.rayleigh(size=stated.size)
        kept = sigma[:, ice].max(0) <= FAILED
        rows.append(
            {
                "ause": sparsification_area(error, stated),
                "ause_of_sigma": sparsification_area(simulated, stated),
                "crps": _crps(sample.error[:, ice], sigma[:, ice]),
                "kept": kept.mean(),
                "far_off": (error[kept] > LARGE_ERROR).mean() if kept.any() else np.nan,
            }
        )
    table = pd.DataFrame(rows)
    values = table.mean().to_dict() | {"worst": table.far_off.max()}
    inside = np.abs(np.hstack([sample.error for sample in samples])) <= np.hstack(sigmas)
    classes = np.hstack([sample.classes for sample in samples])
    coverage = {
        name: round(float(inside[:, mask].mean()), 3)
        for name, mask in zip(CLASSES, classes, strict=True)
        if mask.any()
    }
    return {"coverage": coverage} | {name: round(float(v), 4) for name, v in values.items()}


def _crps(error: npt.NDArray[np.float64], sigma: npt.NDArray[np.float64]) -> float:
    """Mean continuous ranked probability score of normal distributions (Gneiting et al. 2005)."""
    z = error / sigma
    normal = stats.norm
    return float((sigma * (z * (2 * normal.cdf(z) - 1) + 2 * normal.pdf(z) - np.pi**-0.5)).mean())


def _collect_split(split: Split, scenes: Path, matchers: Sequence[str]) -> dict[str, list[Sample]]:
    """Samples of all cases of a split, by matcher."""
    cases = list(list_all(split))
    for case in cases:
        if case.kind == "twin":  # rendered here, so that no two processes render the same twin
            load_case(case, scenes, _twins())
    context = multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(PROCESSES, mp_context=context) as pool:
        measured = pool.map(partial(collect, scenes=scenes, matchers=matchers), cases)
        found = list(tqdm(measured, split, total=len(cases)))
    return {name: [samples[number] for samples in found] for number, name in enumerate(matchers)}


def _fit_all(scenes: Path, matchers: Sequence[str]) -> None:
    dev = _collect_split("dev", scenes, matchers)
    together = [
        sample
        for number, samples in enumerate(dev.values())
        for sample in samples[number :: len(MATCHERS)]
    ]
    pooled = {ANY: together} if set(matchers) == set(MATCHERS) else {}
    calibrations = {
        name: {kind: fit(_fitted_pixels(name, samples), kind) for kind in FIRST}
        for name, samples in tqdm((dev | pooled).items(), desc="fit")
    }
    stored = {
        name: {kind: values._asdict() for kind, values in kinds.items()}
        for name, kinds in calibrations.items()
    }
    fitted_to = f"{len(dev[matchers[0]])} cases of the dev split's kinds"
    stored = read_record(SHIPPED).get("matchers", {}) | stored
    write_json(SHIPPED, {"fitted_to": fitted_to, "matchers": stored})


def _score_matcher(name: str, scenes: Path, calibrations: dict[str, Any]) -> dict[str, Any]:
    samples = _collect_split("test", scenes, [name])[name]
    sigmas = {
        kind: [calibrate(s.image_error, s.second, Calibration(**values)) for s in samples]
        for kind, values in calibrations.items()
    }
    sigmas["second predictor alone"] = [s.second for s in samples]
    sigmas["forward-backward alone"] = [np.stack([s.residual] * 2) / 2 for s in samples]
    return {method: score(samples, stated) for method, stated in sigmas.items()}


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--scenes", type=Path, help="a copy of the downloaded scenes")
    parser.add_argument("--matchers", nargs="+", choices=MATCHERS, default=MATCHERS)
    parser.add_argument("--fit", action="store_true", help="else score the shipped calibration")
    arguments = parser.parse_args()
    scenes, matchers = arguments.scenes or fetch_scenes(), arguments.matchers
    if arguments.fit:
        _fit_all(scenes, matchers)
    calibrations = read_record(SHIPPED)["matchers"]
    for name in matchers:
        for method, scores in _score_matcher(name, scenes, calibrations[name]).items():
            print(f"{name}, {method}: {scores}", flush=True)


if __name__ == "__main__":
    main()
