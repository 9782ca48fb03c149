"""Claims: the quotable numbers of a run, declared in ``claims.yaml``, in its ``claims.json``."""

import json
import os
from collections.abc import Mapping
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple, TypeAlias, TypedDict

import yaml

from gdiv.base.errors import StudyError
from gdiv.base.files import read_record
from gdiv.base.safe_writing import write_json
from gdiv.study.stored.run_record import CLAIMS, write_shared

#: Environment variable with the file that takes the claims of a notebook until it has succeeded.
#: There, null hides a claim of the run.
OWN_CLAIMS = "GDIV_OWN_CLAIMS"


class Claim(TypedDict):
    """One quotable number."""

    value: float
    unit: str
    meaning: str


Claims: TypeAlias = dict[str, Claim]


class DeclaredClaim(NamedTuple):
    """One claim, or one per row where the key holds a ``*``."""

    key: str
    unit: str
    meaning: str


_ROWS = yaml.safe_load(Path(__file__).with_suffix(".yaml").read_text(encoding="utf-8"))
DECLARED = tuple(DeclaredClaim(key, *row) for key, row in _ROWS.items())


def find_claim(key: str) -> DeclaredClaim:
    """Look up the declaration of a claim; a ``*`` matches a single part of the key."""
    for claim in DECLARED:
        if fnmatchcase(key, claim.key) and key.count(".") == claim.key.count("."):
            return claim
    raise StudyError(f"no claim {key!r} is declared in gdiv/study/claims.yaml")


def row_claims(prefix: str) -> dict[str, DeclaredClaim]:
    """Collect the declarations ``PREFIX.*.COLUMN`` by their column."""
    return {
        claim.key.rpartition(".")[2]: claim
        for claim in DECLARED
        if claim.key.startswith(f"{prefix}.*.")
    }


def read_claims(folder: Path) -> Claims:
    """Read the claims of a run, if it has any; raise a StudyError if their file is damaged."""
    file = folder / CLAIMS
    own = read_record(Path(os.environ[OWN_CLAIMS])) if OWN_CLAIMS in os.environ else {}
    try:
        shared = json.loads(file.read_text(encoding="utf-8")) if file.exists() else {}
    except ValueError as error:
        raise StudyError(
            f"{file} is damaged ({error}); repeat the command that made it. If that fails too, "
            f"remove it and run.json in the same folder"
        ) from None
    return {key: claim for key, claim in {**shared, **own}.items() if claim}


def change_claims(folder: Path, changes: Mapping[str, Claim | None]) -> None:
    """Add claims to a run, or remove those that are None."""
    if own := os.environ.get(OWN_CLAIMS):
        write_json(Path(own), {**read_record(Path(own)), **changes})
    else:
        claims = sorted({**read_claims(folder), **changes}.items())
        write_shared(folder, CLAIMS, {key: claim for key, claim in claims if claim})
