"""Open the band of a file that is matched; pairs and folders share this choice."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import datetime
from typing import NamedTuple

from rasterio.enums import ColorInterp
from rasterio.errors import RasterioIOError
from rasterio.io import DatasetReader

from gdiv.files import short_message
from gdiv.imagery.axes import band_times
from gdiv.imagery.bands import band_names, find_band, has_name, list_bands
from gdiv.imagery.pixel_checks import GridError, check_values
from gdiv.imagery.rasters import open_raster

__all__ = ["FIRST_BAND", "FileBand", "open_band"]

#: Note for files of several bands without a known name.
FIRST_BAND = (
    "no band is described as near infrared, so the first one is matched; choose another by its "
    "number: band=N, or --band N"
)
COLOURS = (ColorInterp.red, ColorInterp.green, ColorInterp.blue)


class FileBand(NamedTuple):
    """Band of an open file.

    Attributes
    ----------
    file : rasterio.io.DatasetReader
        The file, or its variable.
    numbers : dict
        Number of the band at each time of a netCDF file; the only key is None without a time axis.
    description : str
        Name of the band; may be empty.
    is_near_infrared : bool or None
        False if the first of several bands stands in for near infrared; None without a choice.
    variables : list of str
        Variables of a netCDF file that has several; `description` is the chosen one.
    """

    file: DatasetReader
    numbers: dict[datetime | None, int]
    description: str
    is_near_infrared: bool | None
    variables: list[str]


@contextmanager
def open_band(link: str, name: str, band: str, any_format: bool = False) -> Iterator[FileBand]:
    """Open a file and choose its band.

    Parameters
    ----------
    link : str
        File, as for `gdiv.imagery.rasters.open_raster`.
    name : str
        Its name, which may identify the sensor and the band.
    band : str
        Number or name of a band or variable; if empty, near infrared or else the first band.
    any_format : bool, optional
        As for `gdiv.imagery.rasters.open_raster`.

    Yields
    ------
    FileBand
        The band.

    Raises
    ------
    GridError
        If the file cannot be read, or has no such band with brightnesses.
    """
    try:
        with ExitStack() as stack:
            file = stack.enter_context(open_raster(link, any_format))
            variables = [each.rpartition(":")[2] for each in file.subdatasets if not file.count]
            if variables and file.driver == "netCDF":
                variable = variables[_require_band(variables, name, band) - 1]
                file = stack.enter_context(open_raster(f"{link}/{variable}"))
                yield _choose(file, name, "")._replace(description=variable, variables=variables)
            elif file.count:
                yield _choose(file, name, band)
            else:
                raise GridError(f"{name} contains several rasters; name one of its subdatasets")
    except RasterioIOError as error:
        reason = short_message(error.__cause__ or error)
        raise GridError(f"{name} cannot be read: {reason}") from None


def _choose(file: DatasetReader, name: str, band: str) -> FileBand:
    """Choose a band among those of one time."""
    by_time: dict[datetime | None, list[int]] = {}
    for number, time in enumerate(band_times(file), 1):
        by_time.setdefault(time, []).append(number)
    numbers = next(iter(by_time.values()))
    kinds = [file.colorinterp[number - 1] for number in numbers]
    texts = [file.descriptions[n - 1] or file.tags(n).get("NETCDF_VARNAME") for n in numbers]
    names = [
        text or (kind.name if kind in COLOURS else None)
        for text, kind in zip(texts, kinds, strict=True)
    ]
    images = [n for n, kind in enumerate(kinds, 1) if kind != ColorInterp.alpha] or [1]
    found = find_band(names if file.driver != "netCDF" or len(names) == 1 else [], band, name)
    is_named = len(images) == 1 and any(has_name(name, each) for each in band_names(band, name))
    chosen = found or (images[0] if is_named or not band else _require_band(names, name, band))
    check_values(file, numbers[chosen - 1], name)
    return FileBand(
        file=file,
        numbers={time: each[min(chosen, len(each)) - 1] for time, each in by_time.items()},
        description=texts[chosen - 1] or "",
        is_near_infrared=None if band or len(images) == 1 else found is not None,
        variables=[],
    )


def _require_band(descriptions: list[str] | list[str | None], name: str, band: str) -> int:
    """Number of a band, or an error that lists all."""
    number = find_band(descriptions, band, name)
    if number is None:
        raise GridError(
            f"{name} has no band {band or 'described as near infrared'} among "
            f"{list_bands(descriptions)}; choose one: --band NUMBER or NAME"
        )
    return number
