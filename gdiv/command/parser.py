"""Subcommands, options and help of the ``gdiv`` command."""

import argparse
import re
from typing import Any

from gdiv.base.installation import OWN_CATALOG, __version__
from gdiv.maps import TARGETS

#: Defaults of the library, repeated so that the help loads none of it; a test compares them.
MAX_SCENES = 30
MIN_AREA = 1.0
CORE_HOUR = 0.05
GIGABYTE_MONTH = 0.023
EXAMPLES = """\
examples:
  any glacier, from a public archive; also by RGI identifier or LON,LAT
    gdiv glacier Hintereisferner
  a folder of scenes; here synthetic ones, without a network
    gdiv sample --stack
    gdiv stack my-scenes --outline glacier.gpkg -o velocity
  has it slowed, at these points or in these polygons?
    gdiv series velocity --at stakes.gpkg
  the result for a GIS or a model
    gdiv export velocity --for qgis
  the study in notebooks, on a synthetic glacier
    gdiv run synthetic
"""
RUN_EXAMPLES = """\
examples:
  the demo, and a shorter run of it; both offline
    gdiv run synthetic
    gdiv run synthetic --profile smoke
  the paper's glacier, from a public archive
    gdiv run mer-de-glace
  any glacier by its name, from a public archive
    gdiv run Hintereisferner --years 2019 2023
  real scenes from a public archive, compared with GPS
    gdiv run rhone
  the paper's method at its size; needs a GPU, or days with --train-on-cpu
    gdiv run mer-de-glace --profile paper
  your own scenes, items or glacier
    gdiv run --scenes my-scenes --outline glacier.gpkg
    gdiv run perito-moreno --source items.json
    gdiv run findel --catalog my.yaml --profile full
  one notebook, with the results of the others
    gdiv run synthetic --only 06

An interrupted run resumes: a notebook is skipped if its results are undamaged,
and its inputs, parameters and method have not changed since it succeeded.
"""


