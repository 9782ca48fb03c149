"""Let one notebook compute at a time, because Binder's 2 GB do not hold two of them.

postBuild installs this as a startup file of IPython. Before its first cell, a kernel takes a lock,
which it keeps until it ends. If another kernel has the lock, that kernel is restarted once it is
idle. A shutdown would also free its memory, but JupyterLab takes seconds to notice one, and loses
the cells that are run meanwhile.
"""


def _take_turns():
    # Startup files run in the namespace of the notebook, so all names are local.
    import ast
    import fcntl
    import json
    import os
    import time
    from contextlib import closing, suppress
    from datetime import UTC, datetime, timedelta
    from http import HTTPStatus
    from http.client import HTTPConnection
    from pathlib import Path

    from ipykernel import get_connection_file
    from IPython import get_ipython
    from IPython.core.error import InputRejected
    from jupyter_core.paths import jupyter_runtime_dir

    server_file = Path(jupyter_runtime_dir()) / f"jpserver-{os.getppid()}.json"
    if not server_file.exists():
        return  # started by papermill, perhaps from the notebook that has the lock
    server = json.loads(server_file.read_text())
    # "Run All" leaves a kernel idle for a moment between two cells.
    min_idle_time = timedelta(seconds=2)
    own_id = Path(get_connection_file()).stem.removeprefix("kernel-")
    lock_file = server_file.with_suffix(".turn")  # contains the ID of the kernel that has the lock

    def request(method, path):
        headers = {"Authorization": f"token {server['token']}"}
        with closing(HTTPConnection("127.0.0.1", server["port"], timeout=120)) as connection:
            connection.request(method, f"{server['base_url']}api/kernels/{path}", headers=headers)
            response = connection.getresponse()
            if response.status == HTTPStatus.FORBIDDEN:  # as from a server without a token
                raise InputRejected(
                    "Binder runs one notebook at a time, and this server refuses to restart the "
                    "other; choose Kernel > Shut Down All Kernels, and run this notebook again"
                )
            return json.load(response)

    def restart_if_idle(kernel_id):
        kernel = request("GET", kernel_id)
        if kernel.get("execution_state") == "idle":
            idle_time = datetime.now(UTC) - datetime.fromisoformat(kernel["last_activity"])
            if idle_time > min_idle_time:
                request("POST", f"{kernel_id}/restart")

    # Unlike the event pre_run_cell, a transformer can cancel its cell after an interrupt.
    class Turn(ast.NodeTransformer):
        lock = lock_file.open("a")
        has_lock = False

        def visit(self, node):
            try:
                if not self.has_lock and not self.take_over():
                    print("Binder runs one notebook at a time; this one starts after the other.")
                    while not self.take_over():
                        time.sleep(1)
            except KeyboardInterrupt:
                raise InputRejected("interrupted while waiting for another notebook") from None
            return node

        def take_over(self):
            with server_file.open() as queue:
                fcntl.flock(queue, fcntl.LOCK_EX)  # so that two kernels do not restart the same one
                if not self.try_lock():
                    restart_if_idle(lock_file.read_text())
                return self.try_lock()

        def try_lock(self):
            with suppress(BlockingIOError):
                fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                lock_file.write_text(own_id)
                self.has_lock = True
            return self.has_lock

    get_ipython().ast_transformers.append(Turn())


_take_turns()
del _take_turns
