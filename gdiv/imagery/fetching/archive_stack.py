"""The scenes of one stack in an archive: screen them, fetch them, and open them as a lazy cube."""

import sys
import warnings
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any, TypeVar

import dask.array as da
import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.base.errors import counted, listed
from gdiv.base.files import hash_parts
from gdiv.catalog import Glacier, Source
from gdiv.imagery.cube import apply_mask, label_scenes, scene_items
from gdiv.imagery.fetching.cached import CachedAsset, UnreadableError, chunks_near, window_of
from gdiv.imagery.fetching.stack_cube import choose_bands, find_useless, label_stack
from gdiv.imagery.files.reprojection import CHUNK, Window
from gdiv.imagery.grid import pixel_centres
from gdiv.imagery.judging.verdicts import WORKERS, screen_acquisitions
from gdiv.imagery.masks import MIN_WATER_FRACTION
from gdiv.imagery.stac.archive import SceneError
from gdiv.imagery.stac.assets import MASK_VOID, asset_bytes, classify
from gdiv.imagery.stac.items import choose_offset, parse_item, parts_of, read_id
from gdiv.images.arrays import Image, Mask

Result = TypeVar("Result")
#: Part of the scenes that may be unreadable. Archives have single damaged files; more point to the
#: network, and a result from the rest would be worse than one from a later attempt.
MAX_UNREADABLE = 0.15
#: Reason for dropping a scene that lies beside a glacier.
NO_ICE = "has no data over the glacier"


