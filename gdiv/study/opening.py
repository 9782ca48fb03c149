"""Open a study: resolve its glacier, profile and source, and prepare its folder."""

from pathlib import Path

from gdiv.base.errors import redacted
from gdiv.base.files import read_record
from gdiv.base.home import expanding_home
from gdiv.catalog import CatalogError, Glacier, Profile, Source, load_catalog
from gdiv.scenes.item_files import adapt_to_items
from gdiv.scenes.spelling import are_spelt_alike
from gdiv.study.settings import with_pairing
from gdiv.study.stored.cluster import connect
from gdiv.study.stored.contents import hash_with_parts
from gdiv.study.stored.run_record import DESCRIPTION, ITEMS, with_stored_crs
from gdiv.study.stored.workspace import default_workspace, prepare, split_source
from gdiv.study.study import Study

#: Extent of the paper's recipe outside the catalog, in profiles for a CPU. It is a comparison.
BRIEF = {"train_steps": 200, "max_pairs": 4}


@expanding_home
def open_study(
    glacier: str, profile: str = "demo", source: str = "", workspace: str | Path = ""
) -> Study:
    """Open a study.

    Parameters
    ----------
    glacier : str
        Key of a glacier in the catalog, or any other glacier as `gdiv.run_study` was given it.
    profile : str, optional
        Key of a profile: ``"smoke"``, ``"demo"``, ``"full"`` or ``"paper"``.
    source : str, optional
        Key of a source, an ItemCollection file or the URL of a STAC API; that of the glacier
        if empty. With KEY@FILE or KEY@URL, assets are named as in the source KEY of the catalog.
    workspace : path, optional
        Folder of the run; ``runs/GLACIER-PROFILE`` if empty.

    Returns
    -------
    Study
        Facts, and access to named results.

    Raises
    ------
    CatalogError
        If a glacier, profile or source is unknown; the message lists those that exist.
    StudyError
        If the folder, or the cluster given by ``DASK_SCHEDULER_ADDRESS``, cannot be used.
    FormatError
        If a later release of gdiv has written the folder.

    Examples
    --------
    >>> import tempfile
    >>> study = open_study("synthetic", "smoke", workspace=tempfile.mkdtemp())
    >>> study.subject
    'synthetic valley glacier'
    """
    folder = Path(workspace) if workspace else default_workspace(glacier, profile, source)
    if glacier in load_catalog().glaciers:
        entry, chosen, resolved = resolve_study(glacier, profile, source)
    else:
        entry, chosen, resolved = _resolve_named(glacier, profile, folder)
    if resolved.kind == "twin":
        _check_twin(glacier, entry)
    connect()
    prepare(folder)
    entry = with_stored_crs(entry, folder)
    return Study(glacier, profile, source, folder, entry, chosen, resolved)


def for_named_glacier(profile: Profile) -> Profile:
    """Shorten the paper's recipe, if the profile is one for a CPU."""
    if not profile.brief_by_name:
        return profile
    changes = {key: min(getattr(profile, key) or most, most) for key, most in BRIEF.items()}
    changes["joint_steps"] = profile.steps_of_joint
    return profile.model_copy(update=changes)


def hash_outline(glacier: str) -> str:
    """Hash a glacier that is given as a file; empty for a name, or if the file is not found."""
    return hash_with_parts(Path(glacier)) if Path(glacier).suffix else ""


def is_same_glacier(glacier: str, request: dict[str, str]) -> bool:
    """Recognise the glacier of a download, also in another spelling or as a file that has moved."""
    before = request.get("glacier", "")
    if request.get("outline"):
        return Path(glacier).resolve() == Path(before).resolve() or (
            hash_outline(glacier) == request["outline"]
        )
    return bool(before) and are_spelt_alike(glacier, before)


def _resolve_named(glacier: str, profile: str, folder: Path) -> tuple[Glacier, Profile, Source]:
    """Read the entries that a run has made for a glacier outside the catalog."""
    description = read_record(folder / DESCRIPTION)
    if not is_same_glacier(glacier, description.get("request", {})):
        try:
            load_catalog().pick("glaciers", glacier)
        except CatalogError as error:
            raise CatalogError(f"{error} For any other glacier, run notebook 01 first.") from None
    chosen = for_named_glacier(load_catalog().pick("profiles", profile))
    entry = with_pairing(Glacier.model_validate(description["glacier"]), glacier, chosen)
    return (
        entry,
        chosen,
        Source.model_validate(description["source"] | {"path": str(folder / ITEMS)}),
    )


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


def resolve_study(glacier: str, profile: str, source: str) -> tuple[Glacier, Profile, Source]:
    """Resolve the arguments of `open_study` to entries of the catalog.

    The glacier gets the pairing rule of the profile, if that has one. Relative paths refer to the
    current folder, as in a shell.
    """
    entry = load_catalog().pick("glaciers", glacier)
    chosen = load_catalog().pick("profiles", profile)
    entry = with_pairing(entry, glacier, chosen)
    return entry, chosen, resolve_source(source or default_source(entry))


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
    """Resolve the argument `source` of `open_study`.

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
        "label": path.parent.name,
        "collection": path.parent.name,
        "kind": "file",
        "path": str(path),
        "licence": "see the source",
        "first_year": None,
    }
    source = sources[key or "twin"].model_copy(update=change)
    return source if key else adapt_to_items(source, path)
