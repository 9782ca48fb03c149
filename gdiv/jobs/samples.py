"""Prepare a folder of scenes: write a sample, or describe the user's files as STAC items."""

import shlex
from pathlib import Path

from gdiv.base.errors import InputError
from gdiv.local.folder import Folder
from gdiv.local.folder_items import describe_scenes, format_files, format_statuses, write_items


def itemise_folder(folder: Path, bands: str, aligned: bool) -> None:
    """Print a table of the scenes in a folder, and write their items."""
    listed = Folder(folder)
    scenes = describe_scenes(listed, bands)
    print(format_files(scenes), format_statuses(listed.root, listed.statuses), sep="\n")
    file = write_items(listed.root, scenes, aligned)
    print(
        f"wrote {file}\n"
        f"next: gdiv stack {_quote(folder)} --outline FILE  to map the glacier, or\n"
        f"      gdiv run --scenes {_quote(folder)} --outline FILE  to run the notebooks on it"
    )


def provide_sample(folder: Path, stack: bool, real: str | None) -> None:
    """Write a pair, a `stack` or a `real` glacier, and print the command for its velocity."""
    if real is None:
        _render_sample(folder, stack)
    elif stack:
        raise InputError("--real already writes a stack; omit --stack")
    else:
        _download_sample(real, folder)


def _download_sample(glacier: str, parent: Path) -> None:
    from gdiv.checks.data_sets import NOTE, write_real_sample  # slow to import
    from gdiv.checks.decade_data import STAKES

    folder = write_real_sample(glacier.lower(), parent)
    scenes, name = len(list(folder.glob("*.tif"))), _quote(folder)
    surveys = " and GPS surveys" if (folder / STAKES).exists() else ""
    print(f"{name} has {scenes} real scenes with an outline{surveys}; credit and terms: {NOTE}")
    print(f"next: gdiv stack {name} -o velocity")


def _render_sample(folder: Path, is_stack: bool) -> None:
    from gdiv.twin.sample_pair import write_sample  # loads Numba

    print("rendering the synthetic valley glacier (not satellite data)", flush=True)
    files = list(map(_quote, write_sample(folder, is_stack)))
    *images, outline, _ = files
    command = " ".join(["stack", images[0]] if is_stack else ["pair", *images])
    print(f"wrote {', '.join(files)}\nnext: gdiv {command} --outline {outline} -o velocity")


def _quote(path: Path) -> str:
    return shlex.quote(path.as_posix())
