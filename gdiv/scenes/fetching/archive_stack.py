"""The scenes of one stack in an archive: screen them, fetch them, and open them as a lazy cube."""

import sys
import warnings
from collections.abc import Callable, Iterator
from multiprocessing.pool import ThreadPool
from typing import Any, TypeVar

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.base.errors import check_limit, counted, listed
from gdiv.catalog import Glacier, Source
from gdiv.pixels.arrays import Mask
from gdiv.scenes.cube import apply_mask, describe_source, label_scenes, scene_items
from gdiv.scenes.fetching.by_place import find_corner
from gdiv.scenes.fetching.cached import AssetReader, CachedAsset, UnreadableError, ViewReader
from gdiv.scenes.fetching.lattice import Lattice
from gdiv.scenes.fetching.stack_cube import choose_bands, find_cloudiest, find_useless
from gdiv.scenes.files.cache import require_room
from gdiv.scenes.files.reprojection import CHUNK, Window
from gdiv.scenes.grid import pixel_centres
from gdiv.scenes.judging.verdicts import WORKERS, screen_acquisitions
from gdiv.scenes.loading import load_scenes, open_layer
from gdiv.scenes.stac.archive import SceneError
from gdiv.scenes.stac.assets import BAND_BYTES, SCL_SHADE, asset_bytes, classify
from gdiv.scenes.stac.items import OVERVIEW, PARTS, RESAMPLED, is_synthetic, parts_of

Result = TypeVar("Result")
#: Part of the scenes that may be unreadable. Archives have single damaged files; more point to the
#: network, and a result from the rest would be worse than one from a later attempt.
MAX_UNREADABLE = 0.15
#: Reason for dropping a scene that lies beside a glacier.
NO_ICE = "has no data over the glacier"


