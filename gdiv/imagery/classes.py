"""Classify the pixels of the mask delivered with a scene: clear, snow, water."""

from typing import Any

import numpy as np
import numpy.typing as npt

__all__ = ["MASK_VOID", "SCL_SHADE", "UDM2_CLEAR", "UDM2_SNOW", "classify"]

#: Classes of Sentinel-2's scene classification (SCL) that show the ground: shadowed terrain (2),
#: vegetation, bare ground, water and unclassified (4 to 7), snow and ice (11). No data, saturated,
#: cloud shadow, cloud and cirrus do not.
SCL_CLEAR = (2, 4, 5, 6, 7, 11)
SCL_SNOW = 11
SCL_SHADE = 2
SCL_WATER = 6
#: Bits of hidden ground, of snow and of water. In Landsat's qa_pixel, fill, dilated cloud, cirrus,
#: cloud and cloud shadow hide the ground; in the Fmask of HLS, cloud, adjacent to cloud, and cloud
#: shadow. The user guide of HLS 2.0 lists the bits.
BITS = {"qa_pixel": (0b11111, 1 << 5, 1 << 7), "fmask": (0b1110, 1 << 4, 1 << 5)}
#: Values for no data in masks, by kind.
MASK_VOID = {"scl": 0, "qa_pixel": 1, "fmask": 255, "udm2": 0}
#: Bands of Planet's udm2 that show the ground: clear, and snow, which does not count as clear
#: there. The number of the band is the class of a pixel.
UDM2_CLEAR = 1
UDM2_SNOW = 2


def classify(mask: npt.NDArray[Any], kind: str) -> tuple[npt.NDArray[np.bool_], ...]:
    """Classify the pixels of a mask band.

    Parameters
    ----------
    mask : ndarray
        Values of the mask band.
    kind : {"scl", "qa_pixel", "fmask", "udm2"}
        Sentinel-2's scene classification, the quality bits of Landsat or of HLS, or Planet's mask.

    Returns
    -------
    clear, snow, water : ndarray of bool
        Masks of the shape of `mask`: pixels that show the ground, that are snow or ice, and that
        are water.
    """
    if kind == "scl":
        return np.isin(mask, SCL_CLEAR), mask == SCL_SNOW, mask == SCL_WATER
    if kind == "udm2":
        return mask > 0, mask == UDM2_SNOW, np.zeros(mask.shape, bool)
    hidden, snow, water = BITS[kind]
    return (mask & hidden) == 0, (mask & snow) != 0, (mask & water) != 0
