"""The declared version of each method, under which its results are kept.

Raise a version when a change alters the method's numbers, and run `python bench/small_cases.py`.
Until then, the tests and `make results` fail. Constants and libraries count by themselves.
"""

import re
from fnmatch import fnmatch
from functools import cache
from pathlib import Path
from typing import NamedTuple

from code_identity import digest, hash_code, hash_settings
from gdiv.study.runner.freshness import VERSIONS

__all__ = ["METHODS", "ROOT", "find_owner", "identify_methods"]

ROOT = Path(__file__).resolve().parent.parent
#: Libraries whose versions can change a number.
LIBRARIES = re.compile(r"^(?:numpy|scipy|numba|torch|opencv\S*)==\S+", re.M)


class Method(NamedTuple):
    """A part of gdiv. Each text holds words that are separated by spaces."""

    version: str  # empty for a part that the small cases of its users guard
    files: str  # patterns below gdiv/; a file belongs to the first method that names it
    uses: str = "images"


def _hash_scripts(*names: str) -> str:
    return digest(*(hash_code(ROOT / "bench" / name) for name in names))


METHODS = {
    "joint": Method("8", "raft/joint_* raft/planes.py", "stack training"),
    "registration": Method(
        "",
        """stack/scene_contrast.py stack/covers.py stack/lakes.py stack/pairing.py stack/seasons.py
        stack/preparation.py stack/registration.py stack/drift.py stack/layout.py""",
    ),
    "stack": Method("6", "stack/* pixels/tracing.py", "registration maps"),
    "paper": Method("4", "paper/* raft/pair_* raft/paper_network.py", "maps training"),
    "training": Method("", "raft/*"),
    "tongues": Method("1", "twin/tongues.py"),
    "twin": Method("1", "twin/*"),
    "stakes": Method("1", "checks/stake* checks/surveys.py checks/tracks.py"),
    # tests/study/runner/test_steps.py guards these versions.
    "study": Method(
        " ".join(VERSIONS.values()),
        """scenes/archive* scenes/choose.py scenes/clearest.py scenes/fetch.py scenes/inventory.py
        checks/* study/annual.py study/job.py study/bases/* study/story/* maps/ex*""",
        "stack paper joint twin stakes loading",
    ),
    "maps": Method("", "maps/*"),
    "images": Method("", "pixels/* base/conventions.py scenes/ground_agreement.py", ""),
    "loading": Method("3", "scenes/*"),
    # The peers. OpenCV's version counts among the libraries; autoRIFT has its own environment.
    "dis": Method("", ""),
    "autorift": Method(_hash_scripts("autorift.yml", "autorift_process.py"), ""),
}


def find_owner(file: str) -> str | None:
    """Name the method of a file below gdiv/."""
    for name, method in METHODS.items():
        if any(fnmatch(file, pattern) for pattern in method.files.split()):
            return name
    return None


@cache
def _hash_all_settings(root: Path) -> dict[str, str]:
    settings: dict[str, list[str]] = {name: [] for name in METHODS}
    for path in (root / "gdiv").rglob("*.py"):
        file = path.relative_to(root / "gdiv").as_posix()
        if owner := find_owner(file):
            settings[owner] += hash_settings(path)
    return {name: digest(*sorted(hashes)) for name, hashes in settings.items()}


def identify_methods(names: str, root: Path = ROOT) -> dict[str, str]:
    """State the versions and settings of some methods, and of all that they use."""
    used = names.split()
    for name in used:
        used += [each for each in METHODS[name].uses.split() if each not in used]
    libraries = LIBRARIES.findall((root / "constraints.txt").read_text("utf-8"))
    identity = {"libraries": " ".join(libraries)}
    for name in sorted(used):
        identity[f"settings of {name}"] = _hash_all_settings(root)[name]
        if version := METHODS[name].version:
            identity[f"version of {name}"] = version
    return identity
