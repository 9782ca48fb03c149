"""The options of a stack, and what its caller knows beforehand."""

from dataclasses import dataclass
from typing import NamedTuple


class KnownShift(NamedTuple):
    """Shift of the second scene of a pair against the first, in metres of the map."""

    right: float
    down: float
    error: float


@dataclass(frozen=True)
class Settings:
    """The first three are the options of `gdiv.velocity_from_stack`."""

    #: Model the layer that stays in place (`two_layers.py`).
    stationary: bool = True
    #: Expect a profile across the ice and little divergence (`prior.py`).
    physics: bool = True
    #: Let the speed vary in time (`speed_in_time.py`).
    unsteady: bool = True
    #: Masks part the ice from the ground. Else any place without motion may be rock, and counts
    #: fully.
    has_masks: bool = True
    #: Registration of a pair whose block has too little ground of its own.
    known_shift: KnownShift | None = None
    #: Each block hands out its registered scenes, from which RAFT learns.
    keeps_scenes: bool = False

    def list_terms(self) -> str:
        """Name the terms of the model that are switched on, for the attributes of a result."""
        optional = ("stationary", "physics", "unsteady")
        return " ".join(["smooth", *(name for name in optional if getattr(self, name))])
