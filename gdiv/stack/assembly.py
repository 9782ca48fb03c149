"""Assemble the maps of a stack in a window: the mean, its rates of change, and the years.

`Blend` interpolates the cells of the blocks to pixels, without a seam. `Surface` turns their pixels
per year into velocities on the ground, with flags. `Layers` does both for every map.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

import cv2
import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.base.parallel import load_in_task, side_by_side
from gdiv.maps.flags import GCOS_THRESHOLD, HALF, flag_pixels, is_trusted
from gdiv.maps.stores import layer_attributes
from gdiv.maps.uncertainty import fit_trend, middle_years, speed_error
from gdiv.maps.years import with_years
from gdiv.pixels.arrays import Image, Mask, Window, overlap, shape_of, whole_of, within
from gdiv.pixels.cells import CELL, GROUND, ICE, Numbers, spread
from gdiv.stack.averaging import Periods
from gdiv.stack.blocks import Blocks
from gdiv.stack.covers import NEVER
from gdiv.stack.history import Period
from gdiv.stack.layout import HALO, Place
from gdiv.stack.one_block import Block
from gdiv.stack.seasons import Span
from gdiv.stack.verdict import Departure

#: Function that gives one value for each cell of a block.
Values = Callable[[Block], Any]


class _Zone(NamedTuple):
    """The ice or the ground of a block. All but `cells` have one value per pixel."""

    cells: Mask  # (rows, columns)
    source: Numbers  # position in the enlarged grid of cells
    target: Numbers  # position in the window
    coverage: Image  # by cells of the zone
    profile: Image
    fade: Image


class _Piece:
    """The pixels of a block in a window, with the work of the interpolation that maps share."""

    def __init__(self, place: Place, block: Block, window: Window) -> None:
        self.block = block
        common = overlap(place.window, window)
        self.source = within(common, place.window)
        self.target = within(common, window)
        self.fade = fade_frame(place.frame)[within(common, place.frame)]
        self.cell_profile = block.cells.average(block.profile)
        self.zones = list(self._find_zones(shape_of(window)))

    def enlarge(self, grid: Any) -> Image:
        side = CELL * self.block.findings.factor
        return np.asarray(cv2.resize(grid.astype(np.float32), None, fx=side, fy=side), np.float32)

    def _find_zones(self, shape: tuple[int, int]) -> Iterator[_Zone]:
        block = self.block
        seen, profile = (
            spread(each, np.ones_like(block.seen), block.findings.factor, block.ice.shape)
            for each in (block.seen, block.profile)
        )
        for zone, pixels in ((GROUND, ~block.ice), (ICE, block.ice)):
            cells = block.cells.zones == zone
            coverage = self.enlarge(cells)
            own = (pixels & (seen > 0))[self.source] & (coverage[self.source] > 0)
            if own.any():
                source = _positions(own, self.source, coverage.shape[1])
                target = _positions(own, self.target, shape[1])
                shaping = profile[self.source][own]
                yield _Zone(cells, source, target, coverage.take(source), shaping, self.fade[own])


class Blend:
    """Maps of a window from the blocks that reach into it; NaN far from the ice."""

    def __init__(self, blocks: Iterable[tuple[Place, Block]], window: Window) -> None:
        self._shape = shape_of(window)
        self._pieces = [_Piece(place, block, window) for place, block in blocks]

    def numbers(self, values: Values) -> Image:
        """Map values without a unit."""
        return self._join(values, is_length=False, shaped=False)

    def mask(self, values: Values) -> Mask:
        """Map a property that a cell has or lacks."""
        return self.numbers(values) >= HALF

    def lengths(self, values: Values, shaped: bool = False) -> Image:
        """Map values in the pixels of each block as pixels of the cube, perhaps along a profile."""
        return self._join(values, is_length=True, shaped=shaped)

    def vectors(self, values: Values, shaped: bool = False) -> Image:
        """Map two lengths per cell as (2, H, W)."""
        right = self.lengths(lambda block: values(block)[:, 0], shaped)
        down = self.lengths(lambda block: values(block)[:, 1], shaped)
        return np.stack([right, down])

    def lost(self, season: int) -> Mask:
        """Find the ice that has turned into water by a season."""
        votes, weights = np.zeros((2, *self._shape), np.float32)
        for piece in self._pieces:
            votes[piece.target] += piece.fade * (piece.block.lost[piece.source] <= season)
            weights[piece.target] += piece.fade
        return (votes >= HALF * weights) & (weights > 0)

    def _join(self, values: Values, is_length: bool, shaped: bool) -> Image:
        total, weights = np.zeros((2, np.prod(self._shape)), np.float32)
        for piece in self._pieces:
            block = piece.block
            own = values(block) / piece.cell_profile if shaped else values(block)
            grid = block.cells.to_grid(np.float32(own))
            for zone in piece.zones:
                pixels = piece.enlarge(np.where(zone.cells, grid, 0)).take(zone.source)
                pixels /= zone.coverage
                if shaped:
                    pixels = pixels * zone.profile
                if is_length:
                    pixels *= block.findings.factor
                known = np.isfinite(pixels)
                np.add.at(total, zone.target, zone.fade * np.where(known, pixels, 0))
                np.add.at(weights, zone.target, zone.fade * known)
        with np.errstate(invalid="ignore"):
            return (total / weights).reshape(self._shape)


def fade_frame(frame: Window) -> Image:
    """Weights that fall smoothly to zero across the overlap of two blocks."""
    steps = (np.arange(1, side + 1) for side in shape_of(frame))
    rows, columns = (np.minimum(each, each[::-1]).clip(0, 2 * HALO) for each in steps)
    return np.outer(rows, columns).astype(np.float32) ** 2


def _positions(chosen: Mask, window: Window, width: int) -> Numbers:
    """Flat indices of some pixels of a window, in an image of a given width."""
    rows, columns = np.nonzero(chosen)
    return (rows + window[0].start) * width + columns + window[1].start


#: Standard deviation of the smoothing of the terrain, m, since ice responds to the slope over
#: several ice thicknesses.
SLOPE_WINDOW = 300.0
#: Sigmas at which SciPy ends the Gaussian that smooths the elevation.
TRUNCATION = 4
#: Minimum slope with a well-defined direction, degrees.
MIN_SLOPE = 3.0
#: Minimum speed with a well-defined direction, in standard errors.
MIN_SIGNAL = 3.0


def find_slope(elevation: Image, spacing: float) -> Image:
    """Compute the smoothed rise along rows and columns, (2, H, W); NaN without an elevation."""
    is_valid = np.isfinite(elevation)
    sigma = SLOPE_WINDOW / spacing
    weight = ndimage.gaussian_filter(is_valid.astype(float), sigma)
    smooth = ndimage.gaussian_filter(np.where(is_valid, elevation, 0.0), sigma)
    smooth = np.divide(smooth, weight, out=np.full(smooth.shape, np.nan), where=weight > 0)
    return np.where(is_valid, np.gradient(smooth, spacing), np.nan)


def is_uphill(velocity: xr.Dataset, slope: Image) -> xr.DataArray:
    """Mark pixels that move uphill, where slope and speed both have a well-defined direction.

    `slope` is from `find_slope`. The rows of the velocity must run towards lower ``y``.
    """
    down, right = slope
    steep = np.degrees(np.arctan(np.hypot(down, right))) >= MIN_SLOPE
    speed = np.hypot(velocity.vx, velocity.vy)
    # The steepest descent is (-right, down) along the x and y axes of the map.
    along = velocity.vx * -right + velocity.vy * down
    return (along < 0) & steep & (speed >= MIN_SIGNAL * velocity.v_error)


YX = ("y", "x")
#: Part of the speed that two standard errors must also exceed for the flag ``uncertain``. The limit
#: in m/yr alone would flag all of an outlet that is known to a twentieth.
UNCERTAIN = 0.25
#: Error of the position of a margin, pixels; it lies anywhere in its pixel, and the error of a cell
#: is too coarse to show that.
MISPLACED = 1 / 3
#: Longest step along a path, pixels, and the most steps. An icefall is only a few steps long.
PATH_STEP, MAX_PATH_STEPS = 12, 8
#: Places in each line of the map that OpenCV samples.
REMAP_WIDTH = 4096
RESOLUTION = {"units": "m", "long_name": "wavelength of which half the amplitude is kept"}
CHANGE_ERROR = {"units": "meter/year", "long_name": "uncertainty that the years do not share"}
#: Units and meaning of each rate.
RATES = {
    "v_trend": ("meter/year^2", "linear trend of the speed"),
    "v_seasonal": ("meter/year", "speed of summer minus that of winter"),
}


class Motion(NamedTuple):
    """Maps of one period."""

    velocity: Image  # (2, H, W); pixels per year, to the right and down
    sigma: Image
    pairs: Image
    filled: Mask
    stationary: Mask
    missing: Mask


class Surface:
    """The ice, the scale and the slope in a window of a cube, which is north up."""

    def __init__(self, cube: xr.Dataset, window: Window) -> None:
        spacing = float(cube.attrs["spacing"])
        self.ice: Mask = _read(cube.glacier, window)
        scale = _read(cube.map_scale, window) if "map_scale" in cube.coords else 1
        #: Size of each pixel on the ground.
        self.metres = np.broadcast_to(spacing / scale, self.ice.shape).astype(np.float32)
        self.corner = np.array([window[1].start, window[0].start], np.float32)
        self._slope = None
        if "elevation" in cube:
            reach = math.ceil(TRUNCATION * SLOPE_WINDOW / spacing) + 1
            wide = overlap(window, whole_of(cube.glacier.shape), reach)
            self._slope = find_slope(_read(cube.elevation, wide), spacing)[:, *within(window, wide)]

    def to_velocity(self, motion: Motion, travel: float, longest: float, fill: bool) -> xr.Dataset:
        """Make the variables of a period whose vectors follow the ice for `travel` years."""
        maps = np.concatenate([motion.velocity, motion.sigma])
        right, down, *errors = along_paths(maps, self.ice, travel, longest, self.corner)
        hidden = motion.missing | (motion.filled & (not fill))
        scale = np.where(hidden, np.float32(np.nan), self.metres)
        along_y, along_x = np.gradient(np.where(self.ice, motion.velocity, 0), axis=(1, 2))
        shear = np.sqrt(along_x**2 + along_y**2)
        sigma = np.maximum(errors, MISPLACED * np.nan_to_num(shear) * self.ice)
        layers = {"vx": right, "vy": -down, "vx_error": sigma[0], "vy_error": sigma[1]}
        velocity = xr.Dataset({name: (YX, scale * values) for name, values in layers.items()})
        velocity["v"] = np.hypot(velocity.vx, velocity.vy)
        least = np.minimum(velocity.vx_error, velocity.vy_error)  # a zero vector has no direction
        velocity["v_error"] = np.maximum(speed_error(velocity), least)
        pairs = np.fmax(motion.pairs, 0) * ~motion.missing
        velocity["count"] = (YX, pairs.round().astype(np.int16))
        for name in velocity:
            velocity[name].attrs = layer_attributes(str(name))
        uphill = None if self._slope is None else is_uphill(velocity, self._slope)
        masks = self.ice, motion.filled, motion.stationary
        ice, filled, stationary = (xr.DataArray(mask, dims=YX) for mask in masks)
        limit = limit_of_error(velocity.v)
        velocity["flags"] = flag_pixels(
            velocity, ice, uphill, limit, filled=filled, stationary=stationary
        )
        return velocity


def limit_of_error(speed: Any) -> Any:
    """Compute the most that two standard errors may be without the flag ``uncertain``, m/yr."""
    return (UNCERTAIN * speed).clip(GCOS_THRESHOLD)


def _read(layer: xr.DataArray, window: Window) -> Any:
    return np.asarray(load_in_task(layer.data[window]))


def along_paths(maps: Image, ice: Mask, travel: float, longest: float, corner: Image) -> Image:
    """Average maps over the path of the ice that starts at each pixel.

    The first two maps are the velocity. No path is longer than `longest` pixels in `travel` years.
    """
    channels = np.dstack(list(np.where(ice, maps, np.float32(np.nan))))
    rows, columns = np.nonzero(ice)
    values = channels[rows, columns]
    known = np.isfinite(values)
    # Positions count from the corner of the whole grid, so that every window rounds them alike.
    places = corner + np.column_stack([columns, rows]).astype(np.float32)
    steps = int(np.clip(math.ceil(longest / PATH_STEP), 1, MAX_PATH_STEPS))
    years, total = np.float32(travel / steps), np.zeros_like(values)
    for _ in range(steps):
        for _ in range(2):  # the place halfway depends on the velocity there
            ahead = years / 2 * np.where(known, values, 0)[:, :2]
            halfway = _sample(channels, ahead + places - corner)
            values = np.where(known & np.isfinite(halfway), halfway, values)
        places = places + years * np.where(known, values, 0)[:, :2]
        total += values
    averaged = maps.copy()
    averaged[:, rows, columns] = total.T / steps
    return averaged


def _sample(channels: Image, places: Image) -> Image:
    """Interpolate an image (H, W, channels) at some places (places, 2)."""
    # OpenCV takes the places as an image, of a limited width.
    lines = np.resize(places, (len(places) // REMAP_WIDTH + 1, REMAP_WIDTH, 2))
    sampled = cv2.remap(channels, lines, None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
    return np.asarray(sampled, np.float32).reshape(-1, channels.shape[2])[: len(places)]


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
        self._to_velocity = partial(
            self._surface.to_velocity, travel=periods.travel, longest=periods.longest, fill=fill
        )
        self._filled = self._blend.mask(lambda block: block.assessment.filled)
        self._stationary = self._blend.mask(lambda block: block.assessment.stationary)

    def assemble(self) -> tuple[xr.Dataset, list[Departure]]:
        """Assemble the mean and the years; add where each year departs from the mean flow."""
        each_year = (partial(self._year, span) for span in self._periods.spans)
        velocity, *found = side_by_side(self._mean, *each_year)
        years, departures = zip(*found, strict=True)
        self._add_trend(velocity, years)
        self._add_cycle(velocity)
        velocity = with_years(velocity, years)
        axes = {axis: (axis, values, layer_attributes(axis)) for axis, values in self._axes.items()}
        rows, columns = self._inner
        return velocity.isel(y=rows, x=columns).assign_coords(axes), list(departures)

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
        return mean

    def _add_trend(self, mean: xr.Dataset, years: Sequence[xr.Dataset]) -> None:
        """Fit a line to the trusted years of each pixel, as a series does."""
        history = self._periods.history
        shown = self._blend.mask(lambda block: block.cells.ice * history(block).shows_trend)
        chosen = shown & is_trusted(mean["flags"])
        speeds = [np.where(is_trusted(own["flags"]), own.v, np.nan)[chosen] for own in years]
        errors = [own.v_change_error.values[chosen] for own in years]
        times = middle_years(*([own[end].values for own in years] for end in ("start", "end")))
        line = fit_trend(times, np.stack(speeds, -1), np.stack(errors, -1))
        maps = np.full((2, *chosen.shape), np.nan, np.float32)
        maps[:, chosen] = line.slope, line.error
        _add_rate(mean, "v_trend", *maps)

    def _add_cycle(self, mean: xr.Dataset) -> None:
        history, lengths = self._periods.history, self._blend.lengths
        scale = np.where(is_trusted(mean["flags"]), self._surface.metres, np.float32(np.nan))
        value = scale * lengths(lambda block: history(block).cycle.value, shaped=True)
        error = scale * lengths(lambda block: history(block).cycle.error, shaped=True)
        relative = mean.v_error.values / mean.v.values.clip(1e-6)
        _add_rate(mean, "v_seasonal", value, np.hypot(error, relative * value))

    def _year(self, span: Span) -> tuple[xr.Dataset, Departure]:
        blend, periods = self._blend, self._periods

        def own(block: Block) -> Period:
            return periods.history(block).periods[span]

        pairs = blend.numbers(lambda block: own(block).pairs)
        missing = blend.lost(span[1]) | ~(pairs >= HALF)
        flagged = blend.mask(lambda block: own(block).flagged) & ~missing
        event = blend.mask(lambda block: own(block).measured) & ~missing
        motion = Motion(
            velocity=blend.vectors(lambda block: own(block).apply(block.velocity), shaped=True),
            sigma=blend.vectors(partial(periods.period_error, span)),
            pairs=pairs,
            filled=(self._filled | flagged) & ~event,
            stationary=self._stationary & ~event,
            missing=missing,
        )
        year = self._to_velocity(motion)
        on_ice = self._surface.metres * blend.lengths(partial(periods.change_error, span))
        change = np.where(self._surface.ice, on_ice, year.v_error)
        year["v_change_error"] = (YX, change + 0 * year.v.values, CHANGE_ERROR)
        year["v_error"] = year.v_error.copy(data=np.fmax(change, year.v_error) + 0 * year.v)
        surging = blend.mask(lambda block: own(block).surging) & ~missing
        rows, columns = np.nonzero(surging[self._inner])
        return year.assign_coords(periods.label(span, self._dates)), Departure(
            flagged=int(flagged[self._inner].sum()),
            measured=len(rows),
            x=float(self._axes["x"][columns].sum()),
            y=float(self._axes["y"][rows].sum()),
            speed=float(np.nansum(year.v.values[self._inner][rows, columns])),
        )


def _add_rate(mean: xr.Dataset, name: str, value: Image, error: Image) -> None:
    units, text = RATES[name]
    mean[name] = (YX, value, {"units": units, "long_name": text})
    attributes = {"units": units, "long_name": f"uncertainty (1 sigma) of the {text}"}
    mean[f"{name}_error"] = (YX, error, attributes)
