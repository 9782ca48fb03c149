"""Read RGI 7 from one GeoParquet file: only the row groups and columns that a request needs."""

import warnings
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from importlib.metadata import version
from typing import Any, TypeAlias

import geopandas as gpd
import pandas as pd
import shapely

from gdiv.base.errors import requires
from gdiv.scenes.grid import Box, box_polygon
from gdiv.scenes.inventory.remote_file import RemoteFile, RewrittenError
from gdiv.scenes.inventory.tables import FACTS, RGI6

#: First version that reads GeoParquet 2.
MIN_PYARROW = 21
#: Smallest and largest value of each column of a row group, by paths such as ``bbox.xmin``.
Ranges: TypeAlias = dict[str, tuple[Any, Any]]
#: A cleaned name, which few glaciers have, and the name as it was submitted.
#: The inventory as it is published has only the second.
CLEANED = "display_name"
NAMES = [CLEANED, "glac_name"]
OUTLINE = ["rgi_id", *NAMES, "src_date", "surge_type", "geometry"]
#: Overlap of the outlines of both versions, as a part of either, below which a note is given.
#: Chosen by eye: a new mapping changes less, and a new division more.
SAME_GLACIER = 0.7


class _ColumnError(ValueError):
    """A copy of the inventory lacks a column."""


@dataclass
class ParquetReader:
    """A `Reader` of a file or URL; `names` is an optional table with only the names."""

    address: str
    names: str | None = None
    credit: str = "Randolph Glacier Inventory 7.0 (CC BY 4.0), doi:10.5067/F6JMOVY5NAVZ"

    def list_names(self) -> pd.DataFrame:
        """List ``rgi_id`` and ``name``, with one row per spelling."""
        table = None
        if self.names:
            with suppress(OSError, ValueError):  # the large file has them too
                table = _read(self.names, ["rgi_id", *NAMES])
        if table is None:
            table = _read(self.address, ["rgi_id", *NAMES])
        return table.melt("rgi_id", NAMES, value_name="name").dropna()

    def describe(self, identifiers: Sequence[str]) -> pd.DataFrame:
        """Read the `FACTS` of some glaciers."""
        return self._rows(identifiers, FACTS)

    def select(self, identifier: str) -> gpd.GeoDataFrame:
        """Read one outline; for RGI 6, that which shares the most ice with it."""
        if match := RGI6.fullmatch(identifier):
            return _as_outlines(self._rows(self._successor(identifier, match[1]), OUTLINE))
        return _as_outlines(self._rows([identifier], OUTLINE))

    def within(self, box: Box) -> gpd.GeoDataFrame:
        """Read the outlines that touch a box."""
        area = box_polygon(box)

        def touches(ranges: Ranges) -> bool:
            low = ranges["bbox.xmin"][0], ranges["bbox.ymin"][0]
            high = ranges["bbox.xmax"][1], ranges["bbox.ymax"][1]
            return area.intersects(shapely.box(*low, *high))

        ice = _as_outlines(_read(self.address, OUTLINE, touches))
        return ice[ice.intersects(area)]

    def _rows(self, identifiers: Sequence[str], columns: list[str]) -> pd.DataFrame:
        def holds(ranges: Ranges) -> bool:
            first, last = ranges["rgi_id"]
            return any(first <= each <= last for each in identifiers)

        table = _read(self.address, columns, holds)
        return table[table.rgi_id.isin(identifiers)]

    def _successor(self, identifier: str, region: str) -> list[str]:
        def holds(ranges: Ranges) -> bool:
            first, last = ranges["o1region"]
            return first <= region <= last

        try:
            table = _read(self.address, ["rgi_id", "rgi6_links"], holds)
        except _ColumnError:  # RGI 7 as it is published; only the mirror links both versions
            return []
        links = table.set_index("rgi_id").rgi6_links.explode().dropna()
        overlaps = {name: link for name, link in links.items() if link["rgi6_id"] == identifier}
        if not overlaps:
            return []
        name = max(overlaps, key=lambda each: overlaps[each]["overlap_area_km2"])
        old, new = (overlaps[name][f"rgi{version}_area_fraction"] for version in (6, 7))
        if min(old, new) < SAME_GLACIER:
            warnings.warn(
                f"RGI 7 divides this ice differently: {100 * old:.0f} % of {identifier} is "
                f"{100 * new:.0f} % of {name}; for other ice, give a file with its outline",
                stacklevel=2,
            )
        return [name]


def _read(
    address: str, columns: list[str], is_needed: Callable[[Ranges], bool] = lambda _: True
) -> pd.DataFrame:
    """Some columns of the row groups whose ranges of values are needed."""
    with requires("glacier", "looking up a glacier"):
        from pyarrow import concat_tables, parquet

    def read_groups() -> pd.DataFrame:
        source = RemoteFile(address) if "://" in address else address
        # Without buffering, each column of a group has one range, which is cached for any request.
        with parquet.ParquetFile(source, pre_buffer=False) as file:
            present = [name for name in columns if name in file.schema_arrow.names]
            if missing := set(columns) - {*present, CLEANED}:
                raise _ColumnError(f"it lacks the columns {', '.join(sorted(missing))}")
            tables = [
                file.read_row_group(number, present, use_threads=False)
                for number in range(file.num_row_groups)
                if _may_be_needed(file.metadata.row_group(number), is_needed)
            ]
        table = pd.DataFrame(concat_tables(tables).to_pydict() if tables else [], columns=present)
        return table if present == columns else table.assign(**{CLEANED: table.glac_name})

    try:
        return read_groups()
    except RewrittenError:
        return read_groups()


def advise_on_pyarrow() -> str:
    """Name the remedy for a PyArrow without the geometry type of GeoParquet 2, as that of Colab."""
    installed = version("pyarrow")
    if int(installed.partition(".")[0]) >= MIN_PYARROW:
        return ""
    return f", perhaps because PyArrow {installed} is too old: install gdiv[glacier]"


def _may_be_needed(group: Any, is_needed: Callable[[Ranges], bool]) -> bool:
    ranges = {
        column.path_in_schema: (column.statistics.min, column.statistics.max)
        for column in map(group.column, range(group.num_columns))
        if column.path_in_schema.startswith(("rgi_id", "o1region", "bbox."))
        and column.is_stats_set
        and column.statistics.has_min_max
    }
    try:
        return is_needed(ranges)
    except KeyError:  # a copy without statistics
        return True


def _as_outlines(table: pd.DataFrame) -> gpd.GeoDataFrame:
    shapes = shapely.force_2d(shapely.from_wkb(table.geometry.to_numpy()))
    # Submitted names without a cleaned one are codes or remarks.
    return gpd.GeoDataFrame(table.assign(name=table.display_name, geometry=shapes), crs=4326)
