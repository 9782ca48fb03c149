"""Execute one notebook with papermill, in a kernel that the user's settings cannot change."""

import errno
import logging
import os
import re
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from uuid import uuid4

import papermill
from jupyter_client.asynchronous.client import AsyncKernelClient
from jupyter_client.kernelspec import NoSuchKernel
from jupyter_client.manager import AsyncKernelManager
from nbclient.exceptions import DeadKernelError
from tqdm import tqdm

from gdiv.base.errors import StudyError, redacted, short_message
from gdiv.base.files import read_record
from gdiv.base.installation import environment
from gdiv.base.parallel import CLUSTER_FAILURES, memory_limit
from gdiv.study.executed import prepare_copy

#: Kernel that every notebook runs in.
KERNEL = "python3"
#: Start of an option that calls a function at the end of a kernel.
AT_EXIT = "--IPKernelApp.exec_lines=__import__('atexit').register"
#: Options of a kernel. Frequent collections of all garbage would slow imports and Dask's graphs,
#: and those at its end would take a second.
ARGUMENTS = (
    "--log-level=CRITICAL",
    "--IPKernelApp.exec_lines=__import__('gc').set_threshold(20_000)",
    f"{AT_EXIT}(__import__('gc').freeze)",
    # ipykernel closes its output before it ends the control thread, which then hangs if it is
    # still answering. The kernel would be killed, and lose buffered logs. The last runs first.
    f"{AT_EXIT}(get_ipython().kernel.control_thread.join)",
    f"{AT_EXIT}(get_ipython().kernel.control_thread.stop)",
    "--IPKernelApp.exec_lines=get_ipython().events.register('post_run_cell', "
    "__import__('importlib').import_module('gdiv.study.own_modules').list_own_modules)",
)
#: Exists if Linux offers transparent huge pages; without them, PyTorch would warn.
HUGE_PAGES = Path("/sys/kernel/mm/transparent_hugepage")
#: Wait for the outputs of a finished cell. On a busy machine, a map exceeds the default of 4 s.
OUTPUT_SECONDS = 120
#: Free bytes below which a disk counts as full; libraries report that in many ways.
MIN_FREE_SPACE = 2**20
#: Characters of the longest path of a Unix socket (macOS), less those of its name.
LONGEST_FOLDER = 103 - 30
#: State of a bar of tqdm: title and percentage, the drawing, then counts and times.
BAR = re.compile(r"([^\r\n|]*\d%)\|[^|\r\n]*\|( [^\r\n]*\])")
#: Seconds between the lines of progress in a log.
LOG_SECONDS = 60.0
RESUMES = "Repeat the command to resume"


def execute_notebook(source: Path, copy: Path, folder: Path, parameters: dict[str, Any]) -> None:
    """Execute a notebook for the run in a `folder`; a failure raises a short StudyError."""
    logging.getLogger("papermill").setLevel(logging.CRITICAL)  # it logs what it raises
    bar = {"desc": source.stem, "leave": False} if sys.stderr.isatty() else False
    try:
        try:
            with usable_home(), kernel_settings(), relay_progress() as relay:
                papermill.execute_notebook(
                    str(source),
                    str(copy),
                    parameters,
                    kernel_name=KERNEL,
                    kernel_manager_class=PrivateManager,
                    progress_bar=bar,
                    stdout_file=relay,
                    stderr_file=relay,
                    # papermill's cwd would change the folder of all threads.
                    resources={"metadata": {"path": str(folder / "notebooks")}},
                    extra_arguments=list(ARGUMENTS),
                    iopub_timeout=OUTPUT_SECONDS,
                    coalesce_streams=True,  # keeps only the last state of a progress bar
                )
        finally:
            prepare_copy(copy, folder)
    except (papermill.PapermillExecutionError, NoSuchKernel, RuntimeError, OSError) as error:
        raise StudyError(f"{source.name}{_explain(error, copy, folder)}") from None


