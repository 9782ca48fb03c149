"""The paper's recipe: its steps beside those of this study, and its errors."""

from typing import Any

from published_values import Claims, format_table

from gdiv.catalog import Profile, built_in_catalog
from gdiv.study.published import STAKES, fill_in_claims

__all__ = ["state_paper", "steps_table"]

#: Step, the paper's method, the setting of a profile, its value for that method, and the choice
#: that was made where the paper gives no detail. A step without a setting is always the paper's.
STEPS: tuple[tuple[str, str, str, Any, str], ...] = (
    (
        "scenes",
        "those with visible texture",
        "min_texture",
        0.8,
        "pairs whose ice correlates nearly as well as in the best pair",
    ),
    ("filter", "Sobel in x and y", "filter", "sobel", "the two derivatives are added"),
    (
        "mask",
        "pixels outside the glacier are removed before matching",
        "mask",
        "before",
        "they become missing data, not zeros",
    ),
    ("pairs", "every scene of 2021 with every scene of 2022", "pairing", "paper", ""),
    ("number of pairs", "all: 170 for training", "max_pairs", None, ""),
    ("registration", "none is described", "registration", False, ""),
    (
        "labels",
        "multi-level Horn-Schunck with a 9 x 9 median filter",
        "",
        None,
        "gdiv's quadratic solver in place of the Matlab code, with three levels; its weight is "
        "relative to the local contrast, and was chosen on five real tongues",
    ),
    ("selection of vectors", "none is described", "", None, ""),
    ("tiles", "256 x 256 pixels, overlapping", "tile", 256, "the overlap"),
    ("augmentation", "rotations", "rotations", True, "quarter turns, and mirroring"),
    ("further shifts", "none is described", "shifts", 0, ""),
    (
        "split",
        "14,871 tiles for training, 1,653 for validation, 1,836 for testing",
        "split",
        "random",
        "tiles are assigned at random, in these proportions",
    ),
    (
        "network",
        "RAFT, trained on the labels",
        "network",
        "paper",
        "RAFT's original size and loss; random initial weights; inputs scaled to local "
        "contrast; the optimiser and its steps; more frequent draws of tiles with much motion",
    ),
    (
        "annual velocity",
        "the network alone on the pairs of the year before, averaged over time",
        "",
        None,
        "components are averaged, not speeds",
    ),
)
FINDING = """**The paper's Horn-Schunck maps the lower glacier in one of three years.** It errs
there by {paper.best_tongue:.1f} m/yr in that year, and by {paper.worst_tongue:.1f} in the worst.
On the upper glacier, the mean of all years errs by
{means.paper-horn-schunck.firn:.0f} m/yr, where the ice moves by {means.zero.firn:.0f}. That ice is
both faster and more often under snow, so these sites cannot separate the two causes."""


def steps_table() -> str:
    """Compare each step of the paper with the profiles of the catalog."""
    profiles = built_in_catalog().profiles
    rows = []
    for step, method, key, expected, assumed in STEPS:
        if not key:
            rows.append((step, method, "no setting", assumed, ""))
            continue
        paper, demo = (_setting(profiles[name], key) for name in ("paper", "demo"))
        status = "" if paper == expected else "deviates: "
        exchanged = "" if demo == paper else _format_setting(key, demo)
        rows.append((step, method, status + _format_setting(key, paper), assumed, exchanged))
    heads = ("step", "paper", "profile `paper`", "our choice where the paper has no detail", "demo")
    return "\n".join(format_table(heads, rows))


def state_paper(claims: Claims) -> str:
    """State where the paper's recipe works on the Rhone Glacier, and the paper's own errors."""
    errors = STAKES.sub(STAKES["measured"], axis=0).abs().mean()
    return (
        f"{fill_in_claims(FINDING, claims)}\n\n"
        "At its three stakes on the Mer de Glace, the paper's own speeds have a mean error of "
        f"{errors['horn-schunck']:.1f} m/yr for Horn-Schunck, and of {errors['raft']:.1f} for RAFT."
    )


def _setting(profile: Profile, key: str) -> Any:
    """Value of a setting of a profile or of its chain."""
    return getattr(profile if hasattr(profile, key) else profile.chain, key)


def _format_setting(key: str, value: Any) -> str:
    """A setting as it is written in the catalog."""
    return "no limit" if value is None else f"`{key}: {str(value).lower()}`"
