"""Claims: the quotable numbers of a run, declared in ``claims.yaml``, in its ``claims.json``."""

import json
import os
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple, TypeAlias, TypedDict

import yaml

from gdiv.base.errors import StudyError
from gdiv.base.files import read_record, write_json
from gdiv.study.stored.run_record import CLAIMS, SHARED, read_run, write_shared
from gdiv.study.stored.workspace import JOURNAL

#: Environment variable with the file that takes the claims of a notebook that runs beside others.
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
    if not file.exists():
        return own
    try:
        return {**json.loads(file.read_text(encoding="utf-8")), **own}
    except ValueError as error:
        raise StudyError(
            f"{file} is damaged ({error}); repeat the command that made it. If that fails too, "
            f"remove it and run.json in the same folder"
        ) from None


def write_claims(folder: Path, claims: Claims) -> None:
    """Write all claims of a run."""
    claims = dict(sorted(claims.items()))
    if JOURNAL in os.environ:  # the run adopts them when the notebook has succeeded
        write_json(Path(os.environ.get(OWN_CLAIMS, folder / CLAIMS)), claims)
    else:
        write_shared(folder, CLAIMS, claims)


def forget_claims(folder: Path, keys: Iterable[str]) -> None:
    """Remove the claims of a notebook before it runs, since it may no longer record them."""
    claims = read_claims(folder)
    if claims:
        forgotten = set(keys)
        write_claims(folder, {key: claim for key, claim in claims.items() if key not in forgotten})


def adopt_claims(folder: Path) -> list[str]:
    """Add the claims of a notebook that has just succeeded to the record; return the new keys."""
    claims = read_claims(folder)
    before = read_run(folder).get(SHARED, {}).get(CLAIMS, {})
    write_shared(folder, CLAIMS, claims)
    return sorted(claims.keys() - before.keys())
