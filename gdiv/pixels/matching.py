"""Match two images quickly, move one back along a displacement, and rate that displacement."""

from typing import Any

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.pixels.arrays import Component, Flow, Image, Layers, Mask
from gdiv.pixels.contrast import LIMIT, Neighbourhoods, quick_contrast

#: Distance between the patches of the quick match, pixels.
PATCH_STRIDE = 6
#: Sigma of the neighbourhood of the correlation, pixels.
CORRELATION_SIGMA = 4.0


def to_bytes(contrast: Image) -> npt.NDArray[np.uint8]:
    """Convert local contrast to the 8-bit images that OpenCV's optical flow expects."""
    return np.rint(127.5 * (1 + np.nan_to_num(contrast) / LIMIT)).clip(0, 255).astype(np.uint8)


def search_patches(first: Image, second: Image) -> Flow:
    """Match two local contrasts with OpenCV's DIS (Kroeger et al. 2016); the flow is in pixels.

    The match is quick and rough. It only screens pairs and stable ground.
    """
    search: Any = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    search.setFinestScale(0)
    search.setVariationalRefinementIterations(0)
    search.setPatchStride(PATCH_STRIDE)
    return np.moveaxis(search.calc(to_bytes(first), to_bytes(second), None), -1, 0)


def warp_back(image: Image, u: Component, v: Component) -> tuple[Image, Mask]:
    """Sample an image at ``(x + u, y + v)``, and mark where that is in the frame and has data.

    A displacement of NaN counts as no motion. OpenCV's cubic kernel would bias it by 0.03 pixels.
    """
    height, width = image.shape
    x = np.arange(width, dtype=np.float32) + np.nan_to_num(u).astype(np.float32)
    y = np.arange(height, dtype=np.float32)[:, None] + np.nan_to_num(v).astype(np.float32)
    has_data = np.isfinite(image)
    filled = np.where(has_data, image, 0).astype(np.float32)
    moved = cv2.remap(filled, x, y, cv2.INTER_LANCZOS4, borderMode=cv2.BORDER_REPLICATE)
    is_inside = cv2.remap(has_data.astype(np.uint8), x, y, cv2.INTER_NEAREST) > 0
    return np.asarray(moved, np.float32), is_inside


def rate_match(reference: Image, secondary: Image, flow: Flow) -> Layers:
    """Return ``u``, ``v`` and their quality, which is the local correlation along the flow.

    Where either image has no data, the flow becomes NaN and the quality 0.
    """
    first = quick_contrast(reference)
    moved, valid = warp_back(quick_contrast(secondary), *flow)
    valid &= np.isfinite(first) & np.isfinite(flow).all(axis=0)
    quality = _correlate(np.nan_to_num(first), moved, valid)
    return np.stack([*np.where(valid, flow, np.nan), quality], dtype=np.float32)


def _correlate(first: Image, second: Image, valid: Mask) -> Image:
    """Correlate two images locally; negative correlation and no texture give zero."""
    around = Neighbourhoods(valid, CORRELATION_SIGMA)
    first_mean, second_mean = around.mean(first), around.mean(second)
    covariance = around.mean(first * second) - first_mean * second_mean
    first_variance = around.mean(first**2) - first_mean**2
    second_variance = around.mean(second**2) - second_mean**2
    correlation = covariance / np.sqrt(np.maximum(first_variance * second_variance, 1e-8))
    return around.to_pixels(correlation.clip(0, 1)) * valid
