"""Claims: the quotable numbers of a run, each with unit and meaning, in its ``claims.json``."""

import json
import os
import re
import textwrap
from collections.abc import Iterable
from pathlib import Path
from typing import TypeAlias, TypedDict

import pandas as pd

from gdiv.files import write_json
from gdiv.study.journal import JOURNAL
from gdiv.study.run_record import CLAIMS, SHARED, read_run, write_shared
from gdiv.study.workspace import StudyError

__all__ = ["Claim", "adopt_claims", "forget_claims", "format_claims", "read_claims", "write_claims"]

#: Width of the text, characters.
WIDTH = 96
#: More claims of one kind than this are printed as a table.
ROWS = 8
#: Smallest widths, in characters, of a column of a table and of the meaning beside a claim.
MIN_COLUMN = 8
MIN_MEANING = 20
#: Spaces before a claim or the label of a row.
INDENT = "  "


class Claim(TypedDict):
    """One quotable number."""

    value: float
    unit: str
    meaning: str


#: Claims by key.
Claims: TypeAlias = dict[str, Claim]


def read_claims(folder: Path) -> Claims:
    """Read the claims of a run.

    Parameters
    ----------
    folder : Path
        Folder of the run.

    Returns
    -------
    dict
        Claims by key, each with ``value``, ``unit`` and ``meaning``; empty if there are none.

    Raises
    ------
    StudyError
        If the file is damaged.
    """
    file = folder / CLAIMS
    if not file.exists():
        return {}
    try:
        return json.loads(file.read_text(encoding="utf-8"))
    except ValueError as error:
        raise StudyError(
            f"{file} is damaged ({error}); repeat the command that made it. If that fails too, "
            f"remove it and run.json in the same folder"
        ) from None


def forget_claims(folder: Path, keys: Iterable[str]) -> None:
    """Remove the claims of a notebook before it runs, since it may no longer record them.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    keys : iterable of str
        Keys of the claims to remove.
    """
    claims = read_claims(folder)
    if claims:
        forgotten = set(keys)
        kept = {key: claim for key, claim in claims.items() if key not in forgotten}
        write_claims(folder, kept)


def write_claims(folder: Path, claims: Claims) -> None:
    """Write the claims of a run.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    claims : dict
        All claims, by key.
    """
    claims = dict(sorted(claims.items()))
    if JOURNAL in os.environ:  # the run adopts them when the notebook has succeeded
        write_json(folder / CLAIMS, claims)
    else:
        write_shared(folder, CLAIMS, claims)


def adopt_claims(folder: Path) -> list[str]:
    """Add the claims of a notebook that has just succeeded to the record of its run.

    Parameters
    ----------
    folder : Path
        Folder of the run.

    Returns
    -------
    list of str
        Keys of the new claims.
    """
    claims = read_claims(folder)
    before = read_run(folder).get(SHARED, {}).get(CLAIMS, {})
    write_shared(folder, CLAIMS, claims)
    return sorted(claims.keys() - before.keys())


def format_claims(claims: Claims) -> str:
    """Format claims as plain text, at most `WIDTH` columns wide.

    Parameters
    ----------
    claims : dict
        Claims by key, from `read_claims`.

    Returns
    -------
    str
        One line per claim with its meaning. Claims of one kind for several matchers or networks
        follow as a table with one row each.
    """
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
