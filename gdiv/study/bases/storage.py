"""The facts of a study, and the results in its folder."""

import os
import time
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Self

from odc.geo.geobox import GeoBox

from gdiv.base.errors import StudyError
from gdiv.base.escaping import escape_file_name
from gdiv.base.files import Location, file_sizes, read_record
from gdiv.base.installation import __version__, code_hash, versions
from gdiv.base.safe_writing import remove, write_json
from gdiv.catalog import Services, load_catalog, services_of
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.grid import crs_name
from gdiv.scenes.item_files import make_links_absolute
from gdiv.scenes.stac_items import MARKS, is_synthetic
from gdiv.study import settings
from gdiv.study.bases.advice import StudyAdvice
from gdiv.study.stored.failed_reads import UNREAD, find_unread, mark_unreadable
from gdiv.study.stored.lineage import (
    SOURCE_FOLDER,
    Lineage,
    maker_of,
    read_inputs,
    read_stamp,
    record_of,
    stamp_content,
)
from gdiv.study.stored.page import retire_page
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.results import (
    BRIEF,
    KINDS,
    await_result,
    describe_damage,
    forget_size,
    kind_of,
    list_edited,
    recorded_sizes,
    result_path,
    update_size,
)
from gdiv.study.stored.run_record import migrate
from gdiv.study.stored.uses import METHOD, PIXELS
from gdiv.study.stored.workspace import (
    JOURNAL,
    log_access,
    relative,
)
from gdiv.study.stored.writing import move_links, read_result, write_result

#: Environment variable with the undamaged results of a notebook that repairs others, one per line.
INTACT = "GDIV_INTACT"


