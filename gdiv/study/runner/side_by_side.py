"""Run notebooks side by side, because one alone often leaves all cores but one idle.

Notebooks start in their order, and each waits when it needs a result that an earlier one has yet to
write (`gdiv.study.stored.workspace.wait_for_earlier`). They are also recorded in their order, so
the run is the same as if they had run one after the other.
"""

import os
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from gdiv.base.parallel import count_cores
from gdiv.study.runner.execution import Kernel, kernel_settings
from gdiv.study.runner.notebook import Notebook
from gdiv.study.runner.plan import MAX_CPU_SECONDS, estimate_training
from gdiv.study.stored.cluster import ADDRESS
from gdiv.study.study import Study

#: Notebooks at the same time, including those that wait.
AT_ONCE = 3
#: Largest memory of a notebook, and its growth per pixel of a scene; bytes.
MEMORY, MEMORY_PER_PIXEL = 1e9, 2000


def has_room(study: Study) -> bool:
    """Check whether this machine has the cores and the memory for several notebooks of a study.

    A cluster and a long training use all cores by themselves.
    """
    if os.name != "posix" or count_cores() < 2 or ADDRESS in os.environ:
        return False
    if estimate_training(study.profile) > MAX_CPU_SECONDS or not study.path("items").exists():
        return False
    from distributed.system import MEMORY_LIMIT  # follows the limit of a container

    needed = MEMORY + MEMORY_PER_PIXEL * study.grid.width * study.grid.height
    return bool(AT_ONCE * needed <= MEMORY_LIMIT)


@contextmanager
def running_ahead(notebooks: Sequence[Notebook]) -> Iterator[None]:
    """Execute new notebooks in the background; `Notebook.bring_up_to_date` then awaits each."""
    kernels: list[Kernel] = []
    with kernel_settings(), ThreadPoolExecutor(AT_ONCE) as pool:
        try:
            for notebook in notebooks:
                kernels.append(notebook.start_ahead(pool))
            yield
        finally:
            for kernel in reversed(kernels):  # so that none starts in the place of another
                kernel.stop()
