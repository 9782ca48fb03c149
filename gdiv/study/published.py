"""The published results that gdiv ships, as tables and as text, and those of the paper.

The paper, *Deep Glacier Image Velocimetry* (Tlhomole, Piggott and Hughes, 2023), maps the real
Mer de Glace.
"""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.files import read_record
from gdiv.base.installation import shipped_path
from gdiv.study.claims import find_claim
from gdiv.study.stored.workspace import log_access

#: Class of pixels in the benchmark: ice narrower than 16 pixels.
NARROW = "half-width < 8 px"
#: Place of a claim in a text: its key and the format of its value.
PLACEHOLDER = re.compile(r"\{([\w.-]+):([^}]+)\}")
#: Names under which a study stores and scores the solver and the network of the paper's method.
CHAIN = ("paper-horn-schunck", "paper-raft")
#: The same for the joint recipe.
JOINT = ("joint-labels", "joint-raft")
#: Printed speed at three stakes from September 2020 to September 2021, m/yr. The paper does not
#: state their positions.
STAKES = pd.DataFrame(
    {
        "measured": [40.43, 31.46, 31.28],
        "horn-schunck": [35.93, 31.94, 31.14],
        "raft": [29.97, 25.09, 25.05],
    },
    index=["stake 1", "stake 3", "stake 4"],
)


def fill_in_claims(text: str, claims: Mapping[str, Any]) -> str:
    """Fill in the placeholders ``{KEY:FORMAT}`` of a text, and return one paragraph.

    A sentence is omitted if one of its claims is absent, as are those of the truth for real scenes.
    """

    def format_value(place: re.Match[str]) -> str:
        return format(claims[place[1]]["value"], place[2]).replace("%", " %")

    sentences = []
    for sentence in re.split(r"(?<=\.) ", " ".join(text.split())):
        absent = [key for key, _ in PLACEHOLDER.findall(sentence) if key not in claims]
        for key in absent:
            find_claim(key)  # a misspelt key must not hide a sentence
        if not absent:
            sentences.append(PLACEHOLDER.sub(format_value, sentence))
    return " ".join(sentences)


def load_published(name: str = "claims") -> Any:
    """Load a published result shipped with gdiv.

    Parameters
    ----------
    name : str, optional
        Name of a JSON file of ``results/published`` without its extension, such as ``"benchmark"``;
        by default the claims of the demo run.

    Returns
    -------
    dict or list
        Content of the JSON file. Claims have ``value``, ``unit`` and ``meaning``.

    Examples
    --------
    >>> load_published()["mosaic.raft.rmse"]["unit"]
    'm/yr'
    """
    log_access("read", f"published/{name}")
    return json.loads((shipped_path("published") / f"{name}.json").read_text(encoding="utf-8"))


def published_picture(name: str) -> Path:
    """Return the path of a published figure shipped with gdiv.

    Parameters
    ----------
    name : str
        Name, such as ``"speed"`` for the RAFT hybrid mosaic of the synthetic Mer de Glace.

    Returns
    -------
    Path
        PNG file.
    """
    log_access("read", f"published/{name}.png")
    return shipped_path("published") / f"{name}.png"


def errors_at_gps() -> pd.DataFrame:
    """Tabulate the published errors of each method at the GPS sites of the Rhone Glacier.

    Returns
    -------
    pandas.DataFrame
        Texts by method: its input, and its mean vector error in m/yr at all twelve sites, with a
        95 % interval, and at the six test sites. A network has the mean of two seeds.
    """
    recipes, others = load_published("bench-joint"), read_comparison()

    def of_recipe(key: str, kind: str) -> list[Any]:
        runs = [run for name, run in recipes[key].items() if name.startswith(kind)]
        groups = "all sites", "test sites"
        return [np.mean([run[group]["error"] for run in runs], 0) for group in groups]

    def of_other(key: str) -> list[Any]:
        return [others[key][case]["error"] for case in ("rhone-all", "rhone-test")]

    rows = [
        ("zero motion", "", of_other("zero")),
        ("the paper's Horn-Schunck", "clear pairs, 1 band", of_recipe("paper", "labels")),
        ("the paper's RAFT, small", "clear pairs, 1 band", of_recipe("paper", "seed")),
        ("joint Horn-Schunck", "all scenes, 1 band", of_recipe("rhone", "labels")),
        ("joint RAFT", "all scenes, 1 band", of_recipe("rhone", "seed")),
        ("the stack", "all scenes, 2 bands", of_other("stack")),
        ("learned solver", "clear pairs, 2 bands", of_other("clear-learned-solver")),
        ("learned solver", "composites, 2 bands", of_other("composites")),
        ("autoRIFT", "clear pairs, 2 bands", of_other("clear-autorift-16")),
        ("autoRIFT", "composites, 2 bands", of_other("composites-autorift-16")),
    ]
    texts = [
        (method, given, "{:.1f} ({:.1f} to {:.1f})".format(*every), f"{test[0]:.1f}")
        for method, given, (every, test) in rows
    ]
    return pd.DataFrame(texts, columns=["method", "input", "all 12 sites", "6 test sites"])


