"""Velocity between two images: the stack of two scenes, and the flags that only a pair has."""

from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import ROLES
from gdiv.base.errors import InputError
from gdiv.geo.rasters import SYNTHETIC_MARK
from gdiv.maps import tiled
from gdiv.maps.areas import AVERAGED_AREA, NOISE_AREA
from gdiv.maps.flags import flag_pixels, has_flag
from gdiv.maps.periods import PART_OF_YEAR, PERIODS, name_part_in
from gdiv.maps.stores import STORE
from gdiv.maps.summaries import format_dates
from gdiv.maps.uncertainty import FAINT
from gdiv.pixels.contrast import merge_bands
from gdiv.pixels.enlargement import measure_enlargement, without_blocks
from gdiv.pixels.shifts import (
    MAX_SHIFT,
    MAX_SPREAD,
    MIN_BLOCKS,
    PairRegistration,
    describe_moving_ground,
    register_quickly,
)
from gdiv.scenes.own_cube import restore_order, standardise_pair
from gdiv.scenes.own_masks import Masks
from gdiv.stack.fitting import Settings
from gdiv.stack.one_block import MIN_SIDE
from gdiv.stack.product import solve_cube, with_crs_of
from gdiv.stack.registration import PLACEMENT, KnownShift
from gdiv.stack.verdict import CYCLE, FEW_SUMMERS, NO_GROUND, warn_of_notes

#: Variables of a pair; the years and the rates of change of a stack need more scenes.
LAYERS = ["v", "vx", "vy", "v_error", "vx_error", "vy_error", "flags", "resolution"]
NO_MASKS = (
    "the images are not co-registered, so all vectors may include the offset between them, and "
    "slow ones are flagged; pass an outline or stable ground, with outline= or stable= in "
    "open_pair, or with --outline or --stable"
)
ALL_FLAGGED = "every vector has the flag {flag}, so flags == 0 selects none"
#: Notes of a stack that hold for nearly every pair.
USUAL = (FEW_SUMMERS, CYCLE)


def velocity_from_pair(
    pair: xr.Dataset | xr.DataArray, *, masks: Masks | None = None, max_speed: float | None = None
) -> xr.Dataset:
    """Compute the velocity between two images.

    The pair is co-registered on its stable ground, and solved as a stack of two scenes. Without an
    outline or stable ground, the images are aligned only by their geolocation. If you have scenes
    from several summers, `gdiv.velocity_from_stack` is more reliable.

    Parameters
    ----------
    pair : xarray.Dataset or xarray.DataArray
        Pair from `gdiv.open_pair`, or a cube of two scenes, as for `gdiv.velocity_from_stack`.
    masks : xarray.Dataset, xarray.DataArray, geopandas.GeoDataFrame, path or dict, optional
        Ice and stable ground, as for `gdiv.velocity_from_stack`; by default those in the pair.
    max_speed : float, optional
        Highest speed to search for, in m/yr. By default, the search range widens automatically.

    Returns
    -------
    xarray.Dataset
        On ``(y, x)``, with CF attributes and the CRS: ``vx``, ``vy`` (along the axes of the map),
        the speed ``v`` and their uncertainties (1 sigma) in m/yr, the ``resolution`` in m, and
        ``flags``, which are 0 on ice whose velocity is not flagged. The vectors cover the ice and
        up to 40 pixels around it.

    Raises
    ------
    InputError
        If the cube has more than two scenes, or an image has only one value.

    Warns
    -----
    UserWarning
        If the images give no reliable result, or some stable ground moves. The attributes
        ``verdict`` and ``notes`` store these messages.

    Examples
    --------
    A texture that moves five pixels to the right within one year:

    >>> from affine import Affine
    >>> from odc.geo.geobox import GeoBox
    >>> import gdiv
    >>> from gdiv.pixels.textures import fractal_texture
    >>> texture = fractal_texture(160, 1.3, seed=0)
    >>> grid = GeoBox((128, 128), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
    >>> pair = gdiv.open_pair(
    ...     texture[16:144, 16:144], texture[16:144, 11:139],
    ...     geobox=grid, dates=("2020-08-01", "2021-08-01"),
    ... )
    >>> velocity = velocity_from_pair(pair)
    >>> round(float(velocity.vx.median())), velocity.vx.attrs["units"]
    (50, 'meter/year')
    """
    if not isinstance(pair, xr.Dataset | xr.DataArray):
        raise TypeError("velocity_from_pair needs a pair from gdiv.open_pair(reference, secondary)")
    cube = standardise_pair(pair, masks, MIN_SIDE).load()
    _check_images(cube)

    # 1. The stack knows moving ground by its steady motion, which two scenes cannot show.
    ground = _find_ground(cube)
    if ground:
        cube["stable"] = cube.stable.copy(data=ground.ground)

    # 2. Solve. Two scenes show no change in time.
    shift = _choose_shift(ground, cube.attrs["spacing"])
    settings = Settings(unsteady=False, has_masks=ground is not None, known_shift=shift)
    velocity = _solve_mean(cube, settings, max_speed)

    # 3. No further scene corrects a failed registration, or the false motion between two orbits.
    notes = [note for note in velocity.attrs["notes"].splitlines() if note not in USUAL]
    if ground is None:
        notes = [NO_MASKS if note == NO_GROUND else note for note in notes]
        velocity.attrs["registration"] = "geolocation"
    elif shift:
        notes = [note for note in notes if note != NO_GROUND]
        velocity.attrs["registration"] = "stable ground"
    if ground and ground.moving:
        is_enough = ground.shift["blocks"] >= MIN_BLOCKS
        notes.append(describe_moving_ground(ground.moving, ground.is_ambiguous, is_enough))
        velocity.attrs["moving_ground"] = ground.moving
    is_needed = velocity.attrs["registration"] == "stable ground"
    failure = _describe_failure(ground, is_needed) if ground else ""
    notes += [failure] if failure else []
    is_unregistered = bool(ground and (failure or ground.is_ambiguous))
    has_two_orbits = len(set(cube.orbit.values) - {0}) > 1
    of_pair = {"unregistered": is_unregistered, "other_orbit": has_two_orbits}
    velocity["flags"] = _flag_pair(velocity, of_pair)
    notes += [ALL_FLAGGED.format(flag=name) for name, applies in of_pair.items() if applies]

    velocity.attrs |= _describe_period(cube, velocity.attrs.get(PART_OF_YEAR, ""))
    velocity.attrs["notes"] = "\n".join(notes)
    warn_of_notes(velocity)
    return with_crs_of(restore_order(velocity, cube), cube)


