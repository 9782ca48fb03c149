"""Image-based error of each vector after the match.

The error of a vector is predicted from three quantities:

- the error in the position of the surrounding texture due to noise: the residual of the match
  divided by the image gradients (Lucas and Kanade 1981; the Cramér-Rao bound of a shift, Robinson
  and Milanfar 2004, doi:10.1109/TIP.2004.834661),
- the local correlation after the match,
- the local change of the displacement, since matches fail at margins and discontinuities.

The image-based error is the product of their powers. Scale and exponents come from a quantile
regression (Koenker and Bassett 1978, doi:10.2307/1913643) of the true errors of Horn-Schunck on the
dev split of the benchmark and on further cases of its kinds. `gdiv.flow.calibration`
converts it to the standard error of each matcher.

Calibrated standard errors, from an image-based error and a second predictor.

A stated error is a product of powers, ``scale * image_error**a * second**b``. ``image_error`` is
the image-based error after the match (`gdiv.flow.calibration`). The second predictor is the
error stated by the matcher itself, or otherwise the forward-backward error, if there is one. Scale
and powers of each matcher come from a quantile regression (Koenker and Bassett 1978,
doi:10.2307/1913643) of true errors, at the fraction of a normal distribution within one standard
deviation. ``python bench/calibration.py`` fits them to the dev split of the benchmark and further
cases of its kinds. They ship in ``calibration.json``; ``results/errors.md`` gives their coverage on
the test split.
"""

import json
from functools import cache
from importlib.resources import files
from typing import NamedTuple

import cv2
import numpy as np

from gdiv.images.arrays import Component, Image, Layers, Mask
from gdiv.images.contrast import Neighbourhoods

# Scale, and powers of the three parts.
_SCALE = 1.10
_POWERS = (0.52, 0.12, 0.71)
# Added to the parts, so that none of them is zero: pixels, 1, pixels per pixel.
_OFFSETS = (0.001, 0.02, 0.01)
# Widths of the neighbourhoods of gradients and of the displacement, pixels.
_SIGMA = 3.0
_FLOW_SIGMA = 1.0
_MIN_DETERMINANT = 1e-8
#: File of the calibrations in this package.
CALIBRATIONS = "calibration.json"
#: Stated error in pixels above which a match has failed; `results/errors.md` gives the fraction of
#: the remaining vectors whose error exceeds 2 px.
FAILED = 0.5
#: Standard deviation of the Gaussian neighbourhood of a forward-backward error, pixels.
NEIGHBOURHOOD = 1.5
#: Added to the second predictor, since it may be zero, pixels.
MIN_SECOND = 0.02
#: Name of the calibration for matchers without their own: the pooled one of all matchers.
ANY = "any"
#: Kinds of calibration: without and with a second predictor.
IMAGES_ALONE = "images alone"
WITH_SECOND = "with second predictor"


def estimate_errors(
    first: Image, moved: Image, counts: Mask, u: Component, v: Component, correlation: Image
) -> tuple[Image, Image]:
    """Estimate the error of both components of a displacement.

    Parameters
    ----------
    first, moved : ndarray, shape (H, W)
        Local contrast of the reference, and of the secondary resampled along the displacement.
    counts : ndarray of bool, shape (H, W)
        Mask of pixels with data in both.
    u, v : ndarray, shape (H, W)
        Displacement in pixels.
    correlation : ndarray, shape (H, W)
        Local correlation after the match, 0 to 1.

    Returns
    -------
    sigma_u, sigma_v : ndarray, shape (H, W)
        float32, error of each component, in pixels.

    Examples
    --------
    >>> from gdiv.images.textures import fractal_texture
    >>> texture = fractal_texture(64, 1.3, seed=0)
    >>> zero, one = np.zeros((2, 64, 64), np.float32), np.ones((64, 64), np.float32)
    >>> sigma_u, _ = estimate_errors(texture, texture, one > 0, *zero, one)
    >>> bool(sigma_u.max() < 0.01)
    True
    """
    reference = np.nan_to_num(first)
    residual = moved - reference
    middle = 0.5 * (moved + reference)
    gradient_y: Image = np.gradient(middle, axis=0)
    gradient_x: Image = np.gradient(middle, axis=1)

    around = Neighbourhoods(counts, _SIGMA)
    xx, xy, yy = map(around.sum, (gradient_x**2, gradient_x * gradient_y, gradient_y**2))
    noise = around.mean(residual**2)
    determinant = np.maximum(xx * yy - xy**2, _MIN_DETERMINANT)
    common = (
        _SCALE
        * (1 + _OFFSETS[1] - correlation) ** _POWERS[1]
        * (_slope(u, v) + _OFFSETS[2]) ** _POWERS[2]
    )
    sigma_u, sigma_v = (
        common
        * around.to_pixels((np.sqrt(noise * across / determinant) + _OFFSETS[0]) ** _POWERS[0])
        for across in (yy, xx)
    )
    return sigma_u.astype(np.float32), sigma_v.astype(np.float32)


def _slope(u: Component, v: Component) -> Image:
    """Magnitude of the gradient of the displacement, pixels per pixel."""
    smooth = [
        cv2.GaussianBlur(np.nan_to_num(part).astype(np.float32), (0, 0), _FLOW_SIGMA)
        for part in (u, v)
    ]
    return np.sqrt(sum(gradient**2 for part in smooth for gradient in np.gradient(part)))


