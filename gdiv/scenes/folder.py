"""Turn a folder of scenes into the table of files of `gdiv.scenes.load`."""

import re
import warnings
from collections.abc import Sequence
from itertools import combinations
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from gdiv.base.errors import InputError, check_limit, counted
from gdiv.base.files import short_message
from gdiv.scenes.bands import GUESSED, ONLY, Choice, choose_layers, describe_lack, describe_layer
from gdiv.scenes.companions import SCENE_LIST
from gdiv.scenes.fetch import read_now
from gdiv.scenes.item_files import read_collection
from gdiv.scenes.listing import (
    DAMAGED,
    MASK,
    OTHER_FILE,
    SUFFIXES,
    folder_of,
    list_files,
    match_scene_list,
    rank_form,
    read_date,
    require_date,
)
from gdiv.scenes.rasters import DamageError, Layer, NoSceneError, list_layers
from gdiv.scenes.sensors import mask_kind, orbit_in_name, parse_baseline, rank_name
from gdiv.scenes.stac_items import Properties, dictionary

OTHER_BAND = "left out: not the band that is matched on its date (see --bands)"

#: Band in a file name, and all that follows.
BAND_AND_REST = re.compile(
    r"(?:_sr)?[_.-](scl|qa_pixel|fmask|udm2|nir|red|green|blue|b\d{1,2}a?)(?:[_.-].*)?$", re.I
)

#: Tile of Sentinel-2 or HLS, or path and row of Landsat, in a name.
TILE = re.compile(r"(?<![a-z0-9])(t?\d\d[c-x][a-z]{2}|\d{6})(?![a-z0-9])", re.I)

#: Part of an image that only one of two tiles shows; bands differ by a seam of a few pixels. It is
#: measured on an image with this side.
DIFFERENT, FOOTPRINT = 0.1, 64

#: Number of faults that are listed at once.
MAX_FAULTS = 20


