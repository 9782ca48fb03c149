"""Report what was read from a folder: the metadata of scenes, and the fate of all other files."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from gdiv.imagery.classes import MASK_VOID
from gdiv.imagery.companions import COMPANION_NAMES, find_companions
from gdiv.imagery.elevation import TERRAIN_FILE
from gdiv.imagery.file_bands import FIRST_BAND
from gdiv.imagery.folder import SceneFile
from gdiv.imagery.image_files import mask_kind
from gdiv.imagery.pixel_checks import crs_name
from gdiv.wording import counted

__all__ = ["format_fates", "format_files", "short_names"]

#: Maximum number of files of one subfolder with one fate that are listed by name.
MAX_LISTED = 5
#: Use of the files beside the scenes that are not always read.
USES = {
    "outline": "read by the study, unless --outline or the catalog names another file",
    "rock": "read by the study as stable ground, unless there is a file named stable",
}
#: Printed if scenes have no orbit.
UNKNOWN_ORBITS = (
    "note: some orbits are unknown; scenes of different orbits may be paired, and terrain then "
    "shows apparent motion. An orbit column in scenes.csv prevents this"
)
#: Printed if only some scenes have a cloud mask.
PARTLY_MASKED = (
    "note: a study drops the scenes without a cloud mask of the kind {}, because others have one; "
    "to use all scenes, move the masks to another folder"
)
#: Printed if files state no scale.
ASSUMED_SCALE = (
    "note: the reflectance scale is assumed from the data type, because the files state none. "
    "Matching uses local contrast, which does not depend on the scale"
)


def format_files(scenes: Sequence[SceneFile]) -> str:
    """Format the metadata that was read from the files of a folder as text.

    Parameters
    ----------
    scenes : sequence of SceneFile
        From `describe_files`.

    Returns
    -------
    str
        Table with one row per scene, and notes on missing orbits, cloud masks and scales.
    """
    rows = [
        {
            "file": name,
            "date (UTC)": f"{scene.moment:%Y-%m-%d %H:%M}",
            "orbit": "unknown" if scene.orbit is None else str(scene.orbit),
            "band": f"{scene.band} {scene.band_name}".strip(),
            "type": scene.dtype,
            "no data": f"{scene.nodata:g}, 0" if scene.nodata else "0",
            "reflectance": f"{scene.scale:g} * value"
            + (f" {scene.offset:+g}" if scene.offset else ""),
            "pixel (m)": f"{scene.grid.resolution.x:g}",
            "projection": crs_name(scene.grid),
            "cloud mask": "yes" if scene.classification else "no",
        }
        for name, scene in zip(short_names(scenes), scenes, strict=True)
    ]
    lines = [pd.DataFrame(rows).to_string(index=False)]
    if any(scene.orbit is None for scene in scenes):
        lines.append(UNKNOWN_ORBITS)
    kinds = {mask_kind(scene.classification) for scene in scenes}
    if len(kinds) > 1:
        lines.append(PARTLY_MASKED.format(next(kind for kind in MASK_VOID if kind in kinds)))
    if any(scene.is_near_infrared is False for scene in scenes):
        lines.append(f"note: {FIRST_BAND}")
    resampled = Counter(scene.resampled for scene in scenes if scene.resampled)
    lines += [
        f"note: {counted(count, 'scene')} with {pixels} will be resampled once to square pixels in "
        f"metres, as in the table"
        for pixels, count in resampled.items()
    ]
    if all(scene.scale_assumed for scene in scenes):
        lines.append(ASSUMED_SCALE)
    return "\n".join(lines)


def format_fates(folder: Path, fates: dict[str, str]) -> str:
    """Format the fate of each file of a folder that is not a scene.

    Parameters
    ----------
    folder : Path
        Folder.
    fates : dict of str to str
        From `gdiv.imagery.folder.read_folder`.

    Returns
    -------
    str
        Files under each fate. Many files of one subfolder or archive are counted, not listed.
    """
    groups: dict[str, dict[str, list[str]]] = {}
    used = _companions(folder)
    for name, fate in fates.items():
        groups.setdefault(used.get(name, fate), {}).setdefault(name.split("/")[0], []).append(name)
    lines = []
    for fate, parts in groups.items():
        lines.append(f"{fate}:")
        for part, names in parts.items():
            counts = [f"{len(names)} files in {part}, such as {Path(names[0]).name}"]
            lines += [f"  {line}" for line in (names if len(names) <= MAX_LISTED else counts)]
    return "\n".join(lines)


def _companions(folder: Path) -> dict[str, str]:
    """Use of the files that a study reads beside the scenes, by name."""
    uses = {TERRAIN_FILE: "used for the hillshade, and to flag velocities that point uphill"}
    uses |= dict.fromkeys(("items.json", "catalog.yaml"), "written for the study")
    for name in (*COMPANION_NAMES, "NOTE.md"):
        found = [path.name for path in find_companions(folder, name)]
        uses |= dict.fromkeys(found[1:], f"left out, because {found[0]} is read" if found else "")
        uses |= dict.fromkeys(found[:1], USES.get(Path(name).stem, "read by the study"))
    return uses


def short_names(scenes: Sequence[SceneFile]) -> list[str]:
    """Shorten the names of scenes, since paths in Sentinel-2 products are long.

    Parameters
    ----------
    scenes : sequence of SceneFile
        From `describe_files`.

    Returns
    -------
    list of str
        Names without folders if these are unique; otherwise the full paths.
    """
    names = [Path(scene.name).name for scene in scenes]
    return names if len(set(names)) == len(names) else [scene.name for scene in scenes]
