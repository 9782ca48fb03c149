"""The facts of a study, and the results in its folder."""

import os
import shlex
import time
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Self

from odc.geo.geobox import GeoBox

from gdiv.base.errors import StudyError
from gdiv.base.escaping import escape_file_name
from gdiv.base.files import Location, file_sizes, read_record, remove, write_json
from gdiv.base.installation import __version__, code_hash, versions
from gdiv.catalog import (
    Glacier,
    Profile,
    Services,
    Source,
    load_catalog,
    own_catalog,
    services_of,
)
from gdiv.flow.registry import list_matchers
from gdiv.imagery.files.rasters import crs_name
from gdiv.imagery.grid import grid_of_items
from gdiv.imagery.judging.verdicts import mark_unreadable
from gdiv.imagery.stac.archive import SceneError
from gdiv.imagery.stac.collections import make_links_absolute
from gdiv.imagery.stac.items import MARKS, is_synthetic
from gdiv.study import settings
from gdiv.study.stored.failed_reads import UNREAD, find_unread
from gdiv.study.stored.lineage import Lineage, read_inputs, record_of, stamp_content
from gdiv.study.stored.results import (
    BRIEF,
    KINDS,
    await_result,
    describe_damage,
    find_result,
    kind_of,
    recorded_sizes,
    result_path,
    update_size,
)
from gdiv.study.stored.run_record import migrate, read_run
from gdiv.study.stored.workspace import (
    default_workspace,
    log_access,
    relative,
    split_source,
)
from gdiv.study.stored.writing import move_links, read_result, write_result

#: Environment variable with the undamaged results of a notebook that repairs others, one per line.
INTACT = "GDIV_INTACT"


