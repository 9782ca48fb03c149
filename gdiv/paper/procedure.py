"""The steps of the paper, in their order."""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import counted
from gdiv.base.formats import with_scene_ids
from gdiv.base.parallel import showing_progress
from gdiv.catalog import Chain
from gdiv.paper.displacement import match_pairs
from gdiv.paper.horn_schunck import solve_horn_schunck
from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.pixels.contrast import quick_contrast, sobel_gradient
from gdiv.pixels.matching import search_patches


def screen_pairs(cube: xr.Dataset, ice: Mask, pairs: pd.DataFrame, chain: Chain) -> pd.DataFrame:
    """Keep the pairs whose scenes show the texture of the ice; the paper chooses them by eye.

    Texture is visible where the two scenes correlate after a quick match, which is computed now.

    Parameters
    ----------
    cube, ice : xarray.Dataset, ndarray
        As in `prepare_images`.
    pairs : pandas.DataFrame
        As in `label_pairs`.
    chain : gdiv.catalog.Chain
        Settings; ``min_texture`` applies.

    Returns
    -------
    pandas.DataFrame
        These pairs; the best pair is always one of them.
    """
    if not chain.min_texture:
        return pairs
    plain = Chain(mask="before")
    matched = match_pairs(prepare_images(cube, ice, plain), pairs, plain, _match_quickly, ice)
    with showing_progress(f"texture of {counted(len(pairs), 'pair')}"):
        shown = matched.quality.sum(("y", "x")).values
    return pairs[shown >= chain.min_texture * shown.max()].reset_index(drop=True)


def _match_quickly(reference: Image, secondary: Image) -> Flow:
    return search_patches(quick_contrast(reference), quick_contrast(secondary))


def prepare_images(cube: xr.Dataset, ice: Mask, chain: Chain) -> xr.Dataset:
    """Filter every scene and remove the pixels outside the glacier, lazily.

    Parameters
    ----------
    cube : xarray.Dataset
        ``reflectance`` with dimensions ``(scene, y, x)``, from `gdiv.load_cube`. For a network of
        several channels, ``(scene, band, y, x)``.
    ice : ndarray of bool, shape (H, W)
        True on the glacier.
    chain : gdiv.catalog.Chain
        Settings; ``filter`` and ``mask`` apply.

    Returns
    -------
    xarray.Dataset
        The cube with the images to match in place of ``reflectance``; NaN is no data.
    """
    cube = with_scene_ids(cube)
    images = cube.reflectance.chunk(scene=1)
    if chain.filter != "none":
        combine = np.add if chain.filter == "sobel" else np.hypot

        def sobel(block: Image) -> Image:
            each = block.reshape(-1, *block.shape[-2:])
            return np.reshape([combine(*sobel_gradient(image)) for image in each], block.shape)

        rim = {images.ndim - 2: 1, images.ndim - 1: 1}
        filtered = images.data.map_overlap(sobel, rim, "none", meta=images.data._meta)
        images = images.copy(data=filtered)
    if chain.mask != "after":
        outside = np.float32(0 if chain.mask == "zeros" else np.nan)
        images = images.where(xr.DataArray(ice, dims=("y", "x")), outside)
    return cube.assign(reflectance=images)


def label_pairs(
    images: xr.Dataset, pairs: pd.DataFrame, chain: Chain, within: Mask | None = None
) -> xr.Dataset:
    """Match every pair with Horn-Schunck, lazily.

    Parameters
    ----------
    images : xarray.Dataset
        From `prepare_images`.
    pairs : pandas.DataFrame
        Pair table with ``shift_x`` and ``shift_y``, from `gdiv.register_pairs`.
    chain : gdiv.catalog.Chain
        Settings; ``registration`` applies.
    within : ndarray of bool, shape (H, W), optional
        Match only these pixels; the others get no vector.

    Returns
    -------
    xarray.Dataset
        Displacement ``u`` and ``v`` in pixels, and its ``quality``, the local correlation after
        the match, with dimensions ``(pair, y, x)``.
    """
    if "band" in images.reflectance.dims:
        raise ValueError("Horn-Schunck matches one band; select it, as with images.isel(band=0)")
    labels = match_pairs(images, pairs, chain, solve_horn_schunck, within)
    return labels.assign_attrs(matcher="paper-horn-schunck")


def average_pairs(displacement: xr.Dataset) -> xr.Dataset:
    """Average the velocity of all pairs, lazily; as in the paper, every vector has one weight.

    The components are averaged separately. Averaging speeds would bias the result high, because
    the length of a noisy vector is positive on average.

    Parameters
    ----------
    displacement : xarray.Dataset
        From `label_pairs` or `gdiv.predict_pairs`.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` and the speed ``v`` in m/yr on the ground, and the ``count`` of pairs with a
        vector. The attributes ``first_date`` and ``last_date`` are the mean dates of the references
        and of the secondaries, and ``longest_years`` is the longest time between them.
    """
    pixels = displacement[["u", "v"]].reset_coords(drop=True)
    has_vector = np.isfinite(pixels.u + pixels.v)
    count = has_vector.sum("pair").astype(np.int16)
    per_year = pixels.where(has_vector) / displacement.years.variable.astype(np.float32)
    mean = per_year.sum("pair") / count.where(count > 0)

    grid = displacement.coords.to_dataset().drop_dims("pair").compute()
    metres = displacement.attrs["spacing"] / grid.variables.get("map_scale", 1)
    vx = (mean.u * metres).astype(np.float32)
    vy = (mean.v * -metres).astype(np.float32)  # rows run southwards
    layers = {
        "vx": (vx, "meter/year", "velocity, east"),
        "vy": (vy, "meter/year", "velocity, north"),
        "v": (np.hypot(vx, vy), "meter/year", "speed"),
        "count": (count, "1", "number of pairs"),
    }
    for name, (layer, units, long_name) in layers.items():
        grid[name] = layer.dims, layer.data, {"units": units, "long_name": long_name}
    return grid.assign_attrs(
        displacement.attrs,
        first_date=_mean_date(displacement.reference_date),
        last_date=_mean_date(displacement.secondary_date),
        longest_years=float(displacement.years.max()),
    )


def average_years(displacement: xr.Dataset) -> xr.Dataset:
    """Average the pairs of each year, and then the years with equal weights, lazily.

    Parameters
    ----------
    displacement : xarray.Dataset
        From `label_pairs` or `gdiv.predict_pairs`.

    Returns
    -------
    xarray.Dataset
        As from `average_pairs`, without ``count``. The dates are those of the first and the last
        year.
    """
    ends = pd.DatetimeIndex(displacement.secondary_date.values)
    numbers = np.round((ends - ends.min()).days / DAYS_PER_YEAR)  # also for southern summers
    years = [average_pairs(displacement.isel(pair=numbers == n)) for n in np.unique(numbers)]
    first = years[0].drop_vars("count")
    components = [each[["vx", "vy"]].reset_coords(drop=True) for each in years]
    mean = xr.concat(components, "year").mean("year")
    layers = {"vx": mean.vx.data, "vy": mean.vy.data, "v": np.hypot(mean.vx.data, mean.vy.data)}
    return first.copy(data=layers).assign_attrs(
        last_date=years[-1].attrs["last_date"], longest_years=float(displacement.years.max())
    )


def _mean_date(dates: xr.DataArray) -> str:
    minutes = dates.values.astype("datetime64[m]").astype(np.int64)
    return str(np.datetime64(int(minutes.mean()), "m"))
