"""Run the ``gdiv`` command; errors that the user can fix are printed without a traceback."""

import errno
import os
import sys
import warnings

from gdiv.catalog import OWN_CATALOG
from gdiv.command import lists, regions, scenes, studies
from gdiv.command.parser import make_parser
from gdiv.errors import FixableError
from gdiv.study.execution import environment

__all__ = ["main"]

#: Exit status of a command that the user has interrupted: 128 + SIGINT, as in shells.
INTERRUPTED = 130
#: Commands that resume after an interruption, and the note that is printed then.
RESUMED = ("run", "region", "bench")
RESUMES = "; the same command resumes from here"
COMMANDS = {
    "run": studies.run_named,
    "check": studies.check,
    "clean": studies.clean,
    "search": studies.search_scenes,
    "items": scenes.describe_folder,
    "pair": scenes.compute_pair,
    "stack": scenes.compute_stack,
    "sample": scenes.render_sample,
    "region": regions.plan_or_run,
    "bench": lists.show_benchmark,
    "glaciers": lists.show_glaciers,
    "matchers": lists.show_matchers,
    "sources": lists.show_sources,
    "catalog": lists.show_catalogs,
}


def main(argv: list[str] | None = None) -> int:
    """Run the command.

    Parameters
    ----------
    argv : list of str, optional
        Arguments; by default those of the command line.

    Returns
    -------
    int
        Exit status: 0 on success, 1 after an error, 130 if interrupted.
    """
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):  # not every terminal can display accented names
            stream.reconfigure(errors="replace")
    arguments = make_parser().parse_args(argv)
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
