"""Text and tables of the comparison with GPS on the Rhone Glacier."""

from collections.abc import Mapping
from typing import Any

from published_values import (
    MISSING,
    Claims,
    format_claim,
    format_estimate,
    format_table,
    paper_stake_errors,
)

from gdiv.study.published import STAKES

__all__ = ["gps_run", "gps_scores", "gps_sites", "gps_unfiltered"]

Published = Mapping[str, Any]


def gps_scores(rhone: Published) -> str:
    """Scores with the default filters, beside those of the paper."""
    heads = (
        "matcher",
        "surveys with a velocity",
        "speed error, m/yr",
        "vector error, m/yr",
        "bias, %",
        "within 1 sigma",
    )
    claims = rhone["claims"]
    rows = [
        (label, *_scores(claims, name), _count(claims, name, "within", "compared"))
        for name, label in rhone["labels"].items()
    ]
    methods = {"horn-schunck": "Horn-Schunck", "raft": "RAFT"}
    for (name, label), misfit in zip(methods.items(), paper_stake_errors(), strict=True):
        bias = 100 * (STAKES[name].sum() / STAKES.measured.sum() - 1)
        cells = (f"{len(STAKES)} of {len(STAKES)}", f"{misfit:.1f}", MISSING, f"{bias:+.0f}")
        rows.append((f"*the paper's {label}, Mer de Glace*", *cells, MISSING))
    return "\n".join(format_table(heads, rows))


def gps_unfiltered(rhone: Published) -> str:
    """Scores with no vector removed, so that all matchers are compared at the same surveys."""
    heads = (
        "matcher",
        "surveys with a velocity",
        "speed error, m/yr",
        "vector error, m/yr",
        "bias, %",
    )
    labels = rhone["labels"] | {"zero": "zero motion"}
    rows = [
        (label, *_scores(rhone["claims"], f"{name}-unfiltered")) for name, label in labels.items()
    ]
    return "\n".join(format_table(heads, rows))


def gps_sites(rhone: Published) -> str:
    """Estimated speed at each site as a percentage of the surveyed one."""
    heads = ("matcher", *(f"{site}, {speed:.0f} m/yr" for site, speed in rhone["gps"].items()))
    rows = []
    for name, label in rhone["labels"].items():
        ratios = (rhone["sites"][name][site] for site in rhone["gps"])
        rows.append((label, *(f"{100 * r:.0f} % ({n})" if n else MISSING for r, n in ratios)))
    return "\n".join(format_table(heads, rows))


def gps_run(rhone: Published) -> str:
    """Scenes, pairs and traffic of the published run."""
    values = {key: claim["value"] for key, claim in rhone["claims"].items()}
    images, api = rhone["traffic"]["images"], rhone["traffic"]["STAC API"]
    return (
        f"The run uses {values['scenes.used']:.0f} of {values['scenes.found']:.0f} scenes, in "
        f"{values['pairs.further']:.0f} pairs for the first two years and "
        f"{values['pairs.validation']:.0f} for the last. It makes {api['requests']} requests to "
        f"the STAC API and {images['requests']} for images, which return "
        f"{images['bytes'] / 1e6:.1f} MB; `gdiv search` estimates "
        f"{rhone['estimated_bytes'] / 1e6:.1f} MB."
    )


def _scores(claims: Claims, name: str) -> tuple[str, ...]:
    """Count, errors and bias of one row."""
    return (
        _count(claims, name, "compared", "surveys"),
        format_estimate(claims, f"stakes.{name}.misfit", "{:.1f}"),
        format_estimate(claims, f"stakes.{name}.vector_misfit", "{:.1f}"),
        format_estimate(claims, f"stakes.{name}.speed_bias", "{:+z.0f}"),
    )


def _count(claims: Claims, name: str, part: str, whole: str) -> str:
    """A count of surveys, such as "9 of 18"."""
    return " of ".join(
        format_claim(claims, f"stakes.{name}.{key}", "{:.0f}") for key in (part, whole)
    )
