"""The centreline, the profile and the pictures of a velocity, each made once for all files."""

from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial
from io import BytesIO

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import xarray as xr
from matplotlib.figure import Figure

from gdiv.figures.along_flow import plot_course, plot_profile_in_time, plot_speed_along
from gdiv.figures.change import has_trend, plot_speed_in_time, plot_trend
from gdiv.figures.panels import styled
from gdiv.figures.report.context import Context
from gdiv.maps.along_line import sample_profile
from gdiv.maps.field import Field, ProductError
from gdiv.maps.main_branch import find_centreline
from gdiv.maps.periods import with_own_period
from gdiv.maps.years import is_stack
from gdiv.pixels.arrays import Image
from gdiv.scenes.stac_items import NOTICE

#: Resolution of the pictures, which makes them about 1000 pixels wide.
DPI = 180
#: Most pixels along a side of a map in such a picture.
MAX_SIDE = 1000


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
    def pictures(self) -> dict[str, bytes]:
        """PNG files by name; they are drawn on first use."""
        plots = self._choose_plots().items()
        return {name: as_png(plot(), self.velocity) for name, plot in plots}

    def _choose_plots(self) -> dict[str, Callable[[], Figure]]:
        every = slice(None, None, -(-max(self.field.ice.shape) // MAX_SIDE))
        thinned = self.velocity.isel(y=every, x=every)
        image = None if self.context.image is None else self.context.image[every, every]
        plots: dict[str, Callable[[], Figure]] = {}
        plots["course"] = partial(plot_course, thinned, self.profile, image)
        if self.profile is not None:
            other = self.context.other_map
            beside = {f"{other.label}, {other.period}": other.at(self.profile)} if other else {}
            plots["profile"] = partial(plot_speed_along, self.profile, beside)
        if is_stack(self.velocity):
            plots["speed_in_time"] = partial(plot_speed_in_time, self.velocity)
        if is_stack(self.velocity) and self.profile is not None:
            plots["profile_in_time"] = partial(plot_profile_in_time, self.profile)
        if has_trend(thinned):
            plots["trend"] = partial(plot_trend, thinned, image)
        return plots


def _upright_image(image: Image | None, velocity: xr.Dataset) -> Image | None:
    if image is None:
        return None
    image = np.asarray(image, np.float32)
    shape = (velocity.sizes["y"], velocity.sizes["x"])
    if image.shape != shape:
        raise ProductError(
            f"the image has the shape {image.shape}; pass one band on the grid of the velocity, "
            f"{shape}"
        )
    if not np.isfinite(image).any():
        return None
    return image[::-1] if velocity.y[0] < velocity.y[-1] else image


@styled()
def as_png(figure: Figure, velocity: xr.Dataset, dpi: int = DPI) -> bytes:
    """Draw and close a figure of a velocity, and return the content of its PNG file."""
    plt.close(figure)
    content = BytesIO()
    marks = {"Description": NOTICE} if velocity.attrs.get("synthetic") == "true" else {}
    figure.savefig(content, format="png", dpi=dpi, metadata=marks)
    return content.getvalue()
