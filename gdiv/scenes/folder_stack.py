"""All scenes of a folder as one lazy cube of several bands, without a catalog."""

import warnings
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, check_limit, counted, listed
from gdiv.base.home import expanding_home
from gdiv.base.parallel import in_parallel
from gdiv.scenes.bands import GUESSED, ONLY
from gdiv.scenes.clouds import hide_clouds, with_masks
from gdiv.scenes.companions import find_companion
from gdiv.scenes.cube import has_stated_offset, is_too_dark, open_files, read_tiles, thin_out
from gdiv.scenes.elevation import TERRAIN_FILE, open_elevation
from gdiv.scenes.fetch import Lattice, make_lattice
from gdiv.scenes.folder import Folder
from gdiv.scenes.listing import DAMAGED, read_date
from gdiv.scenes.load import File
from gdiv.scenes.masks import SURROUNDINGS, UNSTABLE_FILE, check_margin, draw_masks
from gdiv.scenes.outlines import read_area
from gdiv.scenes.passes import are_newest, find_passes
from gdiv.scenes.placing import SIMILAR, cover, describe_difference, spanning_grid
from gdiv.scenes.rasters import SYNTHETIC_MARK, DamageError
from gdiv.scenes.sensors import CLASSES, FURTHER_BANDS

#: Size of the pixels above which a finer panchromatic band takes the place of all others, m.
FINEST_PAN = 10

#: Largest factor by which the most common pixels are enlarged to match finer ones. It admits
#: Landsat beside Sentinel-2 (3) and Sentinel-2 beside Planet (3.3), but no aerial images.
MAX_ENLARGEMENT = 4


@expanding_home
def open_stack(
    folder: str | Path,
    *,
    outline: str | Path | gpd.GeoDataFrame | None = None,
    stable: str | Path | gpd.GeoDataFrame | None = None,
    unstable: str | Path | gpd.GeoDataFrame | None = None,
    bands: str | Sequence[str | int] = "",
    elevation: str | Path | None = None,
    margin: float | None = None,
) -> xr.Dataset:
    """Open all scenes of a folder for `gdiv.velocity_from_stack`.

    The folder is read as by ``gdiv items``, with dates, orbits and cloud masks, but nothing is
    written to it. Tiles of one acquisition are joined, and other grids are resampled once, to the
    finer pixels. Each file is read once as a check; a damaged one is left out with a warning.

    Parameters
    ----------
    folder : path
        Folder of scenes, or one file with all of them: an archive, or netCDF with a time axis.
    outline : path or geopandas.GeoDataFrame, optional
        Polygons of the ice; by default the file ``outline`` of the folder.
    stable : path or geopandas.GeoDataFrame, optional
        Polygons of stable ground; by default the file ``stable``, or else all other ground.
    unstable : path or geopandas.GeoDataFrame, optional
        Polygons of other moving terrain, such as a neighbouring glacier; by default the file
        ``unstable``. Ground within `margin` of them is not stable.
    bands : str or sequence, optional
        Names or numbers of bands, perhaps separated by commas. By default near infrared, with blue
        and red where the scenes have them; or the finer panchromatic band of Landsat.
    elevation : path, optional
        Elevation model, to flag vectors that point uphill; by default ``dem.tif`` of the folder.
    margin : float, optional
        Smallest distance of stable ground from the ice, m; by default as in `gdiv.make_masks`.

    Returns
    -------
    xarray.Dataset
        Lazy ``reflectance`` (scene, band, y, x) with ``time``, ``orbit``, Sentinel-2's processing
        ``baseline`` and ``resolution``, the size of each scene's own pixels (m); the masks
        ``glacier`` and ``stable``; and ``elevation`` if there is a model. The attribute
        ``resampled`` counts the scenes that were on other grids.

    Raises
    ------
    InputError
        If a file cannot be used, damaged files leave fewer than two dates, or the outline is
        missing or lies elsewhere.
    """
    return open_folder(Folder(Path(folder)), outline, stable, unstable, bands, elevation, margin)


