"""Page `paper.md`: row-by-row comparison of the paper with this study."""

from typing import Any

from published_values import Claims, format_claim, format_table, paper_stake_errors
from real_tables import chain_table

from gdiv.catalog import Profile, built_in_catalog
from gdiv.study.published import STAKES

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
real Mer de Glace. **With few pairs of two other glaciers, its network removes less than half of the
error of assuming no motion. On Rhone it learns from three pairs that share one scene, and the paper
had 170, so this does not refute the paper.** On composites, only the labels improve. The README
scores it on the pairs of all three years.

## On real ice

`python bench/real_chain.py` trains [the narrow RAFT](networks.md) on the Horn-Schunck labels of
2017 to 2018. The network then maps the year before alone. Of the Zmutt Glacier, only the tongue
is used. {experiment}

![Speed of both glaciers by five methods](published/real-maps.png)

*The paper's Figure 3 on real ice, 2016 to 2017. Dots are GPS speeds (GLAMOS 2025).
Contains modified Copernicus Sentinel data.*

{table}

Cells are mean distances in m/yr, from the six development sites of GPS or from the stack's trusted
ice above 10 m/yr. Horn-Schunck is scored on the mapped year, not on the labels of the training.
A gap takes the nearest vector at a GPS site, and counts as zero motion against the stack. Brackets
span two seeds. The scenes have no ground, so pairs share an orbit instead of being registered;
Zmutt has one such clear pair. *One summer* is a control: scenes that are weeks apart are taken for
a year, and should score nearly as zero motion does.

- **The solver is not the limit.** From real scenes that are warped by known motion, it recovers
  {recovered[zmutt]:.2f} on Zmutt and {recovered[rhone]:.2f} on Rhone.
- **Little texture lasts on Rhone.** After a year, clear scenes of one orbit correlate by
  {zmutt[moved]:.2f} along the flow on Zmutt, and by {rhone[moved]:.2f} on Rhone. In place, they
  correlate by {zmutt[still]:.2f} and {rhone[still]:.2f}, which holds the match back.

![Three tiles of Zmutt: change, label, network and difference](published/real-tiles.png)

*The paper's Figure 2 on clear pairs of Zmutt. Test tiles are drawn at random, so training tiles
show the same ice.*

## Method

`gdiv run mer-de-glace --profile paper` runs its method at its size, and needs a GPU. The profile
has run only with a few training steps, and its network [on smaller tiles](networks.md).

Both match the near infrared of Sentinel-2 (band 8), from summer scenes with few clouds. The paper
takes its scenes from Google Earth Engine. gdiv takes them from a STAC archive, and
[screens each](../notebooks/01_which_scenes_can_we_use.ipynb) for cloud and snow, so they may
differ. Each further step is a setting of the profile in `data_catalog.yaml`.
"""
RESULTS = """\
## On the twin

The demo runs on a synthetic twin, so the two columns are not directly comparable.
"""
FIGURE = """\
![The synthetic Mer de Glace, and its speed by the paper's method](published/figure-3.png)

*The paper's Figure 3, repeated on the synthetic twin.*
"""


def paper_page(claims: Claims, real: dict[str, Any], experiment: str) -> str:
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
    table = chain_table(real)
    introduction = INTRODUCTION.format(
        table=table, experiment=experiment, **real, **real["correlations"]
    )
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
