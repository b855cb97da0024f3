"""An S3 mock on loopback that keeps its objects in a folder, so that a recording can hold them."""

from __future__ import annotations

import os
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock
from urllib.parse import parse_qs, unquote, urlsplit

from tests.conformance.seaweed import S3


def object_sizes(folder):
    """The size of each object, by key."""
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    return {str(path.relative_to(folder)): path.stat().st_size for path in files}


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    @property
    def key(self):
        path = unquote(urlsplit(self.path).path)
        return path.removeprefix("/").partition("/")[2]

    def do_PUT(self):
        content = self.rfile.read(int(self.headers["Content-Length"]))
        path = self.server.folder / self.key
        with self.server.lock:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        self._answer(200, b"")

    def do_GET(self):
        with self.server.lock:
            status, body = self._read() if self.key else self._list()
        self._answer(status, body)

    def _read(self):
        path = self.server.folder / self.key
        if not path.is_file():
            return 404, b"<Error><Code>NoSuchKey</Code></Error>"
        content = path.read_bytes()
        span = self.headers.get("Range", f"bytes=0-{len(content)}")
        first, last = map(int, span.removeprefix("bytes=").split("-"))
        self.server.reads.add((self.key, first))
        return 206 if "Range" in self.headers else 200, content[first : last + 1]

    def _list(self):
        (prefix,) = parse_qs(urlsplit(self.path).query)["prefix"]
        rows = "".join(
            f"<Contents><Key>{key}</Key><Size>{size}</Size></Contents>"
            for key, size in object_sizes(self.server.folder).items()
            if key.startswith(prefix)
        )
        return 200, f"<ListBucketResult>{rows}</ListBucketResult>".encode()

    def _answer(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextmanager
def serve_bucket(folder):
    """Point this process and its children at the mock. `reads` has each read's key and offset."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.folder = folder
        server.lock = threading.Lock()
        server.reads = set()
        server.endpoint = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            with mock.patch.dict(os.environ, S3(server.endpoint).environment):
                yield server
        finally:
            server.shutdown()
