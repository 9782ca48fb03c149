"""Results and claims in the folder of a study: open, save, record."""

import os
import re
import shlex
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.catalog import load_catalog, own_catalog
from gdiv.files import Location, file_sizes
from gdiv.flow.matchers.registry import list_matchers, matcher_label
from gdiv.imagery.links import make_links_absolute
from gdiv.study import claims
from gdiv.study.declared_claims import find_claim, row_claims
from gdiv.study.facts import Facts
from gdiv.study.integrity import BRIEF, describe_damage, recorded_sizes, update_size
from gdiv.study.journal import log_access
from gdiv.study.migrations import migrate
from gdiv.study.results import KINDS, find_result, kind_of, result_path
from gdiv.study.run_record import read_run
from gdiv.study.store import move_links, read_result, write_result
from gdiv.study.tables import tabulate
from gdiv.study.workspace import StudyError, default_workspace, relative, split_source
from gdiv.velocity.flags import PAIR_DOUBTS
from gdiv.velocity.selection import match_error

if TYPE_CHECKING:  # it loads matplotlib
    from pandas.io.formats.style import Styler

__all__ = ["INTACT", "SavedResults"]

#: Environment variable with the undamaged results of a notebook that repairs others, one per line.
INTACT = "GDIV_INTACT"
#: Displacement of the training seasons by matcher.
OTHER_SEASONS = {"horn-schunck": "labels", "dis": "displacement-second-season"}


