"""Commands for user images: describe a folder of scenes, or compute a pair."""

import argparse
import shlex
from pathlib import Path

from gdiv.base.errors import InputError
from gdiv.command.notes import collecting_notes
from gdiv.jobs.output_folder import holding
from gdiv.jobs.outputs import Context, list_written, save_velocity
from gdiv.jobs.replaced import Replaced
from gdiv.scenes.folder import Folder
from gdiv.scenes.folder_items import describe_scenes, format_fates, format_files, write_items


def describe_folder(arguments: argparse.Namespace) -> None:
    """Describe a folder of GeoTIFFs."""
    listed = Folder(Path(arguments.folder))
    scenes, folder, fates = describe_scenes(listed, arguments.bands), listed.root, listed.fates
    print(format_files(scenes), format_fates(folder, fates), sep="\n")
    file = write_items(folder, scenes, arguments.aligned)
    print(
        f"wrote {file}\n"
        f"next: gdiv run GLACIER --source {file}  for a glacier of the catalog, or\n"
        f"      gdiv run --scenes {folder} --outline FILE  for any other glacier"
    )


def render_sample(arguments: argparse.Namespace) -> None:
    """Write sample images, and print the command that computes their velocity."""
    if arguments.real is not None:
        _download_sample(arguments.real, Path(arguments.folder))
        return
    from gdiv.twin.sample_pair import write_sample, write_stack_sample  # they load Numba

    print("rendering the synthetic valley glacier (not satellite data)", flush=True)
    if arguments.stack:
        written = write_stack_sample(Path(arguments.folder))
        scenes, outline, speed = (shlex.quote(file.as_posix()) for file in written)
        print(f"wrote {scenes}, {outline}, {speed}")
        print(f"next: gdiv stack {scenes} --outline {outline} -o velocity")
        return
    files = [shlex.quote(file.as_posix()) for file in write_sample(Path(arguments.folder))]
    reference, secondary, outline, _ = files
    print(f"wrote {', '.join(files)}")
    print(f"next: gdiv pair {reference} {secondary} --outline {outline} -o velocity")


def _download_sample(glacier: str, parent: Path) -> None:
    from gdiv.checks.real_sample import NOTE, STAKES, write_real_sample

    folder = write_real_sample(glacier.lower(), parent)
    scenes = len(list(folder.glob("*.tif")))
    surveys = " and GPS surveys" if (folder / STAKES).exists() else ""
    name = shlex.quote(folder.as_posix())
    print(f"{name} has {scenes} real scenes with an outline{surveys}; credit and terms: {NOTE}")
    print(f"next: gdiv stack {name} -o velocity")


def compute_pair(arguments: argparse.Namespace) -> None:
    """Compute the velocity between two images, with a map and a summary."""
    try:
        with collecting_notes() as notes:
            _compute_pair(arguments, notes)
    except MemoryError:
        raise InputError(
            "the images do not fit into memory; read less of them with an outline: --outline FILE"
        ) from None


def _compute_pair(arguments: argparse.Namespace, notes: list[str]) -> None:
    # Imported here, so that other commands start fast.
    import gdiv
    from gdiv.command.step_reports import show_progress
    from gdiv.maps.summaries import format_summary, summarise_pair
    from gdiv.stack.preparation import MIN_SIDE

    images = gdiv.open_pair(
        arguments.reference,
        arguments.secondary,
        outline=arguments.outline or None,
        stable=arguments.stable or None,
        unstable=arguments.unstable or None,
        dates=tuple(arguments.dates) if arguments.dates else None,
        band=arguments.bands,
        margin=arguments.margin,
    )
    size = f"{images.sizes['x']} x {images.sizes['y']} pixels"
    if min(images.reference.shape) < MIN_SIDE:
        raise InputError(f"the images overlap by {size}; each side needs at least {MIN_SIDE}")
    folder = Path(arguments.output)
    with holding(folder), show_progress() as report:
        print(f"solving {size}", flush=True)
        velocity = gdiv.velocity_from_pair(images, max_speed=arguments.max_speed)
        summary = summarise_pair(images, velocity) | {"notes": notes}
        report("writing files and maps")
        context = Context(image=images.reference.values)
        names = save_velocity(velocity, summary, context, Replaced(folder, arguments.overwrite))
    print(format_summary(summary))
    print(list_written(folder, names))
