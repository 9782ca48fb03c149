"""The one way to real data for benches, tests and notebooks.

A set is a file or folder with a name such as ``swiss/rhone``. It is taken from the user's own
folder of data if that has it, and is otherwise made from its originals, in the cache. Run this
module to fetch some sets, by default all, and to print their paths.
"""

import argparse
import os
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from gdiv.base.errors import FixableError
from gdiv.base.files import cache_folder
from gdiv.base.home import expand_home
from gdiv.base.installation import checkout
from gdiv.base.safe_writing import replacing
from gdiv.checks.originals import DataError, download
from gdiv.checks.swiss_references import (
    DEVELOPMENT_SITES,
    MILLAN_CREDIT,
    MILLAN_GRIDS,
    TEST_SITES,
    read_cells,
    write_surveys,
)
from gdiv.checks.swiss_scenes import CROPS, write_stack

#: Environment variable that names the user's own folder; by default ``shared`` beside a checkout.
FOLDER_VARIABLE = "GDIV_DATA"
#: Raise it when a conversion gives other values, so that caches and published results follow.
VERSION = "1"
#: Set of each Swiss glacier. Those in ``more-ice`` are for tests alone.
STACKS = {
    glacier: f"{'more-ice' if glacier in ('ischmeer', 'silvretta') else 'swiss'}/{glacier}"
    for glacier in CROPS
}
RHONE_GPS = "swiss/rhone-gps.csv"
RHONE_TEST_GPS = "sources/rhone-gps-test.csv"
SILVRETTA_GPS = "more-ice/silvretta-gps.csv"
MILLAN = "more-ice/millan"


class Conversion(NamedTuple):
    """The name of some originals, and the function that writes a set from them."""

    originals: str
    write: Callable[[Sequence[Path], Path], None]


def _write_millan(originals: Sequence[Path], folder: Path) -> None:
    folder.mkdir()
    for glacier, number in MILLAN_GRIDS.items():
        cells = read_cells(originals[number], fetch_stack(glacier) / "outline.geojson")
        cells.to_csv(folder / f"{glacier}.csv", index=False)
    (folder / "NOTE.md").write_text(MILLAN_CREDIT, "utf-8")


SETS = {
    **{name: Conversion(name, partial(write_stack, key)) for key, name in STACKS.items()},
    RHONE_GPS: Conversion("gps", partial(write_surveys, "rhone", DEVELOPMENT_SITES)),
    RHONE_TEST_GPS: Conversion("gps", partial(write_surveys, "rhone", TEST_SITES)),
    SILVRETTA_GPS: Conversion("gps", partial(write_surveys, "silvretta", ())),
    MILLAN: Conversion(MILLAN, _write_millan),
}


def find_own(name: str) -> Path | None:
    """Find a set in the user's own folder, which may also hold data without a public original."""
    root = checkout()
    folder = expand_home(os.environ.get(FOLDER_VARIABLE)) or (root and root.parent / "shared")
    return Path(folder, name).absolute() if folder and Path(folder, name).exists() else None


def find_set(name: str) -> Path | None:
    """Find a set that is already on this machine; nothing is downloaded."""
    cached = _cache() / name
    return find_own(name) or (cached if cached.exists() else None)


def fetch_set(name: str) -> Path:
    """Return the file or folder of a set, after a download if it is absent."""
    return find_set(name) or make_set(name)


def fetch_stack(glacier: str) -> Path:
    """Return the folder of the scenes of a Swiss glacier."""
    return fetch_set(STACKS[glacier])


def make_set(name: str) -> Path:
    """Make a set from its originals, unless the cache has it."""
    if name not in SETS:
        raise DataError(f"{name} cannot be downloaded; name a folder with it in {FOLDER_VARIABLE}")
    path = _cache() / name
    if not path.exists():
        originals = download(SETS[name].originals)
        path.parent.mkdir(exist_ok=True)
        with replacing(path) as unfinished:
            SETS[name].write(originals, unfinished)
    return path


def _cache() -> Path:
    return cache_folder(f"real-{VERSION}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", default=SETS, metavar="SET", help=", ".join(SETS))
    try:
        for name in parser.parse_args().names:
            print(fetch_set(name))
    except FixableError as error:
        sys.exit(f"gdiv: {error}")
