"""Checksums of files that a command writes outside a run: those of a pair, a region's summary."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from gdiv.study.integrity import find_damage, measure_size
from gdiv.study.replaced import Replaced
from gdiv.study.run_record import read_sealed, write_sealed

__all__ = ["CHECKSUMS", "check_outputs", "recording_outputs"]

#: File of the record. It is not that of a run, because ``gdiv clean`` removes the folder of a run.
CHECKSUMS = "checksums.json"


@contextmanager
def recording_outputs(
    folder: Path, names: Sequence[str], content: str, overwrite: bool = False
) -> Iterator[None]:
    """Keep the files that a block replaces, and record those that it writes.

    Parameters
    ----------
    folder : Path
        Folder of the files.
    names : sequence of str
        Names of the files and stores that the block may write.
    content : str
        Hash of what they show. Undamaged files with the same content are not kept.
    overwrite : bool, optional
        Keep nothing.

    Yields
    ------
    None
        The block writes the files.
    """
    past = read_sealed(folder / CHECKSUMS)
    measures = past.get("measures", {})
    is_repeated = past.get("content") == content
    earlier = list(find_damage(folder, measures)) if is_repeated else [*names, *measures]
    replaced = Replaced(folder, overwrite)
    if replaced.set_aside(earlier):
        print(f"earlier results are kept in {folder / replaced.name}")
    yield
    measures = {name: measure_size(folder / name) for name in names if (folder / name).exists()}
    write_sealed(folder / CHECKSUMS, {"content": content, "measures": measures})


def check_outputs(folder: Path) -> dict[str, str]:
    """Check the files that `recording_outputs` has recorded.

    Parameters
    ----------
    folder : Path
        Folder of the files.

    Returns
    -------
    dict of str to str
        Fault of each file, by its name; empty if there is none.
    """
    if not (folder / CHECKSUMS).exists():
        return {}
    measures = read_sealed(folder / CHECKSUMS).get("measures")
    if measures is None:
        return {CHECKSUMS: "its content has changed"}
    return dict.fromkeys(measures, "") | find_damage(folder, measures)
