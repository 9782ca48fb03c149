"""Displacement of image pairs, with errors that include the apparent motion of stable ground.

A pair is one Dask task, unless it is too large. Then each block is read with a halo and stored when
it is finished, so that only a few blocks are in memory, regardless of the size of the scene. Bias
and spread of stable ground are estimated first, in windows distributed over it.
"""

import json
import zlib
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, TypeVar

import dask.array as da
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from dask.delayed import delayed
from tqdm import tqdm

from gdiv.base.formats import with_scene_ids
from gdiv.base.parallel import load_in_task
from gdiv.flow.blocks import BlockWindow, block_windows, join_blocks
from gdiv.flow.matching import Match, RatedMatch, check_options, rate_match
from gdiv.flow.plugins import source_hash
from gdiv.flow.registry import get_matcher
from gdiv.images.arrays import Image, Mask
from gdiv.velocity.filters import (
    STATISTICS,
    add_ground_error,
    excess_variance,
    is_reliable,
    stable_ground_statistics,
)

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
#: Maximum number of pixels of a scene that is matched whole. Each of them takes almost 2 GB.
LARGE = 2000 * 2000
#: Side of a block and width of its halo, pixels: multiples of the coarsest pixels of Horn-Schunck
#: and of the cells of RAFT. For motion of up to 60 px, a wider halo does not reduce the errors.
BLOCK = 1024
HALO = 64
#: Side of a window of stable ground in pixels, and fraction of ground in a good window.
GROUND = 256
MIN_GROUND = 0.3
#: Number of these windows. With their halos they cover an eighth of the scene, within these limits.
MIN_WINDOWS, MAX_WINDOWS = 6, 24
GROUND_FRACTION = 1 / 8
#: Number of fields of a match.
FIELDS = len(Match._fields)
Matching = Callable[[Image, Image, tuple[slice, ...]], Match | RatedMatch]


