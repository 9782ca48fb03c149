"""Read, replace, move and lock files safely: a killed process never leaves a partial file.

Stores may also be on an object store, such as S3.
"""

import errno
import hashlib
import itertools
import json
import os
import re
import shutil
import socket
import tempfile
import textwrap
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias, Union

import charset_normalizer
from filelock import FileLock, Timeout

from gdiv.base.errors import StudyError

if TYPE_CHECKING:
    from upath import UPath

#: Path of a file or store, local or of any file system of fsspec.
Location: TypeAlias = Union[Path, "UPath"]
#: Encodings of the text files that Western editors and spreadsheets write.
ENCODINGS = ["utf_8", "utf_16", "cp1252", "latin_1"]
#: Seconds between the attempts to rename a file.
RENAME_PAUSES = (0.01, 0.05, 0.2, 1.0)
#: File without which a Zarr store cannot be opened.
ZARR_ROOT = "zarr.json"
#: Maximum length of an error message, characters.
MESSAGE_LENGTH = 100
#: User, password and query string of a URL, which may be secrets.
USER_INFO = re.compile(r"(?<=://)[^/\s'\"<>?#]*@")
QUERY = re.compile(r"(?<![\w/])(\w[\w+.-]*://[^\s'\"<>?]*)\?[^\s'\"<>)\]]*")
#: What `replacing` adds to the name of a file: a process, a thread and the state. Drivers append
#: suffixes of their own.
PART = r"\.\d+-\d+\.(part|old)(\..*)?"
#: File that is locked while a command works in a folder.
LOCK = "run.lock"


def read_text(path: str | Path) -> str:
    """Read a regular file in any of `ENCODINGS`."""
    if Path(path).exists() and not Path(path).is_file():
        raise OSError(f"{path} is not a regular file")  # reading a pipe would block forever
    return decode_text(Path(path).read_bytes())


def decode_text(content: bytes) -> str:
    """Decode the bytes of a file; samples of it would often misread a degree sign."""
    readings = charset_normalizer.from_bytes(content, steps=1, chunk_size=0, cp_isolation=ENCODINGS)
    return str(readings.best())


def redacted(text: str) -> str:
    """Take user names, passwords and queries out of the URLs in a text."""
    return QUERY.sub(r"\1", USER_INFO.sub("", text))


@contextmanager
def replacing(path: Path) -> Iterator[Path]:
    """Yield a temporary path for a file or folder, which replaces `path` unless the block raises.

    It has the same suffix, for drivers that choose a format by the suffix.
    """
    path = Path(path)
    # The name is unique, so that several processes or threads can write the same file.
    mark = f"{os.getpid()}-{threading.get_ident()}"
    partial = path.with_name(f"{path.stem}.{mark}.part{path.suffix}")
    remove(partial)
    try:
        yield partial
        swap(partial, path)
    finally:
        remove(partial)


def swap(source: Path, target: Path) -> None:
    """Give a file or folder the name of another, which is removed only afterwards."""
    if not target.is_dir() or target.is_symlink():
        if source.is_dir():
            target.unlink(missing_ok=True)
        rename(source, target)
        return
    previous = target.with_name(f"{target.name}.{os.getpid()}-{threading.get_ident()}.old")
    try:
        rename(target, previous)
        rename(source, target)
    except BaseException:
        if previous.exists() and source.exists():
            remove(target)  # the rest of a folder whose copy is complete
            rename(previous, target)
        raise
    remove(previous)


def rename(source: Path, target: Path) -> None:
    """Give a file or folder another name; a folder that cannot be renamed is copied."""
    try:
        _rename_patiently(source, target)
    except OSError as error:
        # OverlayFS, the file system of containers, refuses that for every folder of the image.
        if error.errno != errno.EXDEV or source.is_symlink() or not source.is_dir():
            raise
        _move_by_copying(source, target)


def _rename_patiently(source: Path, target: Path) -> None:
    """Repeat a renaming, which Windows refuses while a virus scanner or a viewer has the file."""
    for pause in RENAME_PAUSES:
        with suppress(PermissionError):
            source.replace(target)
            return
        time.sleep(pause)
    source.replace(target)


def _move_by_copying(source: Path, target: Path) -> None:
    """Move a folder so that one of its two copies is always whole, and only a whole store opens."""

    def skip_root(folder: str, _: list[str]) -> list[str]:
        return [ZARR_ROOT] if Path(folder) == source else []

    target.mkdir()
    try:
        shutil.copytree(source, target, symlinks=True, ignore=skip_root, dirs_exist_ok=True)
        if (source / ZARR_ROOT).exists():
            with replacing(target / ZARR_ROOT) as partial:
                shutil.copy2(source / ZARR_ROOT, partial)
    except BaseException:
        remove(target)
        raise
    remove(source)


def remove_parts(folder: Path, names: Iterable[str] | None = None) -> None:
    """Remove what a killed `replacing` has left of the files `names`, by default of any file.

    The caller must hold the lock of the folder.
    """
    stems = ".+"
    if names is not None:
        stems = "|".join(re.escape(each) for name in names for each in (name, Path(name).stem))
    for path in list(folder.glob("*")):
        if re.fullmatch(f"({stems}){PART}", path.name):
            remove(path)


