"""Compare velocities with ITS_LIVE, in the CRS of the study.

ITS_LIVE (https://its-live.jpl.nasa.gov) publishes cubes of image pairs of many satellites, with
``vx`` and ``vy`` in m/yr along the axes of its own projection, as lengths on its map.
"""

import re

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj
import requests
import xarray as xr

from gdiv.catalog import Glacier, ItsLive, load_catalog
from gdiv.imagery.grid import map_scale, with_crs
from gdiv.images.arrays import Mask
from gdiv.images.statistics import nmad, pool_components
from gdiv.velocity.products import reproject_velocity

#: Collection of the cubes in the STAC service of ITS_LIVE.
CUBES = "itslive-cubes"
#: Seconds to wait for the catalog.
TIMEOUT = 30
#: Maximum number of cubes at one position, since they overlap slightly.
MAX_CUBES = 4
#: Pattern of links to cubes of image pairs, excluding annual composites.
CUBE_NAME = re.compile(r"^https?://(?!.*composite).*\.zarr/?$")


def load_velocity(
    glacier: Glacier, pairs: pd.DataFrame, catalog: str | None = None, stac: str | None = None
) -> xr.Dataset | None:
    """Load ITS_LIVE's median velocity over a glacier, for the period of a study's pairs.

    Its pairs may be half as long as the shortest of `pairs`, or twice as long as the longest.
    Returns None, and prints the reason, if ITS_LIVE has no such pair or cannot be read.
    """
    url = find_cube(*glacier.centre, catalog, stac)
    if url is None:
        return None
    dates = (pairs.reference_date.min(), pairs.secondary_date.max())
    days = (pairs.days.min() / 2, pairs.days.max() * 2)
    try:
        return read_map(url, glacier.bbox, dates, days)
    # Zarr, fsspec and aiohttp raise different errors; the study continues without ITS_LIVE.
    except Exception as error:
        print(f"skipping ITS_LIVE: {error}")
        return None


def find_cube(
    lon: float, lat: float, catalog: str | None = None, stac: str | None = None
) -> str | None:
    """Look up the URL of the cube at a position; without one, print the reason and return None.

    `stac` is the landing page of the STAC service. `catalog`, the older GeoJSON of several
    megabytes, is read only if that service fails or has no cube. Both default to the addresses
    under ``services`` in gdiv's catalog; an empty one is not contacted.
    """
    addresses = load_catalog().services.itslive or ItsLive.model_construct()
    stac = addresses.stac if stac is None else stac
    catalog = addresses.catalog if catalog is None else catalog
    if not stac and not catalog:
        print("ITS_LIVE is not contacted; to compare with it, set services.itslive in your catalog")
        return None
    cube = _find_by_stac(lon, lat, stac) if stac else None
    if cube is not None:
        return cube
    if not catalog:
        print("no cube of ITS_LIVE was found over this glacier")
        return None
    try:
        response = requests.get(catalog, timeout=TIMEOUT)
        response.raise_for_status()
        cubes = gpd.GeoDataFrame.from_features(response.json()["features"], crs=4326)
        cubes = cubes[["geometry", "zarr_url"]]
    except (requests.RequestException, ValueError, KeyError) as error:
        print(
            f"ITS_LIVE's catalog could not be read ({type(error).__name__}); "
            "the study continues without it"
        )
        return None
    matching = cubes[cubes.contains(gpd.points_from_xy([lon], [lat])[0])]
    if not len(matching):
        print("ITS_LIVE has no cube over this glacier")
        return None
    return matching.zarr_url.iloc[0]


def _find_by_stac(lon: float, lat: float, stac: str) -> str | None:
    """URL of the cube at a position from STAC; None without a cube or response."""
    # Imported here because it takes two seconds.
    from pystac_client import Client

    point = {"type": "Point", "coordinates": [lon, lat]}
    try:
        client = Client.open(stac, timeout=TIMEOUT)
        items = client.search(collections=[CUBES], intersects=point, max_items=MAX_CUBES)
        links = [
            str(asset["href"])
            for item in items.items_as_dicts()
            for asset in item["assets"].values()
        ]
    except Exception as error:  # raised by requests, the client or an invalid response
        print(f"ITS_LIVE's STAC service could not be read ({type(error).__name__})")
        return None
    return next((link for link in links if CUBE_NAME.search(link)), None)


def read_map(
    url: str,
    box: tuple[float, float, float, float],
    dates: tuple[pd.Timestamp, pd.Timestamp],
    days: tuple[float, float],
) -> xr.Dataset:
    """Read the median ``vx``, ``vy`` (m/yr on the cube's map) and ``count`` in a box in degrees.

    A pair is used if its mid-date lies within `dates` and its separation within `days`: shorter
    pairs have larger errors in m/yr, and longer pairs include other seasons.
    """
    cube = xr.open_zarr(url, decode_timedelta=False)
    crs = pyproj.CRS.from_wkt(cube.mapping.attrs["crs_wkt"])
    to_cube = pyproj.Transformer.from_crs(4326, crs, always_xy=True)
    west, south, east, north = to_cube.transform_bounds(*box)
    cube = cube.sel(x=slice(west, east), y=slice(north, south))
    first, last = (np.datetime64(pd.Timestamp(day)) for day in dates)
    separation = cube.acquisition_date_img2 - cube.acquisition_date_img1
    separation_days = separation.values / np.timedelta64(1, "D")
    in_time = (cube.mid_date.values >= first) & (cube.mid_date.values <= last)
    of_length = (separation_days >= days[0]) & (separation_days <= days[1])
    chosen = np.flatnonzero(in_time & of_length)
    if not chosen.size or cube.x.size < 2 or cube.y.size < 2:
        span = f"{days[0]:.0f} to {days[1]:.0f} days"
        raise ValueError(f"{url} has no pair of {span} between {first} and {last} in the box")
    pairs = cube[["vx", "vy"]].isel(mid_date=chosen).load()
    count = pairs.vx.notnull().sum("mid_date")
    return with_crs(pairs.median("mid_date").assign(count=count), crs.to_wkt())


def compare_velocities(
    ours: xr.Dataset, theirs: xr.Dataset, crs: int | str, ice: Mask
) -> dict[str, float]:
    """Compute statistics of ours - theirs on ice (m/yr), on pixels as large as ITS_LIVE's.

    Our velocities, in `crs`, are lengths on the ground. Those of ITS_LIVE are lengths on its map
    (https://github.com/nasa-jpl/autoRIFT/pull/67), so they are divided by the scale of its
    projection, which exceeds 1.03 in Alaska.
    """
    on_ice = with_crs(ours[["vx", "vy"]].where(xr.DataArray(ice, dims=("y", "x"))), crs)
    size = float(theirs.x[1] - theirs.x[0])
    scale = map_scale(theirs.odc.geobox).variable
    on_ground = with_crs(theirs[["vx", "vy"]] / scale, theirs.odc.crs.to_wkt())
    one, other = (reproject_velocity(each, crs, size)[["vx", "vy"]] for each in (on_ice, on_ground))
    x, y = (one - other).to_array().values
    valid = np.isfinite(x) & np.isfinite(y)
    if not valid.any():
        return dict.fromkeys(("itslive", "itslive_bias", "itslive_nmad"), float("nan"))
    return {
        "itslive": float(np.median(np.hypot(x, y)[valid])),
        "itslive_bias": float(np.hypot(np.median(x[valid]), np.median(y[valid]))),
        "itslive_nmad": float(pool_components(nmad(x), nmad(y))),
    }
