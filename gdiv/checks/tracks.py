"""Turn the track of a GNSS logger into surveys over the periods of a map.

Between two successive positions, ice moves less than they scatter, so each step alone "measures" a
speed that is far too high. The steps still add up to the true motion.
"""

import warnings
from collections.abc import Iterator

import geopandas as gpd
import numpy as np
import pandas as pd

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import listed
from gdiv.checks.surveys import YEAR, survey_year
from gdiv.pixels.statistics import nmad

#: Steps from which their scatter can be measured.
MIN_STEPS = 6
#: Usual step of a logger at most, days. Longer steps are surveys, which are compared as they are.
LOGGED_DAYS = 20
#: Error of a survey, relative to the motion, above which it is too short to measure a speed.
TOO_SHORT = 0.1
#: Part of the positions of a period that is averaged at each of its ends.
END = 0.1
#: A single survey below this many days may be too short, if it differs from the map by less than
#: the error of a handheld receiver, m.
SHORT_DAYS = 14
HANDHELD = 5.0
MOTION = ["v_east", "v_north"]


def join_tracks(surveys: gpd.GeoDataFrame, bounds: pd.DatetimeIndex) -> gpd.GeoDataFrame:
    """Replace steps that are too short by one survey between each two `bounds`; others stay."""
    surveys = surveys.reset_index(drop=True)
    tracks = [
        steps for steps in _find_chains(surveys) if _error(steps) > TOO_SHORT * _usual_step(steps)
    ]
    if not tracks:
        return surveys
    rows = [
        _as_survey(part, _error(steps))
        for steps in tracks
        for _, part in steps.groupby(np.searchsorted(bounds.sort_values(), steps.start, "right"))
    ]
    joined = pd.concat(rows)
    is_short = joined.pop("error") > TOO_SHORT * joined.speed
    names = listed(dict.fromkeys(joined.name))
    omitted = f"; {is_short.sum()} still too short and not compared" if is_short.any() else ""
    warnings.warn(
        f"the positions of {names} are too close in time for their scatter, so they are joined to "
        f"{len(joined)} surveys over the periods of the map{omitted}; to compare each step, "
        "give it a name of its own",
        stacklevel=3,
    )
    joined.loc[is_short, [*MOTION, "speed"]] = np.nan
    joined["year"] = survey_year(joined.end, joined.geometry)
    return pd.concat([surveys.drop(pd.concat(tracks).index), joined]).sort_index()


def _find_chains(surveys: gpd.GeoDataFrame) -> Iterator[gpd.GeoDataFrame]:
    """Runs of surveys of one stake in which each begins when the last has ended."""
    for _, own in surveys.dropna(subset=MOTION).sort_values("start").groupby("name"):
        for _, steps in own.groupby((own.start != own.end.shift()).cumsum()):
            if len(steps) >= MIN_STEPS and _years(steps).median() * DAYS_PER_YEAR <= LOGGED_DAYS:
                yield steps


def _years(steps: pd.DataFrame) -> pd.Series:
    return (steps.end - steps.start) / YEAR


def _travel(steps: pd.DataFrame) -> pd.DataFrame:
    """Metres to the east and to the north in each step."""
    return steps[MOTION].mul(_years(steps), axis=0)


def _usual_step(steps: pd.DataFrame) -> float:
    """Motion in a usual step, m."""
    return float(np.hypot(*_travel(steps).sum()) / _years(steps).sum() * _years(steps).median())


def _error(steps: pd.DataFrame) -> float:
    """Error of one step along an axis, m; that of the better axis, since speed varies along one."""
    years = _years(steps)
    changes = steps[MOTION].diff().mul(np.minimum(years, years.shift()), axis=0)[1:].to_numpy()
    *_, axes = np.linalg.svd(changes, full_matrices=False)
    # A change of step has three positions, with the weights 1, -2 and 1; a step has two.
    return float(nmad(changes @ axes[-1], 0) / np.sqrt(3))


def _as_survey(steps: gpd.GeoDataFrame, error: float) -> gpd.GeoDataFrame:
    """One row for some steps, with its ``error`` in m/yr."""
    path = np.vstack([np.zeros(3), _travel(steps).assign(years=_years(steps)).cumsum()])
    count = max(int(END * len(path)), 1)
    east, north, years = path[-count:].mean(0) - path[:count].mean(0)
    return steps[:1].assign(
        end=steps.end.iloc[-1],
        v_east=east / years,
        v_north=north / years,
        speed=np.hypot(east, north) / years,
        error=error / np.sqrt(count) / years,
    )


def warn_of_short_surveys(table: pd.DataFrame) -> None:
    """Name the single surveys whose difference from the map may be the error of their positions."""
    days = (table.end - table.start) / pd.Timedelta(days=1)
    in_metres = table.vector_difference * days / DAYS_PER_YEAR
    is_far = table.vector_difference > table.estimated
    if (is_short := (days < SHORT_DAYS) & is_far & (in_metres < HANDHELD)).any():
        warnings.warn(
            f"surveys of {listed(dict.fromkeys(table.name[is_short]))} may be too short: an error "
            f"of {in_metres[is_short].max():.2g} m in their positions explains their difference "
            "from the map; use positions that are months apart",
            stacklevel=3,
        )
