"""The published results that gdiv ships, as tables and as text, and those of the paper.

The paper, *Deep Glacier Image Velocimetry* (Tlhomole, Piggott and Hughes, 2023), maps the real
Mer de Glace.
"""

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pandas as pd
import xarray as xr

from gdiv.base.files import read_record
from gdiv.base.installation import shipped_path
from gdiv.study.claims import find_claim
from gdiv.study.stored.workspace import log_access
from gdiv.validation.real_data.gps import GROUPS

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
        Name of a JSON file of ``results/published`` without its extension, such as
        ``"bench-stack"``; by default the claims of the demo run.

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
        Name, such as ``"stack-maps"`` for the stacks of nine Swiss glaciers.

    Returns
    -------
    Path
        PNG file.
    """
    log_access("read", f"published/{name}.png")
    return shipped_path("published") / f"{name}.png"


def errors_at_gps(zones: bool = False) -> pd.DataFrame:
    """Tabulate the published errors of each method at the GPS sites of the Rhone Glacier.

    Parameters
    ----------
    zones : bool, optional
        Add the errors at the lower and the upper sites, as the columns ``tongue`` and ``firn``, and
        the rows of two controls.

    Returns
    -------
    pandas.DataFrame
        Texts by method: its input, and its mean vector error in m/yr at all twelve sites, with a
        95 % interval, and at the six test sites. ``make real`` computes the rows of both recipes
        and of the stack.
    """
    claims, others = load_published("rhone-scores"), read_comparison()

    def of_study(key: str) -> list[float]:
        scores = "at_stakes", "at_stakes_low", "at_stakes_high", *GROUPS["rhone"]
        return [claims[f"{key}.{score}"]["value"] for score in scores]

    def of_other(key: str) -> list[float]:
        row = others[key]["rhone-all"]
        errors = pd.Series(row["sites"]["error"], sorted(row["doubts"]))
        return [*row["error"], *(errors[list(names)].mean() for names in GROUPS["rhone"].values())]

    controls = [
        ("joint Horn-Schunck, each pair alone", "clear pairs, 1 band", "rungs.single-pairs"),
        ("joint RAFT, untrained", "all scenes, 1 band", "rungs.untrained"),
    ]
    size = "narrow" if zones else "small"  # programs select that row by its earlier name
    own = [
        ("zero motion", "", "means.zero"),
        ("the paper's Horn-Schunck", "clear pairs, 1 band", "means.paper-horn-schunck"),
        (f"the paper's RAFT, {size}", "clear pairs, 1 band", "means.paper-raft"),
        *(controls if zones else []),
        ("joint Horn-Schunck", "all scenes, 1 band", "means.joint-labels"),
        ("joint RAFT", "all scenes, 1 band", "means.joint-raft"),
        ("the stack", "all scenes, 2 bands", "means.stack"),
    ]
    rows = [(method, given, of_study(key)) for method, given, key in own] + [
        ("learned solver", "clear pairs, 2 bands", of_other("clear-learned-solver")),
        ("learned solver", "composites, 2 bands", of_other("composites")),
        ("autoRIFT", "clear pairs, 2 bands", of_other("clear-autorift-16")),
        ("autoRIFT", "composites, 2 bands", of_other("composites-autorift-16")),
    ]
    texts = [
        (method, given, f"{mean:.1f} ({low:.1f} to {high:.1f})", *(f"{n:.1f}" for n in groups))
        for method, given, (mean, low, high, *groups) in rows
    ]
    columns = ["method", "input", "all 12 sites", "tongue", "firn", "6 test sites"]
    return pd.DataFrame(texts, columns=columns).drop(columns=[] if zones else ["tongue", "firn"])


def example_stack() -> xr.Dataset:
    """Render a small synthetic tongue, for readers who lack the real scenes.

    Returns
    -------
    xarray.Dataset
        A cube of four summers, as from `gdiv.open_stack`, with a strong stationary pattern.
    """
    from gdiv.twin.tongues import Tongue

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
