"""Join the glaciers of a region: their mosaic with its page, their table, and their map.

A mosaic is written tile by tile, and is never resampled.
"""

import json
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import pystac
import shapely
import xarray as xr
from matplotlib.colors import LogNorm, Normalize
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator, NullLocator, StrMethodFormatter

from gdiv.base.conventions import MARKS
from gdiv.base.escaping import encode_csv, escape_figure
from gdiv.base.files import hash_file, read_record
from gdiv.base.hashes import hash_values
from gdiv.base.safe_writing import Content, encode_shapes, remove_scratch
from gdiv.figures.report import MAX_CELLS, render_atlas_page
from gdiv.figures.report_contents import REPORT
from gdiv.figures.style import QUANTITY, SPEED, styled
from gdiv.geo.grid import box_polygon, crs_of, with_crs
from gdiv.jobs.output_folder import CHECKSUMS, Replaced, check_outputs, is_unfinished
from gdiv.jobs.solving import save_product
from gdiv.maps.field import find_ice
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.stores import CF_ATTRIBUTES, STORE
from gdiv.maps.tiled import (
    StoredMap,
    Tile,
    blank_like,
    list_maps,
    list_tiles,
    write_tiles,
)
from gdiv.maps.uncertainty import SHARED_ERROR
from gdiv.maps.years import without_years
from gdiv.pixels.arrays import Series, Window, meet, overlap, within
from gdiv.region.folders import ATLAS, OUTLINE, PAGE, PRODUCTS, TABLE, list_sheets

#: Decimals of a pixel to which the grids of one mosaic agree.
DECIMALS = 2


class Lattice(NamedTuple):
    """The pixels of a grid, without its extent."""

    crs: str
    spacing: float
    phases: tuple[float, ...]


def open_mean(path: Path) -> xr.Dataset:
    """Open a stack lazily, without its years: their dates differ between glaciers."""
    return without_years(StoredMap(path).dataset)


def lattice_of(velocity: xr.Dataset) -> Lattice:
    """Describe the pixels of a velocity; equal ones can be joined."""
    spacing = float(f"{velocity.x.values[1] - velocity.x.values[0]:.8g}")
    phases = (round(float(velocity[axis][0]) / spacing % 1, DECIMALS) % 1 for axis in "yx")
    return Lattice(crs_of(velocity).to_string(), spacing, tuple(phases))


def write_mosaic(glaciers: Sequence[xr.Dataset], path: Path) -> StoredMap:
    """Store the ice of some results of `open_mean`; a glacier with a verdict gets no vectors."""
    spacing = lattice_of(glaciers[0]).spacing
    y, rows = _span([each.y.values for each in glaciers], -spacing)
    x, columns = _span([each.x.values for each in glaciers], spacing)
    placed = list(zip(zip(rows, columns, strict=True), glaciers, strict=True))
    write_tiles(_each_tile(placed, y, x), y, x, path)
    stored = StoredMap(path)
    stored.update(xr.Dataset(attrs=_describe([each.attrs for each in glaciers])))
    return stored


def _span(axes: list[Series], step: float) -> tuple[Series, list[slice]]:
    """One axis that contains all others, and their places on it."""
    first = min((axis[0] for axis in axes), key=lambda value: value / step)
    starts = [round((axis[0] - first) / step) for axis in axes]
    spans = [slice(start, start + len(axis)) for start, axis in zip(starts, axes, strict=True)]
    return first + step * np.arange(max(span.stop for span in spans)), spans


def _each_tile(placed: list[Tile], y: Series, x: Series) -> Iterator[Tile]:
    # A glacier with an elevation model defines one more flag.
    model = max((each for _, each in placed), key=lambda each: len(each["flags"].flag_masks))
    crs = crs_of(model).to_wkt()
    model = model.reset_coords(drop=True).drop_encoding().drop_attrs(deep=False)
    for window in list_tiles((len(y), len(x))):
        if near := [(place, each) for place, each in placed if meet(place, window)]:
            tile = blank_like(model, y[window[0]], x[window[1]])
            for place, glacier in near:
                common = overlap(place, window)
                _paste(_select(glacier, common, place), _select(tile, common, window))
            yield window, with_crs(tile, crs)


