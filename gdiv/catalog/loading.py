"""Load ``data_catalog.yaml`` and merge the user's own catalog into it.

``python -m gdiv.catalog`` writes the JSON schema, which editors use to complete and check entries.
"""

import os
import reprlib
import warnings
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from pydantic import ValidationError
from pydantic_core import ErrorDetails

from gdiv.base.files import read_text
from gdiv.base.formats import FORMAT_KEY, check_format
from gdiv.base.home import expand_home
from gdiv.base.installation import OWN_CATALOG as OWN_CATALOG, shipped_path
from gdiv.catalog.glacier import CatalogError
from gdiv.catalog.models import Catalog, Services, Source
from gdiv.catalog.retired import OF_CATALOG, drop_retired

#: The built-in catalog.
CATALOG_FILE = shipped_path("data_catalog.yaml")
#: Tag of a YAML merge key, ``<<``, whose keys may be overridden.
MERGE_TAG = "tag:yaml.org,2002:merge"


def load_catalog() -> Catalog:
    """Load the built-in catalog, merged with the user's own catalog if there is one.

    Returns
    -------
    Catalog
        Merged catalog. An entry of the user's catalog (environment variable ``GDIV_CATALOG``)
        replaces the built-in entry of the same name entirely. Keys of earlier releases that no
        longer have an effect are ignored, and one warning names them.

    Raises
    ------
    CatalogError
        If the user's catalog cannot be read or an entry is invalid.

    Examples
    --------
    >>> load_catalog().glaciers["mer-de-glace"].epsg
    32632
    """
    own = own_catalog()
    edited = own.stat().st_mtime_ns if own and own.exists() else 0
    return _load_merged(own, edited)


def built_in_catalog() -> Catalog:
    """Load the built-in catalog, without the user's entries."""
    return _load_merged(None, 0)


def own_catalog() -> Path | None:
    """Return the absolute path of the user's own catalog; None unless ``GDIV_CATALOG`` is set."""
    name = os.environ.get(OWN_CATALOG)
    if not name:
        return None
    try:
        return Path(name).expanduser().resolve()
    except RuntimeError as error:
        raise CatalogError(f"the catalog {name} cannot be found: {error}") from None


def services_of(glacier: str, source: Source) -> Services:
    """Select the services that a study of a glacier, given by its key, may contact.

    Scenes of a remote archive allow all. Scenes on this machine allow only those that the user's
    own catalog names, and the outlines if it describes the glacier.
    """
    services = load_catalog().services
    if source.is_remote:
        return services
    own = own_catalog()
    added = _read_own(own) if own else {}
    named = set(added.get("services", {}))
    if glacier in added.get("glaciers", {}):
        named.add("outlines")
    return services.model_copy(update=dict.fromkeys(set(Services.model_fields) - named))


@cache
def _load_merged(own: Path | None, edited: int) -> Catalog:
    """Load the built-in catalog and merge the catalog `own` into it; reload after an edit."""
    built_in = _parse(CATALOG_FILE.read_text(encoding="utf-8"), CATALOG_FILE.name)
    if own is None:
        return _validate(built_in, CATALOG_FILE.name)
    added = _read_own(own)
    if retired := drop_retired(added, OF_CATALOG):
        warnings.warn(
            f"{own.name} has keys that no longer have an effect; remove {', '.join(retired)}",
            stacklevel=3,
        )
    for glacier in added.get("glaciers", {}).values():
        _anchor_paths(glacier, ("outline", "dem"), own.parent)
    _anchor_paths(added.get("services"), ("elevation",), own.parent)
    inventory = added.get("services", {}).get("inventory")
    _anchor_paths(inventory, ("glaciers", "names", "countries"), own.parent)
    merged: dict[str, Any] = dict(built_in)
    for kind, entries in added.items():
        merged[kind] = merged.get(kind, {}) | entries
    if _is_self_contained(added.get("services", {})):
        merged["services"]["itslive"] = None
    return _validate(merged, own.name)


def _is_self_contained(services: dict[str, Any]) -> bool:
    """Check for a catalog that replaces all inputs of `gdiv glacier`, as for use offline."""
    return {"inventory", "scenes", "elevation"} <= services.keys() and "itslive" not in services


def _anchor_paths(entry: Any, keys: tuple[str, ...], folder: Path) -> None:
    """Resolve the relative paths of an unchecked entry against a folder, in place."""

    def anchored(value: Any) -> Any:
        if isinstance(value, list):
            return [anchored(each) for each in value]
        is_path = isinstance(value, str) and "://" not in value
        return str(folder / expand_home(value)) if is_path else value

    if isinstance(entry, dict):
        entry.update({key: anchored(entry[key]) for key in keys if key in entry})


def _read_own(own: Path) -> dict[str, dict[str, Any]]:
    try:
        content = _parse(read_text(own), own.name)
    except OSError as error:
        raise CatalogError(f"the catalog {own} cannot be read: {error.strerror or error}") from None
    is_map = isinstance(content, dict)
    if is_map:
        check_format(content.pop(FORMAT_KEY, None), own.name)
    if not is_map or not all(isinstance(entries, dict) for entries in content.values()):
        kinds = ", ".join(kind for kind in Catalog.model_fields if kind != FORMAT_KEY)
        raise CatalogError(f"{own.name} must contain mappings of entries under any of: {kinds}")
    return content


class _UniqueKeys(yaml.SafeLoader):
    """Loader that raises an error on duplicate keys; PyYAML silently keeps the last one."""

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Any, Any]:
        """Construct a mapping after checking that its keys are scalar and unique."""
        names = set()
        for key, _ in node.value:
            if key.tag == MERGE_TAG:
                continue
            name = self.construct_object(key, deep=True)
            line = key.start_mark.line + 1
            if not isinstance(name, str | int):
                raise CatalogError(f"line {line}: {name!r} is not a valid key; use a string")
            if name in names:
                raise CatalogError(f"line {line}: duplicate key {name!r}")
            names.add(name)
        return super().construct_mapping(node, deep)


def _parse(text: str, name: str) -> Any:
    try:
        return yaml.load(text, _UniqueKeys)
    except CatalogError as error:
        raise CatalogError(f"{name}, {error}") from None
    except RecursionError:
        raise CatalogError(f"{name} is nested too deeply; remove levels") from None
    except yaml.YAMLError as error:
        raise CatalogError(f"{name} is not YAML: {error}") from None


def _validate(content: Any, name: str) -> Catalog:
    try:
        return Catalog.model_validate(content)
    except ValidationError as error:
        # Pydantic may report a fault once for each member of a union; drop duplicates.
        lines = dict.fromkeys(_describe_fault(fault) for fault in error.errors())
        raise CatalogError(f"{name} is not valid:\n  " + "\n  ".join(lines)) from None


def _describe_fault(fault: ErrorDetails) -> str:
    """Describe a fault in one line: key, message, and value unless it is a whole entry."""
    key = ".".join(str(part) for part in fault["loc"]) or "the catalog"
    message = fault["msg"].removeprefix("Value error, ")
    value = "" if isinstance(fault["input"], dict) else f" (value: {reprlib.repr(fault['input'])})"
    return f"{key}: {message}{value}"
