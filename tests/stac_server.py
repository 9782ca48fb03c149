"""Local STAC API that serves scenes like the archives, with faults on demand.

Landing page and `/search` with collections, bbox, intersects, datetime, limit and paging by token;
assets by byte range, counted; signatures that expire.
"""

import json
import re
import threading
import time
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import shapely

CLASSES = ("core", "item-search")
#: Ports of all servers so far. GDAL caches files by address: a repeated port would serve old ones.
PORTS: set[int] = set()
#: Responses of S3, whose codes and messages GDAL reports instead of the status.
S3_ERROR = '<?xml version="1.0"?><Error><Code>{}</Code><Message>{}</Message></Error>'
S3_ERRORS = {
    403: ("AccessDenied", "Access Denied"),
    404: ("NoSuchKey", "The specified key does not exist."),
    503: ("SlowDown", "Please reduce your request rate."),
}


class StacServer:
    """Serve the `items.json` of `folder`, or `items`, and the files in the folder.

    `faults` lists the responses of the next searches: a status code, `"malformed"`, `"reset"`,
    `"slow"` or `"endless"` (a page that links to itself). `broken` maps a part of a file's name to
    the response of each request for such a file: a status code, `"reset"`, `"truncated"`,
    `"corrupt"`, `"page"` (HTML) or `"slow"`; or a list of those, one per request, until it is
    empty. With `spares_headers`, only requests for pixels fail.

    With `signed`, files are in a simulated blob storage, for which this server is the proxy. They
    require a token from `/token`, with a stated lifetime of `lifetime` seconds, which is valid
    until `expire` is called.
    """

    def __init__(self, folder: Path, page=4, signed=False, lifetime=3600, items=None):
        self.folder = Path(folder)
        self.page = page
        self.signed = signed
        self.lifetime = lifetime
        self.faults: list = []
        self.broken: dict = {}
        self.spares_headers = False
        self.states_versions = True  # as the header ETag of each file
        self.searches = self.bytes = self.refused = self.tokens = self.expired = 0
        self.requested: list[str] = []  # files whose content was asked for
        self.headers: list = []
        self.buckets: list[str] = []  # names under which the files are also served, as by S3
        if items is None:
            items = json.loads((self.folder / "items.json").read_text(encoding="utf-8"))["features"]
        self.items = items
        for item in self.items:
            if item["collection"] == "gdiv-synthetic-twin":
                item["collection"] = "sentinel-2-l2a"

    def __enter__(self):
        handler = type("Bound", (Handler,), {"server_of": self})
        while (http := ThreadingHTTPServer(("127.0.0.1", 0), handler)).server_port in PORTS:
            http.server_close()
        PORTS.add(http.server_port)
        self.http = http
        self.http.daemon_threads = True
        self.url = f"http://127.0.0.1:{self.http.server_port}"
        threading.Thread(target=self.http.serve_forever, args=[0.02], daemon=True).start()
        return self

    def __exit__(self, *exception):
        self.http.shutdown()
        self.http.server_close()

    def token(self) -> str:
        """Make a signature."""
        self.tokens += 1
        return f"sig=secret-{self.tokens}"

    def expire(self):
        """Invalidate all signatures made so far."""
        self.expired = self.tokens

    def fault_of(self, name: str):
        for part, fault in self.broken.items():
            if part in name:
                return (fault.pop(0) if fault else None) if isinstance(fault, list) else fault
        return None

    def landing(self):
        link = {"rel": "search", "method": "POST", "href": f"{self.url}/search"}
        return {
            "type": "Catalog",
            "id": "local",
            "stac_version": "1.0.0",
            "description": "scenes on this machine",
            "conformsTo": [f"https://api.stacspec.org/v1.0.0/{part}" for part in CLASSES],
            "links": [link | {"type": "application/geo+json"}],
        }

    def search(self, query):
        matching = [item for item in self.items if matches(item, query)]
        matching.sort(key=lambda item: item["properties"]["datetime"], reverse=True)
        start, size = int(query.get("token", 0)), min(query.get("limit", self.page), self.page)
        more = start + size < len(matching)
        return {
            "type": "FeatureCollection",
            "features": [self.absolute(item) for item in matching[start : start + size]],
            "links": [self.next(query, start + size)] if more else [],
        }

    def next(self, query, token):
        return {
            "rel": "next",
            "method": "POST",
            "href": f"{self.url}/search",
            "body": query | {"token": str(token)},
            "type": "application/geo+json",
        }

    def absolute(self, item):
        host = "http://scenes.blob.core.windows.net" if self.signed else self.url
        assets = {
            name: asset | {"href": f"{host}/files/{asset['href'].removeprefix('./')}"}
            for name, asset in item["assets"].items()
            if not asset["href"].startswith("s3://")
        }
        return item | {"assets": item["assets"] | assets}


