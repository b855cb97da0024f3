"""JSON responses, and the headers that every response has."""

from __future__ import annotations

import time
from email.utils import formatdate
from functools import lru_cache
from http import HTTPStatus

import msgspec
from aiohttp import HttpVersion11, web
from aiohttp.abc import AbstractStreamWriter

DEFAULT_HEADERS = {
    "Content-Security-Policy": "default-src 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
    "Server": "lockstep",
}
_JSON_HEADERS = {"Content-Type": "application/json", **DEFAULT_HEADERS}
_encode = msgspec.json.Encoder().encode


class JsonResponse(web.StreamResponse):
    """An HTTP response with a JSON body, written with little overhead.

    It adds DEFAULT_HEADERS itself. Without other headers, it is written with a cached head.
    """

    _plain_writer: AbstractStreamWriter | None = None
    _general: web.Response

    def __init__(self, content: bytes, status: int) -> None:
        super().__init__(status=status)
        self._content = content

    @property
    def keep_alive(self) -> bool | None:
        """Whether the connection stays open; known after `prepare`."""
        return self._plain_writer is not None or self._general.keep_alive

    async def prepare(self, request: web.BaseRequest) -> AbstractStreamWriter | None:
        """Choose how to write."""
        is_usual = request.keep_alive and request.version == HttpVersion11
        if is_usual and not self.headers and request.method != "HEAD":
            self._plain_writer = request.writer
            return self._plain_writer
        self._general = web.Response(body=self._content, status=self.status, headers=_JSON_HEADERS)
        self._general.headers.update(self.headers)
        return await self._general.prepare(request)

    async def write_eof(self, data: bytes = b"") -> None:
        """Send the response, and wait if the client does not read."""
        if self._plain_writer is None:
            await self._general.write_eof(data)
        else:
            form = _form(self.status, int(time.time()))
            await self._plain_writer.write_eof(form % (len(self._content), self._content))


@lru_cache(maxsize=16)
def _form(status: int, now_s: int) -> bytes:
    headers = _JSON_HEADERS | {"Content-Length": "%d", "Date": formatdate(now_s, usegmt=True)}
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    return f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\n{lines}\r\n%b".encode()


def json_response(value: object, status: int = 200) -> web.StreamResponse:
    """Encode structs, lists and dictionaries."""
    return JsonResponse(_encode(value), status)
