"""docs/howto/stakes.md: a table of surveys against the years of a stack, as vectors."""

import contextlib
import tempfile
from pathlib import Path

import numpy as np
from _synthetic import write_scenes

import gdiv

TABLE = """name,start,end,x,y,end_x,end_y,crs
right,2019-08-12,2020-08-12,340640,5089360,340672,5089336,EPSG:32632
reversed,2020-08-12,2021-08-12,340640,5089360,340608,5089384,EPSG:32632
earlier,2010-08-12,2011-08-12,340640,5089360,340672,5089336,EPSG:32632
lost,2020-08-12,2021-08-12,340640,5089360,,,EPSG:32632
"""

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes")
    Path("stakes.csv").write_text(TABLE, encoding="utf-8")
    velocity = gdiv.velocity_from_stack(gdiv.open_stack("scenes", outline="glacier.gpkg"))
    table = gdiv.compare_with_stakes(gdiv.annual_velocity(velocity), "stakes.csv").set_index("name")
    statuses = {
        "right": "compared",
        "reversed": "compared",
        "earlier": "other period",
        "lost": "not measured",
    }
    assert table.status.to_dict() == statuses, table.status
    compared = table.loc[["right", "reversed"]]
    assert np.allclose(compared.measured, 40, atol=0.2) and np.allclose(
        compared.difference, 0, atol=1.5
    ), compared.difference
    assert np.allclose(compared.vector_difference, [0, 80], atol=1.5), compared.vector_difference
    assert np.allclose(compared.overlap, 1, atol=0.02)
