"""Notebooks 01 to 04 in miniature: the real bookkeeping, with results that state their inputs."""

import json
from pathlib import Path
from unittest import mock

import numpy as np
import pandas as pd
import rasterio
import shapely
import xarray as xr
import yaml
from rasters import write_geotiff

import gdiv
from gdiv.base.installation import environment
from gdiv.base.safe_writing import write_json
from gdiv.scenes.folder import Folder
from gdiv.scenes.folder_items import describe_scenes, write_items
from gdiv.study import story
from gdiv.study.runner import run
from gdiv.study.stored.results import find_result
from gdiv.study.stored.workspace import JOURNAL, read_journal

TRANSFORM = rasterio.transform.from_origin(340000, 5090000, 10, 10)
GLACIER = {
    "label": "Tiny",
    "country": "",
    "epsg": 32632,
    "bbox": [6.93611, 45.93657, 6.94801, 45.94487],
    "outline": "ice.geojson",
    "speed": [0, 80],
    "season": {"start": "07-01", "end": "09-30"},
    "pairing": {"rule": "annual"},
    "years": {"train": [2020, 2021], "validation": [2020, 2021]},
}
#: The inputs that can change; no result uses the last.
INPUTS = ("pixels", "outline", "dem", "max_pairs", "train_steps", "country")
#: The results in their order, and those that each is made of.
MADE_OF = {
    "items": (),
    "scenes": ("items",),
    "cube": ("items", "scenes"),
    "pairs": ("cube",),
    "joint-labels": ("cube",),
    "paper-labels": ("pairs",),
    "history": ("paper-labels",),
}
NUMBERS = ("01", "02", "03", "04")


def read_text_of(study, name):
    """The inputs that a stored result states."""
    value = study.open(name)
    return value[0]["text"] if name == "items" else str(np.ravel(value.text)[0])


def _read_own_input(study, name):
    if name == "items":
        return _read_pixel(_search(study))
    if name == "cube":
        return _read_pixel(study.open("items"))
    if name == "scenes":
        return round(study.outline().area.sum())
    if name == "joint-labels":
        return np.nanmax(study.elevation_on(study.grid))
    return {"pairs": study.profile.max_pairs, "history": study.profile.train_steps}.get(name)


def _search(study):
    return gdiv.find_items(study.scene_source(), study.glacier, study.seasons)


def _read_pixel(items):
    with rasterio.open(items[0]["assets"]["image"]["href"]) as file:
        return file.read(1)[0, 0]


def _make(study, name):
    parents = " ".join(read_text_of(study, each) for each in MADE_OF[name])
    text, result = f"{name}({_read_own_input(study, name)} {parents})", find_result(name)
    if result.kind == "items":
        return [item | {"text": text} for item in _search(study)]
    if result.kind == "table":
        return pd.DataFrame([dict.fromkeys(result.content, 0) | {"text": text}])
    layers = dict.fromkeys(result.content, (("y", "x"), np.ones((2, 2))))
    return xr.Dataset(layers, {"y": [15.0, 5.0], "x": [5.0, 15.0]}, {"text": text})


class TinyStudy:
    """A project with scenes, an outline, a catalog and the folder of a run."""

    def __init__(self, root, **values):
        self.root, self.workspace = Path(root), "run"
        self.values = dict.fromkeys(INPUTS, 1) | values
        for folder in (self.root / "scenes", self.folder):
            folder.mkdir(parents=True)
        self._write_image(self.root / "scenes" / "20210801.tif", 0)
        for name in INPUTS:
            self.change(name, self.values[name])
        folder = self.root / "scenes"
        write_items(folder, describe_scenes(Folder(folder)))

    @property
    def folder(self):
        return self.root / self.workspace

    @property
    def common(self):
        paths = {"source": str(self.root / "scenes" / "items.json"), "workspace": str(self.folder)}
        return {"glacier": "tiny", "profile": "tiny", **paths}

    def catalog(self):
        return environment(GDIV_CATALOG=str(self.root / "catalog.yaml"))

    def _write_image(self, path, value):
        write_geotiff(path, np.full((96, 96), 2000 + value, np.uint16), 32632, TRANSFORM)

    def change(self, name, value):
        self.values[name] = value
        if name == "pixels":
            self._write_image(self.root / "scenes" / "20200801.tif", value)
        elif name == "dem":
            self._write_image(self.folder / "dem.tif", value)
        elif name == "outline":
            ice = shapely.box(6.939, 45.939, 6.942 + value / 1000, 45.943)
            (self.root / "ice.geojson").write_text(shapely.to_geojson(ice))
        else:
            profile = {"label": "tiny", "usable_scenes": [1]}
            profile |= {key: self.values[key] for key in ("max_pairs", "train_steps")}
            glacier = GLACIER | {"country": str(self.values["country"])}
            entries = {"glaciers": {"tiny": glacier}, "profiles": {"tiny": profile}}
            (self.root / "catalog.yaml").write_text(yaml.safe_dump(entries))

    def begin(self, number, **parameters):
        with self.catalog():
            return story.begin_notebook(number, self.common | parameters)

    def by_hand(self, number, **parameters):
        with self.catalog(), mock.patch("gdiv.study.study.Study._find_unread", return_value=[]):
            study = self.begin(number, **parameters)
            study = study.with_settings(steps=parameters.get("steps", ""))
            for name in MADE_OF:
                if find_result(name).maker == number:
                    study.save(name, _make(study, name))
            if number == "02":
                study.record("pairs.train", study.profile.max_pairs)

    def run(self, only="", **parameters):
        """Call `gdiv.run_study` without kernels, and return the numbers that it has executed."""
        executed, every = [], run.notebooks

        def execute(path, folder, given):
            executed.append(path.name[:2])
            (journal := self.root / "journal").write_text("")
            with environment(**{JOURNAL: str(journal)}):
                self.by_hand(path.name[:2], **given | self.common)
            write_json(folder / "notebooks" / path.name, json.loads(path.read_bytes()))
            return 1.0, read_journal(journal, "read"), read_journal(journal, "wrote")

        with (
            self.catalog(),
            mock.patch.object(run, "notebooks", lambda only="": every(only or ",".join(NUMBERS))),
            mock.patch("gdiv.study.runner.notebook.run_notebook", execute),
            mock.patch("gdiv.study.runner.notebook.prepare_for_jupyter"),
        ):
            gdiv.run_study(**self.common, only=only, parameters=parameters, serial=True)
        return executed
