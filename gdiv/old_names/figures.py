"""Adapters of the figures of version 0.1.0, which are drawn in today's style."""

from collections.abc import Sequence
from typing import Any

import geopandas as gpd
import pandas as pd
import xarray as xr
from matplotlib.figure import Figure

from gdiv import figures
from gdiv.catalog import Season
from gdiv.figures.panels import BACKGROUND_OPACITY, compute_extent
from gdiv.images.arrays import Image


def comparison(
    speeds: dict[str, Image],
    data: xr.Dataset,
    most: float,
    image: Image | None = None,
    notes: dict[str, str] | None = None,
) -> Figure:
    """Plot speed maps side by side, over a scene and with notes under their titles."""
    figure = figures.plot_speeds(speeds, data, most)
    for axis, name in zip(figure.axes, speeds, strict=False):
        if image is not None:
            extent = compute_extent(data)
            axis.imshow(image, "gray", extent=extent, alpha=BACKGROUND_OPACITY, zorder=-1)
        if notes and name in notes:
            axis.set_title(f"{axis.get_title()}\n{notes[name]}")
    return figure


def reliability(table: pd.DataFrame) -> Figure:
    """Plot the observed against the nominal coverage of a mosaic."""
    figure = figures.plot_reliability(table[:0], table, pd.DataFrame({"side": [], "ratio": []}))
    pairs, mosaic, blocks = figure.axes
    mosaic.set_ylabel(pairs.get_ylabel())
    pairs.remove()
    blocks.remove()
    mosaic.set_subplotspec(figure.add_gridspec()[0])
    return figure


def stakes(table: pd.DataFrame) -> Figure:
    """Plot the estimated against the measured speeds, without errors."""
    return figures.plot_stakes(table.assign(error=0.0))


def series(table: pd.DataFrame, measured: pd.DataFrame, season: Season) -> Figure:
    """Plot the speed between scenes at each stake, without errors."""
    return figures.plot_series(table.assign(error=0.0), measured, season)


def tile_comparison(
    network: Any, samples: Sequence[Any], labels: xr.Dataset, most: float
) -> tuple[Figure, list[float]]:
    """Plot labels and predictions of samples; also return their RMS differences, m/yr."""
    from gdiv.flow.training.scores import predict_samples, rms_differences

    factor = float(labels.attrs["spacing"] / labels.years.mean())
    flows = predict_samples(network, samples, str(next(network.parameters()).device))
    return figures.plot_tiles(samples, flows, factor, most), rms_differences(flows, samples, factor)


def interactive(
    product: xr.Dataset,
    others: dict[str, xr.DataArray],
    stake_table: pd.DataFrame,
    stakes: gpd.GeoDataFrame,
    epsg: int,
    most: float,
    series: xr.Dataset,
) -> Any:
    """Draw the interactive map, with one time series for all tabs."""
    product = product.assign_attrs(matcher=product.attrs.get("matcher", "speed"))
    with_error = series if "error" in series else series.assign(error=0 * series.vx)
    each = dict.fromkeys([product.attrs["matcher"], *others], with_error)
    return figures.interactive_map(product, others, stake_table, stakes, epsg, most, each)