def _explain(error: Exception, copy: Path, folder: Path) -> str:
    is_full = shutil.disk_usage(folder).free < MIN_FREE_SPACE
    if is_full or getattr(error, "errno", None) == errno.ENOSPC:
        return f" stopped because the disk of {folder} is full; free some space. {RESUMES}"
    if isinstance(error, papermill.PapermillExecutionError):
        if error.ename in CLUSTER_FAILURES:
            return f": {CLUSTER_FAILURES[error.ename]}"
        reason = f"{error.ename}: {redacted(str(error.evalue))}"
        return f", cell {error.cell_index}: {reason}\nSee the executed notebook for details: {copy}"

    cells = read_record(copy).get("cells", [])
    started = [n for n, cell in enumerate(cells) if cell["metadata"]["papermill"]["start_time"]]
    if isinstance(error, DeadKernelError):
        return (
            f": its kernel was killed in cell {max(started, default=0)}, most likely because it "
            f"ran out of memory (this machine or job has {memory_limit() / 1e9:.1f} GB); free "
            f"memory, or run a smaller profile. {RESUMES}"
        )
    if started:
        return f" stopped ({short_message(error)}). {RESUMES}"
    return (
        f": the kernel {KERNEL} cannot start ({short_message(error)}); find its location with: "
        "jupyter kernelspec list, and reinstall it with: python -m ipykernel install --sys-prefix"
    )


class QuietClient(AsyncKernelClient):
    """A client without a heartbeat; its manager watches the kernel's process instead."""

    def start_channels(self, *channels: Any, **named: Any) -> None:
        """Start all other channels."""
        super().start_channels(hb=False)


class PrivateManager(AsyncKernelManager):
    """A manager whose kernel has Unix sockets, where these exist.

    Jupyter picks free TCP ports seconds before the kernel binds them. If another process takes one
    meanwhile, the kernel dies, or the client's heartbeat blocks and the notebook never ends.
    """

    def __init__(self, **options: Any) -> None:
        super().__init__(client_factory=QuietClient, **options)
        if sys.platform != "win32" and len(tempfile.gettempdir()) <= LONGEST_FOLDER:
            self.transport = "ipc"
            self.ip = str(Path(tempfile.gettempdir(), f"gdiv-{uuid4().hex[:20]}"))


@contextmanager
def usable_home() -> Iterator[None]:
    """Provide a temporary home directory if the user has none, as in many containers.

    Jupyter, Matplotlib and Numba write to the home directory. It may be unset without an entry in
    the user database, be ``/``, be missing, or be read-only.
    """
    try:
        home = Path.home()
        usable = home != Path(home.anchor) and home.is_dir() and os.access(home, os.W_OK)
    except RuntimeError:
        usable = False
    if usable:
        yield
        return
    # Without LOGNAME, Python looks up the user database.
    user = os.environ.get("LOGNAME", "gdiv")
    with (
        tempfile.TemporaryDirectory(prefix="gdiv-home-", ignore_cleanup_errors=True) as home_folder,
        environment(HOME=home_folder, LOGNAME=user),
    ):
        yield


@contextmanager
def kernel_settings() -> Iterator[None]:
    """Keep the user's settings out of the kernel, so that they cannot change the notebooks.

    These are the startup files of Python and IPython, the backend and style of Matplotlib, and
    kernels of other environments. The kernel writes nothing to the home directory, which may be
    full.
    """
    # PyTorch's large tensors then cause fewer page faults, which saves a twentieth of RAFT's time.
    huge_pages = os.environ.get("THP_MEM_ALLOC_ENABLE", str(int(HUGE_PAGES.exists())))
    with (
        tempfile.TemporaryDirectory(prefix="gdiv-kernel-", ignore_cleanup_errors=True) as private,
        environment(
            IPYTHONDIR=private,
            JUPYTER_PATH=None,
            JUPYTER_PREFER_ENV_PATH="1",
            MATPLOTLIBRC=os.devnull,
            MPLBACKEND=None,
            PYTHONSTARTUP=None,
            THP_MEM_ALLOC_ENABLE=huge_pages,
            # Idle threads of PyTorch would spin for long.
            GOMP_SPINCOUNT=os.environ.get("GOMP_SPINCOUNT", "1000"),
            # The kernel starts in another folder, but must import the same gdiv.
            PYTHONPATH=os.pathsep.join(map(os.path.abspath, sys.path)),
        ),
    ):
        yield


@contextmanager
def relay_progress() -> Iterator[SimpleNamespace]:
    """Provide a file for a kernel's output, of which progress bars are shown on standard error.

    A terminal gets one line that is redrawn, and a log one line per minute.
    """
    logged = time.monotonic()
    is_terminal = sys.stderr.isatty()
    line = tqdm(
        bar_format="{desc}", position=1, leave=False, dynamic_ncols=True, disable=not is_terminal
    )

    def write(text: str) -> None:
        nonlocal logged
        states = BAR.findall(text)
        if not states:
            return
        state = "  " + "".join(states[-1])
        if is_terminal:
            line.set_description_str(state)
        elif time.monotonic() - logged >= LOG_SECONDS:
            print(state, file=sys.stderr, flush=True)
            logged = time.monotonic()

    with line:
        yield SimpleNamespace(write=write, flush=lambda: None)
