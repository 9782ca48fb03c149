"""The scenes of an archive over some ice: choose them, fetch them, and open them as a cube."""

import sys
import warnings
from collections.abc import Callable, Sequence
from multiprocessing.pool import ThreadPool
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.base.errors import SceneError, check_limit, counted, listed
from gdiv.catalog import Glacier, Source
from gdiv.pixels.arrays import Mask
from gdiv.scenes.archive import NoScenesError
from gdiv.scenes.choose import SEPARATOR, find_cloudiest, find_useless, list_scenes
from gdiv.scenes.clouds import BARE, SHADE, SNOW, WATER, hide_clouds, to_view
from gdiv.scenes.cube import (
    correct_offsets,
    has_stated_offset,
    is_too_dark,
    open_files,
    read_tiles,
    thin_out,
)
from gdiv.scenes.fetch import (
    Lattice,
    estimate_bytes,
    list_missing,
    make_lattice,
    read_square,
    require_room,
)
from gdiv.scenes.load import File
from gdiv.scenes.rasters import DamageError
from gdiv.scenes.sensors import FURTHER_BANDS, parse_baseline
from gdiv.scenes.stac_items import Item, is_synthetic

#: Scenes that are read at once, since reading mostly waits for the network.
WORKERS = 8

#: Part of the scenes that may be missing or damaged. Archives have single such files; more point
#: to the network, and a result from the rest would be worse than one from a later attempt.
MAX_UNREADABLE = 0.15

#: Reason for dropping a scene that lies beside a glacier.
NO_ICE = "has no data over the glacier"


