"""Run notebooks side by side, because one alone often leaves all cores but one idle.

Each notebook waits when it needs a result that an earlier one has yet to write
(`gdiv.study.stored.workspace.wait_for_earlier`). They are recorded in their order, so the run is
the same as if they had run one after the other.
"""

import os
import signal
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from subprocess import Popen
from types import SimpleNamespace
from typing import Any

from gdiv.base.files import read_record
from gdiv.base.parallel import count_cores, memory_limit
from gdiv.study.claims import OWN_CLAIMS, change_claims
from gdiv.study.footprint import estimate_trainings
from gdiv.study.runner.execution import Outcome, execute, kernel_settings, relay_progress
from gdiv.study.runner.notebook import Notebook
from gdiv.study.runner.plan import MAX_CPU_SECONDS
from gdiv.study.stored.cluster import ADDRESS
from gdiv.study.stored.workspace import JOURNAL, SHARED_JOURNAL
from gdiv.study.study import Study

#: A kernel is stopped with its group of processes, which Windows lacks.
HAS_GROUPS = os.name == "posix"
#: Least and most notebooks at the same time, including those that wait; the memory decides.
AT_ONCE, MAX_AT_ONCE = 3, 4
#: Notebooks with long cells that need no network, the longest first. They start before `LATE`, on
#: the cores that the training leaves idle.
EARLY, LATE = ("11", "08"), "06"
#: Largest memory of a notebook, and its growth per pixel of a scene; bytes.
MEMORY, MEMORY_PER_PIXEL = 1e9, 2000


def has_room(study: Study) -> bool:
    """Check whether this machine has the cores and the memory for several notebooks of a study.

    A cluster and a long training use all cores by themselves.
    """
    if not HAS_GROUPS or count_cores() < 2 or ADDRESS in os.environ:
        return False
    if estimate_trainings(study.profile) > MAX_CPU_SECONDS or not study.path("items").exists():
        return False
    return count_places(study) >= AT_ONCE


def count_places(study: Study) -> int:
    """Count the notebooks of a study that the memory holds together, up to `MAX_AT_ONCE`."""
    needed = MEMORY + MEMORY_PER_PIXEL * study.grid.width * study.grid.height
    return int(min(memory_limit() / needed, MAX_AT_ONCE))


@contextmanager
def running_ahead(notebooks: Sequence[Notebook], places: int = AT_ONCE) -> Iterator[None]:
    """Execute new notebooks in the background; `Notebook.bring_up_to_date` then awaits each."""
    from papermill.iorw import local_file_io_cwd

    with (
        # Each call of papermill restores the folder that it found. Calls that overlap would leave
        # one behind, and move a later study of this process there.
        local_file_io_cwd(),
        kernel_settings(),
        ThreadPoolExecutor(places) as pool,
        ExitStack() as stack,  # the last is closed first, so that none starts in a freed place
    ):
        # A notebook waits only for those that have a journal, so all get one before any starts.
        ordered = _order_starts(notebooks, places)
        kernels = [stack.enter_context(closing(_Kernel(notebook))) for notebook in ordered]
        for kernel in kernels:
            kernel.start(pool)
        yield


def _order_starts(notebooks: Sequence[Notebook], places: int) -> list[Notebook]:
    """Move early notebooks forward; one place stays free for those that they may wait for."""
    early = EARLY[: places - 1]
    return sorted(notebooks, key=lambda each: each.number >= LATE and each.number not in early)


class _Kernel:
    """A notebook that a thread of a pool executes, with its own journal and file of claims."""

    def __init__(self, notebook: Notebook) -> None:
        self._notebook = notebook
        folder = notebook.folder.resolve() / "notebooks"
        self._journal = folder / f"{notebook.number}{SHARED_JOURNAL}"
        self._relay = SimpleNamespace(write=len, flush=lambda: None)
        self._process: Popen[bytes] | None = None
        self._is_stopped = False
        self._future: Future[Outcome] = Future()
        self._variables = notebook.begin_ahead(self.wait) | {JOURNAL: str(self._journal)}
        self._claims = Path(self._variables[OWN_CLAIMS])
        self._journal.write_text("", encoding="utf-8")

    def start(self, pool: Executor) -> None:
        """Execute the notebook as soon as the pool has a free thread."""
        self._future = pool.submit(self._run)

    def _run(self) -> Outcome:
        from jupyter_core.utils import ensure_event_loop

        from gdiv.study.runner.kernel_sockets import PrivateManager

        async def start_kernel(manager: Any, **options: Any) -> None:
            await PrivateManager.start_kernel(manager, env=os.environ | self._variables, **options)
            self._process = manager.provisioner.process
            if self._is_stopped:
                self._kill()

        notebook = self._notebook
        inputs = notebook.path, notebook.folder, notebook.common | notebook.own, self._journal
        manager = type("Manager", (PrivateManager,), {"start_kernel": start_kernel})
        with closing(ensure_event_loop()):
            return execute(*inputs, self._relay, progress_bar=False, kernel_manager_class=manager)

    def wait(self) -> Outcome:
        """Show the progress until the end, and add the claims."""
        with relay_progress() as relay:
            self._relay.write = relay.write
            try:
                outcome = self._future.result()
            finally:
                self._relay.write = len
        change_claims(self._notebook.folder, read_record(self._claims))
        self._journal.unlink()  # later notebooks wait for that, and then read the claims
        return outcome

    def close(self) -> None:
        """End the notebook if it runs, which loses only what an interruption would."""
        self._is_stopped = True
        if not self._future.cancel():
            self._kill()
            self._future.exception()  # waits for its thread
        for file in (self._journal, self._claims):
            file.unlink(missing_ok=True)

    def _kill(self) -> None:
        if sys.platform != "win32" and self._process and self._process.poll() is None:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
