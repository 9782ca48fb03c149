"""Find out whether a remote file has been replaced, if its item states no version.

The last version that the server stated is recorded in the cache of each machine. It is part of the
names of the cached squares, which therefore also stay usable without a network.
"""

from contextlib import suppress
from pathlib import Path

import pandas as pd
import requests

from gdiv.base.files import cache_folder, hash_parts
from gdiv.base.safe_writing import replacing
from gdiv.scenes.downloads import is_url
from gdiv.scenes.load import File, forget_file

#: Folder of the records in the user's cache.
FOLDER = "scene-versions"
#: Headers of which at least one changes when a file is replaced.
HEADERS = ("ETag", "Last-Modified", "Content-Length")
#: Seconds to wait for them; without an answer, the cache is used as it is.
TIMEOUT = 5


def read_version(file: File) -> str:
    """Return the version that the item of a file states, or else that on record; no request."""
    if _needs_request(file):
        with suppress(OSError, UnicodeError):
            return _record_of(file).read_text("utf-8")
    return str(file["version"])


def renew_version(file: File) -> None:
    """Ask the server for the present version of a file, unless its item states one."""
    if not _needs_request(file):
        return
    version = _request_version(file["link"])
    if not version or version == read_version(file):
        return
    record = _record_of(file)
    if record.exists():
        forget_file(file["link"])
    # A full cache is reported when the squares are written.
    with suppress(OSError), replacing(record) as partial:
        partial.write_text(version, "utf-8")


def _needs_request(file: File) -> bool:
    # Planetary Computer, whose links are signed, gives a reprocessed scene a new link.
    return pd.isna(file["version"]) and is_url(file["link"]) and not file["is_signed"]


def _record_of(file: File) -> Path:
    return cache_folder(FOLDER) / hash_parts(file["link"])[:32]


def _request_version(url: str) -> str:
    """Request the `HEADERS` of a file as one text; empty if the server gives none."""
    try:
        response = requests.head(url, allow_redirects=True, timeout=TIMEOUT)
    except requests.RequestException:
        return ""
    stated = [response.headers[name] for name in HEADERS if name in response.headers]
    return " ".join(stated) if response.ok else ""
