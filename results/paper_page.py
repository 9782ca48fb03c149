"""Page `paper.md`: row-by-row comparison of the paper with this study."""

from typing import Any

from published_values import Claims, format_claim, format_table, paper_stake_errors

from gdiv.catalog import Profile, built_in_catalog
from gdiv.study.published import STAKES, fill_in_claims

__all__ = ["paper_page"]

#: Step, the paper's method, the setting of a profile, its value for that method, and the choice
#: that was made where the paper gives no detail.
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
        "labels",
        "paper",
        "gdiv's quadratic solver in place of the Matlab code, with three levels; its weight is "
        "relative to the local contrast, and was chosen on five real tongues",
    ),
    ("selection of vectors", "none is described", "reliable_only", False, ""),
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
        "mosaic",
        "mean",
        "components are averaged, not speeds",
    ),
)
INTRODUCTION = """\
# Comparison with the paper

The paper is Tlhomole, Piggott and Hughes (2023), *Deep Glacier Image Velocimetry*, which maps the
ablation zone of the real Mer de Glace. Every study runs its recipe beside gdiv's
[joint recipe](../docs/joint.md), which keeps Horn-Schunck and RAFT, but searches at full resolution
and uses all pairs at once.

## On real ice

{finding}

[Notebook 06](published/notebooks/06_a_year_of_motion.ipynb) has each year and the network, and
[notebook 08](published/notebooks/08_what_matters.ipynb) the steps to the joint recipe. The Rhone
Glacier has a dozen clear pairs and [a narrow RAFT](networks.md), whereas the paper had 170 pairs
and the full size, so this does not refute the paper.

The limit is the texture, not our implementation: the solver recovers a known warp of real scenes to
within 4 %. But after a year, clear scenes of the Rhone Glacier correlate by only 0.33 along the
flow, and by 0.24 in place, which holds the match back (`bench/real_chain.py` of commit d31caabc).

## Method

`gdiv run mer-de-glace --profile paper` runs its method at its size, and needs a GPU. The profile
has run only with a few training steps, and its network [on smaller tiles](networks.md).

Both match the near infrared of Sentinel-2 (band 8), from summer scenes with few clouds. The paper
takes its scenes from Google Earth Engine. gdiv takes them from a STAC archive, and
[screens each](../notebooks/01_which_scenes_can_we_use.ipynb) for cloud and snow, so they may
differ. Each further step is a setting of the profile in `data_catalog.yaml`.
"""
FINDING = """**The paper's recipe maps the bare tongue of the Rhone Glacier in a clear year, but not
its firn.** At the GPS sites of the tongue, its Horn-Schunck errs by {paper.best_tongue:.1f} m/yr in
the best year. On firn, the mean of all years errs by {means.paper-horn-schunck.firn:.0f} m/yr,
where the ice moves by {means.zero.firn:.0f}."""
RESULTS = """\
## On the twin

The demo runs on a synthetic twin, so the two columns are not directly comparable.
"""
FIGURE = """\
![The synthetic Mer de Glace, and its speed by the paper's method](published/figure-3.png)

*The paper's Figure 3, repeated on the synthetic twin.*
"""


def paper_page(claims: Claims, real: Claims) -> str:
    """Compare the paper with the profiles of the catalog and with the claims of the demo."""
    profiles = built_in_catalog().profiles
    rows = []
    for step, method, key, expected, assumed in STEPS:
        paper, demo = (_setting(profiles[name], key) for name in ("paper", "demo"))
        status = "same" if paper == expected else "deviates"
        exchanged = "same" if demo == paper else _format_setting(key, demo)
        rows.append((step, method, f"{status}: {_format_setting(key, paper)}", assumed, exchanged))
    heads = ("step", "paper", "profile `paper`", "our choice where the paper has no detail", "demo")
    steps = format_table(heads, rows)
    results = format_table(("result", "paper", "demo"), _result_rows(claims))
    introduction = INTRODUCTION.format(finding=fill_in_claims(FINDING, real))
    return "\n".join([introduction, *steps, "", RESULTS, *results, "", FIGURE])


def _setting(profile: Profile, key: str) -> Any:
    """Value of a setting of a profile or of its chain."""
    return getattr(profile if hasattr(profile, key) else profile.chain, key)


def _format_setting(key: str, value: Any) -> str:
    """A setting as it is written in the catalog."""
    return "no limit" if value is None else f"`{key}: {str(value).lower()}`"


def _result_rows(claims: Claims) -> list[tuple[str, str, str]]:
    """Numbers and figures of the paper, and those of the same method in the demo."""
    solver, network = paper_stake_errors()
    lost = 100 * (STAKES.raft / STAKES.measured - 1)
    return [
        (
            "RMS difference of network and label, three test tiles (m/yr)",
            "2.18, 2.45 and 2.71",
            f"{format_claim(claims, 'training.figure_2')} (mean)",
        ),
        (
            "Horn-Schunck against three stakes, mean absolute difference (m/yr)",
            f"{solver:.2f}",
            format_claim(claims, "mosaic.paper-horn-schunck.stakes"),
        ),
        (
            "RAFT against three stakes, mean absolute difference (m/yr)",
            f"{network:.2f} (printed as RMSE)",
            format_claim(claims, "mosaic.paper-raft.stakes"),
        ),
        (
            "bias of RAFT (%)",
            f"{lost.min():.0f} to {lost.max():.0f} at the stakes",
            f"{format_claim(claims, 'mosaic.paper-raft.along', '{:+.1f}')} along the flow, all ice",
        ),
    ]