def match_pairs(
    cube: xr.Dataset,
    pairs: pd.DataFrame,
    stable: Mask,
    matcher: str,
    *,
    check_consistency: bool = False,
    prewarp: str | None = None,
    within: Mask | None = None,
    **options: Any,
) -> xr.Dataset:
    """Match every pair with one matcher; nothing is computed until the result is loaded or saved.

    Each pair is matched whole in one task, so the result does not depend on the chunks of the cube.
    Pairs with more than four million pixels are matched in blocks to limit memory.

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
        Also compute ``residual``, the forward-backward error in pixels. Takes twice as long.
    prewarp : str, optional
        Name of a matcher that is run first, as in `gdiv.match_images`.
    within : ndarray of bool, shape (H, W), optional
        Match only these pixels, such as those of `gdiv.imagery.masks.around_ice`. The others get no
        vector and do not count as stable ground; blocks without any take no time.
    **options
        Options of the matcher, as in `gdiv.match_images`.

    Returns
    -------
    xarray.Dataset
        Float32 ``(pair, y, x)``, in pixels: ``u`` and ``v`` without the registration shift; their
        standard errors ``sigma_u`` and ``sigma_v``, which include the excess error on stable
        ground; ``match_error``, the larger of the two without this excess. ``quality`` is the local
        correlation, 0 to 1. No vector is removed; `gdiv.to_velocity` does that. Per pair:
        ``bias_x``, ``bias_y``, ``nmad_x``, ``nmad_y`` of stable ground (pixel). Coordinates:
        ``reference``, ``secondary`` (scene ids), their dates, ``days``, ``years``, the subtracted
        ``shift_x``, ``shift_y`` (pixel), ``unregistered`` (not on stable ground) and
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
    weights = ""
    if options.get("network") is not None:
        from gdiv.flow.raft.checkpoints import fingerprint, load_weights

        if isinstance(options["network"], str | Path):
            options["network"], _ = load_weights(Path(options["network"]))
        weights = fingerprint(options["network"])
    given = {name: value for name, value in options.items() if value is not None}
    option_texts = {name: _as_attribute(value) for name, value in given.items()}
    if within is not None:
        within = np.asarray(within, bool)
        if within.shape != stable.shape:
            raise ValueError(f"within has the shape {within.shape}, but stable has {stable.shape}")
        option_texts["within"] = _as_attribute(within)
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

    match_all = _match_large if is_large(cube.sizes["y"], cube.sizes["x"]) else _match_whole
    if within is None:
        *fields, ground = match_all(match, cube, pairs, stable)
    else:
        *fields, ground = match_all(_only(within, match), cube, pairs, stable & within)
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
    return result.assign_coords(_pair_coordinates(cube, pairs) | scale).assign_attrs(
        matcher=matcher,
        matcher_code=source_hash([matcher] if prewarp is None else [matcher, prewarp]),
        cube_written=cube.attrs.get("written", ""),
        network=weights,
        options=json.dumps(option_texts),
        spacing=cube.attrs["spacing"],
    )


def _only(within: Mask, match: Callable[..., RatedMatch]) -> Callable[..., RatedMatch]:
    """Restrict a matching to the rectangle around some pixels, and its result to these."""

    def restricted(
        reference: Image, secondary: Image, window: tuple[slice, ...] | None = None
    ) -> RatedMatch:
        window = window or tuple(slice(0, side) for side in within.shape)
        wanted = within[window]
        fields = np.full((len(RatedMatch._fields), *wanted.shape), np.nan, np.float32)
        found = RatedMatch(*fields)
        if wanted.any():
            ends = [np.flatnonzero(wanted.any(axis))[[0, -1]] for axis in (1, 0)]
            box = tuple(
                slice(max(first - HALO, 0), min(last + 1 + HALO, side))
                for (first, last), side in zip(ends, wanted.shape, strict=True)
            )
            place = tuple(
                slice(outer.start + own.start, outer.start + own.stop)
                for outer, own in zip(window, box, strict=True)
            )
            fields[:, *box] = match(reference[box], secondary[box], place)
            fields[:, ~wanted] = np.nan
        found.quality[~wanted] = 0
        return found

    return restricted


def _match_whole(
    match: Callable[..., RatedMatch], cube: xr.Dataset, pairs: pd.DataFrame, stable: Mask
) -> Sequence[xr.DataArray]:
    """Fields of a `RatedMatch` and statistics of stable ground, one task per pair."""

    def match_one(
        reference: Image, secondary: Image, snow_before: Mask, snow_after: Mask, shift: Image
    ) -> tuple[npt.NDArray[Any], ...]:
        # Arrays have a first dimension of one pair.
        snow = snow_before[0] | snow_after[0]
        found = match(reference[0], secondary[0])
        matched, statistics = subtract_shift(found, stable, snow, shift[0])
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


def _match_large(
    match: Callable[..., RatedMatch], cube: xr.Dataset, pairs: pd.DataFrame, stable: Mask
) -> Sequence[xr.DataArray]:
    """The same as `_match_whole`, one task per block."""
    stacks = [image.data for image in _images_of_pairs(cube, pairs)]
    found = []
    for index, shift in enumerate(_shifts(pairs).values):
        images = [stack[index] for stack in stacks[:2]]
        snow = [stack[index] for stack in stacks[2:]]
        found.append(match_large_pair(match, images, snow, stable, shift, len(RatedMatch._fields)))
    fields = da.stack([each for each, _ in found])
    ground = xr.DataArray(da.stack([each for _, each in found]), dims=("pair", "statistic"))
    coords = {name: cube[name].variable for name in ("y", "x")}
    layers = [
        xr.DataArray(fields[:, number], coords=coords, dims=("pair", "y", "x"))
        for number in range(fields.shape[1])
    ]
    return [*layers, ground]


def _shifts(pairs: pd.DataFrame) -> xr.DataArray:
    return xr.DataArray(pairs[["shift_x", "shift_y"]].to_numpy(np.float32), dims=("pair", "axis"))


def subtract_shift(
    match: _AnyMatch, stable: Mask, snow: Mask, shift: npt.NDArray[Any]
) -> tuple[_AnyMatch, npt.NDArray[np.float32]]:
    """Subtract the registration shift, and add the excess error of stable ground without snow.

    `shift` is in pixels along columns and rows. Also returns the `STATISTICS` of that ground.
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


def _pair_coordinates(cube: xr.Dataset, pairs: pd.DataFrame) -> dict[str, Any]:
    coordinates: dict[str, Any] = {"pair": np.arange(len(pairs))}
    for name in ("reference", "secondary"):
        ids = np.array(list(pairs[name]), dtype=np.dtypes.StringDType())
        coordinates[name] = ("pair", ids)
    for name in ("reference_date", "secondary_date"):
        coordinates[name] = ("pair", pairs[name].to_numpy("datetime64[ns]"))
    for name in ("days", "years", "shift_x", "shift_y"):
        coordinates[name] = ("pair", pairs[name].to_numpy())
    unregistered, other_orbit = np.zeros((2, len(pairs)), bool)
    if "registered_on" in pairs:
        unregistered = (pairs.registered_on != "stable ground").to_numpy(bool)
    if "orbit" in cube.coords:  # 0 where it is unknown
        first, second = (
            cube.orbit.sel(scene=list(pairs[name])).values for name in ("reference", "secondary")
        )
        other_orbit = (first != second) & (first > 0) & (second > 0)
    doubts = {"unregistered": ("pair", unregistered), "other_orbit": ("pair", other_orbit)}
    return coordinates | doubts


