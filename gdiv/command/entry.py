"""Entry of the ``gdiv`` command: run a subcommand; a failure gives one line and a status."""

import argparse
import atexit
import ctypes
import errno
import gc
import os
import sys
import warnings
from contextlib import suppress
from pkgutil import resolve_name

from gdiv.base.errors import FixableError, redacted
from gdiv.base.home import expand_home
from gdiv.base.installation import OWN_CATALOG, environment, has_address_cap
from gdiv.command.parser import make_parser

#: Function of each subcommand. Only that which runs is imported, with the libraries that it needs.
COMMANDS = {
    "glacier": "gdiv.command.stacks:solve_glacier",
    "stack": "gdiv.command.stacks:solve_folder",
    "pair": "gdiv.command.scenes:compute_pair",
    "items": "gdiv.command.scenes:describe_folder",
    "sample": "gdiv.command.scenes:render_sample",
    "export": "gdiv.command.export:export_product",
    "series": "gdiv.command.changes:write_series",
    "region": "gdiv.command.regions:plan_or_run",
    "run": "gdiv.command.studies:run_named",
    "check": "gdiv.command.studies:check",
    "clean": "gdiv.command.studies:clean",
    "search": "gdiv.command.studies:search_scenes",
    "notebooks": "gdiv.command.studies:copy_notebooks",
    "glaciers": "gdiv.command.lists:show_glaciers",
    "sources": "gdiv.command.lists:show_sources",
    "catalog": "gdiv.command.lists:show_catalogs",
}
#: Exit status after an interruption and after a closed pipe: 128 plus the signal, as in shells.
INTERRUPTED = 130
CLOSED_PIPE = 141
#: Commands that resume after an interruption, and the note that is printed then.
RESUMED = ("glacier", "run", "region")
RESUMES = "; the same command resumes from here"
#: Errors of a full disk, of a quota, and of a limit on the size of files.
NO_SPACE = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
#: Thresholds of the garbage collector, which otherwise spends seconds on imports and on Numba.
COLLECTIONS = (5000, 10, 100)


def main(argv: list[str] | None = None) -> int:
    """Run the command and return its exit status, which is 0 only if all its work is done."""
    if argv is None:  # the process is that of the command, not of a user's program
        _save_addresses()
        gc.freeze()  # the imported modules stay in use
        gc.set_threshold(*COLLECTIONS)
        atexit.register(gc.freeze)  # nothing needs to be collected at its end
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):  # not every terminal can display accented names
            stream.reconfigure(errors="replace")
    arguments = argparse.Namespace(command="")
    try:
        try:
            make_parser().parse_args(argv, arguments)
            _run(arguments)
        finally:
            print(end="", flush=True)  # unlike sys.stdout.flush, also where stdout is closed
    except FixableError as error:
        return _fail(str(error))
    except KeyboardInterrupt:
        return _fail(f"stopped{RESUMES if arguments.command in RESUMED else ''}", INTERRUPTED)
    except MemoryError:
        return _fail("the memory is full; allow more of it, or use a smaller area")
    except BrokenPipeError:  # the reader, such as `head`, has gone
        return _fail("stopped, because the output was closed", CLOSED_PIPE)
    except OSError as error:
        if error.errno in NO_SPACE:
            return _fail("the disk is full; free some space and repeat the command")
        return _fail(f"cannot read or write a file: {redacted(str(error))}")
    return 0


def _run(arguments: argparse.Namespace) -> None:
    # A shell leaves the tilde in --output=~/velocity, and in quotes.
    arguments = argparse.Namespace(**expand_home(vars(arguments)))
    # A user of the command does not need the line of code that issued a warning.
    usual_format = warnings.formatwarning
    warnings.formatwarning = lambda message, *_: f"note: {message}\n"
    # The notebooks' kernels inherit the variable.
    own = arguments.catalog or os.environ.get(OWN_CATALOG)
    try:
        # Figures do not follow the user's own style, such as text set by LaTeX.
        with environment(**{OWN_CATALOG: own, "MATPLOTLIBRC": os.devnull}):
            resolve_name(COMMANDS[arguments.command])(arguments)
    finally:
        warnings.formatwarning = usual_format


def _fail(message: str, status: int = 1) -> int:
    """Print a message if that is still possible, and return the status."""
    with suppress(OSError):
        print(f"gdiv: {message}", file=sys.stderr)
    for stream in filter(None, (sys.stdout, sys.stderr)):
        try:
            stream.flush()
        except OSError:  # Python would try again at its exit, and print that error
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
    return status


def _save_addresses() -> None:
    """Let all threads share one heap if ``ulimit -v`` caps the addresses; each reserves 64 MB."""
    if has_address_cap() and (mallopt := getattr(ctypes.CDLL(None), "mallopt", None)):
        mallopt(-8, 1)  # M_ARENA_MAX
