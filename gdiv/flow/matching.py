"""Match two images with any matcher, and give each vector a quality and an error."""

import logging
from collections.abc import Iterable, Mapping
from contextlib import nullcontext
from typing import Any, NamedTuple

import numpy as np

from gdiv.base.errors import FixableError
from gdiv.flow.calibration import ANY, calibrated_errors, estimate_errors, is_calibrated
from gdiv.flow.plugins import MatcherLike, as_matcher, choose_matcher
from gdiv.flow.precision import matchable_image, torch_in_float32
from gdiv.flow.registry import Matcher, matcher_options, matchers_with_option
from gdiv.images.arrays import Component, Flow, Image, Layers, Mask
from gdiv.images.contrast import Neighbourhoods, quick_contrast
from gdiv.images.sampling import compose_flows, forward_backward_error
from gdiv.images.warping import remove_motion, warp_back

#: Standard deviation of the Gaussian neighbourhood of the correlation, in pixels.
CORRELATION_SIGMA = 4.0
#: Minimum side of an image in pixels, required by OpenCV's DIS.
MIN_SIDE = 12


class Match(NamedTuple):
    """Result of matching two images; each field is float32 ``(H, W)``.

    Attributes
    ----------
    u, v : ndarray
        Displacement along columns and along rows, in pixels; NaN where either image has no data.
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


class Measurement(NamedTuple):
    """Displacement of a matcher and the predictors of its error; lengths are in pixels."""

    flow: Flow
    correlation: Image  # after the match, 0 to 1
    residual: Image | None  # forward-backward error
    image_error: Layers  # (2, H, W), or ones (2, 1, 1) if the matcher ``knows_its_errors``
    stated: Layers | None  # (2, H, W), the matcher's own errors
    valid: Mask  # pixels with a vector


class MatcherResultError(FixableError, ValueError):
    """A matcher returned something other than displacements and their errors."""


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
    ValueError
        If no matcher has this name (`UnknownMatcherError`), the images are not two-dimensional and
        of equal shape, or the matcher does not accept an option.
    MissingPackageError
        If the matcher needs a package that is not installed.

    Notes
    -----
    Quality is computed in the same way for every matcher. It is the local correlation of contrast
    between the reference and the secondary resampled along the displacement; only the baseline,
    zero motion, is assigned 1. Stated errors are calibrated on cases with a known displacement
    (`gdiv.flow.calibration`). No vector is removed here: ``match.match_error`` above 0.5
    pixels indicates a failed match, even where the quality is high.

    Examples
    --------
    >>> from gdiv.images.textures import fractal_texture
    >>> texture = fractal_texture(128, 1.3, seed=0)
    >>> match = match_images(texture[10:74, 10:74], texture[9:73, 8:72], "dis")
    >>> round(float(np.nanmedian(match.u)), 1), round(float(np.nanmedian(match.v)), 1)
    (2.0, 1.0)
    """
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
    """Match as `match_images` does, and keep the error that decides whether a match has failed."""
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


def measure_displacement(
    matcher: Matcher,
    reference: Image,
    secondary: Image,
    *,
    check_consistency: bool = False,
    prewarp: MatcherLike | None = None,
    **options: Any,
) -> Measurement:
    """Measure a displacement and the predictors of its error; arguments as in `match_images`."""
    before = None if prewarp is None else as_matcher(prewarp)
    axes = getattr(reference, "dims", ())
    if axes and getattr(secondary, "dims", ()) == axes[::-1]:  # DataArrays in opposite orders
        secondary = secondary.T
    reference, secondary = matchable_image(reference), matchable_image(secondary)
    if reference.shape != secondary.shape:
        raise ValueError(
            f"both images must have the same (H, W) shape, got {reference.shape} and "
            f"{secondary.shape}"
        )
    if min(reference.shape) < MIN_SIDE:
        raise ValueError(
            f"images must have at least {MIN_SIDE} pixels per side, got {reference.shape}"
        )
    check_options(matcher, options)
    if check_consistency:
        logging.getLogger(__name__).info("matching forward (1 of 2)")
    flow, stated = _find_flow(matcher, reference, secondary, options, before)
    residual = None
    if check_consistency:
        logging.getLogger(__name__).info("matching backward (2 of 2)")
        backward, _ = _find_flow(matcher, secondary, reference, options, before)
        residual = forward_backward_error(flow, backward)
    first = quick_contrast(reference)
    moved, inside = warp_back(quick_contrast(secondary), flow[0], flow[1])
    correlation, valid = local_correlation(first, moved, inside)
    image_error = np.ones((2, 1, 1), np.float32)
    if not getattr(matcher, "knows_its_errors", False):
        image_error = np.stack(estimate_errors(first, moved, valid, flow[0], flow[1], correlation))
    valid = valid & np.isfinite(flow).all(axis=0)
    return Measurement(flow, correlation, residual, image_error, stated, valid)


