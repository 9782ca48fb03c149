"""Dense inverse search of OpenCV (Kroeger et al. 2016), on local contrast.

https://doi.org/10.1007/978-3-319-46493-0_29
"""

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.images.arrays import Component, Image

#: Grey levels per local standard deviation, so that plus and minus three span eight bits.
LEVELS_PER_SPREAD = 42
#: Grey level of the local mean, and of pixels without data.
MIDDLE_LEVEL = 128


def to_bytes(contrast: Image) -> npt.NDArray[np.uint8]:
    """Convert local contrast to the 8-bit images that OpenCV's optical flow expects."""
    levels = np.nan_to_num(contrast) * LEVELS_PER_SPREAD + MIDDLE_LEVEL
    return np.clip(levels, 0, 255).astype(np.uint8)


def search_patches(
    first: Image,
    second: Image,
    start: tuple[Component, Component] | None = None,
    patch: tuple[int, int] = (8, 3),
) -> tuple[Component, Component]:
    """Match patches of local contrast by gradient descent on a pyramid; ``u, v`` in pixels.

    `patch` is their side and spacing in pixels, by default OpenCV's. Smaller patches follow
    narrower ice and are noisier.
    """
    search = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    search.setFinestScale(0)
    search.setPatchSize(patch[0])
    search.setPatchStride(patch[1])
    images = (to_bytes(first), to_bytes(second))
    # OpenCV's stubs forbid None, with which the binding allocates the flow itself.
    initial_flow = None if start is None else np.stack(start, axis=-1).astype(np.float32)
    flow = np.asarray(search.calc(*images, initial_flow), np.float32)  # type: ignore[arg-type]
    return np.ascontiguousarray(flow[..., 0]), np.ascontiguousarray(flow[..., 1])
