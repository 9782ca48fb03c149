"""From a pair, a folder of scenes or the name of a glacier to a folder with its velocity."""

import logging
import re
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr
from numba.core import event

import gdiv
from gdiv.base.errors import InputError, counted, redacted
from gdiv.base.escaping import key_of
from gdiv.base.files import read_text
from gdiv.base.parallel import connect, use_cluster
from gdiv.catalog import services_of
from gdiv.checks.other_map import OtherMap, fetch_mosaic, read_other_map
from gdiv.checks.stake_comparison import (
    COMPARED,
    FLAGGED,
    compare_with_surveys,
    score_stakes,
    state_bias,
)
from gdiv.checks.stake_files import STAKES, read_stake_table
from gdiv.checks.surveys import StakeError
from gdiv.figures.report_contents import Context
from gdiv.geo.grid import geobox_of, grid_crs, with_crs
from gdiv.geo.outlines import NOTE, find_companion
from gdiv.jobs.by_name import (
    GlacierPlan,
    describe_cube,
    load_planned,
    mask_planned,
    plan_glacier,
    provenance_of,
)
from gdiv.jobs.output_folder import Replaced, lock_folder
from gdiv.jobs.solving import (
    list_written,
    load_if_small,
    remove_checkpoints,
    save_velocity,
    solve_into,
    with_images,
    write_stack,
)
from gdiv.local.folder import Folder
from gdiv.local.folder_items import USES, format_statuses
from gdiv.local.folder_stack import open_folder
from gdiv.local.listing import LeftOut
from gdiv.maps.field import Field
from gdiv.maps.summaries import format_summary, summarise_pair
from gdiv.maps.uncertainty import format_value
from gdiv.stack.one_block import MIN_SIDE
from gdiv.stack.summary import format_stack

#: File with the verdict on each scene of an archive, and its columns.
SCENES = "scenes_used.csv"
COLUMNS = ["id", "date", "season_year", "orbit", "baseline", "clear", "verdict", "reason"]
#: Files beside the scenes that an option of the same name replaces.
OPTIONAL_FILES = (
    "outline.geojson",
    "stable.geojson",
    "unstable.geojson",
    "stakes.geojson",
    "dem.tif",
)
#: Use of those files beside the scenes that a study uses otherwise.
STACK_USES = {
    "outline": "read as the outline",
    "dem": "used to flag velocities that point uphill",
    "items": "used for the orbits of the scenes",
    "NOTE": "used for the credits in the report",
    **dict.fromkeys(("rock", "catalog"), "not used by this command"),
}


@dataclass(frozen=True)
class Options:
    """The options that the commands share; a pair has only the first six."""

    output: str
    overwrite: bool
    max_speed: float | None
    stable: str
    unstable: str
    margin: float | None
    stakes: str = ""
    dem: str = ""
    compare: str = ""
    compare_period: str = ""
    no_fill: bool = False
    cluster: str = ""

    def __post_init__(self) -> None:
        if self.max_speed is not None and not 0 < self.max_speed < np.inf:
            raise InputError(f"--max-speed must be above 0 m/yr, got {self.max_speed:g}")

    def read_other_map(self, cube: xr.Dataset) -> OtherMap | None:
        """Read the map to compare with, on the grid of a cube."""
        if not self.compare:
            return None
        grid = geobox_of(with_crs(cube[["glacier"]], cube.attrs["crs"]))
        return read_other_map(self.compare, Path(self.compare).name, self.compare_period, grid)


def measure_pair(
    reference: str,
    secondary: str,
    outline: str,
    dates: tuple[str, str] | None,
    bands: str,
    **shared: Any,
) -> None:
    """Compute the velocity between two images, with a map and a summary."""
    options = Options(**shared)
    folder = Path(options.output)
    with collecting_notes() as notes:
        images = gdiv.open_pair(
            reference,
            secondary,
            outline=outline or None,
            stable=options.stable or None,
            unstable=options.unstable or None,
            dates=dates,
            band=bands or None,
            margin=options.margin,
        )
        size = _state_size(images)
        if min(images.reference.shape) < MIN_SIDE:
            raise InputError(f"the images overlap by {size}; each side needs at least {MIN_SIDE}")
        with lock_folder(folder), show_progress() as report:
            print(f"solving {size}", flush=True)
            velocity = gdiv.velocity_from_pair(images, max_speed=options.max_speed)
            summary = summarise_pair(images, velocity) | {"notes": notes}
            report("writing files and maps")
            context = Context(image=images.reference.values)
            names = save_velocity(velocity, summary, context, Replaced(folder, options.overwrite))
    print(format_summary(summary), list_written(folder, names), sep="\n")


