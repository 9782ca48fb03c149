"""Connect to a kernel in a way that other kernels on the machine cannot disturb.

Jupyter picks free TCP ports seconds before the kernel binds them. If another process takes one
meanwhile, the kernel dies, or the client's heartbeat blocks and the finished notebook never ends.
"""

import sys
from pathlib import Path
from tempfile import gettempdir
from typing import Any
from uuid import uuid4

from jupyter_client.asynchronous.client import AsyncKernelClient
from jupyter_client.manager import AsyncKernelManager

#: Characters of the longest path of a Unix socket (macOS), less those of its name.
LONGEST_FOLDER = 103 - 30


class QuietClient(AsyncKernelClient):
    """A client without a heartbeat; its manager watches the kernel's process instead."""

    def start_channels(self, *channels: Any, **named: Any) -> None:
        """Start all other channels."""
        super().start_channels(hb=False)


class PrivateManager(AsyncKernelManager):
    """A manager whose kernel has Unix sockets instead of ports, where these exist."""

    def __init__(self, **options: Any) -> None:
        super().__init__(client_factory=QuietClient, **options)
        if sys.platform != "win32" and len(gettempdir()) <= LONGEST_FOLDER:
            self.transport = "ipc"
            self.ip = str(Path(gettempdir(), f"gdiv-{uuid4().hex[:20]}"))
