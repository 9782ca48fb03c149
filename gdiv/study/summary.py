"""Summarise a run in words from its claims, and list the warnings of its maps."""

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pandas as pd

from gdiv.base.errors import counted
from gdiv.base.files import ZARR_ROOT
from gdiv.figures.method_names import method_label
from gdiv.study.claims import Claims, read_claims
from gdiv.study.published import CHAIN, JOINT
from gdiv.study.stored.results import result_path

#: Scores of a map by the last part of their key: both lines of the heading, and the format.
SCORES = {
    "rmse": ("RMSE", "(m/yr)", "{:.1f}"),
    "at_stakes": ("error at stakes", "(m/yr)", "{:.1f}"),
    "tongue": ("lower", "sites", "{:.1f}"),
    "firn": ("upper", "sites", "{:.1f}"),
    "test": ("test", "sites", "{:.1f}"),
    "unflagged": ("ice without", "a flag", "{:.0%}"),
    "repeated": ("repeats", "labels", "{:.0%}"),
}
#: Rows of the table, in the order of the notebooks.
METHODS = ("zero", *CHAIN, *JOINT, "stack")
#: Sentences share a line up to this number of characters.
WIDTH = 88


def summarise_run(claims: Claims) -> str:
    """State the scenes and the scores of each method, as far as they are recorded."""
    values = {key: claim["value"] for key, claim in claims.items()}
    sentences = list(_describe_scenes(values))
    if "joint.unflagged" not in values:  # the run has no map yet
        sentences += _describe_pairs(values)
    elif not values["joint.unflagged"]:
        sentences.append(
            "WARNING: the joint RAFT confirms no motion; notebook 05 gives the reason."
        )
    lines: list[str] = []
    for sentence in sentences:
        fits = lines and len(lines[-1]) + len(sentence) < WIDTH
        lines.append(f"{lines.pop()} {sentence}" if fits else sentence)
    return "\n\n".join(filter(None, ["\n".join(lines), _format_scores(values)]))


def list_warnings(folder: Path) -> list[str]:
    """List the verdicts and the notes of the two final maps of a run."""
    maps_of: dict[str, list[str]] = {}
    for name, label in {"mosaic-joint-raft": "the joint RAFT", "stack": "the stack"}.items():
        with suppress(OSError, ValueError):  # the run may lack that map
            metadata = json.loads((result_path(folder, name) / ZARR_ROOT).read_bytes())
            for key in ("verdict", "notes"):
                for text in metadata["attributes"].get(key, "").splitlines():
                    maps_of.setdefault(text, []).append(label)
    notes = [f"note on {' and '.join(maps)}: {text}" for text, maps in maps_of.items()]
    values = {key: claim["value"] for key, claim in read_claims(folder).items()}
    if values.get("pairs.unsuited"):
        notes.append(
            "note on the paper's recipe: its seasons have no suitable pair, so it has the best "
            "there are; notebook 02 names them"
        )
    return notes


def _describe_scenes(values: dict[str, float]) -> Iterator[str]:
    if "scenes.used" in values:
        note = " They are synthetic, not satellite data." if "scenes.synthetic" in values else ""
        used, found = values["scenes.used"], values["scenes.found"]
        joint = values.get("joint.scenes", used)
        more = f" (the stack: {joint:.0f})" if joint != used else ""
        yield f"Scenes: {used:.0f} of {found:.0f} are usable{more}.{note}"


def _describe_pairs(values: dict[str, float]) -> Iterator[str]:
    if "pairs.validation" in values:
        dropped = values.get("pairs.dropped")
        note = f" Dropped pairs: {dropped:.0f}; notebook 02 gives the reasons." if dropped else ""
        yield f"The validation year has {counted(values['pairs.validation'], 'image pair')}.{note}"
    if count := values.get("pairs.further"):
        years = counted(values["pairs.years"] - 1, "further year")
        yield f"Also measured: {years}, from {counted(count, 'pair')}."
    if count := values.get("pairs.years_lost"):
        yield f"No usable pair for {counted(count, 'year')}; notebook 02 gives the reasons."
    if count := values.get("pairs.without_ground"):
        yield (
            f"Too little stable ground in {counted(count, 'pair')}: a shift between the scenes "
            "may appear as motion."
        )


def _format_scores(values: dict[str, float]) -> str:
    """Tabulate the scores of the mean maps; empty if there are none."""
    columns: dict[tuple[str, str], dict[str, str]] = {}
    for score, (heading, unit, number_format) in SCORES.items():
        for method in METHODS:
            if (value := values.get(f"means.{method}.{score}")) is not None:
                cell = number_format.format(value).replace("%", " %")
                columns.setdefault((heading, unit), {})[method] = cell
    if not columns:
        return ""
    table = pd.DataFrame(columns).fillna("")
    rows = [method for method in METHODS if method in table.index]
    return table.loc[rows].rename(index=method_label).to_string()
