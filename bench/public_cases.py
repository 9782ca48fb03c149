"""The cases of the benchmark that anyone can make, and their scenes."""

from pathlib import Path

from gdiv import load_catalog
from gdiv.catalog import Glacier
from gdiv.validation.benchmark.cases import Case, Split
from gdiv.validation.benchmark.suite import GLACIERS, list_cases
from gdiv.validation.real_data.sets import STACKS, TEXTURES, fetch_together, identify_set

__all__ = ["describe_sources", "fetch_scenes", "list_public"]


def list_public(split: Split) -> list[Case]:
    """List the cases of a split, but not those of published fields: they have no generator."""
    return [case for case in list_cases(split) if case.kind != "published"]


def fetch_scenes() -> Path:
    """Return the folder of the real textures, beside which the stack of Zmutt lies."""
    return fetch_together(*TEXTURES, STACKS["zmutt"]) / "real"


def describe_sources() -> list[str | Glacier]:
    """List the textures and the twins from which the cases are made."""
    twins = [load_catalog().glaciers[name] for names in GLACIERS.values() for name in names]
    return [*map(identify_set, TEXTURES), *twins]
