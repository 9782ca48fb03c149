"""Run the study on real scenes and publish its claims and a picture of the speed.

Run `python results/real.py FOLDER [GLACIER ...]`; FOLDER contains one folder of scenes for each of
`SITES`. Claims are published as `published/GLACIER.json`, with a figure of the speed from each
matcher. The scenes may not be redistributed, so the figure does not show them.
"""

import argparse
import shutil
from pathlib import Path

import numpy as np
import xarray as xr
from pictures import save_picture

from gdiv import open_study, run_study
from gdiv.figures import plot_speeds
from gdiv.figures.panels import dark_outline
from gdiv.flow.registry import matcher_label
from gdiv.imagery.local.folder_items import write_items
from gdiv.velocity.mosaic import speed

__all__ = ["SITES", "main"]

PUBLISHED = Path(__file__).parent / "published"
#: Profile, folder of scenes and sensor by glacier of the catalog. For few scenes, smoke suffices.
SITES = {
    "perito-moreno": ("demo", "perito-moreno-2020", "Sentinel-2, rendered as JPEG"),
    "yahtse": ("smoke", "yahtse-2016-west", "Landsat 8"),
    "zmutt": ("smoke", "../swiss/zmutt", "Sentinel-2"),
}
#: Names of the ice streams where a site has several, and their positions as fractions of a panel.
NAMES = {"yahtse": {"Guyot": (0.2, 0.62), "Yahtse": (0.62, 0.84)}}


def publish(glacier: str, profile: str, scenes: str, sensor: str) -> None:
    """Run the study of one glacier and publish its claims and its picture."""
    folder = run_study(glacier, profile, scenes)
    shutil.copy(folder / "claims.json", PUBLISHED / f"{glacier}.json")
    study = open_study(glacier, profile, scenes)
    ice = study.open("masks").glacier.load()
    maps = xr.Dataset(
        {name: speed(study.open(f"mosaic-{name}")).where(ice) for name in study.profile.matchers}
    ).load()
    # Cut off margins without a vector, such as the sea.
    matched = maps.to_array().notnull().any("variable")
    rows, columns = (np.flatnonzero(matched.any(other)) for other in ("x", "y"))
    maps = maps.isel(y=slice(rows[0], rows[-1] + 1), x=slice(columns[0], columns[-1] + 1))
    speeds = {matcher_label(name): values.values for name, values in maps.items()}
    figure = plot_speeds(speeds, maps, study.glacier.speed[1])
    for name, position in NAMES.get(glacier, {}).items():
        style = {"color": "white", "ha": "center", "path_effects": dark_outline()}
        figure.axes[0].annotate(name, position, xycoords="axes fraction", **style)
    pairs = study.open("pairs").query("set == 'validation'")
    period = f"{pairs.reference_date.min():%d %b %Y} to {pairs.secondary_date.max():%d %b %Y}"
    title = (
        f"{study.glacier.label}, real scenes ({sensor})\n{period}; grey: no ice or no vector kept"
    )
    figure.suptitle(title, x=0.01, ha="left")
    save_picture(figure, PUBLISHED / f"{glacier}.png")


def find_items_file(folder: Path) -> Path:
    """Return the items of a folder; plain GeoTIFFs are copied, since it may be read-only."""
    if (folder / "items.json").exists():
        return folder / "items.json"
    copy = PUBLISHED.parent.parent / "runs" / "scenes" / folder.name
    copy.mkdir(parents=True, exist_ok=True)
    for file in folder.iterdir():
        if not (copy / file.name).exists():
            shutil.copyfile(file, copy / file.name)
    return write_items(copy)


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", type=Path, help="folder with a subfolder per site of real scenes")
    parser.add_argument("glacier", nargs="*", default=list(SITES), help="keys of the catalog")
    arguments = parser.parse_args()
    for glacier in arguments.glacier:
        profile, folder, sensor = SITES[glacier]
        publish(glacier, profile, str(find_items_file(arguments.folder / folder)), sensor)


if __name__ == "__main__":
    main()
