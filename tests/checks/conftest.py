"""Hosts of originals on loopback, and an empty cache."""

import threading
from contextlib import ExitStack
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest


class Handler(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        self.server.requested.append(self.path)

    def do_GET(self):
        if not self.server.pauses:
            return super().do_GET()
        self.send_response(429)
        self.send_header("Retry-After", self.server.pauses.pop(0))
        return self.end_headers()

    def copyfile(self, source, target):
        target.write(source.read(100 if self.server.is_cut else -1))


@pytest.fixture
def serve(tmp_path, monkeypatch, short_waits):
    """Serve a folder in place of the public host."""
    with ExitStack() as servers:

        def start(folder):
            server = ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=folder))
            server.requested, server.is_cut = [], False
            server.pauses = []
            servers.enter_context(server)
            threading.Thread(target=server.serve_forever, args=[0.01]).start()
            servers.callback(server.shutdown)
            monkeypatch.setenv("GDIV_DATA_URL", f"http://127.0.0.1:{server.server_port}/")
            monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
            return server

        yield start
