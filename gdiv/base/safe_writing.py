"""Write files so that no failure and no mistaken name destroys an earlier one.

`write_results` writes every result, and `write_result` is its form for one file. They refuse a file
of another origin, and keep a file of gdiv that has been edited. Caches, whose names no user
chooses, need only `replacing`.
"""

import errno
import io
import itertools
import json
import os
import re
import shutil
import tempfile
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from gdiv.base.errors import ForeignFileError, InputError, StudyError, not_writable
from gdiv.base.files import ZARR_ROOT, Location, list_files
from gdiv.base.hashes import Measure, measure
from gdiv.base.ownership import is_as_written, is_link, is_unchanged, list_added, note_written

if TYPE_CHECKING:
    from geopandas import GeoDataFrame

#: Content of a file, or a function that writes a file or a store to the path that it is given.
type Content = bytes | str | Callable[[Path], object]
#: Test of an existing file or store: True if gdiv made it, whether or not it was edited since.
type IsOwn = Callable[[Path], bool]
#: Bytes at the beginning of a file within which its mark stands.
HEAD = 65_536
#: Seconds between the attempts to rename a file.
RENAME_PAUSES = (0.01, 0.05, 0.2, 1.0)
#: What `temporary_name` adds to a name, with a place for its state.
PART = r"\.\d+-\d+\.({})"
#: Ending of the lock beside a single result that is being written.
WRITING = ".gdiv-lock"
#: File that is locked while a command works in a folder.
LOCK = "run.lock"
#: Folder that keeps the files that gdiv has replaced.
REPLACED = "replaced"
#: Formats that gdiv writes under a name of the user's choice, by their endings.
FORMATS = {".html": "HTML", ".htm": "HTML", ".nc": "netCDF", ".nc4": "netCDF", ".zarr": "Zarr"}
#: Endings of pictures, documents, tables and shapes, which such a file must not have.
OTHER_ENDINGS = re.compile(
    r"\.(png|jpe?g|gif|svg|webp|eps|tiff?|pdf|docx|pptx|md|ipynb|csv|xlsx|(geo)?json|gpkg|shp|zip)"
)
#: Errors of a full disk, of a quota, and of a limit on the size of files.
NO_SPACE = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
#: Bytes with which a disk is tested after a failed write.
PROBE_BYTES = 2**20


def write_results(
    folder: Path, contents: Mapping[str, Content], is_own: IsOwn, outdated: Iterable[str] = ()
) -> list[Path]:
    """Write files that belong together, all or none, and return their paths.

    `outdated` names the files of an earlier result that must not stay beside the new ones.
    """
    paths = [folder / name for name in contents]
    stale = [folder / name for name in outdated if name not in contents]

    # 1. Refuse to replace what gdiv did not make.
    for path in paths:
        require_replaceable(path, is_own)
    stale = [path for path in stale if path.exists() and is_own(path)]
    is_noted = is_own is not is_kept_elsewhere  # a folder of results has its own record

    finished = {path: temporary_name(path) for path in paths}
    with ExitStack() as cleanup:
        if is_noted and paths:  # a folder of results has its own lock too
            cleanup.enter_context(_sole_writer(paths))
        for partial in finished.values():
            cleanup.callback(remove, partial)

        # 2. Finish every new file beside its place. The earlier ones can be read meanwhile.
        for partial, content in zip(finished.values(), contents.values(), strict=True):
            _write_content(partial, content)
        measures = {path: measure(finished[path], is_thorough=True) for path in paths if is_noted}

        # 3. Only then move the earlier files aside. Those that may have been edited are kept.
        place = folder / name_place(folder)
        earlier = (*paths, *stale) if is_noted else ()
        edited = [path for path in earlier if _may_be_edited(path, measures.get(path, []))]
        _swap_together(finished, stale, {path: place / path.relative_to(folder) for path in edited})

    for path, measured in measures.items():
        note_written(path, measured)
    if edited:
        print(f"earlier files that you may have edited are kept in {place}")
    return paths


@contextmanager
def _sole_writer(paths: list[Path]) -> Iterator[None]:
    """Wait for other writers of some files, and remove the temporary files of a killed one."""
    lock = paths[0].with_name(f"{paths[0].name}{WRITING}")
    was_killed = lock.exists()
    lock.parent.mkdir(parents=True, exist_ok=True)
    with _holding(lock, is_patient=True) as is_locked:
        for path in paths if was_killed and is_locked else []:
            remove_parts(path.parent, [path.name], "part")
        yield
        for path in paths if was_killed and is_locked else []:  # only now are they replaced
            remove_parts(path.parent, [path.name], "old")