def measure_folder(
    folder: Path, outline: str, bands: str, years: Sequence[int] | None, **shared: Any
) -> None:
    """Compute the velocity from all scenes of a folder."""
    options = Options(**shared)
    with collecting_notes() as notes:
        listed = Folder(folder)
        cube = open_folder(
            listed,
            outline=outline or None,
            stable=options.stable or None,
            unstable=options.unstable or None,
            bands=bands,
            elevation=options.dem or None,
            margin=options.margin,
            years=years,
        )
        uses = _state_uses(listed.root, {"outline": outline, **shared})
        if text := format_statuses(listed.root, listed.statuses, uses):
            print(text)
        left_out = [
            (name, status.reason)
            for name, status in listed.statuses.items()
            if isinstance(status, LeftOut)
        ]
        stakes = find_stakes(options.stakes, listed.root, cube)
        name, other = folder.resolve().name, options.read_other_map(cube)
        credits = _read_credits(listed.root)
        context = Context(name, left_out=left_out, notes=notes, credits=credits, other_map=other)
        with lock_folder(Path(options.output)):
            _solve(cube, options, context, stakes, {})


def _read_credits(folder: Path) -> list[str]:
    """Read the paragraphs of the note beside the scenes."""
    if (file := find_companion(folder, NOTE)) is None:
        return []
    print(f"the report quotes {file}")
    return [paragraph.strip() for paragraph in re.split(r"\n\s*\n", read_text(file))]


def _state_uses(folder: Path, options: dict[str, Any]) -> dict[str, str]:
    """State the use of each file beside the scenes; an option takes the place of its file."""
    uses = USES | STACK_USES
    for name in OPTIONAL_FILES:
        option = Path(name).stem
        given, own = options[option], find_companion(folder, name)
        if given and own and Path(given).resolve() != own.resolve():
            uses[option] = f"left out, because --{option} names another file"
    return uses


def measure_glacier(
    glacier: str,
    years: Sequence[int] | None,
    season: Sequence[str] | None,
    source: str,
    max_scenes: int,
    quick: bool,
    plan: bool,
    **shared: Any,
) -> None:
    """Find a glacier and its scenes, and state the cost; unless that is only a `plan`, solve it."""
    options = Options(**shared)
    with collecting_notes() as notes:
        planned = plan_glacier(glacier, years, season, source, max_scenes, quick)
        if plan:
            return

        # Every file of the user is read before the download.
        masks = mask_planned(planned, options.stable, options.unstable, options.dem, options.margin)
        located = masks.assign_attrs(crs=grid_crs(planned.scenes.grid).to_wkt())
        stakes = find_stakes(options.stakes, None, located)
        other = options.read_other_map(located)

        output = options.output or key_of(planned.glacier.name) + "-preview" * quick
        with lock_folder(Path(output)):
            planned.require_disk(Path(output))
            cube = load_planned(planned, masks=masks)
            other = other or _fetch_itslive(planned)
            context = replace(describe_cube(cube), notes=notes, other_map=other)
            tables = {SCENES: planned.scenes.table[COLUMNS]}
            _solve(cube, replace(options, output=output), context, stakes, tables)


def _fetch_itslive(plan: GlacierPlan) -> OtherMap | None:
    glacier = plan.glacier
    identifiers = [glacier.identifier, *glacier.neighbours.get("rgi_id", [])]
    return fetch_mosaic(services_of("", plan.scenes.source).itslive, identifiers, plan.scenes.grid)


def _state_size(images: xr.Dataset) -> str:
    return f"{images.sizes['x']} x {images.sizes['y']} pixels"


def _solve(
    cube: xr.Dataset,
    options: Options,
    context: Context,
    stakes: tuple[Path, gpd.GeoDataFrame] | None,
    tables: dict[str, pd.DataFrame],
) -> None:
    """Solve a cube, write its files to the locked folder, and print its summary."""
    folder = Path(options.output)
    with use_cluster(options.cluster), show_progress() as report:
        print(f"solving {counted(cube.sizes['scene'], 'scene')} of {_state_size(cube)}", flush=True)
        connect()
        cube = load_if_small(cube)
        settings = {"fill": not options.no_fill, "max_speed": options.max_speed}
        solved = solve_into(folder, cube, provenance_of(cube), **settings)
        summary = solved.summary
        texts = [format_stack(summary)]
        if context.other_map:
            summary["comparison"] = context.other_map.state_difference(Field(solved.shown))
            texts.append(summary["comparison"])
        if stakes:
            path, surveys = stakes
            table = compare_with_surveys(solved.velocity, surveys)
            tables = tables | {TABLE: table}
            context = replace(context, stakes=table)
            summary["stakes"] = summarise_stakes(table, path)
            texts.append(format_stakes(summary["stakes"]))
        report("writing files and maps")
        replaced = Replaced(folder, options.overwrite)
        names = write_stack(solved, with_images(context, cube, solved), replaced, further=tables)
    remove_checkpoints(folder)
    print(*texts, list_written(folder, names), sep="\n")


#: File of the comparison. Under the name of the stakes, it could replace them or be read as them.
TABLE = "stakes_compared.csv"
#: Scores of `score_stakes` in the summary, and their units.
UNITS = {"misfit": "m/yr", "vector_misfit": "m/yr", "speed_bias": "fraction", "within": "number"}


