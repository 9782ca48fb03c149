"""Screen scenes without reading their pixels: by metadata, duplicates and partners.

Each step sets a reason on the scenes that it drops, and skips scenes that already have one.
"""

import re
from bisect import bisect_left
from collections import Counter
from dataclasses import dataclass, field
from datetime import date
from typing import Any

import numpy as np

from gdiv.catalog import Glacier, Source
from gdiv.scenes.judging.pixels import Inspection
from gdiv.scenes.stac.collections import link_reason
from gdiv.scenes.stac.items import SceneItem

#: Maximum time difference within one acquisition, seconds: if the orbit is unknown, and between
#: the tiles or rows of one pass.
SAME_MOMENT = 60
SAME_PASS = 1800
#: Date in the name of a product, such as ``LC08_L2SP_195028_20200823_20200905_02_T1``.
DATE = re.compile(r"(?<!\d)\d{8}(?!\d)")
#: Landsat 7 as archives write it, such as "LANDSAT_7".
LANDSAT_7 = re.compile(r"landsat.?7", re.IGNORECASE)
#: Date of the failure that left gaps in the scenes of Landsat 7.
LANDSAT_7_FAILURE = date(2003, 5, 31)
#: Tolerated loss of glacier coverage when a newer scene is preferred, as a fraction.
COVERAGE_TOLERANCE = 0.05


@dataclass
class Candidate:
    """Scene that is judged step by step."""

    item: dict[str, Any]
    scene: SceneItem
    #: None outside the season.
    season_year: int | None
    #: Reason for dropping the scene; empty while it may be used.
    reason: str = ""
    inspection: Inspection = field(default_factory=Inspection)
    #: Further tiles of the same acquisition that are joined to it.
    parts: list["Candidate"] = field(default_factory=list)
    #: Difference of its pixels from the grid of the study; empty if they lie on it.
    resampled: str = ""
    #: Reason for using the scene although it is not clear.
    remark: str = ""

    @property
    def baseline(self) -> str:
        """Processing baseline; empty if the item lacks it."""
        return self.scene.offset.baseline or ""

    @property
    def processed(self) -> str:
        """Date of processing, the last date in the name of a product; empty if there is none."""
        return "".join(DATE.findall(self.scene.id)[-1:])


def check_metadata(candidates: list[Candidate], source: Source, glacier: Glacier) -> None:
    """Drop scenes that can be excluded by their items, without reading their files."""
    required = [source.image]
    # If some scenes have a mask, scenes without one would pass with undetected clouds.
    if source.mask and any(source.mask in candidate.scene.assets for candidate in candidates):
        required.append(source.mask)
    for candidate in candidates:
        candidate.reason = _metadata_reason(candidate.scene, required, glacier, source)


def _metadata_reason(
    scene: SceneItem, required: list[str], glacier: Glacier, source: Source
) -> str:
    missing = [name for name in required if name not in scene.assets]
    if missing:
        return f"asset {', '.join(missing)} is missing"
    if not scene.located:
        return "has no location: neither geometry nor bbox"
    if scene.epsg is None and not scene.wkt:
        return "has no projection: neither proj:epsg nor proj:code nor proj:wkt2"
    if scene.tile and glacier.tile and scene.tile != glacier.tile:
        return f"is tile {scene.tile}, the study's is {glacier.tile}"
    if LANDSAT_7.fullmatch(scene.platform) and scene.day >= LANDSAT_7_FAILURE:
        return "is from Landsat 7, whose scenes have had gaps since 2003"
    read = [name for name in (*required, *source.colour.values()) if name in scene.assets]
    return next(filter(None, (link_reason(scene.assets[name], source) for name in read)), "")


def drop_equal_ids(candidates: list[Candidate]) -> None:
    """Drop scenes with the identifier of an earlier one, since a cube is indexed by it.

    Identifiers are only unique within a collection, and a file may mix collections.
    """
    ids = set()
    for candidate in candidates:
        if candidate.scene.id in ids and not candidate.reason:
            candidate.reason = "has the id of an earlier scene"
        ids.add(candidate.scene.id)


def drop_duplicates(candidates: list[Candidate]) -> None:
    """Keep one scene per acquisition: the newest among those with the best glacier coverage."""
    for group in group_acquisitions([each for each in candidates if not each.reason]):
        max_visible = max(_visible_fraction(candidate) for candidate in group)
        rivals = [
            candidate
            for candidate in group
            if _visible_fraction(candidate) >= max_visible - COVERAGE_TOLERANCE
        ]
        kept = max(rivals, key=lambda each: (each.baseline, not each.resampled, each.processed))
        for candidate in group:
            if candidate is kept:
                continue
            if candidate not in rivals:
                explanation = ", which shows more of the glacier"
            else:
                explanation = f" (version {kept.baseline}), which is kept" if kept.baseline else ""
            candidate.reason = f"duplicate of {kept.scene.id}{explanation}"


def group_acquisitions(candidates: list[Candidate]) -> list[list[Candidate]]:
    """Group scenes by acquisition, that is, by satellite pass; oldest first."""
    groups: list[list[Candidate]] = []
    for candidate in sorted(candidates, key=lambda each: each.scene.moment):
        earliest = candidate.scene.moment.timestamp() - SAME_PASS
        start = bisect_left(groups, earliest, key=lambda group: group[0].scene.moment.timestamp())
        for group in groups[start:]:
            if _same_acquisition(group[0].scene, candidate.scene):
                group.append(candidate)
                break
        else:
            groups.append([candidate])
    return groups


def _visible_fraction(candidate: Candidate) -> float:
    inspection = candidate.inspection
    visible_fraction = inspection.clear if np.isfinite(inspection.clear) else 1 - inspection.no_data
    return float(np.nan_to_num(visible_fraction))


def _same_acquisition(one: SceneItem, other: SceneItem) -> bool:
    """Check whether two scenes are one acquisition: adjacent tiles or rows, or reprocessed.

    Times may differ slightly, because services round them.
    """
    if None in (one.orbit, other.orbit):
        limit = SAME_MOMENT
    elif one.orbit == other.orbit:
        limit = SAME_PASS
    else:
        return False
    return abs((one.moment - other.moment).total_seconds()) <= limit


def drop_without_partner(candidates: list[Candidate], glacier: Glacier) -> None:
    """Drop scenes without a partner in the same orbit, since pairs stay within an orbit.

    The paper's rule also pairs scenes of different orbits, so it drops none.
    """
    rule = glacier.pairing.rule
    if rule == "paper":
        return
    usable = [candidate for candidate in candidates if not candidate.reason]
    in_orbit = Counter(each.scene.orbit for each in usable)
    in_year = Counter((each.scene.orbit, each.season_year) for each in usable)
    for candidate in usable:
        orbit = candidate.scene.orbit
        unsuited = in_year[orbit, candidate.season_year] if rule == "annual" else 1
        if in_orbit[orbit] == unsuited:
            of_orbit = "" if orbit is None else f" of orbit {orbit}"
            in_season = " from another season" if rule == "annual" else ""
            candidate.reason = f"no partner: no other usable scene{of_orbit}{in_season}"