def open_folder(
    folder: Folder,
    outline: str | Path | gpd.GeoDataFrame | None,
    stable: str | Path | gpd.GeoDataFrame | None,
    unstable: str | Path | gpd.GeoDataFrame | None,
    bands: str | Sequence[str | int],
    elevation: str | Path | None,
    margin: float | None,
) -> xr.Dataset:
    """Open a folder as `open_stack` does; it then has the fate of each file."""
    # 1. Describe the files.
    names = bands.split(",") if isinstance(bands, str) else map(str, bands)
    files = _find_bands(folder, [name.strip() for name in names if name.strip()])
    images = files[files.band == files.band.iloc[0]]

    # 2. Choose the grid, and draw the masks.
    outline = find_companion(folder.root, "outline.geojson") if outline is None else outline
    if outline is None:
        raise InputError(f"{folder.root} has no file named outline; name one: --outline FILE")
    check_margin(margin)
    when = images.time.iloc[len(images) // 2]
    whole = spanning_grid(_choose_pixels(images), set(images.metric))
    ice = read_area(outline, "outline", whole, when)
    box = ice.total_bounds + SURROUNDINGS * np.array([-1, -1, 1, 1])
    grid = whole[cover(whole, GeoBox.from_bbox(tuple(box), whole.crs, shape=(8, 8), tight=True))]
    pixels = grid.width * grid.height
    check_limit("pixels", pixels, "the outline with its surroundings")
    check_limit("pixels times scenes", pixels * len(set(find_passes(images))), "the stack")
    stable = find_companion(folder.root, "stable.geojson") if stable is None else stable
    unstable = find_companion(folder.root, UNSTABLE_FILE) if unstable is None else unstable
    masks = draw_masks(ice, grid, when, margin, stable, unstable)
    if model := elevation or next(folder.root.glob(TERRAIN_FILE), None):
        masks["elevation"] = (("y", "x"), open_elevation(model, grid))

    # 3. Read each file once as a check, and join the tiles of each acquisition.
    lattice = make_lattice(files, grid)
    files = _check_files(folder, files, lattice)
    cube = _open_passes(files, lattice)
    return with_masks(hide_clouds(cube), masks)


def _find_bands(folder: Folder, names: list[str]) -> pd.DataFrame:
    """Make the table of the named bands, or of the default ones, and of the classifications."""
    tables = {name: folder.find(name) for name in names} or _find_default_bands(folder)
    first = next(iter(tables.values()))
    for table in tables.values():
        folder.use(table)
    lost = (name for name, fate in folder.fates.items() if " has no band " in fate)
    days = {day.date() for name in lost if (day := read_date(Path(name)))} - set(first.time.dt.date)
    if days:
        missing = f"{counted(len(days), 'date')} without the band {next(iter(tables))}"
        warnings.warn(f"left out {missing}: {listed(sorted(days))}", stacklevel=5)
    classes = folder.find_classes(first)
    # A scene would pass with all its clouds without the mask that it has.
    first = first.drop(classes.image[classes.band.isna()])
    layers = [
        table.assign(band=name) for name, table in (tables | {next(iter(tables)): first}).items()
    ]
    layers[0]["image"] = layers[0].index
    classes = classes.dropna(subset="band")
    return pd.concat([*layers, *[classes] * bool(len(classes))], ignore_index=True)


def _find_default_bands(folder: Folder) -> dict[str, pd.DataFrame]:
    """Find a finer panchromatic band, or else near infrared and the bands on the same pixels."""
    first = folder.find()
    fates, damage = dict(folder.fates), dict(folder.damage)

    def try_band(name: str) -> pd.DataFrame:
        with suppress(InputError):
            return folder.find(name)
        return first[:0]

    pan = try_band("pan") if first.resolution.min() > FINEST_PAN else first[:0]
    if set(pan.time) >= set(first.time) and pan.resolution.max() < first.resolution.min():
        folder.fates = fates
        return {"pan": pan}

    tables = {_name_band(first.iloc[0]): first}
    places = set(zip(first.time, first.metric, strict=True))
    taken = set(zip(first.link, first.number, strict=True))
    for name in FURTHER_BANDS:
        folder.damage = dict(damage)
        own = try_band(name)
        own = own.loc[[place in places for place in zip(own.time, own.metric, strict=True)]]
        is_complete = len(own) + len(folder.damage) - len(damage) >= len(first)
        if len(own) and is_complete and taken.isdisjoint(zip(own.link, own.number, strict=True)):
            tables[own.description.iloc[0] or name] = own
            damage = folder.damage
    folder.fates = fates | {name: folder.fates[name] for name in damage}
    folder.damage = damage
    return tables


def _name_band(file: pd.Series) -> str:
    if file.description or file["rank"] < ONLY:
        return str(file.description or "nir")
    return f"band {file.number}" if file["rank"] == GUESSED and file.number > 1 else "first"


def _choose_pixels(images: pd.DataFrame) -> GeoBox:
    """Most common grid among the finest pixels that two passes have; one scene shows no motion."""
    usual = Counter(images.resolution).most_common(1)[0][0]
    for size in sorted(set(images.resolution)):
        similar = images[images.resolution.between(size, SIMILAR * size)]
        if MAX_ENLARGEMENT * size >= usual and find_passes(similar).any():
            return Counter(similar.metric).most_common(1)[0][0]
    return Counter(images.metric).most_common(1)[0][0]


def _check_files(folder: Folder, files: pd.DataFrame, lattice: Lattice) -> pd.DataFrame:
    """Leave out the damaged files, and remove an offset that the pixels do not have."""

    def check(file: File) -> bool | DamageError:
        try:
            parts = (read_tiles([file], lattice, square) for square in lattice.squares)
            return is_too_dark(np.concatenate([thin_out(part, lattice) for part in parts]))
        except DamageError as error:
            return error

    results = pd.Series(in_parallel(check, files.to_dict("records")), files.index, object)
    is_damaged = results.map(lambda each: isinstance(each, DamageError)).astype(bool)
    for name, error in zip(files.id[is_damaged], results[is_damaged], strict=True):
        folder.damage[name] = str(error)
        folder.fates[name] = f"left out: {error}{DAMAGED}"
    is_lost = files.id.isin(folder.damage) | files.image.isin(files.image[is_damaged].dropna())
    is_first = files.band == files.band.iloc[0]
    folder.require_two_dates(files[is_first & ~is_lost])
    folder.warn_of_damage()

    dark_times = files.time[is_first & ~is_damaged & results.astype(bool)]
    is_removed = has_stated_offset(files) & files.time.isin(dark_times)
    return files.assign(offset=files.offset.mask(is_removed, 0))[~is_lost]


def _open_passes(files: pd.DataFrame, lattice: Lattice) -> xr.Dataset:
    """Open the acquisitions that have the first band, each in its newest version."""
    bands = [band for band in dict.fromkeys(files.band) if band not in CLASSES]
    files = files.assign(scene=find_passes(files))
    files = files[files.groupby(["scene", "band"]).baseline.transform(are_newest).astype(bool)]
    images = files[files.band == bands[0]]
    facts = {"time": "last", "orbit": "last", "baseline": "last", "resolution": "max"}
    cube = open_files(files, images.groupby("scene").agg(facts), bands, lattice)

    size, reasons = lattice.grid.affine.a, Counter[str]()
    for grid, resolution in zip(images.grid, images.resolution, strict=True):
        if reason := describe_difference(grid, lattice.grid):
            is_coarser = resolution > SIMILAR * size
            reasons[f"{reason}, interpolated to {size:g} m" if is_coarser else reason] += 1
    if reasons:
        counts = (f"{counted(count, 'scene')} ({reason})" for reason, count in reasons.items())
        cube.attrs["resampled"] = "; ".join(counts)
    return cube.assign_attrs({SYNTHETIC_MARK: "true"} if images.is_synthetic.any() else {})
