"""Choose pairs of scenes by the glacier's rule."""

from typing import Any

import numpy as np
import pandas as pd

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import check_limit
from gdiv.catalog import Glacier, Pairing
from gdiv.scenes.sensors import parse_baseline, terrain_model


def choose_pairs(
    scenes: pd.DataFrame, glacier: Glacier, years: list[int], max_pairs: int | None = None
) -> pd.DataFrame:
    """Choose pairs of usable scenes by the glacier's rule.

    Parameters
    ----------
    scenes : pandas.DataFrame
        Scene table from `gdiv.judge_scenes`.
    glacier : gdiv.catalog.Glacier
        Glacier whose pairing rule determines which scenes are compared.
    years : list of int
        Annual and paper rule: season year of the reference and of the secondary. Interval rule:
        season years within which scenes are paired.
    max_pairs : int, optional
        Maximum number of pairs; no limit by default. Annual and paper rule: those with the smallest
        difference in day of year and the clearest sky are kept; of scenes without a classification,
        those with the least snow, cloud and shadow. Interval rule: those with the largest product
        of clear fraction and squared time, because long pairs have smaller errors.

    Returns
    -------
    pandas.DataFrame
        One row per pair in order of dates: ``reference`` and ``secondary`` (identifiers),
        ``reference_date``, ``secondary_date``, ``days``, ``years`` (days / 365.25), ``orbit``,
        ``season_difference`` (days from a whole year; NaN under the interval rule),
        ``sun_difference`` (degrees of azimuth), ``clear`` (of the less clear scene) and
        ``mixed_terrain``, True if the scenes of Sentinel-2 were rectified with different terrain
        models, which causes apparent motion of slopes and thinned ice.

    Raises
    ------
    ValueError
        If no pair fits the rule; the message lists the number of usable scenes by season year.
    LimitError
        If more than 500,000 pairs fit it.

    Examples
    --------
    >>> from gdiv.catalog import load_catalog
    >>> scenes = pd.DataFrame(
    ...     {
    ...         "id": ["a", "b", "c"],
    ...         "date": pd.to_datetime(["2020-08-01", "2021-08-04", "2021-09-30"]),
    ...         "season_year": [2020, 2021, 2021],
    ...         "verdict": "use",
    ...         "orbit": 108,
    ...         "sun_azimuth": [150.0, 151.0, 165.0],
    ...         "clear": 1.0,
    ...     }
    ... )
    >>> pairs = choose_pairs(scenes, load_catalog().glaciers["mer-de-glace"], [2020, 2021])
    >>> pairs[["reference", "secondary", "days", "sun_difference"]]
      reference secondary   days  sun_difference
    0         a         b  368.0             1.0
    """
    # Scenes of sources without orbits count as one orbit.
    usable = scenes[scenes.verdict == "use"].fillna({"orbit": 0}).reset_index(drop=True)
    by_row = usable.to_dict("index")
    rows = [
        describe_pair(by_row[reference], by_row[secondary], glacier.pairing)
        for reference, secondary in list_possible_pairs(usable, glacier, years).tolist()
    ]
    if not rows:
        sizes = usable.groupby("season_year").size()
        counts = {int(year): int(count) for year, count in sizes.items()}
        raise ValueError(
            f"no pair for season years {list(years)} under the {glacier.pairing.rule} rule of "
            f"{glacier.label}; usable scenes by season year: {counts}; choose other years, or "
            "widen the season"
        )
    table = pd.DataFrame(rows)
    if glacier.pairing.rule == "interval":
        weight = table.clear.fillna(1) * table.days**2
        best_first = table.loc[weight.sort_values(ascending=False, kind="stable").index]
    elif "fresh_snow" in usable and usable.fresh_snow.notna().any():
        # Snow and cloud stay in these images, and cost more than a different time of year.
        clear = usable.set_index("id").clear
        weight = table.reference.map(clear) * table.secondary.map(clear)
        best_first = table.loc[weight.sort_values(ascending=False, kind="stable").index]
    else:
        best_first = table.sort_values(
            ["season_difference", "clear", "days"], ascending=[True, False, True], kind="stable"
        )
    kept = best_first.head(max_pairs or len(best_first))
    return kept.sort_values(["reference_date", "secondary_date"]).reset_index(drop=True)


