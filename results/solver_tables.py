"""Generated blocks of `docs/learned_solver.md`, from the results of `bench/learned.py`."""

from collections.abc import Mapping
from typing import Any

from published_values import MISSING, format_interval, format_table

from gdiv.base.errors import counted
from gdiv.flow.registry import matcher_label

__all__ = ["solver_blocks"]

SOURCES = {
    "exact": "exact motion alone",
    "stack": "plus real pairs, labelled by the stack",
    "photometric": "plus real pairs, with UnFlow's losses",
    "hard": "then hard pairs",
    "last": "then also real pairs (**shipped**)",
}


def _bias(splits: Mapping[str, Any]) -> list[str]:
    def percent(values: list[float]) -> str:
        return format_interval([100 * each for each in values], "+.1f")

    rows = [(name, *map(percent, widths.values())) for name, widths in splits.items()]
    return format_table(("cases", *next(iter(splits.values()))), rows)


def _times(times: Mapping[str, Any]) -> list[str]:
    """Time of each matcher relative to that of DIS, now and in the earlier checkout."""
    heads = ["matcher"]
    heads += [f"{row['side']} px, {counted(row['threads'], 'thread')}" for row in times["now"]]
    cells = []
    for when, name in (
        ("now", "learned-solver"),
        *((when, name) for name in ("horn-schunck", "raft") for when in times),
    ):
        ratios = (
            f"{s[name] / s['dis']:.1f} ({s[name] / s['dis, search alone']:.1f})"
            for s in (row["seconds"] for row in times[when])
        )
        cells.append((matcher_label(name) + (", a2a72c4" if when == "before" else ""), *ratios))
    cells.append(("DIS, seconds", *(f"{row['seconds']['dis']:.2f}" for row in times["now"])))
    return format_table(heads, cells)


def _profile(profile: Mapping[str, Any]) -> list[str]:
    """Share of each kernel in the time, and of the machine's limit."""
    total, kernels = profile["total"], profile["kernels"]
    cells = [
        (name, f"{100 * row['seconds'] / total:.0f}", f"{100 * share:.0f}" if share else MISSING)
        for name, row in sorted(kernels.items(), key=lambda item: -item[1]["seconds"])
        for share in [row["share"]]
    ]
    rest = 1 - sum(row["seconds"] for row in kernels.values()) / total
    cells.append(("all other passes over arrays", f"{100 * rest:.0f}", MISSING))
    limits = (
        f"The limit is that of a matrix product ({profile['operations'] / 1e9:.0f} GFLOP/s) or of "
        f"a copy of 16 MB ({profile['bytes'] / 1e9:.0f} GB/s), whichever is nearer."
    )
    return [*format_table(("kernel", "% of the time", "% of the limit"), cells), "", limits]


def _sources(sources: Mapping[str, Any]) -> list[str]:
    """Scores of each source of training, and of the peers."""
    first = sources["exact"]
    heads = (
        "training",
        "dev split, relative to DIS",
        *(f"{n.title()} ({first[f'{n}_pairs']} pairs), px" for n in ("zmutt", "rhone")),
        f"{first['surveys']} GPS surveys, vector error, m/yr",
        "speed bias",
    )
    cells = [
        (
            SOURCES.get(name) or f"*{matcher_label(name)}*",
            *(format_interval(row[key]) for key in ("dev", "zmutt", "rhone")),
            format_interval(row["gps"], ".1f"),
            f"{100 * row['gps_bias']:+.0f} %",
        )
        for name, row in sources.items()
    ]
    return format_table(heads, cells)


def solver_blocks(results: Mapping[str, Any]) -> dict[str, str]:
    """Text of each block, by the name in its markers."""
    shifts, first = results["shifts"], results["first_pair"]
    errors = [("largest error, px", *(f"{error:.3f}" for error in shifts.values()))]
    blocks = {
        "times": _times(results["times"]),
        "first": [
            f"On the sample, `gdiv pair` takes {first['first']:.0f} s of processor time after "
            f"installing, when it compiles its kernels, and {first['second']:.0f} s from then on."
        ],
        "bias": _bias(results["bias"]),
        "profile": _profile(results["profile"]),
        "shifts": format_table(("shift, px", *(f"{float(each):g}" for each in shifts)), errors),
        **{name: _sources(results[name]) for name in ("sources", "stages")},
    }
    return {name: "\n".join(lines) for name, lines in blocks.items()}
