"""Find texture that is drawn out along the flow, such as medial moraines and foliation.

Stripes look the same whether they move or not. The fit gives part of them to the stationary layer,
and then gains by pushing the layers apart: ice of half a pixel per year can read twice too fast.
"""

import numpy as np

from gdiv.images.arrays import Image
from gdiv.velocity.stack.inputs.cells import PATCH, Cells

#: Scenes that suffice to show the grain of the texture.
SCENES = 12
#: Part of the squared slope across the flow that striped ice lacks along it.
STRIPED = 0.25


def find_stripes(images: Image, cells: Cells, velocity: Image) -> Image:
    """Weigh each cell of the ice from 0 to 1 by its stripes."""
    products = np.zeros((3, *images.shape[1:]), np.float32)
    for image in images[:: max(len(images) // SCENES, 1)]:
        down, right = np.gradient(image)
        products += [right * right, right * down, down * down]
    xx, xy, yy = (cells.smooth(cells.average(each), PATCH) for each in products)
    x, y = cells.smooth(velocity, PATCH).T
    along = x * x * xx + 2 * x * y * xy + y * y * yy
    across = y * y * xx - 2 * x * y * xy + x * x * yy
    return ((across - along) / (STRIPED * across + 1e-12)).clip(0, 1) ** 2 * cells.ice
