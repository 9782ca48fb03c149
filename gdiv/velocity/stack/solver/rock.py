"""Find the rock that shrinking ice has left along the inside of its outline.

Rock is redder than bare ice. So is debris, but its texture moves with the ice beside it.
"""

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.inputs.cells import CELL, WINDOW
from gdiv.velocity.stack.inputs.pairs import at_most
from gdiv.velocity.stack.inputs.scenes import Scenes
from gdiv.velocity.stack.solver.fitting import MIXED, Stack
from gdiv.velocity.stack.solver.margins import PAIRS, STRETCH
from gdiv.velocity.stack.solver.support import Support

#: Position across the ice, from 0 in its middle to 1, from which there may be rock.
OUTER = 0.6
#: Colour of rock above that of the inner ice. Bare ice reflects 0.7 as much near infrared as blue,
#: and rock about as much.
REDDER = 0.25
#: Snow cover from which the colour says nothing; snow is redder than bare ice too.
SNOWY = 0.25
#: Part of a cell that must be of that colour, so that the ice beside it has no say.
PURE = 0.9
#: Standard score from which texture moves.
MOVES = 2.0


def find_rock(stack: Stack, placed: Scenes, velocity: Image, support: Support) -> Mask:
    """Find the red margins that do not move, beside ice whose `velocity` has `support`."""
    cells, red = stack.cells, _red_margins(stack)
    pure = cells.average(red) > PURE
    if not pure.any():
        return np.zeros_like(red)
    pairs = at_most([pair for pair in stack.main if not pair.held_out], PAIRS)
    own = cells.smooth(Support(stack, placed, pairs, velocity, pure).score(pairs), WINDOW, pure)
    judged = cells.smooth(pure, WINDOW) > 0.01
    still = judged & (own < MOVES) & (cells.smooth(support.fitted, STRETCH) > own.clip(0) + MOVES)
    # Sheared debris loses its texture too, but the solver has found it faster.
    still &= np.hypot(*velocity.T) * stack.interval < MIXED
    # A strip that is narrower than a cell cannot have shown that it is still.
    return ndimage.binary_opening(red & (cells.to_pixels(still) > 0.5), np.ones((CELL, CELL)))


def _red_margins(stack: Stack) -> Mask:
    cells, scenes, across = stack.cells, stack.scenes, stack.valley.across
    if scenes.colour is None:
        return np.zeros_like(scenes.ice)
    inner = cells.smooth(cells.average(scenes.colour), STRETCH, cells.average(across < OUTER))
    red = scenes.colour > cells.to_pixels(inner) + REDDER
    return _reaching_outline(red & (across > OUTER), scenes.ice) & (scenes.snow < SNOWY)


def _reaching_outline(red: Mask, ice: Mask) -> Mask:
    """Keep the pixels whose shortest way out of the ice is red; a moraine has ice beyond it."""
    depth, exits = ndimage.distance_transform_edt(ice, return_indices=True)
    ways = np.linspace(np.nonzero(red), exits[:, red], int(depth[red].max(initial=0)) + 2)
    rows, columns = ways.round().astype(int).swapaxes(0, 1)
    kept = np.zeros_like(red)
    kept[red] = (red | ~ice)[rows, columns].all(0)
    return kept
