"""The best pairs there are, for a study whose scenes do not meet the rules for single pairs.

The joint recipe and the stack need no clear pair, so the lack of one must not end a study.
"""

from collections.abc import Mapping

import numpy as np
import pandas as pd

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import LimitError, SceneError
from gdiv.catalog import Glacier
from gdiv.scenes.archive import suggest_sources
from gdiv.scenes.pairs import choose_pairs, describe_pair

#: Sets without which the paper's recipe cannot run, and their use.
REQUIRED = {"validation": "is applied to", "train": "learns from"}
#: Pairs that are made of unsuited scenes; registration without stable ground needs two.
LOOSE_PAIRS = 2
#: Worth of a pair of two orbits, and of one within a season if the rule asks for a year.
OTHER_ORBIT, OTHER_INTERVAL = 0.1, 0.01
#: Least worth of a scene, so that the pairs of wholly covered ones still have an order.
OVERCAST = 0.01


def admit_best(scenes: pd.DataFrame, glacier: Glacier) -> pd.DataFrame:
    """Use the scenes of the best pairs, unless the usable scenes form a pair in some year.

    Parameters
    ----------
    scenes : pandas.DataFrame
        Scene table from `gdiv.judge_scenes`.
    glacier : gdiv.catalog.Glacier
        Glacier with the pairing rule and the season years.

    Returns
    -------
    pandas.DataFrame
        The table; the ``reason`` of an admitted scene keeps its fault.

    Raises
    ------
    SceneError
        If fewer than two scenes can be read; the message lists the reasons.
    """
    if _list_sets(scenes, glacier):
        return scenes
    readable = scenes[scenes.offset.notna() & ~scenes.reason.str.startswith("duplicate")]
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
    """Choose the pairs for training, for validation and for each further year.

    If the years of training or validation have no pair, those of other years take their place, or
    else the best pairs of any two dates. That is reported.

    Parameters
    ----------
    scenes, glacier, max_pairs : pandas.DataFrame, gdiv.catalog.Glacier, int
        As in `gdiv.choose_pairs`.

    Returns
    -------
    pandas.DataFrame
        Pairs with the name of their ``set``, and ``is_substitute``.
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
                f"the seasons {years} have no suitable pair, so the paper's recipe "
                f"{REQUIRED[name]} the best there are, from "
                f"{pairs.reference_date.min():%Y-%m-%d} to {pairs.secondary_date.max():%Y-%m-%d}"
            )
        else:
            print(f"{name} gets no velocity from single pairs, since it has no suitable one")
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
