"""Read RGI 6 from the files of whole regions, where no copy of RGI 7 can be read by parts."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import geopandas as gpd
import pandas as pd

from gdiv.catalog import Inventory
from gdiv.scenes.grid import Box, box_polygon
from gdiv.scenes.inventory.tables import FACTS, RGI6, nearest_outline
from gdiv.scenes.outlines import fetch_outlines, read_vector

#: Names in RGI 7 of the columns of RGI 6.
COLUMNS = {"RGIId": "rgi_id", "Name": "name", "BgnDate": "src_date", "Surging": "surge_type"}


@dataclass
class RegionReader:
    """A `Reader` of the files in some `folders`; a glacier of RGI 7 is found by its centre."""

    inventory: Inventory
    folders: Sequence[str]
    credit: str = "Randolph Glacier Inventory 6.0 (CC BY 4.0)"

    def list_names(self) -> pd.DataFrame:
        """List ``rgi_id`` and ``name`` of the named glaciers of RGI 7."""
        return self._attributes.rename(columns={"glac_name": "name"}).dropna()

    def describe(self, identifiers: Sequence[str]) -> pd.DataFrame:
        """Read the `FACTS` of glaciers of RGI 7."""
        return self._attributes.loc[self._attributes.rgi_id.isin(identifiers), FACTS]

    def select(self, identifier: str) -> gpd.GeoDataFrame:
        """Read the outline of an identifier of either version; empty if it is unknown."""
        if match := RGI6.fullmatch(identifier):
            return self._outlines([int(match[1])], where=f"RGIId = '{identifier}'")
        for row in self.describe([identifier]).itertuples():
            return nearest_outline(self, row.cenlon, row.cenlat)
        return self._outlines([])

    def within(self, box: Box) -> gpd.GeoDataFrame:
        """Read the outlines that touch a box."""
        area = box_polygon(box)
        borders = self._read(0, mask=area)
        # Subregions, which are in the same archive, have codes such as 11-01.
        regions = {int(str(code).partition("-")[0]) for code in borders.RGI_CODE}
        return self._outlines(sorted(regions), mask=area)

    @cached_property
    def _attributes(self) -> pd.DataFrame:
        if not self.inventory.attributes:
            raise ValueError("services.inventory.attributes is not in the catalog")
        file = fetch_outlines([self.inventory.attributes])
        return pd.read_csv(file, usecols=[*FACTS, "glac_name"], dtype={"glac_name": str})

    def _outlines(self, regions: list[int], **selection: Any) -> gpd.GeoDataFrame:
        existing = [region for region in regions if 0 < region < len(self.inventory.regions)]
        parts = [self._read(region, **selection).rename(columns=COLUMNS) for region in existing]
        if parts := [part for part in parts if len(part)]:
            return pd.concat(parts, ignore_index=True)
        return gpd.GeoDataFrame(columns=list(COLUMNS.values()), geometry=[], crs=4326)

    def _read(self, region: int, **selection: Any) -> gpd.GeoDataFrame:
        name = self.inventory.regions[region]
        file = fetch_outlines([f"{folder.rstrip('/')}/{name}" for folder in self.folders])
        # Some regions have names in Latin-1, without stating it.
        shapes = read_vector(file, encoding="ISO-8859-1", **selection)
        return shapes.set_geometry(shapes.make_valid()).to_crs(4326)
