"""Look up what the inventory lacks: most names of glaciers, and their countries."""

import warnings

import geopandas as gpd
import pandas as pd
import requests

from gdiv.base.files import hash_parts, read_record, redacted, short_message, write_json
from gdiv.base.installation import __version__
from gdiv.scenes.files.locations import cache_folder
from gdiv.scenes.outlines import TIMEOUT, fetch_outlines, read_vector

#: Query of Photon for glaciers. By default, it would merge different ones of the same name.
QUERY = {"osm_tag": "natural:glacier", "limit": "20", "dedupe": "0"}
#: Photon gives one name of a place, and a user may know the local or the English one.
LANGUAGES = ("default", "en")
#: Distance from a generalised coast within which a glacier belongs to its country, degrees.
OFFSHORE = 0.2


def search_places(name: str, url: str | None) -> pd.DataFrame:
    """Search OpenStreetMap for glaciers of a similar name: ``name``, ``lon`` and ``lat``."""
    rows: list[list[object]] = []
    if url:
        file = cache_folder("inventory") / f"{hash_parts(url, name, *LANGUAGES)[:16]}.json"
        try:
            rows = read_record(file).get("places") or [
                row for language in LANGUAGES for row in _request_places(name, url, language)
            ]
            write_json(file, {"places": rows})
        except (OSError, ValueError, KeyError, TypeError) as error:
            reason = short_message(error)
            warnings.warn(f"{redacted(url)} could not be searched ({reason})", stacklevel=2)
    return pd.DataFrame(rows, columns=["name", "lon", "lat"])


def _request_places(name: str, url: str, language: str) -> list[list[object]]:
    headers = {"User-Agent": f"gdiv/{__version__}"}
    response = requests.get(
        url, QUERY | {"q": name, "lang": language}, headers=headers, timeout=TIMEOUT
    )
    response.raise_for_status()
    return [
        [str(place["properties"]["name"]), *map(float, place["geometry"]["coordinates"][:2])]
        for place in response.json()["features"]
        if "name" in place["properties"]
    ]


def name_countries(points: gpd.GeoSeries, address: str | None) -> list[str]:
    """Name the country of each point in degrees; empty where it is unknown."""
    names = [""] * len(points)
    if not address:
        return names
    try:
        countries = read_vector(fetch_outlines([address]), columns=["ADMIN"])
    except (OSError, ValueError, RuntimeError):  # a position identifies a glacier too
        return names
    for point, country in countries.sindex.nearest(points, max_distance=OFFSHORE).T:
        names[point] = str(countries.ADMIN.iloc[country])
    return names
