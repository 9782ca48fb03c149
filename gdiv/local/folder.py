"""Turn a folder of scenes into the table of files of `gdiv.scenes.load`.

Files of one time are copies, tiles or rivals. Copies are dropped and tiles are joined. Rivals show
different things, so the user must choose.
"""

import re
import warnings
from collections.abc import Hashable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import date
from itertools import combinations
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from gdiv.archives.sources import read_collection
from gdiv.archives.stac_items import Properties, dictionary
from gdiv.base.errors import InputError, check_limit, counted, short_message
from gdiv.geo.grid import SIMILAR, metric_grid
from gdiv.geo.outlines import SCENE_LIST
from gdiv.geo.rasters import (
    DamageError,
    Layer,
    NoSceneError,
    list_layers,
    open_raster,
    reporting_damage,
)
from gdiv.geo.sensors import mask_kind, orbit_in_name, parse_baseline
from gdiv.local.listing import (
    BY_NUMBER,
    CHOOSE_BAND,
    GUESSED,
    MASK,
    ONLY,
    OTHER_FILE,
    SUFFIXES,
    Choice,
    LeftOut,
    Listed,
    Row,
    add_frames,
    choose_layers,
    choose_time,
    classify_files,
    describe_lack,
    find_mask,
    group_by,
    list_damaged,
    make_row,
    match_scene_list,
    narrow_to_band,
    rank_form,
    scene_key,
)
from gdiv.scenes.load import FILL_VALUES, hide_voids

#: Statuses of an image and of a classification until there is a better reason.
OTHER_BAND = "left out: not the band that is matched for its date (see --bands)"
UNUSED_MASK = "left out: a cloud mask that belongs to no scene, or to a scene that already has one"

#: Number of faults that are listed at once.
MAX_FAULTS = 20
#: Tile of Sentinel-2 or HLS, or path and row of Landsat, in a name.
TILE = re.compile(r"(?<![a-z0-9])(t?\d\d[c-x][a-z]{2}|\d{6})(?![a-z0-9])", re.I)
#: Part of an image that only one of two tiles shows; bands differ by a seam of a few pixels. It is
#: measured on an image with this side.
DIFFERENT, FOOTPRINT = 0.1, 64


@dataclass
class BandSearch:
    """The outcome of looking for one band in a folder."""

    rows: list[Row] = field(default_factory=list)
    #: Reasons why files are not used, by their names.
    statuses: dict[str, str] = field(default_factory=dict)
    #: Problems that the user must solve first, each with its remedy.
    faults: list[str] = field(default_factory=list)
    #: Days on which no file has the band.
    days_without: set[date] = field(default_factory=set)


