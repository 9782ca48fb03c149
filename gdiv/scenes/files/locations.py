"""Locate files: in archives (``product.zip/B08.jp2``), beside scenes, in the cache and in S3."""

import os
import tarfile
import tempfile
import zipfile
import zlib
from functools import cache, lru_cache
from pathlib import Path, PurePosixPath
from urllib.parse import urlsplit

from gdiv.catalog import Bucket, load_catalog

#: GDAL's file system for each ending of an archive.
SYSTEMS = {".zip": "vsizip", ".tar": "vsitar", ".tgz": "vsitar", ".tar.gz": "vsitar"}
#: Suffixes of vector files and of tables, in order of preference.
VECTOR_SUFFIXES = (".shp", ".gpkg", ".geojson", ".json", ".fgb", ".kml", ".kmz", ".gml", ".zip")
TABLE_SUFFIXES = (".csv", ".xlsx", ".xlsm", ".tsv", ".txt", ".xls", ".ods")
#: Usual name of each companion, and its other suffixes.
COMPANION_NAMES = {
    "outline.geojson": VECTOR_SUFFIXES,
    "stable.geojson": VECTOR_SUFFIXES,
    "rock.geojson": VECTOR_SUFFIXES,
    "unstable.geojson": VECTOR_SUFFIXES,
    "stakes.geojson": (".csv", ".xlsx", *VECTOR_SUFFIXES, *TABLE_SUFFIXES),
    "scenes.csv": TABLE_SUFFIXES[:4],
}
KEYS = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"


def stored_file(path: Path) -> Path:
    """Return the archive or netCDF file that contains a path, or else the path itself."""
    return next(filter(os.path.isfile, (path, *path.parents)), path)


def list_members(archive: Path) -> list[Path]:
    """List the paths in a zip, tar or gzip file, below its own; an OSError if it is damaged."""
    state = archive.stat()
    try:
        names = _member_names(archive.absolute(), state.st_size, state.st_mtime_ns)
    except (zipfile.BadZipFile, tarfile.TarError, EOFError, zlib.error) as error:
        raise OSError(f"the archive is damaged or incomplete: {error}".splitlines()[0]) from None
    paths = (PurePosixPath(name.replace("\\", "/")) for name in names)
    return [archive / path for path in paths if not path.is_absolute() and ".." not in path.parts]


def gdal_name(link: str) -> str:
    """Return GDAL's name of a link, which may lead into an archive or to a netCDF variable."""
    file = stored_file(Path(link))
    if file == Path(link):
        return link
    member = Path(link).relative_to(file).as_posix()
    if system := _system(file):
        return f"/{system}/{{{file}}}/{member}"
    return f"/vsigzip/{file}" if file.suffix.lower() == ".gz" else f'NETCDF:"{file}":{member}'


def _system(archive: Path) -> str:
    """GDAL's file system for an archive of several files; empty for other files."""
    name = archive.name.lower()
    return next((system for ending, system in SYSTEMS.items() if name.endswith(ending)), "")


@lru_cache(maxsize=4096)
def _member_names(archive: Path, *_state: int) -> list[str]:
    """Names in an archive; cached, because a compressed tar file is read to its end."""
    if _system(archive) == "vsizip":
        with zipfile.ZipFile(archive) as zipped:
            return [member.filename for member in zipped.infolist() if not member.is_dir()]
    if _system(archive):
        with tarfile.open(archive) as bundle:
            return [member.name for member in bundle if member.isfile()]
    return [archive.stem]


def find_companions(folder: Path, name: str) -> list[Path]:
    """Find the files of a name in any case and with its other suffixes, the preferred one first."""
    usual = Path(name.lower())
    names = [usual.name, *(usual.stem + suffix for suffix in COMPANION_NAMES.get(name, ()))]
    files = [path for path in folder.glob("*") if path.name.lower() in names and path.exists()]
    return sorted(files, key=lambda path: (names.index(path.name.lower()), path.name != name))


def find_companion(folder: Path, name: str) -> Path | None:
    """Find the file that is read as a companion."""
    return next(iter(find_companions(folder, name)), None)


def cache_folder(*parts: str) -> Path:
    """Create a folder in the user's cache; it is temporary if that cache is not writable."""
    try:
        folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "gdiv", *parts)
        folder.mkdir(parents=True, exist_ok=True)
    except (OSError, RuntimeError):
        return _temporary_folder(*parts)
    return folder


@cache
def _temporary_folder(*_parts: str) -> Path:
    return Path(tempfile.mkdtemp())


def _bucket_of(link: str) -> Bucket | None:
    return load_catalog().buckets.get(link.removeprefix("s3://").partition("/")[0])


def bucket_options(link: str) -> dict[str, str]:
    """Choose GDAL's settings of signing, payment and endpoint for an ``s3://`` link."""
    if not link.startswith("s3://"):
        return {}
    bucket = _bucket_of(link)
    if bucket is None:  # the header has no effect unless the bucket is requester-pays
        return {"AWS_REQUEST_PAYER": "requester", "GDAL_NUM_THREADS": "1"}
    options = {
        "AWS_NO_SIGN_REQUEST": "YES" if bucket.access == "public" else "NO",
        "AWS_REQUEST_PAYER": "requester" if bucket.access == "requester-pays" else "",
        "GDAL_NUM_THREADS": "1",  # further threads that decode JPEG 2000 would lack these settings
    }
    if bucket.region:
        options["AWS_REGION"] = bucket.region
    if bucket.endpoint:
        scheme, _, host = bucket.endpoint.rstrip("/").partition("://")
        options["AWS_S3_ENDPOINT"] = host
        options["AWS_HTTPS"] = "YES" if scheme == "https" else "NO"
        options["AWS_VIRTUAL_HOSTING"] = "FALSE"
    return options


def access_note(link: str) -> str:
    """Describe the credentials and costs of a link; empty if it needs none."""
    if not link.startswith("s3://"):
        return ""
    bucket = _bucket_of(link)
    if bucket is None:
        return (
            f"its bucket is not in the catalog: set {KEYS}, or describe its access and endpoint "
            "under buckets in your catalog"
        )
    if bucket.access == "requester-pays":
        return f"its bucket is requester-pays, so AWS bills you for the transfer: set {KEYS}"
    host = urlsplit(bucket.endpoint).hostname if bucket.endpoint else "AWS"
    return "" if bucket.access == "public" else f"its bucket needs S3 keys of {host}: set {KEYS}"