class Folder:
    """The files of a folder, of an archive or of one netCDF file; each header is read once.

    `fates` gives the reason for each file that is no scene, and `damage` names the damaged ones.
    """

    def __init__(self, source: Path, needs_dates: bool = True) -> None:
        self.source, self.root = source, folder_of(source)
        if not source.exists():
            raise InputError(f"the folder {source} does not exist")
        self._needs_dates = needs_dates
        self._named = list_files(source)
        self._images = [path for path, fate in self._named.items() if not fate]
        self._listed, self._unknown = match_scene_list(self.root, list(self._named))
        self._stated = _read_stated(self.root)
        self._layers: dict[Path, list[Layer] | InputError] = {}
        self.fates = {self.name(path): fate or OTHER_BAND for path, fate in self._named.items()}
        self.damage = {
            name: f"{name}: {fate.removeprefix('left out: ').removesuffix(DAMAGED)}"
            for name, fate in self.fates.items()
            if fate.endswith(DAMAGED)
        }

    def name(self, path: Path | str) -> str:
        """Name a file by its path below the folder."""
        return Path(path).relative_to(self.root).as_posix()

    def find(self, band: str = "") -> pd.DataFrame:
        """Make the rows of one band, by default the near infrared, oldest first.

        One InputError lists all files that cannot be used. Damaged files are only left out.
        """
        rows: list[dict[str, Any]] = []
        faults, lacking = [], {}
        paths = _narrow(self._images, self.root, band)
        check_limit("scenes", len(paths), str(self.root))
        has_geotiffs = any(path.suffix.lower() in SUFFIXES for path in paths)
        for path in paths:
            name = self.name(path)
            # Archives and other formats often hold something else than scenes.
            is_plain = not rank_form(path)
            try:
                layers = self._open(path)
                is_weather = has_geotiffs and path.suffix.lower() in (".nc", ".nc4")
                choices = choose_layers(layers, f"{self.root.name}/{name}", band, is_weather)
                rows += [self._describe(path, each, len(choices) > 1) for each in choices]
                if not choices:
                    lacking[name] = describe_lack(layers, name, band)
            except NoSceneError as reason:
                self.fates[name] = str(reason)
            except DamageError as fault:
                self.fates[name] = f"left out: {fault}{DAMAGED}"
                self.damage |= {name: str(fault)} if is_plain else {}
            except InputError as fault:
                self.fates[name] = f"left out: {fault}"
                faults += [str(fault)] if is_plain else []
            check_limit("scenes", len(rows), str(self.root))

        files = self._keep_best(pd.DataFrame(rows), faults) if rows else pd.DataFrame()
        faults += [
            f"{SCENE_LIST} names the file {cell}, which does not exist"
            for cell in self._unknown
            if not (self.root / cell).exists()
        ]
        if faults or (lacking and not rows):
            faults = [*(faults or lacking.values()), *self.damage.values()]
            problems, count = counted(len(faults), "problem"), counted(len(paths), "file")
            raise InputError(f"{problems} with the {count} in {self.root}:{_indent(faults)}")
        self.fates |= {name: f"left out: {fault}" for name, fault in lacking.items()}
        if self._needs_dates:
            self.require_two_dates(files)
        if files.empty:
            others = [f"{name}: {fate}" for name, fate in self.fates.items() if fate != OTHER_FILE]
            raise InputError(
                f"{self.source} contains no GeoTIFF or JPEG 2000 (*.tif, *.tiff, *.jp2) or other "
                f"image that can be matched{_indent(others)}"
            )
        return files.sort_values(["time", "id"], ignore_index=True)

    def use(self, files: pd.DataFrame) -> None:
        """Note that some files are read, so that they have no other fate."""
        for name in set(files.file):
            self.fates.pop(name, None)

    def require_two_dates(self, files: pd.DataFrame) -> None:
        """Raise an InputError if damaged files leave too few scenes to measure any motion."""
        if self.damage and (files.empty or files.time.nunique() < 2):
            raise InputError(
                f"fewer than two dates remain in {self.root} without its damaged files; download "
                f"them again:{_indent(list(self.damage.values()))}"
            )

    def warn_of_damage(self) -> None:
        """Name the damaged files that are left out, if there are any."""
        if self.damage:
            count, names = counted(len(self.damage), "damaged file"), list(self.damage.values())
            warnings.warn(
                f"left out {count}, to be downloaded again:{_indent(names)}", stacklevel=3
            )

    def _open(self, path: Path) -> list[Layer]:
        if path not in self._layers:
            try:
                self._layers[path] = list_layers(str(path), self.name(path))
            except InputError as error:
                self._layers[path] = error
        if isinstance(layers := self._layers[path], InputError):
            raise layers
        return layers

    def _describe(self, path: Path, choice: Choice, has_times: bool) -> dict[str, Any]:
        layer, name = choice.layer, self.name(path)
        listed = self._listed.get(path, pd.Series({"time": None, "orbit": None})).dropna()
        time = layer.time if has_times else choose_time(listed.get("time"), layer.time, Path(name))
        if time is None and self._needs_dates:
            raise InputError(
                f"{name} has no date in its name; rename it, for example to scene_20200731.tif, or "
                f"write a {SCENE_LIST} with the columns file and date; if it is not a scene, move "
                f"it away"
            )
        stated = self._stated.get(path, Properties())
        product = f"{self.root.name}/{name}"
        orbit = listed.get("orbit") or orbit_in_name(name) or layer.orbit or stated.orbit
        baseline = parse_baseline(f"_{product}")
        return describe_layer(choice, name) | {
            "id": self.name(layer.link),
            "file": name,
            "time": time,
            "orbit": int(orbit or orbit_in_name(product, time)),
            "baseline": parse_baseline(stated.baseline) if np.isnan(baseline) else baseline,
            "form": rank_form(path),
        }

    def _keep_best(self, files: pd.DataFrame, faults: list[str]) -> pd.DataFrame:
        """Keep the layers of each time whose name fits best, and one form of each of its tiles."""
        files = files[files["rank"] == files.groupby("time", dropna=False)["rank"].transform("min")]
        if (files["rank"] < ONLY).any():
            faults += [
                f"{name} has no band described as near infrared, unlike others; choose the band of "
                f"all: --bands NUMBER"
                for name in files.id[files["rank"] == GUESSED]
            ]
        extents = [(grid.crs, *np.round(grid.boundingbox, 3)) for grid in files.metric]
        kept, rivals = [], []
        for _, tile in files.groupby(
            [files.time, pd.factorize(pd.Series(extents))[0]], dropna=False
        ):
            # Of a named band, the finest is best; unnamed files may show anything.
            sizes = tile.resolution.where(tile["rank"] < ONLY, 0)
            order = list(zip(tile.form, sizes, strict=True))
            best = tile[[each == min(order) for each in order]]
            copies = tile.file[(tile.form > best.form.min()) & ~tile.file.isin(best.file)]
            fate = f"left out: it has the time and position of {best.id.iloc[0]}"
            self.fates |= dict.fromkeys(copies, fate)
            kept += list(best.index)
            rivals += [list(best.id)] if len(best) > 1 and not _are_tiles(best) else []
        if rivals:
            more = len(rivals) - 1
            others = f", as do the files of {counted(more, 'other scene')}" if more else ""
            faults.append(
                f"{', '.join(rivals[0])} have the same time and position{others}; choose a band "
                f"with --bands NAME, or remove all but one"
            )
        return files.loc[kept]

    def find_classes(self, images: pd.DataFrame) -> pd.DataFrame:
        """Make the rows of the classification of each image, which ``image`` names."""
        masks: dict[str, list[Path]] = {}
        for path, fate in self._named.items():
            if fate == MASK and path.suffix.lower() in SUFFIXES and mask_kind(path.name):
                masks.setdefault(_scene_key(path), []).append(path)
                self.fates[self.name(path)] = "left out: a cloud mask of no scene, or a further one"
        rows = []
        for row, image in images.iterrows():
            path = self.root / image.file
            own = [each for each in self._open(path) if mask_kind(each.description)]
            layer = next((each for each in own if each.time in (None, image.time)), None)
            if mask := _find_mask(path, masks):
                self.fates[self.name(mask)] = "used as the cloud mask of its scene"
                try:
                    layer = self._open(mask)[0]._replace(description=mask.name)
                except InputError as fault:
                    self.damage[self.name(mask)] = str(fault)
                    rows.append({**image, "image": row, "band": None})
                    continue
            if layer:
                facts = {"link": layer.link, "number": layer.number, "grid": layer.grid}
                facts |= {"id": self.name(layer.link), "band": mask_kind(layer.description)}
                rows.append({**image, **facts, "image": row, "nodata": np.nan})
        return pd.DataFrame(rows, columns=[*images, "image"])


