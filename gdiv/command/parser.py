"""Parser of the ``gdiv`` command."""

import argparse

from gdiv.benchmark.kinds import KINDS
from gdiv.catalog import OWN_CATALOG
from gdiv.command.pair_options import add_pair_options, add_stack_options
from gdiv.command.run_options import (
    add_region_options,
    add_run_options,
    add_scene_options,
    add_study_options,
)
from gdiv.version import __version__

__all__ = ["make_parser"]

EXAMPLES = """\
examples:
  gdiv run mer-de-glace                        the demo on the synthetic twin, no network
  gdiv run argentiere --profile smoke          another glacier, a few minutes
  gdiv run mer-de-glace --profile full         the real archive; needs a GPU, or days with
                                               --train-on-cpu
  gdiv run mer-de-glace --profile paper        like full, with every pair of two seasons, as in
                                               the paper
  gdiv run perito-moreno --source items.json   your own scenes: an ItemCollection of GeoTIFFs, with
                                               outline.geojson in the same folder
  gdiv pair a_2020-08-03.tif b_2021-08-08.tif --outline glacier.gpkg -o velocity
                                               velocity between two images of your own
  gdiv stack my-scenes --outline glacier.gpkg -o velocity
                                               velocity from scenes of several summers; the most
                                               accurate on real ice
  gdiv run --scenes my-scenes --outline glacier.gpkg
                                               the study on a folder of your own scenes
  gdiv search mer-de-glace --source earth-search
                                               estimate scenes, pairs, bytes and minutes of a run
                                               without reading pixels
  gdiv region rgi-11.gpkg --years 2020 2021 -o alps
                                               every glacier in a file: plan and cost; with --run,
                                               also the maps
  gdiv items my-scenes                         describe a folder of your own scenes, for
                                               --source my-scenes/items.json
  gdiv run findel --catalog my.yaml --profile full
                                               a glacier of your own catalog, from an archive
  gdiv run mer-de-glace --matchers ilk,tv-l1   ILK and TV-L1, beside Horn-Schunck, RAFT and DIS,
                                               which every study compares
  gdiv run mer-de-glace --only 06              one notebook, with the results of the others
  gdiv bench --matchers dis,my_package.flow:match
                                               score matchers on pairs with known displacement
A run resumes where it was interrupted: a notebook is skipped if its results are undamaged, and its
inputs, parameters and method have not changed since it succeeded.
"""


def make_parser() -> argparse.ArgumentParser:
    """Parser of the command line."""
    parser = argparse.ArgumentParser(
        prog="gdiv",
        description="Glacier velocity from satellite image pairs.",
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"gdiv {__version__}")
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    run = commands.add_parser(
        "run",
        help="run the study for a glacier",
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    check = commands.add_parser("check", help="check that the stored results are undamaged")
    clean = commands.add_parser("clean", help="remove the folder of a run")
    search = commands.add_parser(
        "search", help="list the scenes and pairs of a run and estimate its cost"
    )
    items = commands.add_parser(
        "items", help="describe a folder of scenes, so that a study can run on it"
    )
    pair = commands.add_parser(
        "pair", help="compute the velocity between two images of any target, from any sensor"
    )
    stack = commands.add_parser(
        "stack", help="compute the velocity of a glacier from all scenes of a folder at once"
    )
    sample = commands.add_parser(
        "sample", help="write two synthetic images and an outline, to try gdiv pair"
    )
    sample.add_argument(
        "folder", nargs="?", default=".", metavar="FOLDER", help="default: the current folder"
    )
    region = commands.add_parser(
        "region", help="plan or run all glaciers in a file of outlines or a catalog"
    )
    bench = commands.add_parser(
        "bench", help="score matchers on pairs with exactly known displacement and on real pairs"
    )
    glaciers = commands.add_parser("glaciers", help="list the glaciers of the catalog")
    commands.add_parser("matchers", help="list the matchers, including those of other packages")
    sources = commands.add_parser("sources", help="list the sources of scenes")
    catalog = commands.add_parser(
        "catalog", help="show the path of the catalog and how to extend it"
    )
    run.add_argument(
        "glacier",
        nargs="?",
        default="",
        metavar="GLACIER",
        help="catalog key; `gdiv glaciers` lists them",
    )
    search.add_argument("glacier", metavar="GLACIER", help="catalog key")
    for command, folders in (
        (check, "a run, a region, a stack or a pair"),
        (clean, "a run or a region"),
    ):
        command.add_argument(
            "glacier", metavar="GLACIER|FOLDER", help=f"catalog key, or folder of {folders}"
        )
    for command in (search, region):
        command.add_argument("--profile", default="full", help="extent of the study; default full")
        command.add_argument(
            "--source",
            default="",
            metavar="NAME|FILE|URL",
            help="as for gdiv run; default: the profile's source",
        )
    search.add_argument("--matchers", default="", metavar="NAME,...", help="as for gdiv run")
    for command in (run, check, clean):
        add_study_options(command)
    add_run_options(run)
    _add_bench_options(bench)
    items.add_argument("folder", metavar="FOLDER", help="folder of GeoTIFFs or *.SAFE products")
    add_scene_options(items)
    add_pair_options(pair)
    add_stack_options(stack)
    for command in (run, pair, stack):
        command.add_argument(
            "--overwrite",
            action="store_true",
            help="discard the results that are replaced; by default they are kept in replaced/",
        )
    add_region_options(region)
    _add_catalog_option(parser, default=None)
    for command in (run, check, clean, search, glaciers, sources, catalog):
        # No default here: it would override the option given before the subcommand.
        _add_catalog_option(command, default=argparse.SUPPRESS)
    return parser


def _add_bench_options(command: argparse.ArgumentParser) -> None:
    """Add the options of the benchmark."""
    command.add_argument(
        "--matchers",  # also --matcher, as in version 0.2.0, because argparse accepts abbreviations
        default="horn-schunck,correlation",
        metavar="NAME,...",
        help="registered matchers, or your own matchers or functions as module:object; default "
        "horn-schunck,correlation. DIS is always added: errors are relative to it",
    )
    command.add_argument(
        "--split",
        choices=("dev", "test"),
        default="dev",
        help="dev (default) to choose settings; test to score once",
    )
    command.add_argument(
        "--cases",
        default="",
        metavar="NAME,...",
        help=f"kinds of cases ({', '.join(KINDS)}) or prefixes of their names; default all",
    )
    command.add_argument(
        "--scenes",
        default="",
        metavar="DIR",
        help="folder with a subfolder per site of real scenes; their cases are skipped by default",
    )
    command.add_argument(
        "--store",
        default="",
        metavar="DIR",
        help="folder for scores and rendered twins, used to resume a benchmark; default in the "
        "user's cache",
    )
    command.add_argument("--output", default="", metavar="FILE", help="write the results as JSON")


def _add_catalog_option(command: argparse.ArgumentParser, default: str | None) -> None:
    """Add the option that names the user's own catalog."""
    command.add_argument(
        "--catalog",
        default=default,
        metavar="FILE",
        help=f"your own catalog, merged with the built-in one; or set {OWN_CATALOG}",
    )
