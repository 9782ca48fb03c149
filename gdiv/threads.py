"""Settings of the threads of OpenMP, BLAS, Numba, OpenCV and Dask."""

import os
import threading
from contextlib import AbstractContextManager, nullcontext
from typing import Any

import dask.config
import dask.system
from threadpoolctl import ThreadpoolController

__all__ = [
    "count_cores",
    "let_idle_threads_sleep",
    "share_cores",
    "single_blas_thread",
    "without_nested_threads",
]

#: Environment variables with the threads of a process. PyTorch and BLAS follow the first.
VARIABLES = ("OMP_NUM_THREADS", "NUMBA_NUM_THREADS", "OPENCV_FOR_THREADS_NUM", "DASK_NUM_WORKERS")
#: Checks for new work before an idle thread sleeps: some tens of microseconds, enough to bridge the
#: gap between two operations of PyTorch. Without them, two threads train no faster than one.
SPINS = 1000


def let_idle_threads_sleep() -> None:
    """Keep idle threads of OpenMP from spinning, unless the environment has a setting.

    Importing gdiv calls this function. PyTorch reads the setting once, when it is imported.
    """
    if "OMP_WAIT_POLICY" not in os.environ:
        os.environ["OMP_WAIT_POLICY"] = "PASSIVE"
        os.environ.setdefault("GOMP_SPINCOUNT", str(SPINS))


def count_cores() -> int:
    """Count the cores that this process may use.

    Returns
    -------
    int
        ``DASK_NUM_WORKERS`` if it is set. Otherwise the cores granted to the process, which in a
        container or a batch job are often a small part of those of the machine.
    """
    return int(dask.config.get("num_workers", None) or dask.system.cpu_count())


def share_cores(processes: int) -> dict[str, str]:
    """Divide the cores between several processes.

    Parameters
    ----------
    processes : int
        Number of processes that run at the same time.

    Returns
    -------
    dict of str to str
        Environment variables for each of them.
    """
    return dict.fromkeys(VARIABLES, str(max(1, count_cores() // processes)))


def single_blas_thread() -> AbstractContextManager[Any]:
    """Limit BLAS to one thread while Dask uses all cores, as on the workers of a cluster.

    Returns
    -------
    context manager
        Restores the previous number on exit.
    """
    return ThreadpoolController().select(user_api="blas").limit(limits=1)


def without_nested_threads() -> AbstractContextManager[Any]:
    """Limit OpenMP to one thread, unless the caller is the main thread.

    Dask already runs one task per core. The order of sums in PyTorch also depends on the number of
    threads, so this limit gives a task the same result on a laptop and on a worker of a cluster.

    Returns
    -------
    context manager
        Restores the previous number on exit.
    """
    if threading.current_thread() is threading.main_thread():
        return nullcontext()
    return ThreadpoolController().select(user_api="openmp").limit(limits=1)