@dataclass(frozen=True, repr=False)
class StoredStudy:
    """The entries of the catalog, and results that are opened and saved by name."""

    key: str
    profile_key: str
    source_name: str
    folder: Path
    glacier: Glacier
    profile: Profile
    source: Source
    _is_varied: bool = field(default=False, kw_only=True, compare=False)
    _lineage: Lineage = field(default_factory=Lineage, kw_only=True, compare=False)

    def __repr__(self) -> str:
        parts = [self.subject, f"profile {self.profile_key}", f"source {self.source.label}"]
        if self.path("items").exists():
            size = f"{self.grid.width} x {self.grid.height} px"
            parts[-1] += f", {size} of {abs(self.grid.resolution.x):g} m in {crs_name(self.grid)}"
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
        """The addresses of outlines, ITS_LIVE and elevation that this study may contact."""
        return services_of(self.key, self.source)

    @property
    def itslive(self) -> dict[str, str]:
        """The arguments ``catalog`` and ``stac`` for ITS_LIVE; empty if they are switched off."""
        log_access("read", "itslive")
        addresses = self.services.itslive
        return {name: getattr(addresses, name, None) or "" for name in ("catalog", "stac")}

    @cached_property
    def grid(self) -> GeoBox:
        """Grid of the study, from the items."""
        return grid_of_items(self.open("items"), self.source.image, self.glacier)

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
            self._lineage.use(self.folder, after, is_strict=True)
            if not read_inputs(self.folder, after).get("files"):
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
        log_access("read", f"data/{self.path(result).name}")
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
        path = self.path(name)
        if not path.exists():
            raise StudyError(f"the study has no {name!r} yet; {self._how_to_make(name)}")
        recorded = recorded_sizes(self.folder).get(f"data/{path.name}")
        if recorded is not None and (fault := describe_damage(path, recorded[:BRIEF])):
            raise StudyError(f"{name!r} is damaged: {fault}; {self._how_to_repair(name)}")
        log_access("read", f"data/{path.name}")
        self._lineage.use(self.folder, name)
        value = migrate(name, read_result(path, "items" if name == "items" else KINDS[path.suffix]))
        if name == "items":
            log_access("read", "scenes")  # the files that the items link to
            for item in value:
                make_links_absolute(item, (self.folder / "data").resolve())
        return value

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
            log_access("wrote", f"data/{path.name}")
            print(f"kept data/{path.name}, which is undamaged")
            return
        if (stored := self.path(name)) != path and stored.exists():
            raise StudyError(f"the study has {stored.name} of another kind; choose another name")
        data = self.folder / "data"
        content = move_links(value, data) if kind == "items" else value
        journal = data / f"{name}.journal.json"
        with self._lineage.writing(self.folder):
            self._lineage.note_change(self.folder)
            write_result(content, path, kind, self.glacier.crs, self.provenance(), journal)
            self._record_settings(name, value)  # before other notebooks learn of the result
            self._record_inputs(name, path, value)
            self._note_written(f"data/{path.name}")
        seconds = time.perf_counter() - start
        size = sum(file_sizes(path)) / 1e6
        shown = relative(path, self.folder) if isinstance(path, Path) else path
        print(f"saved {shown}, {size:.1f} MB, {seconds:.1f} s")

    def _record_inputs(self, name: str, path: Location, value: Any) -> None:
        if not self._lineage.is_recording(self.folder, name):
            return
        try:
            unread = self._find_unread(name, path, value)
        except SceneError:
            remove(path)  # nothing may go on with the rest
            raise
        stamp = stamp_content(path, value, read_record(self.folder / settings.record_name(name)))
        self._lineage.record(self.folder, name, stamp, **{UNREAD: unread}, **self.marks)
        update_size(self.folder, record_of(name))

    def _find_unread(self, name: str, path: Location, value: Any) -> list[str]:
        if not self._lineage.notebook or name not in ("scenes", "cube"):
            return []
        if name == "cube":
            stored = read_result(path, "dataset").scene.values
            value = mark_unreadable(self.open("scenes").query("verdict == 'use'"), stored)
        return find_unread(self.open("items"), value, self.source.image)

    def _note_read(self, name: str) -> None:
        """Note that results depend on the scenes, or on a file beside them."""
        log_access("read", name)
        self._lineage.files.add(name)

    def _note_written(self, name: str) -> None:
        self._lineage.note_change(self.folder)
        log_access("wrote", name)
        update_size(self.folder, name)

    def _how_to_repair(self, name: str) -> str:
        try:
            return f"recompute it: {self._command(find_result(name).maker)}"
        except StudyError:
            return "save it again"

    def _how_to_make(self, name: str) -> str:
        result = find_result(name)
        matcher = name.removeprefix(result.name.rstrip("*"))
        compared = self.profile.matchers
        if matcher in set(list_matchers()) - {*compared, "zero"}:
            return f"add {matcher} to the study: {self._command(matchers=[*compared, matcher])}"
        state = read_run(self.folder)
        if all(f"{number:02d}" in state for number in range(1, int(result.maker))):
            return f"run notebook {result.maker} first: {self._command(result.maker)}"
        return f"run the study first: {self._command()}"

    def _command(self, notebook: str = "", matchers: Sequence[str] = ()) -> str:
        """Command that runs this study, or one notebook of it, from any folder."""
        compared = matchers or self.profile.matchers
        words = ["gdiv", "run", self.key, "--profile", self.profile_key]
        if self.source.kind == "file" and self.source.path and self.key in load_catalog().glaciers:
            key, _ = split_source(self.source_name)
            path = str(Path(self.source.path).resolve())
            words += ["--source", f"{key}@{path}" if key else path]
        elif self.source_name:
            words += ["--source", self.source_name]
        folder = self.folder.resolve()
        if folder != default_workspace(self.key, self.profile_key, self.source_name).resolve():
            words += ["--workspace", str(folder)]
        if set(compared) != set(load_catalog().profiles[self.profile_key].matchers):
            words += ["--matchers", ",".join(compared) or "none"]
        if catalog := own_catalog():
            words += ["--catalog", str(catalog)]
        return shlex.join([*words, "--only", notebook] if notebook else words)
