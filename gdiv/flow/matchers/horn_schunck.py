"""Multi-level Horn-Schunck, using `gdiv.flow.horn_schunck`."""

import numpy as np

from gdiv.flow.horn_schunck.settings import DEFAULT, Settings
from gdiv.flow.horn_schunck.solver import solve_horn_schunck, solve_in_blocks
from gdiv.images.arrays import Component, Image, Mask

#: Maximum number of pixels solved at once, in about 0.8 GB of memory; larger images need blocks.
MAX_WHOLE = 1536**2
#: Blocks solved in parallel.
WORKERS = 2


class HornSchunck:
    """Global smoothness and constant local contrast (Horn and Schunck 1981)."""

    name = "horn-schunck"
    label = "Horn-Schunck"
    colour = "#0072B2"
    cost = 5.0
    needs = ()

    def match(
        self,
        reference: Image,
        secondary: Image,
        *,
        settings: Settings | None = None,
        regions: Mask | None = None,
    ) -> tuple[Component, Component]:
        """Solve inside and outside `regions` independently, so that ice and ground do not mix."""
        settings = settings or DEFAULT

        def solve(mask: Mask | None) -> tuple[Component, Component]:
            # Other features are scaled by the whole image.
            if reference.size <= MAX_WHOLE or settings.feature != "contrast":
                return solve_horn_schunck(reference, secondary, settings, mask)
            return solve_in_blocks(reference, secondary, settings, mask, workers=WORKERS)

        inside = None if regions is None else regions > 0
        if inside is None or inside.all() or not inside.any():
            return solve(None)
        inner = solve(inside)
        outer = solve(~inside)
        return np.where(inside, inner[0], outer[0]), np.where(inside, inner[1], outer[1])


MATCHER = HornSchunck()
