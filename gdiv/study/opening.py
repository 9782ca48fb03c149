"""Open a study: resolve its glacier, profile, source and matchers, and prepare its folder."""

from collections.abc import Sequence
from pathlib import Path

from gdiv.base.files import redacted
from gdiv.catalog import (
    REQUIRED_MATCHERS,
    CatalogError,
    Glacier,
    Profile,
    Source,
    load_catalog,
)
from gdiv.flow.registry import UnknownMatcherError, list_matchers
from gdiv.imagery.stac.collections import adapt_to_items
from gdiv.study.settings import with_pairing
from gdiv.study.stored.cluster import connect
from gdiv.study.stored.run_record import with_stored_crs
from gdiv.study.stored.workspace import default_workspace, prepare, split_source
from gdiv.study.study import Study


def open_study(
    glacier: str,
    profile: str = "demo",
    source: str = "",
    workspace: str | Path = "",
    matchers: str | Sequence[str] = "",
) -> Study:
    """Open a study.

    Parameters
    ----------
    glacier : str
        Key of a glacier in the catalog.
    profile : str, optional
        Key of a profile: ``"smoke"``, ``"demo"``, ``"full"`` or ``"paper"``.
    source : str, optional
        Key of a source, an ItemCollection file or the URL of a STAC API; the source of the profile
        if empty. With KEY@FILE or KEY@URL, assets are named as in the source KEY of the catalog.
    workspace : path, optional
        Folder of the run; ``runs/GLACIER-PROFILE`` if empty.
    matchers : str or sequence of str, optional
        Names of the matchers to compare, separated by commas; those of the profile if empty.

    Returns
    -------
    Study
        Facts, and access to named results.

    Raises
    ------
    CatalogError
        If a glacier, profile, source or matcher is unknown; the message lists those that exist.
    StudyError
        If the folder, or the cluster given by ``DASK_SCHEDULER_ADDRESS``, cannot be used.
    FormatError
        If a later release of gdiv has written the folder.

    Examples
    --------
    >>> import tempfile
    >>> study = open_study("mer-de-glace", "smoke", workspace=tempfile.mkdtemp())
    >>> study.subject
    'synthetic Mer de Glace'
    """
    entry, chosen, resolved = resolve_study(glacier, profile, source, matchers)
    folder = Path(workspace) if workspace else default_workspace(glacier, profile, source)
    if resolved.kind == "twin":
        _check_twin(glacier, entry)
    connect()
    prepare(folder)
    entry = with_stored_crs(entry, folder)
    return Study(glacier, profile, source, folder, entry, chosen, resolved)


def _check_twin(glacier: str, entry: Glacier) -> None:
    """Raise a CatalogError unless the twin renders every season year that is compared."""
    if entry.twin is None:
        with_twin = [name for name, other in load_catalog().glaciers.items() if other.twin]
        raise CatalogError(
            f"{glacier} has no twin description; choose one of {', '.join(with_twin)}, "
            f"or a source of real scenes"
        )
    rendered = entry.twin.years
    lacking = sorted(set(entry.years.seasons) - set(rendered))
    if lacking:
        raise CatalogError(
            f"{glacier} compares the season years {', '.join(map(str, lacking))}, which its twin "
            f"does not render; it renders {', '.join(map(str, rendered))}; choose among these, or "
            "name a --source"
        )


def resolve_study(
    glacier: str, profile: str, source: str, matchers: str | Sequence[str]
) -> tuple[Glacier, Profile, Source]:
    """Resolve the arguments of `open_study` to entries of the catalog.

    The glacier gets the pairing rule of the profile, if that has one, and the profile gets the
    matchers. Relative paths refer to the current folder, as in a shell.
    """
    entry = load_catalog().pick("glaciers", glacier)
    chosen = load_catalog().pick("profiles", profile)
    compared = resolve_matchers(matchers or chosen.matchers)
    entry = with_pairing(entry, glacier, chosen)
    source = source or entry.source or ""
    resolved = resolve_source(source, chosen)
    if not source and chosen.early_source and entry.years.seasons[0] < (resolved.first_year or 0):
        resolved = resolve_source(chosen.early_source, chosen)
    return entry, chosen.model_copy(update={"matchers": compared}), resolved


def resolve_matchers(names: str | Sequence[str]) -> list[str]:
    """Split and check a comma-separated list of matchers; prepend the required ones it lacks."""
    listed = names.split(",") if isinstance(names, str) else names
    chosen = [name.strip() for name in listed if name.strip()]
    required = [name for name in REQUIRED_MATCHERS if name not in chosen]
    for name in chosen:
        if name not in list_matchers():
            raise CatalogError(str(UnknownMatcherError(name)))
    return list(dict.fromkeys([*required, *chosen]))


def resolve_source(name: str, profile: Profile) -> Source:
    """Resolve the argument `source` of `open_study`.

    Files and services are expected to name their assets like Earth Search, unless KEY is given. If
    a file has no near infrared, another band is matched.
    """
    sources = load_catalog().sources
    if not name or name in sources:
        return sources[name or profile.source]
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
        "label": path.parent.name,
        "collection": path.parent.name,
        "kind": "file",
        "path": str(path),
        "licence": "see the source",
        "first_year": None,
    }
    source = sources[key or "twin"].model_copy(update=change)
    return source if key else adapt_to_items(source, path)
