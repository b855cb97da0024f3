"""Event links, from the node to a service. The node's event index gives the expected values."""

# ruff: noqa: SLF001
from __future__ import annotations

import asyncio
import random
import socket
from collections import Counter
from contextlib import ExitStack, aclosing, contextmanager

import pytest
from grpc.aio import AioRpcError

from cli.security import pki
from exchange.api.v1.runtime_service_pb2 import OpenEventLinkRequest
from exchange.api.v1.runtime_service_pb2_grpc import EventServiceStub
from exchange.client import AsyncClient, Tls
from exchange.config.node_config import NodeConfig, TlsConfig
from exchange.model.event import LevelChanged
from exchange.model.wire.codec import encode_batch, encode_event
from exchange.native.loop import LOOP, WireFactory
from exchange.node_api.gateway_link.listener import LinkListener
from exchange.protocols.gateway_link import frames
from exchange.services.runtime import Service
from exchange.services.runtime.cluster import live_feed
from exchange.services.runtime.cluster.event_link_dialer import event_link
from exchange.services.runtime.cluster.live_feed import LiveFeed
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan
from tests.linked_market import event_links, events_after, needs_links, trade_at_random
from tests.node_rig import running
from tests.service_rig import venue
from tests.waiting import TIMEOUT_S, eventually

pytestmark = needs_links


@pytest.fixture(autouse=True)
def _quick_dials(monkeypatch):
    monkeypatch.setattr(live_feed, "REDIAL_S", 0.001)
    monkeypatch.setattr(live_feed, "REDIAL_S_MAX", 0.05)


class Reader:
    """A service that keeps every batch."""

    def __init__(self, linger_s=0.0):
        self.feed, self.raws, self.by_link = LiveFeed(lambda: linger_s), [], Counter()
        self.service = Service(self._run)

    async def _run(self, ctx):
        self.raws.clear()
        ctx.ready()
        async with aclosing(ctx.events(0, live=self.feed)) as pages:
            async for page in pages:
                self.raws += [batch.raw for batch in page.batches]
                self.by_link[self.feed.is_linked] += len(page.batches)

    async def link(self, admin):
        """A link takes over at the next page, so this causes some."""

        async def is_linked():
            await admin.put_record("test", "poke", b"")
            return self.feed.is_linked

        await eventually(is_linked)


@pytest.mark.parametrize(("seed", "linger_s"), [(1, 0), (2, 0.01)])
async def test_a_reader_gets_every_batch_once_whatever_ends_its_link(tmp_path, seed, linger_s):
    reader, chance = Reader(linger_s), random.Random(seed)
    async with venue(tmp_path, reader=reader.service, secure=True) as v:
        for disturb in (v.restart_node, lambda: v.fork(v.fork_point())):
            await reader.link(v.admin)
            await trade_at_random(v, chance, 120)
            await disturb()
        await v.rewound()
        await reader.link(v.admin)
        await v.caught_up()
        assert reader.raws == [batch.raw for batch in await events_after(v)]
        assert reader.by_link[True] > 100


async def test_a_reader_that_pauses_catches_up_on_request(tmp_path):
    reader = Reader(linger_s=3600)
    async with venue(tmp_path, reader=reader.service) as v:
        await reader.link(v.admin)
        for _ in range(2):
            await v.client("alice").submit_order("ABC", "buy", 1, "99")
        expected = await events_after(v)

        async def has_all():
            await reader.feed.catch_up()
            return len(reader.raws) == len(expected)

        await eventually(has_all)


async def test_a_silent_link_is_left_only_after_its_source_has_stopped(tmp_path, monkeypatch):
    """Else ITCH's relay could send late batches that the gRPC stream then repeats."""
    monkeypatch.setattr(live_feed, "IDLE_S", 0.01)
    reader, calls_by_link = Reader(), []

    @contextmanager
    def silent_source(_reader, _fd):
        calls = []

        def read():
            calls.append("read")
            return [], False, ""

        idle, peer = socket.socketpair()
        with idle, peer:
            yield live_feed.LinkSource(read, idle.fileno(), stop=lambda: calls.append("stop"))
        calls_by_link.append(calls)

    async def has_left_a_link():
        await v.admin.put_record("test", "poke", b"")
        return calls_by_link

    monkeypatch.setattr(reader.feed, "source", silent_source)
    async with venue(tmp_path, reader=reader.service, demo=False) as v:
        await reader.link(v.admin)
        await eventually(has_left_a_link)
        assert calls_by_link[0][-2:] == ["stop", "read"]


async def test_a_closed_port_gives_a_notice_and_the_events_come_by_grpc(tmp_path, monkeypatch):
    async def start_elsewhere(listener, *arguments):
        await start(listener, *arguments)
        listener._port = dead.getsockname()[1]

    reader, start = Reader(), LinkListener.start
    monkeypatch.setattr(LinkListener, "start", start_elsewhere)
    with socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        async with venue(tmp_path, reader=reader.service) as v:
            await v.client("alice").submit_order("ABC", "buy", 1, "99")
            (notice,) = await eventually(lambda: v.host.statuses()[0].notices)
            assert notice.startswith(f"no event link to 127.0.0.1 port {dead.getsockname()[1]}")
            await v.caught_up()
            assert reader.raws == [batch.raw for batch in await events_after(v)]