def moment(text):
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def matches(item, query):
    """Check whether an item matches a search."""
    if item["collection"] not in query["collections"]:
        return False
    if "datetime" in query:
        first, last = map(moment, query["datetime"].split("/"))
        if not first <= moment(item["properties"]["datetime"]) <= last:
            return False
    if "bbox" in query:
        area = shapely.box(*query["bbox"])
    else:
        area = shapely.geometry.shape(query["intersects"])
    return shapely.geometry.shape(item["geometry"]).intersects(area)


class Handler(BaseHTTPRequestHandler):
    """One connection; `server_of` is the StacServer."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    wbufsize = -1
    server_of: StacServer

    def log_message(self, *args):
        pass

    def do_GET(self):
        server, path = self.server_of, urlsplit(self.path)
        if path.path.startswith("/files/"):
            return self.file(path.path.removeprefix("/files/"), parse_qs(path.query))
        if path.path.split("/")[1] in server.buckets:
            if "prefix" in parse_qs(path.query):  # GDAL asks whether a failed key is a folder
                return self.send(200, b'<?xml version="1.0"?><ListBucketResult/>', {})
            return self.file(path.path.split("/", 2)[2], {})
        if path.path.startswith("/token"):
            if self.fail(server.fault_of("/token")):
                return None
            return self.reply({"token": server.token(), "msft:expiry": expiry(server.lifetime)})
        return self.reply(server.landing())

    do_HEAD = do_GET

    def do_POST(self):
        server = self.server_of
        query = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        server.searches += 1
        fault = server.faults.pop(0) if server.faults else None
        if fault == "endless" or query.get("token") == "endless":
            page = server.search({k: v for k, v in query.items() if k != "token"})
            return self.reply(page | {"links": [server.next(query, "endless")]})
        if fault == "malformed":
            return self.send(200, b'{"type": "FeatureCollection", "features": [{"id"', {})
        if not self.fail(fault):
            self.reply(server.search(query))

    def fail(self, fault) -> bool:
        """End the request with a status code, a closed connection or a wait, if `fault` is one."""
        if fault in S3_ERRORS and self.path.split("/")[1] in self.server_of.buckets:
            self.send(fault, S3_ERROR.format(*S3_ERRORS[fault]).encode(), {})
        elif isinstance(fault, int):
            self.reply({"description": "not now"}, fault, {"Retry-After": "0"})
        elif fault == "reset":
            self.close_connection = True
            self.connection.close()
        elif fault == "slow":
            time.sleep(2)
            self.close_connection = True
        return fault in ("reset", "slow") or isinstance(fault, int)

    def reply(self, content, status=200, headers=None):
        self.send(status, json.dumps(content).encode(), headers or {})

    def send(self, status, body, headers):
        self.send_response(status)
        for name, value in {
            "Content-Type": "application/geo+json",
            "Content-Length": len(body),
            **headers,
        }.items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def file(self, name, query):
        server = self.server_of
        if self.command == "GET":
            server.requested.append(name)
        server.headers.append({key.lower(): value for key, value in self.headers.items()})
        if server.signed and not fresh(query, server.expired):
            server.refused += 1
            return self.reply({"code": "AuthenticationFailed"}, 403)
        is_header = self.headers.get("Range", "bytes=0-").startswith("bytes=0-")
        fault = None if is_header and server.spares_headers else server.fault_of(name)
        path = server.folder / name
        if self.fail(fault or (None if path.is_file() else 404)):
            return None
        if fault == "page":
            return self.send(200, b"<html>Please log in</html>", {"Content-Type": "text/html"})
        data, headers, status = path.read_bytes(), {"Accept-Ranges": "bytes"}, 200
        if server.states_versions:
            headers["ETag"] = f'"{path.stat().st_mtime_ns}"'
        if wanted := re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", "")):
            start, end = int(wanted[1]), min(int(wanted[2] or len(data)), len(data) - 1)
            headers["Content-Range"] = f"bytes {start}-{end}/{len(data)}"
            data, status = data[start : end + 1], 206
        if self.command == "GET":
            server.bytes += len(data)
        if fault == "corrupt":
            data = data[::-1]
        if fault == "truncated":  # fewer bytes than announced
            self.close_connection = True
            self.send_response(status)
            for key, value in {"Content-Length": len(data), **headers}.items():
                self.send_header(key, str(value))
            self.end_headers()
            self.wfile.write(data[: len(data) // 2])
            return self.connection.close()
        return self.send(status, data, {"Content-Type": "image/tiff", **headers})


def fresh(query, expired):
    signature = query.get("sig", [""])[0].removeprefix("secret-")
    return bool(signature) and int(signature) > expired


def expiry(lifetime):
    return (datetime.now(UTC) + timedelta(seconds=lifetime)).isoformat()
