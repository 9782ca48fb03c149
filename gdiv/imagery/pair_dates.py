"""Dates of the two images of a pair, as stated by the user, their coordinates or their names."""

from datetime import datetime
from pathlib import Path
from typing import Any, TypeAlias

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.imagery.image_files import find_images, read_date
from gdiv.imagery.single_image import PairError, Picture

__all__ = ["Date", "find_dates"]

#: Hint for error messages about dates.
HINT = 'give dates=("2020-08-03", "2021-08-08"), or --dates 2020-08-03 2021-08-08'
#: Any date accepted by `pandas.Timestamp`, except numbers.
Date: TypeAlias = str | datetime | np.datetime64


def find_dates(
    images: tuple[Picture, Picture], dates: tuple[Date, Date] | str | None
) -> tuple[pd.Timestamp, pd.Timestamp]:
    """Find the dates of both images.

    Parameters
    ----------
    images : tuple of two images
        Reference and secondary, as for `gdiv.open_pair`.
    dates : tuple of two dates or None
        Their dates; None for those in the coordinate ``time`` of DataArrays or in file names.

    Returns
    -------
    start, end : pandas.Timestamp
        UTC without a time zone.

    Raises
    ------
    PairError
        If a date is missing or invalid, or the reference is not the earlier image.
    """
    if dates is None:
        given = tuple(_date_of(image) for image in images)
    else:
        given = (dates,) if isinstance(dates, str) else tuple(dates)
    if len(given) != 2:
        raise PairError(f"two dates are needed, got {len(given)}; {HINT}")
    start, end = (_parse_date(date) for date in given)
    day = start.normalize()
    if start == end or (day == end.normalize() and day in (start, end)):  # one has no time
        raise PairError(f"both images are dated {start:%Y-%m-%d}; {HINT}")
    if start > end:
        raise PairError(
            f"the reference ({start:%Y-%m-%d}) must be earlier than the secondary "
            f"({end:%Y-%m-%d}); swap the images, or give both dates in the same order"
        )
    return start, end


def _parse_date(date: Any) -> pd.Timestamp:
    """Parse a date as UTC without a time zone; numbers and empty values raise an error."""
    # Without a format, a date such as 03.08.2020 would be read as 8 March.
    form = "ISO8601" if isinstance(date, str) else None
    parsed = pd.to_datetime(date, format=form, utc=True, errors="coerce")
    if isinstance(date, int | float | np.number) or pd.isna(parsed):
        raise PairError(f"{date!r} is not a date; {HINT}")
    return parsed.tz_localize(None)


def _date_of(image: Picture) -> Any:
    """Date in the coordinate ``time`` of a DataArray, or in the name of a file."""
    if isinstance(image, xr.DataArray) and "time" in image.coords and image.time.size == 1:
        return image.time.values.ravel()[0]
    if not isinstance(image, str | Path):
        raise PairError(f"arrays have no dates; {HINT}")
    # The signature of a link may contain dates as well.
    name = str(image)
    path = Path(name.partition("?")[0] if "://" in name else name)
    files = find_images(path, "") if path.is_dir() else []
    date = next(filter(None, map(read_date, (path, *files))), None)
    if date is None:
        raise PairError(f"{path.name} has no date in its name; {HINT}")
    return date
