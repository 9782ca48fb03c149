"""Match every pair, one Dask task per pair, and measure the apparent motion of stable ground."""

import json
import zlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

import dask.array as da
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.flow.matchers.matching import Match, RatedMatch, rate_match
from gdiv.flow.matchers.measurement import check_options
from gdiv.flow.matchers.registry import get_matcher
from gdiv.flow.matchers.source_code import source_hash
from gdiv.formats import with_scene_ids
from gdiv.images.arrays import Image, Mask
from gdiv.velocity.large_pairs import crop_options, is_large, match_large_pair
from gdiv.velocity.selection import is_reliable
from gdiv.velocity.stable_ground import (
    STATISTICS,
    add_ground_error,
    stable_ground_statistics,
)

__all__ = ["ATTRIBUTES", "match_pairs", "subtract_shift"]

_AnyMatch = TypeVar("_AnyMatch", Match, RatedMatch)
#: Units and names of the variables.
ATTRIBUTES = {
    "u": {"units": "pixel", "long_name": "displacement along columns"},
    "v": {"units": "pixel", "long_name": "displacement along rows"},
    "quality": {"units": "1", "long_name": "local correlation after the match"},
    "sigma_u": {"units": "pixel", "long_name": "standard error of u"},
    "sigma_v": {"units": "pixel", "long_name": "standard error of v"},
    "match_error": {"units": "pixel", "long_name": "larger standard error of the match alone"},
    "residual": {"units": "pixel", "long_name": "forward-backward error"},
    **{name: {"units": "pixel"} for name in STATISTICS},
}
#: Coordinates of scenes that are dropped from pairs.
SCENE_COORDINATES = ("scene", "time", "orbit", "season_year", "offset")


def match_pairs(
    cube: xr.Dataset,
    pairs: pd.DataFrame,
    stable: Mask,
    matcher: str,
    *,
    check_consistency: bool = False,
    prewarp: str | None = None,
    **options: Any,
) -> xr.Dataset:
    """Match every pair with one matcher, lazily.

    Nothing is computed until the result is loaded or saved. Each pair is matched whole in one task,
    so the result does not depend on the chunks of the cube. Pairs with more than four million
    pixels are matched in blocks to limit memory.

    Parameters
    ----------
    cube : xarray.Dataset
        ``reflectance`` and ``snow`` with dimensions ``(scene, y, x)``, from `gdiv.load_cube`.
    pairs : pandas.DataFrame
        Pair table with ``shift_x`` and ``shift_y``, from `gdiv.register_pairs`.
    stable : ndarray of bool, shape (H, W)
        Stable ground. Pixels with snow in either scene are excluded.
    matcher : str
        Name of a registered matcher; `gdiv.list_matchers` lists them.
    check_consistency : bool, optional
        Also compute the forward-backward error. Takes twice as long.
    prewarp : str, optional
        Name of a matcher that is run first, as in `gdiv.match_images`.
    **options
        Options of the matcher, as in `gdiv.match_images`.

    Returns
    -------
    xarray.Dataset
        Float32 ``(pair, y, x)``: ``u`` and ``v`` (pixel, registration shift subtracted),
        ``quality`` (local correlation, 0 to 1), ``sigma_u`` and ``sigma_v``, the standard error of
        each vector, including the excess error on stable ground (pixel), ``match_error``, the
        larger of the two without this excess, and, with `check_consistency`, ``residual`` (pixel).
        No vector is removed; `gdiv.to_velocity` does that. Per pair: ``bias_x``, ``bias_y``,
        ``nmad_x``, ``nmad_y``, the apparent displacement of stable ground (pixel). Coordinates per
        pair: ``reference``, ``secondary`` (scene ids), their dates, ``days``, ``years``, and the
        subtracted ``shift_x``, ``shift_y`` (pixel), ``unregistered`` (not on stable ground) and
        ``other_orbit``; ``map_scale`` of the cube.

    Raises
    ------
    ValueError
        If there is no pair.
    UnknownMatcherError
        If no matcher has this name.
    """
    if not len(pairs):
        raise ValueError(
            "there is no pair to match; see the scene table for the scenes of each season"
        )

    cube = with_scene_ids(cube)
    # Resolve the matcher now, to raise errors early and to send workers the matcher, not its name.
    main_matcher = get_matcher(matcher)
    check_options(main_matcher, options)
    if isinstance(options.get("network"), str | Path):
        from gdiv.flow.raft.checkpoints import load_weights

        options["network"], _ = load_weights(Path(options["network"]))
    given = {name: value for name, value in options.items() if value is not None}
    option_texts = {name: _as_attribute(value) for name, value in given.items()}
    if prewarp is not None:
        option_texts["prewarp"] = prewarp
    prewarp_matcher = None if prewarp is None else get_matcher(prewarp)

    def match(
        reference: Image, secondary: Image, window: tuple[slice, ...] | None = None
    ) -> RatedMatch:
        window_options = options if window is None else crop_options(options, window, stable.shape)
        return rate_match(
            reference,
            secondary,
            main_matcher,
            check_consistency=check_consistency,
            prewarp=prewarp_matcher,
            **window_options,
        )

    match_all = _match_in_blocks if is_large(cube.sizes["y"], cube.sizes["x"]) else _match_whole
    *fields, ground = match_all(match, cube, pairs, stable)
    result = xr.Dataset(dict(zip(RatedMatch._fields, fields, strict=True)))
    if not check_consistency:
        result = result.drop_vars("residual")
    for index, name in enumerate(STATISTICS):
        result[name] = ground.isel(statistic=index, drop=True)
    for name, attributes in ATTRIBUTES.items():
        if name in result:
            result[name].attrs = attributes
    # Load it, since a lazy coordinate would not be stored with the pairs.
    scale = {"map_scale": cube.map_scale.compute().variable} if "map_scale" in cube.coords else {}
    return result.assign_coords(
        _pair_coordinates(pairs) | _doubts(cube, pairs) | scale
    ).assign_attrs(
        matcher=matcher,
        matcher_code=source_hash([matcher] if prewarp is None else [matcher, prewarp]),
        cube_written=cube.attrs.get("written", ""),
        network=_network_fingerprint(options),
        options=json.dumps(option_texts),
        spacing=cube.attrs["spacing"],
    )


