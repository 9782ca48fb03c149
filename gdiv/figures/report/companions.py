"""The files beside the velocity of a stack: its report, its pictures and its centreline."""

from pathlib import Path

import geopandas as gpd
import xarray as xr

from gdiv.base.escaping import write_csv
from gdiv.base.safe_writing import replacing
from gdiv.figures.report import CENTRELINE, PICTURES, PROFILE, REPORT
from gdiv.figures.report.contents import Contents
from gdiv.figures.report.context import Context
from gdiv.figures.report.page import write_report
from gdiv.maps.along_line import tabulate_profile
from gdiv.maps.export import write_shapes

#: Decimals in the table of the profile: millimetres, and millimetres per year.
DECIMALS = 3


def write_companions(stack: xr.Dataset, context: Context, folder: Path) -> None:
    """Write the report, and those of the other files that the stack can carry."""
    contents = Contents(stack, context)
    for name in PICTURES:
        if picture := contents.pictures.get(Path(name).stem):
            with replacing(folder / name) as partial:
                partial.write_bytes(picture)
    if contents.line is not None and contents.profile is not None:
        marks = {key: value for key, value in stack.attrs.items() if key == "synthetic"}
        line = gpd.GeoDataFrame(geometry=contents.line.to_crs(4326))
        write_shapes(line.assign(**marks), folder / CENTRELINE, "GeoJSON")
        with replacing(folder / PROFILE) as partial:
            write_csv(tabulate_profile(contents.profile).round(DECIMALS).assign(**marks), partial)
    write_report(contents, folder / REPORT)
