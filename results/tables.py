"""Blocks from the study of the Rhone Glacier, and the cost of the demo."""

from collections.abc import Mapping, Sequence
from typing import Any

from published_values import Claims, format_table

from gdiv.study.published import errors_at_gps, fill_in_claims

__all__ = ["demo_cost", "gps_table", "short_table", "state_gains", "state_learning"]

#: Rows of the README, in words that need no other page.
SHORT_ROWS = {
    "zero motion": "no motion at all, as a baseline",
    "the paper's RAFT, narrow": "RAFT on single pairs, as in the paper but smaller",
    "joint Horn-Schunck": "Horn-Schunck on all pairs at once",
    "joint RAFT": 'RAFT on all pairs at once ("joint" in the picture)',
    "the stack": "**the stack**",
}
#: Rows that the study takes from the comparison, which has a table of its own.
PEERS = ("learned solver", "autoRIFT")
#: The zones differ in speed as well as in snow, so their headings name neither.
ZONES = {"tongue": "7 lower sites", "firn": "5 upper sites"}
GAINS = (
    """**The paper's method maps the lower glacier in only one of three years.** Its Horn-Schunck
    errs there by {paper.best_tongue:.1f} m/yr in that year, and by {paper.worst_tongue:.1f} in the
    worst. The paper maps another glacier from far more pairs, so this does not refute it.""",
    """**Most of the gain comes from a better Horn-Schunck**, which aligns the images and searches
    at full resolution. That lowers its error from {means.paper-horn-schunck.at_stakes:.1f} to
    {rungs.single-pairs.at_stakes:.1f} m/yr on single pairs, and all pairs at once give the
    rest.""",
    """**No network has beaten its teacher on real ice.** RAFT becomes about as good as the
    Horn-Schunck from which it learns, and their difference in the table is far inside the
    intervals. A RAFT that was trained on six other glaciers has no confirmed gain either, and is
    worse in two checks.""",
)
LEARNING = (
    """**Most of the gain is due to the solver.** On single pairs, the search and the alignment of
    the joint Horn-Schunck lower the error from {means.paper-horn-schunck.at_stakes:.1f} to
    {rungs.single-pairs.at_stakes:.1f} m/yr. All pairs at once give
    {means.joint-labels.at_stakes:.1f}.""",
    """**No network has beaten its teacher on real ice.** The paper's RAFT errs by
    {means.paper-raft.at_stakes:.1f} m/yr, and the Horn-Schunck that teaches it by
    {means.paper-horn-schunck.at_stakes:.1f}. The joint RAFT errs by
    {means.joint-raft.at_stakes:.1f}, and its teacher by {means.joint-labels.at_stakes:.1f}. Both
    differences are far inside the intervals. As a control, the joint RAFT reaches
    {rungs.untrained.at_stakes:.1f} m/yr without any training, with five constants that we set by
    hand on this glacier.""",
)


def gps_table() -> str:
    """The errors at GPS of the maps that the study computes."""
    table = errors_at_gps(zones=True).rename(columns=ZONES)
    own = table[~table.method.isin(PEERS)]
    return "\n".join(format_table(list(own), own.to_numpy().tolist()))


def short_table() -> str:
    """The main rows of `gps_table`, for the README."""
    table = errors_at_gps(zones=True).set_index("method")
    rows = []
    for method, title in SHORT_ROWS.items():
        *_, bands = table.input[method].split(", ")
        rows.append((title, bands, table["all 12 sites"][method]))
    return "\n".join(format_table(("method", "input", "error, m/yr (95 % interval)"), rows))


def state_gains(claims: Claims) -> str:
    """State the findings of the study as a list, for the README."""
    return "\n".join(f"- {fill_in_claims(text, claims)}" for text in GAINS)


def state_learning(claims: Claims) -> str:
    """State what the solver and the networks each add."""
    return "\n\n".join(fill_in_claims(text, claims) for text in LEARNING)


def demo_cost(costs: Sequence[Mapping[str, Any]]) -> str:
    """Time, memory and disk space of the latest measured demo."""
    *_, run = (run for run in costs if run["profile"] == "demo")
    return (
        f"`make study` takes about {run['processor_minutes']:.0f} core-minutes "
        f"without a GPU, {run['memory']:.1f} GB of memory per notebook, and "
        f"{run['disk']:.1f} GB of disk. Its first call also installs 2 to 3 GB of packages, which "
        "can take another ten minutes."
    )