class SavedResults(Facts):
    """Named results and claims in the folder of a study."""

    def path(self, name: str) -> Location:
        """Return the path of a result, which need not exist yet.

        Parameters
        ----------
        name : str
            Name of a result.

        Returns
        -------
        Path or upath.UPath
            File, or store of a dataset.
        """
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

        Raises
        ------
        StudyError
            If there is no such result, no notebook has made it yet, or it is damaged.
        """
        path = self.path(name)
        if not path.exists():
            raise StudyError(f"the study has no {name!r} yet; {self._how_to_make(name)}")
        recorded = recorded_sizes(self.folder).get(f"data/{path.name}")
        if recorded is not None and (fault := describe_damage(path, recorded[:BRIEF])):
            raise StudyError(f"{name!r} is damaged: {fault}; {self._how_to_repair(name)}")
        log_access("read", f"data/{path.name}")
        value = migrate(name, read_result(path, "items" if name == "items" else KINDS[path.suffix]))
        if name == "items":
            log_access("read", "scenes")  # the files that the items link to
            for item in value:
                make_links_absolute(item, (self.folder / "data").resolve())
        return value

    def _how_to_repair(self, name: str) -> str:
        """Command that recomputes a damaged result."""
        try:
            return f"recompute it: {self._command(find_result(name).maker)}"
        except StudyError:
            return "save it again"

    def _how_to_make(self, name: str) -> str:
        """Command that makes a missing result, with its purpose."""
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
        if self.source.kind == "file" and self.source.path:
            key, _ = split_source(self.source_name)
            path = str(Path(self.source.path).resolve())
            words += ["--source", f"{key}@{path}" if key else path]
        elif self.source_name:
            words += ["--source", self.source_name]
        folder = self.folder.resolve()
        if folder != default_workspace(self.key, self.profile_key, self.source_name).resolve():
            words += ["--workspace", str(folder)]
        if set(compared) != set(load_catalog().profiles[self.profile_key].matchers):
            words += ["--matchers", ",".join(compared)]
        if catalog := own_catalog():
            words += ["--catalog", str(catalog)]
        return shlex.join([*words, "--only", notebook] if notebook else words)

    def further_pairs(self) -> pd.DataFrame:
        """Pairs of the years that are measured beside that of the validation pairs."""
        years = self.glacier.years
        further = [period for period in years.periods if period != years.validation]
        if not further:
            return pd.DataFrame()
        pairs = self.open("pairs")
        names = [name for name, period in years.sets.items() if period in further]
        return pairs[pairs.set.isin(names)].reset_index(drop=True)

    def all_pairs(self, matcher: str) -> xr.Dataset:
        """Open the displacement of all pairs of a matcher, from all matched seasons.

        Parameters
        ----------
        matcher : str
            Name of the matcher. Horn-Schunck and DIS match the training seasons as well.

        Returns
        -------
        xarray.Dataset
            ``u``, ``v`` (pixel), ``quality``, ``sigma_u``, ``sigma_v`` and ``match_error`` of each
            pair, lazy.
        """
        years = self.glacier.years
        names = [f"displacement-{matcher}"]
        covered = [years.validation]
        if len(self.further_pairs()) and self.path(f"further-{matcher}").exists():
            names.insert(0, f"further-{matcher}")
            covered = years.periods
        if matcher in OTHER_SEASONS and years.train not in covered:
            names.insert(0, OTHER_SEASONS[matcher])
        layers = ["u", "v", "quality", "sigma_u", "sigma_v"]
        stored = [self.open(name) for name in names]
        parts = [each[layers].assign(match_error=match_error(each)) for each in stored]
        parts = [part.drop_vars(PAIR_DOUBTS, errors="ignore") for part in parts]  # not in old runs
        return xr.concat(parts, "pair", combine_attrs="override")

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
            log_access("wrote", f"data/{path.name}")
            print(f"kept data/{path.name}, which is undamaged")
            return
        if (stored := self.path(name)) != path and stored.exists():
            raise StudyError(f"the study has {stored.name} of another kind; choose another name")
        data = self.folder / "data"
        content = move_links(value, data) if kind == "items" else value
        journal = data / f"{name}.journal.json"
        write_result(content, path, kind, self.glacier.crs, self.provenance(), journal)
        self._note_written(f"data/{path.name}")
        seconds = time.perf_counter() - start
        size = sum(file_sizes(path)) / 1e6
        shown = relative(path, self.folder) if isinstance(path, Path) else path
        print(f"saved {shown}, {size:.1f} MB, {seconds:.1f} s")

    def _note_written(self, name: str) -> None:
        """Record a file of the run, given by its path below the folder."""
        log_access("wrote", name)
        update_size(self.folder, name)

    def record(self, key: str, value: float, **words: str) -> None:
        """Record a declared claim in ``claims.json``.

        Parameters
        ----------
        key : str
            Key of the claim.
        value : float
            Value in the declared unit, stored with four significant digits. A non-finite value
            removes the claim.
        **words : str
            Words that complete the declared meaning.
        """
        claim = find_claim(key)
        recorded = claims.read_claims(self.folder)
        if np.isfinite(value):
            meaning = claim.meaning.format(**words)
            rounded = float(f"{value:.4g}")
            recorded[key] = {"value": rounded, "unit": claim.unit, "meaning": meaning}
        else:
            recorded.pop(key, None)
        claims.write_claims(self.folder, recorded)

    def record_range(self, key: str, value: float, low: float, high: float) -> None:
        """Record a claim with the ends of its range, whose keys end in ``_low`` and ``_high``.

        Parameters
        ----------
        key : str
            Key of the claim.
        value, low, high : float
            Values in the declared unit, as in `record`.
        """
        for ending, number in {"": value, "_low": low, "_high": high}.items():
            self.record(key + ending, number)

    def record_rows(self, prefix: str, table: pd.DataFrame) -> None:
        """Record the declared claims of each row of a table.

        Parameters
        ----------
        prefix : str
            First part of the keys.
        table : pandas.DataFrame
            Values by row and column. Fractions are recorded as percentages if the unit is %.
        """
        for name, row in table.iterrows():
            label = str(name).replace(", ", "-").replace(" ", "-")  # one part of the key
            title = matcher_label(str(name))
            for column, claim in row_claims(prefix).items():
                if column in table:
                    factor = 100 if claim.unit == "%" else 1
                    self.record(f"{prefix}.{label}.{column}", factor * row[column], row=title)

    def tabulate_claims(self, start: str, pattern: str = "") -> "Styler":
        """Tabulate claims for a notebook.

        Parameters
        ----------
        start : str
            Prefix of the keys to list.
        pattern : str, optional
            Regular expression that the rest of a key must contain.

        Returns
        -------
        pandas.io.formats.style.Styler
            Columns ``value``, ``unit`` and ``meaning``, indexed by the key.
        """
        log_access("read", f"claims/{start}")
        chosen = {
            key: claim
            for key, claim in claims.read_claims(self.folder).items()
            if key.startswith(start) and re.search(pattern, key.removeprefix(start))
        }
        columns = ["value", "unit", "meaning"]
        table = pd.DataFrame.from_dict(chosen, orient="index", columns=columns)
        return tabulate(table.replace({"unit": {"1": ""}}))  # fractions and counts