class Calibration(NamedTuple):
    """Scale and powers of a stated error.

    Attributes
    ----------
    scale : float
        Factor.
    image_error : float
        Power of the image-based error.
    second : float
        Power of the second predictor; 0 if there is none.
    least : float
        Error of the best match, pixels, added in quadrature.
    """

    scale: float
    image_error: float
    second: float
    least: float


@cache
def _read_calibrations() -> dict[str, dict[str, Calibration]]:
    """Calibrations by matcher, with and without a second predictor."""
    text = files("gdiv.flow.matchers").joinpath(CALIBRATIONS).read_text(encoding="utf-8")
    return {
        matcher: {kind: Calibration(**values) for kind, values in kinds.items()}
        for matcher, kinds in json.loads(text)["matchers"].items()
    }


def is_calibrated(matcher: str) -> bool:
    """Check whether a matcher has its own calibration.

    Parameters
    ----------
    matcher : str
        Name of the matcher.

    Returns
    -------
    bool
        True for all matchers of gdiv except the baseline.
    """
    return matcher in _read_calibrations()


def calibrated_errors(
    matcher: str, image_error: Layers, stated: Layers | None = None, residual: Image | None = None
) -> Layers:
    """Compute the calibrated standard error of both components.

    Parameters
    ----------
    matcher : str
        Name of the matcher. Without its own calibration, its stated errors are used unchanged or,
        if it states none, the pooled calibration of all matchers.
    image_error : ndarray, shape (2, H, W)
        Image-based errors, in pixels.
    stated : ndarray, shape (2, H, W), optional
        Errors stated by the matcher, in pixels.
    residual : ndarray, shape (H, W), optional
        Forward-backward error in pixels, used if the matcher states no errors; NaN where unknown.

    Returns
    -------
    ndarray, shape (2, H, W)
        float32, one standard error of each component in pixels.

    Examples
    --------
    A zero forward-backward error lowers the stated error:

    >>> image_error = np.full((2, 8, 8), 0.1, np.float32)
    >>> alone = calibrated_errors("dis", image_error)
    >>> agreeing = calibrated_errors("dis", image_error, residual=np.zeros((8, 8), np.float32))
    >>> bool((agreeing < alone).all())
    True
    """
    calibrations = _read_calibrations()
    if stated is not None and not is_calibrated(matcher):
        return stated
    second = second_predictor(stated, residual)
    kind = IMAGES_ALONE if second is None else WITH_SECOND
    return calibrate(image_error, second, calibrations.get(matcher, calibrations[ANY])[kind])


def second_predictor(stated: Layers | None, residual: Image | None) -> Layers | None:
    """Choose the second predictor of an error.

    Parameters
    ----------
    stated : ndarray, shape (2, H, W), or None
        Errors that the matcher states, in pixels.
    residual : ndarray, shape (H, W), or None
        Forward-backward error in pixels; NaN where it is unknown.

    Returns
    -------
    ndarray, shape (2, H, W) or (H, W), or None
        The stated error of the matcher, else the local forward-backward error; None without both.
    """
    if stated is not None or residual is None:
        return stated
    return local_rms(residual)


def calibrate(image_error: Layers, second: Layers | None, calibration: Calibration) -> Layers:
    """Apply a calibration.

    Parameters
    ----------
    image_error : ndarray, shape (2, ...)
        Image-based errors, in pixels.
    second : ndarray, shape (2, ...) or (...), or None
        The second predictor, in pixels.
    calibration : Calibration
        Scale and powers.

    Returns
    -------
    ndarray, shape (2, ...)
        float32, one standard error of each component in pixels.

    Examples
    --------
    >>> calibration = Calibration(scale=2.0, image_error=1.0, second=0.0, least=0.0)
    >>> calibrate(np.array([0.25, 0.5]), None, calibration).tolist()
    [0.5, 1.0]
    """
    sigma = calibration.scale * image_error**calibration.image_error
    if second is not None:
        sigma = sigma * (second + MIN_SECOND) ** calibration.second
    return np.asarray(np.sqrt(sigma * sigma + calibration.least**2), np.float32)


def local_rms(residual: Image) -> Image:
    """Local RMS of a forward-backward error, which may be zero by chance at a single pixel.

    Parameters
    ----------
    residual : ndarray, shape (H, W)
        Forward-backward error in pixels; NaN where it is unknown.

    Returns
    -------
    ndarray, shape (H, W)
        float32; the maximum of the image where the whole neighbourhood is unknown.
    """
    is_valid = np.isfinite(residual)
    weight = cv2.GaussianBlur(is_valid.astype(np.float32), (0, 0), NEIGHBOURHOOD)
    square = np.where(is_valid, residual, 0).astype(np.float32) ** 2
    mean = cv2.GaussianBlur(square, (0, 0), NEIGHBOURHOOD) / np.maximum(weight, 1e-6)
    largest = residual[is_valid].max() if is_valid.any() else np.float32(0)
    return np.where(weight > 1e-3, np.sqrt(mean), largest).astype(np.float32)
