"""Tell a glacier that is still from scenes that cannot show its motion.

Both have a pattern that lasts in place. Its stillness is evidence only if the scenes would have
shown a moving layer beside it: they are many, span years, and show bare ice beside stable ground.
"""

import numpy as np

from gdiv.images.arrays import Mask
from gdiv.velocity.flags import HALF
from gdiv.velocity.stack.inputs.bare_ice import is_snowy
from gdiv.velocity.stack.inputs.pairs import is_crowded
from gdiv.velocity.stack.inputs.scenes import Brightness
from gdiv.velocity.stack.inputs.seasons import ENOUGH_SEASONS
from gdiv.velocity.stack.solver.model import Solution


def is_measured_still(given: Brightness, state: Solution, stationary: Mask) -> bool:
    """Check that most of the ice is `stationary`, in scenes that would show its motion."""
    stack = state.stack
    has_scenes = is_crowded(given.seasons) and np.unique(given.seasons).size >= ENOUGH_SEASONS
    is_registered = state.at_rest.any() and stack.separable
    if not (has_scenes and is_registered and stationary[stack.cells.ice].mean() > HALF):
        return False
    return not is_snowy(given.images, given.ice, stack.scenes.stable)