async def test_only_services_get_links_and_only_so_many(tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.node_api.gateway_link.event_links.LINKS_MAX", 1)
    async with venue(tmp_path, secure=True) as v:
        alice = v.client("alice")
        stub = alice.line.stub(EventServiceStub)
        with pytest.raises(AioRpcError, match="PERMISSION_DENIED"):
            await stub.OpenEventLink(OpenEventLinkRequest(), metadata=alice.metadata).read()
        cluster = v.host.shared.link
        async with event_link(cluster, cluster.nodes[0]) as first:
            async with event_link(cluster, cluster.nodes[0]) as second:
                assert (first.after_seq, second) == (v.node.core.last_seq, None)
            first.wire.send(b"more than the greeting")
            await asyncio.wait_for(asyncio.shield(first.call), TIMEOUT_S)
            await eventually(lambda: not event_links(v))


async def test_a_link_has_tls_if_the_api_has_and_checks_the_name(tmp_path):
    pki.init(keys := tmp_path / "pki", ["n1"], operators=["ops"])
    files = TlsConfig(*(f"{keys}/{name}" for name in ("n1.pem", "n1.key", "ca.pem")))
    pems = Tls(*((keys / name).read_bytes() for name in ("ca.pem", "ops.key", "ops.pem")))
    access = {"ca_file": "ca.pem", "key_file": "ops.key", "certificate_file": "ops.pem"}
    access = {key: str(keys / name) for key, name in access.items()}
    reader = Reader()
    async with (
        running(NodeConfig(f"{tmp_path}/d", "n1", "127.0.0.1:0", tls=files)) as node,
        AsyncClient(node.endpoint, tls=pems, timeout=TIMEOUT_S) as admin,
    ):
        table = {"endpoints": node.endpoint, "data_dir": "services", "cluster": access}
        host = ServiceHost(make_plan({"reader": reader.service}, table, tmp_path))
        try:
            await host.start()
            await reader.link(admin)
            await admin.create_member("alice")
            await eventually(lambda: reader.by_link[True] and b"alice" in reader.raws[-1])

            cluster = host.shared.link
            cluster.nodes[0].client.line.host = "another.invalid"  # only the name that it expects
            async with event_link(cluster, cluster.nodes[0]) as link:
                assert link is None
            assert "hostname mismatch" in next(iter(cluster.link_problems.values()))
        finally:
            await host.stop()


def wire_pair(stack):
    with socket.create_server(("127.0.0.1", 0)) as server:
        sockets = socket.create_connection(server.getsockname()), server.accept()[0]
    wires = [WireFactory()(sock, server_side=False, queue_bytes=1 << 30) for sock in sockets]
    for wire in wires:
        stack.callback(wire.release)
    return wires


def batch_of(index, first_seq, count=1):
    return encode_batch(index, 1, first_seq, [encode_event(LevelChanged(1, 1, 1, 1, 1), 0)] * count)


def reader_of(wire, unread=b"", after_seq=0):
    reader = LOOP.EventLinkReader()
    reader.open(wire, unread, after_seq)
    return reader


def test_a_reader_that_stops_reading_loses_only_its_own_link():
    with ExitStack() as stack:
        (to_slow, _), (to_quick, quick) = wire_pair(stack), wire_pair(stack)
        links, reader, index, read_count = LOOP.EventLinks(), reader_of(quick), 0, 0
        links.open(0, 0)
        links.add(1, to_slow)
        links.add(2, to_quick)
        while not to_slow.closed():
            index += 1
            links.publish((batch_of(index, 2000 * index - 1999, 2000),))
            assert to_slow.queued() <= 8 << 20
            while read_count < index:
                to_quick.flush()
                raws, _, end_reason = reader.read()
                assert not end_reason
                read_count += len(raws)
        assert "too slowly" in to_slow.closed()


@pytest.mark.parametrize(
    ("frame", "reason"),
    [
        (frames.frame(frames.EVENTS, batch_of(9, 9)), "a gap in the events"),
        (frames.frame(frames.EVENTS, batch_of(3, 2, 2)), "a gap in the events"),
        (frames.frame(frames.EVENTS, batch_of(3, 3)[:-1]), "a malformed batch"),
        (frames.frame(frames.REPORTS, batch_of(3, 3)), "a malformed frame"),
        (frames.HEAD.pack(9 << 20, frames.EVENTS, 0, 0), "a malformed frame"),
    ],
    ids=["ahead", "overlap", "cut", "kind", "size"],
)
def test_a_reader_skips_what_it_has_and_stops_at_a_bad_frame(frame, reason):
    known, new = batch_of(1, 1), batch_of(2, 2)
    unread = b"".join(frames.frame(frames.EVENTS, raw) for raw in (known, new)) + frame
    with ExitStack() as stack:
        assert reader_of(wire_pair(stack)[0], unread, after_seq=1).read() == ([new], False, reason)
