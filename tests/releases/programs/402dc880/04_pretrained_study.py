"""docs/rerun.md: a study from the pretrained network has a page, and is copied and cleaned."""

import contextlib
import json
import os
import shutil
import tempfile
from pathlib import Path

import _archive
import numpy as np
from _archive import NAME, Archive, write_archive
from _command import command
from _synthetic import CRS, centre, write_scenes

import gdiv

_archive.CLASS = 5  # bare ground
RUN = f"run {NAME} --years 2019 2021 --profile smoke"
TRAINING = "-p pretrained=true -p all_years=true -p network=narrow -p steps=4 -p joint_steps=4"

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_archive(*write_scenes("scenes", 96, half_width=24, standing=0.2))
    x, y = centre(96).values()
    Path("study").mkdir()
    Path("study/stakes.csv").write_text(
        f"name,start,end,x,y,dx,dy,crs\nA,2019-08-12,2020-08-12,{x},{y},32,-24,{CRS}\n"
    )
    with Archive() as archive:
        archive.write_catalog()
        os.environ["GDIV_CATALOG"] = str(Path("archive.yaml").resolve())
        text = command(f"{RUN} --workspace study {TRAINING} --only 01,02,03,04,05,06,11")
    assert "index.html" in text and "Quote the stack" in Path("study/index.html").read_text("utf-8")

    # Four steps from random weights would find no motion.
    claims = {
        key: claim["value"]
        for key, claim in json.loads(Path("study/claims.json").read_text("utf-8")).items()
    }
    assert (
        abs(claims["controls.joint-raft.share"] - 1) < 0.2 and claims["means.stack.at_stakes"] < 3
    ), claims
    shutil.copytree("study", "copy", copy_function=shutil.copy)  # with new times
    command(f"{RUN} --workspace copy --only 07")
    assert Path("copy/products/v.tif").exists()
    study = gdiv.open_study(NAME, "smoke", "", "copy")
    scores = study.tabulate_claims("means").data.iloc[:, 0].astype(float)
    assert scores["means.joint-raft.at_stakes"] < 5 and np.isclose(
        scores["means.zero.at_stakes"], 40, atol=1
    ), scores
    years = study.open("paper-labels").secondary_date.dt.year
    assert set(years.values.tolist()) == {2020, 2021}, "the paper's network learns from all years"

    command("clean copy")
    assert [path.name for path in Path("copy").rglob("*")] == ["stakes.csv"], list(
        Path("copy").rglob("*")
    )
    print(scores["means.joint-raft.at_stakes"], claims["means.stack.at_stakes"])