class Folder:
    """The files of a folder, of an archive or of one netCDF file; each header is read once.

    `statuses` gives the reason for each file that is not used as a scene.
    """

    def __init__(self, source: Path, needs_dates: bool = True) -> None:
        if not source.exists():
            raise InputError(f"the folder {source} does not exist")
        self.source = source
        self.root = source.parent if source.is_file() or source.suffix == ".zarr" else source
        self._needs_dates = needs_dates
        files = classify_files(source)
        self._images = [path for path, status in files.items() if not status]
        self._masks = [path for path, status in files.items() if status == MASK]
        self._listed, self._missing = match_scene_list(self.root, list(files))
        self._stated = _read_stated(self.root)
        self._headers: dict[Path, list[Layer]] = {}
        self.statuses = {self._name(path): status or OTHER_BAND for path, status in files.items()}

    def search(self, band: str = "") -> BandSearch:
        """Look for one band, by default the near infrared; `use` then accepts the outcome."""
        search = BandSearch()

        # 1. Find the band in each file, and its time.
        paths = narrow_to_band(self._images, self.root, band)
        check_limit("scenes", len(paths), str(self.root))
        has_geotiffs = any(path.suffix.lower() in SUFFIXES for path in paths)
        rows: list[Row] = []
        lacking: dict[str, str] = {}
        for path in paths:
            with self._noting_faults(path, search):
                layers = self._read_header(path)
                choices = choose_layers(layers, band, self._name(path), self.root.name)
                if has_geotiffs and layers[0].is_variable:  # it may hold anything, such as weather
                    choices = [choice for choice in choices if choice.rank < BY_NUMBER]
                rows += [self._make_row(path, each, len(choices) == 1) for each in choices]
                if not choices:
                    lacking[self._name(path)] = describe_lack(layers, band)
                    search.days_without |= self._find_days(path)
            check_limit("scenes", len(rows), str(self.root))

        # 2. At each time, keep the files whose name of the band fits best, each in one form.
        rivals = []
        for own in group_by(rows, lambda row: row["time"]):
            best = min(row["rank"] for row in own)
            placed = [row for row in own if row["rank"] == best and self._place(row, search)]
            tiles = _without_copies(placed, search.statuses)
            rivals += _find_rivals(tiles)
            search.rows += tiles
        search.days_without -= {row["time"].date() for row in rows if row["time"]}

        # 3. List what keeps these files from being one series of scenes.
        search.statuses |= {name: LeftOut(f"it {lack}") for name, lack in lacking.items()}
        search.faults += _describe_rivals(rivals) + _describe_guesses(search.rows)
        search.faults += [
            f"{SCENE_LIST} names the file {cell}, which does not exist" for cell in self._missing
        ]
        if not rows:
            search.faults += [f"{name} {lack}; {CHOOSE_BAND}" for name, lack in lacking.items()]
        return search

    def use(self, search: BandSearch) -> pd.DataFrame:
        """Make the table of a search, oldest first, or raise one InputError with all its faults."""
        for name, status in search.statuses.items():
            if self.statuses.get(name) == OTHER_BAND:
                self.statuses[name] = status
        if search.faults:
            faults = [*search.faults, *self.damage.values()]
            problems = counted(len(faults), "problem")
            raise InputError(f"{problems} in {self.source}:{_indent(faults)}")
        if not search.rows:
            others = [
                f"{name}: {status}"
                for name, status in self.statuses.items()
                if status != OTHER_FILE
            ]
            raise InputError(
                f"{self.source} contains no GeoTIFF or JPEG 2000 (*.tif, *.tiff, *.jp2) or other "
                f"image that can be matched{_indent(others)}"
            )
        for row in search.rows:
            self.statuses.pop(row["file"], None)
        add_frames(search.rows)
        return pd.DataFrame(search.rows).sort_values(["time", "id"], ignore_index=True)

    def add_classes(self, images: pd.DataFrame) -> pd.DataFrame:
        """Add the column ``classes``, with the row of each image's classification or None.

        A scene with a damaged classification is left out, since it would pass with all its clouds.
        """
        masks: dict[str, list[Path]] = {}
        for path in self._masks:
            if path.suffix.lower() in SUFFIXES and mask_kind(path.name):
                masks.setdefault(scene_key(path), []).append(path)
                self.statuses[self._name(path)] = UNUSED_MASK
        # A file may hold the classification of each of its times.
        within = {
            (name, layer.time): layer
            for name in set(images.file)
            for layer in self._headers[self.root / name]
            if mask_kind(layer.description)
        }

        classes: dict[Hashable, Row | None] = {}
        for number, image in images.to_dict("index").items():
            name = image["file"]
            layer = within.get((name, image["layer"].time))
            if mask := find_mask(self.root / name, masks):
                name = self._name(mask)
                self.statuses[name] = "used as the cloud mask of its scene"
                try:
                    layer = self._read_header(mask)[0]._replace(description=mask.name)
                except DamageError as error:
                    self.note_damage(name, error)
                    continue
            classes[number] = image | self._describe_classes(layer, name) if layer else None
        return images.loc[list(classes)].assign(classes=list(classes.values()))

    @property
    def damage(self) -> dict[str, str]:
        """Description of each damaged file that has been found, by its name."""
        damaged = list_damaged(self.statuses)
        return {name: f"{name} {status.damage}" for name, status in damaged.items()}

    def note_damage(self, name: str, error: DamageError) -> None:
        """Record that a file is left out because it cannot be read."""
        self.statuses[name] = _status_of(name, error)

    def report_damage(self, images: pd.DataFrame) -> None:
        """Warn of the damaged files; raise an InputError if the remaining images show no motion."""
        damage = list(self.damage.values())
        if damage and self._needs_dates and images.time.nunique() < 2:
            raise InputError(
                f"fewer than two dates remain in {self.root} after skipping its damaged files; "
                f"download them again:{_indent(damage)}"
            )
        if damage:
            count = counted(len(damage), "damaged file")
            warnings.warn(
                f"left out {count}, to be downloaded again:{_indent(damage)}", stacklevel=3
            )

    def _name(self, path: Path | str) -> str:
        """Name a file by its path below the folder."""
        return Path(path).relative_to(self.root).as_posix()

    def _read_header(self, path: Path) -> list[Layer]:
        if path not in self._headers:
            self._headers[path] = list_layers(str(path), self._name(path))
        return self._headers[path]

    @contextmanager
    def _noting_faults(self, path: Path, search: BandSearch) -> Iterator[None]:
        """Turn an error into the status of a file; that of a plain GeoTIFF is a fault too."""
        name = self._name(path)
        try:
            with reporting_damage(name):
                yield
        except NoSceneError as reason:
            search.statuses[name] = str(reason)
        except InputError as error:
            search.statuses[name] = _status_of(name, error)
            # Archives and other formats often hold something else than scenes.
            if not (rank_form(path) or isinstance(error, DamageError)):
                search.faults.append(str(error))

    def _find_time(self, path: Path, stated: pd.Timestamp | None) -> pd.Timestamp | None:
        listed = self._listed.get(path, Listed())
        try:
            return choose_time(listed.time, stated, path, self.root)
        except InputError:
            if self._needs_dates:
                raise
            return None

    def _find_days(self, path: Path) -> set[date]:
        with suppress(InputError):
            times = {self._find_time(path, layer.time) for layer in self._headers[path]}
            return {time.date() for time in times if time}
        return set()

    def _make_row(self, path: Path, choice: Choice, is_single: bool) -> Row:
        """Describe a layer; ``scenes.csv`` overrides the time of a file that has only one."""
        layer, name = choice.layer, self._name(path)
        time = self._find_time(path, layer.time) if is_single else layer.time
        if time is None and self._needs_dates:
            raise InputError(
                f"{name} has no date in its name; rename it, for example to scene_20200731.tif, or "
                f"write a {SCENE_LIST} with the columns file and date; if it is not a scene, move "
                f"it away"
            )
        listed, stated = self._listed.get(path, Listed()), self._stated.get(path, Properties())
        product = f"{self.root.name}/{name}"
        orbit = listed.orbit or orbit_in_name(name) or layer.orbit or stated.orbit
        baseline = parse_baseline(f"_{product}")
        return make_row(choice, self._name(layer.link)) | {
            "file": name,
            "layer": layer,
            "form": rank_form(path),
            "time": time,
            "orbit": int(orbit or orbit_in_name(product, time)),
            "baseline": parse_baseline(stated.baseline) if np.isnan(baseline) else baseline,
        }

    def _describe_classes(self, layer: Layer, name: str) -> Row:
        """Make the columns in which a classification differs from its image."""
        if layer.grid.crs is None:
            raise InputError(f"{name} {layer.fault}")
        position = {"link": layer.link, "number": layer.number, "grid": layer.grid}
        names = {"id": self._name(layer.link), "file": name, "band": mask_kind(layer.description)}
        return position | names | {"layer": layer, "nodata": np.nan, "scale": 1.0, "offset": 0.0}

    def _place(self, row: Row, search: BandSearch) -> bool:
        """Add the grid on which a layer would be matched; False if it cannot be matched."""
        with self._noting_faults(self.root / row["file"], search):
            if row["fault"]:
                raise InputError(f"{row['file']} {row['fault']}")
            row["metric"] = metric_grid(row["grid"], row["file"])
            row["resolution"] = float(row["metric"].affine.a)
        return "metric" in row


