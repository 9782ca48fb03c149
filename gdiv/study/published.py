"""The published results that gdiv ships, those of the paper, and claims within a text.

The paper, *Deep Glacier Image Velocimetry* (Tlhomole, Piggott and Hughes, 2023), maps the real
Mer de Glace.
"""

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from gdiv.base.installation import shipped_path
from gdiv.checks.swiss_references import GROUPS
from gdiv.study.claims import find_claim
from gdiv.study.stored.workspace import log_access

#: Place of a claim in a text: its key and the format of its value.
PLACEHOLDER = re.compile(r"\{([\w.-]+):([^}]+)\}")
#: Names under which a study stores and scores the solver and the network of the paper's method.
CHAIN = ("paper-horn-schunck", "paper-raft")
#: The same for the joint recipe.
JOINT = ("joint-labels", "joint-raft")
#: The results that hold their maps.
JOINT_MAPS = {"joint-labels": "joint-labels", "joint-raft": "mosaic-joint-raft"}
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


def read_published(name: str) -> dict[str, Any]:
    """Read a published result shipped with gdiv.

    Parameters
    ----------
    name : str
        Name, such as ``"rhone-scores"`` for the claims of the study of the Rhone Glacier.

    Returns
    -------
    dict
        Content of its JSON file. Claims have ``value``, ``unit`` and ``meaning``.

    Examples
    --------
    >>> read_published("rhone-scores")["answer.speed"]["unit"]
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


def errors_at_gps() -> pd.DataFrame:
    """Tabulate the published errors of each method at the GPS sites of the Rhone Glacier.

    Returns
    -------
    pandas.DataFrame
        Texts by method: its input, and its mean vector error in m/yr at all twelve sites, with a
        95 % interval, at the lower sites (``tongue``), at the upper ones (``firn``), and at the six
        test sites. ``make real`` computes them.
    """
    claims = read_published("rhone-scores")
    methods = [
        ("zero motion", "", "means.zero"),
        ("the paper's Horn-Schunck", "clear pairs, 1 band", "means.paper-horn-schunck"),
        ("the paper's RAFT, narrow", "clear pairs, 1 band", "means.paper-raft"),
        ("joint Horn-Schunck, each pair alone", "clear pairs, 1 band", "rungs.single-pairs"),
        ("joint RAFT, untrained", "all scenes, 1 band", "rungs.untrained"),
        ("joint Horn-Schunck", "all scenes, 1 band", "means.joint-labels"),
        ("joint RAFT", "all scenes, 1 band", "means.joint-raft"),
        ("the stack", "all scenes, 2 bands", "means.stack"),
    ]
    scores = "at_stakes", "at_stakes_low", "at_stakes_high", *GROUPS["rhone"]
    rows = []
    for method, given, key in methods:
        if f"{key}.at_stakes" not in claims:
            continue
        mean, low, high, *groups = (f"{claims[f'{key}.{score}']['value']:.1f}" for score in scores)
        rows.append((method, given, f"{mean} ({low} to {high})", *groups))
    columns = ["method", "input", "all 12 sites", "tongue", "firn", "6 test sites"]
    return pd.DataFrame(rows, columns=columns)


def paper_stakes() -> pd.DataFrame:
    """List the speeds of the paper in the form that `gdiv.figures.plot_stakes` takes.

    One row per stake and method: ``name``, ``matcher``, and the ``measured`` and ``estimated``
    speed in m/yr. ``error`` is NaN, because the paper states none.
    """
    labels = {"horn-schunck": "Horn-Schunck of the paper", "raft": "RAFT of the paper"}
    speeds = STAKES.rename(columns=labels).reset_index(names="name")
    table = speeds.melt(["name", "measured"], var_name="matcher", value_name="estimated")
    return table.assign(error=float("nan"))
