"""Run stac-fastapi-pgstac, its PostgreSQL database and nginx on loopback."""

import grp
import json
import os
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from signal import SIGINT
from typing import Any, NamedTuple

from gdiv.base.errors import FixableError

HOST = "127.0.0.1"
#: Longest wait for a server to start or to stop, seconds.
TIMEOUT = 120
#: User and group ``nobody``, as which PostgreSQL runs for root, since it refuses to run as root.
NOBODY = 65534
#: nginx serves the files and forwards the API, so that it logs every request to either.
NGINX = """
{user}
daemon off; master_process off; pid nginx.pid; events {{}}
http {{
  log_format sizes '$status $body_bytes_sent $uri';
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
  uwsgi_temp_path temp; scgi_temp_path temp;
  server {{ listen {host}:{files}; root www; access_log files.log sizes; }}
  server {{
    listen {host}:{stac}; access_log stac.log sizes;
    location / {{ proxy_pass http://{host}:{api}; proxy_set_header Host $http_host; }}
  }}
}}
"""


class ServerError(FixableError, RuntimeError):
    """Raised if a server does not start; the message ends with its log."""


class Traffic(NamedTuple):
    """Requests that nginx has answered."""

    requests: int
    bytes: int
    failed: int


@dataclass(frozen=True)
class Archive:
    """Running servers: `stac_url` is the API, and `files_url` serves the folder `www`."""

    programs: Path
    folder: Path
    variables: dict[str, str]
    stac_url: str
    files_url: str

    @property
    def www(self) -> Path:
        """Folder of the files that are served."""
        return self.folder / "www"

    def load(self, collection: dict[str, Any], items: Sequence[dict[str, Any]]) -> None:
        """Load a collection and its items into the database."""
        for kind, records in {"collections": [collection], "items": items}.items():
            file = self.folder / f"{kind}.ndjson"
            file.write_text("".join(f"{json.dumps(record)}\n" for record in records), "utf-8")
            _run([self.programs / "bin/pypgstac", "load", kind, file], env=self.variables)

    def take_traffic(self) -> dict[str, Traffic]:
        """Count the requests since the last call: to the API, for images and for other files."""
        answers: dict[str, list[tuple[int, int]]] = {"STAC API": [], "images": [], "outlines": []}
        for name in ("stac", "files"):
            log = self.folder / f"{name}.log"
            for line in log.read_text("utf-8").splitlines():
                status, size, path = line.split(" ", 2)
                kind = "images" if path.endswith(".tif") else "outlines"
                answers["STAC API" if name == "stac" else kind].append((int(status), int(size)))
            log.write_text("")
        return {
            kind: Traffic(
                requests=len(rows),
                bytes=sum(size for _, size in rows),
                failed=sum(status >= 400 for status, _ in rows),
            )
            for kind, rows in answers.items()
        }


def print_traffic(client: str, traffic: dict[str, Traffic]) -> None:
    """Print the requests and the bytes of each kind."""
    print(f"\nrequests of {client}, from the log of nginx:")
    for kind, each in traffic.items():
        print(f"  {kind:<9}{each.requests:>5} requests {each.bytes / 1e6:>7.2f} MB")


@contextmanager
def run_servers(programs: Path, folder: Path) -> Iterator[Archive]:
    """Start the servers of the conda environment `programs` in an empty folder; stop them after."""
    database, api, stac, files = _free_ports(4)
    login = {"PGUSER": "stac", "PGPASSWORD": "stac", "PGDATABASE": "postgres"}
    variables = os.environ | login | {"PGHOST": HOST, "PGPORT": str(database)}
    variables.pop("PYTHONPATH", None)
    for name in ("www", "temp", "database"):
        (folder / name).mkdir()
    data = folder / "database"
    owner: dict[str, Any] = {}
    user = ""
    if os.geteuid() == 0:
        owner = {"user": NOBODY, "group": NOBODY, "extra_groups": []}
        user = f"user root {grp.getgrgid(0).gr_name};"  # nginx's default group may not exist
        folder.chmod(0o755)
        os.chown(data, NOBODY, NOBODY)
    configuration = NGINX.format(user=user, host=HOST, api=api, stac=stac, files=files)
    (folder / "nginx.conf").write_text(configuration, "utf-8")
    options = {"cwd": folder, "env": variables}
    initdb = [programs / "bin/initdb", "-D", data, "-U", "stac", "-A", "trust", "-E", "UTF8"]
    _run([*initdb, "--no-locale", "--no-sync"], **options, **owner)
    postgres = [programs / "bin/postgres", "-D", data, "-h", HOST, "-p", database, "-k", "", "-F"]
    uvicorn = [programs / "bin/uvicorn", "--factory", "stac_fastapi.pgstac.app:create_app"]
    nginx = [programs / "sbin/nginx", "-p", folder, "-e", "stderr", "-c", "nginx.conf"]
    with ExitStack() as servers:
        servers.enter_context(_serve(postgres, database, **options, **owner))
        _run([programs / "bin/pypgstac", "pgready"], **options)
        _run([programs / "bin/pypgstac", "migrate"], **options)
        servers.enter_context(_serve([*uvicorn, "--host", HOST, "--port", api], api, **options))
        servers.enter_context(_serve(nginx, files, **options))
        yield Archive(
            programs, folder, variables, f"http://{HOST}:{stac}", f"http://{HOST}:{files}"
        )


def _free_ports(count: int) -> list[int]:
    """Different ports of the loopback address that are not in use."""
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        return [each.getsockname()[1] for each in sockets]


def _run(command: list[Any], **options: Any) -> None:
    """Run a program to its end, and raise a ServerError if it fails."""
    try:
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, **options)
    except PermissionError:
        raise ServerError(
            f"the user nobody cannot start {command[0]}; run as another user than root, or move "
            f"the checkout to a folder that all users can read"
        ) from None
    if done.returncode:
        raise ServerError(f"{command[0].name} failed:\n{done.stdout}{done.stderr}")


@contextmanager
def _serve(command: list[Any], port: int, cwd: Path, **options: Any) -> Iterator[None]:
    """Start a server, wait until it listens on its port, and stop it afterwards."""
    log = cwd / f"{command[0].name}.out"
    with log.open("w") as output:
        process = subprocess.Popen(
            list(map(str, command)), stdout=output, stderr=output, cwd=cwd, **options
        )
    try:
        deadline = time.monotonic() + TIMEOUT
        while not _is_listening(port):
            if process.poll() is not None or time.monotonic() > deadline:
                raise ServerError(f"{command[0].name} did not start:\n{log.read_text()}")
            time.sleep(0.1)
        yield
    finally:
        process.send_signal(SIGINT)  # each of the three takes it as a request to stop at once
        try:
            process.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            process.kill()


def _is_listening(port: int) -> bool:
    """Check whether a port of the loopback address accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0
