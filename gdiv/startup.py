"""What importing gdiv changes in the process."""

import os

from gdiv.installation import use_own_projections
from gdiv.memory import reuse_freed_memory
from gdiv.threads import let_idle_threads_sleep

__all__ = ["SWITCH", "prepare_process"]

#: Environment variable that switches `prepare_process` off, with the value 0.
SWITCH = "GDIV_PREPARE_PROCESS"


def prepare_process() -> None:
    """Adjust three libraries in this process; ``import gdiv`` calls this function.

    - The C library reuses freed memory (`gdiv.memory.reuse_freed_memory`).
    - Idle threads of PyTorch sleep (`gdiv.threads.let_idle_threads_sleep`).
    - Rasterio uses the projections of its wheel (`gdiv.installation.use_own_projections`).

    No environment variable changes, so child processes are not affected. With
    ``GDIV_PREPARE_PROCESS=0`` in the environment, the function does nothing.
    """
    if os.environ.get(SWITCH) != "0":
        reuse_freed_memory()
        let_idle_threads_sleep()
        use_own_projections()
