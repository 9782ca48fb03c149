"""Signatures of the inputs of a notebook, which runs again only if one of them has changed.

The inputs are a declared version of its method, the code of its cells, its parameters, catalog
entries, and the files that `Study` has logged as read. The code of the package is not hashed, so
an upgrade keeps every result whose numbers it does not change.
"""

import ast
import json
import os
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

from gdiv.base.errors import StudyError
from gdiv.base.files import Location, hash_file, hash_parts
from gdiv.base.installation import shipped_path
from gdiv.imagery.elevation import TERRAIN_FILE
from gdiv.imagery.files.locations import stored_file
from gdiv.imagery.grid import dictionary
from gdiv.imagery.local.polygons import UNSTABLE_FILE
from gdiv.imagery.outlines import outline_addresses
from gdiv.imagery.stac.collections import local_path, read_collection
from gdiv.study.bases.inputs import STABLE_FILES
from gdiv.study.claims import read_claims
from gdiv.study.stored.lineage import read_inputs
from gdiv.study.stored.results import find_result, locate, measure_size
from gdiv.study.stored.run_record import State
from gdiv.study.study import Study
from gdiv.twin.acquisitions import VERSION as TWIN_VERSION
from gdiv.validation.real_data.sets import find_set

#: Input of notebook 10, which shows synthetic scenes without it.
RHONE = "the download of the Rhone Glacier"
#: Version of the method of each notebook. Raise it when a change in the package changes the
#: notebook's numbers; tests/study/runner/test_steps.py fails until then. Later notebooks follow
#: by themselves.
VERSIONS = {
    "00": "1",
    "01": f"2.{TWIN_VERSION}",
    "02": "2",
    "03": "4",
    "04": "2",
    "05": "5",
    "06": "5",
    "07": "4",
    "08": "1",
    "09": "1",
    "10": "5",
    "11": "15",
}
#: Optional companion files beside the scenes of a source.
COMPANIONS = (
    "outline.geojson", "stakes.geojson", *STABLE_FILES, UNSTABLE_FILE, TERRAIN_FILE, "NOTE.md"
)  # fmt: skip


def outline_code(source: str) -> Any:
    """Reduce a cell to its syntax, without comments, layout and the locations of gdiv's names.

    The result is equal in all versions of Python. A cell with commands of IPython stays unchanged.
    """
    try:
        statements = ast.parse(source).body
    except SyntaxError:
        return source
    return [_outline(each) for each in statements if not _imports_gdiv(each)]


def _imports_gdiv(statement: ast.stmt) -> bool:
    return (
        isinstance(statement, ast.ImportFrom)
        and (statement.module or "").partition(".")[0] == "gdiv"
        and not any(name.asname for name in statement.names)
    )


def _outline(node: Any) -> Any:
    """Nested lists of a syntax tree, without the empty fields that new versions of Python add."""
    if isinstance(node, list):
        return [_outline(each) for each in node]
    if not isinstance(node, ast.AST):
        return repr(node)
    fields = [(name, value) for name, value in ast.iter_fields(node) if value not in (None, [])]
    return [type(node).__name__, {name: _outline(value) for name, value in fields}]


def recipe_hash(*parts: Any) -> str:
    """Hash values to sixteen hexadecimal digits; those that are not JSON count as text."""
    text = json.dumps(parts, sort_keys=True, default=str)
    return hash_parts(text)[:16]


def hash_content(path: Path) -> str:
    """Hash the content of a file to sixteen hexadecimal digits; empty if there is no file."""
    return hash_file(path)[:16] if path.is_file() else ""


def hash_with_companions(path: Path) -> str:
    """Hash a file with those that GDAL reads beside it; empty if there is no such file."""
    is_file = path.suffix and path.exists()
    return recipe_hash([hash_content(part) for part in _with_companions(path)]) if is_file else ""


def shared_hash(study: Study) -> str:
    """Hash the catalog entries on which every notebook of a study depends.

    Other entries are excluded, so that adding a glacier causes no reruns; so are references to
    publications, and keys at their defaults, which an upgrade may add. Stakes and outlines of real
    scenes are included in `signatures`, where they are read.
    """
    elsewhere = {"stakes", "outline", "outline_sha256", "dem", "references"}
    unused = set() if study.source.kind == "twin" else elsewhere
    located = {"path", "label"} | ({"collection"} if study.source.kind == "file" else set())
    return recipe_hash(
        study.key,
        study.profile_key,
        study.glacier.model_dump(mode="json", exclude=unused, exclude_defaults=True),
        study.profile.model_dump(mode="json", exclude_defaults=True),
        study.source.model_dump(mode="json", exclude=located, exclude_defaults=True),
    )


