"""The path of a checkpoint that outlasts its training; this module imports without PyTorch."""

import json
from pathlib import Path

from gdiv.base.ownership import is_as_written

#: Entry in the record of a kept checkpoint that names its caller.
FINISHED_FOR = "finished_for"


class KeptCheckpoint(Path):
    """A checkpoint that its caller removes, once the work that follows the training is done.

    If that work is interrupted, the training repeats only its last step. The `caller` identifies
    the code of the loop, so that an edited loop never receives the old weights.
    """

    caller = ""


def keep_checkpoint(path: Path, caller: str) -> KeptCheckpoint:
    """Ask a training to leave its checkpoint at a path for a `caller`."""
    kept = KeptCheckpoint(path)
    kept.caller = caller
    return kept


def list_checkpoints(folder: Path) -> dict[Path, bool]:
    """List the unchanged checkpoints in a folder, and whether their training has finished."""
    found = {}
    for path in filter(is_as_written, folder.glob("*.safetensors")):
        from safetensors import safe_open  # only installations that have trained need it

        with safe_open(path, "numpy") as file:
            record = (file.metadata() or {}).get("run")
        if record:  # weights have none
            found[path] = FINISHED_FOR in json.loads(record)
    return found
