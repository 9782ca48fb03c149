"""The one answer of a study: the map to quote and its mean speed."""

import numpy as np

from gdiv.maps.field import Field
from gdiv.maps.flags import HALF
from gdiv.maps.headline import MOSTLY_DOUBTED, Headline, find_headline
from gdiv.study.claims import Claims
from gdiv.study.published import JOINT

STACK, NETWORK = "stack", JOINT[1]
#: Advice and its reason, by the map that is chosen; only earlier releases have chosen the network.
ADVICE = {
    STACK: (
        "Quote the stack, which fits one model to all scenes.",
        "The other maps show how the paper's method works, and what a network adds.",
    ),
    NETWORK: (
        "Quote the joint RAFT.",
        "The stack, which is the usual choice, confirms far less motion in these scenes.",
    ),
    None: (
        "Quote no map of this study.",
        "The stack has no result, and the joint RAFT learns from it.",
    ),
}
#: Claims that name the chosen map.
CHOSEN = {STACK: "answer.is_stack", NETWORK: "answer.is_network"}


def list_claims(quoted: str | None, field: Field) -> dict[str, float]:
    """List the claims on the chosen map, whose `field` is given; NaN removes a claim."""
    headline = find_headline(field) if quoted else None
    if headline and headline.below is not None:  # the speeds of still ice are noise
        headline = headline._replace(speed=np.nan, error=np.nan, fast=np.nan)
    values = {f"answer.{name}": getattr(headline, name, None) for name in Headline._fields}
    values["answer.is_seasonal"] = 1.0 if values.pop("answer.during") else None
    known = {key: np.nan if value is None else value for key, value in values.items()}
    return known | {key: float(name == quoted) for name, key in CHOSEN.items()}


def state_answer(claims: Claims, subject: str = "ice") -> str:
    """Name the map to quote with its mean speed; empty if the claims have no answer."""
    values = {key: claim["value"] for key, claim in claims.items()}
    if CHOSEN[STACK] not in values:
        return ""
    advice, reason = ADVICE[next((name for name, key in CHOSEN.items() if values[key]), None)]
    if "answer.share" not in values:
        return f"{advice} {reason}"
    headline = Headline._make(values.get(f"answer.{name}", np.nan) for name in Headline._fields)
    during = "the seasons of its scenes" if values.get("answer.is_seasonal") else None
    headline = headline._replace(below=values.get("answer.below"), during=during)
    doubt = [MOSTLY_DOUBTED] if headline.share < HALF else []
    return " ".join([advice, f"In it, {headline.state_speed(subject)}.", *doubt, reason])
