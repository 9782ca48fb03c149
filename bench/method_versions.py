"""The declared version of each method, under which its results are kept.

Raise a version when a change alters the method's numbers, and run `python bench/small_cases.py`.
Until then, the tests and `make results` fail. Constants, weights and libraries count by themselves.
"""

import re
from fnmatch import fnmatch
from functools import cache
from pathlib import Path
from typing import NamedTuple

from code_identity import digest, hash_code, hash_settings

from gdiv.base.installation import SOURCES
from gdiv.study.runner.freshness import VERSIONS

__all__ = ["MATCHERS", "METHODS", "ROOT", "find_owner", "identify_methods"]

ROOT = Path(__file__).resolve().parent.parent
#: Libraries whose versions can change a number.
LIBRARIES = re.compile(
    r"^(?:numpy|scipy|numba|torch|onnxruntime|opencv\S*|scikit-image)==\S+", re.M
)


class Method(NamedTuple):
    """A part of gdiv. Each text holds words that are separated by spaces."""

    version: str  # empty for a part that the small cases of its users guard
    files: str  # patterns below gdiv/; a file belongs to the first method that names it
    uses: str = "images"


def _hash_scripts(*names: str) -> str:
    return digest(*(hash_code(ROOT / "bench" / name) for name in names))


MATCHERS = {
    "learned-solver": Method("1", "flow/learned/* */learned_solver.py", "matching search"),
    "horn-schunck": Method("1", "flow/horn_schunck/* */horn_schunck.py", "matching search"),
    "raft": Method("1", "*/raft.py */hybrid.py */refinement.*", "raft-alone horn-schunck"),
    "raft-alone": Method("1", "*/raft_alone.py flow/raft/*", "matching"),
    "correlation": Method("1", "flow/matchers/correlation.py", "matching"),
    "dis": Method("1", "flow/matchers/dis.py", "matching"),
    "farneback": Method("1", "flow/matchers/farneback.py", "matching"),
    "ilk": Method("1", "flow/matchers/ilk.py", "matching"),
    "tv-l1": Method("1", "flow/matchers/tv_l1.py flow/total_variation.py", "matching"),
}
METHODS = {
    "pretrained": Method(
        "2", "*/raft/feature*.py */beliefs.py */proposals.py */joint.safetensors", "joint"
    ),
    "joint": Method(
        "6", "velocity/joint/* flow/raft/joint.py flow/raft/planes.py", "composites stack"
    ),
    "composites": Method("2", "*/composites/* */composites.safetensors", "registration matching"),
    "registration": Method(
        "", "*/stack/inputs/* */stack/solver/registration.py */stack/solver/drift.py */layout.py"
    ),
    "stack": Method("3", "velocity/stack/* images/tracing.py images/vectors.py", "registration"),
    "paper": Method("2", "velocity/chain.py flow/training/*", "pairs horn-schunck raft-alone dis"),
    "search": Method("", "*/horn_schunck/search.py */horn_schunck/pyramid.py"),
    **MATCHERS,
    "matching": Method("", "flow/*"),
    "series": Method("1", "velocity/time_series.py", "pairs"),
    "tongues": Method("1", "validation/benchmark/tongues.py"),
    "benchmark": Method("1", "validation/benchmark/*", "twin"),
    "twin": Method("1", "twin/*"),
    "stakes": Method("1", "validation/stake* validation/tracks.py"),
    # tests/study/runner/test_steps.py guards these versions.
    "study": Method(
        " ".join(VERSIONS.values()),
        """imagery/fetching/* imagery/stac/* imagery/inventory/* validation/* study/annual.py
        study/job.py study/bases/* study/story/* velocity/derived/* velocity/ex*""",
        f"{' '.join(MATCHERS)} composites stack paper pretrained series twin stakes loading",
    ),
    "pairs": Method("1", "velocity/* imagery/registration.py imagery/shifts.py", "matching"),
    "images": Method("", "images/* base/conventions.py imagery/ground_agreement.py", ""),
    "loading": Method("3", "imagery/*"),
    # Peers that run in environments of their own.
    "autorift": Method(_hash_scripts("autorift.yml", "autorift_process.py"), ""),
    "ticoi": Method(_hash_scripts("ticoi_process.py"), ""),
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
    for path in (root / "gdiv").rglob("*"):
        file = path.relative_to(root / "gdiv").as_posix()
        if path.suffix in SOURCES and (owner := find_owner(file)):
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