def find_stakes(
    named: str, folder: Path | None, cube: xr.Dataset
) -> tuple[Path, gpd.GeoDataFrame] | None:
    """Read the file of stakes that the user has `named`, or else that in a folder of scenes.

    A fault in a named file is an error. One in the folder gives a note, since the stakes there may
    be those of another glacier.
    """
    path = Path(named) if named else folder and find_companion(folder, STAKES)
    if path is None:
        return None
    if not path.exists():
        raise StakeError(
            f"the stake file {path} does not exist; name a table or a vector file of points"
        )
    crs = cube.attrs["crs"]
    box = cube.glacier.rio.write_crs(crs).rio.transform_bounds(4326)
    try:
        return path, read_stake_table(path, box, crs)
    except StakeError as error:
        if named:
            raise
        warnings.warn(f"the stakes are not compared: {error}", stacklevel=2)
        return None


def summarise_stakes(table: pd.DataFrame, path: Path) -> dict[str, Any]:
    """Summarise a table of `compare_with_surveys`; the scores are of the status "compared"."""
    compared = table[table.status == COMPARED]
    return {
        "file": path.name,
        "surveys": len(table),
        "status": {str(name): int(count) for name, count in table.status.value_counts().items()},
        **_score(compared),
        "with_flagged": _score(table, with_flagged=True),
        "years": {str(year): _score(rows) for year, rows in compared.groupby("year")},
        "units": UNITS,
    }


def _score(table: pd.DataFrame, with_flagged: bool = False) -> dict[str, Any]:
    scores = score_stakes(table, with_flagged)
    finite = {name: scores[name] if np.isfinite(scores[name]) else None for name in UNITS}
    return {"compared": scores["compared"]} | finite


def format_stakes(summary: dict[str, Any]) -> str:
    """Format a summary from `summarise_stakes` as text."""
    others = [f"{count} {name}" for name, count in summary["status"].items() if name != COMPARED]
    counts = [f"{summary['compared']} of {counted(summary['surveys'], 'survey')} compared", *others]
    lines = [f"stakes of {summary['file']}: {', '.join(counts)}"]
    by_year = summary["years"]
    rows = by_year | {"all years": summary} if len(by_year) > 1 else by_year
    if FLAGGED in summary["status"]:
        rows = rows | {"with the flagged surveys": summary["with_flagged"]}
    for label, scores in rows.items():
        parts = [
            counted(scores["compared"], "survey"),
            f"mean absolute difference {format_value(scores['misfit'])} m/yr",
        ]
        if scores["vector_misfit"] is not None:
            parts.append(f"vector difference {format_value(scores['vector_misfit'])} m/yr")
        bias = "" if scores["speed_bias"] is None else f"; {state_bias(scores['speed_bias'])}"
        lines.append(f"  {label}: {', '.join(parts)}{bias}")
    return "\n".join(lines)


#: Longest silence, seconds.
SILENCE = 15.0
COMPILING = "compiling the solver for this computer; later runs skip this step"


class _Printer(logging.Handler, event.Listener):
    """Print gdiv's log messages, and Numba's first compilation, on standard error."""

    def __init__(self) -> None:
        super().__init__()
        self.start = self.last = time.monotonic()
        self.has_compiled = False

    def report(self, step: str) -> None:
        self.last = time.monotonic()
        print(f"{self.last - self.start:5.0f} s  {step}", file=sys.stderr, flush=True)

    def emit(self, record: logging.LogRecord) -> None:
        self.report(record.getMessage())

    def on_start(self, _: event.Event) -> None:
        """Report the first kernel that is not in Numba's cache."""
        if not self.has_compiled:
            self.has_compiled = True
            self.report(COMPILING)

    def on_end(self, _: event.Event) -> None:
        """Ignore the end of a compilation."""


@contextmanager
def show_progress() -> Iterator[Callable[[str], None]]:
    """Print the steps of the work inside the block; yield a function that prints a further one."""
    printer = _Printer()
    finished = threading.Event()

    def break_silence() -> None:
        while not finished.wait(SILENCE / 10):
            if time.monotonic() - printer.last > SILENCE:
                printer.report("still working")

    logger = logging.getLogger("gdiv")
    level = logger.level
    logger.setLevel(logging.INFO)
    logger.addHandler(printer)
    threading.Thread(target=break_silence, daemon=True).start()
    try:
        with event.install_listener("numba:compile", printer):
            yield printer.report
    finally:
        finished.set()
        logger.removeHandler(printer)
        logger.setLevel(level)


@contextmanager
def collecting_notes() -> Iterator[list[str]]:
    """Show each distinct `UserWarning` once, when it is issued; yield the list of their texts."""
    notes: list[str] = []
    show = warnings.showwarning

    def collect(message: Warning | str, category: type[Warning], *place: Any) -> None:
        # Libraries derive their own categories, whose texts are no notes on the result.
        if category is UserWarning or category.__module__.startswith("gdiv"):
            text = redacted(" ".join(str(message).split()))
            if text in notes:
                return
            notes.append(text)
        show(message, category, *place)

    with warnings.catch_warnings():
        # Python would show a warning only for the first of several commands in one process.
        warnings.filterwarnings("always", category=UserWarning, append=True)
        warnings.showwarning = collect  # type: ignore[assignment]
        yield notes
