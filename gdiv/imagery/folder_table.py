"""Tabulate the metadata that was read from a folder of scenes."""

from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from gdiv.imagery.folder import SceneFile
from gdiv.imagery.pixel_checks import crs_name

__all__ = ["format_files", "short_names"]

#: Printed if scenes have no orbit.
UNKNOWN_ORBITS = (
    "note: some orbits are unknown; scenes of different orbits may be paired, and terrain then "
    "shows apparent motion. An orbit column in scenes.csv prevents this"
)
#: Printed if only some scenes have a cloud mask.
PARTLY_MASKED = (
    "note: no scene is masked for clouds, because some scenes have no cloud mask; move these to "
    "another folder, or leave cloudy scenes out"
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
    if len({bool(scene.classification) for scene in scenes}) > 1:
        lines.append(PARTLY_MASKED)
    if all(scene.scale_assumed for scene in scenes):
        lines.append(ASSUMED_SCALE)
    return "\n".join(lines)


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
