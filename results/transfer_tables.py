"""Generated blocks from `bench/transfer.py`, its controls and its time."""

from collections.abc import Mapping
from typing import Any

from published_values import format_table

__all__ = ["state_network_time", "transfer_blocks"]

RIVAL, SHIPPED = "tuned Horn-Schunck", "seed 0"
METHODS = {
    "labels": "Horn-Schunck, default settings",
    RIVAL: "Horn-Schunck, tuned",
    "set by hand": "untrained joint RAFT, set by hand",
    "without features": "pretrained RAFT, features switched off",
    SHIPPED: "**pretrained RAFT**",
    "seed 1": "its second seed",
}
#: Group, score and factor of each further row.
OTHERS = {
    "error on Rhone": ("rhone", "error", 1),
    "error on Zmutt": ("zmutt", "error", 1),
    "error on Ischmeer": ("ischmeer", "error", 1),
    "error on the synthetic glacier, from its truth": ("synthetic", "error", 1),
    "correlation of held-out scenes; more is better": ("real", "correlation", 1),
    "flagged ice, %": ("real", "flagged", 100),
    "beyond 3 sigma without a flag, %": ("real", "silent", 100),
}
CONTROL_HEADS = ("control", "ideal", "Horn-Schunck", "network")
CONTROLS = {
    "share": ("share of the labels' motion", "1"),
    "identical": ("the same in identical frames", "0"),
    "reversed": ("the same in reversed time", "-1"),
    "shifted": ("share of an added shift", "1"),
    "shuffled": ("trusted ice with shuffled dates", "0"),
}


def _with_difference(method: str, value: float, low: float, high: float) -> str:
    interval = f" ({low:+z.3f} to {high:+z.3f})" if method.startswith("seed") else ""
    return f"{value:.3f}{interval}"


def _beside_rival(scores: Mapping[str, list[float]] | None, factor: int) -> str:
    if not scores:
        return "–"
    (rival, *_), (own, low, high) = scores[RIVAL], scores[SHIPPED]
    digits, mark = 3 if factor == 1 else 1, " †" if low * high > 0 else ""
    return f"{factor * rival:.{digits}f} / {factor * own:.{digits}f}{mark}"


def _span(controls: Mapping[str, Any], kind: str, name: str) -> str:
    values = [row[name] for rows in controls.values() for key, row in rows.items() if kind in key]
    return " to ".join(dict.fromkeys(f"{each:z.2f}" for each in (min(values), max(values))))


def state_network_time(results: Mapping[str, Any]) -> str:
    """State the time and the memory of the shipped network."""
    time = results["time"]
    return (
        f"On one core, the pretrained network maps {time['km²']:.0f} km² in "
        f"{time['over the labels']:.1f} times the time of the joint Horn-Schunck, and needs "
        f"{time['GB']:.1f} GB."
    )


def transfer_blocks(results: Mapping[str, Any]) -> dict[str, str]:
    """Tabulate the test and the controls, and compare the errors at GPS."""
    scores = results["scores"]
    inputs = scores["real"]
    errors = [
        (title, *(_with_difference(name, *row["error"][name]) for row in inputs.values()))
        for name, title in METHODS.items()
    ]
    others = [
        (title, *(_beside_rival(scores[group][row].get(score), factor) for row in inputs))
        for title, (group, score, factor) in OTHERS.items()
    ]
    controls = [
        (*texts, *(_span(results["controls"], kind, name) for kind in ("guide", "seed")))
        for name, texts in CONTROLS.items()
    ]
    gps = results["gps"]
    shipped, second = (gps[seed][0] - gps["guide"][0] for seed in (SHIPPED, "seed 1"))
    return {
        "errors": "\n".join(format_table(("error over speed", *inputs), errors)),
        "others": "\n".join(format_table(("tuned Horn-Schunck / network", *inputs), others)),
        "controls": "\n".join(format_table(CONTROL_HEADS, controls)),
        "gps": "At the twelve GPS sites of the Rhone Glacier, the network changes the error of "
        f"Horn-Schunck by {shipped:+z.1f} m/yr, and its second seed by {second:+z.1f}.",
    }
