"""Choose pairs of scenes by the rule of a glacier, or else the best that there are.

The joint recipe and the stack need no clear pair, so the lack of one must not end a study.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd

from gdiv.archives.archive import suggest_sources
from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import LimitError, SceneError, check_limit
from gdiv.catalog import Glacier, Pairing
from gdiv.geo.sensors import parse_baseline, terrain_model

#: Sets without which the paper's recipe cannot run, and their use.
REQUIRED = {"validation": "is applied to", "train": "learns from"}
#: Pairs that are made of unsuited scenes; registration without stable ground needs two.
LOOSE_PAIRS = 2
#: Worth of a pair of two orbits, and of one within a season if the rule asks for a year.
OTHER_ORBIT, OTHER_INTERVAL = 0.1, 0.01
#: Least worth of a scene, so that the pairs of wholly covered ones still have an order.
OVERCAST = 0.01


def choose_pairs(
    scenes: pd.DataFrame, glacier: Glacier, years: list[int], max_pairs: int | None = None
) -> pd.DataFrame:
    """Choose which scenes to match with each other, following the glacier's pairing rule.

    Parameters
    ----------
    scenes : pandas.DataFrame
        Table of scenes from `gdiv.judge_scenes`.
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
    return (secondary["date"] - reference["date"]) / pd.Timedelta(1, "D")


def _season_difference(days: Any) -> Any:
    """Difference from the nearest whole number of years, in days."""
    # Acquisitions from one orbit deviate by seconds from whole days.
    return abs(np.round(days) - DAYS_PER_YEAR * np.round(days / DAYS_PER_YEAR))


def _sun_difference(reference: dict[Any, Any], secondary: dict[Any, Any]) -> float:
    """Angle between two azimuths of the sun in degrees, at most 180; NaN where one is missing."""
    return abs((reference["sun_azimuth"] - secondary["sun_azimuth"] + 180) % 360 - 180)


def admit_best(scenes: pd.DataFrame, glacier: Glacier) -> pd.DataFrame:
    """Admit the best rejected scenes if the usable ones do not form any pair.

    This lets a study of a cloudy glacier continue. If the usable scenes already form a pair in some
    year, no scene is added.

    Parameters
    ----------
    scenes : pandas.DataFrame
        Table of scenes from `gdiv.judge_scenes`.
    glacier : gdiv.catalog.Glacier
        Glacier with the pairing rule and the season years.

    Returns
    -------
    pandas.DataFrame
        The updated table. The ``reason`` of an admitted scene still states why it was rejected.

    Raises
    ------
    SceneError
        If fewer than two scenes can be read; the message lists the reasons.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> study = examples.study()
    >>> cloudy = study.open("scenes").assign(verdict="drop", reason="cloud")
    >>> scenes = gdiv.admit_best(cloudy, study.glacier)
    >>> scenes.reason[scenes.verdict == "use"].iloc[0]
    'used for lack of a better scene: cloud'
    """
    if _list_sets(scenes, glacier):
        return scenes
    readable = scenes[scenes.offset.notna()]
    best = _choose_loosely(readable, glacier)
    is_named = scenes.id.isin([*best.get("reference", []), *best.get("secondary", [])])
    admitted = is_named & (scenes.verdict != "use") & scenes.index.isin(readable.index)
    scenes = scenes.assign(
        verdict=scenes.verdict.mask(admitted, "use"),
        reason=scenes.reason.mask(admitted, "used for lack of a better scene: " + scenes.reason),
    )
    if (scenes.verdict == "use").sum() < 2:
        lines = [f"{row.id}: {row.reason}" for row in scenes.itertuples()]
        years = glacier.years.required
        if absent := sorted(set(years) - set(scenes.season_year.dropna())):
            lines.append(f"the source has no scene of {absent}; {suggest_sources(years)}")
        heading = f"too few usable scenes of {glacier.label}: at least two dates are needed."
        raise SceneError("\n  ".join([heading, *lines]))
    return scenes


