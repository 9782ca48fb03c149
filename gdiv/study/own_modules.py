"""Find the user's own modules that a notebook imports under ``gdiv run``; they are its inputs."""

import json
import os
import sys
import sysconfig
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from gdiv.base.files import read_record, relative
from gdiv.base.hashes import Measure, measure
from gdiv.base.installation import PACKAGE, environment

#: Environment variable that names the file in which a kernel lists these modules.
LISTING = "GDIV_IMPORTED"
#: Folders of installed libraries.
INSTALLED = tuple(f"{os.sep}{name}{os.sep}" for name in ("site-packages", "dist-packages"))


def list_own_modules(*_: object) -> None:
    """List the imported modules that are neither installed nor gdiv's; called after each cell."""
    known = tuple(f"{folder}{os.sep}" for folder in (PACKAGE, sysconfig.get_path("stdlib")))
    # Asking a lazy module for an attribute would import it.
    files = (getattr(each, "__dict__", {}).get("__file__") for each in list(sys.modules.values()))
    own = [
        file
        for file in files
        if isinstance(file, str)
        and not file.startswith(known)
        and not any(folder in file for folder in INSTALLED)
    ]
    if listing := os.environ.get(LISTING):
        paths = [str(Path(file).absolute()) for file in own]
        Path(listing).write_text(json.dumps({"files": paths}), encoding="utf-8")


@contextmanager
def watching_imports(start: Path) -> Iterator[dict[str, Measure]]:
    """Yield a dictionary that receives the measure of each module, by its path from `start`."""
    modules: dict[str, Measure] = {}
    with tempfile.TemporaryDirectory(prefix="gdiv-imports-") as folder:
        listing, began = Path(folder, "modules.json"), time.time_ns()
        with environment(**{LISTING: str(listing)}):
            yield modules
        # Some libraries generate a module, and remove it when the kernel ends.
        for path in filter(Path.is_file, map(Path, read_record(listing).get("files", []))):
            # The notebook may have used an earlier version of a module that was saved meanwhile.
            is_edited = began < path.stat().st_mtime_ns <= time.time_ns()
            modules[relative(path.resolve(), start)] = [] if is_edited else measure(path)
