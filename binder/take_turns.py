"""Let one notebook compute at a time, because Binder's 2 GB do not hold two of them.

postBuild installs this as a startup file of IPython. Before its first cell, a kernel asks
JupyterLab to shut down the idle kernels, and waits for a lock that it keeps until it ends.
"""


def _take_turns():
    # Startup files run in the namespace of the notebook, so all names are local.
    import ast
    import fcntl
    import json
    import os
    import time
    from contextlib import closing
    from datetime import UTC, datetime, timedelta
    from http.client import HTTPConnection
    from pathlib import Path

    from IPython import get_ipython
    from IPython.core.error import InputRejected
    from jupyter_core.paths import jupyter_runtime_dir

    server_file = Path(jupyter_runtime_dir()) / f"jpserver-{os.getppid()}.json"
    if not server_file.exists():
        return  # started by papermill, perhaps from the notebook that has the lock
    server = json.loads(server_file.read_text())
    # "Run All" leaves a kernel idle for a moment between two cells.
    min_idle_time = timedelta(seconds=2)

    def request(method, kernel_id=""):
        path = f"{server['base_url']}api/kernels/{kernel_id}".rstrip("/")
        with closing(HTTPConnection("127.0.0.1", server["port"], timeout=60)) as connection:
            connection.request(method, path, headers={"Authorization": f"token {server['token']}"})
            return connection.getresponse().read()

    def shut_down_idle_kernels():
        from ipykernel import get_connection_file

        for kernel in json.loads(request("GET")):
            is_own = kernel["id"] in get_connection_file()
            idle_time = datetime.now(UTC) - datetime.fromisoformat(kernel["last_activity"])
            if not is_own and kernel["execution_state"] == "idle" and idle_time > min_idle_time:
                request("DELETE", kernel["id"])

    # Unlike the event pre_run_cell, a transformer can cancel its cell after an interrupt.
    class Turn(ast.NodeTransformer):
        lock = server_file.with_suffix(".turn").open("w")
        has_lock = False

        def visit(self, node):
            try:
                if not self.has_lock and not self.try_lock():
                    print("Binder runs one notebook at a time; this one starts after the other.")
                    while not self.try_lock():
                        time.sleep(1)
            except KeyboardInterrupt:
                raise InputRejected("interrupted while waiting for another notebook") from None
            return node

        def try_lock(self):
            shut_down_idle_kernels()
            try:
                fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
            self.has_lock = True
            return True

    get_ipython().ast_transformers.append(Turn())


_take_turns()
del _take_turns