@dataclass(frozen=True, repr=False)
class StoredStudy(StudyAdvice):
    """Results that are opened and saved by name."""

    _is_varied: bool = field(default=False, kw_only=True, compare=False)
    _lineage: Lineage = field(default_factory=Lineage, kw_only=True, compare=False)

    def __repr__(self) -> str:
        parts = [self.subject, f"profile {self.profile_key}", f"source {self.source.label}"]
        with suppress(OSError, ValueError):  # the items may be missing, or of another place
            grid = grid_of_items(self._read_items(), self.source.image, self.glacier)
            size = f"{grid.width} x {grid.height} px"
            parts[-1] += f", {size} of {abs(grid.resolution.x):g} m in {crs_name(grid)}"
        return f"{', '.join(parts)}; gdiv {__version__}, seed {self.profile.seed}"

    @property
    def synthetic(self) -> bool:
        """True if the scenes were rendered by a twin instead of acquired by a satellite."""
        if self.source.kind == "twin":
            return True
        items = result_path(self.folder, "items")
        return items.exists() and is_synthetic(read_result(items, "items"))

    @property
    def subject(self) -> str:
        """Name of the glacier for titles, marked if the scenes are synthetic."""
        return f"synthetic {self.glacier.label}" if self.synthetic else self.glacier.label

    @property
    def _identifier(self) -> str:
        """The key, without the characters of a place that a STAC item cannot have."""
        return (
            self.key
            if self.key in load_catalog().glaciers
            else escape_file_name(self.glacier.label)
        )

    @property
    def marks(self) -> dict[str, str]:
        """Attributes that mark products of synthetic scenes; none for real scenes."""
        return dict(MARKS) if self.synthetic else {}

    @property
    def seasons(self) -> list[int]:
        """Season years that the study needs."""
        return self.glacier.years.seasons

    @property
    def caution(self) -> str:
        """Limitation due to shared seasons; empty if validation has its own seasons."""
        years = self.glacier.years
        if years.train != years.validation:
            return ""
        named = ", ".join(map(str, sorted(set(years.train))))
        return (
            f"{self.glacier.label} is trained and validated on the same season years ({named}): "
            "training and validation share their pairs, so agreement with the labels is not "
            "evidence, and the errors cannot be checked with another season pair"
        )

    @cached_property
    def services(self) -> Services:
        """The addresses of outlines and elevation that this study may contact."""
        return services_of(self.key, self.source)

    @cached_property
    def grid(self) -> GeoBox:
        """Grid of the study, from the items."""
        self._use("items")
        return grid_of_items(self._read_items(), self.source.image, self.glacier)

    def provenance(self) -> dict[str, str]:
        """Attributes for files: source, glacier, profile, seed, licence, code and versions."""
        return {
            **self.marks,
            "source": f"gdiv {__version__}, {self.source.label}",
            "glacier": self.subject,
            "profile": self.profile_key,
            "seed": str(self.profile.seed),
            "licence": self.source.licence,
            "code": code_hash(),
            "versions": versions(),
        }

    def with_settings(self, after: str = "", **changes: Any) -> Self:
        """Change settings of the paper's method; the results that depend on them record them.

        Parameters
        ----------
        after : str, optional
            Result whose recorded settings are kept: ``"scenes"``, ``"pairs"``, ``"paper-labels"``,
            ``"weights"`` or ``"displacement-paper-raft"``.
        **changes : Any
            Settings such as ``filter="none"`` or ``steps=200``; ``""`` keeps the profile's value.

        Returns
        -------
        Study
            The same run, with these settings in its ``profile``.

        Raises
        ------
        StudyError
            If a setting is invalid, or if an earlier result has been made again with other
            settings. The message names the notebook to repeat.
        """
        stages = settings.stages_until(after) if after else []
        records = {name: self._recorded(name) for name in stages if self.path(name).exists()}
        if after in records:
            for name in reversed(records):
                self._lineage.use(self.folder, self.path(name), is_strict=True)
            if METHOD.format(maker_of(after)) not in read_inputs(self.folder, after).get(
                "files", {}
            ):
                settings.require_agreement(records)
        given = {name: value for name, value in changes.items() if value != ""}
        profile = settings.change_settings(self.profile, records.get(after, {}) | given)
        glacier = self.glacier
        if profile.pairing != self.profile.pairing:
            glacier = settings.with_pairing(glacier, self.key, profile)
        return replace(self, glacier=glacier, profile=profile, _is_varied=True)

    def _recorded(self, result: str) -> settings.Settings:
        """Read the settings of a result; one without a record followed the profile."""
        name = settings.record_name(result)
        log_access("read", name)
        record = read_record(self.folder / name)
        if not record and (self.folder / name).exists():
            raise StudyError(f"{name} is damaged; {self._how_to_repair(result)}")
        usual = settings.read_settings(self.profile, result)
        return {key: record.get(key, value) for key, value in usual.items()}

    def _record_settings(self, result: str, value: Any) -> None:
        name = settings.record_name(result)
        if result in settings.STAGES and (self._is_varied or (self.folder / name).exists()):
            profile = settings.profile_of(value, self.profile)
            write_json(self.folder / name, settings.read_settings(profile, result) | self.marks)
            self._note_written(name)

    def path(self, name: str) -> Location:
        """Return the file or store of a result, which need not exist yet."""
        await_result(name)
        return result_path(self.folder, name)

    def checkpoint(self, name: str) -> Path:
        """Return the path of the state of a training run, from which it resumes.

        Parameters
        ----------
        name : str
            Name of the training run.

        Returns
        -------
        Path
            File.
        """
        if self._lineage.is_by_hand:  # the training that follows is no damage
            forget_size(self.folder, "checkpoints")
        return self.folder / "checkpoints" / f"{name}.safetensors"

    def open(self, name: str) -> Any:
        """Open a result, also one that an earlier release has stored.

        Parameters
        ----------
        name : str
            Name of a result of the notebooks, or of one of your own.

        Returns
        -------
        Any
            A lazy dataset, a table, STAC items, a network, or what else `save` has stored.
        """
        path = self._use(name)
        if name == "items":
            self._lineage.use_file(PIXELS)
            return self._read_items()
        return migrate(name, read_result(path, KINDS[path.suffix]))

    def _use(self, name: str) -> Location:
        """Find a result that is present, undamaged and fresh."""
        path = self.path(name)
        if not path.exists():
            raise StudyError(f"the study has no {name!r} yet; {self._how_to_make(name)}")
        recorded = recorded_sizes(self.folder).get(f"data/{path.name}")
        if recorded is not None and (fault := describe_damage(path, recorded[:BRIEF])):
            raise StudyError(f"{name!r} is damaged: {fault}; {self._how_to_repair(name)}")
        self._lineage.use(self.folder, path)
        return path

    def _read_items(self) -> list[dict[str, Any]]:
        """Read the items. Their links follow the source, if it or the run has moved."""
        data = (self.folder / "data").resolve()
        items = read_result(self.path("items"), "items")
        then, now = read_inputs(self.folder, "items").get(SOURCE_FOLDER), self._source_folder
        for item in items:
            for asset in item["assets"].values() if then and now else ():
                if (link := Path(asset["href"])).is_relative_to(str(then)) and then != now:
                    asset["href"] = str(now / link.relative_to(str(then)))
            make_links_absolute(item, data)
        return items

    @property
    def _source_folder(self) -> str:
        """Path from ``data`` to the folder of a file of items; empty for another source."""
        path = self.source.path
        return relative(Path(path).parent, self.folder / "data") if path else ""

    def save(self, name: str, value: Any) -> None:
        """Write a result and print its path, size and duration.

        Parameters
        ----------
        name : str
            Name of a result of the notebooks, or any other name for one of your own.
        value : Any
            A dataset, a table, a GeoDataFrame, a network, or a value that can be stored as JSON; of
            the declared kind if the name is declared. Writing a lazy dataset resumes after an
            interruption.
        """
        start = time.perf_counter()
        kind = kind_of(name, migrate(name, value))
        path = result_path(self.folder, name, kind)
        if f"data/{path.name}" in os.environ.get(INTACT, "").split("\n"):
            self._record_settings(name, value)
            if maker_of(name):
                self._lineage.stamps[name] = read_stamp(self.folder, name)
            log_access("wrote", f"data/{path.name}")
            print(f"kept data/{path.name}, which is undamaged")
            return
        if (stored := self.path(name)) != path and stored.exists():
            raise StudyError(f"the study has {stored.name} of another kind; choose another name")
        data = self.folder / "data"
        content = move_links(value, data) if kind == "items" else value
        journal = data / f"{name}.journal.json"
        file, inputs = f"data/{path.name}", self._lineage.list_inputs(name)
        unread: list[str] = []

        def accept(written: Any) -> None:
            unread.extend(self._find_unread(name, value, written))

        is_edited = bool(list_edited(self.folder, [file]))
        with (
            self._lineage.writing(self.folder),
            self._replacing([file, settings.record_name(name)]) as copies,
        ):
            crs, card = self.glacier.crs, self.provenance()
            write_result(content, path, kind, crs, card, journal, inputs, accept)
            self._record_settings(name, value)  # before other notebooks learn of the result
            is_new = self._record_inputs(name, unread)
            self._note_written(file)
            if file in copies and not (is_new or is_edited):
                remove(copies[file])  # it differs only by its time
        seconds = time.perf_counter() - start
        size = sum(file_sizes(path)) / 1e6
        shown = relative(path, self.folder) if isinstance(path, Path) else path
        print(f"saved {shown}, {size:.1f} MB, {seconds:.1f} s")

    def _record_inputs(self, name: str, unread: list[str]) -> bool:
        """Write the record of a result; False if it equals the one that it has replaced."""
        if not self._lineage.is_recording(self.folder, name):
            return True
        further = {UNREAD: unread, **self.marks}
        if name == "items":
            further[SOURCE_FOLDER] = self._source_folder
        is_new = self._lineage.record(self.folder, name, self._hash_result(name), **further)
        update_size(self.folder, record_of(name))
        return is_new

    def _hash_result(self, name: str) -> str:
        path = result_path(self.folder, name)
        dataset = read_result(path, "dataset") if path.suffix == ".zarr" else None
        return stamp_content(path, dataset, read_record(self.folder / settings.record_name(name)))

    def _find_unread(self, name: str, value: Any, written: Any) -> list[str]:
        """List the scenes that an archive has failed to deliver; many raise a SceneError."""
        if not self._lineage.notebook or name not in ("scenes", "all-scenes", "cube"):
            return []
        if name != "scenes":
            scenes = self.open("scenes").dropna(subset="offset")
            asked = scenes[scenes.id.isin(value.scene.values.tolist())].assign(verdict="use")
            written = mark_unreadable(asked, written.scene.values)
        return find_unread(self.open("items"), written, self.source.image)

    def _replacing(self, names: list[str]) -> AbstractContextManager[dict[str, Location]]:
        """Keep the outputs that a block replaces, if they were edited or a notebook runs by hand.

        `gdiv run` keeps the others itself, and a program that saves has asked to replace them.
        """
        self._lineage.note_output(self.folder)
        self._retire_page()
        kept = names if self._lineage.is_by_hand else list_edited(self.folder, names)
        return Replaced(self.folder, name=self._lineage.place).keeping(kept)

    def _note_written(self, name: str) -> None:
        is_product = name.startswith("products/")  # it has a time, so it cannot be compared
        self._lineage.note_output(self.folder, is_product and self._lineage.is_by_hand)
        log_access("wrote", name)
        update_size(self.folder, name)
        self._retire_page()

    def _retire_page(self) -> None:
        if JOURNAL not in os.environ:  # `gdiv run` does that after each notebook
            retire_page(Replaced(self.folder, name=self._lineage.place), self._lineage.signer)
