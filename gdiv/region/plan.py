"""Plan a region: a catalog entry for each glacier of an inventory, and the cost of running it."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import pyproj
import shapely
from pydantic import ValidationError

from gdiv.base.errors import InputError, StudyError, counted, listed
from gdiv.base.safe_writing import remove_parts, write_shapes
from gdiv.catalog import Glacier, Profile, load_catalog
from gdiv.jobs.output_folder import CHECKSUMS
from gdiv.jobs.replaced import Replaced
from gdiv.region.costs import Estimate, estimate_rendered, estimate_stacks
from gdiv.scenes.by_place import find_climate
from gdiv.scenes.grid import box_polygon, choose_projection, study_grid
from gdiv.scenes.masks import SURROUNDINGS
from gdiv.scenes.outlines import RGI_COLUMNS, middle_of_years, read_inventory
from gdiv.scenes.spelling import match_names, suggest_names
from gdiv.study.opening import default_source, resolve_source
from gdiv.study.own_glacier import key_of

#: Files of the plan and of the results in the folder of a region.
PLAN = "plan.csv"
TABLE = "summary.csv"
#: File with the summary of a finished glacier, folder of its products, and its outline among them.
SUMMARY = "summary.json"
PRODUCTS = "products"
OUTLINE = "outline.geojson"
#: Folder of the atlas, and its page. Further grids have the folders ``atlas.2`` and so on.
ATLAS = "atlas"
PAGE = "index.html"
#: Default prices in US dollars: one core-hour, and storage of one gigabyte for a month. Order of
#: magnitude of large cloud providers in 2026.
CORE_HOUR = 0.05
GIGABYTE_MONTH = 0.023
MEGA, GIGA = 1e6, 1e9
#: Default minimum area of a glacier, km².
MIN_AREA = 1.0
#: Columns with the name of a glacier, in lower case.
NAME_COLUMNS = ("name", "glac_name", "display_name", "glacier", "glacier_name")
#: Expected range of speed, m/yr, which sets the colours of maps.
SPEED = [0, 200]
#: Square metres of a square kilometre.
KM2 = 1e6
#: Equal-area projection used to measure outlines.
EQUAL_AREA = 6933


def list_sheets(folder: Path) -> list[Path]:
    """List the folders of the atlas of a region, one per grid."""
    folders = [folder / ATLAS, *sorted(folder.glob(f"{ATLAS}.*"))]
    return [each for each in folders if (each / CHECKSUMS).exists()]


def describe_glaciers(
    outlines: Path,
    years: Sequence[int],
    folder: Path,
    min_area: float = MIN_AREA,
    season: tuple[str, str] | None = None,
    only: str = "",
) -> dict[str, dict[str, Any]]:
    """Make catalog entries by key for the glaciers of at least `min_area` km², largest first.

    `outlines` is a file such as a region of the Randolph Glacier Inventory; those of each glacier
    and its neighbours are written to `folder`. `years` are the first and last season year, and
    `season` is the first and last day (MM-DD) of each, by default as for `gdiv glacier`. `only`
    selects glaciers of any area, as in `select_glaciers`.
    """
    try:
        ice = read_inventory(outlines, middle_of_years(years)).to_crs(4326)
    except InputError as error:
        raise StudyError(f"the {error}") from None
    ice = ice.assign(km2=ice.to_crs(EQUAL_AREA).area / KM2).reset_index(drop=True)
    ice["label"] = _read_names(ice)
    ice["identifier"] = _identifiers(ice)
    is_chosen = select_glaciers(only, ice[["label", "identifier"]]) if only else ice.km2 >= min_area
    chosen = ice[is_chosen].sort_values("km2", ascending=False)
    if chosen.empty:
        raise StudyError(
            f"{outlines} has no glacier of at least {min_area:g} km²; lower --min-area"
        )
    rule = f"named {only}" if only else f"of at least {min_area:g} km²"
    print(f"glaciers {rule}: {len(chosen)} of {len(ice)}")
    folder.mkdir(parents=True, exist_ok=True)
    remove_parts(folder)
    replaced = Replaced(folder.parent)
    entries: dict[str, dict[str, Any]] = {}
    for row in chosen.itertuples():
        key = key_of(str(row.identifier))
        if key in entries or key in (folder.name, ATLAS):  # names may differ by case or signs alone
            key += f"-{row.Index + 1}"
        entry = _entry(row, years, season)
        try:
            Glacier(**entry)
        except ValidationError as error:
            reasons = "; ".join(each["msg"] for each in error.errors())
            raise StudyError(f"glacier {key} is not a valid catalog entry: {reasons}") from None
        around = ice[ice.intersects(box_polygon(entry["bbox"]))]
        file = folder / f"{key}.gpkg"
        columns = {"RGIId": around.identifier, "geometry": around.geometry}
        replaced.set_aside([f"{folder.name}/{file.name}"])  # the user may have edited it
        write_shapes(gpd.GeoDataFrame(columns, crs=4326), file, driver="GPKG")
        entries[key] = entry | {"outline": str(file.resolve())}
    return entries


def _read_names(ice: gpd.GeoDataFrame) -> "pd.Series[str]":
    """Name of each glacier from the first column that has one; empty without."""
    names = pd.Series("", ice.index)
    for column in ice.columns[ice.columns.str.lower().isin(NAME_COLUMNS)]:
        texts = ice[column].map(lambda name: "" if pd.isna(name) else " ".join(str(name).split()))
        names = names.where(names != "", texts)
    return names


def _identifiers(ice: gpd.GeoDataFrame) -> list[str]:
    """Identifiers of the inventory, else names, else numbers; repeated ones are counted."""
    values = ice.label.where(ice.label != "", [f"glacier-{n + 1}" for n in range(len(ice))])
    for name in ice.columns:
        if name.lower() in RGI_COLUMNS and ice[name].notna().all():
            values = ice[name].astype(str)
            break
    repeated = values.groupby(values).cumcount()
    return [f"{v}-{n + 1}" if n else v for v, n in zip(values, repeated, strict=True)]


def select_glaciers(only: str, names: pd.DataFrame) -> "pd.Series[bool]":
    """Mark the rows that have one of some names, separated by commas, in any of their columns."""
    spellings = names.stack()
    chosen = pd.Series(False, names.index)
    for name in map(str.strip, only.strip(", ").split(",")):
        matches = match_names(name, spellings) & (spellings != "")
        if not matches.any():
            similar = suggest_names(name, spellings) or spellings[spellings != ""]
            raise StudyError(
                f"--only: no glacier is named {name!r}; the file has {listed(similar)}"
            )
        chosen |= matches.groupby(level=0).any()
    return chosen


def _entry(row: Any, years: Sequence[int], season: tuple[str, str] | None) -> dict[str, Any]:
    point = row.geometry.representative_point()
    epsg = choose_projection(point.x, point.y)
    to_metres = pyproj.Transformer.from_crs(4326, epsg, always_xy=True)
    # Use the shape, not its box, which would span the world across 180 degrees.
    shape = shapely.transform(row.geometry, to_metres.transform, interleaved=False)
    west, south, east, north = shapely.box(*shape.bounds).buffer(SURROUNDINGS).bounds
    box = to_metres.transform_bounds(west, south, east, north, direction="INVERSE")
    climate = find_climate(point.x, point.y)
    start, end = season or (climate.start, climate.end)
    return {
        "label": row.label or row.identifier,
        "country": "",
        "rgi": str(row.identifier),
        "bbox": [round(side, 5) for side in box],
        "epsg": epsg,
        "season": {"start": start, "end": end},
        "pairing": {"rule": "annual"},
        "years": {"train": list(years), "validation": list(years)},
        "speed": SPEED,
    }


def plan_region(
    glaciers: Sequence[str], profile: str, source: str, folder: Path = Path()
) -> pd.DataFrame:
    """Estimate the scenes, pairs, bytes and hours of glaciers of the catalog, one row for each.

    ``box`` is in km²; ``reason`` is set if the glacier cannot run. `folder` is that of the region.
    """
    chosen: Profile = load_catalog().pick("profiles", profile)
    if ATLAS in glaciers:
        raise StudyError(f"the key {ATLAS} is the folder of the mosaic; rename it in the catalog")
    names = {
        key: source or default_source(load_catalog().pick("glaciers", key)) for key in glaciers
    }
    twins = {name for name in set(names.values()) if resolve_source(name).kind == "twin"}
    costs = {key: estimate_rendered(key, chosen) for key in glaciers if names[key] in twins}
    costs |= estimate_stacks([key for key in glaciers if key not in costs], profile, source, folder)
    return pd.DataFrame([_as_row(key, costs[key]) for key in glaciers])


def _as_row(key: str, estimate: Estimate) -> dict[str, object]:
    entry = load_catalog().pick("glaciers", key)
    grid = study_grid(entry.bbox, entry.crs)
    pixels, cost, reason = estimate
    return {
        "glacier": key,
        "label": entry.label,
        "box": round(grid.width * grid.height * abs(grid.resolution.x) ** 2 / MEGA, 2),
        "megapixels": round(pixels / MEGA, 3),
        "scenes": cost.scenes,
        "pairs": cost.pairs,
        "gigabytes_read": round(cost.read / GIGA, 4),
        "core_hours": round(cost.seconds / 3600, 4),
        "gigabytes_stored": round(cost.stored / GIGA, 3),
        "reason": reason,
    }


def summarise_plan(
    plan: pd.DataFrame, core_hour: float = CORE_HOUR, gigabyte_month: float = GIGABYTE_MONTH
) -> str:
    """State the totals of a plan, and its cost per 1000 km² of boxes; prices are in US dollars."""
    total = plan[["scenes", "pairs", "gigabytes_read", "core_hours", "gigabytes_stored"]].sum()
    runnable = plan[plan.reason == ""]
    cost = total.core_hours * core_hour + total.gigabytes_stored * gigabyte_month
    area = float(runnable.box.sum())
    rate = f"{1000 * cost / area:.2f}" if area else "unknown"
    return (
        f"{counted(len(plan), 'glacier')}, {len(plan) - len(runnable)} of which cannot run; "
        f"{total.scenes:.0f} scenes, {counted(total.pairs, 'pair')}\n"
        f"about {_format(total.gigabytes_read)} GB to read, {_format(total.core_hours)} "
        f"core-hours, {_format(total.gigabytes_stored)} GB stored\n"
        f"about {cost:.2f} US dollars at {core_hour:g} per core-hour and {gigabyte_month:g} per "
        f"GB-month: {rate} per 1000 km² of boxes ({area:.0f} km²)"
    )


def _format(value: float) -> str:
    """Format a number with two digits, or as an integer."""
    return f"{value:.0f}" if value >= 10 else f"{value:.2g}"
