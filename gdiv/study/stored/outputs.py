"""The output folder of a pair, a stack or a region: its lock, its record and its products.

A command holds the folder while it works. Before it writes, it sets earlier results aside and marks
the record as unfinished. Each file gets its name only when it is complete, and the record is
finished last. A folder with files of two commands therefore never passes `check_outputs`.
"""

import json
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias

import pandas as pd
import xarray as xr
from dask.base import tokenize

from gdiv.base.errors import StudyError, listed
from gdiv.base.escaping import escape_file_name, write_csv
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.safe_writing import (
    locked,
    remove,
    remove_parts,
    replacing,
    write_json,
    write_results,
)
from gdiv.figures.report_contents import (
    COMPANIONS,
    MAP as MAP,
    REPORT as REPORT,
    Context as Context,
)
from gdiv.maps.export import PRODUCT_FILES, write_product, write_zarr
from gdiv.maps.targets import TARGETS
from gdiv.maps.ticoi import years_as_cube
from gdiv.maps.years import is_stack
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.results import describe_damage, find_damage, measure_size
from gdiv.study.stored.run_record import UNFINISHED, read_sealed, write_sealed
from gdiv.study.stored.writing import MARK

if TYPE_CHECKING:
    from gdiv.maps.tiled import StoredMap

#: File of the record. It is not that of a run, because ``gdiv clean`` removes the folder of a run.
CHECKSUMS = "checksums.json"
#: Option of the commands that names their output folder.
OPTION = "-o"
#: The year in the default name of an export.
DATED = re.compile(r"-\d{4}")
#: Store with the years of a stack in the form that TICOI loads.
YEARS = "years.zarr"
#: Bytes of a netCDF file within which its attributes stand.
HEAD = 65_536
#: Function that writes a file to the path that it is given.
Writer: TypeAlias = Callable[[Path], object]


