"""Decide whether a file or store is still as gdiv wrote it; only then may gdiv discard it.

A folder of results records the measure of each of its files. A single file, such as an export, has
no record beside it, so its measure is noted in the user's cache. A file without a record or a note
counts as edited, so that the loss of either never costs the user a file.
"""

import json
import re
from contextlib import suppress
from pathlib import Path

from gdiv.base.files import Location, list_files, read_record
from gdiv.base.hashes import Measure, describe_damage, is_measured, locate_note

#: Folder in the cache with the measures of single files.
WRITTEN = "written"
#: End of the name of a chunk that Zarr was writing when its process was killed.
PARTIAL_CHUNK = re.compile(r"\.[0-9a-f]{32}\.partial$")


def is_unchanged(path: Location, recorded: Measure, is_thorough: bool = False) -> bool:
    """Check that a file or store has its recorded measure, and that nothing was added to it."""
    if not recorded or is_link(path):
        return False
    return not describe_damage(path, recorded, is_thorough) and not list_added(path)


def is_link(path: Location) -> bool:
    """Recognise a symbolic link, which is always the user's."""
    return isinstance(path, Path) and path.is_symlink()


def list_added(path: Location) -> list[str]:
    """List the files within a store or a folder that its measure leaves out, such as a README."""
    if not path.is_dir():
        return []
    unmeasured = (name for name in list_files(path) if not is_measured(path, name))
    return [name for name in unmeasured if not PARTIAL_CHUNK.search(name)]


def note_written(path: Path, measured: Measure) -> None:
    """Note the measure of a single file or store that gdiv has just written."""
    with suppress(OSError):  # without the note, the next writer keeps a copy
        locate_note(WRITTEN, path).write_text(json.dumps({"measure": measured}), encoding="utf-8")


def is_as_written(path: Path) -> bool:
    """Check a single file or store against the measure from `note_written`."""
    try:
        noted = read_record(locate_note(WRITTEN, path))
    except OSError:
        return False
    return is_unchanged(path, noted.get("measure", []), is_thorough=True)
