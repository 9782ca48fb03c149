"""Results of the benchmark: rows with intervals, ranks of the matchers, and printed tables."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from gdiv.flow.registry import matcher_label
from gdiv.validation.benchmark.cases import KINDS, Case, split_hash
from gdiv.validation.benchmark.evaluation import CaseScores, Contestant
from gdiv.validation.benchmark.scores import CLASSES, Resampling, estimate, summarise

#: Matcher whose error is the unit of relative errors: OpenCV's DIS at its finest scale, on local
#: contrast. Of the dense matchers available in libraries, it is the best on real scenes.
UNIT = "dis"
#: Row that duplicates the unit.
REPEATED = ("dis",)
#: End of the name of a row with settings chosen on the dev split.
TUNED = ", tuned"


def summarise_benchmark(
    contestants: Sequence[Contestant],
    cases: Sequence[Case],
    scores: Mapping[str, Mapping[str, CaseScores]],
    skipped: Mapping[str, str],
) -> dict[str, Any]:
    """Summarise the scores of `evaluate` as the results that `gdiv.run_benchmark` describes."""
    scored = [case for case in cases if case.name not in skipped]
    rows = []
    groups = {"ice": [case for case in scored if case.kind != "smooth"]}
    groups |= {kind: [case for case in scored if case.kind == kind] for kind in KINDS}
    groups = {group: members for group, members in groups.items() if members}
    for group, members in groups.items():
        names = [case.name for case in members]
        blocks = {name: len(scores[contestants[0].name][name].blocks.pixels) for name in names}
        resampling = Resampling(blocks)
        errors = {name: _log_errors(each, resampling) for name, each in scores.items()}
        for contestant in contestants:
            own = {name: scores[contestant.name][name] for name in names}
            ratios = {
                name: _relative_error(errors[contestant.name], error, resampling)
                for name, error in errors.items()
            }
            row = _row(contestant, group, own, resampling)
            row["relative"] = ratios[UNIT]
            lower_ends = {name: ratio["ice"][1] for name, ratio in ratios.items() if "ice" in ratio}
            row["behind"] = [name for name, low in lower_ends.items() if low and low > 1]
            rows.append(row)
    return {
        "split": cases[0].split,
        "hash": split_hash(cases),
        "cases": {group: len(members) for group, members in groups.items()},
        "skipped": dict(skipped),
        "rows": rows,
    }


def _row(
    contestant: Contestant, group: str, scores: Mapping[str, CaseScores], resampling: Resampling
) -> dict[str, Any]:
    blocks = {name: each.blocks for name, each in scores.items()}
    ause = [each.ause for each in scores.values() if np.isfinite(each.ause)]
    seconds = [each.seconds_per_megapixel for each in scores.values()]
    return {
        "matcher": contestant.name,
        "group": group,
        "classes": {
            name: {key: _rounded(each) for key, each in values.items()}
            for name, values in summarise(blocks, resampling).items()
        },
        "seconds_per_megapixel": _round(np.median(seconds)),
        "ause": _round(np.mean(ause)) if ause else None,
        "trained_on": sum(name.startswith(contestant.trained_on) for name in scores),
    }


def _log_errors(
    scores: Mapping[str, CaseScores], resampling: Resampling
) -> npt.NDArray[np.float64]:
    """Logarithm of the mean error ``(replicates, cases, classes)``; not finite where undefined.

    Missing vectors count as no motion, so that leaving out difficult pixels gains nothing.
    """
    errors = []
    for name in resampling.names:
        blocks, weights = scores[name].blocks, resampling.blocks[name]
        with np.errstate(divide="ignore", invalid="ignore"):
            mean = (weights @ blocks.filled) / (weights @ (blocks.pixels + blocks.missing))
            errors.append(np.log(mean))
    return np.stack(errors, axis=1)


def _relative_error(
    own: npt.NDArray[np.float64], other: npt.NDArray[np.float64], resampling: Resampling
) -> dict[str, list[float | None]]:
    """Error of a matcher relative to that of another, ``[value, low, high]`` of each class.

    It is a geometric mean, so every case has the same weight, however far its ice moves. Both
    errors are from the same resamples, so that differences between cases cancel.
    """
    with np.errstate(invalid="ignore"):
        ratio = own - other
        weights = resampling.cases[..., None] * np.isfinite(ratio)
        total = (weights * np.nan_to_num(ratio, posinf=0, neginf=0)).sum(axis=1)
        mean = np.exp(total / weights.sum(axis=1))
    return {
        name: _rounded(estimate(mean[:, number]))
        for number, name in enumerate(CLASSES)
        if np.isfinite(mean[0, number])
    }


def _round(value: Any) -> float | None:
    """Round to four significant digits; None if not finite, as JSON requires."""
    return float(f"{value:.4g}") if np.isfinite(value) else None


def _rounded(values: Sequence[float]) -> list[float | None]:
    return [_round(value) for value in values]


def format_results(results: Mapping[str, Any], group: str = "ice") -> str:
    """Format one group of cases as a table, the smallest relative error first.

    *missing* is the fraction of the ice without a vector, which counts as no motion in the relative
    error and is left out of the others. *in 1 sigma* is the coverage, 0.68 if well calibrated.
    """
    rows = [row for row in results["rows"] if row["group"] == group]
    rows = [row for row in rows if "ice" in row["relative"]]
    if not rows:
        return f"no scores for the group {group!r}"
    rows.sort(key=lambda row: row["relative"]["ice"][0])
    names = [row["matcher"] + (" *" if row["trained_on"] else "") for row in rows]
    width = max(map(len, names))
    lines = [
        f"{'':3} {'':{width}}  {'error on ice rel. to ' + UNIT:>27}  {'on ice, px':>10}  "
        f"{'margin, px':>10}  {'bias, >2 px':>11}  {'missing':>7}  {'in 1 sigma':>10}  "
        f"{'s/Mpx':>6}"
    ]
    for rank, name, row in zip(shared_ranks(rows), names, rows, strict=True):
        value, low, high = row["relative"]["ice"]
        error = _format_score(row, "ice", "error", "{:.3f}")
        margin = _format_score(row, "margin", "error", "{:.3f}")
        bias = _format_score(row, "ice", "bias", "{:+.1%}").replace("%", " %")
        missing = _format_score(row, "ice", "missing", "{:.0%}").replace("%", " %")
        if "ice" not in row["classes"]:  # classes without any vector have no scores
            missing = "100 %"
        coverage = _format_score(row, "ice", "coverage", "{:.2f}")
        lines.append(
            f"{rank:3} {name:{width}}  {value:12.2f} ({low:.2f} to {high:.2f})  {error:>10}  "
            f"{margin:>10}  {bias:>11}  {missing:>7}  {coverage:>10}  "
            f"{row['seconds_per_megapixel']:6.2f}"
        )
    count = max(row["trained_on"] for row in rows)
    if count:
        total = results["cases"][group]
        lines.append(f"* trained on the texture or the glacier of {count} of the {total} cases")
    return "\n".join(lines)


def _format_score(row: Mapping[str, Any], pixels: str, score: str, template: str) -> str:
    value = row["classes"].get(pixels, {}).get(score, [None])[0]
    return "-" if value is None else template.format(value)


def shared_ranks(rows: Sequence[Mapping[str, Any]]) -> list[int]:
    """Rank sorted rows; a matcher shares a rank unless the first matcher of the rank is better.

    That is so if the 95 % interval of the ratio of their errors lies above 1.
    """
    ranks: list[int] = []
    first = ""
    for number, row in enumerate(rows):
        if not ranks or first in row["behind"]:
            ranks.append(number + 1)
            first = row["matcher"]
        else:
            ranks.append(ranks[-1])
    return ranks


def format_real(results: Mapping[str, Any]) -> str:
    """Format the results of `evaluate_real` as one table per site, with its caveat."""
    lines = []
    for place, result in results.items():
        scores = result["scores"]
        names = list(next(iter(scores.values())))
        width = max(map(len, scores))
        lines += ["", f"{place}: {result['caveat']}"]
        lines += [f"{'':{width}}  " + "  ".join(f"{name:>22}" for name in names)]
        for matcher, row in scores.items():
            cells = [
                "-" if None in row[name] else "{:.3f} ({:.3f}-{:.3f})".format(*row[name])
                for name in names
            ]
            lines.append(f"{matcher:{width}}  " + "  ".join(f"{cell:>22}" for cell in cells))
    return "\n".join(lines)


def best_rows(results: Mapping[str, Any], group: str = "ice") -> list[Mapping[str, Any]]:
    """Select the rows of all cases with glacier-like motion, with one row per matcher.

    Parameters
    ----------
    results : dict
        Published results, from ``gdiv.load_published("benchmark")``.
    group : str, optional
        One kind of these cases, such as "moved"; all by default.

    Returns
    -------
    list of dict
        Rows, the smallest relative error first; that with tuned settings if a matcher has two.
    """
    rows = sorted_rows(results, group)
    names = {row["matcher"] for row in rows}
    return [row for row in rows if row["matcher"] + TUNED not in names]


def sorted_rows(results: Mapping[str, Any], group: str) -> list[Mapping[str, Any]]:
    """Sort a group's published rows by relative error, without tuned rows of default settings."""
    settings = {name: facts["settings"] for name, facts in results["rows"].items()}

    def is_repeated(name: str) -> bool:
        default = name.removesuffix(TUNED)
        kept_default = default != name and settings[default] == settings[name]
        return name in REPEATED or kept_default

    chosen = [row for row in results["test"]["rows"] if row["group"] == group]
    chosen = [row for row in chosen if not is_repeated(row["matcher"])]
    return sorted(chosen, key=lambda row: row["relative"]["ice"][0])


def label_row(name: str) -> str:
    """Label the only row of a matcher.

    Parameters
    ----------
    name : str
        Name of the row.

    Returns
    -------
    str
        Name without a remark on the settings.
    """
    plain = name.removesuffix(TUNED).removesuffix(", default settings")
    plain = plain.removesuffix(", finest scale 0")  # the default of the matcher "dis"
    # Stored results keep the name that these settings had when they were scored.
    plain = plain.replace("likely settings of the paper", "customary settings")
    return matcher_label(plain)
