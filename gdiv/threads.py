"""Settings of the threads of OpenMP, BLAS, Numba, OpenCV and Dask."""

import ctypes
import os
import sys
import threading
from contextlib import AbstractContextManager, nullcontext, suppress
from importlib.machinery import PathFinder
from pathlib import Path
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
    """Keep idle threads of PyTorch's OpenMP from spinning, unless the environment has a setting.

    GNU's OpenMP reads its settings once, when it is loaded. This function loads it with two
    variables that are set only for that moment, so it has no effect after PyTorch is imported.
    """
    torch = None if "OMP_WAIT_POLICY" in os.environ else PathFinder.find_spec("torch")
    if not (torch and torch.origin):
        return
    folders = (Path(torch.origin).with_name("lib"), Path(sys.prefix, "lib"))  # a wheel, or conda
    library = next((path for folder in folders for path in folder.glob("libgomp*.so*")), None)
    if library is None:
        return
    settings = {"OMP_WAIT_POLICY": "PASSIVE", "GOMP_SPINCOUNT": str(SPINS)}
    added = {name: value for name, value in settings.items() if name not in os.environ}
    os.environ.update(added)
    try:
        with suppress(OSError):  # PyTorch reports a broken installation itself
            ctypes.CDLL(str(library)).omp_get_max_threads()
    finally:
        for name in added:
            del os.environ[name]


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
