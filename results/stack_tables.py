"""Text and tables of the stack, from the results of `bench/stack.py`."""

from collections.abc import Mapping
from typing import Any

import numpy as np
from published_values import format_interval, format_table

__all__ = ["GLACIERS", "stack_blocks", "state_time"]

Published = Mapping[str, Any]
GLACIERS = {
    "rhone": "Rhone", "zmutt": "Zmutt", "oberer-grindelwald": "Oberer Grindelwald",
    "ferpecle": "Ferpècle", "ried": "Ried", "lang": "Lang", "brenay": "Brenay",
    "mittelaletsch": "Mittelaletsch", "forno": "Forno",
}  # fmt: skip


def stack_blocks(stack: Published) -> dict[str, str]:
    """Generated blocks of docs/results.md, by the name in their markers."""
    parts = {"coverage": _coverage, "ablation": _ablation}
    parts |= {"other": _other, "tongues": _tongues, "years": _years}
    return {name: "\n".join(part(stack)) for name, part in parts.items()}


def _percent(fraction: float) -> str:
    return f"{100 * fraction:+z.0f}"


def _coverage(stack: Published) -> list[str]:
    gps = stack["sites"]["all"]
    return [
        f"Of the components of {gps['compared']:.0f} annual surveys, {gps['one_sigma']:.2f} lie "
        f"within one stated sigma of their year, and {gps['two_sigma']:.2f} within two. The median "
        f"sigma is {gps['sigma']:.1f} m/yr. At the six test sites alone, "
        f"{stack['sites']['test']['one_sigma']:.2f} lie within one sigma."
    ]


def _years(stack: Published) -> list[str]:
    sites = stack["gps"]["the stack"]["by_year"]
    rows = [
        (site, *(", ".join(f"{v:.1f}" for v in own[key]) for key in ("measured", "estimated")))
        for site, own in sites.items()
    ]
    table = format_table(("site", "GPS in 2016, 2017 and 2018, m/yr", "stack, m/yr"), rows)
    return [*table, "", f"The summary states: {stack['gps']['the stack']['change']}."]


def _other(stack: Published) -> list[str]:
    heads = (
        "glacier",
        "fast cells",
        "speed over theirs",
        "flagged, %",
        "underestimated without a flag, %",
    )
    rows = [
        (
            GLACIERS.get(name, name.title()),
            str(row["cells"]),
            f"{row['found']:.2f}",
            f"{100 * row['flagged']:.0f}",
            f"{100 * row['silent']:.0f}",
        )
        for name, row in stack["other"]["millan"].items()
    ]
    return format_table(heads, rows)


def _tongues(stack: Published) -> list[str]:
    heads = (
        "kind", "cases", "RMSE, % of the speed", "bias, %", "within 1 sigma", "flagged, %",
        "beyond 3 sigma without a flag, %",
    )  # fmt: skip
    rows = []
    for kind in ("plain", "icefall", "outlet"):
        cases = [case for case in stack["tongues"].values() if case["kind"] == kind]
        columns = (
            ("relative", 100, ".0f"), ("bias", 100, "+z.0f"), ("one_sigma", 1, ".2f"),
            ("flagged", 100, ".0f"), ("silent", 100, ".0f"),
        )  # fmt: skip
        cells = (
            _range([scale * case[key] for case in cases], form) for key, scale, form in columns
        )
        rows.append((kind, str(len(cases)), *cells))
    return format_table(heads, rows)


def _range(values: list[float], form: str) -> str:
    return format_interval([float(np.mean(values)), min(values), max(values)], form)


def _ablation(stack: Published) -> list[str]:
    heads = ("variant", "error at GPS, relative to the stack", "bias at GPS, %")
    whole = stack["gps"]["the stack"]["vector_misfit"]
    rows = []
    for name, gps in stack["gps"].items():
        ratios = [gps[f"vector_misfit{end}"] / whole for end in ("", "_low", "_high")]
        rows.append((name, format_interval(ratios, ".1f"), _percent(gps["speed_bias"])))
    return format_table(heads, rows)


def state_time(stack: Published) -> str:
    """State the time of a small and of a large stack."""
    own, few, many, large = (stack["time"][n] for n in ("rhone", "few", "many", "megapixel"))
    return (
        f"The stack of the Rhone Glacier's 19 scenes takes {own['seconds']:.0f} s of one core and "
        f"{own['gigabytes']:.1f} GB, and one of 150 scenes of a megapixel {large['seconds']:.0f} "
        f"s. Ten times the scenes take {many['seconds'] / few['seconds']:.1f} times as long."
    )