def _as_attribute(option: Any) -> int | str:
    """Text for an option of a matcher; the checksum of an array, the type of a network."""
    if isinstance(option, np.ndarray):
        return zlib.crc32(option.tobytes())
    if hasattr(option, "state_dict"):
        return type(option).__name__
    return repr(option)


def is_large(height: int, width: int) -> bool:
    """Check whether a scene of this many pixels is matched in blocks."""
    return height * width > LARGE


def crop_options(
    options: dict[str, Any], window: tuple[slice, ...], shape: tuple[int, ...]
) -> dict[str, Any]:
    """Crop the options of a matcher that are images of `shape`, such as regions, to a window."""
    return {
        name: value[window] if isinstance(value, np.ndarray) and value.shape == shape else value
        for name, value in options.items()
    }


def match_in_blocks(
    match: Callable[..., _AnyMatch], reference: Image, secondary: Image
) -> _AnyMatch:
    """Match two large images that are in memory; `match` is as for `match_large_pair`."""
    kinds: set[type[_AnyMatch]] = set()  # released callers may return either

    def solve(window: tuple[slice, ...]) -> _AnyMatch:
        found = match(reference[window], secondary[window], window)
        kinds.add(type(found))
        return found

    def with_progress(function: Callable[..., Any], windows: Sequence[Any]) -> Iterator[Any]:
        # Not tqdm.contrib.tmap, whose import warns in every notebook that lacks ipywidgets.
        return map(function, tqdm(windows, "matching", unit="block"))

    fields = join_blocks(solve, reference.shape, BLOCK, HALO, with_progress)
    return kinds.pop()(*fields)


def match_large_pair(
    match: Matching,
    images: Sequence[da.Array],
    snow: Sequence[da.Array],
    stable: Mask,
    shift: npt.NDArray[np.float32],
    field_count: int = FIELDS,
) -> tuple[da.Array, da.Array]:
    """Match one pair in blocks, lazily; return fields ``(field_count, y, x)`` and `STATISTICS`.

    `images` and `snow` have two arrays ``(y, x)`` each. `match` takes two windows of the images and
    their position as two slices. `shift` is subtracted; all is in pixels.
    """
    shape = stable.shape
    lazy_images = [_LazyImage(image) for image in images]
    lazy_snow = [_LazyImage(each) for each in snow]
    samples = [
        delayed(_sample_ground)(match, lazy_images, lazy_snow, stable[window.inner], window, shift)
        for window in _ground_windows(stable)
    ]
    summary = delayed(_summarise_ground)(samples)
    windows = list(block_windows(shape, BLOCK, HALO))
    matched = [
        da.from_delayed(
            delayed(_match_block)(match, lazy_images, window, shift, summary),
            (field_count, *(part.stop - part.start for part in window.inner)),
            np.float32,
        )
        for window in windows
    ]
    columns = sum(window.inner[0].start == 0 for window in windows)
    rows = [matched[start : start + columns] for start in range(0, len(matched), columns)]
    statistics = da.from_delayed(summary[:4], (4,), np.float32)
    fields = da.concatenate([da.concatenate(row, axis=2) for row in rows], axis=1)
    return fields, statistics


class _LazyImage:
    """An image that is read window by window, within the task that needs the window.

    Windows as tasks would keep their shared chunks in memory, so the array is hidden from Dask.
    """

    def __init__(self, array: da.Array) -> None:
        self.array = array

    def read(self, window: tuple[slice, ...]) -> npt.NDArray[Any]:
        values: npt.NDArray[Any] = load_in_task(self.array[window])
        return values


def _ground_windows(stable: Mask) -> list[BlockWindow]:
    """Choose windows of stable ground: a sample of good windows, or else those with most ground."""
    windows = list(block_windows(stable.shape, GROUND, HALO))
    stable_fractions = np.array([stable[window.inner].mean() for window in windows])
    good_windows = np.flatnonzero(stable_fractions >= MIN_GROUND)
    window_size = (GROUND + 2 * HALO) ** 2
    wanted = np.clip(int(GROUND_FRACTION * stable.size / window_size), MIN_WINDOWS, MAX_WINDOWS)
    if good_windows.size >= wanted:
        places = good_windows[np.linspace(0, good_windows.size - 1, wanted).astype(int)]
    else:
        best_windows = np.argsort(-stable_fractions, kind="stable")[:wanted]
        places = np.sort(best_windows[stable_fractions[best_windows] > 0])
    return [windows[place] for place in places]


