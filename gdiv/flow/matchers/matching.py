"""Match two images with any registered matcher; compute quality and consistency."""

import warnings
from typing import Any, NamedTuple

import numpy as np

from gdiv.flow.matchers.calibration import ANY, calibrated_errors, is_calibrated
from gdiv.flow.matchers.measurement import measure_displacement
from gdiv.flow.matchers.unregistered import MatcherLike, as_matcher, choose_matcher
from gdiv.images.arrays import Component, Image

__all__ = ["Match", "RatedMatch", "match_images", "rate_match"]


class Match(NamedTuple):
    """Result of matching two images; each field is float32 ``(H, W)``.

    Attributes
    ----------
    u : ndarray
        Displacement along columns, in pixels; NaN where either image has no data.
    v : ndarray
        Displacement along rows, likewise.
    quality : ndarray
        Local correlation after the match, 0 to 1; 0 without a vector.
    residual : ndarray
        Forward-backward error in pixels; NaN unless ``check_consistency=True``.
    sigma_u, sigma_v : ndarray
        Standard error of each component, in pixels; NaN without a vector.
    """

    u: Component
    v: Component
    quality: Image
    residual: Image
    sigma_u: Image
    sigma_v: Image

    @property
    def match_error(self) -> Image:
        """Larger of the two standard errors, in pixels."""
        return np.maximum(self.sigma_u, self.sigma_v)


class RatedMatch(NamedTuple):
    """The fields of a `Match`, followed by the error to which ``max_error`` applies.

    ``match_error`` is the larger standard error of the match alone, in pixels, and stays the same
    when errors of registration are added. It is 0 for a baseline. For a matcher without a
    calibration it is at most the error that gdiv estimates from the images.
    """

    u: Component
    v: Component
    quality: Image
    residual: Image
    sigma_u: Image
    sigma_v: Image
    match_error: Image


def match_images(
    reference: Image,
    secondary: Image,
    matcher: MatcherLike | None = None,
    *,
    check_consistency: bool = False,
    prewarp: MatcherLike | None = None,
    **options: Any,
) -> Match:
    """Find the displacement between two images.

    Parameters
    ----------
    reference, secondary : ndarray, shape (H, W)
        Images of the same shape on any brightness scale; NaN is no data.
    matcher : str, Matcher or callable, optional
        Name of a registered matcher (see `gdiv.list_matchers`), a matcher object, or a function
        that takes both images and returns ``u`` and ``v``. The default is
        ``"learned-solver"``, or ``"raft"`` if a ``network`` is given.
    check_consistency : bool, optional
        Also match the secondary to the reference and compute the forward-backward error. It also
        improves the calibrated errors of matchers that state none. Takes twice as long.
    prewarp : str, Matcher or callable, optional
        Matcher whose displacement is removed from the secondary first, so that `matcher` only
        measures the residual motion. With ``"horn-schunck"``, other matchers follow faster and
        narrower ice; RAFT always starts from it.
    **options
        Options of the matcher: ``settings`` (`gdiv.flow.horn_schunck.settings.Settings`) and
        ``regions`` for ``"horn-schunck"``, ``network`` for ``"raft"``, ``weights`` for
        ``"learned-solver"``.

    Returns
    -------
    Match
        ``u``, ``v``, ``quality``, ``residual``, ``sigma_u`` and ``sigma_v``.

    Raises
    ------
    UnknownMatcherError
        If no matcher has this name.
    ValueError
        If the images are not two-dimensional and of equal shape, or the matcher does not accept an
        option.
    MissingPackageError
        If the matcher needs a package that is not installed.

    Notes
    -----
    Quality is computed in the same way for every matcher. It is the local correlation of contrast
    between the reference and the secondary resampled along the displacement; only the baseline,
    zero motion, is assigned 1. Stated errors are calibrated on cases with a known displacement
    (`gdiv.flow.matchers.calibration`). No vector is removed here: ``match.match_error`` above 0.5
    pixels indicates a failed match, even where the quality is high.

    Examples
    --------
    >>> from gdiv.images.textures import fractal_texture
    >>> texture = fractal_texture(128, 1.3, seed=0)
    >>> match = match_images(texture[10:74, 10:74], texture[9:73, 8:72], "dis")
    >>> round(float(np.nanmedian(match.u)), 1), round(float(np.nanmedian(match.v)), 1)
    (2.0, 1.0)
    """
    given: Any = (reference, secondary, matcher)
    if isinstance(given[0], str) or hasattr(given[0], "match"):  # the order of gdiv 0.2
        warnings.warn(
            "match_images takes the images first: match_images(reference, secondary, matcher)",
            DeprecationWarning,
            stacklevel=2,
        )
        matcher, reference, secondary = given
    rated = rate_match(
        reference,
        secondary,
        choose_matcher(matcher, options),
        check_consistency=check_consistency,
        prewarp=prewarp,
        **options,
    )
    return Match(*rated[:-1])


def rate_match(
    reference: Image, secondary: Image, matcher: MatcherLike, **options: Any
) -> RatedMatch:
    """Match two images, and keep the error that decides whether a match has failed.

    Parameters
    ----------
    reference, secondary : ndarray, shape (H, W)
        The images.
    matcher : str, Matcher or callable
        As in `match_images`.
    **options
        The other arguments of `match_images`.

    Returns
    -------
    RatedMatch
        The match and its ``match_error``.
    """
    chosen = as_matcher(matcher)
    measured = measure_displacement(chosen, reference, secondary, **options)
    sigma = calibrated_errors(chosen.name, measured.image_error, measured.stated, measured.residual)
    quality = measured.correlation
    judged = sigma
    if getattr(chosen, "baseline", False):
        quality = np.ones_like(quality)
        judged = np.zeros_like(sigma)
    elif measured.stated is not None and not is_calibrated(chosen.name):
        # A user's matcher may state large errors for good matches.
        estimated = calibrated_errors(ANY, measured.image_error, residual=measured.residual)
        judged = np.minimum(sigma, estimated)
    residual = measured.residual
    if residual is None:
        residual = np.full(quality.shape, np.nan, np.float32)
    u, v, residual, sigma_u, sigma_v, match_error = (
        np.where(measured.valid, np.asarray(field, np.float32), np.float32("nan"))
        for field in (*measured.flow, residual, *sigma, np.maximum(*judged))
    )
    quality = np.where(measured.valid, quality, np.float32(0))
    return RatedMatch(u, v, quality, residual, sigma_u, sigma_v, match_error)
