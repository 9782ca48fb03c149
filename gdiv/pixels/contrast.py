"""Bring out the texture of images: local contrast, gradients and merged bands.

Illumination, snow and haze change between dates, so the assumption of constant brightness behind
optical flow fails on real scenes. Local contrast removes the local mean and divides by the local
spread. It keeps the texture that moves with the ice and removes most of the effect of illumination.
"""

import re
from collections.abc import Iterable
from functools import partial
from itertools import compress, pairwise
from typing import Any

import cv2
import numpy as np
from scipy import ndimage

from gdiv.base.conventions import MAX_BRIGHTNESS
from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.enlargement import ENLARGED, measure_enlargement

#: Floor of the local spread, as a fraction of its median over the image. It prevents sensor noise
#: in featureless snow from being amplified to full contrast. Chosen by eye on Alpine scenes.
SPREAD_FLOOR = 0.2
#: Values are clipped to plus and minus this many local standard deviations, so that one bright
#: boulder or snow patch does not dominate its neighbourhood.
LIMIT = 3.0
#: Typical variance of the local contrast.
VARIANCE = 0.4
#: Minimum fraction of valid neighbours, to avoid division by zero.
MIN_VALID = 1e-6
#: Approximate number of pixels from which `quick_contrast` takes a median.
SAMPLE = 50_000
#: Sum of the positive weights of a Sobel kernel times the step of two pixels.
SOBEL_SCALE = 8
#: Sigma of the local contrast by which bands are judged, and the largest shift of it, pixels.
DETAIL = 1.6
REACH = 8
#: Scenes and pixels along each side on which bands are judged.
SCENES = 7
SIDE = 512


def local_contrast(image: Image, sigma: float = 5.0) -> Image:
    """Remove the local mean, and divide by the local spread within `sigma` pixels; NaN is no data.

    The paper's RAFT and Horn-Schunck each have their own variant. They are not interchangeable:
    weights that were trained with one have a 40 % larger error with another.
    """
    image = np.asarray(image, np.float32)
    valid = np.abs(image) < MAX_BRIGHTNESS
    if not valid.any():
        return np.full_like(image, np.nan)
    # Variances are differences of large numbers: centre on a global value first.
    centred = np.where(valid, image - np.median(image[valid]), 0).astype(np.float32)
    coverage = np.maximum(_blur(valid.astype(np.float32), sigma), MIN_VALID)
    mean = _blur(centred, sigma) / coverage
    variance = _blur(centred**2, sigma) / coverage - mean**2
    spread = np.sqrt(np.maximum(variance, 0))
    floor = SPREAD_FLOOR * np.median(spread[valid]) + 1e-6
    contrast = np.clip((centred - mean) / (spread + floor), -LIMIT, LIMIT)
    return np.where(valid, contrast, np.nan).astype(np.float32)


def gaussian_blur(image: Any, sigma: float, border: int = cv2.BORDER_DEFAULT) -> Image:
    """Blur with a Gaussian of `sigma` pixels, and convert to float32."""
    return np.asarray(cv2.GaussianBlur(image, (0, 0), sigma, borderType=border), np.float32)


_blur = partial(gaussian_blur, border=cv2.BORDER_REFLECT)


