"""Execute one notebook with papermill, and make the executed copy fit to be read and shared."""

import errno
import json
import logging
import os
import re
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any, TypeAlias

from tqdm import tqdm

from gdiv.base.errors import FixableError, redacted
from gdiv.base.installation import PACKAGE, checkout, environment
from gdiv.base.parallel import CLUSTER_FAILURES, memory_limit
from gdiv.base.safe_writing import rename, write_json
from gdiv.study.runner.links import adapt_links
from gdiv.study.runner.parameters import merge_parameters
from gdiv.study.stored.workspace import EMBEDDED_PAGE, JOURNAL, is_full, read_journal

#: Kernel that every notebook runs in.
KERNEL = "python3"
#: Beginning of the name of an executed copy, until it has succeeded and replaces the last one.
UNFINISHED_COPY = "unfinished-"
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
)
#: Exists if Linux offers transparent huge pages; without them, PyTorch would warn.
HUGE_PAGES = Path("/sys/kernel/mm/transparent_hugepage")
#: Wait for the outputs of a finished cell. On a busy machine, a map exceeds the default of 4 s.
OUTPUT_SECONDS = 120
#: Maximum length of a kernel's error message, characters.
REASON_LENGTH = 200
#: State of a bar of tqdm: title and percentage, the drawing, then counts and times.
BAR = re.compile(r"([^\r\n|]*\d%)\|[^|\r\n]*\|( [^\r\n]*\])")
#: Seconds between the lines of progress in a log.
LOG_SECONDS = 60.0
#: Seconds that a notebook took, and the names that it read and wrote through the study.
Outcome: TypeAlias = tuple[float, list[str], list[str]]


class RunError(FixableError, RuntimeError):
    """Failure of a notebook; the message names notebook, cell and error."""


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


def run_notebook(path: Path, folder: Path, parameters: dict[str, Any]) -> Outcome:
    """Execute a notebook in ``notebooks`` of a workspace, where the executed copy is written.

    Returns the seconds taken, and the names that it has read and written through the study. Raises
    a RunError if a cell fails, or if the kernel dies or cannot start.
    """
    journal = (folder / "notebooks" / "journal.part").resolve()
    # Cells done and time left on a terminal.
    bar = {"desc": path.stem, "leave": False} if sys.stderr.isatty() else False
    journal.write_text("", encoding="utf-8")
    try:
        with kernel_settings(), environment(**{JOURNAL: str(journal)}), relay_progress() as relay:
            return execute(path, folder, parameters, journal, relay, progress_bar=bar)
    finally:
        journal.unlink(missing_ok=True)


def execute(
    path: Path,
    folder: Path,
    parameters: dict[str, Any],
    journal: Path,
    relay: SimpleNamespace,
    **options: Any,
) -> Outcome:
    """Call papermill with further `options`, and explain its errors."""
    import papermill
    from jupyter_client.kernelspec import NoSuchKernel
    from nbclient.exceptions import DeadKernelError

    from gdiv.study.runner.kernel_sockets import PrivateManager

    options.setdefault("kernel_manager_class", PrivateManager)
    # papermill logs failures in addition to raising them.
    logging.getLogger("papermill").setLevel(logging.CRITICAL)
    final = folder / "notebooks" / path.name
    output = final.with_name(UNFINISHED_COPY + path.name) if final.exists() else final
    start = time.perf_counter()
    try:
        try:
            papermill.execute_notebook(
                str(path),
                str(output),
                parameters,
                kernel_name=KERNEL,
                stdout_file=relay,
                stderr_file=relay,
                # papermill's cwd would change the folder of all threads.
                resources={"metadata": {"path": str(output.parent)}},
                extra_arguments=list(ARGUMENTS),
                iopub_timeout=OUTPUT_SECONDS,
                coalesce_streams=True,  # keeps only the last state of a progress bar
                **options,
            )
        finally:
            scrub_notebook(output)  # fails on a full disk, which is reported below
        rename(output, final)
        seconds = time.perf_counter() - start
        return seconds, read_journal(journal, "read"), read_journal(journal, "wrote")
    except papermill.PapermillExecutionError as error:
        if is_full(folder):
            raise _full_disk_error(path, folder) from None
        if error.ename in CLUSTER_FAILURES:
            raise RunError(f"{path.name}: {CLUSTER_FAILURES[error.ename]}") from None
        source = error.source.strip().splitlines()[0] if error.source else ""
        raise RunError(
            f"{path.name}, cell {error.cell_index} ({source!r}): {error.ename}: "
            f"{redacted(str(error.evalue))}\n"
            f"See the executed notebook for details: {output}"
        ) from None
    except DeadKernelError:
        raise RunError(
            f"{path.name}: its kernel was killed{_describe_last_cell(output)}, most likely because "
            f"it ran out of memory (this machine or job has {memory_limit() / 1e9:.1f} GB); free "
            "memory, or run a smaller profile. The same command resumes"
        ) from None
    except (NoSuchKernel, RuntimeError, OSError) as error:
        raise _kernel_error(path, output, error) from None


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
            # Idle threads of PyTorch would spin, and slow the notebooks that run beside this one.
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


def _full_disk_error(path: Path, folder: Path) -> RunError:
    return RunError(
        f"{path.name} stopped because the disk of {folder} is full; free some space and repeat the "
        f"command, which then resumes"
    )


