"""The handle of a forked kernel."""

import os
import signal
import subprocess

import pytest

from gdiv.study.runner.fork_server import Forked


@pytest.mark.skipif(os.name != "posix", reason="kernels are forked only on POSIX systems")
def test_a_kernel_has_ended_although_its_child_still_runs():
    with subprocess.Popen(
        ["sh", "-c", "sleep 60 & read line"], stdin=subprocess.PIPE, start_new_session=True
    ) as process:
        kernel = Forked(process.pid)
        assert kernel.poll() is None
    try:
        assert kernel.poll() == 0
    finally:
        os.killpg(process.pid, signal.SIGKILL)