def _write_content(path: Path, content: Content) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    remove(path)
    if isinstance(content, str):
        path.write_text(content, encoding="utf-8", errors="replace")
    elif isinstance(content, bytes):
        path.write_bytes(content)
    else:
        try:
            content(path)
        except OSError as error:
            if error.errno not in NO_SPACE:
                _require_space(path)
            raise


def _require_space(failed: Path) -> None:
    """Raise the system's error if a file cannot grow; HDF5 reports other causes for a full disk."""
    try:
        with failed.open("ab") as file:
            file.write(os.urandom(PROBE_BYTES))  # some disks compress zeros
    except OSError as error:
        if error.errno in NO_SPACE:
            raise OSError(error.errno, error.strerror, str(failed.parent)) from None


def _may_be_edited(path: Path, new: Measure) -> bool:
    """Check whether replacing a file by one with the `new` measure could lose an edit."""
    if not path.exists() or _is_empty(path):
        return False
    return not (is_as_written(path) or is_unchanged(path, new, is_thorough=True))


def _is_empty(path: Path) -> bool:
    return not any(path.iterdir()) if path.is_dir() else not path.stat().st_size


def name_place(folder: Path) -> str:
    """Name a new subfolder for the replaced files of a folder, after the present time."""
    now = f"{datetime.now().astimezone():%Y-%m-%d_%H%M%S}"
    return f"{REPLACED}/{free_name(folder / REPLACED / now).name}"


def write_result(path: str | Path, content: Content, is_own: IsOwn) -> Path:
    """Write one file or store with `write_results`; a link stays, and its target is written."""
    path = Path(path)
    require_replaceable(path, is_own)
    target = path.resolve()
    write_results(target.parent, {target.name: content}, is_own)
    return path


def require_ending(path: str | Path, ending: str) -> None:
    """Refuse a path whose ending is that of another format than the one that is written."""
    own, given = FORMATS[ending], Path(path).suffix.lower()
    if FORMATS.get(given, own) != own or OTHER_ENDINGS.fullmatch(given):
        raise InputError(
            f"{path} has the ending of another format, but this result can only be saved as {own}; "
            f"name it {Path(path).with_suffix(ending).name}"
        )


def require_replaceable(path: Path, is_own: IsOwn) -> None:
    """Raise a `ForeignFileError` unless a path is free, empty or gdiv's; long work checks first."""
    if not path.exists():
        return
    is_device = not (path.is_dir() or path.is_file())
    if is_device or not (_is_empty(path) or is_own(path)):
        raise ForeignFileError(
            f"{path} exists and is not a gdiv result of this kind; choose another name, or move "
            "it away"
        )


def has_mark(pattern: bytes) -> IsOwn:
    """Make the test for files whose first bytes contain a regular expression."""

    def is_marked(path: Path) -> bool:
        if not path.is_file():
            return False
        with path.open("rb") as file:
            return re.search(pattern, file.read(HEAD)) is not None

    return is_marked


def is_kept_elsewhere(_: Path) -> bool:
    """Admit any file, in a folder whose owner has first kept a copy in ``replaced``."""
    return True


def temporary_name(path: Path, state: str = "part") -> Path:
    """Name a file beside `path`, for this thread alone; drivers choose a format by its suffix."""
    owner = f"{os.getpid()}-{threading.get_ident()}"
    return path.with_name(f"{path.stem}.{owner}.{state}{path.suffix}")


def _swap_together(
    finished: Mapping[Path, Path], stale: list[Path], kept: Mapping[Path, Path]
) -> None:
    """Give finished files their names; after a failure, every earlier file has its name again.

    `kept` has the new paths of those earlier files that are not removed.
    """
    if len(finished) == 1 and not stale and not kept:  # its name is never free, even after a kill
        ((path, partial),) = finished.items()
        swap(partial, path)
        return
    earlier = [path for path in (*finished, *stale) if os.path.lexists(path)]
    with ExitStack() as undo:
        for path in earlier:
            aside = kept.get(path, temporary_name(path, "old"))
            aside.parent.mkdir(parents=True, exist_ok=True)
            rename(path, aside)
            undo.callback(rename, aside, path)
        for path, partial in finished.items():
            rename(partial, path)
            undo.callback(remove, path)
        undo.pop_all()
    for path in earlier:
        remove(temporary_name(path, "old"))


