"""Request the small files beside the scenes, such as outlines, and keep them in the user's cache.

A failed request ends the run. Only a missing file, or a mirror of the same file, leads to the next
address, so that a busy server cannot change a result.
"""

import gzip
import io
import os
import ssl
import sys
import time
import warnings
import zipfile
import zlib
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any, BinaryIO
from urllib.parse import urlsplit

import requests
from requests.adapters import HTTPAdapter
from tqdm import TqdmWarning, tqdm
from urllib3 import Retry

from gdiv.base.errors import redacted, short_message
from gdiv.base.files import cache_folder, hash_file, hash_parts
from gdiv.base.installation import __version__
from gdiv.base.safe_writing import replacing

with warnings.catch_warnings(action="ignore", category=TqdmWarning):  # a notebook without widgets
    import pooch

#: Seconds without a response after which a request is abandoned.
TIMEOUT = 30
#: Repetitions of a failed request, and the factor of their pauses, which double, seconds.
RETRIES = 4
BACKOFF = 1.0
#: Responses of a busy server, and of one that does not have a file.
BUSY = (408, 429, 500, 502, 503, 504)
MISSING = (404, 410)
#: Bytes that are written at a time.
PIECE = 2**16
#: Most bytes of one request for a part of a file; some hosts end a response after 2.3 MB.
RANGE = 2**20


class AddressError(OSError):
    """No address gave its file; the message has the reason for each, without secrets."""


class StatusError(OSError):
    """A server has refused a request."""

    def __init__(self, status: int) -> None:
        super().__init__(f"HTTP {status}")
        self.status = status


def make_retry() -> Retry:
    """Describe how failed requests are repeated; a POST too, since it only ever searches."""
    return Retry(
        RETRIES,
        backoff_factor=BACKOFF,
        status_forcelist=BUSY,
        allowed_methods=None,
        raise_on_status=False,
    )


def open_session() -> requests.Session:
    """Open a session that repeats failed requests; it follows the user's proxy and certificates."""
    session = requests.Session()
    session.headers["User-Agent"] = f"gdiv/{__version__}"
    for scheme in ("http://", "https://"):
        session.mount(scheme, HTTPAdapter(max_retries=make_retry()))
    return session


def is_url(address: str) -> bool:
    """Check whether an address is that of a web server."""
    return address.startswith(("http://", "https://"))


def refuse_password(address: str) -> None:
    """Raise a ValueError for a URL with a password, which would be stored with the results."""
    if "://" in address and urlsplit(address).password:
        raise ValueError("a URL must not contain a password; keep it in ~/.netrc")


def read_first[Content](addresses: Sequence[str], read: Callable[[str], Content]) -> Content:
    """Read the first address that has its file; after a failure, only files of the same name."""
    faults: list[str] = []
    failed_name = None
    for address in addresses:
        if failed_name not in (None, _file_name(address)):
            continue
        try:
            refuse_password(address)
            return read(address)
        except (OSError, ValueError) as error:
            faults.append(f"{redacted(address)} ({describe_failure(error)})")
            is_absent = isinstance(error, StatusError) and error.status in MISSING
            if not (is_absent or isinstance(error, FileNotFoundError)):
                failed_name = _file_name(address)
    raise AddressError("; ".join(faults) or "it is switched off in the catalog")


def describe_failure(error: Exception) -> str:
    """State in a few words why a request failed."""
    if isinstance(error, StatusError) or type(error) is ValueError:
        return redacted(str(error))
    return short_message(error)


def check_status(response: requests.Response) -> None:
    """Raise a `StatusError` unless a request has succeeded."""
    if not response.ok:
        raise StatusError(response.status_code)


def _file_name(address: str) -> str:
    return PurePosixPath(urlsplit(address).path).name


