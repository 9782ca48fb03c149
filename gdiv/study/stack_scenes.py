"""The scenes of a study's stack, read from their source once and kept while it is solved."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import xarray as xr

from gdiv.base.errors import counted
from gdiv.base.files import remove
from gdiv.imagery.cube import scene_items
from gdiv.imagery.fetching.stack_cube import load_stack_cube
from gdiv.imagery.files.locations import stored_file
from gdiv.study.stored.results import locate
from gdiv.study.stored.writing import read_result, write_result
from gdiv.study.study import Study

#: Name of the store among the datasets of a run. It is no result, and is several times their cube.
STORE = "stack-scenes"


@contextmanager
def reading_stack(study: Study) -> Iterator[xr.Dataset]:
    """Provide the lazy cube of all scenes of a study, in the bands of ``gdiv stack``.

    It passes through a store, as the cube of the pairs does: failed reads are repeated, a damaged
    scene is named and left out, and an interrupted download resumes. The store is then removed.
    """
    if not _has_source(study):
        warnings.warn(
            "the files of the scenes are gone, so the stack has only the clear scenes and the one "
            "band of the stored cube; restore them for a better result",
            stacklevel=2,
        )
        yield study.open("cube")
        return
    scenes = study.open("scenes")
    lazy = load_stack_cube(study.open("items"), scenes, study.source, study.grid)
    store = locate(study.folder, f"data/{STORE}.zarr")
    journal = study.folder / "data" / f"{STORE}.journal.json"
    write_result(lazy, store, "dataset", study.glacier.crs, study.marks, journal)
    cube = read_result(store, "dataset")
    bands = ", ".join(cube.band.values)
    print(f"the stack has {counted(cube.sizes['scene'], 'scene')} in {bands}")
    yield cube
    journal.unlink(missing_ok=True)
    remove(store)


def _has_source(study: Study) -> bool:
    """Check whether any readable scene is remote or still on this machine."""
    readable = study.open("scenes").dropna(subset="offset").assign(verdict="use")
    usable = scene_items(study.open("items"), readable).values()
    links = (item["assets"][study.source.image]["href"] for item in usable)
    return any("://" in link or stored_file(Path(link)).exists() for link in links)
