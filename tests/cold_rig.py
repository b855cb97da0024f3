"""A bucket on loopback that can fail, and moves to cold storage on demand."""

from __future__ import annotations

import os
import threading
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest import mock

import sqlalchemy as sa

from exchange.services.runtime.cold.mover import ColdMover
from tests.conformance.seaweed import S3

END_NS = 2**62


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if not self.server.is_down:
            self.server.objects[self.path] = self.server.on_write(body)
        self._answer(200, b"")

    def do_GET(self):
        self.server.reads += 1
        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        if self.path in self.server.objects:
            self._answer(206, self.server.objects[self.path][first : last + 1])
        else:
            self._answer(404, b"<Error><Code>NoSuchKey</Code></Error>")

    def _answer(self, status, body):
        if self.server.is_down:
            time.sleep(self.server.delay_s)
            status, body = 403, b"<Error><Code>AccessDenied</Code></Error>"
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextmanager
def bucket():
    """Its `config` is for services.toml. Nothing is cached, so each read reaches it."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.objects, server.reads, server.on_write = {}, 0, bytes
        server.is_down, server.delay_s = False, 0
        s3 = S3(f"http://127.0.0.1:{server.server_port}")
        server.config = config_of(s3)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        with (
            mock.patch.dict(os.environ, s3.environment),
            mock.patch("exchange.services.runtime.cold.objects.CACHE_BYTES", 0),
        ):
            try:
                yield server
            finally:
                server.shutdown()


def config_of(s3):
    """An age at which nothing moves by itself."""
    url = f"s3://{s3.bucket}/venue"
    return {"cold_storage": {"url": url, "s3_endpoint": s3.endpoint, "after_days": 9000}}


def mover_of(v, name):
    ctx = v.context(name)
    mover = ColdMover(ctx, ctx.stores[0], moves=True)
    ctx.cleanup.callback(mover.objects.close)
    return mover


async def local_rows(v, name, *tables):
    """How many rows the service's store has in each table."""
    counts = (sa.select(sa.func.count()).select_from(sa.table(f"{name}_{one}")) for one in tables)
    return [(await v.context(name).stores[0].rows(one))[0][0] for one in counts]
