"""Find scenes in an ItemCollection file or a STAC service that may be slow, busy or faulty."""

import json
import warnings
from collections import Counter
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pystac
import requests
from urllib3 import Retry

from gdiv.base.errors import FixableError, LimitError, check_limit, counted
from gdiv.base.files import redacted, short_message
from gdiv.catalog import Glacier, Source, load_catalog
from gdiv.scenes.files.rasters import GridError, metric_grid
from gdiv.scenes.files.reprojection import PixelError, read_grid
from gdiv.scenes.files.signing import AZURE, SigningError, sign_link
from gdiv.scenes.grid import box_polygon, dictionary, grid_crs, read_box
from gdiv.scenes.stac.collections import (
    link_reason,
    make_links_absolute,
    read_collection,
    remove_signatures,
)
from gdiv.scenes.stac.items import FILLED, OVERVIEW, PARTS, RESAMPLED, read_id, read_moment

if TYPE_CHECKING:
    from pystac_client import Client

#: Number of attempts per request. The pauses between them are 0, 2, 4 and 8 seconds, or as
#: requested by the service.
ATTEMPTS = 5
#: Factor of the pauses, seconds: urllib3 waits ``BACKOFF * 2**n`` from the second pause on.
BACKOFF = 1.0
#: Longest pause, seconds.
MAX_BACKOFF = 30
#: Seconds without a response after which an attempt is abandoned.
TIMEOUT = 30.0
#: HTTP status codes after which a request is repeated.
RETRY_STATUS = (429, 500, 502, 503, 504)
#: Items per page of a response.
PAGE_SIZE = 100
#: A season is filled if its collection has at most this fraction of the days of the other one.
#: Collection 1 has a tenth of the days in 2022, and nearly all in complete years.
MAX_FILLED_SHARE = 0.5
#: Address of the offline search. It is never contacted.
OFFLINE = "https://offline.invalid/search"


class SceneError(FixableError, RuntimeError):
    """Scenes are missing, or too few are usable; the message gives both counts."""


class UnreachableError(SceneError):
    """A service does not respond."""


def find_items(source: Source, glacier: Glacier, years: list[int]) -> list[dict[str, Any]]:
    """Find the items of a source over a glacier in given seasons.

    Parameters
    ----------
    source : gdiv.catalog.Source
        File or service to search.
    glacier : gdiv.catalog.Glacier
        Glacier whose box and season are searched.
    years : list of int
        Season years.

    Returns
    -------
    list of dict
        Items, oldest first, with absolute links. Items without a valid date are at the end, where
        `gdiv.judge_scenes` drops them with a reason.

    Raises
    ------
    SceneError, UnreachableError
        If the source cannot be read, has no scenes in the seasons, or does not respond.
    """
    location = redacted(str(source.path or source.url))
    try:
        if source.kind == "file":
            items = _items_of_file(source, glacier, years)
        else:
            items = _items_of_service(source, glacier, years)
        if source.signing != "none":
            _require_signatures(items, source)
    except (SceneError, LimitError):
        raise
    except Exception as error:
        raise SceneError(f"{location} could not be read: {redacted(str(error))}") from None
    dated = []
    undated = []
    for item in items:
        try:
            day = read_moment(item).date()
            season_year = glacier.season.year_of(day)
        except ValueError:
            undated.append(item)
            continue
        if season_year in years:
            dated.append((day, read_id(item), item))
    if not dated:
        spans = ", ".join("{} to {}".format(*glacier.season.dates(year)) for year in years)
        raise SceneError(
            f"{location} has {counted(len(items), 'scene')} over {glacier.label}, "
            f"but none within {spans}; {suggest_sources(years, source)}"
        )
    dated.sort(key=lambda entry: entry[:2])
    located = [_with_position_of_file(item, source) for _, _, item in dated]
    return _with_unique_ids(located + sorted(undated, key=read_id))


def suggest_sources(years: list[int], tried: Source | None = None) -> str:
    """Name the archives of the catalog, other than `tried`, that hold all given season years."""
    keys = [
        key
        for key, source in load_catalog().sources.items()
        if source != tried and source.first_year and source.first_year <= min(years, default=0)
    ]
    named = ", ".join(map(str, years))
    if not keys:
        return f"no other archive of the catalog holds {named}"
    return f"archives that hold {named}: --source {', '.join(keys)}"


