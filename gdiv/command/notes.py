"""Collect the warnings of a command, so that its summary keeps them."""

import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from gdiv.base.errors import redacted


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
