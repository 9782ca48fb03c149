"""docs/howto/train_raft.md, notebooks 02 and 03: a cube from stackstac, and labels that record
their settings.
"""

import contextlib
import json
import tempfile
from pathlib import Path

import numpy as np
from _study import open_study, save_labels, with_catalog, write_catalog
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", standing=0.2)
    write_catalog()
    with with_catalog():
        cube = save_labels(filter="none", labels="robust")
        study = open_study()
        usual = gdiv.load_cube(study.open("items"), study.open("scenes"), study.source, study.grid)
        assert cube.reflectance.chunks and cube.reflectance.equals(usual.reflectance)

        point = study.open("paper-labels").isel(pair=0).sel(centre(), method="nearest").load()
        assert np.allclose([point.u, point.v], [3.2, 2.4], atol=0.5), (
            point.u.item(),
            point.v.item(),
        )  # pixels
        assert (
            json.loads(Path("study/data/paper-labels-settings.json").read_text("utf-8"))["filter"]
            == "none"
        )

        later = study.with_settings("paper-labels", steps="200", network="").profile
        assert (later.chain.labels, later.train_steps, later.chain.network) == (
            "robust",
            200,
            "narrow",
        )
        assert study.profile.chain.labels == "paper"

        study.with_settings("scenes", registration="true").save("pairs", study.open("pairs"))
        try:
            study.with_settings("paper-labels")
        except Exception as error:
            assert "03" in str(error), "it names the notebook to repeat"
        else:
            raise AssertionError("labels of other pairs were accepted")
    print(point.u.item(), point.v.item())
