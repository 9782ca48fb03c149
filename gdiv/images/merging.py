"""Merge the bands of several scenes into one, each weighted by what it shows."""

from collections.abc import Iterable
from itertools import pairwise

import cv2
import numpy as np

from gdiv.images.arrays import Image, Series
from gdiv.images.contrast import local_contrast

__all__ = ["describe_weights", "log_brightness", "merge_bands"]

#: Sigma of the local contrast by which bands are judged, and the largest shift of it, pixels.
DETAIL = 1.6
REACH = 8
#: Scenes and pixels along each side on which bands are judged.
SCENES = 7
SIDE = 512
#: Fraction of equal neighbours above which a band was enlarged from coarser pixels.
REPEATED = 0.4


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
    scores = np.array([_score(band) for band in sample.swapaxes(0, 1)])
    weights = scores / scores.sum() if scores.any() else np.eye(len(scores))[0]
    merged = np.full(images[:, 0].shape, np.nan, np.float32)
    for out, scene in zip(merged, images, strict=True):
        shown = np.flatnonzero(np.isfinite(scene).any((1, 2)) * weights)
        if shown.size:
            logs = [log_brightness(band) for band in scene[shown]]
            out[:] = np.exp(np.average(logs, 0, weights[shown].astype(np.float32)))
    return merged, weights


def describe_weights(names: Iterable[str], weights: Series) -> str:
    """List bands with their weights, for the attributes of a product."""
    return ", ".join(f"{name} {weight:.2f}" for name, weight in zip(names, weights, strict=True))


def _busiest(valid: Image) -> tuple[slice, ...]:
    """Window around the centre of the data."""
    totals = (np.cumsum(valid.sum(axis)) for axis in (1, 0))
    starts = (max(int(np.searchsorted(each, each[-1] / 2)) - SIDE // 2, 0) for each in totals)
    return tuple(slice(start, start + SIDE) for start in starts)


def _score(band: Image) -> float:
    """Squared correlation between successive scenes, per unit of the band's detail."""
    steps = np.diff(band, axis=-1)
    steps = steps[np.isfinite(steps)]
    if not steps.size or (steps == 0).mean() > REPEATED:
        return 0.0
    logs = [log_brightness(image) for image in band]
    details = [np.nan_to_num(local_contrast(image, DETAIL)) for image in logs]
    peaks = [
        cv2.matchTemplate(np.pad(b, REACH), a, cv2.TM_CCORR).max()
        / np.sqrt((a * a).sum() * (b * b).sum() + 1e-9)
        for a, b in pairwise(details)
    ]
    return float(np.mean(np.square(peaks)) / np.nanmean(np.abs(np.diff(logs))))
