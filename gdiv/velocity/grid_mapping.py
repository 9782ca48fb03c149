"""Attach a coordinate reference system (CRS) to a dataset, as a grid mapping of CF."""

import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr

from gdiv.imagery.projection import without_cf_notes

__all__ = ["GRID_MAPPING", "ITSLIVE_MAPPING", "require_crs", "with_crs"]

#: Name of the CF grid mapping, which rioxarray and odc-geo also find where the link to it was lost.
GRID_MAPPING = "spatial_ref"
#: The same in cubes of ITS_LIVE.
ITSLIVE_MAPPING = "mapping"


@without_cf_notes()
def with_crs(dataset: xr.Dataset, crs: int | str, name: str = GRID_MAPPING) -> xr.Dataset:
    """Add a CRS as a CF grid mapping.

    Call this last, because arithmetic drops the link to the grid mapping.

    Parameters
    ----------
    dataset : xarray.Dataset
        Dataset with dimensions ``y`` and ``x``.
    crs : int or str
        EPSG code or WKT.
    name : str, optional
        Name of the grid mapping.

    Returns
    -------
    xarray.Dataset
        The dataset with its grid mapping.
    """
    # rioxarray gets no pixels: it would copy them, and keep the copies in reference cycles.
    empty = dataset.isel({dimension: slice(0) for dimension in dataset.dims}).copy(deep=True)
    empty = empty.rio.write_crs(crs, grid_mapping_name=name).rio.write_grid_mapping(name)
    # CF-1.8 has no 64-bit integers.
    georeferenced = dataset.copy().assign_coords({name: empty[name].variable.astype("int32")})
    for key, variable in georeferenced.variables.items():
        variable.attrs, variable.encoding = empty[key].attrs, empty[key].encoding
    georeferenced.attrs, georeferenced.encoding = empty.attrs, empty.encoding
    return georeferenced


def require_crs(product: xr.Dataset) -> xr.Dataset:
    """Restore the CRS of a dataset that has lost the link to it.

    Arithmetic and `xarray.Dataset.where` drop the link, and a store opened without
    ``decode_coords`` has the CRS as a plain variable.

    Parameters
    ----------
    product : xarray.Dataset
        With a CRS, or with a grid mapping as a variable.

    Returns
    -------
    xarray.Dataset
        The dataset with its CRS as a coordinate.

    Raises
    ------
    ValueError
        If the dataset has no CRS.
    """
    names = [name for name in (ITSLIVE_MAPPING, GRID_MAPPING) if name in product]
    stored = [product[name].attrs.get("crs_wkt") for name in names]
    crs = next(filter(None, [product.rio.crs, *stored]), None)
    if crs is None:
        raise ValueError(
            "the product has no CRS; open its store with decode_coords='all', or assign one: "
            "product.rio.write_crs(32632)"
        )
    return with_crs(product.drop_vars(names), crs, *names[:1])
