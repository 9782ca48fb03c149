"""Read the orbit, the ground track and the tile of a scene."""

import re
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from gdiv.imagery.item_fields import ItemError, read_number, read_text

__all__ = ["orbit_in_path", "read_orbit", "read_product", "read_tile", "read_track"]

#: Relative orbit in the name of a Sentinel-2 product, such as ``_R108_``, or path in that of a
#: Landsat product, such as ``LC08_L2SP_195028_``.
ORBIT_IN_NAME = re.compile(r"_R(\d{3})(?:_|$)|L[A-Z]\d\d_L\w{3}_(\d{3})\d{3}_")
#: Tile in the name of a Sentinel-2 product.
TILE_IN_NAME = re.compile(r"_T(\d{2}[A-Z]{3})(?:_|$)")
#: Names of Harmonized Landsat Sentinel-2, such as ``HLS.S30.T32TLR.2020216T102559.v2.0``, with
#: sensor and tile but no orbit; and the number of days after which a ground track repeats.
HLS_NAME = re.compile(r"HLS\.(S30|L30)\.T(\d{2}[A-Z]{3})\.")
HLS_REPEAT = {"S30": 5, "L30": 8}
#: Duration of one orbit in minutes. Near the poles, a site is passed several times a day.
ORBIT_MINUTES = 98
#: Local solar time at which Sentinel-2 and Landsat pass most sites, in minutes after midnight.
PASS_MINUTE = 630
#: Upper limit of relative orbit and path numbers, exclusive.
MAX_ORBIT = 10_000


def read_orbit(name: str, properties: dict[str, Any]) -> int | None:
    """Read the relative orbit of Sentinel-2, or the path of Landsat.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    properties : dict
        Properties of the item.

    Returns
    -------
    int or None
        The orbit, from the name of the product if the fields are missing; None if it has none.

    Raises
    ------
    ItemError
        If the orbit is not valid.

    Examples
    --------
    >>> read_orbit("S2B_MSIL2A_20200803T102559_N0500_R108_T32TLR", {})
    108
    >>> read_orbit("LC08_L2SP_195028_20200803_20210331_02_T1", {})
    195
    """
    orbit = read_number(properties, "sat:relative_orbit", "landsat:wrs_path")
    if orbit is not None:
        if not 0 <= orbit < MAX_ORBIT:
            raise ItemError(f"its orbit {orbit:g} is not valid")
        return int(orbit)
    match = ORBIT_IN_NAME.search(read_product(name, properties))
    return int(match[1] or match[2]) if match else None


def orbit_in_path(path: Path) -> int | None:
    """Find the orbit in the name of a file, or of the product that contains it.

    Parameters
    ----------
    path : Path
        Path of an image.

    Returns
    -------
    int or None
        Relative orbit or path, as from `read_orbit`.
    """
    return next(filter(None, (read_orbit(name, {}) for name in reversed(path.parts))), None)


def read_track(name: str, moment: datetime) -> int | None:
    """Number the ground track of an HLS scene, from its day in the cycle and its time of day.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    moment : datetime
        Time of acquisition, UTC.

    Returns
    -------
    int or None
        Number, equal for scenes of one track; None for other products.
    """
    match = HLS_NAME.match(name)
    if not match:
        return None
    sensor = list(HLS_REPEAT).index(match[1])
    # Solar time at the centre of the UTM zone, since a track may be passed around midnight UTC.
    longitude = 6 * int(match[2][:2]) - 183
    solar = moment + timedelta(minutes=4 * longitude)
    day = solar.toordinal() % HLS_REPEAT[match[1]]
    passed = round((60 * solar.hour + solar.minute - PASS_MINUTE) / ORBIT_MINUTES)
    return 1000 * sensor + 100 * (day + 1) + passed


def read_tile(name: str, properties: dict[str, Any]) -> str:
    """Read the MGRS tile.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    properties : dict
        Properties of the item.

    Returns
    -------
    str
        Tile with a two-digit zone; empty if there is none, as for Landsat.

    Examples
    --------
    >>> read_tile("scene", {"grid:code": "MGRS-7VCG"})
    '07VCG'
    """
    match = HLS_NAME.match(name)
    if match:
        return match[2]
    code = read_text(properties, "grid:code").upper()
    tile = code.removeprefix("MGRS-") if code.startswith("MGRS-") else ""
    tile = tile or read_text(properties, "s2:mgrs_tile").upper().removeprefix("T")
    if tile:
        return tile.zfill(5)
    match = TILE_IN_NAME.search(read_product(name, properties))
    return match[1] if match else ""


def read_product(name: str, properties: dict[str, Any]) -> str:
    """Read the agency's product name.

    Parameters
    ----------
    name : str
        Identifier of the scene.
    properties : dict
        Properties of the item.

    Returns
    -------
    str
        Name, such as ``S2B_MSIL2A_20200803T102559_N0500_R108_T32TLR_20230315T000000``; the
        identifier if the item does not state one.
    """
    # The second field is that of the first version of Earth Search.
    named = (read_text(properties, field) for field in ("s2:product_uri", "sentinel:product_id"))
    return next(filter(None, named), name)