def signatures(study: Study) -> dict[str, str]:
    """Compute a signature of each external input of a study, by the name used to log reads.

    A companion file is identified by its content, regardless of its location. Images are identified
    by size and modification time, because hashing them would take as long as using them.
    """
    signed = {name: hash_content(study.companion(name)) for name in COMPANIONS}
    for name in COMPANIONS:
        if (file := study.companion(name)).suffix.lower() == ".shp":  # with its .dbf and .prj
            signed[name] = hash_with_companions(file)
    outlines = outline_addresses(study.glacier.outline or [], study.services)
    elevation = study.glacier.dem or study.services.elevation
    for name, locations in (("outline.geojson", outlines), (TERRAIN_FILE, [elevation])):
        local = [Path(each) for each in locations if each and "://" not in each]
        files = [file for path in local for file in _with_companions(path)]
        signed[name] += recipe_hash(locations, [[file.name, hash_content(file)] for file in files])
    signed["outline.geojson"] += study.glacier.outline_sha256 or ""
    signed["stakes.geojson"] += recipe_hash(
        hash_content(study.companion("stakes.csv")),
        study.glacier.model_dump(mode="json")["stakes"],
    )
    signed[RHONE] = str(find_set("swiss/rhone") is not None)
    signed["itslive"] = recipe_hash(study.services.itslive)
    is_twin = study.source.kind == "twin"
    items = study.companions / "items.json" if is_twin else Path(study.source.path or "")
    signed["scenes"] = ""
    if items.is_file():
        # A twin follows from its recipe, also if it was copied or rendered again.
        images = hash_content(items.with_name("recipe.json")) if is_twin else _image_states(items)
        signed["scenes"] = recipe_hash(hash_content(items), images)
    return signed


def _image_states(items: Path) -> list[list[Any]]:
    """Link, name, size and modification time of the local files of an ItemCollection."""
    try:
        features = read_collection(items)["features"]
        listed = [dictionary(dictionary(item).get("assets")) for item in features]
    except (OSError, ValueError, TypeError, KeyError, RecursionError):
        return []  # not a collection; the notebook that reads it raises the error
    assets = [dictionary(asset) for each in listed for asset in each.values()]
    links = {str(asset["href"]) for asset in assets if "href" in asset}
    states = []
    list_names = cache(_list_names)  # a folder may hold thousands of scenes
    for link in sorted(links):
        if "://" in link and not link.startswith("file://"):
            continue
        path = stored_file(local_path(link, items.parent))
        for file in _with_companions(path, list_names):
            state = file.stat()
            states.append([link, file.name, state.st_size, state.st_mtime_ns])
    return states


def _list_names(folder: Path) -> list[str]:
    return [file.name for file in folder.glob("*")]


def _with_companions(
    path: Path, list_names: Callable[[Path], list[str]] = _list_names
) -> list[Path]:
    """A file and the sidecar files that GDAL reads with it: masks, world files, tables."""
    if path.is_dir():  # a geodatabase
        found = list(path.rglob("*"))
    else:
        start = os.path.normcase(f"{path.stem}.")
        names = (
            each for each in list_names(path.parent) if os.path.normcase(each).startswith(start)
        )
        found = [path.parent / name for name in names]
    return sorted(file for file in found if file.is_file())


def sign_reads(
    study: Study, state: State, reads: list[str], signed: dict[str, str], number: str
) -> dict[str, str]:
    """Compute a signature of each input that notebook `number` has read, given `signatures`.

    Results are identified by the stamps of `gdiv.study.stored.lineage`, and published results and
    claims by their content, so that an unchanged one does not cause reruns.
    """
    parts = {}
    for name in sorted(reads):
        kind, _, rest = name.partition("/")
        if name in signed:
            parts[name] = signed[name]
        elif kind == "published":
            file = rest if rest.endswith(".png") else f"{rest}.json"
            parts[name] = hash_content(shipped_path("published") / file)
        elif kind == "claims":
            parts[name] = _claims_hash(study.folder, rest, state, number)
        else:
            stamp = read_inputs(study.folder, Path(name).stem).get("stamp")
            parts[name] = stamp or _result_signature(locate(study.folder, name), state)
    return parts


def _claims_hash(folder: Path, start: str, state: State, number: str) -> str:
    """Hash of the claims that begin with `start` and were made by earlier notebooks."""
    earlier = [other for other in state if other.isdigit() and other < number]
    keys = [key for other in earlier for key in sorted(state[other].get("claims", []))]
    claims = read_claims(folder)
    return recipe_hash({key: claims.get(key) for key in keys if key.startswith(start)})


def _result_signature(path: Location, state: State) -> str:
    """Signature of a result without a stamp: by its content, or by the notebook that made it."""
    if isinstance(path, Path) and path.suffix in (".csv", ".json"):
        return hash_content(path)
    try:
        maker = find_result(path.stem).maker
    except StudyError:  # a result under a name of the user's
        return recipe_hash(measure_size(path))
    return recipe_hash(path.exists(), state.get(maker, {}).get("fingerprint", ""))