def _with_unique_ids(items: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Make the identifiers of items unique, since they serve as keys of results.

    Identifiers are only unique within a collection. Files may mix collections, or give all scenes
    the same identifier.
    """
    repeated = {name for name, count in Counter(map(read_id, items)).items() if count > 1}
    taken: Counter[str] = Counter()
    renamed = []
    for item in items:
        name = read_id(item)
        if name and name in repeated:
            try:
                moment = f"{read_moment(item):%Y%m%dT%H%M%S}"
            except ValueError:
                moment = ""
            parts = (name, item.get("collection"), moment)
            name = "-".join(str(part) for part in parts if part)
            taken[name] += 1
            name += f"--{taken[name]}" if taken[name] > 1 else ""
        else:
            taken[name] += 1
        renamed.append(item | {"id": name} if name else item)  # one without is dropped later
    return renamed


def _items_of_file(source: Source, glacier: Glacier, years: list[int]) -> list[dict[str, Any]]:
    path = Path(str(source.path))
    collection = read_collection(path)
    if not isinstance(collection, dict) or not isinstance(collection.get("features"), list):
        raise ValueError(
            "it is not an ItemCollection; save the items of a catalog as one: "
            "pystac.ItemCollection(catalog.get_items(recursive=True)).save_object('items.json')"
        )
    study_box = box_polygon(glacier.bbox)
    items = []
    for feature in collection["features"]:
        if not isinstance(feature, dict):
            raise ValueError(f"its feature {feature!r} is not a STAC item")
        box = read_box(feature)
        # An item without a box is kept, so that it is listed with a reason.
        if box is None or box_polygon(box).intersection(study_box).area > 0:
            items.append(feature)
    # Items of other seasons are only counted, because migrating one takes a millisecond.
    seasons = [day and glacier.season.year_of(day) in years for day in map(_day_of, items)]
    check_limit("scenes", seasons.count(True), f"{path} over {glacier.label}")
    for index, item in enumerate(items):
        if seasons[index] is not False:
            if source.signing != "none":
                remove_signatures(item)
            _relink(item, source)
            make_links_absolute(item, path.parent)
            items[index] = _migrated(item)
    return items


def _require_signatures(items: list[dict[str, Any]], source: Source) -> None:
    """Request a signature before any work, since no scene can be read without one."""
    assets = (dictionary(item.get("assets")).get(source.image) for item in items)
    links = (str(dictionary(asset).get("href")) for asset in assets)
    try:
        sign_link(next((link for link in links if AZURE in link), ""))
    except SigningError as error:
        raise UnreachableError(str(error)) from None


def _migrated(item: dict[str, Any]) -> dict[str, Any]:
    """Item in the current version of STAC, or unchanged where pystac cannot read it."""
    # These fields are reserved for scenes in memory; ignore them in archives.
    item = {key: value for key, value in item.items() if key not in (PARTS, RESAMPLED, OVERVIEW)}
    try:
        with warnings.catch_warnings(action="ignore"):  # about extensions that gdiv does not read
            current = pystac.Item.from_dict(item)
        migrated = current.to_dict(include_self_link=False, transform_hrefs=False)
        return {"bbox": item.get("bbox")} | migrated  # pystac drops the box without a geometry
    except Exception:  # one faulty item must not end the study; it is judged unchanged
        return item


def _with_position_of_file(item: dict[str, Any], source: Source) -> dict[str, Any]:
    """Take the position of a local image from its file.

    Items may lack it, or still describe the whole scene after its files were cropped.
    """
    assets = dictionary(item.get("assets"))
    image = dictionary(assets.get(source.image))
    link = image.get("href")
    if not isinstance(link, str) or "://" in link or link_reason(link, source):
        return item
    try:
        stored = read_grid(link)
        grid = metric_grid(stored)
    except (PixelError, GridError):  # the scene is dropped later with this reason
        return item
    crs = grid_crs(grid)
    names = ("proj:epsg", "proj:code", "proj:transform", "proj:shape", "proj:bbox")
    unknown = dict.fromkeys(names)
    assets = {name: dictionary(asset) | unknown for name, asset in assets.items()}
    assets[source.image]["proj:transform"] = list(grid.affine)[:6]
    if grid != stored:  # such files are read by gdiv's own reader
        assets[source.image].setdefault("gdiv:band", 1)
    projection = {"proj:epsg": crs.epsg, "proj:wkt2": crs.to_wkt()}
    properties = dictionary(item.get("properties")) | unknown | projection
    return item | {"assets": assets, "properties": properties}


def _items_of_service(source: Source, glacier: Glacier, years: list[int]) -> list[dict[str, Any]]:
    client = open_service(str(source.url))
    items: dict[str, dict[str, Any]] = {}
    for year in years:
        season = _search_season(client, source, source.collection, glacier, year)
        items |= season | _fill_season(client, source, glacier, year, season)
        check_limit("scenes", len(items), f"the search over {glacier.label}")
    migrated = [_migrated(item) for item in items.values()]
    for item in migrated:
        _relink(item, source)
    return migrated


def _search_season(
    client: "Client", source: Source, collection: str, glacier: Glacier, year: int
) -> dict[str, dict[str, Any]]:
    location = redacted(str(source.url))
    first, last = glacier.season.dates(year)
    search = client.search(
        collections=[collection], bbox=glacier.bbox, datetime=f"{first}/{last}", limit=PAGE_SIZE
    )
    items: dict[str, dict[str, Any]] = {}
    stalled = False
    for page in search.pages_as_dicts():
        features = page.get("features")
        if not isinstance(features, list):
            raise SceneError(f"{location} returned no scenes: {redacted(str(page))[:200]}")
        page_items = {read_id(each): each for each in features if isinstance(each, dict)}
        new = {name: each for name, each in page_items.items() if name not in items}
        # Some services repeat the last scenes on a page of their own, or link the last page to
        # itself.
        if features and not new and stalled:
            raise SceneError(
                f"{location} returns the same page repeatedly after {len(items)} scenes; "
                f"try again later, or use another source of these scenes"
            )
        stalled = not new
        items |= new
        check_limit("scenes", len(items), f"the search over {glacier.label}")
    return items


def _fill_season(
    client: "Client", source: Source, glacier: Glacier, year: int, items: dict[str, dict[str, Any]]
) -> dict[str, dict[str, Any]]:
    """Marked items of the source's other collection, for a season that lacks most of its days."""
    if not source.fill_from:
        return {}
    try:
        others = _search_season(client, source, source.fill_from, glacier, year)
    except Exception as error:  # a copy of the service may lack this collection
        print(f"season {year} cannot be filled from {source.fill_from} ({short_message(error)})")
        return {}
    days = set(map(_day_of, items.values()))
    if len(days) > MAX_FILLED_SHARE * len(set(map(_day_of, others.values()))):
        return {}
    added = {
        name: item | {"properties": dictionary(item.get("properties")) | {FILLED: source.fill_from}}
        for name, item in others.items()
        if _day_of(item) not in days
    }
    if added:
        print(f"season {year}: {counted(len(added), 'scene')} filled from {source.fill_from}")
    return added


def _day_of(item: dict[str, Any]) -> date | None:
    try:
        return read_moment(item).date()
    except ValueError:
        return None


def _relink(item: dict[str, Any], source: Source) -> None:
    for asset in dictionary(item.get("assets")).values():
        for wrong, right in source.relink.items():
            if str(dictionary(asset).get("href")).startswith(wrong):
                asset["href"] = right + asset["href"].removeprefix(wrong)


def open_service(url: str) -> "Client":
    """Connect to a STAC service with a time-out, repeating requests that fail."""
    # Importing pystac-client takes two seconds where all formats of jsonschema are installed.
    from pystac_client import Client
    from pystac_client.exceptions import APIError
    from pystac_client.stac_api_io import StacApiIO

    retry = Retry(
        total=ATTEMPTS - 1,
        backoff_factor=BACKOFF,
        backoff_max=MAX_BACKOFF,
        status_forcelist=RETRY_STATUS,
        allowed_methods=None,
    )
    try:
        return Client.open(url, stac_io=StacApiIO(max_retries=retry), timeout=TIMEOUT)
    except APIError as error:
        if not isinstance(error.__context__, requests.ConnectionError):
            raise
        raise UnreachableError(
            f"{redacted(url)} cannot be reached ({type(error.__context__).__name__}); check the "
            f"network, or choose another source"
        ) from None


def open_client(source: Source, items: list[dict[str, Any]]) -> "Client":
    """Open the STAC API of a source; for a file or a twin, search its items in this process.

    Parameters
    ----------
    source : gdiv.catalog.Source
        Source of the scenes.
    items : list of dict
        Items of a source without a service, from `gdiv.find_items`.

    Returns
    -------
    pystac_client.Client
        Client. Offline, its search applies only ``bbox`` and ``datetime``.
    """
    if source.kind == "stac":
        return open_service(str(source.url))
    from pystac_client import Client, ConformanceClasses  # slow to import, as in `open_service`
    from pystac_client.stac_api_io import StacApiIO

    link = {"rel": "search", "href": OFFLINE, "type": "application/geo+json", "method": "POST"}
    landing = {"type": "Catalog", "stac_version": "1.0.0", "id": "offline", "description": "-"}
    page = landing | {"links": [link], "conformsTo": [ConformanceClasses.ITEM_SEARCH.valid_uri]}

    class OfflineSearch(StacApiIO):
        """Transport of pystac-client that replies from the items instead of sending requests."""

        def request(self, href: str, *_: Any, **options: Any) -> str:
            query = options.get("parameters")
            if query is None:
                return json.dumps(page)
            matching = [item for item in items if _matches(item, query)]
            return json.dumps({"type": "FeatureCollection", "features": matching})

    return Client.open(OFFLINE, stac_io=OfflineSearch())


def _matches(item: dict[str, Any], query: dict[str, Any]) -> bool:
    box = read_box(item)
    if box and "bbox" in query and not box_polygon(box).intersects(box_polygon(query["bbox"])):
        return False
    try:
        moment = f"{read_moment(item):%Y-%m-%dT%H:%M:%SZ}"
    except ValueError:
        return False
    ends = query.get("datetime", "..").split("/")
    return (ends[0] == ".." or ends[0] <= moment) and (ends[-1] == ".." or moment <= ends[-1])
