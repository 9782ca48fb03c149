"""The scenes of an archive over some ice: screen them, fetch them, and open them as a lazy cube."""

import sys
import warnings
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from multiprocessing.pool import ThreadPool
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.archives.archive import NoScenesError
from gdiv.archives.choose import (
    find_cloudiest,
    find_corner,
    find_useless,
    list_item_ids,
    tabulate_scenes,
)
from gdiv.archives.stac_items import (
    PRIVATE,
    UNREADABLE,
    Drop,
    Item,
    drop_scenes,
    is_synthetic,
    read_id,
    tabulate_files,
)
from gdiv.base.errors import SceneError, check_limit, counted, listed
from gdiv.catalog import Source, StudyArea
from gdiv.geo.buckets import require_consent
from gdiv.geo.rasters import DamageError, is_remote
from gdiv.geo.sensors import FURTHER_BANDS, parse_baseline
from gdiv.pixels.arrays import Mask
from gdiv.scenes.cube import (
    BARE,
    SHADE,
    SNOW,
    UNKNOWN,
    WATER,
    correct_offsets,
    has_lost_offset,
    has_stated_offset,
    hide_clouds,
    open_files,
    read_tiles,
    read_views,
    thin_out,
    to_view,
)
from gdiv.scenes.fetch import Tiling, estimate_bytes, list_missing, read_square, require_room
from gdiv.scenes.load import File

#: The tiles of one scene, by band.
Bands = dict[str, list[File]]

#: Scenes that are read at once, since reading mostly waits for the network.
WORKERS = 8

#: Part of the scenes that may be missing or damaged. Archives have single such files; more point
#: to the network, and a result from the rest would be worse than one from a later attempt.
MAX_UNREADABLE = 0.15

#: Why a scene that lies beside a glacier is dropped.
NO_ICE = Drop("no data", "has no data over the glacier")


def load_cube(
    items: list[Item], scenes: pd.DataFrame, source: Source, grid: GeoBox, near: Mask | None = None
) -> xr.Dataset:
    """Load one band of the clear scenes in an archive as a lazy cube, for the paper's method.

    No pixel is read until the cube is computed or saved. To load all scenes and bands, use
    `gdiv.load_stack`. To open a folder of images, use `gdiv.open_stack`.

    Parameters
    ----------
    items : list of dict
        STAC items, as from `gdiv.find_items`.
    scenes : pandas.DataFrame
        Table of scenes from `gdiv.judge_scenes`. Scenes with the verdict "use" are loaded.
    source : gdiv.catalog.Source
        Archive of the scenes.
    grid : odc.geo.geobox.GeoBox
        Grid of the study.
    near : ndarray of bool, shape (H, W), optional
        Download only the surroundings of these pixels, such as the ice; the others are NaN. Local
        files are read whole.

    Returns
    -------
    xarray.Dataset
        ``reflectance`` (float32), ``snow`` and ``water`` (bool) with dimensions ``(scene, y, x)``.
        Reflectance is NaN where data are missing or cloudy; ``snow`` marks snow or bare ice in
        the mask; ``snow`` and ``water`` are False if the source has no mask. The coordinate
        ``scene`` contains the identifiers, so that ``cube.sel(scene=id)`` selects an image. Each
        scene has ``time``, ``season_year``, ``orbit`` and ``offset`` (reflectance); ``x`` and ``y``
        are pixel centres; ``map_scale``, for real scenes, is the scale of the projection.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> items, scenes, source, grid = examples.archive()
    >>> gdiv.load_cube(items, scenes, source, grid).reflectance.dims
    ('scene', 'y', 'x')
    """
    used = scenes[scenes.verdict == "use"]
    files = find_files(items, used, source)
    tiling = divide_grid(items, files, source, grid, near)
    return select_clear(open_scenes(items, files, used, [source.image], source, tiling))


