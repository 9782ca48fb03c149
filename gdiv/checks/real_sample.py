"""The folder of ``gdiv sample --real``: the scenes of a Swiss glacier, with its stakes."""

import filecmp
import shutil
import warnings
from pathlib import Path

from gdiv.base.safe_writing import remove_parts, replacing
from gdiv.checks.data_sets import STACKS, make_set
from gdiv.checks.originals import DataError, download
from gdiv.checks.swiss_references import GPS_CREDIT, SURVEYED, read_surveys
from gdiv.checks.swiss_scenes import CREDIT, CRS

STAKES = "stakes.csv"
NOTE = "NOTE.md"


def write_real_sample(glacier: str, parent: Path) -> Path:
    """Write a folder named after a glacier, or complete it; no file of the user is replaced."""
    if glacier not in STACKS:
        raise DataError(f"there is no real sample {glacier!r}; choose from: {', '.join(STACKS)}")
    folder = parent / glacier
    is_empty = not folder.exists() or (folder.is_dir() and not any(folder.iterdir()))
    if not (is_empty or (folder / NOTE).is_file()):
        raise DataError(f"{folder} exists; write the sample to another folder")
    scenes = make_set(STACKS[glacier])
    try:
        folder.mkdir(parents=True, exist_ok=True)
        _copy_scenes(scenes, folder, CREDIT + f"\n{GPS_CREDIT}" * (glacier in SURVEYED))
        if glacier in SURVEYED and not (folder / STAKES).exists():
            _add_stakes(glacier, folder)
    except DataError:
        raise
    except OSError as error:
        raise DataError(f"cannot write to {folder} ({error.strerror}); choose another") from None
    return folder


def _copy_scenes(scenes: Path, folder: Path, credit: str) -> None:
    names = [path.name for path in scenes.iterdir() if path.name != NOTE]
    _, changed, absent = filecmp.cmpfiles(scenes, folder, names, shallow=False)
    if changed:
        raise DataError(
            f"{folder / changed[0]} differs from the sample; remove it, or write the sample to "
            "another folder"
        )
    if not (folder / NOTE).exists():  # first, since it marks a folder that may be completed
        (folder / NOTE).write_text(credit, "utf-8")
    remove_parts(folder, [*names, STAKES])
    for name in absent:
        with replacing(folder / name) as unfinished:
            shutil.copyfile(scenes / name, unfinished)


def _add_stakes(glacier: str, folder: Path) -> None:
    try:
        surveys = read_surveys(glacier, *download("gps"))
    except DataError as error:
        warnings.warn(
            f"the scenes are kept, but the GPS surveys are missing: {error}", stacklevel=3
        )
        return
    with replacing(folder / STAKES) as unfinished:
        surveys.assign(crs=CRS).to_csv(unfinished, index=False)