def make_parser() -> argparse.ArgumentParser:
    """Parser of the command line."""
    parser = argparse.ArgumentParser(
        prog="gdiv",
        description="Glacier velocity with its errors, from stacks of satellite images.",
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"gdiv {__version__}")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    glacier = commands.add_parser(
        "glacier", help="compute the velocity of any glacier by its name, from a public archive"
    )
    _add_glacier_options(glacier)
    stack = commands.add_parser(
        "stack", help="compute the velocity of a glacier from all scenes of a folder at once"
    )
    run = commands.add_parser(
        "run",
        help="run the study for a glacier",
        epilog=RUN_EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    check = commands.add_parser("check", help="check that the stored results are undamaged")
    clean = commands.add_parser("clean", help="remove a run, except for your own files")
    search = commands.add_parser(
        "search", help="list the scenes and pairs of a run and estimate its cost"
    )
    items = commands.add_parser(
        "items", help="describe a folder of scenes, so that a study can run on it"
    )
    pair = commands.add_parser(
        "pair", help="compute the velocity between two images of any target and sensor"
    )
    _add_series_options(
        commands.add_parser(
            "series", help="say whether the ice has slowed at points, areas or gates"
        )
    )
    _add_export_options(
        commands.add_parser("export", help="write a velocity for netCDF, IGM, OGGM or QGIS")
    )
    sample = commands.add_parser("sample", help="write synthetic or real scenes, to try gdiv stack")
    kind = sample.add_mutually_exclusive_group()
    kind.add_argument(
        "--real",
        metavar="GLACIER",
        help="download Sentinel-2 scenes of a Swiss glacier into GLACIER/, such as rhone (36 MB)",
    )
    kind.add_argument(
        "--stack", action="store_true", help="also write my-scenes/, of three summers"
    )
    sample.add_argument(
        "folder", nargs="?", default=".", metavar="FOLDER", help="default: the current folder"
    )
    region = commands.add_parser(
        "region", help="plan or map the glaciers of a file, and join them in an atlas"
    )
    glaciers = commands.add_parser("glaciers", help="list the glaciers of the catalog")
    sources = commands.add_parser("sources", help="list the sources of scenes")
    catalog = commands.add_parser(
        "catalog", help="show the path of the catalog and how to extend it"
    )
    run.add_argument(
        "glacier",
        nargs="*",
        default="",
        action=_JoinWords,
        metavar="GLACIER",
        help="a key of `gdiv glaciers`, or any glacier as for `gdiv glacier`",
    )
    for command in (run, search, check, clean):
        command._negative_number_matcher = glacier._negative_number_matcher
    _add_seasons(run, "first and last season of a glacier outside the catalog")
    copy = commands.add_parser("notebooks", help="copy the notebooks of the study into a folder")
    copy.add_argument(
        "folder", nargs="?", default="notebooks", metavar="FOLDER", help="default: %(default)s"
    )
    search.add_argument(
        "glacier", nargs="+", action=_JoinWords, metavar="GLACIER", help="as for gdiv run"
    )
    for command, folders in (
        (check, "a run, a region, a stack or a pair"),
        (clean, "a run or a region"),
    ):
        command.add_argument(
            "glacier",
            nargs="+",
            action=_JoinWords,
            metavar="GLACIER|FOLDER",
            help=f"as for gdiv run, or the folder of {folders}",
        )
    for command in (search, region):
        command.add_argument("--profile", default="full", help="extent of the study; default full")
        _add_text(
            command, "--source", "NAME|FILE|URL", "as for gdiv run; default: the glacier's source"
        )
    for command in (run, check, clean):
        add_study_options(command)
    add_run_options(run)
    items.add_argument("folder", metavar="FOLDER", help="folder of GeoTIFFs or *.SAFE products")
    add_scene_options(items)
    add_pair_options(pair)
    add_stack_options(stack)
    for command in (glacier, run, pair, stack):
        command.add_argument(
            "--overwrite",
            action="store_true",
            help="discard gdiv's earlier results; by default they are kept in replaced/",
        )
    add_region_options(region)
    _add_catalog_option(parser, default=None)
    for command in (glacier, run, check, clean, search, glaciers, sources, catalog):
        # No default here: it would override the option given before the subcommand.
        _add_catalog_option(command, default=argparse.SUPPRESS)
    return parser


class _JoinWords(argparse.Action):
    """Read a name without quotes as one text."""

    def __call__(self, parser: Any, namespace: Any, values: Any, option_string: Any = None) -> None:
        setattr(namespace, self.dest, " ".join(values))


def _add_text(command: argparse.ArgumentParser, option: str, metavar: str, meaning: str) -> None:
    command.add_argument(option, default="", metavar=metavar, help=meaning)


def _add_years(command: argparse.ArgumentParser, meaning: str) -> None:
    command.add_argument("--years", type=int, nargs=2, metavar=("FIRST", "LAST"), help=meaning)


def _add_seasons(command: argparse.ArgumentParser, meaning: str) -> None:
    _add_years(command, meaning)
    command.add_argument(
        "--season",
        nargs=2,
        metavar="MM-DD",
        help="first and last day of the snow-free season; by default chosen from the place",
    )


def _add_glacier_options(command: argparse.ArgumentParser) -> None:
    # Before Python 3.14, argparse takes a western position such as -73.1,-50.5 for an option.
    command._negative_number_matcher = re.compile(r"-\d")
    command.add_argument(
        "glacier",
        nargs="+",
        metavar="GLACIER",
        help='NAME, "NAME, COUNTRY", an identifier of RGI 6 or 7, LON,LAT, or a file of polygons',
    )
    _add_seasons(command, "first and last season; default: the latest five")
    _add_text(command, "--source", "NAME|FILE|URL", "as for gdiv run; default: a public archive")
    command.add_argument(
        "--max-scenes",
        type=int,
        default=MAX_SCENES,
        metavar="N",
        help="use only the clearest N scenes of each season; default %(default)s",
    )
    command.add_argument("--plan", action="store_true", help="only state the scenes and the cost")
    command.add_argument(
        "--quick", action="store_true", help="a preview from a few scenes at half the resolution"
    )
    _add_text(command, "--stakes", "FILE", "stakes or GPS to compare each year with")
    _add_solver_options(command)
    _add_shared_options(command, output="")


def _add_series_options(command: argparse.ArgumentParser) -> None:
    command._negative_number_matcher = re.compile(r"-\d")
    add = command.add_argument
    add("product", help="output folder of gdiv, or a velocity.zarr")
    add(
        "--at",
        nargs="+",
        action="extend",
        default=[],
        metavar="PLACE",
        help="files of points, polygons or gates, or LON,LAT (default: all ice)",
    )
    add("--thickness", metavar="M", help="metres or a raster; gates then have their flux")
    add("--thickness-error", metavar="M", help="its error, in the same form")
    add(
        "--depth-factor",
        type=float,
        metavar="F",
        help="1 if the ice only slides, 0.8 if not at all",
    )
    add(
        "-o",
        "--output",
        metavar="PATH",
        help="table, or folder (default: series.csv in the product)",
    )


def _add_export_options(command: argparse.ArgumentParser) -> None:
    add = command.add_argument
    add("product", help="output folder of gdiv, or a velocity.zarr")
    add("--for", dest="target", required=True, choices=TARGETS, help="program or format")
    add("-o", "--output", metavar="PATH", help="file, or folder for QGIS (default: in the product)")
    add("--year", type=int, help="one year of a stack instead of its mean")
    add("--grid", metavar="FILE", help="IGM's input.nc, OGGM's gridded_data.nc, or a GeoTIFF")
    add("--crs", help="projection of the export, such as EPSG:2056")
    add("--resolution", type=float, metavar="M", help="size of its cells in metres")
    add("--dem", metavar="FILE", help="elevation model, as the surface for IGM")
    add("--keep-flagged", action="store_true", help="keep the vectors in doubt too")
    add("--overwrite", action="store_true", help="replace an earlier export")


def _add_catalog_option(command: argparse.ArgumentParser, default: str | None) -> None:
    command.add_argument(
        "--catalog",
        default=default,
        metavar="FILE",
        help=f"your own catalog, merged with the built-in one; or set {OWN_CATALOG}",
    )


def add_study_options(command: argparse.ArgumentParser) -> None:
    """Add the options that identify a study."""
    command.add_argument(
        "--profile",
        default="demo",
        help="extent of the study: smoke, demo (default), full or paper",
    )
    _add_text(
        command,
        "--source",
        "NAME|FILE|URL",
        "source of the scenes: a name from `gdiv sources`, an ItemCollection or a STAC API; "
        "prefix it with NAME@ if its assets are named as in the source NAME",
    )
    # The notebooks and the messages of a study call this folder its workspace.
    command.add_argument(
        "-o",
        "--output",
        "--workspace",
        dest="workspace",
        default="",
        metavar="DIR",
        help="folder of the run; default runs/GLACIER-PROFILE",
    )


def add_run_options(command: argparse.ArgumentParser) -> None:
    """Add the options that apply only to a run."""
    _add_text(
        command,
        "--scenes",
        "FOLDER",
        "folder of your own GeoTIFFs or *.SAFE products, instead of GLACIER and --source; "
        "needs --outline",
    )
    _add_text(command, "--outline", "FILE", "polygons of the ice; required with --scenes")
    command.add_argument(
        "--max-speed",
        type=float,
        default=100.0,
        metavar="M/YR",
        help="maximum expected speed with --scenes, for the colour limits; default 100",
    )
    add_scene_options(command)
    _add_text(command, "--only", "NN,...", "run these notebooks, even if nothing has changed")
    _add_text(
        command,
        "--cluster",
        "ADDRESS|local:N",
        "Dask scheduler to use, or N worker processes on this machine; default: environment "
        "variable DASK_SCHEDULER_ADDRESS, else threads on this machine",
    )
    _add_text(
        command,
        "--store",
        "URL",
        "where to store the datasets, such as s3://bucket/run, for workers without access to "
        "the folder of the run; default in that folder",
    )
    _add_text(command, "--notebooks", "DIR", "run your own copies, as from gdiv notebooks")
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
        help="set a notebook parameter, such as filter=none",
    )