def _find_flow(
    matcher: Matcher,
    reference: Image,
    secondary: Image,
    options: dict[str, Any],
    before: Matcher | None,
) -> tuple[Flow, Flow | None]:
    """Displacement and stated error of a matcher, which may follow another matcher."""
    if before is None:
        return _run_matcher(matcher, reference, secondary, options)
    start = np.nan_to_num(_run_matcher(before, reference, secondary, {})[0])
    moved = remove_motion(start, secondary)
    residual_flow, sigma = _run_matcher(matcher, reference, moved, options)
    # The residual flow ends at a pixel of the moved image; add the start sampled there.
    return compose_flows(residual_flow, start), sigma


def _run_matcher(
    matcher: Matcher, reference: Image, secondary: Image, options: dict[str, Any]
) -> tuple[Flow, Flow | None]:
    """Displacement, and its standard error if the matcher states it, float32 ``(2, H, W)`` each."""
    is_shipped_network = type(matcher).__module__.startswith("gdiv.flow.matchers.raft")
    with torch_in_float32() if is_shipped_network else nullcontext():
        # A matcher may normalise its images in place.
        components = matcher.match(reference.copy(), secondary.copy(), **options)
    return check_components(matcher.name, components, reference.shape)


def check_components(
    name: str, components: Iterable[Component], shape: tuple[int, ...]
) -> tuple[Flow, Flow | None]:
    """Check a matcher's result; return flow and errors (or None), float32 ``(2, H, W)``, pixels."""
    advice = f"return u and v of shape {shape}, optionally followed by sigma_u and sigma_v"
    try:
        found = np.stack([np.asarray(component, np.float32) for component in components])
    except Exception as error:  # tensors with a gradient, or arrays of different shapes
        raise MatcherResultError(
            f"the result of matcher {name!r} cannot be read ({error}); {advice}"
        ) from None
    if len(found) not in (2, 4) or found.shape[1:] != shape:
        raise MatcherResultError(
            f"matcher {name!r} returned values of shape {found.shape}; {advice}"
        )
    flow, sigma = found[:2], found[2:]
    if (~(sigma >= 0) & np.isfinite(flow).all(0)).any():
        raise MatcherResultError(
            f"matcher {name!r} returned negative or missing errors for some of its "
            f"vectors; return standard errors in pixels, not their logarithm"
        )
    return flow, sigma if len(sigma) else None


def check_options(matcher: Matcher, options: Mapping[str, Any]) -> None:
    """Raise `ValueError` for an option that a matcher lacks, and name the matchers that take it."""
    accepted = matcher_options(matcher)
    for option in options:
        if accepted is not None and option not in accepted:
            takers = matchers_with_option(option)
            own = f"its options are {', '.join(sorted(accepted))}" if accepted else "it has none"
            verb = "does" if len(takers) == 1 else "do"
            hint = f"only {', '.join(takers)} {verb}" if takers else own
            raise ValueError(f"{matcher.name} takes no option {option!r}; {hint}")


def local_correlation(first: Image, moved: Image, inside: Mask) -> tuple[Image, Mask]:
    """Correlate two local contrasts, 0 to 1, and mark the pixels with data in both.

    `moved` and `inside` come from `warp_back`. Negative correlation and no texture give zero.
    """
    known = np.isfinite(first)
    valid = inside & known
    around = Neighbourhoods(valid, CORRELATION_SIGMA)
    a, b = np.where(known, first, np.float32(0)), moved
    mean_a, mean_b = around.mean(a), around.mean(b)
    covariance = around.mean(a * b) - mean_a * mean_b
    variances = (around.mean(a * a) - mean_a**2) * (around.mean(b * b) - mean_b**2)
    correlation = np.clip(covariance / np.sqrt(np.maximum(variances, 1e-8)), 0, 1)
    return around.to_pixels(correlation) * valid, valid
