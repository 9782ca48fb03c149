"""The record of a run, ``run.json``: what each step read and wrote when it last succeeded.

Without it, every result would have to be computed again. It therefore has a checksum and a spare
copy. It also holds the content of the two small files that all steps share.
"""

import hashlib
import json
from pathlib import Path
from typing import Any

from gdiv.files import read_record, write_json
from gdiv.formats import FORMAT, FORMAT_KEY, check_format

__all__ = [
    "CLAIMS",
    "RECORD",
    "SHARED",
    "SPARE",
    "UNFINISHED",
    "State",
    "check_record",
    "is_earlier",
    "read_run",
    "read_sealed",
    "write_run",
    "write_sealed",
    "write_shared",
]

#: File in which a run records the last success of each notebook, by its number.
RECORD = "run.json"
SPARE = "run.spare.json"
#: Keys of the checksum, and of the content of the shared files by their names.
CHECKSUM = "checksum"
SHARED = "shared"
#: Entry with the results that each unfinished notebook has set aside, by its number.
UNFINISHED = "unfinished"
#: File of the claims, to which a notebook adds before its success is recorded.
CLAIMS = "claims.json"

State = dict[str, Any]


def read_run(folder: Path) -> State:
    """Read the record of a run, or its spare copy if it is damaged.

    Parameters
    ----------
    folder : Path
        Folder of the run.

    Returns
    -------
    dict
        The record; empty if there is no undamaged one.

    Raises
    ------
    FormatError
        If the run has a newer format.
    """
    return read_sealed(folder / RECORD) or read_sealed(folder / SPARE)


def is_earlier(entry: object) -> bool:
    """Check whether an entry of the record is that of a notebook in format 0 or 1.

    Parameters
    ----------
    entry : Any
        Any value of the record.

    Returns
    -------
    bool
        True if it has a fingerprint, but does not list the inputs from which that was computed.
    """
    return isinstance(entry, dict) and "fingerprint" in entry and "inputs" not in entry


def read_sealed(path: Path) -> State:
    """Read a record and verify its checksum, unless it has format 0 or 1.

    Parameters
    ----------
    path : Path
        File from `write_sealed`.

    Returns
    -------
    dict
        Its content without the checksum; empty if it is missing or damaged.
    """
    state = read_record(path)
    check_format(state.get(FORMAT_KEY), path)
    checksum = state.pop(CHECKSUM, None)
    is_older = checksum is None and FORMAT_KEY not in state
    return state if is_older or checksum == _checksum(state) else {}


def write_sealed(path: Path, state: State) -> None:
    """Write a record with its format and its checksum.

    Parameters
    ----------
    path : Path
        File to write.
    state : dict
        The record.
    """
    state = {FORMAT_KEY: FORMAT} | state
    write_json(path, state | {CHECKSUM: _checksum(state)})


def _checksum(state: State) -> str:
    """Hash of the content of a record."""
    return hashlib.sha256(json.dumps(state, sort_keys=True).encode()).hexdigest()[:16]


def write_run(folder: Path, state: State) -> None:
    """Write the record of a run and its spare copy.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    state : dict
        The record.
    """
    for name in (RECORD, SPARE):
        write_sealed(folder / name, state)


def write_shared(folder: Path, name: str, content: dict[str, Any]) -> None:
    """Write a JSON file that several steps share, and note its content in the record.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    name : str
        Name of the file.
    content : dict
        Its content.
    """
    state = read_run(folder)
    state.setdefault(SHARED, {})[name] = content
    write_run(folder, state)
    write_json(folder / name, content)


def check_record(folder: Path) -> dict[str, str]:
    """Check the record of a run, its spare copy and the shared files.

    Parameters
    ----------
    folder : Path
        Folder of the run.

    Returns
    -------
    dict of str to str
        Fault of each file, by its name; empty if there is none.
    """
    state = read_run(folder)
    whole = {
        name: read_record(folder / name) == content
        for name, content in state.get(SHARED, {}).items()
        if name != CLAIMS or not state.get(UNFINISHED)
    }
    if FORMAT_KEY in state or (not state and (folder / SPARE).exists()):
        whole |= {name: read_sealed(folder / name) == state != {} for name in (RECORD, SPARE)}
    faults = {True: "its content has changed", False: "it is missing"}
    return {name: "" if good else faults[(folder / name).exists()] for name, good in whole.items()}
