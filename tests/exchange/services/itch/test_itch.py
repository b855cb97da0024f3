"""The ITCH feed: its recovery services and the receiver."""

from __future__ import annotations

import random
from contextlib import aclosing

import pytest

from exchange.client import instrument
from exchange.config.node_config import OuchConfig
from exchange.protocols.itch import decode
from exchange.protocols.moldudp64 import HEADER, LineArbiter, MoldPacket, join_messages
from exchange.services.itch.fec import ParityCodec
from exchange.services.itch.receiver import FeedLost, Line, Receiver
from exchange.services.itch.recovery import RecoveryLimiter
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import venue
from tests.waiting import eventually

pytest.importorskip("exchange.native._auxiliary")


def test_lines_with_different_packet_boundaries_are_merged():
    arbiter = LineArbiter(1)
    arbiter.put(3, [b"c", b"d"])
    assert (arbiter.take(), arbiter.missing(9)) == ([], 2)
    arbiter.put(1, [b"a", b"b", b"c"])
    assert arbiter.take() == [b"a", b"b", b"c", b"d"]
    arbiter.put(2, [b"b"])
    arbiter.put(6, [])
    assert (arbiter.take(), arbiter.missing(9)) == ([], 1)
    with pytest.raises(ValueError, match="cut off"):
        MoldPacket.decode(HEADER.pack(b"S", 1, 1) + b"\0\5abc")


@pytest.mark.parametrize(("count", "losses"), [(16, 4), (16, 1), (5, 2), (1, 1)])
def test_parity_rebuilds_lost_packets(count, losses):
    chance, fec = random.Random(count), ParityCodec()
    packets = [
        HEADER.pack(b"S", n + 1, 1) + join_messages([chance.randbytes(1320 - n)])
        for n in range(count)
    ]
    lost = sorted(chance.sample(packets, losses))
    for packet in set(packets) - set(lost):
        fec.note(packet)
    assert [fec.recover(parity) for parity in ParityCodec().parity(packets)][-1] == lost


def test_requests_are_limited_by_source_and_in_total():
    sources = RecoveryLimiter(["127.0.0.0/24"], 2)
    assert not sources.admit("127.0.1.1", 0)
    assert [sources.admit("127.0.0.1", now) for now in (0, 0, 0.9, 1)] == [True, True, False, True]
    assert sum(sources.admit(f"127.0.0.{n}", 2) for n in range(100)) == 16


@pytest.mark.parametrize("repair", ["requests", "recovered", "replays"])
async def test_a_snapshot_then_a_repaired_gap(tmp_path, repair):
    class Deaf(Receiver):
        losses = 5 if repair == "replays" else 1

        def on_packet(self, data):
            if len(data) > HEADER.size and self.losses:
                self.losses -= 1
            else:
                super().on_packet(data)

    async with venue(tmp_path, "itch", config={"itch": {"fec": repair == "recovered"}}) as v:
        alice = v.client("alice")
        await alice.submit_order("ABC", "buy", 1, "99")
        await v.crash("itch")
        await v.restart("itch")
        receiver = Deaf([Line.of(v.endpoints)])
        async with aclosing(receiver.messages()) as stream:
            assert b"".join(one[:1] for one in await anext(stream)) == b"SRHARHRHSS"
            for qty in (2, 3):
                await alice.submit_order("ABC", "buy", qty, "99")
                assert [decode(one)["shares"] for one in await anext(stream)] == [qty]
        assert receiver.counts[repair]


async def test_a_pruned_sequence_and_an_unknown_symbol_are_refused(tmp_path):
    config = {"itch": {"retained_messages": 1, "symbols": ["abc", "NONE"]}}
    async with venue(tmp_path, "itch", config=config) as v:
        await v.client("alice").submit_order("ABC", "buy", 1, "99")
        await v.caught_up()
        with pytest.raises(FeedLost, match="has messages 7 to 7"):
            await anext(Receiver([Line.of(v.endpoints)], start=1).messages())
        assert "NONE is refused" in v.context("itch").alarms["format"]


async def test_a_default_listing_is_carried_and_what_is_missing_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.services.itch.publisher.HEARTBEAT_S", 0.05)
    settings = {"exclude": ["SKIP*"], "references": "order_id"}
    node = {"ouch": OuchConfig("127.0.0.1:0")}
    async with venue(tmp_path, "itch", config={"itch": settings}, node=node) as v:
        ctx, bob = v.context("itch"), v.client("bob")
        for symbol in ("SKIP-THIS-ONE", "NINECHARS", "DEF"):
            listed = instrument(symbol, "equity", currency="USD", mic="XLCK", tick_size="0.01")
            await v.admin.create_instrument(listed)
        await v.admin.open_session("DEF")
        await bob.submit_order("DEF", "sell", 1, "999999")
        alice = await OuchClient.connect(await ouch_endpoint(v.admin), "alice")
        v.cleanup.callback(alice.close)
        assert await alice.next() == ("S", "S")
        reference = (await alice.ask(enter("mine", shares=37, stock="DEF"))).reference
        await v.caught_up()
        async with aclosing(Receiver([Line.of(v.endpoints)]).messages()) as stream:
            [added] = [one for one in map(decode, await anext(stream)) if one["type"] == "A"]
        assert (added["symbol"], added["shares"], added["reference"]) == ("DEF", 37, reference)
        await eventually(lambda: len(ctx.notices.current()) == 2)
        unfit, omitted = sorted(ctx.notices.current())
        assert omitted.startswith("DEF had an order")
        assert "NINECHARS is refused" in unfit
        assert not ctx.alarms
        await v.admin.set_edition("0.3")
        await eventually(lambda: "format" in v.context("itch").alarms)
        ctx = v.context("itch")
        assert ctx.alarms["format"].startswith("1 not on the feed")
        assert "NINECHARS is refused: its symbol has more than 8" in ctx.alarms["format"]
