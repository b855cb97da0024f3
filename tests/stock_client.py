"""Generated stubs on plain channels, as a client in another language uses them."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress

import grpc
import pytest
from grpc import aio

from exchange.client.errors import read_fault
from exchange.rpc.catalogue import rpc_named
from tests.waiting import TIMEOUT_S

ELSEWHERE = "127.0.0.2"
"""A loopback address from which no node connects."""


class StockClient:
    """One channel to one address. An RPC is an attribute that takes the request's fields."""

    def __init__(self, cleanup, endpoint, *metadata, tls=None, options=()):
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0), *options]
        if tls is None:
            self.channel = aio.insecure_channel(endpoint, options)
        else:
            self.channel = aio.secure_channel(endpoint, grpc.ssl_channel_credentials(*tls), options)
        cleanup.push_async_callback(self.channel.close)
        self.metadata = metadata

    def __getattr__(self, name):
        rpc = rpc_named(name)
        method = getattr(rpc.stub(self.channel), name)

        def call(*metadata, timeout=TIMEOUT_S, **fields):
            options = {"metadata": (*self.metadata, *metadata), "timeout": timeout}
            if rpc.method.client_streaming:
                return method(**options)
            return method(rpc.request_class(**fields), **options)

        return call

    async def bid(self, cl_ord_id, *metadata):
        """The answer to a bid, which is repeated while the venue is unavailable."""
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                try:
                    return await self.SubmitOrder(*metadata, order=bid(cl_ord_id))
                except aio.AioRpcError as error:
                    if error.code() is not grpc.StatusCode.UNAVAILABLE:
                        raise
                await asyncio.sleep(0.02)


def bid(cl_ord_id):
    return {
        "cl_ord_id": cl_ord_id,
        "symbol": "ABC",
        "side": "SIDE_BUY",
        "ord_type": "ORD_TYPE_LIMIT",
        "order_qty": 1,
        "price": 99 * 10**9,
    }


def member(name):
    return "lockstep-member", name


def bearer(token):
    return "authorization", f"Bearer {token}"


async def failure(call):
    """The error with which a unary call fails or a stream ends."""
    with pytest.raises(aio.AioRpcError) as caught:
        await _to_the_end(call)
    return caught.value


async def fault(call):
    return read_fault(await failure(call))


async def _to_the_end(call):
    if not hasattr(call, "read"):
        await call
        return
    while await call.read() is not aio.EOF:
        pass


@asynccontextmanager
async def from_elsewhere(endpoint):
    """An address whose connections reach `endpoint` from ELSEWHERE."""
    host, _, port = endpoint.rpartition(":")

    async def copy(reader, writer):
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)
                await writer.drain()
        writer.close()

    async def carry(reader, writer):
        far_reader, far_writer = await asyncio.open_connection(
            host, int(port), local_addr=(ELSEWHERE, 0)
        )
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))

    server = await asyncio.start_server(carry, "127.0.0.1", 0)
    try:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
    finally:
        server.close()