def _check_images(cube: xr.Dataset) -> None:
    for role, image in zip(ROLES, cube.reflectance.values, strict=True):
        if np.isnan(image).all():
            raise InputError(f"the {role} has no pixel with data; check its no-data value")
        if np.nanmin(image) == np.nanmax(image):
            raise InputError(
                f"the {role} has the same value in all pixels; check its file and band"
            )


def _find_ground(cube: xr.Dataset) -> PairRegistration | None:
    """Find the stable ground that agrees with itself, and its shift; None without any ground."""
    if "stable" not in cube or not cube.stable.any():
        return None
    images, _ = merge_bands(cube.reflectance.values)
    # The blocks of an image that was enlarged would match at whole shifts.
    reference, secondary = (without_blocks(each, measure_enlargement(each)) for each in images)
    return register_quickly(reference, secondary, cube.stable.values, cube.glacier.values)


def _choose_shift(ground: PairRegistration | None, spacing: float) -> KnownShift | None:
    """Choose the shift for ice that has too little ground beside it; None lets the stack seek one.

    Without masks, the stack could as well take the ice for the ground, so the geolocation counts.
    """
    if ground is None:
        return KnownShift(0.0, 0.0, spacing * PLACEMENT.shift_spread * 2**0.5)
    if ground.is_doubtful:
        return None
    right, down = ground.shift["shift_x"], ground.shift["shift_y"]
    error = float(np.hypot(ground.shift["shift_spread"], PLACEMENT.shift_floor))
    return KnownShift(spacing * right, spacing * down, spacing * error)


def _solve_mean(cube: xr.Dataset, settings: Settings, max_speed: float | None) -> xr.Dataset:
    """Solve the stack, and keep its mean map. All maps of a large one would fill the memory."""
    with TemporaryDirectory() as scratch:
        is_large = len(LAYERS) * cube.glacier.size > tiled.MAX_VALUES
        store = Path(scratch) / STORE if is_large else None
        stack = solve_cube(cube, settings, max_speed=max_speed, store=store)
        velocity = stack[LAYERS].load()
    for name in (PERIODS, AVERAGED_AREA, NOISE_AREA, FAINT, "change", "seasons", "months"):
        velocity.attrs.pop(name, None)
    return velocity


def _describe_failure(ground: PairRegistration, is_needed: bool) -> str:
    """Describe why the ground does not register the images; empty if it does.

    Too few blocks are a failure only if the stack relied on the ground. Otherwise its errors
    include the shift.
    """
    blocks, spread = ground.shift["blocks"], ground.shift["shift_spread"]
    if spread > MAX_SPREAD:
        cause = (
            f"the shifts of its blocks have a spread of {spread:.2f} px, above {MAX_SPREAD} px, as "
            "between rotated or distorted images"
        )
    elif blocks < MIN_BLOCKS and is_needed:
        cause = (
            f"{blocks} of its blocks could be matched within {MAX_SHIFT:g} px, and {MIN_BLOCKS} "
            "are needed. If the ground is narrow, try a smaller margin"
        )
    else:
        return ""
    return (
        f"the images could not be co-registered on the stable ground: {cause}. See docs/measure.md "
        "for a remedy"
    )


def _flag_pair(velocity: xr.Dataset, of_pair: dict[str, bool]) -> xr.DataArray:
    """Add the flags that apply to a whole pair. One pair is not too few for a pair."""
    flags = velocity["flags"]
    names = [name for name in flags.attrs["flag_meanings"].split() if name != "few_pairs"]
    known = {name: has_flag(flags, name) for name in names}
    known |= {name: velocity.vx.notnull() & applies for name, applies in of_pair.items()}
    return flag_pixels(velocity, None, **known)


def _describe_period(cube: xr.Dataset, part: str) -> dict[str, str]:
    """State the dates with their time, since a pair may span only hours."""
    start, end = (date.isoformat() for date in pd.DatetimeIndex(cube.time.values))
    kind = " (synthetic images)" if SYNTHETIC_MARK in cube.attrs else ""
    title = f"Surface velocity from two images, {format_dates(start, end)}{kind}"
    return {"title": name_part_in(title, part), "date_start": start, "date_end": end}
