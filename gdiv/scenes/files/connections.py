"""Keep the simultaneous reads of a process within the limit of a bucket's account.

The limit travels with the settings of GDAL, since a worker may not have the user's catalog.
"""

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from gdiv.catalog import load_catalog

#: Setting with the limit; GDAL ignores it.
LIMIT = "GDIV_CONNECTIONS"
#: Free connections by bucket and limit.
_SLOTS: dict[tuple[str, int], threading.Semaphore] = {}
#: Marks a thread that has a connection, which it keeps if it opens its file within a read.
_THREAD = threading.local()


def _bucket_name(link: str) -> str:
    return link.removeprefix("s3://").partition("/")[0]


def connection_options(link: str) -> dict[str, str]:
    """Make the settings of GDAL that limit the reads of a link; empty without a limit."""
    bucket = load_catalog().buckets.get(_bucket_name(link)) if link.startswith("s3://") else None
    if bucket is None or bucket.connections is None:
        return {}
    # By default, one read requests its ranges in parallel.
    return {LIMIT: str(bucket.connections), "GDAL_HTTP_MULTIRANGE": "SERIAL"}


@contextmanager
def holding_connection(link: str, settings: Mapping[str, Any]) -> Iterator[None]:
    """Wait until a link may be read, if the settings of GDAL have a limit."""
    if LIMIT not in settings or getattr(_THREAD, "is_reading", False):
        yield
        return
    limit = int(settings[LIMIT])
    with _SLOTS.setdefault((_bucket_name(link), limit), threading.Semaphore(limit)):
        _THREAD.is_reading = True
        try:
            yield
        finally:
            _THREAD.is_reading = False
