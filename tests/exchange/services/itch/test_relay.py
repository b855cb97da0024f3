"""The native thread of an ITCH line. The Python feed gives the expected bytes."""

from __future__ import annotations

import asyncio
import random
import socket
from contextlib import aclosing, contextmanager, suppress
from itertools import count

import pytest

from exchange.config.node_config import OuchConfig
from exchange.feeds.market.public_market import MarketImage
from exchange.protocols.itch import decode
from exchange.protocols.moldudp64 import HEADER, MoldPacket, split_messages
from exchange.services.itch import publisher
from exchange.services.itch.feed import ItchFeed
from exchange.services.itch.full_feed import FullFeed
from exchange.services.itch.receiver import Line, Receiver
from exchange.services.itch.relay import RelayedFeed
from exchange.services.runtime.cluster import live_feed
from tests.linked_market import events_after, needs_links, trade_at_random
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import venue
from tests.waiting import TIMEOUT_S, eventually

pytestmark = needs_links


@pytest.fixture
def relayed(monkeypatch):
    """How many batches the thread has sent of each page."""
    counts, record = [], RelayedFeed.record

    def counting(feed, batches):
        page, packets = record(feed, batches)
        counts.append(page.batch_count)
        return page, packets

    monkeypatch.setattr(RelayedFeed, "record", counting)
    monkeypatch.setattr(live_feed, "REDIAL_S", 0.001)
    return counts


@contextmanager
def listening(endpoint):
    group, port = endpoint.split(":")
    with socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as line:
        line.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        membership = socket.inet_aton(group) + socket.inet_aton("127.0.0.1")
        line.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
        line.bind((group, int(port)))
        yield line


async def until_relaying(v, relayed):
    alice = v.client("alice")

    async def is_relaying():
        await alice.submit_order("XYZ", "buy", 1, "24")
        await v.context("itch").home.hurry()
        return any(relayed)

    await eventually(is_relaying)


@pytest.mark.parametrize(
    ("kind", "settings"),
    [(ItchFeed, {"messages": "basic"}), (FullFeed, {"messages": "full", "references": "order_id"})],
)
async def test_the_multicast_equals_the_python_feed_in_any_market(
    tmp_path, relayed, kind, settings
):
    async def receive():
        while True:
            packet = MoldPacket.decode(await asyncio.get_running_loop().sock_recv(line, 2048))
            for number, message in enumerate(packet.messages, packet.sequence):
                assert received.setdefault(number, message) == message

    received = {}
    async with venue(tmp_path, "itch", config={"itch": settings}) as v:
        await until_relaying(v, relayed)
        with listening(v.endpoints["itch"]) as line:
            receiver = asyncio.create_task(receive())
            await trade_at_random(v, random.Random(kind.__name__), 400)
            feed = kind(MarketImage(), v.context("itch").config.content())
            expected = split_messages(feed.snapshot() + feed.apply_all(await events_after(v)))
            await eventually(lambda: len(expected) in received or receiver.done())
            receiver.cancel()
            with suppress(asyncio.CancelledError):
                await receiver
        assert received == dict(list(enumerate(expected, 1))[min(received) - 1 :])
        assert sum(relayed) > 150


async def test_the_feed_goes_on_while_python_is_held_up_and_recovery_has_it_at_once(
    tmp_path, relayed, monkeypatch
):
    """The node and the service share this event loop, so neither can use Python meanwhile."""

    def multicast(line, token, shares):
        line.settimeout(TIMEOUT_S)
        alice.send(enter(token, shares=shares))
        while True:
            packet = MoldPacket.decode(line.recv(2048))
            if packet.messages and decode(packet.messages[-1]).get("shares") == shares:
                return packet

    monkeypatch.setattr(publisher, "LINGER_S", 3600)
    monkeypatch.setattr(live_feed, "CATCH_UP_S", TIMEOUT_S)
    async with venue(tmp_path, "itch", node={"ouch": OuchConfig("127.0.0.1:0")}) as v:
        alice = await OuchClient.connect(await ouch_endpoint(v.admin), "alice")
        v.cleanup.callback(alice.close)
        await alice.next()
        await until_relaying(v, relayed)
        tokens = map("warm{}".format, count())

        async def is_lent():
            await alice.ask(enter(next(tokens)))
            await asyncio.sleep(0.01)
            return v.node.core.native._lent  # noqa: SLF001

        await eventually(is_lent)
        with listening(v.endpoints["itch"]) as line:
            packet = multicast(line, "second", 37)

        host, port = v.endpoints["itch-retransmit"].split(":")
        with socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as asker:
            request = HEADER.pack(packet.session, packet.sequence, len(packet.messages))
            asker.sendto(request, (host, int(port)))
            answer = asyncio.get_running_loop().sock_recv(asker, 2048)
            assert MoldPacket.decode(await asyncio.wait_for(answer, TIMEOUT_S)) == packet
        await alice.next()
        with listening(v.endpoints["itch"]) as line:
            multicast(line, "third", 38)
        async with aclosing(Receiver([Line.of(v.endpoints)]).messages()) as stream:
            assert 38 in {decode(one).get("shares") for one in await anext(stream)}


async def test_parity_covers_the_packets_of_the_thread(tmp_path, relayed):
    class Deaf(Receiver):
        losses = 0

        def on_packet(self, data):
            if len(data) > HEADER.size and self.losses:
                self.losses -= 1
            else:
                super().on_packet(data)

    async with venue(tmp_path, "itch", config={"itch": {"fec": True}}) as v:
        await until_relaying(v, relayed)
        await v.caught_up()
        receiver = Deaf([Line.of(v.endpoints)])
        async with aclosing(receiver.messages()) as stream:
            await anext(stream)
            receiver.losses = 1
            relayed.clear()
            await v.client("alice").submit_order("ABC", "buy", 7, "99")
            assert [decode(one)["shares"] for one in await anext(stream)] == [7]
        assert receiver.counts["recovered"]
        assert any(relayed)
