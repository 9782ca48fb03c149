"""Read an ItemCollection file: its items, their source, and the links that may be followed."""

import json
import os
import re
from collections import Counter
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from pystac.utils import make_absolute_href

from gdiv.base.errors import check_limit
from gdiv.base.files import read_text, redacted
from gdiv.catalog import Source
from gdiv.catalog.models import LOOPBACK
from gdiv.scenes.files.signing import AZURE
from gdiv.scenes.grid import dictionary
from gdiv.scenes.stac.assets import MASK_VOID
from gdiv.scenes.stac.items import ALIGNED, ItemError, read_scaling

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
#: Minimum fraction of the items that have the matched asset; the others are dropped with a reason.
MIN_SHARE = 0.75
#: Bytes of an ItemCollection that are searched at once.
PIECE = 2**24
#: Type of an item, which occurs once in each.
ITEM_TYPE = b'"Feature"'
#: Environment variable that allows a local ItemCollection to link to files outside its folder.
TRUST = "GDIV_TRUST_LINKS"
#: Allowed URL schemes for scenes of a service.
REMOTE = ("http", "https", "s3")


def read_collection(path: Path) -> Any:
    """Read an ItemCollection, after checking the limits of items and bytes without parsing it."""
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
    """Adapt the image asset, scale, offset, mask, colours and signing of a source to a file.

    If any item has the source's image asset, only the scale changes. Otherwise the image is the
    first of `IMAGE_ASSETS` that most items have, ignoring case and resolution, as in ``B08_10m``.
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
    one, other = (dictionary(assets.get(name)).get("href") for name in (source.image, "image"))
    return bool(one == other)


def _scaling(asset: Any) -> tuple[float | None, float | None]:
    """Scale and offset stated by an asset; None where there is no valid one."""
    try:
        return read_scaling(asset)
    except ItemError:
        return None, None


def remove_signatures(item: dict[str, Any]) -> None:
    """Remove the queries of links, in place; each file is signed again when it is opened."""
    for asset in dictionary(item.get("assets")).values():
        link = dictionary(asset).get("href")
        if isinstance(link, str) and "://" in link:
            asset["href"] = link.partition("?")[0]


def make_links_absolute(item: dict[str, Any], folder: Path) -> None:
    """Resolve the relative links of assets, in place.

    They are relative to the folder of the ItemCollection or, if there is no such file, to the file
    from which the item was read, such as that of a static catalog.
    """
    own_file = _own_file(item)
    for asset in dictionary(item.get("assets")).values():
        link = dictionary(asset).get("href")
        if not isinstance(link, str) or not _is_local(link):
            continue
        if own_file and not local_path(link, folder).exists():
            link = make_absolute_href(link, own_file)
        asset["href"] = str(local_path(link, folder)) if _is_local(link) else link


def local_path(link: str, folder: Path) -> Path:
    """Find the absolute path of a link; escapes such as ``%20`` are decoded if it is missing."""
    plain = link.removeprefix("file://")
    # Symbolic links are kept; their target is the user's choice.
    path, decoded = (
        Path(os.path.normpath(folder.absolute() / each)) for each in (plain, unquote(plain))
    )
    return decoded if not path.exists() and decoded.exists() else path


def _own_file(item: dict[str, Any]) -> str:
    """File from which an item was read; empty if it is not stated, as by services."""
    links = item.get("links")
    fields = map(dictionary, links if isinstance(links, list) else [])
    own = next((str(link.get("href")) for link in fields if link.get("rel") == "self"), "")
    return own if own.endswith("json") else ""


def _is_local(link: str) -> bool:
    return "://" not in link or link.startswith("file://")


def link_reason(link: str, source: Source) -> str:
    """Return the reason not to follow the link of an asset; empty if there is none."""
    if "://" in link and redacted(link) != link:
        return (
            "its link contains a query or a password, which may be a credential and is not stored; "
            "set the signing of the source instead"
        )
    if link.startswith("/vsi"):
        return "its link names a GDAL file system; use a file or a URL"
    if source.kind == "stac":
        try:
            parts = urlsplit(link)
        except ValueError:
            return "its link is not a URL"
        if parts.scheme not in REMOTE:
            return "its link names a local file, which is not allowed for a service"
        here = urlsplit(str(source.url)).hostname
        if parts.scheme != "s3" and parts.hostname in LOOPBACK and here not in LOOPBACK:
            return "its link points to this machine, which is not allowed for a service"
    elif "://" not in link:
        if Path(link).exists() and not Path(link).is_file():
            return "its link does not name a regular file"
        if not _is_below(link, source) and not os.environ.get(TRUST):
            return (
                f"its link points outside the folder of its ItemCollection; if you trust the "
                f"file, set {TRUST}=1"
            )
    return ""


def _is_below(link: str, source: Source) -> bool:
    """Check whether a file is inside the folder of its ItemCollection."""
    folder, file = (
        Path(os.path.normpath(path.absolute()))
        for path in (Path(str(source.path)).parent, Path(link))
    )
    return file.is_relative_to(folder)