class ArchiveStack:
    """Scenes over some ice. Each step drops scenes from `table`, that of `gdiv.judge_scenes`.

    Only chunks near the ice are read, or those near the `wanted` pixels.
    """

    def __init__(
        self,
        items: list[dict[str, Any]],
        source: Source,
        glacier: Glacier,
        grid: GeoBox,
        ice: Mask,
        wanted: Mask | None = None,
    ) -> None:
        self.source = source
        self.grid = grid
        self.ice = ice
        self.chunks = chunks_near(ice if wanted is None else wanted)
        self.table = screen_acquisitions(items, source, glacier, grid)
        self._require_two_dates()
        self.items = scene_items(items, self.table)
        self.bands = choose_bands(list(self.items.values()), source)
        self.assets = dict(self.bands)
        if source.mask and all(source.mask in each["assets"] for each in self.items.values()):
            self.assets["mask"] = source.mask
        self._sizes: dict[str, float] = {}

    @property
    def used(self) -> pd.DataFrame:
        """The rows of the scenes that remain."""
        return self.table[self.table.verdict == "use"]

    def missing_bytes(self, roles: Sequence[str]) -> float:
        """Estimate the bytes of some assets that are not in the cache, from a few headers."""
        rows, columns = self.grid.shape.yx
        parts = [
            self.grid[y.start : min(y.stop, rows), x.start : min(x.stop, columns)]
            for y, x in map(window_of, self.chunks)
        ]
        total = 0.0
        for role in roles:
            assets = (self._asset(name, role) for name in self.used.id)
            tiles = [t for asset in assets if not asset.path.exists() for t in parts_of(asset.item)]
            if role not in self._sizes:
                name = self.assets[role]
                self._sizes[role] = asset_bytes(tiles, name, self.source, self.grid, parts=parts)
            total += len(tiles) * self._sizes[role]
        return total

    def screen(self, max_scenes: int) -> Mask:
        """Read the small classifications, drop the useless scenes, and return the usual water."""
        clear_count, water_count = np.zeros((2, *self.ice.shape), np.uint16)
        if "mask" in self.assets:
            for row, (clear, water) in self._each_scene(self._classify, "clouds"):
                self.table.loc[row, "clear"] = clear[self.ice].mean()
                clear_count += clear
                water_count += water & clear
        for row, reason in find_useless(self.used, "mask" in self.assets, max_scenes).items():
            self._drop(row, reason)
        self._require_two_dates()
        return water_count >= np.maximum(MIN_WATER_FRACTION * clear_count, 1)

    def fetch(self) -> None:
        """Bring all bands into the cache, and drop the scenes that show nothing."""
        for row, has_ice in self._each_scene(self._fetch_scene, "images"):
            if not has_ice:
                self._drop(row, NO_ICE)
                continue
            image = self._asset(self.table.id[row], "image")
            self.table.loc[row, ["offset", "offset_reason"]] = _find_offset(image)
        self._require_two_dates()

    def open(self) -> xr.Dataset:
        """Open the cube of `load_stack_cube`, NaN far from the ice; it reads through the cache."""
        rows = self.used
        reflectance = self._open_assets(rows, list(self.bands))
        items = [self.items[name] for name in rows.id]
        cube = label_stack(reflectance, self.bands, rows, items, self.source, self.grid)
        return cube.drop_vars("offset")  # it is known only when a scene is read

    def open_clear(self, rows: pd.DataFrame, window: Window) -> xr.Dataset:
        """Open a window of some fetched scenes as the cube of `gdiv.load_cube`, from the cache."""
        image = self._open_assets(rows, ["image"])[:, 0, *window]
        mask = self._open_assets(rows, ["mask"])[:, 0, *window] if "mask" in self.assets else None
        cube = apply_mask(image, mask, self.source)
        items = [self.items[name] for name in rows.id]
        return label_scenes(cube, rows, items, self.source, self.grid[window])

    def _open_assets(self, rows: pd.DataFrame, roles: list[str]) -> xr.DataArray:
        """Open either the mask, or the reflectance of the image and of further bands."""
        is_mask = roles == ["mask"]
        scenes = [[self._asset(name, role) for role in roles] for name in rows.id]
        shape = (len(scenes), len(roles), *self.ice.shape)
        token = hash_parts(*(asset.key for scene in scenes for asset in scene))
        lazy = da.map_blocks(
            partial(_read_chunk, scenes),
            name=f"scenes-{token}",
            chunks=da.core.normalize_chunks((1, 1, CHUNK, CHUNK), shape),
            meta=np.empty((0,) * len(shape), np.uint16 if is_mask else np.float32),
        )
        return xr.DataArray(lazy, pixel_centres(self.grid), ("time", "band", "y", "x"))

    def _asset(self, name: str, role: str) -> CachedAsset:
        item = self.items[name]
        return CachedAsset(item, self.source, role, self.assets[role], self.grid, self.chunks)

    def _classify(self, name: str) -> Mask:
        mask = self._asset(name, "mask")
        layers = np.zeros((2, *self.ice.shape), bool)
        for chunk in self.chunks:
            clear, _, water = classify(mask.read(chunk), self.source.mask_kind)
            layers[:, *window_of(chunk)] = clear, water
        return layers

    def _fetch_scene(self, name: str) -> bool:
        image, *colours = (self._asset(name, role) for role in self.bands)
        on_ice = (image.read(chunk)[self.ice[window_of(chunk)]] for chunk in self.chunks)
        if not any(np.isfinite(values).any() for values in on_ice):
            return False
        for colour in colours:
            colour.read_dark()
        return True

    def _each_scene(self, read: Callable[[str], Result], step: str) -> Iterator[tuple[int, Result]]:
        """Read scenes in parallel, and yield their rows and results; drop unreadable ones."""
        names = self.used.id
        lost = []
        pool = ThreadPoolExecutor(WORKERS)
        bar = tqdm(
            desc=step, total=len(names), unit="scene", file=sys.stdout, mininterval=1, delay=1
        )
        try:
            futures = {row: pool.submit(read, name) for row, name in names.items()}
            for done, row in enumerate(names.index, 1):
                try:
                    yield row, futures.pop(row).result()
                except UnreadableError as error:
                    self._drop(row, str(error))
                    lost.append(names[row])
                    if len(lost) > max(MAX_UNREADABLE * len(names), 1):
                        raise SceneError(
                            f"{len(lost)} of the first {done} scenes {error}; check the network "
                            f"and repeat the command, which then resumes, or use another --source"
                        ) from None
                bar.update()
        finally:
            bar.close()
            pool.shutdown(cancel_futures=True)
        if lost:
            warnings.warn(f"left out as unreadable: {listed(lost)}", stacklevel=2)

    def _drop(self, row: int, reason: str) -> None:
        self.table.loc[row, ["verdict", "reason"]] = "drop", reason

    def _require_two_dates(self) -> None:
        if self.used.date.dt.date.nunique() < 2:
            reasons = listed(self.table.reason[self.table.verdict == "drop"])
            raise SceneError(
                f"{self.source.label} has {counted(len(self.used), 'usable scene')}, but a stack "
                f"needs two dates; widen --years or --season. Left out: {reasons or 'none'}"
            )


def _find_offset(image: CachedAsset) -> tuple[float, str]:
    stated = parse_item(image.item, image.source.image).offset
    return choose_offset(stated, image.source.offset, image.read_dark())


def _read_chunk(scenes: list[list[CachedAsset]], block_info: dict[None, Any]) -> Image:
    block = block_info[None]
    scene, band, row, column = block["chunk-location"]
    asset = scenes[scene][band]
    is_mask = asset.role == "mask"
    if (row, column) not in asset.chunks:
        void = np.uint16(MASK_VOID[asset.source.mask_kind]) if is_mask else np.float32(np.nan)
        return np.full(block["chunk-shape"], void)
    try:
        numbers = asset.read((row, column))[None, None]
        if is_mask:
            return numbers
        offset, _ = _find_offset(scenes[scene][0])
    except UnreadableError as error:
        name = read_id(asset.item)
        raise SceneError(f"{name} {error}; try again, or leave this scene out") from None
    return numbers * np.float32(asset.source.scale) + np.float32(offset)
