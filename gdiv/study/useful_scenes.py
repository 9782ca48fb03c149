"""Every scene of a study that shows some of the ice, for the joint recipe and the stack."""

import warnings
from pathlib import Path

from gdiv.base.errors import counted
from gdiv.imagery.cube import scene_items
from gdiv.imagery.fetching.archive_stack import ArchiveStack
from gdiv.imagery.fetching.stack_cube import most_scenes_of
from gdiv.imagery.files.locations import stored_file
from gdiv.imagery.stac.items import parts_of
from gdiv.images.arrays import Mask
from gdiv.study.study import Study


def fetch_useful(study: Study, ice: Mask, method: str, colours: bool) -> ArchiveStack | None:
    """Fetch the scenes that notebook 01 could read; None if their files are gone."""
    readable = study.open("scenes").dropna(subset="offset").assign(verdict="use")
    joined = scene_items(study.open("items"), readable).values()
    items = [tile for item in joined for tile in parts_of(item)]
    links = (item["assets"][study.source.image]["href"] for item in items)
    if not any("://" in link or stored_file(Path(link)).exists() for link in links):
        warnings.warn(
            f"the files of the scenes are gone, so {method} has only the clear scenes and the one "
            "band of the stored cube; restore them for a better result",
            stacklevel=3,
        )
        return None
    source = study.source
    if source.kind == "twin":  # links must stay within the folder of its scenes
        source = source.model_copy(update={"path": str(study.companions / "items.json")})
    scenes = ArchiveStack(items, source, study.glacier, study.grid, ice, colours=colours)
    scenes.screen(most_scenes_of(study.source))
    scenes.fetch()
    bands = ", ".join(scenes.bands.values())
    print(f"{method} has {counted(len(scenes.used), 'scene')} in {bands}")
    return scenes
