"""State in words how a velocity compares with the stakes, and whether they contradict it."""

from collections.abc import Iterator

from scipy.special import bdtr

from gdiv.flow.matchers.registry import matcher_label
from gdiv.study.claims import Claims
from gdiv.wording import counted

__all__ = ["describe_stakes"]

#: Fraction of normal errors within one sigma.
COVERAGE = 0.68
#: Probability of so few speeds within one sigma below which the stated errors count as refuted.
SIGNIFICANCE = 0.05


def describe_stakes(claims: Claims, matcher: str) -> Iterator[str]:
    """Describe the agreement of one matcher with the stakes.

    Parameters
    ----------
    claims : dict
        Claims of a run.
    matcher : str
        Name of the matcher.

    Yields
    ------
    str
        Sentences; none if the study has no stakes.
    """
    prefix = f"stakes.{matcher}."
    scores = {
        key.removeprefix(prefix): claim["value"]
        for key, claim in claims.items()
        if key.startswith(prefix)
    }
    if not scores.get("surveys"):
        return
    compared, within = int(scores["compared"]), int(scores.get("within", 0))
    yield (
        f"At {counted(scores['sites'], 'stake')}, {matcher_label(matcher)} has a velocity for "
        f"{compared} of {counted(scores['surveys'], 'survey')}."
    )
    if not compared:
        yield "WARNING: no stake confirms this map."
        return
    bias = f" (bias {scores['speed_bias']:+z.0f} %)" if "speed_bias" in scores else ""
    yield (
        f"Its speeds differ by {scores['misfit']:.1f} m/yr on average{bias}, and {within} of "
        f"{compared} lie within one stated sigma."
    )
    if bdtr(within, compared, COVERAGE) < SIGNIFICANCE:
        yield "WARNING: the stakes contradict this map. Its errors are larger than it states."
