"""The square cells on which the velocity is solved, and conversions between them and pixels."""

from functools import cached_property
from typing import Any

import cv2
import numpy as np
import numpy.typing as npt
from scipy import ndimage, sparse

from gdiv.pixels.arrays import Image, Mask

#: Zone of each pixel or cell; 0 has no data.
Zones = npt.NDArray[np.uint8]
#: Position of each cell in a list of cells; -1 for those that are not in it.
Numbers = npt.NDArray[np.intp]
ICE, GROUND = 1, 2
#: Side of a cell, pixels. Smaller cells add cost, but no detail that the images could show.
CELL = 4
#: Side of a patch, pixels. Its cells share the strengths of the layers, which vary slowly.
PATCH = 8
#: Sigma of the window in which these strengths are fitted, pixels. It holds about 300 independent
#: pixels, so that a correlation of 0.1 stands out.
WINDOW = 10.0


class Cells:
    """Cells with data, those of the ice first; each uses only the pixels of its own zone."""

    def __init__(self, ice: Mask, seen: Mask) -> None:
        self.pixels: Zones = np.where(ice, ICE, GROUND * seen).astype(np.uint8)
        self.zone_image = np.ascontiguousarray(self.pixels, np.float32)  # for the kernels
        ground = GROUND * (pool(seen, CELL) > 0)
        self.zones: Zones = np.where(pool(ice, CELL) > 0, ICE, ground).astype(np.uint8)
        #: Row and column of each cell.
        self.places = np.vstack([np.argwhere(self.zones == n) for n in (ICE, GROUND)]).copy()
        self.zone = self.pick(self.zones)
        self.ice: Mask = self.zone == ICE
        self.count = len(self.places)
        self.numbers: Numbers = np.full(self.zones.shape, -1)
        self.numbers[*self.places.T] = np.arange(self.count)
        keys = np.column_stack([self.zone, self.places // (PATCH // CELL)])
        #: Zone, row and column of each patch, and the patch of each cell.
        self.patches, self.patch = np.unique(keys, axis=0, return_inverse=True)

    def pick(self, grid: Any) -> Any:
        """List the values of a grid (rows, columns, ...) at the cells."""
        return grid[*self.places.T]

    def to_grid(self, values: Any) -> Any:
        """Arrange the values of the cells as a grid, with zeros elsewhere."""
        grid = np.zeros((*self.zones.shape, *values.shape[1:]), values.dtype)
        grid[*self.places.T] = values
        return grid

    def to_pixels(self, values: Any) -> Image:
        """Interpolate the values of the ice to its pixels; NaN far from it."""
        return spread(self.to_grid(values), self.zones == ICE, CELL, self.pixels.shape)

    def average(self, image: Image | Mask) -> Image:
        """Average an image over the pixels of each cell that belong to its zone."""
        result = np.zeros(self.count, np.float32)
        for zone in (ICE, GROUND):
            own = self.pixels == zone
            mean = pool(image * own, CELL) / np.maximum(pool(own, CELL), 1e-3)
            result = np.where(self.zone == zone, self.pick(mean), result)
        return result

    def smooth(self, values: Any, sigma: float, weights: Any = 1.0) -> Image:
        """Average values with a Gaussian of `sigma` pixels, without mixing ice and ground."""
        flat = np.asarray(values, np.float32).reshape(self.count, -1)
        result = np.zeros_like(flat)
        for zone in np.unique(self.zone):
            own = self.zone == zone
            weight = (own * weights).astype(np.float32)[:, None]
            total = self.pick(blur(self.to_grid(np.hstack([weight, weight * flat])), sigma / CELL))
            result[own] = total[own, 1:] / np.maximum(total[own, :1], 1e-9)
        return result.reshape(np.shape(values))

    def distance_from(self, chosen: Mask) -> Image:
        """Measure the distance of each cell from the chosen ones, pixels."""
        return CELL * self.pick(distance_from(self.to_grid(chosen)))

    def label_regions(self, chosen: Mask) -> Numbers:
        """Give the cells of each connected region of `chosen` its number; all others get zero."""
        return self.pick(ndimage.label(self.to_grid(chosen))[0])

    def patch_mean(self, values: Any) -> Image:
        """Average one value per cell over each patch."""
        return (np.bincount(self.patch, values) / np.bincount(self.patch)).astype(np.float32)

    @cached_property
    def from_knots(self) -> Any:
        """Matrix that interpolates to the cells from knots, a patch apart in each zone."""
        first, part = np.divmod((self.places + 0.5) * CELL / PATCH + 0.5, 1)
        corners = np.indices((2, 2)).reshape(2, 1, -1)
        rows, columns = first.T.astype(np.intp)[..., None] + corners
        weights = np.abs(1 - corners - part.T[..., None]).prod(0)
        keys = (self.zone[:, None] * (rows.max() + 1) + rows) * (columns.max() + 1) + columns
        knots = np.unique(keys.ravel(), return_inverse=True)[1]
        return sparse.csr_array((weights.ravel(), (np.arange(self.count).repeat(4), knots)))

    @cached_property
    def windows(self) -> Any:
        """Matrix that adds the patches of the same zone around each, with Gaussian weights."""
        reach = 2
        zone, row, column = self.patches.T
        numbers = np.full((GROUND + 1, *np.add(self.zones.shape, 2 * reach)), -1)
        numbers[zone, row + reach, column + reach] = np.arange(len(zone))
        down, right = np.indices((2 * reach + 1, 2 * reach + 1)).reshape(2, -1)
        others = numbers[zone[:, None], row[:, None] + down, column[:, None] + right]
        taps = np.exp(-0.5 * ((down - reach) ** 2 + (right - reach) ** 2) * (PATCH / WINDOW) ** 2)
        own, tap = np.nonzero(others >= 0)
        weights = (taps / taps.sum()).astype(np.float32)[tap]
        return sparse.csr_array((weights, (own, others[own, tap])), (len(zone), len(zone)))


def number_cells(chosen: Mask) -> Numbers:
    """Give the chosen cells of a grid consecutive numbers, row by row."""
    return np.where(chosen, np.cumsum(chosen).reshape(chosen.shape) - 1, -1)


def coarsen(values: Any, factor: int) -> Any:
    """Average the last two axes over squares; the last ones repeat the edge."""
    if factor == 1:
        return values
    padding = [(0, 0)] * (values.ndim - 2) + [(0, -side % factor) for side in values.shape[-2:]]
    padded = np.pad(values, padding, "edge").astype(np.float32)
    pooled = np.array([pool(each, factor) for each in padded.reshape(-1, *padded.shape[-2:])])
    return pooled.reshape(*values.shape[:-2], *pooled.shape[-2:])


def distance_from(mask: Mask) -> Image:
    """Measure the distance of each pixel from a mask, pixels; very large if the mask is empty."""
    distance = cv2.distanceTransform((~mask).astype(np.uint8), cv2.DIST_L2, cv2.DIST_MASK_PRECISE)
    # The last bit of OpenCV's roots depends on the address of the array; their squares are whole.
    return np.sqrt(np.rint(np.minimum(np.asarray(distance, np.float32), 1e6) ** 2))


def blur(image: Image, sigma: float) -> Image:
    """Blur the first two axes with a Gaussian; there is nothing beyond the frame."""
    flat = np.ascontiguousarray(image, np.float32).reshape(*image.shape[:2], -1)
    blurred = cv2.GaussianBlur(flat, (0, 0), sigma, borderType=cv2.BORDER_CONSTANT)
    return np.asarray(blurred, np.float32).reshape(image.shape)


def local_mean(image: Image, known: Mask, sigma: float) -> Image:
    """Average the known pixels of an image with a Gaussian."""
    weight = np.maximum(blur(known.astype(np.float32), sigma), 1e-6)
    return blur(np.where(known, image, 0), sigma) / weight


def quantile_of_scenes(values: Image, quantile: float) -> Image:
    """Take a quantile along the first axis, without NaN; `np.nanquantile` is far slower."""
    ordered = np.sort(values, 0)
    last = (np.isfinite(values).sum(0, keepdims=True) - 1).clip(0)
    ranks = np.rint(quantile * last).astype(np.intp)
    return np.take_along_axis(ordered, ranks, 0)[0]


def pool(image: Image | Mask, cell: int) -> Image:
    """Average an image over square cells; the last ones are padded with zeros."""
    below, right = (-side % cell for side in image.shape)
    padded: Any = np.asarray(image, np.float32)
    if below or right:
        padded = cv2.copyMakeBorder(padded, 0, below, 0, right, cv2.BORDER_CONSTANT)
    size = (padded.shape[1] // cell, padded.shape[0] // cell)
    return np.asarray(cv2.resize(padded, size, interpolation=cv2.INTER_AREA), np.float32)


def spread(field: Any, known: Mask, factor: int, shape: tuple[int, ...]) -> Image:
    """Interpolate the known cells of a field (rows, columns, ...) to finer ones; else NaN."""

    def enlarge(values: Image) -> Image:
        large = cv2.resize(values.astype(np.float32), None, fx=factor, fy=factor)
        return np.asarray(large, np.float32)[: shape[0], : shape[1]].reshape(*shape[:2], -1)

    total = enlarge(np.where(known[..., None], field.reshape(*known.shape, -1), 0))
    weight = enlarge(known.astype(np.float32))
    return (total / np.where(weight > 0, weight, np.nan)).reshape(*shape[:2], *field.shape[2:])