class ArchiveStack:
    """Scenes over some ice. Each step drops scenes from `table`, as `gdiv.scenes.choose` rules.

    Only squares near the ice are read, or those near the `wanted` pixels. A `preview` reads one
    band from the overviews of the files, on a grid with pixels of twice their size.
    """

    def __init__(
        self,
        items: list[Item],
        source: Source,
        glacier: Glacier,
        grid: GeoBox,
        ice: Mask,
        wanted: Mask | None = None,
        preview: bool = False,
    ) -> None:
        self.source, self.grid, self.ice, self.preview = source, grid, ice, preview
        self.items = {item.get("id"): item for item in items}
        self.is_synthetic = is_synthetic(items)
        native = grid.zoom_out(0.5) if preview else grid
        self.table, self._files = list_scenes(items, source, glacier, native)
        files = self.files
        self.lattice = make_lattice(
            files[files.band == source.image], grid, ice if wanted is None else wanted
        )
        self.bands = [source.image] if preview else choose_bands(files, source)
        self.is_classified = source.mask_kind in set(files.band)

    @property
    def used(self) -> pd.DataFrame:
        """The rows of the scenes that remain."""
        return self.table[self.table.verdict == "use"]

    @property
    def files(self) -> pd.DataFrame:
        """The table of the files of these scenes."""
        return select_files(self._files, self.used)

    def require_two_dates(self) -> None:
        """Raise an error that lists the reasons unless the scenes show any motion."""
        if self.used.date.dt.date.nunique() < 2:
            reasons = listed(self.table.reason[self.table.verdict == "drop"])
            raise NoScenesError(
                f"{self.source.label} has {counted(len(self.used), 'usable scene')}, but a stack "
                f"needs two dates; widen --years or --season. Left out: {reasons or 'none'}"
            )

    def count_scenes(self, max_scenes: int) -> int:
        """Count the scenes if none is overcast, and raise a `LimitError` if they are too many."""
        count = int(self.used.season_year.value_counts().clip(upper=max_scenes).sum())
        check_limit("pixels times scenes", self.ice.size * count, "the stack")
        return count

    def estimate_bytes(self, max_scenes: int) -> tuple[float, float]:
        """Estimate the bytes to download and to add to the cache, if no scene is overcast."""
        share = self.count_scenes(max_scenes) / max(len(self.used), 1)
        shares = dict.fromkeys(self.bands, share) | {self.source.mask_kind: 1.0}
        sizes = np.zeros(2)
        for band, files in self.files.groupby("band"):
            if band in shares:
                own = estimate_bytes(files.to_dict("records"), self.lattice)
                sizes += shares[str(band)] * np.array(own)
        download, disk = sizes.tolist()
        return download, disk

    def screen(self, max_scenes: int, close_pairs: int = 0, ground: Mask | None = None) -> None:
        """Read the small classifications, and drop the useless scenes.

        The share of ``snow`` is that on some `ground` beside the ice.
        """
        self.count_scenes(max_scenes)
        if self.is_classified:
            self._drop(find_cloudiest(self.used, max_scenes))
            self._measure_each(lambda files: self._measure_classes(files, ground), "clouds")
        self._drop(find_useless(self.used, max_scenes, close_pairs))

    def _measure_classes(self, files: dict[str, list[File]], ground: Mask | None) -> dict[str, Any]:
        kind = self.source.mask_kind
        everywhere, on_ice, on_ground = np.zeros((3, WATER + 1))
        for square in self.lattice.squares:
            view = to_view(read_tiles(files[kind], self.lattice, square), kind)
            window = self.lattice.window(square)
            everywhere += np.bincount(view.ravel(), minlength=WATER + 1)
            on_ice += np.bincount(view[self.ice[window]], minlength=WATER + 1)
            if ground is not None:
                on_ground += np.bincount(view[ground[window]], minlength=WATER + 1)
        ice, clear_ground = max(on_ice.sum(), 1), on_ground[BARE:].sum()
        return {
            "clear": on_ice[BARE:].sum() / ice,
            "shadow": on_ice[SHADE] / ice,
            # Bare ice is often classified as snow, so only the ground shows a snowfall.
            "bare": everywhere[[BARE, WATER]].sum() / max(everywhere[BARE:].sum(), 1),
            "snow": on_ground[SNOW] / clear_ground if clear_ground else np.nan,
        }

    def fetch(self, bands: Sequence[str] = ()) -> None:
        """Bring some bands, by default all, into the cache; drop the scenes that show nothing."""
        require_room(self.estimate_bytes(len(self.used))[1])
        self._measure_each(lambda files: self._fetch_scene(files, bands or self.bands), "images")

    def _fetch_scene(self, files: dict[str, list[File]], bands: Sequence[str]) -> dict[str, Any]:
        tiles, lattice = files[bands[0]], self.lattice
        samples, ends, shown = [], [], 0
        for square in lattice.squares:
            image = read_tiles(tiles, lattice, square)
            on_ice = image[self.ice[lattice.window(square)] & np.isfinite(image)]
            ends += [on_ice.min(), on_ice.max()] if on_ice.size else []
            shown += on_ice.size
            samples.append(thin_out(image, lattice))
        if not shown or min(ends) == max(ends):
            reason = "has the same value everywhere on the glacier" if shown else NO_ICE
            return {"verdict": "drop", "reason": reason}

        for file in (file for band in bands[1:] for file in files[band]):
            for square in list_missing(file, lattice, lattice.squares):
                read_square(file, lattice, square)
        facts = {"no_data": 1 - shown / np.count_nonzero(self.ice), "offset": tiles[0]["offset"]}
        if has_stated_offset(pd.DataFrame(tiles)).all() and is_too_dark(np.concatenate(samples)):
            return facts | {"offset": 0.0, "offset_reason": "already removed, as dark pixels show"}
        return facts

    def open(self) -> xr.Dataset:
        """Open the scenes as a lazy cube without their clouds, NaN far from the ice."""
        files, used = self.files, self.used
        cube = self.open_with_clouds(used).drop_vars("offset")
        is_stated = used.id.isin(files.scene[has_stated_offset(files)]) & used.offset.isna()
        return hide_clouds(correct_offsets(cube, is_stated.to_numpy(), self.lattice))

    def open_with_clouds(self, scenes: pd.DataFrame) -> xr.Dataset:
        """Open some of the scenes with their classification and their ``offset``."""
        cube = open_scenes(
            self.files, scenes, self.bands, self.lattice, self.source, self.is_synthetic
        )
        return cube.assign_coords(offset=("scene", scenes.offset.to_numpy(float)))

    def _measure_each(self, measure: Callable[[Any], dict[str, Any]], step: str) -> None:
        """Enter the results of reading each scene into the table, and drop unreadable scenes."""
        files: dict[str, dict[str, list[File]]] = {}
        for file in self.files.to_dict("records"):
            files.setdefault(file["scene"], {}).setdefault(file["band"], []).append(file)
        names, lost = self.used.id, []
        bar = tqdm(desc=step, total=len(names), unit="scene", file=sys.stdout, delay=1)
        # Unlike an executor, this pool lets Ctrl-C leave a stalled request.
        with bar, ThreadPool(WORKERS) as pool:
            tasks = {row: pool.apply_async(measure, [files[name]]) for row, name in names.items()}
            try:
                for row, task in tasks.items():
                    try:
                        facts = task.get()
                    except DamageError as error:
                        facts = {
                            "verdict": "drop",
                            "reason": str(error).removeprefix(f"{names[row]} "),
                        }
                        lost.append(names[row])
                        _require_few(lost, len(names), error)
                    self.table.loc[row, list(facts)] = list(facts.values())
                    bar.update()
            except Exception:
                pool.terminate()
                pool.join()  # no thread may write after the error
                raise
        if lost:
            warnings.warn(f"left out as unreadable: {listed(lost)}", stacklevel=3)

    def _drop(self, reasons: dict[Any, str]) -> None:
        self.table.loc[list(reasons), "verdict"] = "drop"
        self.table.loc[list(reasons), "reason"] = list(reasons.values())