def list_findings() -> list[str]:
    """State one finding for each part of the study, from the published results.

    Returns
    -------
    list of str
        Items of a numbered Markdown list: on the paper, on pairs and on the stack.
    """
    rows = pd.DataFrame(load_published("bench-real-chain")["rows"])
    gps = rows.groupby(["name", "map"]).gps.mean()
    scores = {key: row["rhone-all"] for key, row in read_comparison().items()}
    errors = {key: f"{row['error'][0]:.1f}" for key, row in scores.items()}
    _, low, high = scores["stack"]["error"]
    stack, composites = (read_comparison()[key] for key in ("stack", "composites"))
    peers = (row for key, row in scores.items() if key.startswith("composites-autorift"))
    peer = min(peers, key=lambda row: row["error"][0])["sites"]["error"]
    return [
        "1. **Trained on three pairs, the network of *Deep Glacier Image Velocimetry* misses much "
        "of the motion;** that paper had 170. At six GPS sites of the Rhone Glacier, a small "
        f"version errs by {gps['clear pairs', 'network']:.0f} m/yr of {gps['any', 'zero']:.0f}, "
        f"and Horn-Schunck, its teacher, by {gps['clear pairs', 'labels']:.0f} in the same year.",
        f"2. **Clear pairs map the tongue, but fail on firn.** At all {len(peer)} sites, gdiv "
        f"errs by {errors['clear-learned-solver']} m/yr from screened pairs, and NASA's program "
        f"autoRIFT by {errors['clear-autorift-16']}. Unscreened pairs give "
        f"{errors['learned-solver']} and {errors['autorift-16']}.",
        "3. **One mean image per summer shows the ice.** On these *composites*, gdiv errs by "
        f"{errors['composites']} m/yr, and a network that has learned on other glaciers by "
        f"{errors['composites-raft']}. autoRIFT has {np.mean(peer):.1f}, but "
        f"{np.mean(sorted(peer)[:-1]):.1f} without its worst site.",
        f"4. **One model of all images, *the stack*, errs by {errors['stack']} m/yr** (95 % "
        f"interval {low:.1f} to {high:.1f}): by {stack['rhone']['error'][0]:.1f} at the six sites "
        f"that guided development, and by {stack['rhone-test']['error'][0]:.1f} at the six others, "
        f"where composites have {composites['rhone-test']['error'][0]:.1f}. Twelve sites cannot "
        "rank the two. All figures include the values that a method flags as doubtful.",
    ]


def example_stack() -> xr.Dataset:
    """Render a small synthetic tongue, for readers who lack the real scenes.

    Returns
    -------
    xarray.Dataset
        A cube of four summers, as from `gdiv.open_stack`, with a strong stationary pattern.
    """
    from gdiv.validation.benchmark.tongues import Tongue

    return Tongue(standing=1.5).render()


def published_findings() -> str:
    """Format the findings with their numbers and 95 % intervals, as a numbered Markdown list."""
    claims = load_published()
    rows = {
        row["matcher"]: row
        for row in load_published("benchmark")["test"]["rows"]
        if row["group"] == "ice"
    }
    raft, horn_schunck = rows["RAFT hybrid"], rows["horn-schunck, default settings"]
    zero = claims["mosaic.zero.rmse"]["value"]
    pairs = claims["pairs.validation"]["value"]
    raft_rmse = _estimate(claims, "mosaic.raft.rmse")
    horn_schunck_rmse = _estimate(claims, "mosaic.horn-schunck.rmse")
    bias = 100 * read_comparison()["clear-learned-solver"]["rhone-all"]["bias"]
    gps = load_published("bench-stack")["sites"]["all"]
    stack = [gps[f"vector_misfit{end}"] for end in ("", "_low", "_high")]
    paper = fill_in_claims(
        "The paper's method, with a small network, has {mosaic.paper-raft.rmse:.2f} m/yr.", claims
    )
    return (
        f"1. **Accuracy.** The average (*mosaic*) of {pairs:.0f} synthetic pairs has an RMSE of "
        f"{_rmse(raft_rmse)} for RAFT hybrid and {_rmse(horn_schunck_rmse)} for Horn-Schunck, over "
        f"{100 * claims['mosaic.raft.valid']['value']:.0f} % and "
        f"{100 * claims['mosaic.horn-schunck.valid']['value']:.0f} % of the ice. Assuming "
        f"no motion at all gives an RMSE of {zero:.0f} m/yr. {paper}\n"
        "2. **Uncertainty.** Every velocity has a one-sigma uncertainty, its *stated error*. For "
        f"RAFT hybrid, {_fraction(_estimate(claims, 'mosaic.raft.covered'))} of the true errors "
        f"lie within it (ideally 68 %). On the real Rhone Glacier, however, pairs are "
        f"{-bias:.0f} % below those from GPS. The stack errs by "
        f"{_rmse(stack)}.\n"
        "3. **Limitation.** In separate tests on warped images, RAFT hybrid underestimates the "
        f"motion by {_lost_motion(raft)} and Horn-Schunck by {_lost_motion(horn_schunck)} where "
        "ice is narrower than 16 pixels and moves by more than two pixels."
    )


