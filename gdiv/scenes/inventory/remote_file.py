"""A file on a web server that is read by byte ranges, each of which is kept in the user's cache."""

import io
import zlib
from contextlib import suppress

import requests

from gdiv.base.files import hash_parts, read_record, remove, retry, write_json
from gdiv.scenes.files.cache import caching
from gdiv.scenes.files.locations import cache_folder
from gdiv.scenes.outlines import TIMEOUT

#: Responses after which another attempt would not help.
REFUSALS = (401, 403, 404, 410)


class RewrittenError(ValueError):
    """The server has another file than that of the cached ranges, which are now removed."""


class RemoteFile(io.RawIOBase):
    """Seekable file that contacts its server only for ranges that were never read."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.position = 0
        self.folder = cache_folder("inventory", hash_parts(url)[:16])
        record = self.folder / "version.json"
        self.version = read_record(record)
        if not self.version:
            self._forget()
            retry(lambda: self._request(0, 1))
            with caching(record) as partial:
                write_json(partial, self.version)

    def readable(self) -> bool:
        """Confirm that the file can be read."""
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        """Move to a position, and return it."""
        self.position = offset + (0, self.position, self.version["size"])[whence]
        return self.position

    def read(self, size: int = -1) -> bytes:
        """Read `size` bytes, or the rest of the file."""
        start = self.position
        end = self.version["size"]
        stop = self.position = end if size < 0 else min(start + size, end)
        if stop <= start:
            return b""
        file = self.folder / f"{start}-{stop}"
        with suppress(OSError, zlib.error):  # the format has a checksum
            return zlib.decompress(file.read_bytes())
        content = retry(lambda: self._request(start, stop))
        with caching(file) as partial:
            partial.write_bytes(zlib.compress(content, level=0))
        return content

    def _request(self, start: int, stop: int) -> bytes:
        headers = {"Range": f"bytes={start}-{stop - 1}", "Accept-Encoding": "identity"}
        with requests.get(self.url, headers=headers, stream=True, timeout=TIMEOUT) as response:
            status = response.status_code
            if status in REFUSALS:
                raise ValueError(f"HTTP {status}")
            if status != requests.codes.range_not_satisfiable:  # the file has become shorter
                response.raise_for_status()
            if status == requests.codes.ok:
                raise ValueError("the server does not send parts of a file")
            size = int(response.headers.get("Content-Range", "0").rpartition("/")[2])
            version = {"size": size, "tag": response.headers.get("ETag", "")}
            if self.version and version != self.version:
                self._forget()
                raise RewrittenError("the file changed while it was read")
            self.version = version
            if len(response.content) != stop - start:
                raise OSError("the response is incomplete")
            return response.content

    def _forget(self) -> None:
        for file in self.folder.iterdir():
            remove(file)