def _require_few(lost: list[str], count: int, error: DamageError) -> None:
    if len(lost) > max(MAX_UNREADABLE * count, 1):
        raise SceneError(
            f"{len(lost)} of {count} scenes are missing or damaged; {error}. Repeat the command "
            f"later, which then resumes, or use another --source"
        ) from None


def select_files(files: pd.DataFrame, scenes: pd.DataFrame) -> pd.DataFrame:
    """Select the files of some scenes and of their further tiles, with any corrected offset."""
    tiles = [
        (tile, scene.id, scene.offset)
        for scene in scenes.fillna({"parts": ""}).itertuples()
        for tile in filter(None, [scene.id, *str(scene.parts).split(SEPARATOR)])
    ]
    if not tiles:
        return pd.DataFrame(columns=["scene", "band", "link", "bucket", "grid", "scale", "offset"])
    files = pd.DataFrame(tiles, columns=["id", "scene", "found"]).merge(files, on="id")
    is_found = has_stated_offset(files) & files.found.notna()
    return files.assign(offset=files.offset.mask(is_found, files.found)).drop(columns="found")


def choose_bands(files: pd.DataFrame, source: Source) -> list[str]:
    """Name the image, and the further bands that all tiles have on the same pixels."""
    grids = {band: list(own.grid) for band, own in files.groupby("band")}
    further = (source.colour.get(colour) for colour in FURTHER_BANDS)  # type: ignore[call-overload]
    shared = [band for band in further if band in grids and grids[band] == grids[source.image]]
    return list(dict.fromkeys([source.image, *shared]))


def open_scenes(
    files: pd.DataFrame,
    scenes: pd.DataFrame,
    bands: Sequence[str],
    place: Lattice | GeoBox,
    source: Source,
    is_rendered: bool,
) -> xr.Dataset:
    """Open some rows of the table of scenes with `open_files`, under their identifiers."""
    lattice = place
    if not isinstance(lattice, Lattice):
        lattice = make_lattice(files[files.band == source.image], lattice)
    facts = {
        "time": scenes.date.to_numpy("datetime64[ns]"),
        "season_year": scenes.season_year.to_numpy(np.int32),
        "orbit": scenes.orbit.fillna(0).to_numpy(np.int32),
        "baseline": [parse_baseline(each) for each in scenes.baseline],
        "resolution": float(lattice.grid.affine.a),
    }
    cube = open_files(files, pd.DataFrame(facts, list(scenes.id)), bands, lattice)
    if is_rendered:
        cube = cube.drop_vars("map_scale")  # the map plane of a twin is its ground
    cube = cube.assign_coords(scene=np.array(list(scenes.id), np.dtypes.StringDType()))
    # With the source, an interrupted load resumes only with equal inputs.
    return cube.assign_attrs(source=source.model_dump_json(exclude={"path", "label", "url"}))
