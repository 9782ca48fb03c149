"""Blocks from the study of the Rhone Glacier, and the cost of the demo."""

from collections.abc import Mapping, Sequence
from typing import Any

from published_values import Claims, format_table

from gdiv.study.published import errors_at_gps, fill_in_claims

__all__ = [
    "demo_cost",
    "gps_table",
    "short_table",
    "state_answer",
    "state_gains",
    "state_learning",
    "state_unflagged",
]

#: Rows of the README, in words that need no other page.
SHORT_ROWS = {
    "zero motion": "no motion at all, as a baseline",
    "the paper's RAFT, narrow": "RAFT on single pairs, as in the paper but smaller",
    "joint Horn-Schunck": "Horn-Schunck on all pairs at once",
    "joint RAFT": "RAFT on all pairs at once",
    "the stack": "**the stack**",
}
#: The zones differ in speed as well as in snow, so their headings name neither.
ZONES = {"tongue": "7 lower sites", "firn": "5 upper sites"}
UNFLAGGED = """The share of the ice without a flag is {means.joint-labels.unflagged:.0%} for
Horn-Schunck on all pairs, {means.joint-raft.unflagged:.0%} for RAFT on all pairs, and
{means.stack.unflagged:.0%} for the stack."""
ANSWER = """**The map to quote is the stack.** On the Rhone Glacier, {answer.share:.0%} of its ice
has no flag, and moved at **{answer.speed:.1f} ± {answer.error:.1f} m/yr** on average from 2015 to
2018. That standard error includes a shift that all vectors may share, because these images show no
rock to align them on. The other maps show how the paper's method works, and what a network adds."""
GAINS = (
    """**On this glacier, the paper's method is accurate only on the lower half, and only in one of
    three years.** Horn-Schunck errs there by {paper.best_tongue:.1f} m/yr in that year, and by
    {paper.worst_tongue:.1f} in the worst. The paper maps another glacier from far more pairs, so
    this does not refute it.""",
    """**Most of the gain comes from a better Horn-Schunck.** It aligns the images, searches at full
    resolution, and allows for patterns that stay in place. On single pairs, that lowers the error
    of the paper's Horn-Schunck from {means.paper-horn-schunck.at_stakes:.1f} to
    {rungs.single-pairs.at_stakes:.1f} m/yr. Using all images at once gives the rest.""",
    """**No network has clearly beaten its teacher on real ice.** RAFT on all pairs is
    {gains.joint-raft.at_stakes:.1f} m/yr closer to GPS than the Horn-Schunck from which it learns,
    but that may be chance: the interval of this gain is {gains.joint-raft.at_stakes_low:.1f} to
    {gains.joint-raft.at_stakes_high:.1f}.""",
)
LEARNING = (
    """**Most of the gain is due to the solver.** On single pairs, the search and the alignment of
    the joint Horn-Schunck lower the error from {means.paper-horn-schunck.at_stakes:.1f} to
    {rungs.single-pairs.at_stakes:.1f} m/yr. All pairs at once give
    {means.joint-labels.at_stakes:.1f}.""",
    """**No network has clearly beaten its teacher on real ice.** Site by site, the paper's RAFT
    gains {gains.paper-raft.at_stakes:.1f} ({gains.paper-raft.at_stakes_low:.1f} to
    {gains.paper-raft.at_stakes_high:.1f}) m/yr over the Horn-Schunck that teaches it, and the joint
    RAFT gains {gains.joint-raft.at_stakes:.1f} ({gains.joint-raft.at_stakes_low:.1f} to
    {gains.joint-raft.at_stakes_high:.1f}). Both intervals include zero, and each is of one
    training. As a control, the joint RAFT reaches {rungs.untrained.at_stakes:.1f} m/yr without any
    training, with five constants that we set by hand on this glacier. On the Zmutt Glacier, which
    it has not seen, it is {second.joint-raft.error:.1f} m/yr from the stack, and Horn-Schunck only
    {second.joint-labels.error:.1f}.""",
)


def gps_table() -> str:
    """The errors at GPS of the maps that the study computes."""
    table = errors_at_gps().rename(columns=ZONES)
    return "\n".join(format_table(list(table), table.to_numpy().tolist()))


def short_table() -> str:
    """The main rows of `gps_table`, for the README."""
    table = errors_at_gps().set_index("method")
    rows = []
    for method, title in SHORT_ROWS.items():
        *_, bands = table.input[method].split(", ")
        rows.append((title, bands, *table.loc[method, ["all 12 sites", "6 test sites"]]))
    heads = "method", "input", "error, m/yr (95 % interval)", "at the six test sites"
    return "\n".join(format_table(heads, rows))


def state_answer(claims: Claims) -> str:
    """Name the map to quote with its mean speed, as the study has done."""
    if not claims["answer.is_stack"]["value"]:
        raise SystemExit("the study no longer quotes the stack; rewrite ANSWER and notebook 00")
    return fill_in_claims(ANSWER, claims)


def state_unflagged(claims: Claims) -> str:
    """State how much ice each method trusts, to be read beside its error."""
    return fill_in_claims(UNFLAGGED, claims)


def state_gains(claims: Claims) -> str:
    """State the findings of the study as a list, for the README."""
    return "\n".join(f"- {fill_in_claims(text, claims)}" for text in GAINS)


def state_learning(claims: Claims) -> str:
    """State what the solver and the networks each add."""
    if any(claims[f"gains.{name}-raft.at_stakes_low"]["value"] > 0 for name in ("paper", "joint")):
        raise SystemExit("a network now beats its teacher; rewrite GAINS, LEARNING and notebook 00")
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