def _describe_guesses(rows: list[Row]) -> list[str]:
    if all(row["rank"] >= ONLY for row in rows):
        return []
    return [
        f"{row['id']} has no band described as near infrared, unlike the other files; choose one "
        "band for all files with --bands NUMBER, or skip this file with --bands nir"
        for row in rows
        if row["rank"] == GUESSED
    ]


def _read_stated(folder: Path) -> dict[Path, Properties]:
    """Read the orbits and baselines that an ``items.json`` states for the files beside it."""
    path = folder / "items.json"
    stated: dict[Path, Properties] = {}
    try:
        for item in read_collection(path) if path.is_file() else []:
            facts = Properties(**dictionary(item["properties"]))
            facts.orbit = facts.orbit or orbit_in_name(facts.product or item["id"])
            stated |= {folder / asset["href"]: facts for asset in item["assets"].values()}
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        warnings.warn(
            f"the orbits in {path} are not used ({short_message(error)}); write it again with "
            "gdiv items, or move it away",
            stacklevel=4,
        )
    return stated


def _indent(lines: Sequence[str]) -> str:
    more = [f"and {len(lines) - MAX_FAULTS} more"] if len(lines) > MAX_FAULTS else []
    return "".join(f"\n  {line}" for line in [*lines[:MAX_FAULTS], *more])


