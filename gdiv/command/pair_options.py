"""Options of ``gdiv pair`` and ``gdiv stack``."""

import argparse

from gdiv.velocity.annual import MIN_QUALITY

__all__ = ["add_pair_options", "add_stack_options"]


def add_pair_options(command: argparse.ArgumentParser) -> None:
    """Add the options of a single pair."""
    command.add_argument("reference", metavar="REFERENCE", help="image of the earlier date")
    command.add_argument("secondary", metavar="SECONDARY", help="image of the later date")
    command.add_argument(
        "--outline",
        default="",
        metavar="FILE",
        help="polygons of moving terrain; ground outside them is stable",
    )
    command.add_argument(
        "--dates",
        nargs=2,
        metavar=("DATE", "DATE"),
        help="dates of both images; default from the file names; they choose from a time axis",
    )
    command.add_argument(
        "--band",
        default=None,
        metavar="N|NAME",
        help="band of the files, by number or by a name such as red or B04; default near infrared "
        "if so labelled, else the first. Several, separated by commas, are merged",
    )
    command.add_argument(
        "--matcher",
        metavar="NAME",
        help="a matcher from `gdiv matchers`, or your own as module:object; default learned-solver",
    )
    command.add_argument(
        "--network",
        default="",
        metavar="FILE",
        help="weights of your own network for the matcher raft, from gdiv.save_weights",
    )
    command.add_argument(
        "--min-quality",
        type=float,
        default=MIN_QUALITY,
        metavar="Q",
        help=f"remove vectors with a lower local correlation, 0 to 1; default {MIN_QUALITY:g}",
    )
    command.add_argument(
        "--max-error",
        type=float,
        metavar="PX",
        help="remove vectors whose match has a larger standard error, in pixels; inf for no limit; "
        "default 0.5, but --min-quality 0 alone keeps every vector",
    )
    _add_shared_options(command)


def add_stack_options(command: argparse.ArgumentParser) -> None:
    """Add the options of a stack."""
    command.add_argument("folder", metavar="FOLDER", help="folder of scenes, as for gdiv items")
    command.add_argument(
        "--outline",
        default="",
        metavar="FILE",
        help="polygons of the ice; default: the file named outline in the folder",
    )
    command.add_argument(
        "--bands",
        default="",
        metavar="N|NAME,...",
        help="bands, each weighted by what it shows; default near infrared, blue and red",
    )
    command.add_argument(
        "--max-speed",
        type=float,
        metavar="M/YR",
        help="largest speed that is searched for; default 200",
    )
    command.add_argument(
        "--dem",
        default="",
        metavar="FILE",
        help="elevation model, to flag vectors that point uphill",
    )
    command.add_argument(
        "--no-fill", action="store_true", help="leave out the vectors that come from the prior"
    )
    command.add_argument(
        "--cluster",
        default="",
        metavar="ADDRESS",
        help="Dask cluster for the blocks, as for gdiv run",
    )
    _add_shared_options(command)


def _add_shared_options(command: argparse.ArgumentParser) -> None:
    """Add the options of stable ground and of the results."""
    command.add_argument("--stable", default="", metavar="FILE", help="polygons of stable ground")
    command.add_argument(
        "--margin",
        type=float,
        default=100.0,
        metavar="M",
        help="minimum distance of stable ground from the outline in metres; default 100",
    )
    command.add_argument(
        "-o",
        "--output",
        default="velocity",
        metavar="DIR",
        help="folder of the results; files with the same name are replaced; default velocity",
    )
