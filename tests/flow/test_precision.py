"""The displacement does not depend on the type or scale of the numbers, or on PyTorch's default."""

import numpy as np
import pytest
import torch
from small_networks import make_network

import gdiv
from gdiv.flow.inverse_search import search_patches
from gdiv.flow.matching import rate_match
from gdiv.flow.precision import matchable_image
from gdiv.pixels.textures import fractal_texture

TEXTURE = fractal_texture(128, 1.3, seed=0).astype(float)
IMAGES = TEXTURE[10:74, 10:74], TEXTURE[9:73, 8:72]
FORMS = {
    "huge": lambda image: image * 1e200,
    "tiny": lambda image: (image * 1e-30).astype(np.float32),
    "bright": lambda image: image + 1e9,
    "big-endian": lambda image: image.astype(">f4"),
    "tensor with a gradient": lambda image: torch.tensor(image, requires_grad=True),
    "bfloat16": lambda image: torch.tensor(image).bfloat16(),
}


@pytest.mark.parametrize("form", FORMS)
def test_any_type_and_scale_gives_the_displacement(form):
    match = rate_match(*map(FORMS[form], IMAGES), search_patches)
    assert np.nanmedian([match.u, match.v], axis=(1, 2)) == pytest.approx([2, 1], abs=0.05)


def test_usual_scales_are_not_changed():
    for image in (TEXTURE * 1e-6, TEXTURE + 60000, np.ones((20, 20))):
        assert np.array_equal(matchable_image(image), image)


@pytest.mark.parametrize("default", [torch.float64, torch.float16])
def test_a_network_is_loaded_and_run_with_any_default_type_and_leaves_it(default, tmp_path):
    gdiv.save_weights(make_network(), tmp_path / "weights")
    expected = gdiv.predict_flow(make_network(), *IMAGES)
    torch.set_default_dtype(default)
    try:
        flow = gdiv.predict_flow(gdiv.load_weights(tmp_path / "weights")[0], *IMAGES)
        assert torch.get_default_dtype() == default
    finally:
        torch.set_default_dtype(torch.float32)
    assert flow.any() and np.array_equal(flow, expected)