def _select(velocity: xr.Dataset, window: Window, outer: Window) -> xr.Dataset:
    rows, columns = within(window, outer)
    return velocity.isel(y=rows, x=columns)


def _paste(glacier: xr.Dataset, target: xr.Dataset) -> None:
    ice = find_ice(glacier) & target.v.isnull().values
    if glacier.attrs["verdict"]:
        target["flags"].values[ice] = FLAGS["no_vector"]
    elif ice.any():
        for name in list_maps(target):
            target[name].values[ice] = glacier[name].values[ice]


def _describe(glaciers: list[dict[Any, Any]]) -> dict[str, Any]:
    first = min(each["date_start"] for each in glaciers)
    last = max(each["date_end"] for each in glaciers)
    is_synthetic = any(each.get("synthetic") == "true" for each in glaciers)
    travels = {each["travel_years"] for each in glaciers}
    title = f"Mosaic of the mean surface velocity, from scenes of {first} to {last}"
    if parts := [each[PART_OF_YEAR] for each in glaciers if PART_OF_YEAR in each]:
        title += f"; within the {parts[0]} for {len(parts)} of {len(glaciers)} glaciers"
    return {
        **CF_ATTRIBUTES,
        "title": title,
        "date_start": first,
        "date_end": last,
        **{
            name: "; ".join(dict.fromkeys(each[name] for each in glaciers))
            for name in ("matcher", "source", "licence")
        },
        # One value must serve the mean of any area, so it is the largest.
        SHARED_ERROR: max(each.get(SHARED_ERROR, 0.0) for each in glaciers),
        **({"travel_years": travels.pop()} if len(travels) == 1 else {}),
        **(MARKS if is_synthetic else {}),
    }


#: Folder of a region that holds a mosaic until its files are written.
SCRATCH = ".mosaic"


def write_atlas(table: pd.DataFrame, replaced: Replaced) -> None:
    """Write one sheet per grid for the `table` of a region, beginning with the most glaciers."""
    folder = replaced.folder
    by_grid: dict[Lattice, dict[str, xr.Dataset]] = {}
    for key in table.glacier[table.status == "done"]:
        velocity = open_mean(folder / key / PRODUCTS / STORE)
        by_grid.setdefault(lattice_of(velocity), {})[key] = velocity
    ordered = enumerate(sorted(by_grid.values(), key=len, reverse=True), 1)
    sheets = {ATLAS if n == 1 else f"{ATLAS}.{n}": glaciers for n, glaciers in ordered}
    replaced.set_aside(path.name for path in list_sheets(folder) if path.name not in sheets)
    pages = {key: f"../{name}/{PAGE}" for name, keys in sheets.items() for key in keys}
    reports = {key: f"../{key}/{PRODUCTS}/{REPORT}" for key in pages}
    table = table.assign(page=table.glacier.map(pages), report=table.glacier.map(reports))
    for name, glaciers in sheets.items():
        _write_sheet(glaciers, table, replaced.within(name))


def _write_sheet(glaciers: dict[str, xr.Dataset], table: pd.DataFrame, replaced: Replaced) -> None:
    region = replaced.folder.parent
    products = {key: region / key / PRODUCTS for key in glaciers}
    recipe = hash_values(table.to_csv(), [hash_file(p / CHECKSUMS) for p in products.values()])
    scratch = region / SCRATCH / STORE
    remove_scratch(scratch)
    if _is_current(replaced.folder, recipe):
        return
    print(f"writing {replaced.folder}", flush=True)
    stored = write_mosaic(list(glaciers.values()), scratch)
    stored.update(xr.Dataset(attrs={"recipe": recipe}))
    shown, _ = stored.thin(MAX_CELLS)
    shapes = {key: gpd.read_file(path / OUTLINE).geometry[0] for key, path in products.items()}
    page = render_atlas_page(region.name, shown, table, gpd.GeoSeries(shapes, crs=4326))
    files = {PAGE: lambda path: path.write_text(page, encoding="utf-8", errors="replace")}
    save_product(shown, replaced.folder.name, replaced, files, stored=stored)
    remove_scratch(scratch)


def _is_current(sheet: Path, recipe: str) -> bool:
    if read_record(sheet / STORE / ".zattrs").get("recipe") != recipe or is_unfinished(sheet):
        return False
    return set(check_outputs(sheet).values()) == {""}


