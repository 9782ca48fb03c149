"""The command, in this process, which has imported gdiv and loaded its kernels."""

import io
from contextlib import redirect_stdout

from gdiv.command import main


def command(*words):
    """Run gdiv and return what it prints; a single text is split into words."""
    arguments = words[0].split() if len(words) == 1 else list(map(str, words))
    with redirect_stdout(io.StringIO()) as printed:
        try:
            status = main(arguments)
        except SystemExit as end:  # of --help and --version
            status = end.code
    assert not status, printed.getvalue()
    return printed.getvalue()
