"""Download public files into the user's cache; ``originals.csv`` pins their paths and checksums."""

import csv
import os
from pathlib import Path, PurePosixPath
from typing import NamedTuple

import requests
from requests.adapters import HTTPAdapter
from tqdm import tqdm
from urllib3 import Retry

from gdiv.base.errors import FixableError, redacted
from gdiv.base.files import cache_folder, read_text
from gdiv.scenes.fetch import ADVICE, CacheError

REGISTRY = Path(__file__).with_name("originals.csv")
HOST = "https://raw.githubusercontent.com"
#: Environment variables: another host with the same paths, and the output of ``sha256sum`` for
#: those of its files that differ from the originals.
HOST_VARIABLE = "GDIV_DATA_URL"
CHECKSUMS_VARIABLE = "GDIV_DATA_CHECKSUMS"
#: Seconds without a byte after which a download fails. A slow one has no limit.
TIMEOUT = 30
#: Bytes that are written at once.
CHUNK = 2**16
#: Further attempts, after up to two minutes in all or as the host asks. GitHub answers 429 after a
#: few anonymous downloads, and asks for a minute at least. A refused connection is tried twice.
RETRY = Retry(
    total=5,
    connect=1,
    backoff_factor=4,
    status_forcelist=(429, 500, 502, 503, 504),
    raise_on_status=False,
)


class DataError(FixableError, OSError):
    """Real data cannot be had; the message states the reason and the fix."""


class Original(NamedTuple):
    """A file at one commit of a public repository."""

    path: str  # below the host: owner, repository, commit and file
    size: int  # bytes
    sha256: str

    @property
    def name(self) -> str:
        """Name of the file."""
        return PurePosixPath(self.path).name

    @property
    def url(self) -> str:
        """Address at the chosen host."""
        return f"{(os.environ.get(HOST_VARIABLE) or HOST).rstrip('/')}/{self.path}"


def read_registry() -> dict[str, list[Original]]:
    """List the originals of each set."""
    registry: dict[str, list[Original]] = {}
    for row in csv.DictReader(read_text(REGISTRY).splitlines()):
        original = Original(row["path"], int(row["size"]), row["sha256"])
        registry.setdefault(row["set"], []).append(original)
    return registry


def download(name: str) -> list[Path]:
    """Return the originals of a set; only those that the cache lacks are requested."""
    originals = read_registry()[name]
    size = sum(each.size for each in originals)
    files = []
    with tqdm(desc=f"fetching {name}", total=size, unit="B", unit_scale=True, delay=0.5) as bar:
        for original in originals:
            files.append(_fetch(original))
            bar.update(original.size)
    return files


def _fetch(original: Original) -> Path:
    import pooch  # its import warns in a notebook without widgets

    checksum = _mirrored_checksums().get(original.name, original.sha256)
    folder = cache_folder("originals") / checksum[:16]  # two originals can have one name
    address = redacted(original.url)
    logger = pooch.get_logger()
    was_disabled, logger.disabled = logger.disabled, True  # it would print a line for each file
    try:
        return Path(pooch.retrieve(original.url, checksum, original.name, folder, None, _download))
    except requests.RequestException as error:
        raise DataError(
            f"{address} could not be downloaded ({_describe_failure(error)}); check the network, "
            f"or set {HOST_VARIABLE} to the URL of a mirror. The same command resumes"
        ) from None
    except ValueError:
        raise DataError(
            f"{address} has a wrong checksum, and was discarded; repeat the command, or set "
            f"{HOST_VARIABLE} to a mirror that has the original"
        ) from None
    except OSError as error:
        raise CacheError(f"cannot write to {folder} ({error.strerror}); {ADVICE}") from None
    finally:
        logger.disabled = was_disabled


def _download(url: str, file: str, _: object) -> None:
    """Write a response to a file, for pooch."""
    with requests.Session() as session:
        for scheme in ("http://", "https://"):
            session.mount(scheme, HTTPAdapter(max_retries=RETRY))
        with (
            session.get(url, stream=True, timeout=TIMEOUT) as response,
            Path(file).open("wb") as copy,
        ):
            response.raise_for_status()
            copy.writelines(response.iter_content(CHUNK))


def _describe_failure(error: requests.RequestException) -> str:
    if error.response is not None:
        return f"HTTP status {error.response.status_code}"
    return "it is no web address" if isinstance(error, ValueError) else "the connection failed"


def _mirrored_checksums() -> dict[str, str]:
    """Checksums of the user's mirror, by the name of the file."""
    if not (file := os.environ.get(CHECKSUMS_VARIABLE)):
        return {}
    try:
        rows = [line.split(maxsplit=1) for line in read_text(file).strip().splitlines()]
        return {Path(name.lstrip("*")).name: bytes.fromhex(digits).hex() for digits, name in rows}
    except (OSError, ValueError):
        raise DataError(
            f"{file} is no list of checksums; write it with sha256sum, or unset "
            f"{CHECKSUMS_VARIABLE}"
        ) from None
