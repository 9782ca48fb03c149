"""Velocity between two images, with errors and quality, without a catalog or notebooks."""

import logging
import warnings
from typing import Any

import numpy as np
import pandas as pd
import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.flow.matchers.matching import RatedMatch, match_images, rate_match
from gdiv.flow.matchers.protocol import Matcher
from gdiv.flow.matchers.trial import make_trial_pair, warn_of_mistakes
from gdiv.flow.matchers.unregistered import MatcherLike, choose_matcher
from gdiv.imagery.items import MARKS
from gdiv.imagery.shift import MAX_SPREAD, MIN_BLOCKS, measure_shift
from gdiv.imagery.single_image import SYNTHETIC_MARK, PairError
from gdiv.images.arrays import Image
from gdiv.velocity.annual import MIN_QUALITY, speed
from gdiv.velocity.displacement import ATTRIBUTES, subtract_shift
from gdiv.velocity.flags import HALF, flag_pixels
from gdiv.velocity.grid_mapping import with_crs
from gdiv.velocity.large_pairs import crop_options, is_large, match_in_blocks
from gdiv.velocity.pair_summary import format_dates
from gdiv.velocity.products import CF_ATTRIBUTES, layer_attributes
from gdiv.velocity.selection import MaxError, error_limit
from gdiv.velocity.uncertainty import doubt_still_ice, speed_error
from gdiv.version import __version__

__all__ = ["velocity_from_pair"]