def remove(path: Location) -> None:
    """Remove a file, folder or store if it exists; a partly removed store cannot be opened."""
    if not isinstance(path, Path):
        if (path / ZARR_ROOT).exists():
            path.fs.rm_file(f"{path.path}/{ZARR_ROOT}")
        if path.exists():
            path.fs.rm(path.path, recursive=True)
    elif path.is_dir() and not path.is_symlink():
        with suppress(OSError):
            (path / ZARR_ROOT).unlink()
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)


def publish(source: Location, target: Location) -> None:
    """Give a finished store its final name on the same file system, replacing another one.

    On an object store, `source` is copied and stays. The root is copied last, so that the store
    cannot be opened before it is complete.
    """
    if isinstance(source, Path):
        swap(source, Path(str(target)))
        return
    remove(target)
    root = f"{source.path}/{ZARR_ROOT}"
    chunks = [name for name in source.fs.find(source.path) if name != root]
    source.fs.copy(chunks, [f"{target}{name.removeprefix(source.path)}" for name in chunks])
    source.fs.copy(root, f"{target}/{ZARR_ROOT}")


def free_name(path: Path) -> Path:
    """Return `path`, or if it is taken the first free one of ``NAME-2.SUFFIX``, ``NAME-3``, etc."""
    numbered = (path.with_stem(f"{path.stem}-{number}") for number in itertools.count(2))
    # Unlike Path.exists, this leaves the error of a forbidden folder to whoever writes there.
    return next(each for each in itertools.chain([path], numbered) if not os.path.lexists(each))


def write_json(path: Path, content: Any, indent: int | None = 1) -> None:
    """Write a JSON file completely or not at all; on one line if `indent` is None."""
    with replacing(path) as partial:
        text = json.dumps(content, indent=indent, ensure_ascii=False)
        partial.write_text(text, encoding="utf-8")


def read_record(path: Path) -> dict[str, Any]:
    """Read a file of `write_json`; empty if missing or damaged, so that its work is repeated."""
    try:
        content = json.loads(path.read_text(encoding="utf-8"))
    except (FileNotFoundError, ValueError):
        return {}
    return content if isinstance(content, dict) else {}


def file_sizes(path: Location) -> list[int]:
    """List the bytes of a file, or of each file of a store; empty if the path does not exist."""
    return list(list_files(path).values())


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
        return hashlib.file_digest(file, "sha256").hexdigest()  # type: ignore[arg-type]


@contextmanager
def under_ascii_name(path: Path) -> Iterator[Path]:
    """Yield a name for a new file, which is then moved to `path`.

    On Windows, netCDF4 refuses folders that are not ASCII (netcdf4-python, issue 1482). The folder
    of temporary files contains the user's name there, but the public one does not.
    """
    folders = [tempfile.gettempdir(), *filter(None, map(os.environ.get, ("PUBLIC", "ProgramData")))]
    plain = next(filter(str.isascii, folders), None)
    if str(path.absolute()).isascii() or plain is None:
        yield path
        return
    with tempfile.TemporaryDirectory(dir=plain) as folder:
        yield Path(folder, "file")
        shutil.copyfile(Path(folder, "file"), path)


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


def short_message(error: BaseException) -> str:
    """Shorten an error to whole words without links, which may hold a signature or a name."""
    text = re.sub(r"\S*/\S*", "its file", _find_network_fault(error) or str(error))
    return f"{type(error).__name__}: {textwrap.shorten(text, MESSAGE_LENGTH, placeholder=' ...')}"


def _find_network_fault(error: BaseException | None) -> str:
    """Find the words of the system, which libraries of HTTP wrap in several lines of their own."""
    while error:
        if isinstance(error, socket.gaierror | ConnectionError) and error.strerror:
            return f"no connection ({error.strerror})"
        error = error.__cause__ or error.__context__
    return ""


def not_writable(folder: Path, error: OSError, option: str = "--workspace") -> StudyError:
    """Error for a folder without write permission; `option` names the folder in the command."""
    return StudyError(
        f"cannot write to {folder} ({error.strerror or error}); "
        f"choose a writable folder: {option} DIR"
    )


@contextmanager
def locked(
    folder: Path, wait: bool = False, option: str = "--workspace", keep_file: bool = True
) -> Iterator[None]:
    """Lock an existing folder; if another run uses it, `wait` or raise a `StudyError`.

    The operating system releases the lock when the process ends for any reason, so a killed run
    leaves no stale lock. `option` is for the message. Without `keep_file`, the file of the lock is
    removed at the end.
    """
    lock = FileLock(folder / LOCK, blocking=wait)
    try:
        lock.acquire()
    except Timeout:
        raise StudyError(
            f"{folder} is in use by another run; wait for it, stop it, or name another folder: "
            f"{option} DIR"
        ) from None
    except OSError as error:
        if error.errno not in (errno.ENOLCK, errno.ENOTSUP):  # some network disks have no locks
            raise not_writable(folder, error, option) from None
    try:
        yield
    finally:
        if not keep_file:
            with suppress(OSError):  # Windows refuses it, but removes the file with the lock
                (folder / LOCK).unlink()
        lock.release()
