"""The one way to real data for samples, benches and tests; ``originals.csv`` pins their files.

A set is a file or folder with a name such as ``swiss/rhone``. It is taken from the user's own
folder of data if that has it, and is otherwise made from its originals, in the cache. Run this
module to fetch some sets, by default those of the tests, and to print their paths.
"""

import argparse
import csv
import filecmp
import os
import shutil
import sys
import warnings
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path, PurePosixPath
from typing import NamedTuple

import requests
from requests.adapters import HTTPAdapter
from tqdm import tqdm
from urllib3 import Retry

from gdiv.base.errors import FixableError, redacted
from gdiv.base.files import cache_folder, expand_home, hash_file, read_text
from gdiv.base.installation import checkout
from gdiv.base.safe_writing import remove_parts, replacing
from gdiv.checks.decade_data import GLACIERS, STAKES, write_decade
from gdiv.checks.swiss_data import (
    CROPS,
    CRS,
    DEVELOPMENT_SITES,
    GPS_CREDIT,
    MILLAN_CREDIT,
    MILLAN_GRIDS,
    SURVEYED,
    TEST_SITES,
    read_surveys,
    tabulate_cells,
    write_scene_folder,
    write_surveys,
)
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

NOTE = "NOTE.md"

#: Environment variable that names the user's own folder; by default ``shared`` beside a checkout.
FOLDER_VARIABLE = "GDIV_DATA"
#: Place in that folder for originals of the decades, with the paths that they have at the host.
OWN_ORIGINALS = "decade/mirror"
#: Raise it when a conversion gives other values, so that caches and published results follow.
VERSION = "1"
#: Set of each Swiss glacier. Those in ``more-ice`` are for tests alone.
STACKS = {
    glacier: f"{'more-ice' if glacier in ('ischmeer', 'silvretta') else 'swiss'}/{glacier}"
    for glacier in CROPS
}
#: Set of each glacier with one scene a year from 2016 to 2026.
DECADES = {glacier: f"decade/{glacier}" for glacier in GLACIERS}
#: Set of each name of ``gdiv sample --real``.
SAMPLES = STACKS | {f"{glacier}-decade": name for glacier, name in DECADES.items()}
RHONE_GPS = "swiss/rhone-gps.csv"
RHONE_TEST_GPS = "sources/rhone-gps-test.csv"
SILVRETTA_GPS = "more-ice/silvretta-gps.csv"
MILLAN = "more-ice/millan"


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
    if (own := find_own(f"{OWN_ORIGINALS}/{original.path}")) and hash_file(own) == checksum:
        return own
    folder = cache_folder("originals") / checksum[:16]  # two originals can have one name
    address = redacted(original.url)
    logger = pooch.get_logger()
    was_disabled, logger.disabled = logger.disabled, True  # it would print a line for each file
    try:
        return Path(pooch.retrieve(original.url, checksum, original.name, folder, None, _download))
    except requests.RequestException as error:
        raise DataError(
            f"{address} could not be downloaded ({_describe_failure(error)}); check the network, "
            f"or set {HOST_VARIABLE} to the URL of a mirror. Repeat the command to resume"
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
    return "it is not a web address" if isinstance(error, ValueError) else "the connection failed"


def _mirrored_checksums() -> dict[str, str]:
    """Checksums of the user's mirror, by the name of the file."""
    if not (file := os.environ.get(CHECKSUMS_VARIABLE)):
        return {}
    try:
        rows = [line.split(maxsplit=1) for line in read_text(file).strip().splitlines()]
        return {Path(name.lstrip("*")).name: bytes.fromhex(digits).hex() for digits, name in rows}
    except (OSError, ValueError):
        raise DataError(
            f"{file} is not a list of checksums; write it with sha256sum, or unset "
            f"{CHECKSUMS_VARIABLE}"
        ) from None


def write_real_sample(glacier: str, parent: Path) -> Path:
    """Write a folder named after a glacier, or complete it; no file of the user is replaced."""
    if glacier not in SAMPLES:
        raise DataError(f"there is no real sample {glacier!r}; choose from: {', '.join(SAMPLES)}")
    folder = parent / glacier
    is_empty = not folder.exists() or (folder.is_dir() and not any(folder.iterdir()))
    if not (is_empty or (folder / NOTE).is_file()):
        raise DataError(f"{folder} exists; write the sample to another folder")
    scenes = make_set(SAMPLES[glacier])
    try:
        folder.mkdir(parents=True, exist_ok=True)
        credit = read_text(scenes / NOTE) + f"\n{GPS_CREDIT}" * (glacier in SURVEYED)
        _copy_scenes(scenes, folder, credit)
        if glacier in SURVEYED and not (folder / STAKES).exists():
            _add_stakes(glacier, folder)
    except DataError:
        raise
    except OSError as error:
        raise DataError(f"cannot write to {folder} ({error.strerror}); choose another") from None
    return folder


def _copy_scenes(scenes: Path, folder: Path, credit: str) -> None:
    names = [path.name for path in scenes.iterdir() if path.name != NOTE]
    _, changed, absent = filecmp.cmpfiles(scenes, folder, names, shallow=False)
    if changed:
        raise DataError(
            f"{folder / changed[0]} differs from the sample; move it away, or write the sample to "
            "another folder"
        )
    if not (folder / NOTE).exists():  # first, since it marks a folder that may be completed
        (folder / NOTE).write_text(credit, "utf-8")
    remove_parts(folder, [*names, STAKES])
    for name in absent:
        with replacing(folder / name) as unfinished:
            shutil.copyfile(scenes / name, unfinished)


def _add_stakes(glacier: str, folder: Path) -> None:
    try:
        surveys = read_surveys(glacier, *download("gps"))
    except DataError as error:
        warnings.warn(
            f"the scenes are kept, but the GPS surveys are missing: {error}", stacklevel=3
        )
        return
    with replacing(folder / STAKES) as unfinished:
        surveys.assign(crs=CRS).to_csv(unfinished, index=False)


class Conversion(NamedTuple):
    """The name of some originals, and the function that writes a set from them."""

    originals: str
    write: Callable[[Sequence[Path], Path], None]


def _write_millan(originals: Sequence[Path], folder: Path) -> None:
    folder.mkdir()
    for glacier, number in MILLAN_GRIDS.items():
        cells = tabulate_cells(originals[number], fetch_stack(glacier) / "outline.geojson")
        cells.to_csv(folder / f"{glacier}.csv", index=False)
    (folder / "NOTE.md").write_text(MILLAN_CREDIT, "utf-8")


SETS = {
    **{name: Conversion(name, partial(write_scene_folder, key)) for key, name in STACKS.items()},
    **{name: Conversion(name, partial(write_decade, key)) for key, name in DECADES.items()},
    RHONE_GPS: Conversion("gps", partial(write_surveys, "rhone", DEVELOPMENT_SITES)),
    RHONE_TEST_GPS: Conversion("gps", partial(write_surveys, "rhone", TEST_SITES)),
    SILVRETTA_GPS: Conversion("gps", partial(write_surveys, "silvretta", ())),
    MILLAN: Conversion(MILLAN, _write_millan),
}


def find_own(name: str) -> Path | None:
    """Find a set in the user's own folder, which may also hold data without a public original."""
    root = checkout()
    folder = expand_home(os.environ.get(FOLDER_VARIABLE)) or (root and root.parent / "shared")
    return Path(folder, name).absolute() if folder and Path(folder, name).exists() else None


def find_set(name: str) -> Path | None:
    """Find a set that is already on this machine; nothing is downloaded."""
    cached = _cache() / name
    return find_own(name) or (cached if cached.exists() else None)


def fetch_set(name: str) -> Path:
    """Return the file or folder of a set, after a download if it is absent."""
    return find_set(name) or make_set(name)


def fetch_stack(glacier: str) -> Path:
    """Return the folder of the scenes of a Swiss glacier."""
    return fetch_set(STACKS[glacier])


def make_set(name: str) -> Path:
    """Make a set from its originals, unless the cache has it."""
    if name not in SETS:
        raise DataError(f"{name} cannot be downloaded; name a folder with it in {FOLDER_VARIABLE}")
    path = _cache() / name
    if not path.exists():
        originals = download(SETS[name].originals)
        path.parent.mkdir(exist_ok=True)
        with replacing(path) as unfinished:
            SETS[name].write(originals, unfinished)
    return path


def _cache() -> Path:
    return cache_folder(f"real-{VERSION}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    tested = [name for name in SETS if name not in DECADES.values() or name == DECADES["rhone"]]
    parser.add_argument("names", nargs="*", default=tested, metavar="SET", help=", ".join(SETS))
    try:
        for name in parser.parse_args().names:
            print(fetch_set(name))
    except FixableError as error:
        sys.exit(f"gdiv: {error}")