def _match_whole(
    match: Callable[..., RatedMatch], cube: xr.Dataset, pairs: pd.DataFrame, stable: Mask
) -> Sequence[xr.DataArray]:
    """Fields of a `RatedMatch` and statistics of stable ground, one task per pair."""

    def match_one(
        reference: Image, secondary: Image, snow_before: Mask, snow_after: Mask, shift: Image
    ) -> tuple[npt.NDArray[Any], ...]:
        # Arrays have a first dimension of one pair.
        snow = snow_before[0] | snow_after[0]
        matched, statistics = subtract_shift(
            match(reference[0], secondary[0]), stable, snow, shift[0]
        )
        return tuple(field[None] for field in (*matched, statistics))

    images = [image.chunk(y=-1, x=-1) for image in _images_of_pairs(cube, pairs)]
    fields: Sequence[xr.DataArray] = xr.apply_ufunc(
        match_one,
        *images,
        _shifts(pairs).chunk(pair=1),
        input_core_dims=[["y", "x"]] * 4 + [["axis"]],
        output_core_dims=[["y", "x"]] * len(RatedMatch._fields) + [["statistic"]],
        dask="parallelized",
        output_dtypes=[np.float32] * (len(RatedMatch._fields) + 1),
        dask_gufunc_kwargs={"output_sizes": {"statistic": len(STATISTICS)}},
    )
    return fields


def _match_in_blocks(
    match: Callable[..., RatedMatch], cube: xr.Dataset, pairs: pd.DataFrame, stable: Mask
) -> Sequence[xr.DataArray]:
    """The same as `_match_whole`, one task per block."""
    images = [image.data for image in _images_of_pairs(cube, pairs)]
    found = [
        match_large_pair(
            match,
            [image[index] for image in images[:2]],
            [snow[index] for snow in images[2:]],
            stable,
            shift,
            len(RatedMatch._fields),
        )
        for index, shift in enumerate(_shifts(pairs).values)
    ]
    fields = da.stack([each for each, _ in found])
    ground = xr.DataArray(da.stack([each for _, each in found]), dims=("pair", "statistic"))
    coords = {name: cube[name].variable for name in ("y", "x")}
    layers = [
        xr.DataArray(fields[:, number], coords=coords, dims=("pair", "y", "x"))
        for number in range(fields.shape[1])
    ]
    return [*layers, ground]


