"""Links of items to their files: relative, local or signed."""

import os
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from pystac.utils import make_absolute_href

from gdiv.imagery.placement import dictionary

__all__ = ["local_path", "make_links_absolute", "remove_signatures"]


def remove_signatures(item: dict[str, Any]) -> None:
    """Remove the queries of links, in place; each file is signed again when it is opened.

    Parameters
    ----------
    item : dict
        STAC item.
    """
    for asset in dictionary(item.get("assets")).values():
        link = dictionary(asset).get("href")
        if isinstance(link, str) and "://" in link:
            asset["href"] = link.partition("?")[0]


def make_links_absolute(item: dict[str, Any], folder: Path) -> None:
    """Resolve the relative links of assets, in place.

    They are relative to the folder of the ItemCollection or, if there is no such file, to the file
    from which the item was read, such as that of a static catalog.

    Parameters
    ----------
    item : dict
        STAC item.
    folder : Path
        Folder of the ItemCollection.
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
    """Find the file of a local link.

    Parameters
    ----------
    link : str
        Path or ``file://`` URL. Escapes such as ``%20`` are decoded if no such file exists.
    folder : Path
        Folder to which the link is relative.

    Returns
    -------
    Path
        Absolute path.
    """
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
    """Check whether a link is a path or a ``file://`` URL."""
    return "://" not in link or link.startswith("file://")
