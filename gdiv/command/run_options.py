"""Options of the commands that run a study, or the studies of a region."""

import argparse

from gdiv.region.glaciers import MIN_AREA
from gdiv.region.plan import CORE_HOUR, GIGABYTE_MONTH

__all__ = ["add_region_options", "add_run_options", "add_scene_options", "add_study_options"]


def add_study_options(command: argparse.ArgumentParser) -> None:
    """Add the options that identify a study."""
    command.add_argument(
        "--profile",
        default="demo",
        help="extent of the study: smoke, demo (default), full or paper",
    )
    command.add_argument(
        "--source",
        default="",
        metavar="NAME|FILE|URL",
        help="source of the scenes: a name from `gdiv sources`, an ItemCollection or a STAC API; "
        "prefix it with NAME@ if its assets are named as in the source NAME",
    )
    command.add_argument(
        "--workspace",
        default="",
        metavar="DIR",
        help="folder of the run; default runs/GLACIER-PROFILE",
    )


def add_run_options(command: argparse.ArgumentParser) -> None:
    """Add the options that apply only to a run."""
    command.add_argument(
        "--scenes",
        default="",
        metavar="FOLDER",
        help="folder of your own GeoTIFFs or *.SAFE products, instead of GLACIER and --source; "
        "needs --outline",
    )
    command.add_argument(
        "--outline", default="", metavar="FILE", help="polygons of the ice; required with --scenes"
    )
    command.add_argument(
        "--speed",
        type=float,
        default=100.0,
        metavar="M/YR",
        help="maximum expected speed with --scenes, for the colour limits; default 100",
    )
    add_scene_options(command)
    command.add_argument(
        "--only",
        default="",
        metavar="NN,...",
        help="run these notebooks, even if nothing has changed",
    )
    command.add_argument(
        "--cluster",
        default="",
        metavar="ADDRESS|local:N",
        help="Dask scheduler to use, or N worker processes on this machine; default: environment "
        "variable DASK_SCHEDULER_ADDRESS, else threads on this machine",
    )
    command.add_argument(
        "--store",
        default="",
        metavar="URL",
        help="where to store the datasets, such as s3://bucket/run, for workers without access to "
        "the folder of the run; default in that folder",
    )
    command.add_argument(
        "--matchers",
        default="",
        metavar="NAME,...",
        help="matchers to compare, from `gdiv matchers`; default from the profile; horn-schunck, "
        "raft and dis are always included",
    )
    command.add_argument(
        "--train-on-cpu",
        action="store_true",
        help="if there is no GPU, train on the CPU even if that takes more than an hour",
    )
    command.add_argument(
        "-p",
        "--parameter",
        action="append",
        default=[],
        metavar="NAME=VALUE",
        help="set a notebook parameter",
    )


def add_scene_options(command: argparse.ArgumentParser) -> None:
    """Add the options that describe the scenes of a folder."""
    command.add_argument(
        "--band",
        default="",
        metavar="N|NAME",
        help="band to match: number or name in multi-band files, or part of the file names of "
        "single-band files; default near infrared, found by name",
    )
    command.add_argument(
        "--aligned",
        action="store_true",
        help="the scenes are co-registered: keep pairs that lack stable ground, uncorrected",
    )


def add_region_options(command: argparse.ArgumentParser) -> None:
    """Add the options of a region."""
    command.add_argument(
        "glaciers", metavar="FILE", help="outlines, such as a region of RGI; or a catalog, *.yaml"
    )
    command.add_argument(
        "--years", type=int, nargs=2, metavar="YEAR", help="two seasons to compare"
    )
    command.add_argument(
        "--min-area",
        type=float,
        default=MIN_AREA,
        metavar="KM2",
        help="minimum area; default 1 km²",
    )
    command.add_argument(
        "--season",
        nargs=2,
        metavar="MM-DD",
        help="first and last day of the snow-free season; default: local summer",
    )
    command.add_argument(
        "--matcher",
        default="raft",
        metavar="NAME",
        help="matcher, or stack to solve all scenes from the first year to the last; default raft",
    )
    command.add_argument("--run", action="store_true", help="run the plan; repeat to resume")
    command.add_argument(
        "--workers", type=int, default=1, metavar="N", help="glaciers run in parallel; default 1"
    )
    command.add_argument("--cluster", default="", metavar="ADDRESS|local:N", help="as for gdiv run")
    command.add_argument("--store", default="", metavar="URL", help="as for gdiv run")
    command.add_argument(
        "--core-hour",
        type=float,
        default=CORE_HOUR,
        metavar="USD",
        help="price per core-hour; default %(default)s",
    )
    command.add_argument(
        "--gigabyte-month",
        type=float,
        default=GIGABYTE_MONTH,
        metavar="USD",
        help="price of storing a gigabyte for a month; default %(default)s",
    )
    command.add_argument(
        "-o",
        "--output",
        default="region",
        metavar="FOLDER",
        help="folder of the region; default region",
    )