def _match_window(
    match: Matching,
    images: Sequence[_LazyImage],
    window: BlockWindow,
    shift: npt.NDArray[np.float32],
) -> Match | RatedMatch:
    """Match one window, and remove its halo and the registration shift."""
    reference, secondary = (image.read(window.outer) for image in images)
    found = match(reference, secondary, window.outer)
    kept = type(found)(*(field[window.kept] for field in found))
    return kept._replace(u=kept.u - shift[0], v=kept.v - shift[1])


def _sample_ground(
    match: Matching,
    images: Sequence[_LazyImage],
    snow: Sequence[_LazyImage],
    stable: Mask,
    window: BlockWindow,
    shift: npt.NDArray[np.float32],
) -> npt.NDArray[np.float32]:
    """Displacement and errors of stable ground in a window, ``(4, N)``."""
    found = _match_window(match, images, window, shift)
    snow_before, snow_after = (each.read(window.inner) for each in snow)
    ground = stable & ~(snow_before | snow_after) & is_reliable(found)
    vectors = np.stack([found.u, found.v, found.sigma_u, found.sigma_v])
    return vectors[:, ground & np.isfinite(vectors).all(0)]


def _summarise_ground(samples: list[npt.NDArray[np.float32]]) -> npt.NDArray[np.float32]:
    """Bias and spread of stable ground, and variance in excess of stated errors, ``(6,)``."""
    nothing = np.empty((4, 0), np.float32)
    u, v, sigma_u, sigma_v = np.concatenate([nothing, *samples], axis=1)
    statistics = stable_ground_statistics(u, v, np.ones(u.shape, bool))
    beyond = excess_variance(u, sigma_u), excess_variance(v, sigma_v)
    return np.array([*statistics, *beyond], np.float32)


def _match_block(
    match: Matching,
    images: Sequence[_LazyImage],
    window: BlockWindow,
    shift: npt.NDArray[np.float32],
    summary: npt.NDArray[np.float32],
) -> npt.NDArray[np.float32]:
    """Fields of one block, with errors that include the excess error on stable ground."""
    found = _match_window(match, images, window, shift)
    sigma_u = np.sqrt(found.sigma_u**2 + summary[4])
    sigma_v = np.sqrt(found.sigma_v**2 + summary[5])
    return np.stack(found._replace(sigma_u=sigma_u, sigma_v=sigma_v))


def summarise_pairs(displacement: xr.Dataset, glacier: Mask) -> pd.DataFrame:
    """Summarise the displacement of each pair, reading every pair once.

    Parameters
    ----------
    displacement : xarray.Dataset
        Displacement from `gdiv.match_pairs`.
    glacier : ndarray of bool, shape (H, W)
        Ice.

    Returns
    -------
    pandas.DataFrame
        One row per pair: ``reference_date``, ``secondary_date``, ``days``; ``median_px`` and
        ``p95_px``, statistics of the displacement on ice where it is reliable, as for labels;
        ``px_per_day`` and ``m_per_year`` from this median; ``trusted``, the fraction of ice with
        such vectors; ``as_seen_px``, the median before registration; bias and NMAD of stable ground
        (pixel).
    """
    rows = [
        _summary(displacement.isel(pair=index).load(), glacier, displacement.attrs["spacing"])
        for index in range(displacement.sizes["pair"])
    ]
    return pd.DataFrame(rows)


def _summary(pair: xr.Dataset, glacier: Mask, spacing: float) -> dict[str, Any]:
    scale = float(pair.map_scale.mean()) if "map_scale" in pair.coords else 1.0
    reliable = glacier & is_reliable(pair)
    length = np.hypot(pair.u, pair.v).values[reliable]
    unregistered = np.hypot(pair.u + pair.shift_x, pair.v + pair.shift_y).values[reliable]
    median, p95 = np.nanpercentile(length, [50, 95]) if length.size else (np.nan, np.nan)
    days = float(pair.days)
    return {
        "reference_date": pair.reference_date.values,
        "secondary_date": pair.secondary_date.values,
        "days": days,
        "median_px": median,
        "p95_px": p95,
        "px_per_day": median / days,
        "m_per_year": median * spacing / scale / float(pair.years),
        "as_seen_px": np.nanmedian(unregistered) if unregistered.size else np.nan,
        "trusted": length.size / max(glacier.sum(), 1),
        **{name: float(pair[name]) for name in STATISTICS},
    }