@contextmanager
def replacing(path: Path) -> Iterator[Path]:
    """Yield a temporary path, whose file or folder replaces `path` unless the block raises."""
    partial = temporary_name(Path(path))
    remove(partial)
    try:
        yield partial
        swap(partial, Path(path))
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
        for pause in RENAME_PAUSES:  # Windows refuses while a virus scanner has the file open
            with suppress(PermissionError):
                source.replace(target)
                return
            time.sleep(pause)
        source.replace(target)
    except OSError as error:
        # OverlayFS, the file system of containers, refuses that for every folder of the image.
        if error.errno != errno.EXDEV or source.is_symlink() or not source.is_dir():
            raise
        _move_by_copying(source, target)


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


def remove_parts(folder: Path, names: Collection[str], states: str = "part|old") -> None:
    """Remove what a killed `replacing` has left of some files, which must be locked."""
    # `temporary_name` keeps the suffix, so other formats of the same stem are spared.
    mark = f"({PART.format(states)})+"
    forms = [f"{re.escape(name.stem)}{mark}{re.escape(name.suffix)}" for name in map(Path, names)]
    forms += [f"{re.escape(name)}{mark}" for name in names]
    pattern = re.compile(rf"({'|'.join(forms)})([.-].*)?")  # drivers append suffixes of their own
    for path in list(folder.glob("*")) if names else []:
        if pattern.fullmatch(path.name):
            remove_own(path)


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


def remove_own(path: Location) -> None:
    """Remove a file or store of gdiv, but leave a link and the files that were added to a store."""
    if is_link(path):
        return
    added = set(list_added(path))
    if not added:
        remove(path)
        return
    own = list_files(path).keys() - added
    for name in sorted(own, key=lambda name: name != ZARR_ROOT):  # without it, no store opens
        (path / name).unlink()
    if isinstance(path, Path):
        remove_empty_folders(path)


def remove_other_versions(current: Path) -> None:
    """Remove all that lies beside the `current` version of a cached file or folder."""
    for other in current.parent.glob("*"):
        if not other.name.startswith(current.stem):  # another process may be writing this version
            with suppress(OSError):  # Windows keeps a file that is open
                remove(other)


def remove_scratch(store: Path) -> None:
    """Remove a temporary store with its unfinished copies, and then its folder if that is empty."""
    remove_parts(store.parent, [store.name])
    remove_own(store)
    remove_empty_folders(store.parent)


def remove_empty_folders(root: Path) -> None:
    """Remove the folders below `root` that hold no file, and then `root` if it is empty."""
    for path in sorted([root, *root.rglob("*")], reverse=True):
        with suppress(OSError):  # it is a file, or has one
            path.rmdir()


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


def encode_shapes(shapes: "GeoDataFrame", driver: str, layer: str) -> bytes:
    """Make the content of a vector file in memory; GDAL does not report every failed write."""
    content = io.BytesIO()
    shapes.to_file(content, driver=driver, layer=layer)
    return content.getvalue()


def write_shapes(shapes: "GeoDataFrame", path: Path, driver: str) -> None:
    """Write a vector file completely or not at all; its layer is named after it."""
    with replacing(path) as unfinished:
        unfinished.write_bytes(encode_shapes(shapes, driver, path.stem))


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


@contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Lock an existing folder; if another run uses it, raise a `StudyError`.

    The operating system releases the lock when the process ends for any reason, so a killed run
    leaves no stale lock.
    """
    from filelock import Timeout  # slow to import

    with ExitStack() as held:
        try:
            held.enter_context(_holding(folder / LOCK, is_patient=False))
        except Timeout:
            raise StudyError(
                f"{folder} is in use by another run; wait for it, stop it, or name another folder: "
                "-o DIR"
            ) from None
        except ForeignFileError:
            raise
        except OSError as error:
            raise not_writable(folder, error) from None
        yield


@contextmanager
def _holding(path: Path, is_patient: bool) -> Iterator[bool]:
    """Lock a file that exists only meanwhile; yield False on a network disk that has no locks."""
    from filelock import FileLock

    lock = FileLock(path, blocking=is_patient)
    with suppress(FileNotFoundError):  # another run has just ended
        require_replaceable(path, is_own=lambda _: False)  # a lock is an empty file
    try:
        lock.acquire()
    except OSError as error:
        if error.errno not in (errno.ENOLCK, errno.ENOTSUP):
            raise
    try:
        yield lock.is_locked
    finally:
        with suppress(OSError):  # Windows refuses it, but removes the file with the lock
            path.unlink()
        lock.release()
