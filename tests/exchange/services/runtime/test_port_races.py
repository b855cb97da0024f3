"""A service starts even if another program takes its port just before it binds."""

from __future__ import annotations

import socket
from contextlib import ExitStack, closing, suppress
from functools import partial

import pytest

from exchange.errors import OperatorFault
from exchange.services.runtime import Service
from exchange.services.runtime.access.grpc_host import GrpcHost
from exchange.services.runtime.access.listeners import LOOPBACK, bind
from exchange.services.runtime.ipc.copies import SharedListener
from tests.service_rig import venue


@pytest.fixture
def take_if_free():
    with ExitStack() as taken:

        def take(port):
            with suppress(OSError):
                taken.enter_context(socket.create_server((LOOPBACK, port)))

        yield take


async def serve(ctx):
    await ctx.serve_grpc()
    ctx.ready()
    await ctx.forever()


async def test_a_grpc_port_is_kept_unless_it_is_taken(tmp_path, monkeypatch, take_if_free):
    start = GrpcHost.start

    async def start_late(host, address):
        take_if_free(int(address.rpartition(":")[2]))
        return await start(host, address)

    monkeypatch.setattr(GrpcHost, "start", start_late)
    async with venue(tmp_path, api=Service(serve)) as rig:
        first = rig.endpoints["api-grpc"]
        await rig.restart("api")
        second = rig.endpoints["api-grpc"]
        monkeypatch.undo()
        await rig.restart("api")

        assert first != second == rig.endpoints["api-grpc"]
        await rig.client().redirected([second]).line.channel.channel_ready()


def test_the_common_port_of_copies_is_never_free(take_if_free):
    def share_late(port):
        take_if_free(port)
        return bind(LOOPBACK, port, reuse_port=True)

    alone = partial(bind, LOOPBACK, 0)
    with (
        closing(SharedListener(2)) as copies,
        copies.listen(alone, share_late) as first,
        copies.listen(alone, share_late) as second,
    ):
        assert first.getsockname() == second.getsockname()
        with (
            closing(SharedListener(2)) as other_venue,
            pytest.raises(OperatorFault, match="cannot listen"),
        ):
            other_venue.listen(partial(bind, *first.getsockname()), share_late)
