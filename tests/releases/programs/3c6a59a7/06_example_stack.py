"""Notebook 10: the drawn example, which reads no file, solved as a stack and from composites."""

import numpy as np

import gdiv
from gdiv.study.published import example_stack

TRUE = 28.5  # median speed of its ice, m/yr

cube = example_stack()
assert cube.reflectance.dims == ("scene", "y", "x") and len(np.unique(cube.time.dt.year)) == 4
assert cube.glacier.any() and cube.stable.any() and cube.attrs["synthetic"]

for solve in (gdiv.velocity_from_stack, gdiv.velocity_from_composites):
    velocity = solve(cube)
    ice = velocity[["v", "vx", "vy"]].where(cube.glacier).median()
    assert abs(ice.v / TRUE - 1) < 0.2 and ice.vx > -2 * ice.vy > 0, (
        ice
    )  # it flows east, and a little south
    assert (
        velocity.attrs["synthetic"]
        and velocity.sizes["time"] == 3
        and not velocity.attrs["verdict"]
    )
    print(ice.v.item())
