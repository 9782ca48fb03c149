"""`Study`: the settings, the files and the results that a notebook reads and writes.

It notes the hash of whatever it hands out, and records these hashes with whatever it saves.
"""

import json
import os
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import cached_property
from operator import attrgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import dask.config
import geopandas as gpd
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from pydantic_core import to_jsonable_python

from gdiv.archives.choose import MAX_SCENES, grid_of_items
from gdiv.archives.sources import make_links_absolute
from gdiv.archives.stac_items import dictionary, is_synthetic
from gdiv.base.conventions import MARKS
from gdiv.base.errors import StudyError
from gdiv.base.escaping import escape_figure
from gdiv.base.files import read_record
from gdiv.base.formats import STATED_CHAIN
from gdiv.base.hashes import hash_values
from gdiv.base.installation import __version__, code_hash, versions
from gdiv.base.parallel import count_cores
from gdiv.base.safe_writing import locked, write_json
from gdiv.catalog import Chain, Glacier, Pairing, Profile, Source, read_stored_chain
from gdiv.checks.map_scores import select_sites
from gdiv.geo.grid import GRID_MAPPING, ITSLIVE_MAPPING, with_crs
from gdiv.geo.rasters import DamageError
from gdiv.jobs import costs
from gdiv.jobs.output_folder import Replaced
from gdiv.pixels.arrays import ice_window
from gdiv.raft.kept_checkpoint import keep_checkpoint
from gdiv.scenes.fetch import LEAVE_OUT
from gdiv.study import parameters, results
from gdiv.study.records import UNFINISHED, Record, ResultFolder
from gdiv.study.site import Site

if TYPE_CHECKING:
    from matplotlib.figure import Figure

FIRST = "01"
#: The results that each notebook saves.
MAKERS = {
    FIRST: ("items", "outlined", "scenes", "pairing"),
    "02": ("all-scenes", "cube", "masks", "pairs", "registration"),
    "03": ("paper-labels", "paper-horn-schunck"),
    "04": ("weights", "history", "paper-predictions", "paper-raft", "paper-raft-on-ground"),
    "05": ("stack",),
    "06": ("joint-weights", "joint-history", "joint-raft", "untrained"),
    "07": ("scores", "surveys", "series"),
    "08": ("experiments",),
}
#: Folder from which the trainings and the stack resume.
CHECKPOINTS = "checkpoints"
#: Environment variable in which `gdiv run` passes a `Runner` to a notebook.
RUNNER = "GDIV_RUNNER"
#: File in which such a notebook lists all that it has read, also after its last save.
READ = f"{UNFINISHED}/read.hashes"


class Runner(NamedTuple):
    """What `gdiv run` tells a notebook; empty for one that runs by hand."""

    folder: str = ""  # of the run, which the command has locked
    execution: str = ""  # identifies this execution of the notebook
    code: str = ""  # hash of its cells, its parameters and the package; empty to reuse nothing
    place: str = ""  # of the results that the whole command replaces
    overwrite: bool = False
    #: The notebook is gdiv's own. Any other may compute with files and code that no record lists.
    is_shipped: bool = False


def read_runner(folder: Path) -> Runner:
    """Read the `Runner` of this process, if it runs the study of a folder."""
    runner = Runner(*json.loads(os.environ.get(RUNNER, "[]")))
    return runner if runner.folder == str(folder) else Runner()


def locking(folder: Path) -> AbstractContextManager[None]:
    """Lock the folder of a run, unless the command that has started this process holds it."""
    return nullcontext() if read_runner(folder).folder else locked(folder)


