"""Assemble the variables of a stack in a window: the mean, its rates of change, and the years."""

import math
from collections.abc import Sequence
from functools import partial

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.velocity.flags import HALF, is_trusted
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.stack.blocks import Blocks
from gdiv.velocity.stack.change.periods import Period, Rate
from gdiv.velocity.stack.inputs.lost_ice import NEVER
from gdiv.velocity.stack.inputs.seasons import Span
from gdiv.velocity.stack.large.layout import Window, overlap, whole_of, within
from gdiv.velocity.stack.maps.blending import Blend
from gdiv.velocity.stack.maps.periods import Periods
from gdiv.velocity.stack.maps.surface import YX, Motion, Surface
from gdiv.velocity.stack.notes import Departure
from gdiv.velocity.stack.one_block import Block

#: Variables that exist for each year as well.
ANNUAL = ("vx", "vy", "v", "vx_error", "vy_error", "v_error", "v_change_error", "count", "flags")
RESOLUTION = {"units": "m", "long_name": "wavelength of which half the amplitude is kept"}
CHANGE_ERROR = {"units": "meter/year", "long_name": "uncertainty that the years do not share"}
#: Units and meaning of each rate of a `History`.
RATES = {
    "v_trend": ("trend", "meter/year^2", "linear trend of the speed"),
    "v_seasonal": ("cycle", "meter/year", "speed of summer minus that of winter"),
}


class Layers:
    """Maps of a stack in a window of its cube."""

    def __init__(
        self, blocks: Blocks, periods: Periods, cube: xr.Dataset, fill: bool, window: Window
    ) -> None:
        # The path of a vector may leave the window.
        wide = overlap(window, whole_of(cube.glacier.shape), math.ceil(periods.longest) + 1)
        self._inner = within(window, wide)
        self._axes = {axis: cube[axis].values[span] for axis, span in zip(YX, window, strict=True)}
        self._dates = pd.DatetimeIndex(cube.time.values)
        self._periods = periods
        self._blend = Blend(blocks.over(wide), wide)
        self._surface = Surface(cube, wide)
        self._to_velocity = partial(self._surface.to_velocity, travel=periods.travel, fill=fill)
        self._filled = self._blend.mask(lambda block: block.assessment.filled)
        self._stationary = self._blend.mask(lambda block: block.assessment.stationary)

    def assemble(self) -> tuple[xr.Dataset, list[Departure]]:
        """Assemble the mean and the years; add where each year departs from the mean flow."""
        velocity = self._mean()
        years, departures = zip(*map(self._year, self._periods.spans), strict=True)
        velocity = with_years(velocity, years)
        axes = {axis: (axis, values, layer_attributes(axis)) for axis, values in self._axes.items()}
        coordinates = axes | self._periods.coordinates(self._dates)
        rows, columns = self._inner
        return velocity.isel(y=rows, x=columns).assign_coords(coordinates), list(departures)

    def _mean(self) -> xr.Dataset:
        blend, surface = self._blend, self._surface
        motion = Motion(
            velocity=blend.vectors(self._periods.mean_velocity, shaped=True),
            sigma=blend.vectors(self._periods.mean_error),
            pairs=blend.numbers(lambda block: block.assessment.pairs),
            filled=self._filled,
            stationary=self._stationary,
            missing=blend.lost(NEVER - 1),
        )
        mean = self._to_velocity(motion)
        resolution = blend.lengths(lambda block: block.assessment.resolution) * surface.metres
        mean["resolution"] = (YX, np.where(surface.ice, resolution, np.nan), RESOLUTION)
        for name in RATES:
            self._add_rate(mean, name)
        return mean

    def _add_rate(self, mean: xr.Dataset, name: str) -> None:
        kind, units, text = RATES[name]

        def rate(block: Block) -> Rate:
            return getattr(self._periods.history(block), kind)

        carried = is_trusted(mean["flags"])
        scale = np.where(carried, self._surface.metres, np.float32(np.nan))
        value = scale * self._blend.lengths(lambda block: rate(block).value, shaped=True)
        error = scale * self._blend.lengths(lambda block: rate(block).error, shaped=True)
        relative = mean.v_error.values / mean.v.values.clip(1e-6)
        mean[name] = (YX, value, {"units": units, "long_name": text})
        attributes = {"units": units, "long_name": f"uncertainty (1 sigma) of the {text}"}
        mean[f"{name}_error"] = (YX, np.hypot(error, relative * value), attributes)

    def _year(self, span: Span) -> tuple[xr.Dataset, Departure]:
        blend, periods = self._blend, self._periods

        def own(block: Block) -> Period:
            return periods.history(block).periods[span]

        pairs = blend.numbers(lambda block: own(block).pairs)
        missing = blend.lost(span[1]) | ~(pairs >= HALF)
        doubted = blend.mask(lambda block: own(block).doubted) & ~missing
        event = blend.mask(lambda block: own(block).measured) & ~missing
        motion = Motion(
            velocity=blend.vectors(lambda block: own(block).apply(block.velocity), shaped=True),
            sigma=blend.vectors(partial(periods.period_error, span)),
            pairs=pairs,
            filled=(self._filled | doubted) & ~event,
            stationary=self._stationary & ~event,
            missing=missing,
        )
        year = self._to_velocity(motion)
        on_ice = self._surface.metres * blend.lengths(partial(periods.change_error, span))
        change = np.where(self._surface.ice, on_ice, year.v_error)
        year["v_change_error"] = (YX, change + 0 * year.v.values, CHANGE_ERROR)
        surging = blend.mask(lambda block: own(block).surging) & ~missing
        rows, columns = np.nonzero(surging[self._inner])
        return year, Departure(
            doubted=int(doubted[self._inner].sum()),
            measured=len(rows),
            x=float(self._axes["x"][columns].sum()),
            y=float(self._axes["y"][rows].sum()),
            speed=float(np.nansum(year.v.values[self._inner][rows, columns])),
        )


def with_years(mean: xr.Dataset, years: Sequence[xr.Dataset]) -> xr.Dataset:
    """Add the maps of each year to their mean."""
    velocity = mean.copy()
    for name in ANNUAL:
        attributes = {"long_name": f"{name} of each year"} | years[0][name].attrs
        values = np.stack([year[name].values for year in years])
        velocity[f"annual_{name}"] = (("time", *YX), values, attributes)
    return velocity
