"""The overview of a region: its table, its map, and a STAC collection of its products."""

import json
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

import geopandas as gpd
import matplotlib.pyplot as plt
import pandas as pd
import pystac
import shapely
from matplotlib.colors import LogNorm, Normalize
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator, NullLocator, StrMethodFormatter

from gdiv.base.escaping import encode_csv, escape_figure
from gdiv.base.safe_writing import Content, encode_shapes
from gdiv.figures.style import QUANTITY, SPEED, styled
from gdiv.region.folders import OUTLINE, PRODUCTS, TABLE
from gdiv.scenes.grid import box_polygon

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
