"""Tables of the pages of the site, from published claims and costs."""

from collections.abc import Mapping, Sequence
from typing import Any

from published_values import (
    STUDY_MATCHERS,
    Claims,
    format_claim,
    format_estimate,
    format_table,
)

from gdiv.flow.registry import matcher_label
from gdiv.study.published import CHAIN, errors_at_gps, fill_in_claims

__all__ = ["demo_cost", "demo_table", "gps_table", "state_gains"]

#: Matchers of the demo, in the order of its table.
DEMO_MATCHERS = (*CHAIN, "learned-solver", "raft-alone", *STUDY_MATCHERS[1:], "zero")
GAINS = (
    """**The paper's recipe works on a bare tongue in a clear year**, and the paper claims only the
    tongue. Its solver errs there by {paper.best_tongue:.1f} m/yr in the best year, and by
    {paper.worst_tongue:.1f} in the worst.""",
    """**Most of the gain is due to the solver.** Its search and its registration bring
    {means.paper-horn-schunck.at_stakes:.1f} m/yr down to {rungs.single-pairs.at_stakes:.1f} on
    single pairs. All scenes at once give {means.joint-labels.at_stakes:.1f}.""",
    """**Training on one glacier adds little.** The joint RAFT learns no image features, and maps
    the scenes that gave its labels. With five constants set by hand, it already reaches
    {rungs.untrained.at_stakes:.1f} m/yr.""",
)


def _valid_percent(claims: Claims, name: str) -> str:
    """Percentage of the ice where the mosaic of a matcher has a value."""
    return f"{100 * claims[f'mosaic.{name}.valid']['value']:.0f}"


def demo_table(claims: Claims) -> str:
    """Errors of the demo's annual mosaics against the twin's truth, one row per matcher."""
    heads = ("matcher", "RMSE on all ice", "valid, %", "RMSE there", "bias, %", "coverage")
    rows = [
        (
            matcher_label(name),
            format_claim(claims, f"mosaic.{name}.rmse_all", "{:.1f}"),
            _valid_percent(claims, name),
            format_estimate(claims, f"mosaic.{name}.rmse", "{:.1f}"),
            format_claim(claims, f"mosaic.{name}.along", "{:+.0f}"),
            format_claim(claims, f"mosaic.{name}.covered"),
        )
        for name in DEMO_MATCHERS
    ]
    return "\n".join(format_table(heads, rows))


def gps_table() -> str:
    """The errors at GPS that notebook 00 shows."""
    table = errors_at_gps(zones=True)
    return "\n".join(format_table(list(table), table.to_numpy().tolist()))


def state_gains(claims: Claims) -> str:
    """State where the paper's recipe works, and what each step beyond it is worth."""
    return "\n".join(f"- {fill_in_claims(text, claims)}" for text in GAINS)


def demo_cost(costs: Sequence[Mapping[str, Any]]) -> str:
    """Time, memory and disk space of the latest measured demo."""
    *_, run = (run for run in costs if run["profile"] == "demo")
    return (
        f"`make study` takes about {run['processor_minutes']:.0f} core-minutes "
        f"without a GPU, {run['memory']:.1f} GB of memory per notebook, and "
        f"{run['disk']:.1f} GB of disk. Its first call also installs 2 to 3 GB of packages, which "
        "can take another ten minutes."
    )
