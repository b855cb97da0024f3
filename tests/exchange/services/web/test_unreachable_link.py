"""A gateway that cannot reach the link that it is offered."""

from __future__ import annotations

import socket
import time
from contextlib import ExitStack

import pytest
from msgspec.structs import replace

from exchange.client.channel import gateway_link
from exchange.native.loop import why_unavailable
from exchange.node_api.gateway_link.listener import LinkListener
from tests.waiting import eventually
from tests.web_rig import web_venue

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built")


def order_notices(service):
    """The feeds of the same process have a notice of their own."""
    return [text for text in service.notices if not text.startswith("no event link")]


@pytest.mark.parametrize(("drops", "repaired"), [(False, "auto"), (True, "")])
async def test_orders_flow_and_a_notice_lasts_until_the_repair(
    tmp_path, monkeypatch, caplog, drops, repaired
):
    async def start_elsewhere(listener, *arguments):
        await start(listener, *arguments)
        listener._port = port  # noqa: SLF001

    async def status():
        await rig.host.shared.link.report()
        return next((one for one in await rig.admin.services() if one.name == "web"), None)

    with ExitStack() as sockets:
        dead = sockets.enter_context(socket.socket())
        dead.bind(("127.0.0.1", 0))
        start, port = LinkListener.start, dead.getsockname()[1]
        if drops:  # as a firewall does: a full backlog leaves further packets unanswered
            dead.listen(0)
            sockets.enter_context(socket.create_connection(dead.getsockname()))
        monkeypatch.setattr(LinkListener, "start", start_elsewhere)
        async with web_venue(tmp_path, secure=True) as rig:
            alice, began = await rig.http("alice"), time.monotonic()
            for _ in range(20):
                await alice.order("BUY", 1, 99)
            assert time.monotonic() - began < 10 * gateway_link.CONNECT_S
            await rig.restart_node()
            await alice.order("BUY", 1, 99)
            web = await eventually(status)
            (notice,) = order_notices(web)
            assert web.healthy
            assert f"no gateway link to 127.0.0.1 port {port}" in notice
            assert ("no answer" in notice) == drops
            assert caplog.text.count("no gateway link") == 1

            monkeypatch.setattr(LinkListener, "start", start)
            await rig.stop_node()
            await rig.start_node(
                replace(rig.node.config, listen=rig.endpoint, link_listen=repaired)
            )
            await alice.order("BUY", 1, 99)
            assert not order_notices(await eventually(status))
