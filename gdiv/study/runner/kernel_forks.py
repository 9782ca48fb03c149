"""Start kernels as forks of `kernel_server.py`, which saves seconds of imports per notebook.

Only on Linux: Windows cannot fork, and the libraries of macOS are not safe in a fork.
"""

import json
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from subprocess import PIPE, Popen
from threading import Lock
from typing import Any

from jupyter_client.provisioning.local_provisioner import LocalProvisioner

from gdiv.study.runner import kernel_server

#: A kernel sets this backend before Matplotlib is imported.
INLINE = {"MPLBACKEND": "module://matplotlib_inline.backend_inline"}
#: ipykernel imports a debugger, which would warn of breakpoints that no run sets.
QUIET_DEBUGGER = {"PYDEVD_DISABLE_FILE_VALIDATION": "1"}
#: With a heap for each thread, none could reuse the memory that another has freed.
ONE_HEAP = {"MALLOC_ARENA_MAX": "1"}
#: Answer of a server that has died, which reads as the status of a killed kernel.
KILLED = -9
Ask = Callable[[Any], int | None]


@contextmanager
def forking_kernels() -> Iterator[Ask | None]:
    """Run a server in the current environment, and provide the function that asks it."""
    if sys.platform != "linux":
        yield None
        return
    # With -m, gdiv's imports would register exit handlers before the server's, and lose them.
    command, lock = [sys.executable, "-P", kernel_server.__file__], Lock()
    variables = ONE_HEAP | os.environ | INLINE | QUIET_DEBUGGER
    server = Popen(command, 0, stdin=PIPE, stdout=PIPE, env=variables, start_new_session=True)

    def ask(request: Any) -> int | None:
        with lock, suppress(OSError, ValueError):
            if server.stdin and server.stdout:
                server.stdin.write(json.dumps(request).encode() + b"\n")
                return json.loads(server.stdout.readline())
        return KILLED

    with server:
        yield ask


class _Fork:
    """What Jupyter uses of a `Popen`."""

    stdin = stdout = stderr = None

    def __init__(self, pid: int, ask: Ask) -> None:
        self.pid, self._ask, self._lock = pid, ask, Lock()
        self._status: int | None = None

    def poll(self) -> int | None:
        with self._lock:
            if self._status is None:
                self._status = self._ask(self.pid)
        return self._status

    wait = poll  # Jupyter waits only after the end

    def send_signal(self, number: int) -> None:
        """Do nothing: Jupyter calls this only if the group of processes has ended."""


class ForkProvisioner(LocalProvisioner):
    """Forks a kernel of this Python, and starts any other kernel as usual."""

    ask: Ask
    process: Any

    async def launch_kernel(self, cmd: list[str], **options: Any) -> Any:
        """Start the kernel, and return its connection."""
        if cmd[0] == sys.executable and kernel_server.LAUNCHER in cmd:
            launch = {
                "arguments": cmd[cmd.index(kernel_server.LAUNCHER) + 1 :],
                "folder": str(Path(options["cwd"]).resolve()),
                "variables": options["env"],
            }
            pid = self.ask(launch)
            if pid and pid != KILLED:
                self.pid = self.pgid = pid
                self.process = _Fork(pid, self.ask)
                return self.connection_info
        return await super().launch_kernel(cmd, **options)
