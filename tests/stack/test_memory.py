"""The scenes of a solved block do not stay in memory."""

import gc
import weakref

import pytest
from two_layers import make_cube

import gdiv
from gdiv.stack.blocks import Part


@pytest.mark.slow
def test_no_cycle_holds_the_scenes_of_a_block(monkeypatch, request):
    load, loaded = Part.load, []

    def watched(part):
        result = load(part)
        loaded.append(weakref.ref(result[0]))
        return result

    monkeypatch.setattr(Part, "load", watched)
    request.addfinalizer(gc.enable)
    gc.disable()
    cube = make_cube()
    bands = cube.reflectance.expand_dims(band=["nir", "blue"]).chunk()
    gdiv.velocity_from_stack(cube.assign(reflectance=bands))
    assert loaded and loaded[0]() is None
