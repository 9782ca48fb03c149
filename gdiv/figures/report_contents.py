"""The contents of a report, each made once. Matplotlib loads only when a picture is drawn."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.checks.other_map import OtherMap
from gdiv.checks.stake_comparison import POSITIONS
from gdiv.figures.background import place_image
from gdiv.maps.areas import average_years
from gdiv.maps.centrelines import find_centreline, sample_profile
from gdiv.maps.field import Field, ProductError
from gdiv.maps.periods import with_own_period
from gdiv.maps.years import is_stack
from gdiv.pixels.arrays import Image

#: Files that `gdiv.figures.report.companion_files` may make; a user opens the report first.
REPORT = "report.html"
MAP = "map.png"
#: Pictures that are also written as files.
PICTURES = (MAP, "speed_in_time.png", "profile_in_time.png", "trend.png")
AGREEMENT = "stakes.png"
CENTRELINE = "centreline.geojson"
PROFILE = "profile.csv"
COMPANIONS = (*PICTURES, CENTRELINE, PROFILE, REPORT)


@dataclass(frozen=True)
class Context:
    """Facts about a velocity that its dataset does not hold. All texts are shown as plain text."""

    #: Name of the glacier.
    name: str = ""
    #: Scene below the maps, (H, W) on the grid of the velocity, and its date.
    image: Image | None = None
    image_date: str = ""
    #: Table of `gdiv.compare_with_stakes`.
    stakes: pd.DataFrame | None = None
    #: Name and reason of each scene that was not used.
    left_out: Sequence[tuple[str, str]] = ()
    #: Warnings of the command.
    notes: Sequence[str] = ()
    #: Sources of the images and the outline.
    credits: Sequence[str] = ()
    #: Published map for comparison.
    other_map: OtherMap | None = None
    #: Texture of each summer (season, y, x) with its ``time``, north up, on a part of the ice.
    summers: xr.DataArray | None = None
    #: The report of a large map shows only every n-th row and column.
    step: int = 1


class Contents:
    """Everything that is shown of one velocity; a part that it cannot carry is missing."""

    def __init__(self, velocity: xr.Dataset, context: Context) -> None:
        self.context = replace(context, image=_upright_image(context.image, velocity))
        self.field = Field(with_own_period(velocity).compute())
        self.velocity = self.field.dataset
        self.line: gpd.GeoSeries | None = None
        self.profile: xr.Dataset | None = None
        #: Reason for which there is no centreline.
        self.no_line = ""
        try:
            self.line = find_centreline(self.field)
            self.profile = sample_profile(self.velocity, self.line)
        except ProductError as error:
            self.no_line = str(error)

    @cached_property
    def years(self) -> pd.DataFrame:
        """Mean speed of each year of a stack."""
        return average_years(self.velocity)

    @cached_property
    def stakes(self) -> gpd.GeoSeries:
        """The stakes that lie on the map, by name."""
        table = self.context.stakes
        known = {} if table is None else table.attrs.get(POSITIONS, {})
        names = [] if table is None else [n for n in table.name.astype(str).unique() if n in known]
        points = gpd.GeoSeries([shapely.Point(known[name]) for name in names], names, crs=4326)
        points = points.to_crs(self.field.crs)
        x, y = self.velocity.x.values, self.velocity.y.values
        return points[points.intersects(shapely.box(x[0], y[-1], x[-1], y[0]))]

    @cached_property
    def pictures(self) -> dict[str, bytes]:
        """PNG files by name."""
        from gdiv.figures.graphs import plot_profile_in_time, plot_speed_along, plot_year_means
        from gdiv.figures.speed_maps import draw_course, has_trend, plot_speed_map, plot_trend
        from gdiv.figures.stake_plots import plot_agreement
        from gdiv.figures.style import as_png, draw_stakes, with_heading

        velocity, profile, image = self.velocity, self.profile, self.context.image
        speed_map = plot_speed_map(velocity, image=image)
        figures = {MAP: with_heading(speed_map, velocity)}
        if profile is not None:
            draw_course(speed_map.axes[0], profile)
            other = self.context.other_map
            beside = {f"{other.label}, {other.period}": other.at(profile)} if other else {}
            figures["profile.png"] = plot_speed_along(profile, beside)
        if len(self.stakes):
            draw_stakes(speed_map.axes[0], self.stakes)
        if self.context.stakes is not None and self.context.stakes.estimated.notna().any():
            figures[AGREEMENT] = plot_agreement(self.context.stakes)
        if is_stack(velocity):
            figures["speed_in_time.png"] = plot_year_means(velocity, self.years)
        if is_stack(velocity) and profile is not None:
            figures["profile_in_time.png"] = plot_profile_in_time(profile)
        if has_trend(velocity):
            figures["trend.png"] = plot_trend(velocity)
        return {name: as_png(figure, velocity) for name, figure in figures.items()}


def _upright_image(image: Image | None, velocity: xr.Dataset) -> Image | None:
    if image is None:
        return None
    image = np.asarray(place_image(image, velocity), np.float32)
    if not np.isfinite(image).any():
        return None
    return image[::-1] if velocity.y[0] < velocity.y[-1] else image
