"""Cells of the velocity map of Millan et al. (2022), from two grids of OGGM."""

from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from pyproj import Transformer

from gdiv.checks.real_data.swiss import CRS

#: Number of the original that covers each glacier.
COVERED = {"ischmeer": 0, "lang": 0, "mittelaletsch": 0, "oberer-grindelwald": 1}
CREDIT = """\
Millan et al. (2022), doi:10.1038/s41561-021-00885-z, as resampled by OGGM. From
github.com/jouvetg/igm (GPL-3.0) and github.com/joh-brunner/glacier-projections (no stated licence).
"""


def read_cells(original: Path, outline: Path) -> pd.DataFrame:
    """Tabulate the cells that lie wholly on a glacier, in metres and m/yr along `CRS`."""
    with xr.open_dataset(original) as grid:
        cells = grid[["millan_vx", "millan_vy", "topo"]].to_dataframe(["y", "x"])
        to_map = Transformer.from_crs(grid.attrs["pyproj_srs"], CRS, always_xy=True).transform
        side = float(abs(grid.x[1] - grid.x[0]))
    cells = cells.dropna().reset_index().astype(float)  # float32 resolves only half a metre
    x, y = np.array(to_map(cells.x, cells.y))
    end_x, end_y = to_map(cells.x + cells.millan_vx, cells.y + cells.millan_vy)
    inner = gpd.read_file(outline).to_crs(CRS).union_all().buffer(-side / 2)
    columns = {"x": x, "y": y, "vx": end_x - x, "vy": end_y - y, "elevation": cells.topo}
    return pd.DataFrame(columns)[shapely.contains_xy(inner, x, y)].round(1)