class Study:
    """One run of the study, from `gdiv.open_study`.

    Parameters
    ----------
    site, profile, profile_key, notebook : object
        As `gdiv.open_study` resolves them from its arguments.

    Attributes
    ----------
    folder : pathlib.Path
        Folder of the run.
    profile : gdiv.catalog.Profile
        Its settings. A notebook reads them with `setting`, so that its results follow them.
    max_scenes : int or None
        Largest number of scenes of a season, for `gdiv.judge_scenes`.
    """

    def __init__(self, site: Site, profile: Profile, profile_key: str, notebook: str = "") -> None:
        self.site = site
        self.folder = site.folder
        self.profile_key = profile_key
        self.notebook = notebook
        self.max_scenes: int | None = None
        self.profile = profile
        self._runner = read_runner(site.folder)
        replaced = Replaced(site.folder, self._runner.overwrite, self._runner.place)
        self.results = ResultFolder(replaced, self._hash_input)
        self.results.execution = self._runner.execution
        #: Hashes of the results, and of the other inputs, that have been read.
        self._opened: dict[str, Any] = {}
        self._used = {"release": __version__}

    def __repr__(self) -> str:
        return (
            f"{self.subject}, profile {self.profile_key}, source {self.site.source.label}; "
            f"gdiv {__version__}"
        )

    # What a notebook may read

    def use(self, *inputs: str) -> None:
        """Record the hashes of the given inputs when they are first used."""
        for name in inputs:
            if name not in self._used:
                self._used[name] = self._hash_input(name)
                self._tell_runner()

    def _tell_runner(self) -> None:
        if self._runner.execution:
            write_json(self.folder / READ, {"results": self._opened, "inputs": self._used})

    def _hash_input(self, name: str) -> str:
        if name == "release":
            return __version__
        if name.startswith("profile."):
            value = attrgetter(name.removeprefix("profile."))(self.profile)
            return hash_values(to_jsonable_python(value))
        return self.site.hash_input(name)

    @property
    def glacier(self) -> Glacier:
        """The catalog entry of the glacier, with its ``bbox``, ``season`` and ``years``."""
        self.use("glacier")
        return self.site.glacier

    @property
    def source(self) -> Source:
        """The archive of the scenes."""
        self.use("scenes")
        return self.site.archive

    @property
    def synthetic(self) -> bool:
        """Whether the scenes were rendered instead of acquired by a satellite."""
        items = read_record(self.folder / "data" / "items.json").get("features")
        return self.site.is_twin or bool(items and is_synthetic(items))

    @property
    def subject(self) -> str:
        """The name of the glacier for titles, marked if the scenes are synthetic."""
        return f"{'synthetic ' * self.synthetic}{self.site.glacier.label}"

    @property
    def note(self) -> str:
        """The limitations of the scenes, as described in a ``NOTE.md`` beside them."""
        self.use("note")
        return self.site.read_note()

    @cached_property
    def grid(self) -> GeoBox:
        """The native pixel grid of the archive within the glacier's bounding box."""
        return grid_of_items(self.open("items"), self.site.source.image, self.glacier)

    def setting(self, name: str, given: Any = "") -> Any:
        """Validate a notebook parameter, or return the profile's value if it is empty.

        Parameters
        ----------
        name : str
            Name of the parameter, or a key of a profile, such as ``"seed"``.
        given : Any, optional
            Its value, also as text.

        Returns
        -------
        Any
            The value to use.
        """
        if (checked := parameters.check_parameter(name, given)) is not None:
            return checked
        key = "steps_of_joint" if name == "joint_steps" else parameters.RENAMED.get(name, name)
        key = f"chain.{key}" if key in Chain.model_fields else key
        if name in parameters.OTHERS:
            raise StudyError(f"the parameter {name} is empty; give it a value")
        if not hasattr(self.profile, key.partition(".")[0]):
            raise StudyError(f"a profile has no setting {name!r}; check its name")
        self.use(f"profile.{key}")
        return attrgetter(key)(self.profile)

    def chain(self, labels: xr.Dataset | None = None, **given: Any) -> Chain:
        """Choose the steps of the paper's method.

        Parameters
        ----------
        labels : xarray.Dataset, optional
            Displacement whose steps are kept; by default those of the profile.
        **given : Any
            Steps to exchange, such as ``filter="none"``; an empty one stays.

        Returns
        -------
        gdiv.catalog.Chain
            The steps.
        """
        if labels is None:
            return parameters.change_chain(self.setting("chain"), given)
        return parameters.change_chain(read_stored_chain(labels.attrs[STATED_CHAIN]), given)

    def paired_by(self, pairing: str) -> Glacier:
        """Return the glacier's catalog entry with the given pairing rule.

        Parameters
        ----------
        pairing : {"glacier", "paper"}
            Its own rule, or every scene with every scene of the next season.

        Returns
        -------
        gdiv.catalog.Glacier
            The entry with that rule.
        """
        if pairing != "paper":
            return self.glacier
        if self.glacier.pairing.rule == "interval":
            raise StudyError(
                f"the paper pairs scenes from two seasons, but {self.glacier.label} is matched "
                "over days within one season; use another profile or pairing"
            )
        return self.glacier.model_copy(update={"pairing": Pairing(rule="paper")})

    def outline(self) -> gpd.GeoDataFrame:
        """Read the outline, in the projection of the grid."""
        self.use("outline")
        return self.site.read_outline(self.grid)

    def read_masks(self) -> xr.Dataset:
        """Rasterise the masks ``glacier`` and ``stable``, and add ``elevation`` if available.

        A study that exceeds the memory or the disk is refused here, before its download.
        """
        self.use("outline", "stable ground", "moving ground", "elevation")
        costs.require_memory(self.grid.width * self.grid.height)
        masks = self.site.read_masks(self.grid)
        dates = (dictionary(item.get("properties")).get("datetime") for item in self.open("items"))
        years = Counter(str(date)[:4] for date in dates)
        scenes = sum(min(count, self.max_scenes or MAX_SCENES) for count in years.values())
        needed = costs.estimate_study_bytes(int(masks.glacier.sum()), scenes, len(years))
        costs.require_disk(self.folder, needed)
        elevation = self.site.read_elevation(self.grid, self.synthetic)
        return masks if elevation is None else masks.assign(elevation=(("y", "x"), elevation))

    def stakes(self) -> gpd.GeoDataFrame:
        """Read the surveys of the stakes: ``name``, ``year`` and ``speed`` (m/yr) of each."""
        self.use("stakes")
        return self.site.read_stakes()

    def sites(self) -> pd.DataFrame:
        """Average the surveys of each stake on the ice: ``x``, ``y``, ``speed``, ``vx``, ``vy``.

        ``attrs["notes"]`` names the stakes and the years that are left out.
        """
        ice = self.outline().make_valid().union_all()
        return select_sites(self.stakes(), self.glacier, ice, self.grid)

    def sample(self) -> dict[str, slice]:
        """Return an ``isel`` window for experiments: all pixels, or part of a large glacier."""
        ice = self.open("masks").glacier.values
        is_large = ice.size > costs.LARGE
        return ice_window(ice, costs.SAMPLE_SIDE if is_large else max(ice.shape))

    # Computing

    def device(self, train_on_cpu: Any = False, **given: Any) -> str:
        """Choose the device to train on, which is a GPU if there is one.

        Parameters
        ----------
        train_on_cpu : bool, optional
            Accept a CPU even if it needs more than an hour, which otherwise raises a StudyError.
        **given : Any
            The parameters that decide that time, such as ``steps``.

        Returns
        -------
        {"cuda", "mps", "cpu"}
            The device.
        """
        profile = parameters.change_profile(self.profile, given)
        return parameters.choose_training_device(
            profile, self.setting("train_on_cpu", train_on_cpu)
        )

    def checkpoint(self, name: str) -> Path:
        """Return the path of the checkpoint from which training resumes."""
        # Under `gdiv run`, a finished training keeps it until the whole notebook has finished.
        return keep_checkpoint(self.folder / CHECKPOINTS / f"{name}.safetensors", self._runner.code)

    def resuming(self, cube: xr.Dataset) -> dict[str, Any]:
        """Return options for `gdiv.label_frames` that cache its blocks and store a large map."""
        from gdiv.jobs.solving import choose_store  # loads Numba
        from gdiv.stack.blocks import CHECKPOINTS as BLOCKS

        masked = cube.assign(glacier=self.open("masks").glacier.variable)
        return {"checkpoints": self.folder / BLOCKS, "store": choose_store(self.folder, masked)}

    def limit_threads(self) -> None:
        """Limit Dask's threads, so that the chunks of a large glacier fit in memory."""
        if self.notebook <= FIRST or "DASK_NUM_WORKERS" in os.environ or not self._find("outlined"):
            return
        threads = costs.count_study_threads(self.open("outlined").glacier.size)
        if threads < count_cores():
            dask.config.set(num_workers=threads)

    # Results

    def open(self, name: str) -> Any:
        """Open a result by its name, including one that was stored by an earlier release.

        Parameters
        ----------
        name : str
            Name of a result of the notebooks, or of one of your own.

        Returns
        -------
        Any
            A lazy dataset, a table, STAC items, a network, or what else `save` has stored.

        Raises
        ------
        StudyError
            If there is none. In a notebook also if it is out of date or damaged; the message names
            the first notebook to repeat.
        """
        file = self._find(name)
        if file is None:
            maker = next((number for number, names in MAKERS.items() if name in names), "")
            advice = f"run the notebooks up to {maker} first" if maker else "check its name"
            raise StudyError(f"the run {self.folder.name} has no result {name!r}; {advice}")
        self._note_opened(file)
        return self._read(file)

    def _note_opened(self, file: str) -> None:
        if record := self._check(file):
            self._opened.setdefault(file, record["hash"])
            self._tell_runner()
        self._require_unchanged()

    def read_file(self, file: str) -> str:
        """Read a text that a notebook has written, by its path below the folder of the run."""
        self._inherit(self._check(file))
        return (self.folder / file).read_text(encoding="utf-8")

    def _check(self, file: str) -> Record:
        """Apply the rule to a result, and return its record; an earlier release has none."""
        record = self.results.record(file)
        if record or self.notebook:
            self.results.check(file, is_strict=bool(self.notebook))
        return record

    def _inherit(self, record: Record) -> None:
        """Count all that a result is made of as read."""
        self._opened = record.get("results", {}) | self._opened
        self._used = record.get("inputs", {}) | self._used

    def _find(self, name: str) -> str | None:
        files = (f"data/{name}{suffix}" for suffix in results.SUFFIXES)
        return next((file for file in files if self.results.locate(file).exists()), None)

    def _read(self, file: str) -> Any:
        value = results.read_result(self.results.locate(file))
        if file != "data/items.json":
            return value
        self.use("scenes")  # equal items may link to other pixels
        start = self._links_from if self.results.record(file) else self.folder / "data"
        for item in value["features"]:
            make_links_absolute(item, start)
        return value["features"]

    @property
    def _links_from(self) -> Path:
        """Folder to which the stored links of local scenes are relative, so that they can move."""
        return Path(self.site.archive.path or self.folder / "items.json").parent

    def _require_unchanged(self) -> None:
        """Stop a notebook whose inputs another one has replaced; it may still hold them lazily."""
        for file, then in self._opened.items() if self.notebook else ():
            if self.results.record(file).get("hash") != then:
                raise StudyError(
                    f"{file} has been replaced since this notebook opened it; run all of its "
                    "cells again. Notebooks that run at the same time each need their own "
                    "workspace"
                )

    def save(self, name: str, value: Any) -> Any:
        """Save a result together with the hashes of its inputs, and reopen it.

        Parameters
        ----------
        name : str
            Name of a result of the notebooks, or any other name for one of your own.
        value : Any
            A dataset, a table, a GeoDataFrame, a network, or a value that can be stored as JSON. A
            lazy dataset is computed now.

        Returns
        -------
        Any
            As from `open`; a network is returned itself, in evaluation mode. A result that it
            replaces is kept in ``replaced``.
        """
        if not name or Path(name).name != name:
            raise StudyError(f"the name of a result must be a valid file name, got {name!r}")
        file = f"data/{name}{results.choose_suffix(value)}"
        if (stored := self._find(name)) not in (None, file):
            raise StudyError(
                f"the study already has a result of another type, {stored}; choose another name"
            )
        if name == "items":
            features = results.move_links(value, self._links_from)
            value = {"type": "FeatureCollection", "features": features}

        if not isinstance(value, xr.Dataset):
            with self.writing(file) as draft:
                results.write_file(value, draft, self.provenance())
        else:
            self._save_dataset(value, file)
        if file.endswith(".safetensors"):  # a file cannot hold the code of a user's network
            self._note_opened(file)
            return value.eval()
        return self.open(name)

    def _save_dataset(self, dataset: xr.Dataset, file: str) -> None:
        """Store a dataset. One of gdiv's own notebooks resumes a lazy one under `gdiv run`."""
        record = self.make_record(file)
        is_lazy = any(array.chunks for array in dataset.values())
        may_resume = is_lazy and self._runner.is_shipped and self._runner.code
        attempt = hash_values(record) if may_resume else ""
        is_finished = attempt and record.items() <= self.results.record(file).items()
        if is_finished and not self.results.find_fault(file):
            self.results.note(file, record)
            self._opened.pop(file, None)
            return

        mappings = [name for name in (GRID_MAPPING, ITSLIVE_MAPPING) if name in dataset]
        own = (dataset[name].attrs.get("crs_wkt") for name in mappings)
        crs = next(filter(None, own), self.site.glacier.crs)
        marks = {results.MARK: MARKS[results.MARK]} if self.synthetic else {}
        dataset = with_crs(dataset.drop_vars(mappings).assign_attrs(marks), crs)
        try:
            with self.writing(file, resume=True, record=record) as draft:
                results.write_resumably(dataset, draft, self.results.locate_journal(file), attempt)
        except DamageError as error:
            raise StudyError(
                f"{str(error).removesuffix(f'; {LEAVE_OUT}')}; run notebook 01 again (--only 01), "
                "which leaves that scene out"
            ) from None

    def make_record(self, file: str) -> Record:
        """List the inputs of a result, excluding any that were derived from that result."""
        if file in self._opened:  # its new value may be derived from the old one
            self._inherit(self.results.record(file))
        read = {
            each: then
            for each, then in self._opened.items()
            if each != file and file not in self.results.record(each).get("results", {})
        }
        own = {"by": self.notebook, "code": self._runner.code}
        return own | {"results": read, "inputs": dict(self._used)}

    @contextmanager
    def writing(
        self, file: str, resume: bool = False, record: Record | None = None
    ) -> Iterator[Any]:
        """Yield the path for writing a file of the run, such as ``index.html``, then record it."""
        with locking(self.folder):
            self._require_unchanged()
            before = self.results.record(file).get("hash")
            with self.results.writing(file, record or self.make_record(file), resume) as draft:
                yield draft
            self._opened.pop(file, None)
            if not self.notebook:  # its profile may be another one, which outdates no page
                ResultFolder(self.results.replaced).retire_answers()
            elif not self._runner.execution or self.results.record(file)["hash"] != before:
                self.results.retire_answers()

    def provenance(self) -> dict[str, str]:
        """List attributes for files: source, glacier, profile, seed, licence, code and versions."""
        return {
            **(MARKS if self.synthetic else {}),
            "source": f"gdiv {__version__}, {self.site.source.label}",
            "glacier": self.subject,
            "profile": self.profile_key,
            "seed": str(self.profile.seed),
            "licence": self.site.source.licence,
            "code": code_hash(),
            "versions": versions(),
        }

    def sign(self, figure: "Figure") -> None:
        """Add the glacier's name to a figure as its title, and mark synthetic scenes as such."""
        made = " (rendered by gdiv, not satellite imagery)" if self.synthetic else ""
        own = figure.get_suptitle()
        title = escape_figure(f"{self.subject}{made}") + f"\n{own}" * bool(own)
        # Fixed margins have no room for it, but a notebook shows the whole figure.
        above: dict[str, Any] = {} if figure.get_layout_engine() else {"y": 1, "va": "bottom"}
        figure.suptitle(title, x=0.01, ha="left", fontsize=9, **above)