def _kernel_error(path: Path, output: Path, error: Exception) -> RunError:
    message = " ".join(str(error).split()) or type(error).__name__
    reason = message[:REASON_LENGTH]
    if getattr(error, "errno", None) == errno.ENOSPC:
        return _full_disk_error(path, output.parents[1])
    if any(cell.get("execution_count") for cell in read_notebook(output)["cells"]):
        return RunError(f"{path.name} stopped ({reason}); the same command resumes")
    return RunError(
        f"{path.name}: the notebooks' kernel {KERNEL} cannot start ({reason}); "
        f"find its location with: jupyter kernelspec list, and reinstall it with: "
        f"python -m ipykernel install --sys-prefix"
    )


def _describe_last_cell(output: Path) -> str:
    """Number and first line of the last cell that papermill had started; empty if none."""
    cells = read_notebook(output)["cells"]
    started = [
        number
        for number, cell in enumerate(cells)
        if cell["metadata"].get("papermill", {}).get("start_time")
    ]
    if not started:
        return ""
    first_line = "".join(cells[started[-1]]["source"]).strip().split("\n")[0]
    return f" in cell {started[-1]} ({first_line!r})"


def read_notebook(path: Path) -> dict[str, Any]:
    """Read a notebook; it has no cells if the file is missing or damaged, as on a full disk."""
    try:
        return json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {"cells": []}


def read_executed_parameters(folder: Path) -> dict[str, Any]:
    """Read the parameters with which a run has executed its first notebook."""
    for path in sorted(folder.glob("notebooks/??_*.ipynb")):
        if papermill := read_notebook(path).get("metadata", {}).get("papermill"):
            return papermill.get("parameters", {})
    return {}


def scrub_notebook(path: Path) -> None:
    """Replace local paths and secrets in URLs in the text of an executed notebook, in place.

    Warnings, tracebacks and papermill's metadata contain paths. Images and embedded pages are not
    changed. A notebook that cannot be written, as on a full disk, is deleted.
    """
    notebook = read_notebook(path)
    if not notebook["cells"]:
        return
    merge_parameters(notebook)
    labels = _folder_labels(workspace=path.parent.parent)
    for cell in notebook["cells"]:
        for output in cell.get("outputs", []):
            if EMBEDDED_PAGE not in output.get("metadata", {}):
                output.update(_scrub(output, labels))
    given = notebook["metadata"].get("papermill", {}).get("parameters", {})
    notebook["metadata"] = _scrub(notebook["metadata"], labels)
    for name in given.keys() & {"glacier", "source"}:  # paths that the cell of parameters needs
        notebook["metadata"]["papermill"]["parameters"][name] = given[name]
    try:
        write_json(path, notebook)
    except OSError:
        path.unlink()  # it would keep paths and secrets
        raise


def _folder_labels(workspace: Path) -> dict[str, str]:
    """Labels of folders of this machine, longest first; not of roots, which are in every path."""
    labels = {workspace: ".", Path(sys.prefix): "env", checkout() or PACKAGE: "gdiv"}
    with suppress(RuntimeError):  # no home directory at all
        labels.setdefault(Path.home(), "~")
    by_name = {str(path): label for path, label in labels.items() if path != Path(path.anchor)}
    return dict(sorted(by_name.items(), key=lambda item: -len(item[0])))


def _scrub(value: Any, labels: dict[str, str]) -> Any:
    """Replace folders in all strings of a JSON value except images; keys are left unchanged."""
    if isinstance(value, dict):
        return {
            key: each if key.startswith("image/") else _scrub(each, labels)
            for key, each in value.items()
        }
    if isinstance(value, list):
        return [_scrub(each, labels) for each in value]
    if isinstance(value, str):
        for folder, label in labels.items():
            value = _replace_folder(value, folder, label)
        value = redacted(value) if "://" in value else value
    return value


def _replace_folder(text: str, folder: str, label: str) -> str:
    """Replace a folder in a text, but not inside a longer name, as with a home such as ``/t``."""
    # Terminal colour codes end with a letter, directly before a path.
    pattern = rf"(?:(?<![\w.~-])|(?<=\[3\dm)|(?<=\[0m)){re.escape(folder)}(?![\w-]|\.\w)"
    # Use a function, since backslashes in a replacement string would be interpreted.
    return re.sub(pattern, lambda _: label, text)


def prepare_for_jupyter(path: Path) -> None:
    """Adapt the links of a notebook that this process has executed, and mark it as trusted.

    Jupyter shows interactive outputs only if the user has computed them. papermill does not record
    this, so the notebook is signed here, as by ``jupyter trust``.
    """
    notebook = read_notebook(path)
    adapt_links(notebook, path.parent)
    write_json(path, notebook)
    # The home directory may be full, or Python may lack SQLite. The results are still complete.
    with suppress(Exception):
        import nbformat
        from jupyter_core.paths import jupyter_data_dir
        from nbformat.sign import NotebookNotary

        Path(jupyter_data_dir()).mkdir(mode=0o700, parents=True, exist_ok=True)
        notary = NotebookNotary(data_dir=jupyter_data_dir())
        with closing(notary.store):
            notary.sign(nbformat.read(path, as_version=4))
