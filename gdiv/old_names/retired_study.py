"""Released functions of the study that gdiv no longer uses."""

import re
import textwrap
from collections.abc import Iterable

import numpy as np
import pandas as pd

from gdiv.old_names.study import load_retired
from gdiv.study.claims import Claim, Claims
from gdiv.study.published import read_comparison
from gdiv.study.runner.freshness import recipe_hash, sign_reads
from gdiv.study.stored.run_record import State
from gdiv.study.study import Study

#: Width of the text, characters.
WIDTH = 96
#: More claims of one kind than this are printed as a table.
ROWS = 8
#: Smallest widths, in characters, of a column of a table and of the meaning beside a claim.
MIN_COLUMN = 8
MIN_MEANING = 20
#: Spaces before a claim or the label of a row.
INDENT = "  "
#: Seconds per notebook, from the demo on two cores; only their ratios are used.
USUAL_SECONDS = {
    "00": 5, "01": 60, "02": 22, "03": 109, "04": 150, "05": 325, "06": 155, "07": 30, "08": 20,
    "09": 9, "10": 13, "11": 45,
}  # fmt: skip
#: Seconds assumed for any other notebook.
OTHER_SECONDS = 10
#: Usual seconds of finished notebooks below which no time is estimated: most of it is imports.
MIN_SECONDS = 30


def fingerprint(
    study: Study, state: State, base: str, reads: list[str], signed: dict[str, str], number: str
) -> str:
    """Hash all inputs of a notebook: those hashed in `base`, and those of `sign_reads`."""
    return recipe_hash(base, sign_reads(study, state, reads, signed, number))


def format_claims(claims: Claims) -> str:
    """Format claims as text, `WIDTH` wide: one line each, and a table for each numerous kind."""
    tables = _tables(claims)
    in_tables = {key for keys in tables for key in keys}
    single = {key: claim for key, claim in claims.items() if key not in in_tables}
    parts = [_format_lines(single)] if single else []
    for keys in tables:
        parts.append(_format_table({key: claims[key] for key in keys}))
    return "\n".join(parts)


def _tables(claims: Claims) -> list[list[str]]:
    """Keys KIND.ROW.COLUMN of each kind that has enough claims for a table."""
    kinds: dict[str, list[str]] = {}
    for key in claims:
        if key.count(".") == 2:
            kinds.setdefault(key.split(".")[0], []).append(key)
    return [keys for keys in kinds.values() if len(keys) > ROWS]


def _format_lines(claims: Claims) -> str:
    """Format one line per claim, with its meaning wrapped beside the value."""
    width = max(map(len, claims))
    lines = []
    for key, claim in claims.items():
        head = f"{INDENT}{key:<{width}} {claim['value']:>9g} {_unit(claim):<7}"
        room = max(WIDTH - len(head), MIN_MEANING)
        first, *others = textwrap.wrap(claim["meaning"], room) or [""]
        lines.append(head + first)
        lines += [" " * len(head) + other for other in others]
    return "\n".join(lines)


def _format_table(claims: Claims) -> str:
    """Table of the claims KIND.ROW.COLUMN of one kind, as many columns side by side as fit."""
    kind = next(iter(claims)).split(".")[0]
    columns: dict[str, dict[str, str]] = {}
    for key, claim in claims.items():
        _, row, name = key.split(".")
        cells = columns.setdefault(name, {"": _unit(claim)})  # the first row has the units
        cells[row] = f"{claim['value']:.3g}"
    table = pd.DataFrame(columns).fillna("").rename_axis(columns=kind)
    text = table.to_string(line_width=WIDTH - len(INDENT), col_space=MIN_COLUMN)
    # pandas marks lines that continue below with a backslash.
    return textwrap.indent(re.sub(r" *\\?$", "", text, flags=re.MULTILINE), INDENT)


def _unit(claim: Claim) -> str:
    """Unit as printed: none for fractions and counts."""
    return "" if claim["unit"] == "1" else claim["unit"]


class TimeLeft:
    """Time spent on the finished notebooks of a run, and left for the others, by their numbers."""

    def __init__(self, numbers: Iterable[str]) -> None:
        self._waiting = set(numbers)
        self._spent: dict[str, float] = {}

    def skip(self, number: str) -> None:
        """Count a notebook that is up to date as finished."""
        self._waiting.discard(number)

    def finish(self, number: str, seconds: float) -> str:
        """Count a notebook as finished, and state the time left at the pace so far, if known."""
        self.skip(number)
        self._spent[number] = seconds
        if not self._waiting or self._usual(self._spent) < MIN_SECONDS:
            return ""
        left = sum(self._spent.values()) / self._usual(self._spent) * self._usual(self._waiting)
        if left >= 3 * 3600:
            return f"about {left / 3600:.0f} h left"
        return "under a minute left" if left < 60 else f"about {left / 60:.0f} min left"

    def _usual(self, numbers: Iterable[str]) -> int:
        return sum(USUAL_SECONDS.get(number, OTHER_SECONDS) for number in numbers)


def list_findings() -> list[str]:
    """State one finding for each part of the study, from the published results.

    Returns
    -------
    list of str
        Items of a numbered Markdown list: on the paper, on pairs and on the stack.
    """
    rows = pd.DataFrame(load_retired("bench-real-chain")["rows"])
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
