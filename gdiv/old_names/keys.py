"""Old keys of results, and the warning about anything old."""

import json
import sys
import warnings
from collections.abc import Callable
from functools import cache, partial
from math import nan
from pathlib import Path
from types import FrameType
from typing import Any

#: Files of published results as an earlier release had them, where gdiv no longer computes them.
RETIRED = Path(__file__).with_name("published")
#: Parts of the keys of claims, between dots, and today's.
CLAIM_WORDS = {
    "apart": "separate",
    "as_it_is": "default",
    "coverage": "valid",
    "shifts_left_in": "unregistered",
    "still_ground": "stable_ground",
    "zero-flow": "zero-motion",
}
#: Attributes of datasets in version 0.1.0, and the coordinates that replace them.
ID_ATTRIBUTES = {
    "scene_ids": "scene",
    "offsets": "offset",
    "reference_ids": "reference",
    "secondary_ids": "secondary",
}
#: Messages that this process has issued.
WARNED: set[str] = set()

#: Advice and value for an old key. It raises KeyError for any other key.
Lookup = Callable[[Any], tuple[str, Any]]


def warn_once(message: str) -> None:
    """Issue a DeprecationWarning once, at the line of the program that used something old."""
    if message in WARNED:
        return
    frame = sys._getframe()
    while frame.f_back and _is_passed_through(frame):
        frame = frame.f_back
    module = frame.f_globals.get("__name__", "")
    file = frame.f_code.co_filename
    warnings.warn_explicit(message, DeprecationWarning, file, frame.f_lineno, module)
    WARNED.add(message)


def _is_passed_through(frame: FrameType) -> bool:
    """Check whether a frame only serves an import or an old name."""
    function = f"{frame.f_globals.get('__name__')}.{frame.f_code.co_name}"
    return function.startswith(("gdiv.old_names.", "gdiv.__getattr__", "importlib."))


class OldKeys(dict[Any, Any]):
    """Dictionary that answers to old keys without listing them, so that they are never stored."""

    def __init__(self, content: dict[Any, Any], lookup: Lookup) -> None:
        super().__init__(content)
        self.lookup = lookup

    def __missing__(self, key: Any) -> Any:
        advice, value = self.lookup(key)
        warn_once(f"gdiv: the key {key!r} is deprecated; {advice}")
        return value

    def get(self, key: Any, default: Any = None) -> Any:
        """Look up a key of today or an old one."""
        try:
            return self[key]
        except KeyError:
            return default


def _find_ids(variables: dict[str, Any], key: str) -> tuple[str, Any]:
    """Values of the coordinate that replaces an attribute."""
    values = variables[key].values.tolist()
    return f"use the coordinate {ID_ATTRIBUTES[key]}", values


def _find_fixed(old: dict[str, tuple[str, Any]], key: str) -> tuple[str, Any]:
    """Advice and value from a dictionary."""
    return old[key]


def with_ids(result: Any) -> Any:
    """Let the attributes of a dataset answer to the names of its scenes and pairs."""
    coords = getattr(result, "coords", {})
    variables = {old: coords[new].variable for old, new in ID_ATTRIBUTES.items() if new in coords}
    if variables:
        # The public setter would copy the attributes into a plain dictionary.
        result._attrs = OldKeys(result.attrs, partial(_find_ids, variables))
    return result


def with_crs_attribute(dataset: Any) -> Any:
    """Let the attributes of a dataset answer to ``crs``."""
    old = {"crs": ("use dataset.rio.crs", dataset.spatial_ref.attrs["crs_wkt"])}
    dataset._attrs = OldKeys(dataset.attrs, partial(_find_fixed, old))
    return dataset


def with_coverage(scores: dict[str, float]) -> dict[str, float]:
    """Let scores answer to ``coverage``; list it too for a program that uses old names.

    Such a program may make a table of the scores, which takes only the keys that are listed.
    """
    if WARNED:
        return scores | {"coverage": scores["valid"]}
    return OldKeys(scores, partial(_find_fixed, {"coverage": ("use 'valid'", scores["valid"])}))


