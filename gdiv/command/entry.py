"""Entry of the ``gdiv`` command, with the subcommands that only print lists."""

import argparse
import atexit
import ctypes
import errno
import gc
import os
import sys
import warnings

from gdiv.base.errors import FixableError
from gdiv.base.home import expand_home
from gdiv.base.installation import has_address_cap
from gdiv.catalog import CATALOG_FILE, OWN_CATALOG, load_catalog, own_catalog
from gdiv.command import export, regions, scenes, studies
from gdiv.command.parser import make_parser
from gdiv.study.stored.cluster import environment

CATALOG_HELP = f"""\
The built-in catalog is
  {CATALOG_FILE}
To add glaciers, sources or profiles, write them to a YAML file of the same format and pass it with
--catalog FILE or the environment variable {OWN_CATALOG}; its entries are merged with the built-in
ones."""
#: Exit status of a command that the user has interrupted: 128 + SIGINT, as in shells.
INTERRUPTED = 130
#: Commands that resume after an interruption, and the note that is printed then.
RESUMED = ("glacier", "run", "region")
RESUMES = "; the same command resumes from here"
#: Thresholds of the garbage collector, which otherwise spends seconds on imports and on Numba.
COLLECTIONS = (5000, 10, 100)


def show_glaciers(arguments: argparse.Namespace) -> None:
    """List the glaciers."""
    for key, glacier in load_catalog().glaciers.items():
        years = ", ".join(map(str, glacier.years.seasons))
        print(
            f"{key:<15}{glacier.label}, {glacier.country}: {glacier.pairing.rule} pairs, "
            f"{glacier.speed[0]:g}-{glacier.speed[1]:g} m/yr, seasons {years}"
        )
    print("These keys give synthetic scenes, unless a --source or the profile names real ones.")


def show_sources(arguments: argparse.Namespace) -> None:
    """List the sources."""
    for key, source in load_catalog().sources.items():
        print(f"{key:<32}{source.label} ({source.licence})")


def show_catalogs(arguments: argparse.Namespace) -> None:
    """Check the catalogs and print their paths."""
    load_catalog()
    own = own_catalog()
    print(CATALOG_HELP)
    print(f"Your own catalog: {own}" if own else "You have not set a catalog of your own.")


def _solve_stack(arguments: argparse.Namespace) -> None:
    from gdiv.command import stacks  # loads Numba, which few commands need

    solve = stacks.solve_glacier if arguments.command == "glacier" else stacks.solve_folder
    solve(arguments)


COMMANDS = {
    "glacier": _solve_stack,
    "export": export.export_product,
    "run": studies.run_named,
    "check": studies.check,
    "clean": studies.clean,
    "search": studies.search_scenes,
    "notebooks": studies.copy_notebooks,
    "items": scenes.describe_folder,
    "pair": scenes.compute_pair,
    "stack": _solve_stack,
    "sample": scenes.render_sample,
    "region": regions.plan_or_run,
    "glaciers": show_glaciers,
    "sources": show_sources,
    "catalog": show_catalogs,
}


def _save_addresses() -> None:
    """Let all threads share one heap if ``ulimit -v`` caps the addresses; each reserves 64 MB."""
    if has_address_cap() and (mallopt := getattr(ctypes.CDLL(None), "mallopt", None)):
        mallopt(-8, 1)  # M_ARENA_MAX


def main(argv: list[str] | None = None) -> int:
    """Run the command and return its exit status; a `FixableError` prints no traceback."""
    if argv is None:  # the process is that of the command, not of a user's program
        _save_addresses()
        gc.freeze()  # the imported modules stay in use
        gc.set_threshold(*COLLECTIONS)
        atexit.register(gc.freeze)  # nothing needs to be collected at its end
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):  # not every terminal can display accented names
            stream.reconfigure(errors="replace")
    # A shell leaves the tilde in --output=~/velocity, and in quotes.
    arguments = argparse.Namespace(**expand_home(vars(make_parser().parse_args(argv))))
    # A user of the command does not need the line of code that issued a warning.
    usual_format = warnings.formatwarning
    warnings.formatwarning = lambda message, *_: f"note: {message}\n"
    # The notebooks' kernels inherit the variable.
    own = getattr(arguments, "catalog", None) or os.environ.get(OWN_CATALOG)
    try:
        # Figures do not follow the user's own style, such as text set by LaTeX.
        with environment(**{OWN_CATALOG: own, "MATPLOTLIBRC": os.devnull}):
            COMMANDS[arguments.command](arguments)
        print(end="", flush=True)  # unlike sys.stdout.flush, also where stdout is closed
    except FixableError as error:
        print(f"gdiv: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        resumes = arguments.command in RESUMED
        print(f"gdiv: stopped{RESUMES if resumes else ''}", file=sys.stderr)
        return INTERRUPTED
    except MemoryError:
        print("gdiv: the memory is full; allow more of it, or use a smaller area", file=sys.stderr)
        return 1
    except BrokenPipeError:  # the reader, such as `head`, has closed the pipe
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
        print("gdiv: the disk is full; free some space and repeat the command", file=sys.stderr)
        return 1
    finally:
        warnings.formatwarning = usual_format
    return 0