class Neighbourhoods:
    """Means of valid pixels under a wide Gaussian, computed on cells of 2 x 2 pixels for speed."""

    def __init__(self, valid: Mask, sigma: float) -> None:
        self._valid = valid.astype(np.float32)
        # The mean of a cell and the interpolation between cells add a variance of one pixel.
        self._sigma = (sigma**2 - 1) ** 0.5 / 2
        self.coverage = np.maximum(self.sum(self._valid), np.float32(MIN_VALID))

    def sum(self, values: Image) -> Image:
        """Weighted sum around each cell, of finite values, with zero for invalid pixels."""
        height, width = values.shape
        masked: Any = values * self._valid
        if height % 2 or width % 2:
            masked = cv2.copyMakeBorder(masked, 0, height % 2, 0, width % 2, cv2.BORDER_REPLICATE)
        cells = cv2.resize(masked, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
        return _blur(cells, self._sigma)

    def mean(self, values: Image) -> Image:
        """Mean around each cell."""
        return self.sum(values) / self.coverage

    def to_pixels(self, cells: Image) -> Image:
        """Interpolate values of cells."""
        height, width = self._valid.shape
        return np.asarray(cv2.resize(cells, None, fx=2, fy=2), np.float32)[:height, :width]


def quick_contrast(image: Image, sigma: float = 5.0) -> Image:
    """`local_contrast` to about 1 %, in a fifth of its time."""
    image = np.asarray(image, np.float32)
    valid = np.abs(image) < MAX_BRIGHTNESS
    if not valid.any():
        return np.full_like(image, np.nan)
    every = np.s_[:: image.size // SAMPLE + 1]
    centred = np.where(valid, image - np.median(image[valid][every]), np.float32(0))
    around = Neighbourhoods(valid, sigma)
    mean = around.mean(centred)
    spread = np.sqrt(np.maximum(around.mean(centred * centred) - mean * mean, 0))
    floor = SPREAD_FLOOR * np.median(spread[around.coverage >= around.coverage.max() / 2][every])
    centred -= around.to_pixels(mean)
    centred /= around.to_pixels(spread + np.float32(floor + 1e-6))
    centred[~valid] = np.nan
    return np.clip(centred, -LIMIT, LIMIT, out=centred)


def sobel_gradient(image: Image) -> tuple[Image, Image]:
    """Compute the Sobel derivatives along columns and rows, per pixel; NaN spreads by one pixel."""
    dtype = np.result_type(image, np.float32)  # unsigned integers cannot hold negative slopes
    gradient_x = ndimage.sobel(image, axis=1, output=dtype, mode="nearest") / SOBEL_SCALE
    gradient_y = ndimage.sobel(image, axis=0, output=dtype, mode="nearest") / SOBEL_SCALE
    return gradient_x, gradient_y


def log_brightness(image: Image) -> Image:
    """Take the logarithm, in which light adds; reflectance can be negative in shadows."""
    sample = image[np.isfinite(image)][::7]
    if not sample.size:
        return image
    low, high = np.percentile(sample, [0.1, 99]).astype(np.float32)
    return np.log(np.maximum(image - min(low, 0), 0) + (high - low) / 50 + np.float32(1e-12))


def merge_bands(images: Image) -> tuple[Image, Series]:
    """Make a weighted geometric mean of bands (scenes, bands, H, W), and return it and the weights.

    A band counts by how well its detail recurs in the next scene. Noise, saturation and bands with
    enlarged pixels, whose blocks would match at zero motion, get little or no weight.
    """
    if images.shape[1] == 1:
        return images[:, 0], np.ones(1)
    first = max(len(images) - SCENES, 0) // 2
    sample = images[first : first + SCENES, :, *_busiest(np.isfinite(images[:, 0]).mean(0))]
    bands = sample.swapaxes(0, 1)
    sizes = np.array([np.median([measure_enlargement(image) for image in band]) for band in bands])
    is_fine = sizes < ENLARGED * sizes.min()
    scores = np.zeros(len(bands))
    scores[is_fine] = list(in_parallel(_score, list(compress(bands, is_fine))))
    weights = scores / scores.sum() if scores.any() else np.eye(len(scores))[is_fine.argmax()]
    merged = np.full(images[:, 0].shape, np.nan, np.float32)

    def merge(number: int) -> None:
        shown = np.flatnonzero(np.isfinite(images[number]).any((1, 2)) * weights)
        if shown.size:
            logs = [log_brightness(band) for band in images[number, shown]]
            merged[number] = np.exp(np.average(logs, 0, weights[shown].astype(np.float32)))

    list(in_parallel(merge, range(len(images))))
    return merged, weights


def describe_weights(names: Iterable[str], weights: Series) -> str:
    """List bands with their weights, for the attributes of a product."""
    return ", ".join(f"{name} {weight:.2f}" for name, weight in zip(names, weights, strict=True))


def read_weights(text: str) -> dict[str, float]:
    """Read the text of `describe_weights`."""
    weights = re.findall(r"(?:^|, )(.+?) (\d\.\d\d)(?=,|$)", text)
    return {name: float(weight) for name, weight in weights}


def _busiest(valid: Image) -> tuple[slice, ...]:
    totals = (np.cumsum(valid.sum(axis)) for axis in (1, 0))
    starts = (max(int(np.searchsorted(each, each[-1] / 2)) - SIDE // 2, 0) for each in totals)
    return tuple(slice(start, start + SIDE) for start in starts)


def _score(band: Image) -> float:
    """Squared correlation between successive scenes, per unit of the band's detail."""
    if not (np.abs(np.diff(band)) > 0).any():
        return 0.0
    logs = [log_brightness(image) for image in band]
    details = [np.nan_to_num(local_contrast(image, DETAIL)) for image in logs]
    peaks = measure_recurrence(details, REACH)
    return float(np.mean(np.square(peaks)) / np.nanmean(np.abs(np.diff(logs))))


def measure_recurrence(details: list[Image], reach: int) -> list[Any]:
    """Correlate each local contrast with the next, at the best shift up to `reach` pixels."""
    return [
        cv2.matchTemplate(np.pad(b, reach), a, cv2.TM_CCORR).max()
        / np.sqrt((a * a).sum() * (b * b).sum() + 1e-9)
        for a, b in pairwise(details)
    ]
