"""Compute on a Dask cluster, if one is given, instead of with local threads.

A connected client becomes Dask's default scheduler, so its workers compute all lazy objects of the
notebooks, such as cubes, labels and their means.
"""

import logging
import os
import re
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING, Any

from gdiv.base.errors import StudyError, requires
from gdiv.base.installation import environment
from gdiv.base.parallel import count_threads

if TYPE_CHECKING:
    from distributed import Client

#: Environment variable of Dask with the address of the scheduler.
ADDRESS = "DASK_SCHEDULER_ADDRESS"
#: Seconds to wait for the scheduler and for its first worker.
PATIENCE = 30.0
#: Without workers: seconds between messages, and seconds after which the run is aborted.
REMINDER = 30.0
ABORT_AFTER = 600.0


@contextmanager
def use_cluster(named: str) -> Iterator[None]:
    """Name a scheduler in the environment within a block, also for the kernels of notebooks.

    `named` is its address, ``"local:N"`` to start N worker processes on this machine, or empty to
    keep ``DASK_SCHEDULER_ADDRESS``.
    """
    kind, _, number = named.partition(":")
    address = named or os.environ.get(ADDRESS, "")
    with ExitStack() as stack:
        if kind == "local":
            if not number.isdigit() or not int(number):
                raise StudyError(f"--cluster {named} must be local:N with a number of workers N")
            with requires("study", "a cluster"):
                from distributed import LocalCluster
            # The solvers use threads themselves, so a worker takes one task at a time.
            cluster = LocalCluster(
                n_workers=int(number), threads_per_worker=1, dashboard_address=":0"
            )
            address = stack.enter_context(cluster).scheduler_address
        stack.enter_context(environment(**{ADDRESS: address or None}))
        if address:  # the client logs a traceback for a lost scheduler, which the run reports
            logger = logging.getLogger("distributed.client")
            logger.addFilter(_has_no_traceback)
            stack.callback(logger.removeFilter, _has_no_traceback)
        try:
            yield
        finally:
            # Close the client before its scheduler ends. Without an address, it is the user's.
            if address and "distributed" in sys.modules:
                with suppress(ValueError):  # no client
                    sys.modules["distributed"].default_client().close()


def _has_no_traceback(record: logging.LogRecord) -> bool:
    return not record.exc_info


def connect() -> "Client | None":
    """Connect to the cluster given by the environment, once per process; None if there is none.

    Raises a StudyError if the scheduler cannot be reached, has no worker, or runs other versions.
    """
    address = os.environ.get(ADDRESS, "")
    if not address:
        return None
    with requires("study", "a cluster"):
        from distributed import Client, default_client

    with suppress(ValueError):  # no client yet
        return default_client()
    fix = f"check {ADDRESS} or --cluster, or omit both to compute locally"
    try:
        client = Client(address, timeout=PATIENCE)
    except (OSError, ValueError) as error:
        raise StudyError(f"the scheduler {address} cannot be reached ({error}); {fix}") from None
    try:
        client.wait_for_workers(1, timeout=PATIENCE)
    except TimeoutError:
        client.close()
        raise StudyError(f"the scheduler {address} has no worker; start one, or {fix}") from None
    try:
        _check_versions(client)
    except ValueError as error:
        client.close()
        raise StudyError(f"use the same versions on the workers of {address}: {error}") from None
    threading.Thread(target=_watch, args=(client, address), daemon=True).start()
    print(f"computing on {count_threads()} threads of {address}", flush=True)
    return client


def _check_versions(client: "Client") -> None:
    """Raise `ValueError` unless the whole cluster has the packages and the gdiv of this process."""
    client.get_versions(check=True)

    def describe() -> str:  # local, so that a process without gdiv can receive it
        try:
            from gdiv.base.installation import code_hash, versions
        except ImportError as error:
            return f"no gdiv ({error})"
        releases = re.sub(r"\+\w+", "", versions())  # builds for CPU and GPU may be mixed
        return f"gdiv {code_hash()}, {releases}"

    own = describe().split(", ")
    # The scheduler unpacks the tasks, so it also imports gdiv.
    remote = client.run(describe) | {"the scheduler": client.run_on_scheduler(describe)}
    for name, description in remote.items():
        if different := [entry for entry in description.split(", ") if entry not in own]:
            raise ValueError(f"{name} has {', '.join(different)}; here: {', '.join(own)}")


def _watch(client: "Client", address: str) -> None:
    """Report that no worker is left, and abort after a while; Dask itself would wait forever."""
    waited = 0.0
    while client.status == "running":
        time.sleep(REMINDER)
        try:
            workers: dict[str, Any] = client.nthreads()
        except Exception:  # the connection is closed, which the computation itself reports
            return
        waited = 0.0 if workers else waited + REMINDER
        if waited:
            print(f"{address} has no worker; waiting for one for {waited:.0f} s", flush=True)
        if waited >= ABORT_AFTER:
            print(f"aborted: {address} has had no worker for {waited:.0f} s", flush=True)
            client.close(timeout=1)
            return