def choose_best_sets(
    scenes: pd.DataFrame, glacier: Glacier, max_pairs: int | None = None
) -> pd.DataFrame:
    """Choose the image pairs for training, for validation and for each remaining year.

    If the training or validation years have no pair, pairs from other years are substituted, or
    failing that the best pairs of any two dates. Any substitution is reported.

    Parameters
    ----------
    scenes, glacier, max_pairs : pandas.DataFrame, gdiv.catalog.Glacier, int
        As in `gdiv.choose_pairs`.

    Returns
    -------
    pandas.DataFrame
        Table of pairs as from `gdiv.choose_pairs`, with the further columns ``set`` and
        ``is_substitute``.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> study = examples.study()
    >>> pairs = gdiv.choose_best_sets(study.open("scenes"), study.glacier, max_pairs=2)
    >>> pairs["set"].tolist()
    ['train', 'train', 'validation', 'validation']
    """
    own = _list_sets(scenes, glacier, max_pairs)
    tables = {}
    for name, years in glacier.years.sets.items():
        if name in own:
            tables[name] = own[name].assign(is_substitute=False)
        elif name in REQUIRED:
            pairs = _find_substitute(own, scenes, glacier, years)
            tables[name] = pairs.assign(is_substitute=True)
            print(
                f"the seasons {years} have no suitable pair, so the paper's method "
                f"{REQUIRED[name]} the best available pairs, from "
                f"{pairs.reference_date.min():%Y-%m-%d} to {pairs.secondary_date.max():%Y-%m-%d}"
            )
        else:
            print(f"{name} has no suitable pair, so it gets no velocity from single pairs")
    return pd.concat([table.assign(set=name) for name, table in tables.items()], ignore_index=True)


def _list_sets(
    scenes: pd.DataFrame, glacier: Glacier, max_pairs: int | None = None
) -> dict[str, pd.DataFrame]:
    sets = {}
    for name, years in glacier.years.sets.items():
        try:
            sets[name] = choose_pairs(scenes, glacier, years, max_pairs)
        except LimitError:
            raise
        except ValueError:  # no pair fits the rule
            continue
    return sets


def _find_substitute(
    sets: Mapping[str, pd.DataFrame], scenes: pd.DataFrame, glacier: Glacier, years: list[int]
) -> pd.DataFrame:
    """Take the largest set, preferably one that the paper's recipe does not use yet."""
    if sets:
        return sets[max(sets, key=lambda name: (name not in REQUIRED, len(sets[name])))]
    pairs = _choose_loosely(scenes[scenes.verdict == "use"], glacier)
    return pairs if len(pairs) else choose_pairs(scenes, glacier, years)  # which explains the lack


def _choose_loosely(scenes: pd.DataFrame, glacier: Glacier) -> pd.DataFrame:
    """Choose a few pairs of any two dates: clear, of one orbit, and about a year apart."""
    scenes = scenes.fillna({"orbit": 0}).sort_values("date")
    days = scenes.date.to_numpy("datetime64[D]").astype(int)
    years, orbits = (days - days[:, None]) / DAYS_PER_YEAR, scenes.orbit.to_numpy(int)
    own = (scenes.clear.fillna(1) * (1 - scenes.snow.fillna(0) / 2)).clip(OVERCAST).to_numpy()
    worth = np.outer(own, own) * np.where(orbits == orbits[:, None], 1, OTHER_ORBIT)
    if glacier.pairing.rule != "interval":
        worth *= np.maximum(1 - abs(years - 1) * 2, OTHER_INTERVAL)
    firsts, seconds = np.nonzero(years > 0)
    best = np.sort(np.argsort(-worth[firsts, seconds], kind="stable")[:LOOSE_PAIRS])
    rows = scenes.to_dict("records")
    return pd.DataFrame(
        [describe_pair(rows[firsts[n]], rows[seconds[n]], glacier.pairing) for n in best]
    )