def velocity_from_pair(
    pair: xr.Dataset,
    matcher: MatcherLike | None = None,
    *,
    min_quality: float = MIN_QUALITY,
    max_error: MaxError = "auto",
    **options: Any,
) -> xr.Dataset:
    """Compute the velocity between the two images of a pair.

    The images are registered on stable ground, matched in both directions and converted to m/yr.

    Parameters
    ----------
    pair : xarray.Dataset
        Pair from `gdiv.open_pair`.
    matcher : str, Matcher or callable, optional
        Matcher, as in `gdiv.match_images`; `gdiv.list_matchers` lists the names. The default is
        ``"learned-solver"``. A matcher of your own is first tried on a small pair, and a warning is
        given if its sign or scale is wrong.
    min_quality : float, optional
        Minimum local correlation of a vector, 0 to 1; 0.3 by default. A larger value trades
        coverage for fewer outliers.
    max_error : float, None or "auto", optional
        Maximum standard error of a match in pixels, before errors of registration are added; None
        or infinity sets no limit. The default is 0.5, except that ``min_quality=0`` alone keeps
        every vector. Vectors above the limit have the flag ``large_error``.
    **options
        Options of the matcher, as in `gdiv.match_images`.

    Returns
    -------
    xarray.Dataset
        On ``(y, x)``, with CF attributes and the CRS: ``vx``, ``vy``, ``v`` (m/yr: along the x and
        y axes of the map, and speed), ``vx_error``, ``vy_error``, ``v_error`` (1 sigma, m/yr),
        ``quality``, the local correlation (0 to 1), ``residual``, the forward-backward error
        (pixel), and ``flags``, 0 on ice with a velocity that is not in doubt
        (`gdiv.velocity.flags.flag_pixels`).

    Raises
    ------
    UnknownMatcherError
        If no matcher has this name.
    MissingPackageError
        If the matcher needs a package that is not installed.
    PairError
        If `min_quality` is not between 0 and 1, `max_error` is not positive, or an image has only
        one value.

    Notes
    -----
    The error of a component is the standard error of the match, calibrated on cases with known
    displacement (`gdiv.flow.matchers.calibration`). The excess error on stable ground is added in
    quadrature. If the surface has changed more than in those cases, the errors are a lower bound.

    Examples
    --------
    A texture that moves two pixels to the right within one year:

    >>> from affine import Affine
    >>> from odc.geo.geobox import GeoBox
    >>> import gdiv
    >>> from gdiv.images.textures import fractal_texture
    >>> texture = fractal_texture(160, 1.3, seed=0)
    >>> grid = GeoBox((128, 128), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
    >>> pair = gdiv.open_pair(
    ...     texture[16:144, 16:144], texture[16:144, 14:142],
    ...     geobox=grid, dates=("2020-08-01", "2021-08-01"),
    ... )
    >>> velocity = velocity_from_pair(pair, matcher="dis")
    >>> round(float(velocity.vx.median())), velocity.vx.attrs["units"]
    (20, 'meter/year')
    """
    if not isinstance(pair, xr.Dataset):
        raise TypeError("velocity_from_pair needs a pair from gdiv.open_pair(reference, secondary)")
    if not 0 <= min_quality <= 1:
        raise PairError(f"min_quality must be between 0 and 1, got {min_quality}")
    limit = error_limit(min_quality, max_error)
    is_own = ":" in matcher if isinstance(matcher, str) else matcher is not None
    matcher = choose_matcher(matcher, options)
    if is_own:
        _try_matcher(matcher, options)
    pair = pair.transpose("y", "x")
    reference = pair.reference.values
    secondary = pair.secondary.values
    for name, image in (("reference", reference), ("secondary", secondary)):
        if np.nanmin(image) == np.nanmax(image):
            raise PairError(f"the {name} has the same value in all pixels; check its file and band")
    if is_large(*reference.shape):

        def match_window(first: Image, second: Image, window: tuple[slice, ...]) -> RatedMatch:
            cropped = crop_options(options, window, reference.shape)
            return rate_match(first, second, matcher, check_consistency=True, **cropped)

        match = match_in_blocks(match_window, reference, secondary)
    else:
        match = rate_match(reference, secondary, matcher, check_consistency=True, **options)
    # Masks of a coarsened pair are fractions.
    stable = pair.stable.values == 1 if "stable" in pair else np.zeros(reference.shape, bool)
    logging.getLogger(__name__).info("registering on stable ground")
    shift = measure_shift(reference, secondary, stable)
    if stable.any():
        _warn_if_unregistered(shift)
    elif "stable" not in pair:
        warnings.warn(
            "the images are not registered, and the errors do not include any shift between them; "
            "pass an outline or stable ground: outline= or stable= of open_pair, or --outline or "
            "--stable",
            stacklevel=2,
        )
    shifts = np.array([shift["shift_x"], shift["shift_y"]], np.float32)
    match, _ = subtract_shift(match, stable, np.zeros_like(stable), shifts)
    spacing = abs(float(pair.x[1] - pair.x[0]))  # the attribute is outdated in a coarsened pair
    factor = spacing / _years_between(pair) / pair.map_scale.values
    components = {
        # Rows increase southwards, unless the pair was sorted by y.
        "vx": match.u * factor * np.sign(float(pair.x[1] - pair.x[0])),
        "vy": match.v * factor * np.sign(float(pair.y[1] - pair.y[0])),
        "vx_error": match.sigma_u * factor,
        "vy_error": match.sigma_v * factor,
    }
    orbits = pair.attrs.get("relative_orbits", "unknown unknown")
    doubts = {
        "unregistered": shift["blocks"] < MIN_BLOCKS or shift["shift_spread"] > MAX_SPREAD,
        "other_orbit": len(set(orbits.split()) - {"unknown"}) > 1,
    }
    velocity = _as_dataset(components, match, min_quality, limit, doubts, pair)
    velocity.attrs = {
        **CF_ATTRIBUTES,
        "title": _title(pair, matcher.label),
        "date_start": pair.attrs["reference_date"],
        "date_end": pair.attrs["secondary_date"],
        "matcher": matcher.name,
        "min_quality": min_quality,
        "max_error": limit if np.isfinite(limit) else "none",
        "source": f"gdiv {__version__}",
        "shift_x": float(shift["shift_x"]),
        "shift_y": float(shift["shift_y"]),
        "shift_spread": float(shift["shift_spread"]),
        "registration_blocks": int(shift["blocks"]),
        "relative_orbits": orbits,
        **{name: pair.attrs[name] for name in ("resampled", "bands") if name in pair.attrs},
        **(MARKS if SYNTHETIC_MARK in pair.attrs else {}),
    }
    return with_crs(_with_attributes(velocity), pair.attrs["crs"])