def published_errors() -> pd.DataFrame:
    """Tabulate the main errors of the published mosaics, with the stack and the paper first."""
    claims = load_published()
    names = [key.split(".")[1] for key in claims if key.endswith(".rmse_all")]
    columns = {
        score: {name: claims[f"mosaic.{name}.{score}"]["value"] for name in names}
        for score in ("rmse_all", "valid", "rmse", "along", "stakes")
    }
    errors = pd.DataFrame(columns).sort_values("rmse_all")
    order = ["stack", *CHAIN, *errors.index.drop(list(CHAIN))]
    # The stack removes no vector, so its RMSE is that on all ice.
    keys = [f"stack.{score.removesuffix('_all')}" for score in columns]
    errors.loc["stack"] = [claims[key]["value"] if key in claims else float("nan") for key in keys]
    errors = errors.loc[order]
    return errors.assign(along=errors.along / 100)  # claims state it in per cent


def read_comparison() -> dict[str, Any]:
    """Read ``bench-comparison`` without the rows that `load_published` keeps from 0.3.0."""
    return read_record(shipped_path("published") / "bench-comparison.json")


def real_ice_finding() -> str:
    """State how mosaics of pairs compare with GPS on the Rhone Glacier."""
    rows = {key: row["rhone-all"] for key, row in read_comparison().items()}
    own = rows["clear-learned-solver"]
    peer = rows["clear-autorift-16"]["error"][0]
    return (
        f"At {len(own['sites']['error'])} GPS sites of the real Rhone Glacier, gdiv's learned "
        f"solver errs by {own['error'][0]:.0f} m/yr and autoRIFT by {peer:.0f} m/yr, from "
        f"clear pairs. The ice there moves by {rows['zero']['error'][0]:.0f} m/yr."
    )


def stack_finding() -> str:
    """State how the stack compares with GPS on the Rhone Glacier."""
    gps = load_published("bench-stack")["sites"]["all"]
    return (
        f"On real Sentinel-2 scenes of one glacier, the Rhone Glacier, the stack has a velocity "
        f"for {gps['compared']:.0f} of {gps['surveys']:.0f} GPS surveys at {gps['sites']:.0f} "
        f"sites. Its vectors differ from them by {gps['vector_misfit']:.1f} m/yr (95 % interval "
        f"{gps['vector_misfit_low']:.1f} to {gps['vector_misfit_high']:.1f}), and the bias of its "
        f"speeds is {100 * gps['speed_bias']:+z.0f} %."
    )


def _estimate(claims: Mapping[str, Any], key: str) -> tuple[float, float, float]:
    value, low, high = (claims[key + end]["value"] for end in ("", "_low", "_high"))
    return value, low, high


def _rmse(estimate: Sequence[float]) -> str:
    value, low, high = estimate
    return f"{value:.2f} m/yr ({low:.2f} to {high:.2f})"


def _fraction(estimate: tuple[float, float, float]) -> str:
    value, low, high = estimate
    return f"{100 * value:.0f} % ({100 * low:.0f} to {100 * high:.0f})"


def _lost_motion(row: Mapping[str, Any]) -> str:
    """Fraction of the motion that a matcher loses on narrow ice, with its interval."""
    value, low, high = row["classes"][NARROW]["bias"]
    return _fraction((-value, -high, -low))


def paper_stakes() -> pd.DataFrame:
    """List the speeds of the paper in the form of a study's table ``stakes``.

    One row per stake and method: ``name``, ``matcher``, and the ``measured`` and ``estimated``
    speed in m/yr. ``error`` is NaN, because the paper states none.
    """
    labels = {"horn-schunck": "Horn-Schunck of the paper", "raft": "RAFT of the paper"}
    speeds = STAKES.rename(columns=labels).reset_index(names="name")
    table = speeds.melt(["name", "measured"], var_name="matcher", value_name="estimated")
    return table.assign(error=float("nan"))


def with_chain_on_all_ice(checks: pd.DataFrame) -> pd.DataFrame:
    """Give the paper's method its scores on all ice: its own, since it removes no vector.

    Parameters
    ----------
    checks : pandas.DataFrame
        Scores by mosaic, with those of `gdiv.validation.comparison.score_all_ice` for the matchers.

    Returns
    -------
    pandas.DataFrame
        The table with these columns filled for `CHAIN`, if the truth is known.
    """
    own = checks.loc[list(CHAIN)]
    columns = [name for name in checks if "_all" in name]
    return checks.fillna({name: own[name.replace("_all", "")] for name in columns})