def list_possible_pairs(scenes: pd.DataFrame, glacier: Glacier, years: list[int]) -> Any:
    """List the rows of the earlier and the later scene of each pair that fits the rule, (N, 2)."""
    ordered = scenes.fillna({"orbit": 0}).sort_values("date")
    columns: dict[Any, Any] = {name: column.to_numpy() for name, column in ordered.items()}
    columns["date"] = pd.DatetimeIndex(ordered.date).array
    fits = [_can_pair(each, columns, glacier.pairing, years) for each in ordered.to_dict("records")]
    chosen = np.triu(np.reshape(fits, (len(fits), len(fits))), 1)
    check_limit("pairs", int(chosen.sum()), "the study")
    return ordered.index.to_numpy()[np.argwhere(chosen)]


def _can_pair(
    reference: dict[Any, Any], secondary: dict[Any, Any], pairing: Pairing, years: list[int]
) -> Any:
    """Check whether a rule compares an earlier and a later scene, or arrays of later ones.

    Scenes have ``date``, ``season_year``, ``orbit`` and ``sun_azimuth``.
    """
    season, later_season = reference["season_year"], secondary["season_year"]
    consecutive = (later_season == years[-1]) & ([season, years[-1]] == list(years))
    if pairing.rule == "paper":  # regardless of orbit and sun
        return consecutive
    # Acquisitions from one orbit deviate by seconds from whole days.
    days = np.round(_days_between(reference, secondary))
    if pairing.rule == "annual":
        fits = consecutive & (_season_difference(days) <= pairing.day_of_year_difference)
    else:
        shortest, longest = pairing.days or (0, 0)  # the catalog requires days for this rule
        fits = (later_season == season) & (season in years) & (shortest <= days) & (days <= longest)
    # A missing sun azimuth is NaN and does not exclude the pair.
    sun_moved = np.greater(_sun_difference(reference, secondary), pairing.sun_difference)
    return fits & (reference["orbit"] == secondary["orbit"]) & ~sun_moved


def describe_pair(
    reference: dict[Any, Any], secondary: dict[Any, Any], pairing: Pairing
) -> dict[str, Any]:
    """Make the row of a pair from the rows of its scenes."""
    days = _days_between(reference, secondary)
    baselines = (parse_baseline(scene.get("baseline")) for scene in (reference, secondary))
    terrains = set(map(terrain_model, baselines)) - {""}
    return {
        "reference": reference["id"],
        "secondary": secondary["id"],
        "reference_date": reference["date"],
        "secondary_date": secondary["date"],
        "days": days,
        "years": days / DAYS_PER_YEAR,
        "orbit": reference["orbit"],
        "season_difference": np.nan if pairing.rule == "interval" else _season_difference(days),
        "sun_difference": _sun_difference(reference, secondary),
        "clear": min(reference["clear"], secondary["clear"]),
        "mixed_terrain": len(terrains) > 1,
    }


def _days_between(reference: dict[Any, Any], secondary: dict[Any, Any]) -> float:
    return (secondary["date"] - reference["date"]) / pd.Timedelta(days=1)


def _season_difference(days: Any) -> Any:
    """Difference from the nearest whole number of years, in days."""
    # Acquisitions from one orbit deviate by seconds from whole days.
    return abs(np.round(days) - DAYS_PER_YEAR * np.round(days / DAYS_PER_YEAR))


def _sun_difference(reference: dict[Any, Any], secondary: dict[Any, Any]) -> float:
    """Angle between two azimuths of the sun in degrees, at most 180; NaN where one is missing."""
    return abs((reference["sun_azimuth"] - secondary["sun_azimuth"] + 180) % 360 - 180)
