"""Report on a long command: print its steps with the elapsed time, and collect its warnings."""

import logging
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from numba.core import event

from gdiv.base.errors import redacted

#: Longest silence, seconds.
SILENCE = 15.0
COMPILING = "compiling the solver for this computer; later runs skip this step"


class _Printer(logging.Handler, event.Listener):
    """Print gdiv's log messages, and Numba's first compilation, on standard error."""

    def __init__(self) -> None:
        super().__init__()
        self.start = self.last = time.monotonic()
        self.has_compiled = False

    def report(self, step: str) -> None:
        self.last = time.monotonic()
        print(f"{self.last - self.start:5.0f} s  {step}", file=sys.stderr, flush=True)

    def emit(self, record: logging.LogRecord) -> None:
        self.report(record.getMessage())

    def on_start(self, _: event.Event) -> None:
        """Report the first kernel that is not in Numba's cache."""
        if not self.has_compiled:
            self.has_compiled = True
            self.report(COMPILING)

    def on_end(self, _: event.Event) -> None:
        """Ignore the end of a compilation."""


@contextmanager
def show_progress() -> Iterator[Callable[[str], None]]:
    """Print the steps of the work inside the block; yield a function that prints a further one."""
    printer = _Printer()
    finished = threading.Event()

    def break_silence() -> None:
        while not finished.wait(SILENCE / 10):
            if time.monotonic() - printer.last > SILENCE:
                printer.report("still working")

    logger = logging.getLogger("gdiv")
    level = logger.level
    logger.setLevel(logging.INFO)
    logger.addHandler(printer)
    threading.Thread(target=break_silence, daemon=True).start()
    try:
        with event.install_listener("numba:compile", printer):
            yield printer.report
    finally:
        finished.set()
        logger.removeHandler(printer)
        logger.setLevel(level)


@contextmanager
def collecting_notes() -> Iterator[list[str]]:
    """Show each distinct `UserWarning` once, when it is issued; yield the list of their texts."""
    notes: list[str] = []
    show = warnings.showwarning

    def collect(message: Warning | str, category: type[Warning], *place: Any) -> None:
        # Libraries derive their own categories, whose texts are no notes on the result.
        if category is UserWarning or category.__module__.startswith("gdiv"):
            text = redacted(" ".join(str(message).split()))
            if text in notes:
                return
            notes.append(text)
        show(message, category, *place)

    with warnings.catch_warnings():
        # Python would show a warning only for the first of several commands in one process.
        warnings.filterwarnings("always", category=UserWarning, append=True)
        warnings.showwarning = collect  # type: ignore[assignment]
        yield notes