def load_stack(
    items: list[Item], scenes: pd.DataFrame, source: Source, grid: GeoBox, near: Mask | None = None
) -> xr.Dataset:
    """Load the scenes in an archive as a lazy cube, for `gdiv.velocity_from_stack`.

    The cube has every scene that shows some ice, in up to three bands. To call stackstac yourself,
    use `gdiv.prepare_items`.

    Parameters
    ----------
    items, scenes, source, grid, near : object
        As in `gdiv.load_cube`. Scenes that are too cloudy for single pairs are loaded too.

    Returns
    -------
    xarray.Dataset
        The cube: ``reflectance`` (scene, band, y, x), NaN under cloud, with ``time`` and ``orbit``.
        If the source has a classification, that is read now, and the cube marks ``water``.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> items, scenes, source, grid = examples.archive()
    >>> gdiv.load_stack(items, scenes, source, grid).reflectance.dims
    ('scene', 'band', 'y', 'x')
    """
    useful = scenes.dropna(subset="offset")
    files = find_files(items, useful, source)
    tiling = divide_grid(items, files, source, grid, near)
    cube = open_scenes(items, files, useful, choose_bands(files, source), source, tiling)
    return hide_clouds(cube.drop_vars("offset"))


def find_files(items: list[Item], scenes: pd.DataFrame, source: Source) -> pd.DataFrame:
    """Make the table of the files of some scenes that have been judged."""
    if scenes.empty:
        raise SceneError("no scene is usable; the table of scenes gives the reason for each")
    by_id = {read_id(item): item for item in reversed(items)}  # the first of equal ones counts
    tiles = [by_id[tile] for scene in scenes.itertuples() for tile in list_item_ids(scene)]
    files = tabulate_files(tiles, source)
    if files.fault.any():
        lost = files[files.fault != ""].iloc[0]
        raise SceneError(f"{lost.id}: {lost.fault}; restore its file, or judge the scenes again")
    return select_files(files, scenes)


def select_files(files: pd.DataFrame, scenes: pd.DataFrame) -> pd.DataFrame:
    """Select the files of some scenes, name their ``scene``, and apply any corrected offset."""
    rows = [
        (tile, row.id, row.offset) for row in scenes.itertuples() for tile in list_item_ids(row)
    ]
    tiles = pd.DataFrame(rows, columns=["id", "scene", "corrected"])
    files = tiles.merge(files, on="id").astype({"scale": float, "offset": float})
    corrected = files.pop("corrected").astype(float)
    is_corrected = has_stated_offset(files) & corrected.notna()
    return files.assign(offset=files.offset.mask(is_corrected, corrected))


def choose_bands(files: pd.DataFrame, source: Source) -> list[str]:
    """Name the image, and the further bands that all tiles have on the same pixels.

    The items of a folder label their bands instead, which the folder has chosen.
    """
    if labelled := sorted(set(files.band[files.label != ""]) - {source.image}):
        return [source.image, *sorted(labelled, key=len)]  # image2 to image9, and then image10
    grids = {band: list(own.grid) for band, own in files.groupby("band")}
    assets = {str(colour): asset for colour, asset in source.colour.items()}
    further = [assets[colour] for colour in FURTHER_BANDS if assets.get(colour) in grids]
    shared = [band for band in further if grids[band] == grids[source.image]]
    return list(dict.fromkeys([source.image, *shared]))


def label_bands(files: pd.DataFrame, bands: Sequence[str]) -> tuple[pd.DataFrame, list[str]]:
    """Rename the assets that have a ``label``, in a table of files and in a list of bands."""
    labelled = files[files.label != ""]
    labels = dict(zip(labelled.band, labelled.label, strict=True))
    renamed = files.assign(band=[labels.get(band, band) for band in files.band])
    return renamed, [labels.get(band, band) for band in bands]


def divide_grid(
    items: list[Item], files: pd.DataFrame, source: Source, grid: GeoBox, wanted: Mask | None = None
) -> Tiling:
    """Divide a grid by all items, so that any selection of `files` finds its squares cached."""
    return Tiling(files, grid, wanted, find_corner(items, source.image, grid))


def open_scenes(
    items: list[Item],
    files: pd.DataFrame,
    scenes: pd.DataFrame,
    bands: Sequence[str],
    source: Source,
    tiling: Tiling,
    numbers: xr.DataArray | None = None,
) -> xr.Dataset:
    """Open some scenes with `open_files`, under their identifiers and with their ``offset``."""
    files, bands = label_bands(files, bands)
    facts = {
        "time": scenes.date.to_numpy("datetime64[ns]"),
        "season_year": scenes.season_year.to_numpy(np.int32),
        "orbit": scenes.orbit.fillna(0).to_numpy(np.int32),
        "baseline": [parse_baseline(each) for each in scenes.baseline],
        "resolution": float(tiling.grid.affine.a),
        "offset": scenes.offset.to_numpy(float),
    }
    names = list(scenes.id)
    cube = open_files(files, pd.DataFrame(facts, names), bands, tiling, numbers)
    cube = cube.assign_coords(scene=np.array(names, np.dtypes.StringDType()))
    if is_synthetic(items):
        cube = cube.drop_vars("map_scale")  # the map plane of a twin is its ground
    # With the source, an interrupted load resumes only with equal inputs.
    return cube.assign_attrs(source=source.model_dump_json(exclude={"path", "label", "url"}))