class _ShortRanges(io.RawIOBase):
    """A remote file whose reads are short; a buffered reader joins them."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return self._file.seek(offset, whence)

    def readinto(self, buffer: Any) -> int:
        content = self._file.read(min(len(buffer), RANGE))
        buffer[: len(content)] = content
        return len(content)


def read_remote[Content](url: str, read: Callable[[BinaryIO], Content]) -> Content:
    """Call `read` with a URL as a file, of which only the bytes that it reads are requested."""
    import aiohttp  # slow to import, and local scenes do not need it
    import fsspec

    certificates = os.environ.get("REQUESTS_CA_BUNDLE") or requests.utils.DEFAULT_CA_BUNDLE_PATH
    patience = aiohttp.ClientTimeout(sock_connect=TIMEOUT, sock_read=TIMEOUT)
    server = fsspec.filesystem(
        "http",
        client_kwargs={"trust_env": True, "timeout": patience},  # the user's proxy and ~/.netrc
        ssl=ssl.create_default_context(cafile=certificates),
        skip_instance_cache=True,
    )

    def attempt() -> Content:
        try:
            with server.open(url, cache_type="none") as file:
                return read(io.BufferedReader(_ShortRanges(file), buffer_size=1))
        except (FileNotFoundError, aiohttp.ClientError) as error:
            # While it opens a file, fsspec reports every failure as a missing file.
            cause = error.__cause__ if isinstance(error, FileNotFoundError) else error
            if isinstance(cause, aiohttp.ClientResponseError):
                raise StatusError(cause.status) from None
            raise ConnectionError(type(cause).__name__) from cause

    for number in range(RETRIES):  # fsspec repeats no request
        try:
            return attempt()
        except (StatusError, ConnectionError) as error:
            if isinstance(error, StatusError) and error.status not in BUSY:
                raise
            time.sleep(BACKOFF * 2**number)
    return attempt()


def fetch_file(addresses: Sequence[str], sha256: str | None = None) -> str:
    """Find the first file that is on this machine or else download one, or raise an OSError.

    A location that is not one file, such as the URL of a bare shapefile, is returned unchanged.
    """

    def fetch(address: str) -> str:
        if is_url(address) and not address.endswith(".shp"):
            return _download(address, sha256)
        if "://" not in address and not address.startswith("/vsi"):
            Path(address).stat()
            _verify(address, sha256)
        return address

    def needs_request(address: str) -> bool:
        return is_url(address) and not _cached_file(address).exists()

    return read_first(sorted(addresses, key=needs_request), fetch)


def _cached_file(url: str) -> Path:
    return cache_folder("outlines") / f"{hash_parts(url)[:16]}-{_file_name(url)}"


def _download(url: str, sha256: str | None) -> str:
    """Path of a URL in the cache, to which pooch moves the file once it is complete."""
    file = _cached_file(url)
    if file.exists() and not _is_intact(file, file.suffix):
        file.unlink()

    def transfer(_shown_url: str, target: str, _cache: pooch.Pooch) -> None:
        _transfer(url, Path(target))
        if not _is_intact(Path(target), file.suffix):
            raise ValueError("the response is a web page or a damaged archive")
        _verify(target, sha256)

    # pooch prints the URL that it is given, whose query may be a secret.
    cache = pooch.Pooch(file.parent, "", {file.name: sha256}, {file.name: redacted(url)})
    return str(cache.fetch(file.name, downloader=transfer))


def _transfer(url: str, target: Path) -> None:
    with open_session() as session, session.get(url, stream=True, timeout=TIMEOUT) as response:
        check_status(response)
        size = int(response.headers.get("Content-Length", 0)) or None
        bar = tqdm(total=size, unit="B", unit_scale=True, file=sys.stdout, delay=1)
        with bar, target.open("wb") as file:
            for piece in response.iter_content(PIECE):
                bar.update(file.write(piece))


def _is_intact(path: Path, suffix: str) -> bool:
    if suffix == ".zip":
        with suppress(zipfile.BadZipFile, zlib.error), zipfile.ZipFile(path) as archive:
            return archive.testzip() is None
        return False
    with path.open("rb") as file:
        return not file.read(PIECE).lstrip().lower().startswith((b"<!doctype html", b"<html"))


def _verify(path: str, sha256: str | None) -> None:
    if sha256 and (actual := hash_file(Path(path))) != sha256:
        raise ValueError(f"its SHA-256 is {actual}, not the outline_sha256 of the catalog")


def cached_reply(question: str, request: Callable[[], bytes]) -> bytes:
    """Return the reply to a question from the cache, or else request it; an empty one is not kept.

    The checksum of gzip reveals a damaged file, which is requested again.
    """
    file = cache_folder("replies") / f"{hash_parts(question)[:16]}.gz"
    with suppress(OSError, EOFError, zlib.error):
        if stored := gzip.decompress(file.read_bytes()):
            return stored
    if reply := request():
        with suppress(OSError), replacing(file) as partial:  # a full cache only costs time
            partial.write_bytes(gzip.compress(reply, compresslevel=1))
    return reply
