"""Find the one glacier that has a name, or list the glaciers that the user may mean."""

import warnings

import geopandas as gpd
import pandas as pd
import shapely

from gdiv.base.errors import MAX_LISTED, counted
from gdiv.catalog import Inventory, load_catalog
from gdiv.scenes.inventory.gazetteer import name_countries, search_places
from gdiv.scenes.inventory.spelling import contain_name, lacks_ending, match_names, suggest_names
from gdiv.scenes.inventory.tables import (
    InventoryError,
    Reader,
    local_projection,
    measure_area,
    nearest_outline,
    parse_identifier,
)

#: Detached patches often bear the name of their glacier. They lie within this distance of its
#: centre, m, and together have at most this part of its area. Chosen by eye.
PATCH_DISTANCE = 15_000
PATCH_AREA = 0.1
#: Area below which ice hardly moves, and so is seldom the glacier that is meant, km².
TINY = 0.25


def select_named(text: str, reader: Reader, inventory: Inventory) -> gpd.GeoDataFrame:
    """Read the outline of "NAME" or "NAME, COUNTRY", or raise an `InventoryError`."""
    name, _, country = (part.strip() for part in text.partition(","))
    names = reader.list_names()
    aliases = _list_aliases(inventory)
    named = names[match_names(name, names.name)].drop_duplicates("rgi_id")
    rows = named[["rgi_id", "name"]].merge(reader.describe(list(named.rgi_id))).to_dict("records")
    for alias in aliases[match_names(name, aliases.name)].itertuples():
        rows += _new_rows(reader.select(alias.rgi_id), alias.name, rows)
    spellings = [*names.name, *aliases.name]
    containing = names[contain_name(name, names.name) & ~names.rgi_id.isin(named.rgi_id)]
    if rows and all(lacks_ending(name, row["name"]) for row in rows):
        # Langjökull has only its stem in common with Lang Glacier, but is in "Langjökull Ice Cap".
        whole = containing.loc[[not lacks_ending(name, each) for each in containing.name]]
        rivals = _describe(whole, reader)
        rows += rivals[rivals.area_km2 > max(row["area_km2"] for row in rows)].to_dict("records")
    if not rows or country:  # the inventory may name only a namesake in another country
        places = search_places(name, inventory.gazetteer)
        is_match = match_names(name, places.name)
        spellings += list(places.name[~is_match])
        for place in places[is_match].itertuples():
            rows += _new_rows(nearest_outline(reader, place.lon, place.lat), place.name, rows)
    if not rows:
        similar = suggest_names(name, spellings)
        hint = f" Did you mean {', '.join(map(repr, similar))}?" if similar else ""
        if len(containing):  # the inventory adds cantons and codes to names
            offer = _offer(_describe(containing, reader))
            raise InventoryError(f"no glacier is named just {name!r}.{hint} To choose, {offer}")
        raise InventoryError(
            f"the inventory has no glacier named {name!r}.{hint} Most glaciers have no name there; "
            f"give a position on the ice as LON,LAT, or for an ice sheet a file with an outline"
        )
    chosen = _choose(pd.DataFrame(rows), name, country, inventory)
    _warn_of_larger(chosen, containing, reader)
    outline = reader.select(chosen.rgi_id)
    own_name = outline["name"].dropna()
    is_elsewhere = chosen.rgi_id not in {*named.rgi_id, *containing.rgi_id}
    if is_elsewhere and len(own_name) and not match_names(name, own_name).any():
        warnings.warn(
            f"the inventory counts {name} to {own_name.iloc[0]}, whose whole outline is used",
            stacklevel=2,
        )
    return outline.assign(name=chosen["name"])


def _describe(names: pd.DataFrame, reader: Reader) -> pd.DataFrame:
    """Add the facts of some named glaciers, the largest first."""
    names = names.drop_duplicates("rgi_id")
    table = names[["rgi_id", "name"]].merge(reader.describe(list(names.rgi_id)))
    return table.assign(country="").sort_values("area_km2", ascending=False)


def _warn_of_larger(chosen: pd.Series, similar: pd.DataFrame, reader: Reader) -> None:
    """Name the larger glaciers whose names contain that of the chosen one, or doubt a tiny one."""
    table = _describe(similar[similar.rgi_id != chosen.rgi_id], reader)
    larger = table[table.area_km2 > chosen.area_km2]
    if len(larger):
        warnings.warn(
            f"{chosen['name']} has only {chosen.area_km2:.2f} km²; if you mean a larger glacier of "
            f"a similar name, {_offer(larger)}",
            stacklevel=3,
        )
    elif chosen.area_km2 < TINY:
        warnings.warn(
            f"{chosen['name']} has only {chosen.area_km2:.2f} km² in the inventory; if you mean a "
            "larger glacier, give a position on its ice as LON,LAT",
            stacklevel=3,
        )


def _list_aliases(inventory: Inventory) -> pd.DataFrame:
    labels = {entry.label: entry.rgi or "" for entry in load_catalog().glaciers.values()}
    rows = [(parse_identifier(rgi), name) for name, rgi in (labels | inventory.aliases).items()]
    return pd.DataFrame(rows, columns=["rgi_id", "name"]).dropna()


def _new_rows(
    outline: gpd.GeoDataFrame, name: str, rows: list[dict[str, object]]
) -> list[dict[str, object]]:
    """Facts of an outline, unless it is empty or among the rows, perhaps in another version."""
    shape = outline.union_all()
    if outline.empty or any(shapely.intersects_xy(shape, r["cenlon"], r["cenlat"]) for r in rows):
        return []
    centre = shape.representative_point()
    facts = {"cenlon": centre.x, "cenlat": centre.y, "area_km2": measure_area(outline)}
    return [{"rgi_id": outline.rgi_id.iloc[0], "name": name} | facts]


def _choose(table: pd.DataFrame, name: str, country: str, inventory: Inventory) -> pd.Series:
    table = table.drop_duplicates("rgi_id").sort_values("area_km2", ascending=False)
    centres = gpd.GeoSeries.from_xy(table.cenlon, table.cenlat, crs=4326)
    table["country"] = name_countries(centres, inventory.countries)
    fitting = table[table.country.str.casefold().str.startswith(country.casefold())]
    if fitting.empty:
        raise InventoryError(f"no glacier {name!r} is known in {country!r}; {_offer(table)}")
    largest = fitting.iloc[0]
    others = fitting[1:]
    if others.empty:
        return largest
    around = centres[others.index].to_crs(local_projection(largest.cenlon, largest.cenlat))
    is_near = (around.distance(shapely.Point(0, 0)) < PATCH_DISTANCE).all()
    if not is_near or others.area_km2.sum() > PATCH_AREA * largest.area_km2:
        raise InventoryError(f"{len(fitting)} glaciers are named {name!r}; {_offer(fitting)}")
    patches = counted(len(others), "small outline")
    warnings.warn(f"left out: {patches} of the same name beside the glacier", stacklevel=2)
    return largest


def _offer(table: pd.DataFrame) -> str:
    lines = [
        f"{row.rgi_id}  {row.name}, {row.country or 'country unknown'}, "
        f"{row.area_km2:.2f} km², at {row.cenlon:.3f},{row.cenlat:.3f}"
        for row in table[:MAX_LISTED].itertuples()
    ]
    if len(table) > MAX_LISTED:
        lines.append(f"and {len(table) - MAX_LISTED} smaller")
    return "\n  ".join(['give an identifier, "NAME, COUNTRY" or LON,LAT:', *lines])
