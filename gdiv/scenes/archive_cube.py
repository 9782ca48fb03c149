"""Open rows of the table of an archive's scenes as a lazy cube; the table may be a stored one."""

from collections.abc import Sequence

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import SceneError
from gdiv.catalog import Source
from gdiv.pixels.arrays import Mask
from gdiv.scenes.by_place import find_corner
from gdiv.scenes.choose import list_tiles
from gdiv.scenes.clouds import BARE, SNOW, UNKNOWN, WATER, hide_clouds, read_views
from gdiv.scenes.cube import has_stated_offset, open_files
from gdiv.scenes.fetch import Lattice
from gdiv.scenes.item_tables import list_files
from gdiv.scenes.sensors import FURTHER_BANDS, parse_baseline
from gdiv.scenes.stac_items import Item, is_synthetic, read_id


def load_cube(
    items: list[Item], scenes: pd.DataFrame, source: Source, grid: GeoBox, near: Mask | None = None
) -> xr.Dataset:
    """Load the usable scenes as a lazy cube; no pixel is read until it is computed or saved.

    Parameters
    ----------
    items : list of dict
        STAC items, as from `gdiv.find_items`.
    scenes : pandas.DataFrame
        Scene table from `gdiv.judge_scenes`. Scenes with the verdict "use" are loaded.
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
    """
    used = scenes[scenes.verdict == "use"]
    files = find_files(items, used, source)
    lattice = divide_grid(items, files, source, grid, near)
    return select_clear(open_scenes(items, files, used, [source.image], source, lattice))


def load_stack(
    items: list[Item], scenes: pd.DataFrame, source: Source, grid: GeoBox, near: Mask | None = None
) -> xr.Dataset:
    """Load every scene that shows some ice as a lazy cube, in up to three bands.

    Parameters
    ----------
    items, scenes, source, grid, near : object
        As in `gdiv.load_cube`. Scenes that are too cloudy for single pairs are loaded too.

    Returns
    -------
    xarray.Dataset
        For `gdiv.velocity_from_stack`: ``reflectance`` (scene, band, y, x), NaN under cloud, with
        ``time`` and ``orbit``. If the source has a classification, that is read now, and the cube
        marks ``water``.
    """
    useful = scenes.dropna(subset="offset")
    files = find_files(items, useful, source)
    lattice = divide_grid(items, files, source, grid, near)
    cube = open_scenes(items, files, useful, choose_bands(files, source), source, lattice)
    return hide_clouds(cube.drop_vars("offset"))


def find_files(items: list[Item], scenes: pd.DataFrame, source: Source) -> pd.DataFrame:
    """Make the table of the files of some scenes that have been judged."""
    if scenes.empty:
        raise SceneError("no scene is usable; the table of scenes gives the reason for each")
    by_id = {read_id(item): item for item in reversed(items)}  # the first of equal ones counts
    tiles = [by_id[tile] for scene in scenes.itertuples() for tile in list_tiles(scene)]
    files = list_files(tiles, source)
    if files.fault.any():
        lost = files[files.fault != ""].iloc[0]
        raise SceneError(f"{lost.id}: {lost.fault}; restore its file, or judge the scenes again")
    return select_files(files, scenes)


def select_files(files: pd.DataFrame, scenes: pd.DataFrame) -> pd.DataFrame:
    """Select the files of some scenes, name their ``scene``, and apply any corrected offset."""
    rows = [(tile, row.id, row.offset) for row in scenes.itertuples() for tile in list_tiles(row)]
    tiles = pd.DataFrame(rows, columns=["id", "scene", "corrected"])
    files = tiles.merge(files, on="id").astype({"scale": float, "offset": float})
    corrected = files.pop("corrected").astype(float)
    is_corrected = has_stated_offset(files) & corrected.notna()
    return files.assign(offset=files.offset.mask(is_corrected, corrected))


def choose_bands(files: pd.DataFrame, source: Source) -> list[str]:
    """Name the image, and the further bands that all tiles have on the same pixels."""
    grids = {band: list(own.grid) for band, own in files.groupby("band")}
    assets = {str(colour): asset for colour, asset in source.colour.items()}
    further = [assets[colour] for colour in FURTHER_BANDS if assets.get(colour) in grids]
    shared = [band for band in further if grids[band] == grids[source.image]]
    return list(dict.fromkeys([source.image, *shared]))


def divide_grid(
    items: list[Item], files: pd.DataFrame, source: Source, grid: GeoBox, wanted: Mask | None = None
) -> Lattice:
    """Divide a grid by all items, so that any selection of `files` finds its squares cached."""
    return Lattice(files, grid, wanted, find_corner(items, source.image, grid))


def open_scenes(
    items: list[Item],
    files: pd.DataFrame,
    scenes: pd.DataFrame,
    bands: Sequence[str],
    source: Source,
    lattice: Lattice,
) -> xr.Dataset:
    """Open some scenes with `open_files`, under their identifiers and with their ``offset``."""
    facts = {
        "time": scenes.date.to_numpy("datetime64[ns]"),
        "season_year": scenes.season_year.to_numpy(np.int32),
        "orbit": scenes.orbit.fillna(0).to_numpy(np.int32),
        "baseline": [parse_baseline(each) for each in scenes.baseline],
        "resolution": float(lattice.grid.affine.a),
        "offset": scenes.offset.to_numpy(float),
    }
    names = list(scenes.id)
    cube = open_files(files, pd.DataFrame(facts, names), bands, lattice)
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
