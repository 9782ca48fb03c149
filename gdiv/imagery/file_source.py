"""Derive the source of an ItemCollection file from its items."""

import json
import re
from collections import Counter
from pathlib import Path
from typing import Any

from gdiv.catalog import Source
from gdiv.files import read_text
from gdiv.imagery.classes import MASK_VOID
from gdiv.imagery.item_fields import ItemError
from gdiv.imagery.items import ALIGNED, read_scaling
from gdiv.imagery.limits import check_limit
from gdiv.imagery.placement import dictionary

__all__ = ["AZURE", "adapt_to_items", "read_collection"]

#: Assets that can be matched, in order of preference: the asset written by `gdiv items`; near
#: infrared, with most texture on ice; and Landsat's panchromatic band, with the smallest pixels.
IMAGE_ASSETS = (
    "image",
    "nir",
    "nir08",
    "b08",
    "b8a",
    "pan",
    "b8",
    "red",
    "b04",
    "b4",
    "green",
    "b03",
)
#: Resolution at the end of the name of an asset, such as ``B08_10m``.
RESOLUTION = re.compile(r"_\d+m$")
#: Host of the files of Planetary Computer.
AZURE = ".blob.core.windows.net/"
#: Minimum fraction of the items that have the matched asset; the others are dropped with a reason.
MIN_SHARE = 0.75
#: Bytes of an ItemCollection that are searched at once.
PIECE = 2**24
#: Type of an item, which occurs once in each.
ITEM_TYPE = b'"Feature"'


def read_collection(path: Path) -> Any:
    """Read an ItemCollection, after counting its items without parsing them.

    Parameters
    ----------
    path : Path
        JSON file.

    Returns
    -------
    Any
        Its content.

    Raises
    ------
    gdiv.imagery.limits.LimitError
        If it has too many items or bytes.
    """
    if path.is_file():
        count, rest = 0, b""
        with path.open("rb") as file:
            while piece := file.read(PIECE):
                text = rest + piece.replace(b"\0", b"")  # UTF-16 has zeros
                count += text.count(ITEM_TYPE)
                rest = text[1 - len(ITEM_TYPE) :]
        check_limit("items", count, str(path))
        check_limit("bytes", path.stat().st_size, str(path))
    return json.loads(read_text(path))


def adapt_to_items(source: Source, path: Path) -> Source:
    """Adapt the image asset, scale and colours of a source to the items of a file.

    Parameters
    ----------
    source : gdiv.catalog.Source
        Source whose asset names are expected.
    path : Path
        ItemCollection.

    Returns
    -------
    gdiv.catalog.Source
        If any item has the image asset of the source, the source with the scale stated by the
        items. Otherwise, the image is the first of `IMAGE_ASSETS` that most items have, with the
        scale and offset of this asset, the mask that any item has, and the colours that every item
        has. Upper case and the resolution in names, as in ``SCL_20m``, are ignored. Links of
        Planetary Computer are signed.
    """
    try:
        features = read_collection(path)["features"]
        items = [item for item in features if isinstance(item, dict)]
    except (ValueError, KeyError, TypeError, RecursionError):
        return source  # the fault is reported when the scenes are read
    if items and all(dictionary(item.get("properties")).get(ALIGNED) is True for item in items):
        source = source.model_copy(update={"aligned": True})
    assets = [each for item in items if (each := dictionary(item.get("assets")))]
    if not assets:
        return source
    # A second name of the asset that `gdiv items` writes does not count.
    named = [
        each[source.image]
        for each in assets
        if source.image in each and (source.image == "image" or not _repeats_image(each, source))
    ]
    if named:
        return source.model_copy(update={"scale": _scaling(named[0])[0] or source.scale})
    counts = Counter(name for each in assets for name in each)
    # The finest resolution of an asset has the first name.
    names = {RESOLUTION.sub("", name).lower(): name for name in sorted(counts, reverse=True)}
    found = [names[plain] for plain in IMAGE_ASSETS if plain in names]
    image = next((name for name in found if counts[name] >= MIN_SHARE * len(assets)), None)
    if image is None:
        return source
    first = next(each[image] for each in assets if image in each)
    fills = [dictionary(each.get(image)).get("gdiv:nodata") for each in assets]
    on_azure = AZURE in str(dictionary(first).get("href"))
    scale, offset = _scaling(first)
    mask_kind = next((kind for kind in MASK_VOID if kind in names), None)
    common = set.intersection(*(set(each) for each in assets))
    return source.model_copy(
        update={
            "image": image,
            "colour": {role: name for role, name in source.colour.items() if name in common},
            "mask": names.get(mask_kind or ""),
            "mask_kind": mask_kind or source.mask_kind,
            "nodata": int(next(filter(None, fills), source.nodata)),
            "scale": scale or source.scale,
            "offset": source.offset if offset is None else offset,
            "signing": "planetary-computer" if on_azure else "none",
        }
    )


def _repeats_image(assets: dict[str, Any], source: Source) -> bool:
    """Check whether the image asset of a source is the same file as the asset "image"."""
    one, other = (dictionary(assets.get(name)).get("href") for name in (source.image, "image"))
    return bool(one == other)


def _scaling(asset: Any) -> tuple[float | None, float | None]:
    """Scale and offset stated by an asset; None where there is no valid one."""
    try:
        return read_scaling(asset)
    except ItemError:
        return None, None