def _shifts(pairs: pd.DataFrame) -> xr.DataArray:
    """Registration shift of every pair, pixels."""
    return xr.DataArray(pairs[["shift_x", "shift_y"]].to_numpy(np.float32), dims=("pair", "axis"))


def subtract_shift(
    match: _AnyMatch, stable: Mask, snow: Mask, shift: npt.NDArray[Any]
) -> tuple[_AnyMatch, npt.NDArray[np.float32]]:
    """Subtract the registration shift from a displacement, and add its error.

    Parameters
    ----------
    match : Match
        Displacement of one pair, in pixels.
    stable, snow : ndarray of bool, shape (H, W)
        Stable ground, and snow in either scene, which is left out of the ground.
    shift : ndarray, shape (2,)
        Registration shift along columns and rows, in pixels.

    Returns
    -------
    match : Match
        The match with corrected displacement and standard errors.
    statistics : ndarray, shape (4,)
        `STATISTICS` of stable ground.
    """
    u = match.u - shift[0]
    v = match.v - shift[1]
    ground = stable & ~snow & is_reliable(match)
    sigma_u = add_ground_error(u, match.sigma_u, ground)
    sigma_v = add_ground_error(v, match.sigma_v, ground)
    statistics = stable_ground_statistics(u, v, ground)
    return match._replace(u=u, v=v, sigma_u=sigma_u, sigma_v=sigma_v), statistics


def _images_of_pairs(cube: xr.Dataset, pairs: pd.DataFrame) -> list[xr.DataArray]:
    """Reflectance, then snow, of both scenes of every pair, with one chunk per pair."""
    return [
        cube[variable]
        .sel(scene=list(pairs[column]))
        .rename(scene="pair")
        .drop_vars(["pair", *SCENE_COORDINATES], errors="ignore")
        .chunk(pair=1)
        for variable in ("reflectance", "snow")
        for column in ("reference", "secondary")
    ]


def _pair_coordinates(pairs: pd.DataFrame) -> dict[str, Any]:
    """Coordinates of the dimension ``pair``."""
    coordinates: dict[str, Any] = {"pair": np.arange(len(pairs))}
    for name in ("reference", "secondary"):
        ids = np.array(list(pairs[name]), dtype=np.dtypes.StringDType())
        coordinates[name] = ("pair", ids)
    for name in ("reference_date", "secondary_date"):
        coordinates[name] = ("pair", pairs[name].to_numpy("datetime64[ns]"))
    for name in ("days", "years", "shift_x", "shift_y"):
        coordinates[name] = ("pair", pairs[name].to_numpy())
    return coordinates


def _doubts(cube: xr.Dataset, pairs: pd.DataFrame) -> dict[str, Any]:
    """Coordinates that mark pairs without registration on stable ground, or from two orbits."""
    unregistered, other_orbit = np.zeros((2, len(pairs)), bool)
    if "registered_on" in pairs:
        unregistered = (pairs.registered_on != "stable ground").to_numpy(bool)
    if "orbit" in cube.coords:  # 0 where it is unknown
        first, second = (
            cube.orbit.sel(scene=list(pairs[name])).values for name in ("reference", "secondary")
        )
        other_orbit = (first != second) & (first > 0) & (second > 0)
    return {"unregistered": ("pair", unregistered), "other_orbit": ("pair", other_orbit)}


def _network_fingerprint(options: dict[str, Any]) -> str:
    """Fingerprint of the weights among the options of a matcher; empty if there are none."""
    network = options.get("network")
    if network is None:
        return ""
    from gdiv.flow.raft.checkpoints import fingerprint

    return fingerprint(network)


def _as_attribute(option: Any) -> int | str:
    """Text for an option of a matcher; the checksum of an array, the type of a network."""
    if isinstance(option, np.ndarray):
        return zlib.crc32(option.tobytes())
    if hasattr(option, "state_dict"):
        return type(option).__name__
    return repr(option)