def select_clear(cube: xr.Dataset) -> xr.Dataset:
    """Make the cube of `gdiv.load_cube` from the first band of scenes that have their clouds."""
    image = cube.reflectance.isel(band=0, drop=True)
    classes = read_views(cube)
    views = xr.where(image.notnull(), BARE if classes is None else xr.DataArray(classes), UNKNOWN)
    clear = xr.Dataset(
        {"reflectance": image.where(views >= BARE), "snow": views == SNOW, "water": views == WATER},
        attrs={
            key: cube.attrs[key] for key in ("spacing", "source", "sensor") if key in cube.attrs
        },
    )
    band = cube.band.item(0)
    clear.reflectance.attrs = {"units": "1", "long_name": f"surface reflectance, {band}"}
    clear.snow.attrs = {"units": "1", "long_name": "snow or bare ice in the scene's mask"}
    clear.water.attrs = {"units": "1", "long_name": "water in the scene's mask"}
    return clear.drop_vars(["resolution", "baseline"], errors="ignore")


class ArchiveStack:
    """Scenes over some ice. Each step drops scenes from `table`, as `gdiv.archives.choose` rules.

    Only squares near the ice are read, or those near the `wanted` pixels. A `preview` reads one
    band from the overviews of the files, on a grid with pixels of twice their size.
    """

    def __init__(
        self,
        items: list[Item],
        source: Source,
        glacier: StudyArea,
        grid: GeoBox,
        ice: Mask,
        wanted: Mask | None = None,
        preview: bool = False,
    ) -> None:
        self.items = items
        self.source = source
        self.grid = grid
        self.ice = ice
        self.preview = preview
        self.is_synthetic = is_synthetic(items)
        native = grid.zoom_out(0.5) if preview else grid
        self.table, self._files = tabulate_scenes(items, source, glacier, native)

        files = self.files
        self.tiling = divide_grid(items, files, source, grid, ice if wanted is None else wanted)
        self.bands = [source.image] if preview else choose_bands(files, source)
        self.is_classified = source.mask_kind in set(files.band)
        #: The last estimate of each band, which reads some headers.
        self._sizes: dict[str, tuple[float, float]] = {}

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
        for band, files in self.files.groupby("band"):
            if band in (*self.bands, self.source.mask_kind) and band not in self._sizes:
                self._sizes[str(band)] = estimate_bytes(files.to_dict("records"), self.tiling)
        total = np.zeros(2)
        for band, sizes in self._sizes.items():
            total += np.multiply(sizes, share if band in self.bands else 1)
        download, disk = total.tolist()
        return download, disk

    def screen(self, max_scenes: int, close_pairs: int = 0, ground: Mask | None = None) -> None:
        """Read the small classifications, and drop the useless scenes.

        The share of ``snow`` is that on some `ground` beside the ice.
        """
        self.count_scenes(max_scenes)
        require_consent(self.files.bucket)
        private = self.table.id[self.table.cause == PRIVATE]
        if len(private):
            message = f"left out, because their files are not public: {listed(private)}"
            warnings.warn(message, stacklevel=2)
        if self.is_classified:
            self._drop(find_cloudiest(self.used, max_scenes))
            self._measure_each(lambda files: self._measure_classes(files, ground), "clouds")
        self._drop(find_useless(self.used, max_scenes, close_pairs))

    def _measure_classes(self, files: Bands, ground: Mask | None) -> dict[str, Any]:
        kind = self.source.mask_kind
        everywhere, on_ice, on_ground = np.zeros((3, WATER + 1))
        for square in self.tiling.squares:
            view = to_view(read_tiles(files[kind], self.tiling, square), kind)
            window = self.tiling.window(square)
            everywhere += np.bincount(view.ravel(), minlength=WATER + 1)
            on_ice += np.bincount(view[self.ice[window]], minlength=WATER + 1)
            if ground is not None:
                on_ground += np.bincount(view[ground[window]], minlength=WATER + 1)

        ice = max(on_ice.sum(), 1)
        clear_ground = on_ground[BARE:].sum()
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

    def _fetch_scene(self, files: Bands, bands: Sequence[str]) -> dict[str, Any]:
        # 1. The matched band must show something on the ice.
        tiling, tiles = self.tiling, files[bands[0]]
        samples, extremes, shown = [], set(), 0
        for square in tiling.squares:
            image = read_tiles(tiles, tiling, square)
            samples.append(thin_out(image, tiling))
            on_ice = image[self.ice[tiling.window(square)] & np.isfinite(image)]
            if on_ice.size:
                extremes |= {on_ice.min(), on_ice.max()}
                shown += on_ice.size
        if not shown:
            return {"verdict": "drop", **NO_ICE._asdict()}
        if len(extremes) == 1:
            return {"verdict": "drop", "reason": "has the same value everywhere on the glacier"}

        # 2. Only then are the further bands worth their download.
        for band in bands[1:]:
            for file in files[band]:
                tiling.check_version(file)
                for square in list_missing(file, tiling, tiling.squares):
                    read_square(file, tiling, square)

        # 3. Dark pixels can overrule the offset of the item.
        facts = {"no_data": 1 - shown / np.count_nonzero(self.ice), "offset": tiles[0]["offset"]}
        if has_lost_offset(tiles, samples):
            facts |= {"offset": 0.0, "offset_reason": "already removed, as dark pixels show"}
        return facts

    def open(self) -> xr.Dataset:
        """Open the scenes as a lazy cube without their clouds, NaN far from the ice."""
        used, files = self.used, self.files
        unchecked = files[files.scene.isin(used.id[used.offset.isna()]) & has_stated_offset(files)]
        by_scene = _group(unchecked)
        tiles = [by_scene[name][self.source.image] for name in used.id]
        cube = self.open_with_clouds(used).drop_vars("offset")
        return hide_clouds(correct_offsets(cube, tiles, self.tiling))

    def open_with_clouds(self, scenes: pd.DataFrame) -> xr.Dataset:
        """Open some of the scenes with their classification and their ``offset``."""
        return open_scenes(self.items, self.files, scenes, self.bands, self.source, self.tiling)

    def _measure_each(self, measure: Callable[[Bands], dict[str, Any]], step: str) -> None:
        """Enter the results of reading each scene into the table, and drop unreadable scenes."""
        self._sizes.clear()
        names, files = self.used.id, self.files
        by_scene = _group(files)
        # A later attempt would find the same damage in local files.
        is_local = not any(map(is_remote, files.link))
        most_lost = len(names) if is_local else max(MAX_UNREADABLE * len(names), 1)
        lost = []

        bar = tqdm(desc=step, total=len(names), unit="scene", file=sys.stdout, delay=1)
        with bar, _readers() as pool:
            tasks = [pool.apply_async(measure, [by_scene[name]]) for name in names]
            for (row, name), task in zip(names.items(), tasks, strict=True):
                try:
                    facts = task.get()
                except DamageError as error:
                    reason = str(error).removeprefix(f"{name} ")
                    facts = {"verdict": "drop", "cause": UNREADABLE, "reason": reason}
                    lost.append(name)
                    if len(lost) > most_lost:
                        raise SceneError(
                            f"{len(lost)} of {len(names)} scenes are missing or damaged; {error}. "
                            "Repeat the command later to resume, or use another --source"
                        ) from None
                self.table.loc[row, list(facts)] = list(facts.values())
                bar.update()
        if lost:
            warnings.warn(f"left out as unreadable: {listed(lost)}", stacklevel=3)

    def _drop(self, drops: dict[Any, Drop]) -> None:
        self._sizes.clear()
        drop_scenes(self.table, drops)


def _group(files: pd.DataFrame) -> dict[str, Bands]:
    """Sort the rows of a table of files by their scene and their band."""
    by_scene: dict[str, Bands] = defaultdict(lambda: defaultdict(list))
    for file in files.to_dict("records"):
        by_scene[file["scene"]][file["band"]].append(file)
    return by_scene


@contextmanager
def _readers() -> Iterator[ThreadPool]:
    """Start threads that end with an error; unlike an executor, Ctrl-C leaves a stalled one."""
    # pandas enables all deprecation warnings for a moment, which threads can make permanent.
    with warnings.catch_warnings(), ThreadPool(WORKERS) as pool:
        try:
            yield pool
        except Exception:
            pool.terminate()
            pool.join()
            raise