class ArchiveStack:
    """Scenes over some ice. Each step drops scenes from `table`, that of `gdiv.judge_scenes`.

    Only squares near the ice are read, or those near the `wanted` pixels. A `preview` reads one
    band from the overviews of the files, on a grid with pixels of twice their size.
    """

    def __init__(
        self,
        items: list[dict[str, Any]],
        source: Source,
        glacier: Glacier,
        grid: GeoBox,
        ice: Mask,
        wanted: Mask | None = None,
        preview: bool = False,
    ) -> None:
        self.source = source
        self.grid = grid
        self.ice = ice
        self.preview = preview
        wanted = ice if wanted is None else wanted
        self.lattice = Lattice(grid, wanted, find_corner(items, source.image, grid))
        self.table = screen_acquisitions(
            items, source, glacier, grid.zoom_out(0.5) if preview else grid
        )
        self._require_two_dates()
        self.items = scene_items(items, self.table)
        self.bands = choose_bands(list(self.items.values()), source)
        if preview:
            self.bands = {"image": source.image}
        self.assets = dict(self.bands)
        if source.mask and all(source.mask in each["assets"] for each in self.items.values()):
            self.assets["mask"] = source.mask
        self._sizes: dict[tuple[object, ...], float] = {}
        self._cached: dict[tuple[str, str], CachedAsset] = {}

    @property
    def used(self) -> pd.DataFrame:
        """The rows of the scenes that remain."""
        return self.table[self.table.verdict == "use"]

    def count_scenes(self, max_scenes: int) -> int:
        """Count the scenes if none is overcast, and raise a `LimitError` if they are too many."""
        count = int(self.used.season_year.value_counts().clip(upper=max_scenes).sum())
        check_limit("pixels times scenes", self.ice.size * count, "the stack")
        return count

    def estimate_bytes(self, max_scenes: int) -> tuple[float, float]:
        """Estimate the bytes to download and to add to the cache, if no scene is overcast."""
        share = self.count_scenes(max_scenes) / len(self.used)
        sizes = [
            self._missing_bytes(role) * (1 if role == "mask" else share) for role in self.assets
        ]
        download, disk = np.sum(sizes, 0).tolist()
        return download, disk

    def _missing_bytes(self, role: str) -> Any:
        """Estimate both for one asset of all scenes, from a few headers."""
        assets = [self.asset(name, role) for name in self.used.id]
        missing = {asset: squares for asset in assets if (squares := asset.missing())}
        squares = sorted({square for each in missing.values() for square in each})
        tiles = [tile for asset in missing for tile in parts_of(asset.item)]
        key = (role, *squares)
        if key not in self._sizes:
            parts = [self.lattice.grid_of(square) for square in squares]
            self._sizes[key] = asset_bytes(
                tiles, self.assets[role], self.source, self.grid, parts=parts
            )
        count = sum(map(len, missing.values()))
        download = len(tiles) * self._sizes[key] * count / max(len(missing) * len(squares), 1)
        # The cache compresses like the archive, but omits the squares of a block that are far away.
        return np.array([download, min(download, count * CHUNK**2 * BAND_BYTES)])

    def screen(self, max_scenes: int, close_pairs: int = 0) -> None:
        """Read the small classifications, and drop the useless scenes."""
        self.count_scenes(max_scenes)
        bare = pd.Series(1.0, self.table.index)
        if "mask" in self.assets:
            for row, reason in find_cloudiest(self.used, max_scenes).items():
                self._drop(row, reason)
            for row, shares in self._each_scene(self._inspect, "clouds"):
                self.table.loc[row, "clear"], bare[row] = shares
        scenes = self.used.assign(bare=bare)
        useless = find_useless(scenes, "mask" in self.assets, max_scenes, close_pairs)
        for row, reason in useless.items():
            self._drop(row, reason)
        self._require_two_dates()

    def _inspect(self, name: str) -> tuple[float, float]:
        """Find the clear share of the ice in a scene, and the bare share near it.

        Bare ice is often classified as snow, so the ground shows best whether snow has fallen.
        """
        kind = self.source.mask_kind
        clear_ice = clear_pixels = bare_pixels = 0
        for square in self.lattice.squares:
            classes = self.asset(name, "mask").read(square)
            clear, snow, _ = classify(classes, kind)
            is_shaded = (classes == SCL_SHADE) & (kind == "scl")
            clear_ice += int(np.count_nonzero(clear & self.ice[self.lattice.window(square)]))
            clear_pixels += int(np.count_nonzero(clear))
            bare_pixels += int(np.count_nonzero(clear & ~snow & ~is_shaded))
        return clear_ice / max(int(np.count_nonzero(self.ice)), 1), bare_pixels / max(
            clear_pixels, 1
        )

    def fetch(self) -> None:
        """Bring all bands into the cache, and drop the scenes that show nothing."""
        require_room(self.estimate_bytes(len(self.used))[1])
        for row, has_ice in self._each_scene(self._fetch_scene, "images"):
            if not has_ice:
                self._drop(row, NO_ICE)
                continue
            image = self.asset(self.table.id[row], "image")
            self.table.loc[row, ["offset", "offset_reason"]] = image.find_offset()
        self._require_two_dates()

    def open(self) -> xr.Dataset:
        """Open the cube of `load_scenes`, NaN far from the ice, through the cache."""
        rows = self.used
        scenes = pd.DataFrame(
            {
                "time": rows.date.to_numpy("datetime64[ns]"),
                "season_year": rows.season_year.to_numpy(np.int32),
                "orbit": rows.orbit.fillna(0).to_numpy(np.int32),
                # As a number, which every format stores.
                "baseline": pd.to_numeric(rows.baseline, errors="coerce").to_numpy(float),
                "resolution": float(self.grid.affine.a),
            }
        )
        bands = {asset: self._readers(rows, role) for role, asset in self.bands.items()}
        views = self._readers(rows, "mask", ViewReader) if "mask" in self.assets else []
        cube = load_scenes(scenes, bands, views, self.grid, self.lattice.chunks)
        if is_synthetic([self.items[name] for name in rows.id]):
            cube = cube.drop_vars("map_scale")  # the map plane of a twin is its ground
        cube = cube.assign_coords(scene=np.array(list(rows.id), np.dtypes.StringDType()))
        return cube.assign_attrs(source=describe_source(self.source))

    def open_clear(self, rows: pd.DataFrame, window: Window) -> xr.Dataset:
        """Open a window of some fetched scenes as the cube of `gdiv.load_cube`, from the cache."""

        def open_role(role: str) -> xr.DataArray:
            readers = self._readers(rows, role)
            lazy = open_layer(readers, readers[0].asset.void, self.grid, self.lattice.chunks)
            return xr.DataArray(lazy, pixel_centres(self.grid), ("time", "y", "x"))[:, *window]

        mask = open_role("mask") if "mask" in self.assets else None
        cube = apply_mask(open_role("image"), mask, self.source)
        items = [self.items[name] for name in rows.id]
        return label_scenes(cube, rows, items, self.source, self.grid[window])

    def _readers(
        self, rows: pd.DataFrame, role: str, kind: type[AssetReader] = AssetReader
    ) -> list[AssetReader]:
        return [kind(self.asset(name, role), self.asset(name, "image")) for name in rows.id]

    def asset(self, name: str, role: str) -> CachedAsset:
        """Return the image, the mask or a colour of a scene, by its identifier."""
        if (name, role) not in self._cached:
            item = self.items[name]
            if self.preview and role != "mask":
                first, *others = (
                    tile | {RESAMPLED: True, OVERVIEW: True} for tile in parts_of(item)
                )
                item = first | {PARTS: others}
            self._cached[name, role] = CachedAsset(
                item, self.source, role, self.assets[role], self.lattice
            )
        return self._cached[name, role]

    def _fetch_scene(self, name: str) -> bool:
        image, lattice = self.asset(name, "image"), self.lattice
        on_ice = (image.read(each)[self.ice[lattice.window(each)]] for each in lattice.squares)
        if not any(np.isfinite(values).any() for values in on_ice):
            return False
        image.find_offset()
        for role in self.bands:
            self.asset(name, role).fetch()
        return True

    def _each_scene(self, read: Callable[[str], Result], step: str) -> Iterator[tuple[int, Result]]:
        """Read scenes in parallel, and yield their rows and results; drop unreadable ones."""
        names = self.used.id
        lost = []
        pool = ThreadPool(WORKERS)  # unlike an executor, it lets Ctrl-C leave a stalled request
        bar = tqdm(
            desc=step, total=len(names), unit="scene", file=sys.stdout, mininterval=1, delay=1
        )
        try:
            futures = {row: pool.apply_async(read, [name]) for row, name in names.items()}
            for done, row in enumerate(names.index, 1):
                try:
                    yield row, futures.pop(row).get()
                except UnreadableError as error:
                    self._drop(row, str(error))
                    lost.append(names[row])
                    if len(lost) > max(MAX_UNREADABLE * len(names), 1):
                        raise SceneError(
                            f"{len(lost)} of the first {done} scenes {error}; check the network "
                            f"and repeat the command, which then resumes, or use another --source"
                        ) from None
                bar.update()
        except Exception:
            pool.terminate()
            pool.join()  # no thread may write after the error
            raise
        finally:
            bar.close()
            pool.terminate()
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
