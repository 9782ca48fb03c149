"""Read, list and hash files, also on an object store; any path may begin with a tilde."""

import hashlib
import json
import os
import tempfile
from collections.abc import Callable
from functools import cache, wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from upath import UPath


#: Path of a file or store, local or of any file system of fsspec.
type Location = Path | UPath
#: Encodings of the text files that Western editors and spreadsheets write.
ENCODINGS = ["utf_8", "utf_16", "cp1252", "latin_1"]
#: File without which a Zarr store cannot be opened.
ZARR_ROOT = "zarr.json"


def read_text(path: str | Path) -> str:
    """Read a regular file in any of `ENCODINGS`."""
    if Path(path).exists() and not Path(path).is_file():
        raise OSError(f"{path} is not a regular file")  # reading a pipe would block forever
    return decode_text(Path(path).read_bytes())


def decode_text(content: bytes) -> str:
    """Decode the bytes of a file; samples of it would often misread a degree sign."""
    import charset_normalizer  # slow to import

    readings = charset_normalizer.from_bytes(content, steps=1, chunk_size=0, cp_isolation=ENCODINGS)
    return str(readings.best())


def read_record(path: Path) -> dict[str, Any]:
    """Read a file of `write_json`; empty if missing or damaged, so that its work is repeated."""
    try:
        content = json.loads(path.read_text(encoding="utf-8"))
    except (FileNotFoundError, ValueError):
        return {}
    return content if isinstance(content, dict) else {}


def list_files(path: Location) -> dict[str, int]:
    """List the bytes of each file of a store by its path below `path`, in order."""
    if isinstance(path, Path):
        files = (file for file in (path, *path.rglob("*")) if file.is_file())
        sizes = {file.relative_to(path).as_posix(): file.stat().st_size for file in files}
    else:
        path.fs.invalidate_cache()  # other processes write to it
        found = path.fs.find(path.path, detail=True).items()
        sizes = {name.removeprefix(f"{path.path}/"): entry["size"] for name, entry in found}
    return dict(sorted(sizes.items()))


def hash_parts(*parts: bytes | str) -> str:
    """Compute the SHA-256 of bytes and of texts in UTF-8, in hexadecimal digits."""
    content = (part.encode() if isinstance(part, str) else part for part in parts)
    return hashlib.sha256(b"".join(content)).hexdigest()


def hash_file(path: Location) -> str:
    """Compute the hexadecimal SHA-256 of a file, without holding it in memory."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()  # type: ignore[call-overload]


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


def relative(path: str | Path, start: Path) -> str:
    """Make a path relative to a folder, or absolute if it is on another drive on Windows."""
    try:
        return os.path.relpath(path, start)
    except ValueError:
        return str(Path(path).resolve())


def expand_home(value: Any) -> Any:
    """Expand a path or a text, also as a value of a dictionary; anything else stays as it is."""
    if isinstance(value, str | Path):
        # Unlike the method of Path, this keeps URLs, and names such as ~$stakes.xlsx.
        expanded = os.path.expanduser(value)  # noqa: PTH111
        return Path(expanded) if isinstance(value, Path) else expanded
    if type(value) is dict:
        return {key: expand_home(each) for key, each in value.items()}
    return value


def expanding_home[**Arguments, Result](
    function: Callable[Arguments, Result],
) -> Callable[Arguments, Result]:
    """Expand all arguments of a public function that takes paths."""

    @wraps(function)
    def call(*arguments: Arguments.args, **keywords: Arguments.kwargs) -> Result:
        return function(*map(expand_home, arguments), **expand_home(keywords))

    return call
