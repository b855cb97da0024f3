"""A JSON response has the bytes that aiohttp would write."""

from __future__ import annotations

import asyncio
import re

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from exchange.services.web.http.responses import DEFAULT_HEADERS, json_response


@pytest.mark.parametrize("extra", [{}, {"Vary": "Origin"}])
@pytest.mark.parametrize("first", ["GET / HTTP/1.1", "HEAD / HTTP/1.1", "GET / HTTP/1.0"])
async def test_two_requests_on_one_connection(first, extra):
    async def answers(make):
        async def handle(_):
            (response := make()).headers.update(extra)
            return response

        async with RawTestServer(handle) as server:
            reader, writer = await asyncio.open_connection(server.host, server.port)
            for line, wish in ((first, "keep-alive"), ("GET / HTTP/1.1", "close")):
                writer.write(f"{line}\r\nHost: a\r\nConnection: {wish}\r\n\r\n".encode())
            received = await reader.read()
            writer.close()
        return re.sub(rb"\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT", b"", received)

    headers = {"Content-Type": "application/json", **DEFAULT_HEADERS}
    own = await answers(lambda: json_response(["%d"], 201))
    assert own.count(b" 201 Created") == 2
    assert own == await answers(lambda: web.Response(body=b'["%d"]', status=201, headers=headers))
