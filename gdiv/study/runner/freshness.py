"""Signatures of the inputs of a notebook, which runs again only if one of them has changed.

The inputs are a declared version of its method, the code of its cells, the settings that it
uses, and the content of the files that it has read. The code of the package is not hashed, so
an upgrade keeps every result whose numbers it does not change.
"""

import ast
import json
from functools import cache
from pathlib import Path
from typing import Any

from tqdm import tqdm

from gdiv.base.files import hash_file, hash_parts
from gdiv.base.installation import shipped_path
from gdiv.scenes.item_files import make_links_absolute, read_collection
from gdiv.scenes.rasters import stored_file
from gdiv.scenes.stac_items import dictionary
from gdiv.study.bases.inputs import COMPANIONS
from gdiv.study.claims import read_claims
from gdiv.study.settings import NAMES
from gdiv.study.stored.contents import hash_with_parts, list_folder
from gdiv.study.stored.lineage import read_stamp, without_local_link
from gdiv.study.stored.results import locate, measure_size
from gdiv.study.stored.run_record import State
from gdiv.study.stored.uses import METHOD, PARAMETERS, PIXELS
from gdiv.study.study import Study
from gdiv.twin.acquisitions import VERSION as TWIN_VERSION

#: Version of the method of each notebook. Raise it when a change in the package changes the
#: notebook's numbers; tests/study/runner/test_steps.py fails until then. Later notebooks follow
#: by themselves.
VERSIONS = {
    "00": "1",
    "01": f"3.{TWIN_VERSION}",
    "02": "4",
    "03": "10",
    "04": "8",
    "05": "13",
    "06": "9",
    "07": "7",
    "08": "6",
    "09": "5",
    "11": "21",
}
#: Inputs that are neither results nor settings.
FILES = (PIXELS, *COMPANIONS)
#: Keys of a source that change no number, and those of a glacier from which no twin is rendered.
ABOUT_SOURCE = {"label", "path", "licence", "first_year"}
NOT_RENDERED = {"country", "references", "speed", "outline", "outline_sha256", "dem", "source"}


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


class Inputs:
    """The present settings and files of a study, each signed when it is first needed."""

    def __init__(self, study: Study) -> None:
        self._study = study
        self._files: dict[str, str] = {}
        self._settings: dict[str, dict[str, str]] = {}

    def sign_settings(self, parameters: dict[str, Any]) -> dict[str, str]:
        """Sign each setting, as the parameters of a notebook change it, and each method."""
        if (key := recipe_hash(parameters)) not in self._settings:
            values = _list_settings(self._study, parameters)
            self._settings[key] = {name: recipe_hash(each) for name, each in values.items()}
        return self._settings[key] | {METHOD.format(n): each for n, each in VERSIONS.items()}

    def sign_file(self, name: str, again: bool = False) -> str:
        """Sign one of `FILES` by its content, wherever it lies; empty for another name."""
        if name in FILES and (again or name not in self._files):
            self._files[name] = recipe_hash(_identify(self._study, name))
        return self._files.get(name, "")


def signatures(study: Study) -> dict[str, str]:
    """Sign all `FILES` of a study."""
    return {name: Inputs(study).sign_file(name) for name in FILES}


def _list_settings(study: Study, parameters: dict[str, Any]) -> dict[str, Any]:
    """Values by the names in `gdiv.study.stored.uses`."""
    others = dict(parameters)
    study = study.with_settings(**{name: others.pop(name) for name in NAMES if name in others})
    glacier, profile, source = study.glacier, study.profile, study.source
    values: dict[str, Any] = {}
    for prefix, entry in {"glacier": glacier, "profile": profile, "chain": profile.chain}.items():
        # Without defaults, so that an upgrade can add keys.
        stated = entry.model_dump(mode="json", exclude_defaults=True)
        values |= {f"{prefix}.{key}": stated.get(key) for key in type(entry).model_fields}
    rendered = glacier.model_dump(mode="json", exclude=NOT_RENDERED, exclude_defaults=True)
    unused = ABOUT_SOURCE | ({"collection"} if source.kind == "file" else set())
    return values | {
        "profile.joint_steps": profile.steps_of_joint,
        "source": source.model_dump(mode="json", exclude=unused, exclude_defaults=True),
        "source.kind": source.kind,
        "twin": source.kind == "twin" and [rendered, profile.usable_scenes, profile.seed],
        "provenance": [study._identifier, study.profile_key, profile.seed, source.licence],
        PARAMETERS: others,
    }


def _identify(study: Study, name: str) -> object:
    if name == PIXELS:
        return _identify_scenes(study)
    places = study._locate(name)
    contents = [each if "://" in str(each) else hash_with_parts(Path(each)) for each in places]
    if name == "stakes.geojson" and not places:
        return study.glacier.model_dump(mode="json")["stakes"]
    return [contents, name == "outline.geojson" and study.glacier.outline_sha256]


def _identify_scenes(study: Study) -> object:
    """The items of a source on this machine, and the content of the bands that a study reads."""
    source = study.source
    path = study.companions / "items.json" if source.kind == "twin" else Path(source.path or "")
    try:
        items = [dictionary(item) for item in read_collection(path)]
    except (OSError, ValueError, TypeError, KeyError, RecursionError):
        return hash_content(path)  # the notebook that reads it reports the fault
    bands = dict.fromkeys([source.image, source.mask or "", *sorted(source.colour.values())])
    links = []
    for item in items:
        make_links_absolute(item, path.parent)
        assets = dictionary(item.get("assets"))
        links += [str(dictionary(assets.get(band)).get("href") or "") for band in bands]
    files = [Path(link) for link in links if link and "://" not in link]
    listing = cache(list_folder)  # a folder may hold thousands of scenes
    contents = []
    for file in tqdm(files, "hashing the scenes", unit="file", delay=3, leave=False):
        whole = stored_file(file)
        contents.append([hash_with_parts(whole, listing), file.relative_to(whole).as_posix()])
    return [json.loads(json.dumps(items), object_hook=without_local_link), contents]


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
        else:  # records of settings and results of the user's have no stamp
            stamp = read_stamp(study.folder, Path(name).stem)
            parts[name] = stamp or recipe_hash(measure_size(locate(study.folder, name)))
    return parts


def _claims_hash(folder: Path, start: str, state: State, number: str) -> str:
    """Hash of the claims that begin with `start` and were made by earlier notebooks."""
    earlier = [other for other in state if other.isdigit() and other < number]
    keys = [key for other in earlier for key in sorted(state[other].get("claims", []))]
    claims = read_claims(folder)
    return recipe_hash({key: claims.get(key) for key in keys if key.startswith(start)})
