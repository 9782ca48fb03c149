"""The rules of the stack, each with a switch, and what a pair knows beforehand.

`python bench/ablation.py` switches them off in turn, and prints the gain of each, beside
the scatter between seeds and crops. A rule's thresholds stand in the module that is named here.
"""

from dataclasses import dataclass
from typing import NamedTuple


class KnownShift(NamedTuple):
    """Shift of the second scene of a pair against the first, in metres of the map."""

    right: float
    down: float
    error: float


@dataclass(frozen=True)
class Settings:
    """Switches of the solver; only the first three are options of `gdiv.velocity_from_stack`."""

    #: Model the layer that stays in place (`solver/stationary_layer.py`).
    stationary: bool = True
    #: Expect a profile across the ice and little divergence (`solver/physics/prior.py`).
    physics: bool = True
    #: Let the speed vary in time (`solver/speed_in_time.py`).
    unsteady: bool = True
    #: Mask the edges of shadows, snow, cloud and fronts (`inputs/edges.py`).
    edges: bool = True
    #: Join the seasons by their clear scenes (`inputs/bare_ice.py`).
    clear_scenes: bool = True
    #: Prefer pairs of one orbit (`inputs/pairs.py`).
    one_orbit: bool = True
    #: Test short pairs against the same days of other years (`solver/search/short_pairs.py`).
    season_control: bool = True
    #: Flag slow motion that rests on edges (`errors/slow_edges.py`).
    slow_edges: bool = True
    #: Flag small patches of motion within still ice (`errors/islands.py`).
    islands: bool = True
    #: Solve moving ice beside the outline too (`solver/search/neighbours.py`).
    neighbours: bool = True
    #: Ignore motion across a wall, which a retreating edge imitates (`solver/model.py`).
    rims: bool = True
    #: Let pairs within a season take over where the texture does not last (`solver/fitting.py`).
    short_pairs: bool = True
    #: Enlarge the pixels if the ice moves beyond every search (`solver/search/reach.py`).
    enlarged_pixels: bool = True
    #: Keep the first solution where the second search is no better (`solver/model.py`).
    warm_start: bool = True
    #: Undo the slowing that the prior causes on faint ice (`solver/physics/prior.py`).
    restored_speed: bool = True
    #: Give each viewing geometry a map instead of one shift (`solver/registration.py`).
    view_maps: bool = True
    #: Without stable ground, let the walls limit the drift of the scenes (`solver/drift.py`).
    wall_drift: bool = True
    #: Flag motion against the main flow, as on a wasting snout (`errors/counterflow.py`).
    counterflow: bool = True
    #: Withhold the vectors on water (`inputs/lost_ice.py`).
    lakes: bool = True
    #: Search each period for a surge (`change/events.py`).
    events: bool = True
    #: Masks part the ice from the ground. Else any place without motion may be rock, and counts
    #: fully (`solver/model.py`).
    has_masks: bool = True
    #: Registration of a pair whose block has too little ground of its own (`solver/model.py`).
    known_shift: KnownShift | None = None
    #: Each block hands out its registered scenes, from which RAFT learns.
    keeps_scenes: bool = False
    #: Seed of the direction of each pair. Results differ by chance alone.
    seed: int = 0
