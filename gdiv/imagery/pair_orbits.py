"""Relative orbit of an image of a pair, from a table beside it, its tags or its name."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from gdiv.imagery.orbits import orbit_in_path, read_orbit
from gdiv.imagery.scene_list import SCENE_LIST, look_up, parse_orbit

__all__ = ["ORBIT_ADVICE", "find_orbit", "orbit_in_tags"]

#: Endings of the names of tags that state a relative orbit, and of those that name a product.
ORBIT_TAGS = ("relative_orbit", "sensing_orbit_number", "wrs_path")
PRODUCT_TAGS = ("product_uri", "product_id")
#: Printed where orbits are unknown.
ORBIT_ADVICE = (
    f"to check them, list them in a {SCENE_LIST} beside the images (columns file and orbit)"
)


def orbit_in_tags(tags: Mapping[Any, Any]) -> int | None:
    """Find the relative orbit among the tags of a file or the attributes of an array.

    Parameters
    ----------
    tags : mapping
        Values by name.

    Returns
    -------
    int or None
        Relative orbit, or path of Landsat; None if no tag states it.

    Examples
    --------
    >>> orbit_in_tags({"RELATIVE_ORBIT": "108"}), orbit_in_tags({"AREA_OR_POINT": "Area"})
    (108, None)
    """
    for key, value in tags.items():
        name = str(key).lower()
        with suppress(ValueError):
            if name.endswith(ORBIT_TAGS) and (number := parse_orbit(value)):
                return number
        if name.endswith(PRODUCT_TAGS) and (orbit := read_orbit(str(value), {})):
            return orbit
    return None


def find_orbit(image: Any, tagged: int | None) -> int | None:
    """Find the relative orbit of an image.

    Parameters
    ----------
    image : path or array
        The image, as for `gdiv.open_pair`.
    tagged : int or None
        Orbit in its tags.

    Returns
    -------
    int or None
        The orbit in a ``scenes.csv`` in the same folder, else in the tags, else in the path.
    """
    if not isinstance(image, str | Path):
        return tagged
    return look_up(Path(image)).orbit or tagged or orbit_in_path(Path(image))
