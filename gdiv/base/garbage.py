"""Keep the garbage collector from searching the objects of imports, which all stay in use."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def pausing_collection() -> Iterator[None]:
    """Collect no garbage within a block, and then restore the caller's choice."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if not gc.get_freeze_count():
            # This moves all objects to the oldest generation, which the next collections skip.
            gc.freeze()
            gc.unfreeze()
        if was_enabled:
            gc.enable()
