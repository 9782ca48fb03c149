"""Generated blocks from `bench/joint.py` and `bench/joint_time.py`."""

from collections.abc import Iterable, Mapping
from typing import Any

from published_values import format_table

__all__ = ["joint_blocks"]

#: Title and score of each case.
CASES = {
    "rhone": ("Rhone", "mean"),
    "ischmeer": ("Ischmeer", "mean"),
    "twin": ("synthetic twin", "rms"),
}
MAPS = {
    "zero": "zero motion",
    "frames": "the paper's solver on frames",
    "one energy": "+ one energy for all pairs",
    "search": "+ a search as its start",
    "labels": "+ a weaker stationary layer, and shorter pairs: **the labels**",
    "peak": "peak of the network's costs, in its best window",
    "untrained": "the untrained network, with five constants set by hand",
    "network": "**the network**",
    "held out": "the network on one year that gave no labels",
}
SHARES = {
    "network: trusted ice, %": ("network", "trusted"),
    "network: beyond 3 sigma without a flag, %": ("network", "silent"),
    "shuffled dates: trusted ice, %": ("shuffled", "trusted"),
    "that year: share of the labels' motion, %": ("controls", "share"),
    "the same in identical frames, %": ("controls", "identical"),
    "the same in reversed time, %": ("controls", "reversed"),
    "share of a further shift, %": ("controls", "shifted"),
}


def _join(values: Iterable[float], digits: int = 1) -> str:
    return ", ".join(f"{each:z.{digits}f}" for each in values)


def joint_blocks(results: Mapping[str, Any]) -> dict[str, str]:
    """Tabulate the maps, and state the time."""

    def seeds(case: str, name: str, score: str, factor: int = 1) -> list[float]:
        return [factor * run[name][score] for run in results[case].values() if name in run]

    maps = [
        (title, *(_join(seeds(case, name, score)) for case, (_, score) in CASES.items()))
        for name, title in MAPS.items()
    ]
    maps += [
        (title, *(_join(seeds(case, *keys, 100), 0) for case in CASES))
        for title, keys in SHARES.items()
    ]
    time = results["time"]
    return {
        "maps": "\n".join(format_table(("map", *(title for title, _ in CASES.values())), maps)),
        "time": f"With their preparation, Rhone's labels take {time['seconds']:.0f} s of one core. "
        f"That is {time['dis']:.2f} of the time of OpenCV's DIS on the same {time['pairs']} pairs, "
        f"or {time['dis, half size']:.2f} if DIS ends at half the resolution. Ten times the area "
        f"takes {time['ten times the area']:.1f} times as long, and {time['GB']:.1f} GB.",
    }
