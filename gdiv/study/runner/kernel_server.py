"""A process that imports the study's libraries once, and forks each kernel from itself.

It answers each line of JSON with one line: a launch with the new process ID, and an ID with its
exit status. It ends with its input, and so do its kernels. `kernel_forks.py` is its client.
"""

import atexit
import gc
import importlib
import json
import os
import runpy
import signal
import sys
import warnings
from contextlib import suppress
from typing import Any

#: What most notebooks import. None starts a GPU, or looks for a notebook as HoloViews does.
LIBRARIES = (
    *("gdiv.study.opening", "ipykernel.kernelapp", "matplotlib.figure", "matplotlib.pyplot"),
    *("dask.array", "distributed", "numba", "scipy.stats", "stackstac", "torch"),
    *("bokeh.models", "ipykernel.debugger", "pyogrio", "zarr"),
)
LAUNCHER = "ipykernel_launcher"

if sys.platform == "linux":

    def _serve() -> dict[str, Any] | None:
        """Answer all requests; only a fork returns one, which describes its kernel."""
        running = set()
        with os.fdopen(os.dup(1), "w", encoding="utf-8") as answers:
            os.dup2(2, 1)  # what a library prints is no answer
            gc.disable()
            for name in LIBRARIES:
                with suppress(Exception):  # the notebook that needs it reports the error
                    importlib.import_module(name)
            with suppress(Exception):
                importlib.import_module("gdiv.catalog").load_catalog()
            gc.freeze()
            gc.enable()
            for request in map(json.loads, sys.stdin):
                if isinstance(request, int):
                    ended, status = os.waitpid(request, os.WNOHANG)
                    running.discard(ended)
                    answer = os.waitstatus_to_exitcode(status) if ended else None
                else:
                    # The only other threads are the idle pools of libraries that handle a fork.
                    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                        answer = os.fork()
                    os.setpgid(answer, 0)  # in both processes, since either may be first
                    if answer == 0:
                        return request
                    running.add(answer)
                print(json.dumps(answer), file=answers, flush=True)
        for group in running:
            os.killpg(group, signal.SIGKILL)
            os.waitpid(group, 0)
        return None

    def _run_kernel(launch: dict[str, Any]) -> None:
        """Turn this fork into the kernel that was requested."""
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.chdir(launch["folder"])
        os.environ.update(launch["variables"], JPY_PARENT_PID=str(os.getppid()))
        # pandas was imported outside a kernel, and has chosen the width of a terminal.
        importlib.import_module("pandas").set_option("display.max_columns", 20)
        sys.argv[1:] = [*launch["arguments"], f"--IPKernelApp.parent_handle={os.getppid()}"]
        runpy.run_module(LAUNCHER, run_name="__main__")

    def _main() -> None:
        """Serve, and end without freeing the libraries, which would copy a fork's shared memory."""
        # The first handler runs last, after all threads and the handlers of all libraries.
        atexit.register(os._exit, 0)
        try:
            if launch := _serve():
                _run_kernel(launch)
        except BaseException:
            atexit.unregister(os._exit)  # a failure keeps its status
            raise

    if __name__ == "__main__":
        _main()
