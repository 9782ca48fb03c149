"""Remove what gdiv has written to the folder of a run, and nothing else."""

import re
from contextlib import suppress
from pathlib import Path

from gdiv.base.files import list_files
from gdiv.base.safe_writing import LOCK, PART, remove
from gdiv.study.stored import lineage
from gdiv.study.stored.download import ASIDE, list_downloaded
from gdiv.study.stored.results import (
    CHECKPOINT_NAMES,
    OWN_FILES,
    RESULTS,
    describe_damage,
    list_outputs,
    list_own_files,
    stored_results,
)
from gdiv.study.stored.run_record import CLAIMS, DESCRIPTION, RECORD, REPLACED, SPARE, STORAGE

#: Records and unfinished work, which have no measure. The record of the run goes last.
BOOKKEEPING = (
    *(lineage.FOLDER, "data/*.part", "data/*.journal.json", "notebooks/*.part", "twin.part", ASIDE),
    *(".blocks/*.npz", ".blocks/joined"),  # of the stack
    *(CLAIMS, DESCRIPTION, STORAGE, LOCK, SPARE, RECORD),
)
#: Checkpoints, also unfinished ones and those of other settings that a training has set aside.
CHECKPOINT = re.compile(rf"{CHECKPOINT_NAMES}(-replaced(-\d+)?\.safetensors|\.safetensors|{PART})")


def _remove_output(path: Path) -> None:
    """Remove a result; of the twin's folder, into which a user may put files, only gdiv's."""
    if path.name not in OWN_FILES:
        remove(path)
    for name in list_own_files(path):
        remove(path / name)


def clean_run(folder: Path) -> list[str]:
    """Remove a run, but leave and list the files that someone else has added or edited."""
    for place in list(folder.glob(f"{REPLACED}/*")):
        if (place / RECORD).exists():
            clean_run(place)
    makers = {result.maker for result in RESULTS}
    unfinished = [  # only the record of a notebook has its parameters
        name
        for maker in makers
        for name in stored_results(folder, maker)
        if "parameters" in lineage.read_inputs(folder, Path(name).stem)
    ]
    for name, measure in ({name: [] for name in unfinished} | list_outputs(folder)).items():
        is_saved_by_user = name.startswith("data/") and not lineage.maker_of(
            Path(name).stem.removesuffix("-settings")
        )
        is_inside = (folder / name).resolve().is_relative_to(folder.resolve())
        if is_inside and not (is_saved_by_user or describe_damage(folder / name, measure)):
            _remove_output(folder / name)
    checkpoints = [path for path in folder.glob("checkpoints/*") if CHECKPOINT.fullmatch(path.name)]
    for path in [*list_downloaded(folder), *checkpoints]:
        remove(path)
    for path in [path for pattern in BOOKKEEPING for path in folder.glob(pattern)]:
        remove(path)
    for path in sorted([folder, *folder.rglob("*")], reverse=True):
        with suppress(OSError):  # it is a file, or has one
            path.rmdir()
    return list(list_files(folder))