def with_old_content(result: Any) -> Any:
    """Give an opened result its old attributes, and a table its old column as `with_coverage`."""
    if WARNED and "valid" in getattr(result, "columns", ()):
        return result.assign(coverage=result["valid"])
    return with_ids(result)


def with_old_asset(path: Path) -> Path:
    """Repeat the asset ``image`` as ``nir`` in the items of files that version 0.1.0 accepted."""
    from gdiv.base.files import write_json

    collection = json.loads(path.read_text(encoding="utf-8"))
    for item in collection["features"]:
        image = item["assets"]["image"]
        is_whole = image["raster:bands"][0]["data_type"] in ("uint8", "uint16")
        if is_whole and "geotiff" in image["type"] and "gdiv:band" not in image:
            item["assets"]["nir"] = image | {"title": "Deprecated name of the asset image"}
    write_json(path, collection)
    return path


@cache
def retired_claims() -> dict[str, Any]:
    """Read the published claims that the study no longer makes."""
    return json.loads((RETIRED / "claims.json").read_text(encoding="utf-8"))


def with_renamed_claims(claims: dict[str, Any]) -> dict[str, Any]:
    """List renamed claims under their old keys too."""
    old = {new: word for word, new in CLAIM_WORDS.items()}
    renamed = {_replace_words(key, old): claim for key, claim in claims.items()}
    return claims | {key: claim for key, claim in renamed.items() if key not in claims}


def _replace_words(key: str, words: dict[str, str]) -> str:
    """Replace the parts of the key of a claim."""
    return ".".join(words.get(word, word) for word in key.split("."))


def _find_claim(claims: dict[str, Any], retired: bool, key: Any) -> tuple[str, Any]:
    """Claim with an old key: today's if it was renamed, otherwise the last published one."""
    new = _replace_words(str(key), CLAIM_WORDS)
    if new in claims:
        return f"use {new!r}", claims[new]
    if not retired:
        raise KeyError(key)
    return "the study no longer makes this claim, and the value is old", retired_claims()[key]


def with_old_claims(claims: dict[str, Any]) -> dict[str, Any]:
    """Let the claims of a run answer to their old keys."""
    return OldKeys(claims, partial(_find_claim, claims, False))


def _find_part(name: str, key: Any) -> tuple[str, Any]:
    parts = json.loads((RETIRED / f"{name}.json").read_text(encoding="utf-8"))
    return "this part is no longer measured, and its values are old", parts[key]


def with_published_claims(content: Any) -> Any:
    """Let published claims answer to their old keys, and the demo's also to those it has lost."""
    if isinstance(content, dict) and {"gps", "tongues"} <= content.keys():
        return OldKeys(content, partial(_find_part, "bench-stack"))
    if isinstance(content, dict) and "autorift-16" in content:
        # Programs make a table of this result, which takes only the keys that are listed.
        retired = json.loads((RETIRED / "bench-comparison.json").read_text(encoding="utf-8"))
        rows = {
            key: row | {"label": f"{row['label']} (release 0.3.0)"} for key, row in retired.items()
        }
        for row in rows.values():  # scores that 0.3.0 did not make
            for place in row.keys() & content["stack"].keys() - {"label"}:
                today = content["stack"][place].items()
                blank = {k: [nan] * len(v) if isinstance(v, list) else nan for k, v in today}
                row[place] = blank | row[place]
        return content | {key: row for key, row in rows.items() if key not in content}
    if isinstance(content, dict) and {"rows", "recovered"} <= content.keys():
        retired = json.loads((RETIRED / "retired-real-chain.json").read_text(encoding="utf-8"))
        return content | {"rows": content["rows"] + retired}
    if not isinstance(content, dict) or "scenes.used" not in content:
        return content
    is_demo = content.get("scenes.synthetic", {}).get("value") == 1
    return OldKeys(content, partial(_find_claim, content, is_demo))
