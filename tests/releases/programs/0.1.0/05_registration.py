"""Reference, gdiv.imagery.coregistration: the shift of stable ground."""

import numpy as np
from gdiv.imagery.coregistration import image_shift
from scipy import ndimage

rng = np.random.default_rng(0)
texture = ndimage.gaussian_filter(rng.normal(size=(160, 162)), 1.5).astype(np.float32)
reference, secondary = texture[:, 2:].copy(), texture[:, :-2].copy()  # moved by 2 px along columns
shift = image_shift(reference, secondary, np.ones(reference.shape, bool))
assert abs(shift["shift_x"] - 2) < 0.1 and abs(shift["shift_y"]) < 0.1
