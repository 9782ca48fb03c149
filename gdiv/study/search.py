"""One STAC client for every source: a service, or a list of items that is searched offline."""

import json
from typing import Any

from pystac_client import Client, ConformanceClasses
from pystac_client.stac_api_io import StacApiIO

from gdiv.catalog import Source
from gdiv.imagery.archive import open_service
from gdiv.imagery.items import read_moment
from gdiv.imagery.placement import box_polygon, read_box

__all__ = ["open_client"]

#: Address of the offline search. It is never contacted.
OFFLINE = "https://offline.invalid/search"


def open_client(source: Source, items: list[dict[str, Any]]) -> Client:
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
    return Client.open(OFFLINE, stac_io=_OfflineSearch(items))


class _OfflineSearch(StacApiIO):
    """Transport of pystac-client that replies from a list instead of sending requests."""

    def __init__(self, items: list[dict[str, Any]]) -> None:
        super().__init__()
        self.items = items

    def request(self, href: str, *_: Any, **options: Any) -> str:
        """Reply with the items of a query, or with the landing page if there is no query."""
        query = options.get("parameters")
        if query is not None:
            matching = [item for item in self.items if _matches(item, query)]
            return json.dumps({"type": "FeatureCollection", "features": matching})
        link = {"rel": "search", "href": href, "type": "application/geo+json", "method": "POST"}
        landing = {"type": "Catalog", "stac_version": "1.0.0", "id": "offline", "description": "-"}
        conforms = [ConformanceClasses.ITEM_SEARCH.valid_uri]
        return json.dumps(landing | {"links": [link], "conformsTo": conforms})


def _matches(item: dict[str, Any], query: dict[str, Any]) -> bool:
    """Check that an item is within the box and the period of a query."""
    box = read_box(item)
    if box and "bbox" in query and not box_polygon(box).intersects(box_polygon(query["bbox"])):
        return False
    try:
        moment = f"{read_moment(item):%Y-%m-%dT%H:%M:%SZ}"
    except ValueError:
        return False
    ends = query.get("datetime", "..").split("/")
    return (ends[0] == ".." or ends[0] <= moment) and (ends[-1] == ".." or moment <= ends[-1])
