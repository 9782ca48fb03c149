"""Remove what gdiv has written to the folder of a run, and nothing else."""

from contextlib import suppress
from pathlib import Path

from gdiv.base.files import LOCK, hash_file, list_files, read_record, remove
from gdiv.study.stored import lineage
from gdiv.study.stored.download import ASIDE, SCENES, WRITTEN
from gdiv.study.stored.results import RESULTS, describe_damage, list_outputs, stored_results
from gdiv.study.stored.run_record import CLAIMS, DESCRIPTION, RECORD, REPLACED, SPARE, STORAGE

#: Records and unfinished work, which have no measure. The record of the run goes last.
BOOKKEEPING = (
    *(lineage.FOLDER, "data/*.part", "data/*.journal.json", "notebooks/*.part", "twin.part", ASIDE),
    *("checkpoints/raft*.safetensors", "checkpoints/joint*.safetensors"),
    *(CLAIMS, DESCRIPTION, STORAGE, LOCK, SPARE, RECORD),
)
#: Folders that are measured as a whole, with what a user may have added; and gdiv's files in them.
SHARED_FOLDERS = {
    "twin": (
        "synthetic-*",
        "truth.*",
        "items.json",
        "recipe.json",
        "outline.geojson",
        "stakes.geojson",
    ),
    "checkpoints": (),
}


def _remove_output(folder: Path, name: str) -> None:
    if name not in SHARED_FOLDERS:
        remove(folder / name)
    for pattern in SHARED_FOLDERS.get(name, ()):
        for path in list(folder.glob(f"{name}/{pattern}")):
            remove(path)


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
            _remove_output(folder, name)
    written = read_record(folder / DESCRIPTION).get(WRITTEN, {})
    for file in folder.glob(f"{SCENES}/*"):
        if file.name in written and hash_file(file) == written[file.name]:
            file.unlink()
    for path in [path for pattern in BOOKKEEPING for path in folder.glob(pattern)]:
        remove(path)
    for path in sorted([folder, *folder.rglob("*")], reverse=True):
        with suppress(OSError):  # it is a file, or has one
            path.rmdir()
    return list(list_files(folder))