def _try_matcher(matcher: Matcher, options: dict[str, Any]) -> None:
    """Warn if a user's matcher has a common mistake, such as a reversed sign."""
    try:
        match = match_images(*make_trial_pair(), matcher, **options)
    except Exception:  # it may accept only the user's images; other errors recur with those
        return
    warn_of_mistakes(matcher.name, np.stack([match.u, match.v]))


def _warn_if_unregistered(shift: dict[str, float]) -> None:
    """Warn if stable ground has no clear shift, so that `gdiv.register_pairs` would reject it."""
    blocks = int(shift["blocks"])
    spread = shift["shift_spread"]
    if blocks < MIN_BLOCKS:
        fault = f"{blocks} of its blocks could be matched, {MIN_BLOCKS} are needed"
        fix = (
            "use images that show ground beside the ice. If they do, try a smaller margin: margin= "
            "of open_pair, or --margin"
        )
    elif spread > MAX_SPREAD:
        fault = (
            f"the shifts of its blocks have a spread of {spread:.2f} px, above {MAX_SPREAD} px, as "
            "between rotated or distorted images"
        )
        fix = "align the images as docs/howto/match_two_images.md describes"
    else:
        return
    warnings.warn(
        f"stable ground could not be registered: {fault}. Its apparent motion is included in the "
        f"errors if enough of its pixels were matched. To register the images, {fix}",
        stacklevel=3,
    )


def _title(pair: xr.Dataset, label: str) -> str:
    """Title with the matcher and the dates of both images."""
    dates = format_dates(pair.attrs["reference_date"], pair.attrs["secondary_date"])
    kind = " (synthetic images)" if SYNTHETIC_MARK in pair.attrs else ""
    return f"Surface velocity from {label}, {dates}{kind}"


def _as_dataset(
    components: dict[str, Image],
    match: RatedMatch,
    min_quality: float,
    limit: float,
    doubts: dict[str, bool],
    pair: xr.Dataset,
) -> xr.Dataset:
    """Velocity, its error, quality and flags on the grid of a pair; poor matches are removed."""
    large_error = match.match_error > limit
    good = (match.quality >= min_quality) & ~large_error
    axes = {axis: pair[axis].drop_vars("spatial_ref", errors="ignore") for axis in ("y", "x")}
    velocity = xr.Dataset(coords=axes)
    for name, values in components.items():
        kept = np.where(good, values, np.nan).astype(np.float32)
        velocity[name] = (("y", "x"), kept)
    velocity["quality"] = (("y", "x"), match.quality)
    velocity["residual"] = (("y", "x"), match.residual)
    velocity["v"] = speed(velocity).astype(np.float32)
    ice = velocity.v.copy(data=pair.glacier.values >= HALF) if "glacier" in pair else None
    known = {name: velocity.vx.notnull() & applies for name, applies in doubts.items()}
    if ice is not None:
        pixel_speed = abs(float(pair.x[1] - pair.x[0])) / _years_between(pair)
        velocity, known["stationary"] = doubt_still_ice(velocity, ice.values, pixel_speed)
    velocity["v_error"] = speed_error(velocity)
    known["large_error"] = velocity.vx.copy(data=large_error)
    return velocity.assign(flags=flag_pixels(velocity, ice, **known))


def _years_between(pair: xr.Dataset) -> float:
    """Time between the images in years."""
    start = pd.Timestamp(pair.attrs["reference_date"])
    end = pd.Timestamp(pair.attrs["secondary_date"])
    return (end - start) / pd.Timedelta(days=DAYS_PER_YEAR)


def _with_attributes(velocity: xr.Dataset) -> xr.Dataset:
    """Add units, standard names and long names."""
    for name in ("v", "vx", "vy", "v_error", "vx_error", "vy_error", "x", "y"):
        velocity[name].attrs = layer_attributes(name)
    velocity["quality"].attrs = ATTRIBUTES["quality"]
    # CF has no unit for pixels.
    velocity["residual"].attrs = {"units": "1", "long_name": "forward-backward error in pixels"}
    return velocity