def _narrow(paths: list[Path], root: Path, band: str) -> list[Path]:
    """Leave out the other bands of an acquisition by their names, without opening any."""
    acquisitions: dict[object, list[Path]] = {}
    for path in paths:
        # A name may consist of the band alone, such as B08.jp2.
        key = read_date(path) or (path.parent, BAND_AND_REST.sub("", f"_{path.stem}"))
        acquisitions.setdefault((key, rank_form(path)), []).append(path)
    chosen = []
    for own in acquisitions.values():
        texts = {path: path.relative_to(root).with_suffix("").as_posix() for path in own}
        ranks = {path: rank_name(text, band, f"{root.name}/{text}") for path, text in texts.items()}
        best = min((rank for rank in ranks.values() if rank is not None), default=None)
        named = [path for path in own if ranks[path] == best]
        # Snow is dark in the shortwave infrared, which some tools store beside the unnamed bands.
        chosen += [
            path for path in named if best is not None or "swir" not in path.stem.lower()
        ] or own
    return sorted(chosen)


def choose_time(listed: Any, stated: pd.Timestamp | None, path: Path) -> pd.Timestamp | None:
    """Choose the time of a file: from ``scenes.csv``, from its header, or from its name."""
    if listed is None:
        return stated or require_date(path)
    named = read_date(path)
    is_same_day = named and listed == listed.normalize() == named.normalize()
    return named if is_same_day else listed  # a name may add the time of day


def _are_tiles(files: pd.DataFrame) -> bool:
    """Check that files of one extent differ only in the tile that they name, or in their gaps."""
    if len({TILE.sub("", name) for name in files.id}) == 1:
        return True
    grid = files.metric.iloc[0].zoom_to(FOOTPRINT)
    shown = [np.isfinite(read_now(file, grid)) for file in files.to_dict("records")]
    return all((one != other).mean() > DIFFERENT for one, other in combinations(shown, 2))


def _scene_key(path: Path) -> str:
    """Name that all bands of a scene share; that of their folder if the name is a band alone."""
    name = BAND_AND_REST.sub("", f"_{path.stem}")
    date = None if read_date(Path(f"{name}.tif")) else read_date(Path(path.name))  # after the band
    return f"{name} {date}" if date else name or str(path.parent)


def _find_mask(image: Path, masks: dict[str, list[Path]]) -> Path | None:
    """Find the nearest mask of the same name; of equally near ones, 20 m is before 60 m."""
    # Planet's masks share only the beginning of the name with their scene.
    beginnings = (f"_{image.stem[:end]}" for end in range(len(image.stem), 0, -1))
    planet = (
        path for key in beginnings for path in masks.get(key, []) if "udm2" in path.name.lower()
    )
    found = masks.get(_scene_key(image)) or list(planet)
    return max(found, key=lambda path: len(set(path.parents) & set(image.parents)), default=None)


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
            "gdiv items, or remove it",
            stacklevel=4,
        )
    return stated


def _indent(lines: Sequence[str]) -> str:
    more = [f"and {len(lines) - MAX_FAULTS} more"] if len(lines) > MAX_FAULTS else []
    return "".join(f"\n  {line}" for line in [*lines[:MAX_FAULTS], *more])
