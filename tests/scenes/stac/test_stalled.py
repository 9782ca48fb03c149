"""A service that accepts a request, and never answers."""

import socket

import pytest

from gdiv.base.errors import FixableError
from gdiv.scenes.archive import open_service


@pytest.mark.slow
@pytest.mark.timeout(120)
def test_a_slow_service_is_given_up(short_waits):
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(FixableError):
        open_service(f"http://127.0.0.1:{silent.getsockname()[1]}")
