"""The path of a checkpoint that outlasts its training; this module imports without PyTorch."""

from pathlib import Path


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
