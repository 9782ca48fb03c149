"""Generated blocks from `bench/transfer.py`, its controls and its time."""

from collections.abc import Mapping
from typing import Any

from published_values import format_table

__all__ = ["state_transfer", "transfer_blocks"]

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
    "error on the synthetic twin, from its truth": ("synthetic", "error", 1),
    "correlation of held-out scenes; more is better": ("real", "correlation", 1),
    "flagged ice, %": ("real", "flagged", 100),
    "beyond 3 sigma without a flag, %": ("real", "silent", 100),
}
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


def state_transfer(results: Mapping[str, Any]) -> str:
    """State the gain of the shipped network for the README, over the rows of the test."""
    errors = [row["error"] for row in results["scores"]["real"].values()]
    gains = [100 * (1 - each[SHIPPED][0] / each[RIVAL][0]) for each in errors]
    return (
        "**Learned features add a little.** On three glaciers that it never saw, "
        f"[the pretrained network](docs/pretrained.md) comes {min(gains):.0f} to {max(gains):.0f} "
        "% closer to the stack than a tuned Horn-Schunck. GPS shows no gain, and it is worse on "
        "held-out scenes, on a synthetic glacier and on slow motion. It corrects only annual pairs "
        "in pixels of 10 m."
    )


def transfer_blocks(results: Mapping[str, Any]) -> dict[str, str]:
    """Tabulate the test and the controls, and state the errors at GPS and the time."""
    scores, time = results["scores"], results["time"]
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
    return {
        "errors": "\n".join(format_table(("error over speed", *inputs), errors)),
        "others": "\n".join(format_table(("tuned Horn-Schunck / network", *inputs), others)),
        "controls": "\n".join(format_table(("control", "ideal", "guide", "network"), controls)),
        "gps": "At the twelve GPS sites of the Rhone Glacier, the network errs by "
        + "{:.1f} m/yr (95 % interval {:.1f} to {:.1f}), ".format(*gps[SHIPPED])
        + f"its second seed by {gps['seed 1'][0]:.1f}, and its guide by {gps['guide'][0]:.1f}.",
        "time": f"On one core, {time['km²']:.0f} km² take {time['over the labels']:.1f} times as "
        f"long as their labels, and {time['GB']:.1f} GB.",
    }
