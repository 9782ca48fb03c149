"""docs/howto/glacier_by_name.md: the command and its functions, against an archive on 127.0.0.1."""

import contextlib
import os
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import xarray as xr
from _archive import IDENTIFIER, Archive, write_archive
from _command import command
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_archive(*write_scenes("scenes"))
    with Archive() as archive:
        archive.write_catalog()
        os.environ["GDIV_CATALOG"] = "archive.yaml"
        found = gdiv.find_glacier("straight")
        assert found.identifier == gdiv.find_glacier(found.centre).identifier == IDENTIFIER
        assert len(found.outline) == 1 and found.neighbours.empty

        command("glacier Straight --years 2019 2021")
        out = Path("straight-glacier")
        assert (out / "report.html").exists() and (
            pd.read_csv(out / "scenes_used.csv").verdict == "use"
        ).sum() == 9
        assert archive.files_read()
        for velocity in (
            xr.open_zarr(out / "velocity.zarr").load(),
            gdiv.velocity_of_glacier(IDENTIFIER, years=(2019, 2021)),
        ):
            point = velocity.sel(centre(), method="nearest")
            assert (
                np.allclose([point.vx, point.vy], [32, -24], atol=3)
                and velocity.attrs["rgi_id"] == IDENTIFIER
            )
        assert not archive.files_read(), "the scenes come from the cache"

        cube = gdiv.open_glacier("glacier.gpkg", (2020, 2021), season=("08-01", "09-30"))
        assert (
            cube.reflectance.dims == ("scene", "band", "y", "x")
            and cube.reflectance.chunks
            and cube.sizes["scene"] == 4
        )
        assert (
            abs(cube.reflectance[0].mean().compute() - 0.4) < 0.05
            and cube.glacier.any()
            and cube.stable.any()
        )
