"""Pictures keep their pixels and their size in print."""

import io

import numpy as np
import pytest
from PIL import Image

from gdiv.figures.report.png import encode_png


def test_another_library_reads_the_pixels_and_the_resolution():
    pixels = np.random.default_rng(0).integers(0, 256, (5, 7, 4), np.uint8)
    with Image.open(io.BytesIO(encode_png(pixels, 180))) as picture:
        assert np.array_equal(picture, pixels)
        assert picture.info["dpi"] == pytest.approx((180, 180), abs=0.02)
