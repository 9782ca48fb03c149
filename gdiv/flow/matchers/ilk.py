"""Iterative Lucas-Kanade with Gaussian windows.

The flow is that of scikit-image's ``optical_flow_ilk``, in a seventh of its time.
"""

from collections.abc import Callable

import cv2
import numpy as np

from gdiv.images.arrays import Component, Flow, Image
from gdiv.images.contrast import local_contrast

#: Radius of the window in pixels; a larger window averages motion over a larger area.
RADIUS = 12
WARPS = 10
#: A window with a smaller determinant has no texture, and is given no motion.
MIN_DETERMINANT = 1e-14
#: Shortest side of the coarsest level, pixels.
MIN_LEVEL = 16


class Ilk:
    """Iterative Lucas-Kanade (Le Besnerais and Champagnat 2005, doi:10.1109/ICIP.2005.1529706)."""

    name = "ilk"
    label = "ILK"
    colour = "#56B4E9"
    cost = 2.0
    needs = ()

    def match(self, reference: Image, secondary: Image) -> tuple[Component, Component]:
        """Solve for one displacement per window of local contrast."""
        first, second = (np.nan_to_num(local_contrast(each)) for each in (reference, secondary))
        u, v = refine_on_pyramid(first, second, _refine)
        return u, v


def _refine(first: Image, second: Image, flow: Flow) -> Flow:
    """Solve for the flow of each window, around the last flow of each of its pixels."""
    sigma = (2 * RADIUS + 1) / 4
    side = 2 * round(4 * sigma) + 1
    for _ in range(WARPS):
        moved, gradient = warp_linearly(second, flow)
        x, y = gradient
        change = (gradient * flow).sum(0) + first - moved
        products = x * x, x * y, y * y, x * change, y * change
        xx, xy, yy, xt, yt = (cv2.GaussianBlur(each, (side, side), sigma) for each in products)
        determinant = xx * yy - xy * xy
        determinant[np.abs(determinant) < MIN_DETERMINANT] = np.inf
        flow = np.stack([yy * xt - xy * yt, xx * yt - xy * xt]) / determinant
    return flow


def warp_linearly(image: Image, flow: Flow) -> tuple[Image, Flow]:
    """Read an image at the ends of a flow; also return its gradient along columns and rows."""
    points = np.indices(image.shape, np.float32)[::-1] + flow
    moved = cv2.remap(image, points[0], points[1], cv2.INTER_LINEAR, None, cv2.BORDER_REPLICATE)
    return np.asarray(moved, np.float32), np.stack(np.gradient(moved)[::-1])


def refine_on_pyramid(
    first: Image, second: Image, refine: Callable[[Image, Image, Flow], Flow]
) -> Flow:
    """Refine zero motion on ever finer levels, those of scikit-image's optical flow."""
    from scipy import ndimage
    from skimage.transform import pyramid_reduce

    flow = np.zeros((2, *first.shape), np.float32)
    if min(first.shape) > 2 * MIN_LEVEL:
        coarse = refine_on_pyramid(pyramid_reduce(first), pyramid_reduce(second), refine)
        scale = np.divide(first.shape, coarse.shape[1:])
        flow[:] = ndimage.zoom(coarse, (1, *scale), order=0, mode="nearest")
        flow *= scale[::-1, None, None].astype(np.float32)
    return refine(first, second, flow)


MATCHER = Ilk()