def add_scene_options(command: argparse.ArgumentParser) -> None:
    """Add the options that describe the scenes of a folder."""
    command.add_argument(
        "--bands",
        default="",
        metavar="N|NAME",
        help="one band to match: number or name in multi-band files, or part of the file names of "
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
    _add_seasons(command, "first and last season")
    _add_text(
        command, "--only", "NAME,...", "only these glaciers, of any area, by name or identifier"
    )
    command.add_argument(
        "--min-area",
        type=float,
        default=MIN_AREA,
        metavar="KM2",
        help="minimum area; default 1 km²",
    )
    command.add_argument("--run", action="store_true", help="run the plan; repeat to resume")
    command.add_argument(
        "--workers",
        type=int,
        default=1,
        metavar="N",
        help="glaciers, or groups of neighbours, that run in parallel; default 1",
    )
    _add_text(command, "--cluster", "ADDRESS|local:N", "as for gdiv run")
    _add_text(command, "--store", "URL", "as for gdiv run")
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


def add_pair_options(command: argparse.ArgumentParser) -> None:
    """Add the options of a single pair."""
    command.add_argument("reference", metavar="REFERENCE", help="image of the earlier date")
    command.add_argument("secondary", metavar="SECONDARY", help="image of the later date")
    _add_text(
        command, "--outline", "FILE", "polygons of moving terrain; ground outside them is stable"
    )
    command.add_argument(
        "--dates",
        nargs=2,
        metavar=("DATE", "DATE"),
        help="dates of both images; default from the file names; they choose from a time axis",
    )
    command.add_argument(
        "--bands",
        metavar="N|NAME,...",
        help="band of the files, by number or by a name such as red or B04; default near infrared "
        "if so labelled, else the first. Several, separated by commas, are merged",
    )
    _add_max_speed(command)
    _add_shared_options(command)


def add_stack_options(command: argparse.ArgumentParser) -> None:
    """Add the options of a stack."""
    command.add_argument("folder", metavar="FOLDER", help="folder of scenes, as for gdiv items")
    _add_years(command, "first and last season; default: all")
    _add_text(
        command,
        "--outline",
        "FILE",
        "polygons of the ice; default: the file named outline in the folder",
    )
    _add_text(
        command,
        "--bands",
        "N|NAME,...",
        "bands, each weighted by what it shows; default near infrared, blue and red",
    )
    _add_text(
        command,
        "--stakes",
        "FILE",
        "stakes or GPS to compare each year with; default: the file named stakes in the folder",
    )
    _add_solver_options(command)
    _add_shared_options(command)


def _add_max_speed(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--max-speed",
        type=float,
        metavar="M/YR",
        help="limit of the search, m/yr, which vectors may exceed; by default it widens itself",
    )


def _add_solver_options(command: argparse.ArgumentParser) -> None:
    _add_max_speed(command)
    _add_text(command, "--dem", "FILE", "elevation model, to flag vectors that point uphill")
    _add_text(command, "--compare", "FILE", "map of speed to draw beside the profile")
    _add_text(command, "--compare-period", "TEXT", "its years, such as '2017 to 2018'")
    command.add_argument(
        "--no-fill", action="store_true", help="leave out the vectors that come from the prior"
    )
    _add_text(command, "--cluster", "ADDRESS", "Dask cluster for the blocks, as for gdiv run")


def _add_shared_options(command: argparse.ArgumentParser, output: str = "velocity") -> None:
    _add_text(command, "--stable", "FILE", "polygons of stable ground")
    _add_text(
        command, "--unstable", "FILE", "polygons of other moving terrain, which is not stable"
    )
    command.add_argument(
        "--margin",
        type=float,
        metavar="M",
        help="minimum distance of stable ground from the outline in metres; default 100, or ten "
        "pixels where that leaves little ground",
    )
    command.add_argument(
        "-o",
        "--output",
        default=output,
        metavar="DIR",
        help="folder of the results; earlier ones are kept in its replaced/; default "
        + (output or "the name of the glacier"),
    )
