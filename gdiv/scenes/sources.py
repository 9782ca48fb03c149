"""Resolve what a user types as a source: a key of the catalog, a file of items, or a URL."""

from pathlib import Path

from gdiv.base.errors import redacted
from gdiv.base.home import expand_home
from gdiv.catalog import CatalogError, Glacier, Source, load_catalog
from gdiv.scenes.item_files import adapt_to_items


def split_source(name: str) -> tuple[str, str]:
    """Split KEY@FILE or KEY@URL; the key is empty unless it is that of a source in the catalog."""
    key, separator, location = name.partition("@")
    if separator and key in load_catalog().sources:
        return key, expand_home(location)
    return "", expand_home(name)


def default_source(glacier: Glacier) -> str:
    """Name the source of a glacier of the catalog: its own, or the first archive with its years."""
    if glacier.source:
        return glacier.source
    catalog, first = load_catalog(), glacier.years.seasons[0]
    for key in catalog.services.scenes or []:
        source = resolve_source(key)
        if source.kind != "twin" and (source.first_year or first) <= first:
            return key
    raise CatalogError(
        f"no archive in services.scenes of the catalog holds {first}, the first season of "
        f"{glacier.label}; name one with --source"
    )


def resolve_source(name: str) -> Source:
    """Resolve the argument `source` of `gdiv.open_study`.

    Files and services are expected to name their assets like Earth Search, unless KEY is given. If
    a file has no near infrared, another band is matched.
    """
    sources = load_catalog().sources
    if name in sources:
        return sources[name]
    if "://" in name and redacted(name) != name:
        raise CatalogError(
            f"the source {redacted(name)} contains a user, a password or a query, which would be "
            f"stored in the results; omit it, and keep the login in ~/.netrc"
        )
    key, location = split_source(name)
    if location.startswith(("http://", "https://")):
        host = location.split("/")[2]
        if not host:
            raise CatalogError(
                f"source {location} has no host; give the landing page of a STAC API"
            )
        change = {"label": host, "kind": "stac", "url": location.rstrip("/"), "first_year": None}
        return sources[key or "earth-search"].model_copy(update=change)
    path = Path(location)
    if path.suffix not in (".json", ".geojson"):
        return load_catalog().pick("sources", name)
    if not path.exists():
        raise CatalogError(
            f"source file {location} does not exist; give the path of an ItemCollection, a URL, "
            f"or one of: {', '.join(sources)}"
        )
    change = {
        "label": path.resolve().parent.name,
        "collection": path.resolve().parent.name,
        "kind": "file",
        "path": str(path),
        "licence": "see the source",
        "first_year": None,
    }
    source = sources[key or "twin"].model_copy(update=change)
    return source if key else adapt_to_items(source, path)