#: Files that `plan_summary` may make.
SUMMARY_FILES = (TABLE, "collection.json", "map.gpkg", "map.png")
#: Minimum speed on the colour scale, m/yr.
SLOW = 1.0
#: Number of glaciers up to which their names are drawn.
MAX_NAMES = 12


def plan_summary(table: pd.DataFrame, folder: Path) -> dict[str, Content]:
    """Make `SUMMARY_FILES`: the table of a region, its map, and a STAC collection of products."""
    files: dict[str, Content] = {TABLE: encode_csv(table)}
    done = {key: folder / key / PRODUCTS for key in table.glacier[table.status == "done"]}
    if not done:
        return files
    items = {
        key: json.loads((products / "item.json").read_text(encoding="utf-8"))
        for key, products in done.items()
    }
    files["collection.json"] = json.dumps(_collection(items, folder), indent=1)
    shapes = [gpd.read_file(products / OUTLINE).geometry.iloc[0] for products in done.values()]
    places = gpd.GeoDataFrame({"glacier": list(done)}, geometry=shapes, crs=4326)
    mapped = places.merge(table, on="glacier")
    files["map.gpkg"] = encode_shapes(mapped, "GPKG", "glaciers")
    stated = mapped[(mapped.verdict == "") & mapped.mean_speed.notna()]
    if not stated.empty:
        figure = _plot(stated)
        plt.close(figure)
        files["map.png"] = partial(figure.savefig, dpi=150, bbox_inches="tight")
    return files


def _collection(items: dict[str, dict[str, Any]], folder: Path) -> dict[str, Any]:
    boxes = [box_polygon(item["bbox"]) for item in items.values()]
    dates = [
        datetime.fromisoformat(item["properties"][name]).astimezone(UTC)
        for item in items.values()
        for name in ("start_datetime", "end_datetime")
    ]
    span: list[datetime | None] = [min(dates), max(dates)]
    extent = pystac.Extent(
        pystac.SpatialExtent([list(shapely.union_all(boxes).bounds)]),
        pystac.TemporalExtent([span]),
    )
    collection = pystac.Collection(
        id=folder.resolve().name, description="Glacier velocity from gdiv", extent=extent
    )
    content = collection.to_dict(include_self_link=False)
    content["links"] = [
        {"rel": "item", "href": f"./{key}/{PRODUCTS}/item.json", "type": "application/geo+json"}
        for key in items
    ]
    return content


@styled()
def _plot(mapped: gpd.GeoDataFrame) -> Figure:
    figure, axes = plt.subplots(
        1, 2, figsize=(9, 4), sharex=True, sharey=True, layout="constrained"
    )
    points = mapped.geometry.representative_point()
    synthetic = "synthetic glaciers: " if mapped.synthetic.any() else ""
    speeds = mapped.mean_speed.clip(lower=SLOW)
    norms = {
        "speed": (speeds, LogNorm(speeds.min(), speeds.max() * 1.01), SPEED),
        "error": (mapped.mean_error, Normalize(0, mapped.mean_error.max()), QUANTITY),
    }
    for axis, (quantity, (values, norm, colours)) in zip(axes, norms.items(), strict=True):
        mapped.assign(value=values).plot("value", ax=axis, cmap=colours, norm=norm)
        # Small glaciers would not be visible without points.
        picture = axis.scatter(points.x, points.y, c=values, s=12, cmap=colours, norm=norm)
        if len(mapped) <= MAX_NAMES:
            for name, x, y in zip(mapped.name, points.x, points.y, strict=True):
                axis.annotate(escape_figure(name), (x, y), ha="center", fontsize=7)
        axis.set_title(f"{synthetic}{quantity} of the trusted ice (m/yr)")
        axis.set(xlabel="longitude (°E)", ylabel="latitude (°N)" if quantity == "speed" else "")
        bar = figure.colorbar(picture, ax=axis, shrink=0.8)
        if quantity == "speed":
            bar.ax.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
            bar.ax.yaxis.set_major_formatter(StrMethodFormatter("{x:g}"))
            bar.ax.yaxis.set_minor_locator(NullLocator())
    return figure
