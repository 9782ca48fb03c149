"""What identifies a study, and the command that repeats it."""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path

from gdiv.base.files import read_record
from gdiv.base.installation import checkout
from gdiv.catalog import Glacier, Profile, Source, load_catalog, own_catalog
from gdiv.study.stored.lineage import maker_of
from gdiv.study.stored.results import find_result
from gdiv.study.stored.run_record import DESCRIPTION, REQUEST, is_earlier, read_run
from gdiv.study.stored.workspace import default_workspace, split_source


@dataclass(frozen=True, repr=False)
class StudyAdvice:
    """The entries of the catalog, and advice on how to make a result."""

    key: str
    profile_key: str
    source_name: str
    folder: Path
    glacier: Glacier
    profile: Profile
    source: Source

    def _how_to_repair(self, name: str) -> str:
        if maker := maker_of(name):
            return f"recompute it: {self._command(maker)}"
        return "save it again"

    def _how_to_make(self, name: str) -> str:
        result = find_result(name)
        state = read_run(self.folder)
        if all(f"{number:02d}" in state for number in range(1, int(result.maker))):
            return f"run notebook {result.maker} first: {self._command(result.maker)}"
        return f"run the study first: {self._command()}"

    def _command(self, notebook: str = "") -> str:
        """Command that runs this study, or one notebook of it, from any folder."""
        is_listed = self.key in load_catalog().glaciers
        named = {} if is_listed else read_record(self.folder / DESCRIPTION).get("request", {})
        glacier = _in_full(self.key) if named.get("outline") else self.key
        words = ["gdiv", "run", glacier, "--profile", self.profile_key]
        key, location = split_source(named.get("source", self.source_name))
        if is_listed and self.source.kind == "file" and self.source.path:
            location = self.source.path
        if location:
            location = _in_full(location) if Path(location).suffix else location
            words += ["--source", f"{key}@{location}" if key else location]
        if years := re.findall(r"\d{4}", named.get("years", "")):
            words += ["--years", years[0], years[-1]]
        if days := re.findall(r"\d+-\d+", named.get("season", "")):
            words += ["--season", *days]
        folder = self.folder.resolve()
        usual_folder = default_workspace(self.key, self.profile_key, self.source_name)
        if not (is_listed and checkout()) or folder != usual_folder.resolve():
            words += ["--workspace", str(folder)]
        words += self._list_parameters(notebook)
        if catalog := own_catalog():
            words += ["--catalog", str(catalog)]
        return shlex.join([*words, "--only", notebook] if notebook else words)

    def _list_parameters(self, notebook: str) -> list[str]:
        """Options with the parameters with which the notebooks last ran in this release."""
        state, words = read_run(self.folder), []
        for number, parameters in sorted(state.get(REQUEST, {}).items()):
            if notebook in ("", number) and not is_earlier(state.get(number)):
                for name, value in parameters.items():
                    words += ["-p", f"{name}={value}"]
        return words


def _in_full(name: str) -> str:
    return str(Path(name).resolve()) if Path(name).exists() else name
