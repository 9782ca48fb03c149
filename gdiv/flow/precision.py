"""Give solvers numbers that single precision can hold, whatever the caller's scale or settings."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Lock
from typing import Any

import numpy as np

from gdiv.pixels.arrays import Image, as_image

#: Range of contrast whose squares and products stay well within float32.
MIN_CONTRAST, MAX_CONTRAST = 1e-10, 1e10
#: Maximum ratio of brightness to contrast; float32 has seven digits.
MAX_RATIO = 1e5
#: Number of pixels from which the contrast is estimated.
SAMPLE = 10_000
#: PyTorch's default type as each running match found it. The default is shared by all threads.
_defaults: list[Any] = []
_lock = Lock()


def matchable_image(values: Any) -> Image:
    """Convert values to an image, and rescale it only if its scale is beyond that of any sensor."""
    image = as_image(values)
    sample = image.flat[:: image.size // SAMPLE + 1].astype(float)
    if not np.isfinite(sample).any():
        return image
    dark, bright = np.percentile(sample[np.isfinite(sample)], (1, 99))
    contrast = bright - dark
    is_usual = MIN_CONTRAST < contrast < MAX_CONTRAST and abs(dark) < MAX_RATIO * contrast
    return image if is_usual or not contrast else as_image((image - dark) / contrast)


@contextmanager
def torch_in_float32() -> Iterator[None]:
    """Make float32 the default type of PyTorch, if it is loaded, until the last thread leaves."""
    if sys.modules.get("torch") is None:
        yield
        return
    import torch  # waits if another thread is still importing it

    with _lock:
        _defaults.append(torch.get_default_dtype())
        torch.set_default_dtype(torch.float32)
    try:
        yield
    finally:
        with _lock:
            torch.set_default_dtype(_defaults.pop())