def _status_of(name: str, error: InputError) -> LeftOut:
    """Shorten the message of an error to a status that files can share."""
    message = str(error)
    damage = message.removeprefix(f"{name} ") if isinstance(error, DamageError) else ""
    return LeftOut(re.sub(f"^{re.escape(name)} ", "it ", message), damage)


def _without_copies(rows: list[Row], statuses: dict[str, str]) -> list[Row]:
    """Drop the coarser versions of a named band, and note other copies of a tile in `statuses`."""
    if rows and rows[0]["rank"] < BY_NUMBER:
        finest = min(row["resolution"] for row in rows)
        rows = [row for row in rows if row["resolution"] <= SIMILAR * finest]
    kept = []
    for copies in group_by(rows, _extent):
        best = min(copies, key=lambda row: row["form"])
        for row in copies:
            if row["form"] == best["form"]:
                kept.append(row)
            else:
                statuses[row["file"]] = LeftOut(
                    f"it has the same time and position as {best['id']}"
                )
    return kept


def _find_rivals(rows: list[Row]) -> list[list[Row]]:
    """Find the groups of files that cannot be tiles of one image."""
    is_unnamed = any(row["rank"] >= BY_NUMBER for row in rows)
    if is_unnamed and len({(row["dtype"], row["bands"]) for row in rows}) > 1:
        return [rows]
    # Versions of one product are no rivals, since `gdiv.scenes.passes.order_tiles` chooses one.
    has_versions = all(np.isfinite(row["baseline"]) for row in rows)
    groups = group_by(rows, lambda row: (_extent(row), has_versions and row["baseline"]))
    return [own for own in groups if len(own) > 1 and not _are_tiles(own)]


def _extent(row: Row) -> tuple[Any, ...]:
    return row["metric"].crs, *np.round(row["metric"].boundingbox, 3)


def _are_tiles(rows: list[Row]) -> bool:
    """Check that files of one extent differ only in the tile that they name, or in their gaps."""
    if len({TILE.sub("", row["id"]) for row in rows}) == 1:
        return True
    add_frames(rows)
    shown = []
    for row in rows:
        try:
            with open_raster(row["link"]) as file:
                numbers = file.read(row["number"], out_shape=(FOOTPRINT, FOOTPRINT), masked=True)
        except OSError:  # the check of all pixels leaves this file out
            continue
        voids = [0, *FILL_VALUES, row["nodata"]]
        shown.append(np.isfinite(hide_voids(numbers.filled(0), voids)))
    return all((one != other).mean() > DIFFERENT for one, other in combinations(shown, 2))


def _describe_rivals(rivals: list[list[Row]]) -> list[str]:
    """State one fault for all groups of rivals, if there are any."""
    if not rivals:
        return []
    names = ", ".join(row["id"] for row in rivals[0])
    others = f", as do the files of {counted(len(rivals) - 1, 'other scene')}" if rivals[1:] else ""
    return [
        f"{names} have the same timestamp, but are not tiles of one image{others}; name a band "
        "that only one of them has with --bands NAME, or move the others away"
    ]
