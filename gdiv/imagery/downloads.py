"""Download outlines from the first address that has them, and keep them in the user's cache."""

import hashlib
import os
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path, PurePosixPath
from urllib.parse import urlsplit
from zipfile import is_zipfile

import requests
from tqdm import tqdm

from gdiv.catalog import Services, built_in_catalog
from gdiv.files import hash_file, redacted, retry, short_message

__all__ = ["fetch_outlines", "outline_addresses"]

#: Seconds without a response after which a download is abandoned.
TIMEOUT = 30
#: Bytes that are written at a time.
PIECE = 2**16


def outline_addresses(outline: str | Path | Sequence[str], services: Services) -> list[str]:
    """List the addresses of outlines in the order in which they are tried.

    Parameters
    ----------
    outline : str, Path or sequence of str
        Files or URLs.
    services : gdiv.catalog.Services
        Its folders of outlines replace those of the built-in catalog.

    Returns
    -------
    list of str
        Addresses without repetition; empty if all are switched off.
    """
    built_in = built_in_catalog().services.outlines or []
    addresses = []
    for address in [str(outline)] if isinstance(outline, str | Path) else outline:
        folder, _, name = address.rpartition("/")
        if f"{folder}/" in built_in:
            addresses += [f"{each.rstrip('/')}/{name}" for each in services.outlines or []]
        else:
            addresses.append(address)
    return list(dict.fromkeys(addresses))


def fetch_outlines(addresses: Sequence[str], sha256: str | None = None) -> str:
    """Find the first file that is on this machine, or otherwise download one.

    Parameters
    ----------
    addresses : sequence of str
        Files or URLs of the same outlines.
    sha256 : str, optional
        Checksum that the file must have.

    Returns
    -------
    str
        Path of the file. A location that cannot be downloaded as one file, such as the URL of a
        shapefile without its zip archive, is returned unchanged.

    Raises
    ------
    OSError
        If no address has the file; the message gives the reason for each.
    """
    faults = []
    for address in sorted(addresses, key=lambda each: _is_url(each) and not _cached(each, sha256)):
        try:
            if _is_url(address):
                return str(_cached(address, sha256) or _download(address, sha256))
            if "://" not in address and not address.startswith("/vsi"):
                Path(address).stat()
                _verify(Path(address), sha256)
            return address
        except (OSError, ValueError) as error:
            reason = str(error) if type(error) is ValueError else short_message(error)
            faults.append(f"{redacted(address)} ({reason})")
    raise OSError("; ".join(faults) or "services.outlines is switched off in the catalog")


def _is_url(address: str) -> bool:
    """Check whether an address is one file on the web."""
    return address.startswith(("http://", "https://")) and not address.endswith(".shp")


def _verify(path: Path, sha256: str | None) -> None:
    """Raise a ValueError unless a file has the stated checksum."""
    if sha256 and (actual := hash_file(path)) != sha256:
        raise ValueError(f"its SHA-256 is {actual}, not the outline_sha256 of the catalog")


def _cache_of(address: str) -> Path:
    """Folder for the file of one address; it is temporary if the user's cache is not writable."""
    name = Path("outlines", hashlib.sha256(address.encode()).hexdigest()[:16])
    try:
        folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "gdiv", name)
        folder.mkdir(parents=True, exist_ok=True)
    except (OSError, RuntimeError):
        return Path(tempfile.mkdtemp())
    return folder


def _cached(address: str, sha256: str | None) -> Path | None:
    """Earlier download that still has the checksum with which its name begins."""
    files = _cache_of(address).glob(f"{sha256 or '*'}-*")
    return next((file for file in files if file.name.startswith(hash_file(file))), None)


def _download(address: str, sha256: str | None) -> Path:
    """Download and check a file, and add it to the cache."""
    name = PurePosixPath(urlsplit(address).path).name
    folder = _cache_of(address)
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        partial = Path(scratch, "download")
        retry(lambda: _transfer(address, partial))
        with partial.open("rb") as file:
            is_page = file.read(PIECE).lstrip().lower().startswith((b"<!doctype html", b"<html"))
        if is_page or (name.endswith(".zip") and not is_zipfile(partial)):
            raise ValueError("the response is a web page or a damaged archive")
        _verify(partial, sha256)
        return partial.replace(folder / f"{hash_file(partial)}-{name}")


def _transfer(address: str, target: Path) -> None:
    """Copy a URL to a file; a ValueError means that another attempt would not help."""
    with requests.get(address, stream=True, timeout=TIMEOUT) as response, target.open("wb") as file:
        if response.status_code in (401, 403, 404, 410):
            raise ValueError(f"HTTP {response.status_code}")
        response.raise_for_status()
        size = int(response.headers.get("Content-Length", 0)) or None
        with tqdm(
            desc="outlines", total=size, unit="B", unit_scale=True, file=sys.stdout, delay=1
        ) as bar:
            for piece in response.iter_content(PIECE):
                bar.update(file.write(piece))
