"""Dates of the two images of a pair, as stated by the user, their coordinates or their names."""

from datetime import datetime
from pathlib import Path
from typing import Any, TypeAlias

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.imagery.dates import DateError, day_comes_first, describe_undated, parse_date
from gdiv.imagery.image_files import find_images, read_date
from gdiv.imagery.scene_list import look_up
from gdiv.imagery.single_image import PairError, Picture

__all__ = ["Date", "find_dates"]

#: Hint for error messages about dates.
HINT = 'give dates=("2020-08-03", "2021-08-08"), or --dates 2020-08-03 2021-08-08'
#: One day, as `gdiv.imagery.dates.parse_date` reads it.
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
        Their dates; None for those in the coordinate ``time`` of DataArrays, in a
        ``scenes.csv`` beside the files, or in their names.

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
    start, end = (_parse(date, day_comes_first(given)) for date in given)
    day = start.normalize()
    if start == end or (day == end.normalize() and day in (start, end)):  # one has no time
        raise PairError(f"both images are dated {start:%Y-%m-%d}; {HINT}")
    if start > end:
        raise PairError(
            f"the reference ({start:%Y-%m-%d}) must be earlier than the secondary "
            f"({end:%Y-%m-%d}); swap the images, or give both dates in the same order"
        )
    return start, end


def _parse(date: object, day_first: bool | None) -> pd.Timestamp:
    """Date in UTC without a time zone."""
    try:
        return pd.Timestamp(parse_date(date, day_first))
    except DateError as error:
        raise PairError(f"{date!r} {error}; {HINT} (YYYY-MM-DD)") from None


def _date_of(image: Picture) -> Any:
    """Date in the coordinate ``time`` of a DataArray, in a table, or in the name of a file."""
    if isinstance(image, xr.DataArray) and "time" in image.coords and image.time.size == 1:
        return image.time.values.ravel()[0]
    if not isinstance(image, str | Path):
        raise PairError(f"arrays have no dates; {HINT}")
    # The signature of a link may contain dates as well.
    name = str(image)
    path = Path(name.partition("?")[0] if "://" in name else name)
    files = find_images(path, "") if path.is_dir() else []
    date = next(filter(None, map(read_date, (path, *files))), None)
    listed = look_up(path).date
    if listed and not (date and date.date() == listed.date()):  # a name may add the time of day
        return listed
    if date is None:
        raise PairError(f"{path.name} {describe_undated(path.stem)}; {HINT}")
    return date
