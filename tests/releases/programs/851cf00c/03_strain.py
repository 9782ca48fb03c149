"""docs/howto/strain_and_flux.md: strain rates of ice that stretches by 0.02 a year."""

import contextlib
import tempfile

import numpy as np
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", 160, half_width=44, stretch=0.02, standing=0.2)
    velocity = gdiv.velocity_from_stack(gdiv.open_stack("scenes", outline="glacier.gpkg"))
    strain = velocity.gdiv.strain_rates(scale=300)
    strain.longitudinal.rio.to_raster("longitudinal.tif")

x, y = centre(160).values()
point, left, right = (
    strain.sel(x=x + 0.6 * step, y=y + 0.8 * step, method="nearest") for step in (0, 300, -300)
)
true = {
    "longitudinal": 0.02,
    "transverse": 0,
    "divergence": 0.02,
    "e_1": 0.02,
    "e_xx": 0.0128,
    "e_yy": 0.0072,
    "e_xy": -0.0096,
}
found = [point[name].item() for name in true]
assert np.allclose(found, list(true.values()), atol=0.006), found  # 1/yr
assert (
    all(point[f"{name}_error"] > 0 for name in true)
    and strain.attrs["scale"] == 300
    and strain.rio.crs.to_epsg() == 32632
)
assert left.shear < -0.02 and right.shear > 0.02, (left.shear.item(), right.shear.item())
print(np.round(found, 4), left.shear.item())
