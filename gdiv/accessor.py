"""The ``.gdiv`` accessor for xarray datasets with velocities: export, analyse and plot."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import xarray as xr

from gdiv.base.files import expanding_home
from gdiv.base.formats import FORMAT_KEY, check_format

if TYPE_CHECKING:
    import geopandas as gpd
    import pandas as pd
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from gdiv.checks.stake_files import Where
    from gdiv.figures.explorer import InteractiveMap
    from gdiv.figures.style import Panels
    from gdiv.maps.overlays import Places, Thickness


@xr.register_dataset_accessor("gdiv")
class GdivAccessor:
    """Export, analyse and plot a velocity map through ``velocity.gdiv``.

    Importing gdiv adds this accessor to every `xarray.Dataset`. Use it on the result of
    `gdiv.velocity_from_stack` or `gdiv.velocity_from_pair`, or on one that you have reopened from
    disk.

    Parameters
    ----------
    dataset : xarray.Dataset
        Velocity with ``vx``, ``vy``, ``v`` and ``v_error`` in m/yr, dimensions ``(y, x)`` and a
        CRS.

    Examples
    --------
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> velocity = examples.velocity()
    >>> velocity.gdiv.area_means().v.round().tolist()
    [29.0]
    """

    def __init__(self, dataset: xr.Dataset) -> None:
        check_format(dataset.attrs.get(FORMAT_KEY), "the dataset")
        self._given = dataset

    @property
    def _dataset(self) -> xr.Dataset:
        from gdiv.maps.years import upgrade

        return upgrade(self._given)

    @expanding_home
    def to_geotiff(self, folder: str | Path, keep_flagged: bool = False) -> list[Path]:
        """Write the speed, its components and their uncertainties as cloud-optimised GeoTIFFs.

        Use these files in a GIS. Flagged vectors are omitted by default; `to_zarr` and `to_netcdf`
        keep all vectors together with their flags.

        Parameters
        ----------
        folder : path
            Output folder, which is created if necessary. Only GeoTIFFs written by gdiv are
            overwritten.
        keep_flagged : bool, optional
            Also write the flagged vectors. ``flags.tif`` identifies them.

        Returns
        -------
        list of Path
            ``v.tif``, ``vx.tif``, ``vy.tif`` and their uncertainties, such as ``v_error.tif``; also
            ``flags.tif``, the trend, the seasons and the components of `to_true_north` if the
            dataset has them, and ``count.tif`` for years. NaN is no data. Several years become
            bands.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> files = examples.velocity().gdiv.to_geotiff("velocity")
        >>> [file.name for file in files[:3]]
        ['v.tif', 'vx.tif', 'vy.tif']
        """
        from gdiv.maps.product_files import write_geotiffs

        return write_geotiffs(_with_speed(self._require()), Path(folder), keep_flagged)

    @expanding_home
    def to_zarr(self, path: str | Path, packed: bool = False) -> Path:
        """Save the complete velocity, with its flags and annual maps, as a Zarr store.

        Parameters
        ----------
        path : path
            Path of the store, such as ``velocity.zarr``. An existing one is overwritten only if it
            holds a velocity from gdiv, and only after the new one is complete.
        packed : bool, optional
            Store velocities as 16-bit integers with a scale, which takes half the space.

        Returns
        -------
        Path
            Path of the store.

        Examples
        --------
        >>> import xarray as xr
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> store = examples.velocity().gdiv.to_zarr("velocity.zarr")
        >>> xr.open_zarr(store, decode_coords="all").v.attrs["units"]
        'meter/year'
        """
        from gdiv.maps.stores import write_zarr

        return write_zarr(_with_speed(self._dataset), Path(path), packed)

    @expanding_home
    def to_netcdf(self, path: str | Path) -> Path:
        """Save the complete velocity as a CF-1.8 netCDF file, including its CRS and dates.

        Parameters
        ----------
        path : path
            Path of the file, such as ``velocity.nc``. An existing one is overwritten only if it
            holds a velocity from gdiv, and only after the new one is complete.

        Returns
        -------
        Path
            Path of the file.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> examples.velocity().gdiv.to_netcdf("velocity.nc").name
        'velocity.nc'
        """
        from gdiv.maps.stores import write_netcdf

        return write_netcdf(_with_speed(self._dataset), path)

    @expanding_home
    def export(
        self,
        target: str,
        path: str | Path,
        *,
        year: int | None = None,
        grid: str | Path | None = None,
        crs: int | str | None = None,
        resolution: float | None = None,
        dem: str | Path | None = None,
        keep_flagged: bool = False,
        overwrite: bool = False,
    ) -> Path:
        """Export the velocity for an ice-flow model or a GIS.

        The variable names, units, axes and no-data values follow the conventions of the target
        program. This method does the same as ``gdiv export``.

        Parameters
        ----------
        target : {"netcdf", "igm", "oggm", "qgis"}
            Format or program.
        path : path
            A netCDF file, or a folder for QGIS.
        year : int, optional
            Export this year of a stack instead of the mean of all years.
        grid : path, optional
            File whose grid is used: OGGM's ``gridded_data.nc``, a GeoTIFF, or IGM's ``input.nc``,
            whose other maps are copied.
        crs : int or str, optional
            Projection of the export, or of a `grid` that has no CRS.
        resolution : float, optional
            Cell size in metres.
        dem : path, optional
            Elevation model; IGM needs it unless `grid` has a surface or a bed.
        keep_flagged : bool, optional
            Also export flagged vectors for the models and QGIS. A netCDF export always includes
            them, with their flags.
        overwrite : bool, optional
            Overwrite an earlier export.

        Returns
        -------
        Path
            The file or folder.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> velocity = examples.velocity()
        >>> velocity.gdiv.export("netcdf", "2021.nc", year=2021, resolution=50).name
        '2021.nc'
        """
        from gdiv.maps.exports import export_velocity

        options = year, grid, crs, resolution, dem, keep_flagged, overwrite
        return export_velocity(_with_speed(self._require("vx", "vy")), target, Path(path), *options)

    @expanding_home
    def to_report(
        self,
        path: str | Path,
        name: str = "",
        image: Any = None,
        stakes: pd.DataFrame | None = None,
    ) -> Path:
        """Write a report as a single HTML file that works offline.

        The report contains the main result and any warnings, an interactive map, figures, and a
        paragraph that describes the method.

        Parameters
        ----------
        path : path
            File, such as ``report.html``. An earlier report is overwritten, but any other file is
            not.
        name : str, optional
            Name of the glacier.
        image : ndarray or xarray.DataArray, shape (H, W), optional
            Background image for the maps, on the grid of the velocity.
        stakes : pandas.DataFrame, optional
            From `gdiv.compare_with_stakes`.

        Returns
        -------
        Path
            The file.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> examples.velocity().gdiv.to_report("report.html", name="Synthetic strip").name
        'report.html'
        """
        from gdiv.figures.report import write_report
        from gdiv.figures.report_contents import Contents, Context

        velocity = _with_speed(self._require_map("vx", "vy", "v_error"))
        context = Context(name, self._north_up(image), stakes=stakes)
        return write_report(Contents(velocity, context), Path(path))

    def mean_over_time(self) -> xr.Dataset:
        """Average annual velocity maps over time, weighting each year by its length.

        Use this on the result of `gdiv.annual_velocity` to get the mean of selected years. Unlike
        ``mean("year")``, it keeps the dates and combines the flags.

        Returns
        -------
        xarray.Dataset
            One map with its dates. It is NaN where any year has no value. It has the flags of all
            years and their mean ``count``. Its uncertainty is the mean of the annual uncertainties,
            which is an upper bound.

        Examples
        --------
        >>> import gdiv
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> annual = gdiv.annual_velocity(examples.velocity())
        >>> annual.sel(year=[2021, 2022]).gdiv.mean_over_time().v.dims
        ('y', 'x')
        """
        from gdiv.maps.periods import mean_over_time
        from gdiv.maps.stores import speed

        mean = mean_over_time(self._require("vx", "vy"))
        return mean.assign(v=speed(mean))

    def to_true_north(self) -> xr.Dataset:
        """Add the velocity components towards true east and true north.

        ``vx`` and ``vy`` follow the axes of the map projection, which are rotated relative to true
        north. Use this method to compare a map with compass bearings or GPS velocities.

        Returns
        -------
        xarray.Dataset
            The dataset with ``v_east``, ``v_north`` and their uncertainties (m/yr).

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> rotated = examples.velocity().gdiv.to_true_north()
        >>> round(float(rotated.v_east[64, 64]))
        30
        """
        from gdiv.maps.reprojection import rotate_to_true_north

        return rotate_to_true_north(self._require("vx", "vy"))

    def reproject(self, crs: int | str, resolution: float) -> xr.Dataset:
        """Reproject the velocity, and rotate its components to the axes of the new projection.

        Use this instead of ``rio.reproject``, which resamples the components without rotating them.

        Parameters
        ----------
        crs : int or str
            EPSG code or WKT of a projected CRS.
        resolution : float
            New pixel size in metres.

        Returns
        -------
        xarray.Dataset
            ``v``, ``vx``, ``vy`` (m/yr) and, if the dataset has them, their uncertainties,
            ``count``, ``flags``, the years and the trend. A coarser pixel gets the mean of the
            vectors within it, and all of their flags.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> swiss = examples.velocity().gdiv.reproject("EPSG:2056", resolution=50)
        >>> swiss.rio.crs.to_epsg(), swiss.rio.resolution()
        (2056, (50.0, -50.0))
        """
        from gdiv.maps.reprojection import reproject_velocity

        return reproject_velocity(self._require("vx", "vy"), crs, resolution)

    @expanding_home
    def series(
        self,
        where: Where | None = None,
        *,
        thickness: Thickness | None = None,
        thickness_error: Thickness = 0.0,
        depth_factor: float | None = None,
    ) -> pd.DataFrame:
        """Extract an annual time series at points, in polygons or at gates, and test for a trend.

        Use this to find out whether a glacier has slowed or sped up. `gdiv.figures.plot_series`
        plots the result.

        Parameters
        ----------
        where : path, geopandas.GeoDataFrame, shapely.Geometry or tuple, optional
            Points, polygons and lines in any CRS, which may be mixed; a table of points; one shape
            in the coordinates of the map; ``(longitude, latitude)``; or a list of these. By
            default, the whole glacier is used.
        thickness, thickness_error, depth_factor : optional
            As for `flux`. With a thickness, the series of a gate is its flux; without one, it is
            the mean speed across the gate. A line that runs along the flow cannot serve as a gate,
            so it gets a ``reason`` instead of values.

        Returns
        -------
        pandas.DataFrame
            One row per feature and year, with the dates ``start`` and ``end``. ``value`` is the
            ``quantity`` in its ``unit``, and ``error`` is its total uncertainty (1 sigma). To
            compare years, use ``change_error``, which excludes the error that they share.
            ``doubted`` is the fraction of the feature's ice without a trusted vector, and
            ``reason`` explains any NaN. All rows of a feature have the same ``trend`` per year and
            ``trend_error``. ``significant`` is True if a change was detected. Otherwise, ``unseen``
            is the largest change from the first year to the last that could have gone undetected.
            ``change`` describes the result in words.

        Examples
        --------
        The synthetic ice flows steadily, so there is no significant change:

        >>> from gdiv.study import examples  # small synthetic inputs
        >>> series = examples.velocity().gdiv.series()
        >>> series[["year", "value", "significant"]].round()
           year  value  significant
        0  2021   29.0        False
        1  2022   29.0        False
        """
        from gdiv.checks.stake_files import read_where
        from gdiv.maps.gates import Column
        from gdiv.maps.series import compute_series

        velocity = self._require("vx", "vy")
        column = None if thickness is None else Column(thickness, thickness_error, depth_factor)
        features = None if where is None else read_where(where, velocity)
        return compute_series(velocity, features, column)

    @expanding_home
    def area_means(self, areas: Places | None = None, length: float | None = None) -> pd.DataFrame:
        """Average the velocity of the trusted (unflagged) ice within polygons.

        The uncertainty of each mean accounts for the spatial correlation of the errors.

        Parameters
        ----------
        areas : path, geopandas.GeoDataFrame or shapely.Polygon, optional
            Polygons in any CRS, or one shape in the coordinates of the map; by default all ice.
        length : float, optional
            Correlation length of the errors in metres; by default the one stored with the velocity.
            If there is none, the errors are assumed to be fully correlated, which gives an upper
            bound.

        Returns
        -------
        pandas.DataFrame
            One row per area and period, with ``v``, ``vx``, ``vy`` and their uncertainties (1
            sigma) in m/yr. ``area`` is the area of the ice in km², ``covered`` is the fraction of
            it that has vectors, and ``doubted`` is the fraction of these vectors that is flagged
            and excluded. ``hidden`` is the fraction that is filled from other periods, and
            ``reason`` explains any NaN. Annual rows also have ``v_change_error``. Noise biases
            ``v`` high where the ice barely moves.

        Examples
        --------
        >>> import shapely
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> area = shapely.box(340_500, 5_089_300, 340_700, 5_089_400)
        >>> examples.velocity().gdiv.area_means(area).v.round().tolist()
        [30.0]
        """
        from gdiv.maps.areas import average_areas

        return average_areas(self._require("vx", "vy"), areas, length)

    @expanding_home
    def centreline(self, through: Places | None = None) -> gpd.GeoSeries:
        """Trace the centreline of the glacier from its outline and its flow.

        Parameters
        ----------
        through : path, geopandas.GeoDataFrame or shapely.Point, optional
            A point on the branch to follow. By default, the line follows the longest fast branch.

        Returns
        -------
        geopandas.GeoSeries
            One line from the head to the terminus, in the CRS of the velocity. It stops short of
            the terminus if the vectors there point up the valley.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> line = examples.velocity().gdiv.centreline()
        >>> line.geom_type.tolist(), line.crs.to_epsg()
        (['LineString'], 32632)
        """
        from gdiv.maps.centrelines import find_centreline, fullest_field

        return find_centreline(fullest_field(self._require("vx", "vy")), through)

    @expanding_home
    def profile(self, line: Places | None = None, step: float | None = None) -> xr.Dataset:
        """Sample the velocity along a line, including its uncertainties, flags and annual maps.

        `gdiv.figures.plot_speed_along` and `gdiv.figures.plot_profile_in_time` plot the result.

        Parameters
        ----------
        line : path, geopandas.GeoDataFrame or shapely.LineString, optional
            One line in any CRS, or a shape in the coordinates of the map; by default `centreline`.
        step : float, optional
            Maximum spacing of the samples, in metres; by default two pixels.

        Returns
        -------
        xarray.Dataset
            All variables along the dimension ``distance`` (m), with the coordinates ``x`` and
            ``y``. Values outside the outline are NaN.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> profile = examples.velocity().gdiv.profile()
        >>> profile.v.dims, round(float(profile.v.median()))
        (('distance',), 30)
        """
        from gdiv.maps.centrelines import sample_profile

        return sample_profile(self._require("vx", "vy"), line, step)

    def strain_rates(self, scale: float | None = None) -> xr.Dataset:
        """Compute surface strain rates and their uncertainties at a given length scale.

        The velocity gradients are estimated in a Gaussian window. A larger window reduces the
        noise, but smooths narrow features such as shear margins.

        Parameters
        ----------
        scale : float, optional
            Full width at half maximum of the Gaussian window, in metres. By default half the median
            resolution of a stack, or otherwise 30 pixels.

        Returns
        -------
        xarray.Dataset
            Strain rates in 1/yr, positive for extension, each with its ``_error`` (1 sigma):
            ``e_xx``, ``e_yy`` and ``e_xy``; ``longitudinal``, ``transverse`` and ``shear``, where
            the speed exceeds twice its uncertainty; the principal rates ``e_1`` and ``e_2``; and
            ``divergence``. Also ``e_1_angle``, the fraction of each window that is flagged
            (``doubted``), and the attribute ``scale``. Note that the prior of a stack reduces the
            divergence and influences the shape of the shear margins.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> strain = examples.velocity().gdiv.strain_rates(scale=150)
        >>> strain.e_xx.dims, strain.attrs["scale"]
        (('y', 'x'), 150)
        """
        from gdiv.maps.field import Field
        from gdiv.maps.strain import compute_strain

        return compute_strain(Field(self._require("vx", "vy")), scale)

    @expanding_home
    def flux(
        self,
        gates: Places,
        thickness: Thickness,
        thickness_error: Thickness = 0.0,
        depth_factor: float | None = None,
    ) -> pd.DataFrame:
        """Compute the ice flux through gates, and its uncertainty.

        A gate is a line across the glacier. The flux is the integral along the gate of the
        perpendicular surface velocity, multiplied by the thickness and the depth factor.

        Parameters
        ----------
        gates : path, geopandas.GeoDataFrame or shapely.LineString
            Lines in any CRS, or one shape in the coordinates of the map. Only the parts on the ice
            are used.
        thickness, thickness_error : float, path or xarray.DataArray
            Ice thickness and its uncertainty in metres, each as a number or a raster on any grid.
            By default, the thickness is treated as exact.
        depth_factor : float, optional
            Ratio of the depth-averaged speed to the surface speed: 1 for pure sliding, and 0.8 for
            no sliding. The default is 0.9 ± 0.1. A given value is treated as exact.

        Returns
        -------
        pandas.DataFrame
            One row per gate and period. ``flux`` (m³/yr) is positive from left to right, looking
            along the gate; ``flux_error`` (1 sigma) has the parts ``error_from_velocity``,
            ``error_from_thickness`` and ``error_from_sliding``, and years have
            ``flux_change_error``. Also the ``width`` of the ice (m), the mean surface ``speed``
            across the gate (m/yr), the fractions ``covered`` by data and ``doubted``, and
            ``spans_ice``, which is False if the gate or the map ends on the ice. ``reason``
            explains NaN. The columns of the gates are kept.

        Warns
        -----
        UserWarning
            If less than 80 % of a gate has data; its flux is NaN. Smaller gaps are interpolated,
            and their flux is added to the error.

        Examples
        --------
        A gate across ice that is 400 m wide and 100 m thick, in million m³/yr:

        >>> import shapely
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> gate = shapely.LineString([(340_640, 5_089_100), (340_640, 5_089_600)])
        >>> table = examples.velocity().gdiv.flux(gate, thickness=100)
        >>> round(float(table.flux.mean()) / 1e6)
        1
        """
        from gdiv.maps.gates import Column, compute_flux

        velocity = self._require("vx", "vy")
        return compute_flux(velocity, gates, Column(thickness, thickness_error, depth_factor))

    @expanding_home
    def paths(
        self,
        starts: Places,
        years: float | None = None,
        to: Places | None = None,
        upstream: bool = False,
    ) -> gpd.GeoDataFrame:
        """Trace the paths of points on the ice surface, and compute their travel times.

        The flow is assumed to be steady. Use this to predict where a stake or a boulder will go, or
        to find where it came from.

        Parameters
        ----------
        starts : path, geopandas.GeoDataFrame or shapely.Point
            Points on the ice in any CRS, or one shape in the coordinates of the map.
        years : float, optional
            Maximum travel time in years.
        to : path, geopandas.GeoDataFrame or shapely.LineString, optional
            Lines at which a path ends.
        upstream : bool, optional
            Trace the paths backwards in time.

        Returns
        -------
        geopandas.GeoDataFrame
            One line per start, with its ``years``, ``years_error``, ``length`` (m), the
            ``sideways_error`` of its end (m), and the fraction of its time on flagged ice
            (``doubted``). ``ends`` gives the reason why it ends: "time", "line", "margin", "edge of
            the map", "no vector", "stalls" where the speed is within its uncertainty, or "circles".

        Examples
        --------
        >>> import shapely
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> start = shapely.Point(340_500, 5_089_360)
        >>> path = examples.velocity().gdiv.paths(start, years=10).iloc[0]
        >>> path["ends"], round(float(path["length"]), -2)
        ('time', 300.0)
        """
        from gdiv.maps.field import Field
        from gdiv.maps.trajectories import trace_paths

        return trace_paths(Field(self._require("vx", "vy")), starts, years, to, upstream)

    def plot(
        self, max_speed: float | None = None, image: Any = None, *, ax: Panels | None = None
    ) -> Figure:
        """Plot an overview with the speed, the flow direction and the uncertainty.

        Parameters
        ----------
        max_speed : float, optional
            Upper limit of the colour scale in m/yr; by default the 98th percentile of the speed.
        image : ndarray or xarray.DataArray, shape (H, W), optional
            Background image drawn beneath the speed, such as ``pair.reference``.
        ax : array of matplotlib.axes.Axes, optional
            Axes to draw into, one per panel. By default, a new figure is created.

        Returns
        -------
        matplotlib.figure.Figure
            Panels of the speed with arrows, its uncertainty, and the number of pairs if the dataset
            has it.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> figure = examples.velocity().gdiv.plot(max_speed=40)
        """
        from gdiv.figures import plot_velocity

        velocity = self._require_map("vx", "vy", "v_error")
        figure = plot_velocity(velocity, max_speed, self._north_up(image), ax=ax)
        return _finish(figure, velocity) if ax is None else figure

    @expanding_home
    def plot_map(
        self,
        max_speed: float | None = None,
        image: Any = None,
        *,
        ax: Axes | None = None,
        stakes: Where | None = None,
        gates: Places | None = None,
    ) -> Figure:
        """Plot the speed of the ice as a single map with coordinates, for use in a publication.

        Parameters
        ----------
        max_speed : float, optional
            Upper limit of the colour scale in m/yr; by default it includes all but outliers.
        image : ndarray or xarray.DataArray, shape (H, W), optional
            Background image, such as ``pair.reference``.
        ax : matplotlib.axes.Axes, optional
            Axes to draw into. By default, a new figure is created. Their data coordinates are those
            of the map in metres, and their tick labels are in kilometres.
        stakes, gates : path or geopandas.GeoDataFrame, optional
            Points and lines in any CRS, which are drawn with their names. Stakes may also be a
            table, as for `gdiv.compare_with_stakes`.

        Returns
        -------
        matplotlib.figure.Figure
            Speed with arrows; flagged vectors are hatched.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> figure = examples.velocity().gdiv.plot_map()
        >>> figure.savefig("speed.png")
        """
        from gdiv.figures import plot_speed_map

        velocity = self._require_map("vx", "vy")
        image = self._north_up(image)
        figure = plot_speed_map(velocity, max_speed, image, ax=ax, stakes=stakes, gates=gates)
        return figure if ax else _finish(figure, velocity)

    @expanding_home
    def explore(
        self,
        image: Any = None,
        *,
        others: Mapping[str, xr.Dataset] | None = None,
        stakes: pd.DataFrame | str | Path | None = None,
        overlay: Any = None,
        name: str = "",
    ) -> InteractiveMap:
        """Create an interactive map that works offline and without a running kernel.

        Its controls select the method, the year and the layer: speed, uncertainty, flags, or the
        difference from this velocity. A large glacier is subsampled to keep the page below 10 MB.
        This method needs hvPlot, from the extra ``gdiv[maps]``.

        Parameters
        ----------
        image : ndarray or xarray.DataArray, shape (H, W), optional
            Background image, on the grid of the velocity.
        others : mapping of str to xarray.Dataset, optional
            Velocities of other methods on the same grid, by their names.
        stakes : path, pandas.DataFrame or geopandas.GeoDataFrame, optional
            Surveys, as for `gdiv.compare_with_stakes`. The tooltip of a stake compares its survey
            with every method.
        overlay : holoviews.Element or holoviews.Overlay, optional
            Your own hvPlot plot in the coordinates of the map, which is drawn above the colours.
        name : str, optional
            Name of the glacier.

        Returns
        -------
        InteractiveMap
            A notebook shows it if it is the last value of a cell. Its method ``save(path)`` writes
            one HTML file.

        Examples
        --------
        >>> from gdiv.study import examples  # small synthetic inputs
        >>> interactive = examples.velocity().gdiv.explore(name="Synthetic strip")
        >>> file = interactive.save("map.html")
        """
        from gdiv.figures.explorer import check_others, explore

        velocity = self._require_map("vx", "vy")
        maps = {
            key: each.gdiv._require_map("vx", "vy") for key, each in check_others(others).items()
        }
        return explore(velocity, maps, self._north_up(image), stakes, overlay, name)

    def _north_up(self, image: Any) -> Any:
        """Turn an image without coordinates in the way that `_require` turns the maps."""
        if image is None or "y" in getattr(image, "indexes", ()):
            return image
        if isinstance(image, xr.DataArray):
            image = image.transpose(..., "y", "x", missing_dims="ignore")
        return image[::-1] if self._given.y[0] < self._given.y[-1] else image

    def _require(self, *names: str) -> xr.Dataset:
        """Check that the dataset has variables, after adding those that follow from others."""
        from gdiv.maps.standard_form import standardise_velocity
        from gdiv.maps.stores import north_up, speed

        dataset = north_up(standardise_velocity(self._dataset))
        if "v" not in dataset and {"vx", "vy"} <= set(dataset):
            dataset = dataset.assign(v=speed(dataset))
        missing = [name for name in names if name not in dataset]
        if missing:
            raise ValueError(f"the dataset has no {', '.join(missing)}, which this method needs")
        return dataset

    def _require_map(self, *names: str) -> xr.Dataset:
        from gdiv.maps.periods import with_own_period

        dataset = self._require(*names)
        for name in set(dataset.v.dims) - {"y", "x"}:
            raise ValueError(f"the dataset has several maps; choose one, such as isel({name}=0)")
        return with_own_period(dataset)


def _with_speed(velocity: xr.Dataset) -> xr.Dataset:
    from gdiv.maps.derived_speed import with_speed_of_components

    return with_speed_of_components(velocity)


def _finish(figure: Figure, velocity: xr.Dataset) -> Figure:
    """Give a new figure its title."""
    import matplotlib.pyplot as plt

    from gdiv.figures.style import with_heading

    if "inline" in plt.get_backend():  # a notebook would show an open figure twice
        plt.close(figure)
    return with_heading(figure, velocity)
