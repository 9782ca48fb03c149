"""The cost of the stacks of a region. ``bench/large/atlas.py`` compares it with a run."""

from typing import NamedTuple

import shapely

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.imagery.fetching.archive_stack import ArchiveStack
from gdiv.imagery.grid import box_polygon, read_box
from gdiv.imagery.stac.archive import SceneError
from gdiv.imagery.stac.items import parts_of
from gdiv.study.region.groups import Group
from gdiv.study.runner.plan import SCENE_BYTES
from gdiv.study.stack_cost import estimate_results, estimate_seconds
from gdiv.velocity.stack.inputs.pairs import choose_pairs

#: Reason why a glacier cannot run as a stack.
ONE_DATE = "a stack needs readable scenes of two dates; widen the years or the season"


class Cost(NamedTuple):
    """The work for one glacier."""

    scenes: int
    pairs: int
    seconds: float
    read: float  # bytes
    stored: float  # bytes


def estimate_stored(ice: float, seasons: int, cube: float) -> float:
    """Estimate the bytes of a glacier, from the pixels of its `ice` and of its whole `cube`."""
    return estimate_results(ice, seasons) + SCENE_BYTES * cube


def estimate_member(group: Group, key: str) -> Cost:
    """Estimate the cost of a glacier if no scene is overcast, with its share of the reading."""
    stack = group.scenes
    outline = group.outline([key])
    shape = outline.to_crs(4326).union_all()
    used = stack.used[[_covers(stack, name, shape) for name in stack.used.id]]
    used = used.groupby("season_year").head(group.max_scenes)
    if used.date.dt.date.nunique() < 2:
        raise SceneError(ONE_DATE)
    years = (used.date - used.date.min()).dt.days.to_numpy() / DAYS_PER_YEAR
    ice = outline.union_all().area / stack.grid.resolution.x**2
    height, width = group.grid([key]).shape
    return Cost(
        scenes=len(used),
        pairs=len(choose_pairs(years)),
        seconds=estimate_seconds(ice, len(used)),
        read=group.missing_bytes * min(ice / max(stack.ice.sum(), 1), 1),
        stored=estimate_stored(ice, used.season_year.nunique(), height * width * len(used)),
    )


def _covers(stack: ArchiveStack, scene: str, shape: shapely.Geometry) -> bool:
    boxes = map(read_box, parts_of(stack.items[scene]))
    return any(box is None or box_polygon(box).intersects(shape) for box in boxes)
