"""Changes that gdiv makes to the process, and the handling of freed memory."""

import ctypes
import os
import sys

from gdiv.base.installation import use_own_projections
from gdiv.base.parallel import let_idle_threads_sleep

#: Parameters of ``mallopt``, with their values in bytes. By default the library returns freed
#: blocks above 32 MB to the system, which has to clear them when they are used again.
#: See https://man7.org/linux/man-pages/man3/mallopt.3.html
TRIM_THRESHOLD, KEPT_AT_END = -1, 256 * 2**20
MMAP_THRESHOLD, LARGEST_REUSED = -3, 64 * 2**20
#: Parameter with the number of heaps, of which each reserves 64 MB of addresses.
ARENA_MAX = -8
#: Variables by which a user, or Dask for its workers, makes this choice.
VARIABLES = ("MALLOC_TRIM_THRESHOLD_", "MALLOC_MMAP_THRESHOLD_")
#: Environment variable that switches `prepare_process` off, with the value 0.
SWITCH = "GDIV_PREPARE_PROCESS"


def prepare_process() -> None:
    """Adjust three libraries in this process; ``import gdiv`` adjusts only the last two.

    - The C library reuses freed memory (`gdiv.base.startup.reuse_freed_memory`).
    - Idle threads of PyTorch sleep (`gdiv.base.parallel.let_idle_threads_sleep`).
    - Rasterio uses the projections of its wheel (`gdiv.base.installation.use_own_projections`).

    No environment variable changes, so child processes are not affected. With
    ``GDIV_PREPARE_PROCESS=0`` in the environment, the function does nothing.
    """
    if os.environ.get(SWITCH) != "0":
        reuse_freed_memory()
    prepare_libraries()


def prepare_libraries() -> None:
    """Adjust PyTorch and Rasterio as `prepare_process` does, but leave the allocator alone."""
    if os.environ.get(SWITCH) != "0":
        let_idle_threads_sleep()
        use_own_projections()


def reuse_freed_memory() -> bool:
    """Let GNU's C library reuse freed blocks of up to 64 MB; return True if it now does.

    Nothing changes on other systems, before version 2.35, or if the environment has a setting.
    """
    tunables = os.environ.get("GLIBC_TUNABLES", "")
    if "glibc.malloc" in tunables or any(name in os.environ for name in VARIABLES):
        return False
    mallopt = getattr(ctypes.CDLL(None), "mallopt", None) if os.name == "posix" else None
    # With the second parameter alone, blocks above 128 kB would be returned, so it comes second.
    return bool(
        mallopt is not None
        and mallopt(MMAP_THRESHOLD, LARGEST_REUSED)
        and mallopt(TRIM_THRESHOLD, KEPT_AT_END)
    )


def save_addresses() -> None:
    """Let all threads share one heap if the address space is capped, as by ``ulimit -v``."""
    if sys.platform == "linux":
        import resource

        mallopt = getattr(ctypes.CDLL(None), "mallopt", None)
        if mallopt and resource.getrlimit(resource.RLIMIT_AS)[0] != resource.RLIM_INFINITY:
            mallopt(ARENA_MAX, 1)


def return_freed_memory() -> None:
    """Give freed memory back to the system, so that other threads can use it.

    Each thread keeps what it has freed, and a network needs more than a gigabyte for a large image.
    """
    malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None) if os.name == "posix" else None
    if malloc_trim is not None:
        malloc_trim(0)