@contextmanager
def holding(folder: Path) -> Iterator[None]:
    """Create an output folder and lock it; a second command there raises a `StudyError`."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise _not_written(folder, error) from None
    with locked(folder, option=OPTION, keep_file=False):
        yield


def save_velocity(
    velocity: xr.Dataset,
    summary: dict[str, Any],
    context: Context,
    replaced: Replaced,
    identifier: str = "",
    further: Mapping[str, Writer | pd.DataFrame] | None = None,
    stored: "StoredMap | None" = None,
) -> list[str]:
    """Write a product with its summary and its maps; `further` may have tables for CSV files."""
    from gdiv.figures.style import as_png  # loads Matplotlib

    def drawing(plot: Callable[..., Any]) -> Writer:
        return lambda path: path.write_bytes(as_png(plot(image=context.image), velocity))

    marks = _marks(velocity)
    summary = summary | marks | {FORMAT_KEY: str(FORMAT)}
    writers: dict[str, Writer] = {"summary.json": partial(write_json, content=summary)}
    content: list[object] = [summary]
    for name, each in (further or {}).items():
        if isinstance(each, pd.DataFrame):
            content.append(each.to_csv())
            each = partial(write_csv, each.assign(**marks))
        writers[name] = each
    writers["errors.png"] = drawing(velocity.gdiv.plot)
    if not is_stack(velocity):  # a stack shares its map with its report
        writers[MAP] = drawing(velocity.gdiv.plot_map)
    if not identifier:
        dates = (velocity.attrs[name][:10] for name in ("date_start", "date_end"))
        identifier = escape_file_name(" ".join([velocity.attrs["matcher"], *dates]))
    return save_product(velocity, identifier, replaced, writers, content, context, stored)


def _marks(velocity: xr.Dataset) -> dict[str, Any]:
    return {MARK: velocity.attrs[MARK]} if MARK in velocity.attrs else {}


def list_written(folder: Path, names: Sequence[str]) -> str:
    """Tell the user which files were written, and which to open first."""
    first = folder / (REPORT if REPORT in names else MAP)
    return f"\nwrote to {folder}: {', '.join(names)}\nstart with: {first}"


def save_product(
    velocity: xr.Dataset,
    identifier: str,
    replaced: Replaced,
    further: Mapping[str, Writer],
    content: object = None,
    context: Context | None = None,
    stored: "StoredMap | None" = None,
) -> list[str]:
    """Write a velocity and `further` files to ``replaced.folder``, and return their names.

    The caller holds the lock. `identifier` is that of the STAC item. `content` is the data, as for
    JSON, that the further files show in addition to the velocity. A stack also gets its report,
    which states the `context`, its pictures and its years. If the velocity is `stored`, the data
    come from there, and `velocity` is a thinned copy for the pictures.
    """
    folder = replaced.folder
    folder.mkdir(exist_ok=True)
    token = tokenize(velocity, json.dumps(content, sort_keys=True))
    if stored:
        token = tokenize(token, measure_size(stored.path))
    of_stack = [YEARS, *COMPANIONS] if is_stack(velocity) else []
    with recording_outputs(
        replaced, [*PRODUCT_FILES, *further, *of_stack], token, **_marks(velocity)
    ):
        whole, store = (stored.dataset, stored.path) if stored else (velocity, None)
        paths = write_product(whole, folder, identifier, stored=store)
        for name, write in further.items():
            with replacing(folder / name) as unfinished:
                write(unfinished)
        if of_stack:
            from gdiv.figures.report import companion_files  # loads Matplotlib

            if stored:
                stored.write_changed(years_as_cube, folder / YEARS)
            else:
                write_zarr(years_as_cube(velocity), folder / YEARS)
            write_results(folder, companion_files(velocity, context or Context()), lambda _: True)
    return [*(path.name for path in paths), *further, *_present(folder, of_stack)]


@contextmanager
def recording_outputs(
    replaced: Replaced, names: Sequence[str], content: str, **marks: str
) -> Iterator[None]:
    """Set aside the files `names` that a block may replace, and record the new ones.

    `content` is a hash of what they show. Undamaged files with the same content are not kept.
    """
    folder = replaced.folder
    past = read_sealed(folder / CHECKSUMS)
    recorded = past.get("measures", {})
    is_repeated = past.get("content") == content
    damage = find_damage(folder, recorded) if is_repeated else recorded
    intact = {name: measure for name, measure in recorded.items() if name not in damage}
    earlier = [name for name in dict.fromkeys([*names, *recorded]) if name not in intact]
    is_kept = False
    try:
        remove_parts(folder, [*names, *earlier, CHECKSUMS])
        is_kept = replaced.set_aside(earlier)
        if recorded and not is_repeated:
            _retire_exports(replaced)
        if is_kept and recorded and not is_repeated:  # so that the kept results can be checked
            kept = {"content": past.get("content"), "measures": recorded}
            write_sealed(replaced.place / CHECKSUMS, kept)
        write_sealed(folder / CHECKSUMS, {"content": content, "measures": intact, UNFINISHED: True})
        yield
        measures = {name: measure_size(folder / name) for name in _present(folder, names)}
        write_sealed(folder / CHECKSUMS, {"content": content, "measures": measures, **marks})
        if is_kept and is_repeated:
            _remove_copies(replaced.place, measures)
    except OSError as error:
        raise _not_written(folder, error) from None
    finally:
        if is_kept and replaced.place.exists():
            print(f"earlier results are kept in {replaced.place}")


def _retire_exports(replaced: Replaced) -> None:
    """Name the exports of the earlier result, and move those with a default name along with it.

    A file of another name may be the user's own, which has inherited gdiv's mark.
    """
    names = [path.name for path in sorted(replaced.folder.iterdir()) if _is_export(path)]
    own = [name for name in names if DATED.sub("", name) in TARGETS.values()]
    if own and not replaced.overwrite:
        replaced.set_aside(own)
    if names:
        print(f"exports of the earlier result: {listed(names)}; renew them with gdiv export")


def _is_export(path: Path) -> bool:
    """Recognise a folder for QGIS, or gdiv's mark in the head of a netCDF file."""
    if path.is_dir():
        return (path / "v.qml").exists()
    if path.suffix != ".nc" or not path.is_file():
        return False
    with path.open("rb") as file:
        return b"gdiv " in file.read(HEAD)


def _present(folder: Path, names: Iterable[str]) -> list[str]:
    return [name for name in names if (folder / name).exists()]


def _remove_copies(place: Path, measures: dict[str, list[Any]]) -> None:
    """Remove the kept files of an interrupted command that equal those of its repetition."""
    for name in _present(place, measures):
        if not describe_damage(place / name, measures[name]):
            remove(place / name)
    with suppress(OSError):  # unless other results are kept there
        os.removedirs(place)


def _not_written(folder: Path, error: OSError) -> StudyError:
    is_held = isinstance(error, PermissionError) and error.filename2  # a refused renaming
    fix = (
        "close the programs that have its files open"
        if is_held
        else "if the disk is full, free some space"
    )
    return StudyError(
        f"cannot write to {folder} ({error.strerror or error}); {fix} and repeat the command, "
        f"or else name another folder: {OPTION} DIR"
    )


def mark_unfinished(folder: Path) -> None:
    """Mark the record of a folder until `recording_outputs` has written all its files."""
    record = read_sealed(folder / CHECKSUMS)
    write_sealed(folder / CHECKSUMS, {"measures": {}, **record, UNFINISHED: True})


def is_unfinished(folder: Path) -> bool:
    """Check whether a command has begun to write a folder, and has not ended."""
    return bool(read_sealed(folder / CHECKSUMS).get(UNFINISHED))


def check_outputs(folder: Path) -> dict[str, str]:
    """Fault of each file that `recording_outputs` has recorded; empty if it has none."""
    if not (folder / CHECKSUMS).exists():
        return {}
    measures = read_sealed(folder / CHECKSUMS).get("measures")
    if measures is None:
        return {CHECKSUMS: "its content has changed"}
    return dict.fromkeys(measures, "") | find_damage(folder, measures)
