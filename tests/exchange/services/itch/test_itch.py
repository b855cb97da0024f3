"""The ITCH feed: its messages, its recovery services and the receiver."""

from __future__ import annotations

import random
from contextlib import aclosing

import pytest
from msgspec.structs import replace

from exchange.feeds.public_market import MarketImage
from exchange.model.batch import EventBatch
from exchange.model.nasdaq_limits import refusal
from exchange.services.itch.decode import decode
from exchange.services.itch.fec import Fec
from exchange.services.itch.mold import HEADER, Arbiter, Packet, join_messages, split_messages
from exchange.services.itch.receiver import FeedLost, Line, Receiver
from exchange.services.itch.recovery import Sources
from tests.recorder import ABC, Recorder, buy, cancel, sell, with_terms
from tests.service_rig import venue

pytest.importorskip("exchange.model.native._scan")

from exchange.services.itch.feed import ItchFeed

USD = 10**9
STOCK = replace(ABC, tick_size=USD // 100, reference_price=100 * USD, static_band_bp=0)


@pytest.fixture
def send():
    """Sends commands; checks that a feed restored just before says the same as the running one."""
    run, feed = Recorder(), ItchFeed(MarketImage())
    run.open_market(STOCK)
    for raw in run.batches:
        feed.apply(EventBatch(raw))

    def send(*commands):
        restored = ItchFeed(feed.market.image())
        run.send(*commands)
        blocks = feed.apply(EventBatch(run.batches[-1]))
        assert restored.apply(EventBatch(run.batches[-1])) == blocks
        found = map(decode, split_messages(blocks))
        return " ".join(f"{m['type']}{m.get('shares', m.get('state', ''))}" for m in found)

    return send


def test_reserve_and_hidden_quantity_show_only_when_traded(send):
    assert send(with_terms(sell(1, "ice", 50, 100 * USD), display_qty=10)) == "A10"
    assert send(sell(1, "hidden", 20, 99 * USD, flags=2)) == ""
    assert send(buy(2, "a", 35, 100 * USD)) == "P20 E10 P5 A5"
    assert send(cancel(1, "ice", "x")) == "D"


def test_an_order_that_does_not_fit_suspends_the_instrument_until_it_leaves(send):
    assert send(buy(1, "a", 10, 99 * USD), buy(1, "b", 15, 98 * USD)) == "A10 A15"
    assert send(cancel(1, "a", "x"), sell(2, "far", 10, 500_000 * USD)) == "HH D D"
    assert send(buy(1, "c", 20, 97 * USD)) == ""
    assert send(cancel(2, "far", "y")) == "R HT A15 A20"


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"symbol": "NINECHARS"}, "8 characters"),
        ({"tick_size": 10_000}, "four decimals"),
        ({"max_order_qty": 1 << 32}, "4294967296"),
        ({"reference_price": 400_000 * USD, "static_band_bp": 1000}, "429496.7295"),
        ({"price_decimals": 12}, "price scale"),
    ],
)
def test_instruments_that_do_not_fit(change, why):
    assert why in refusal(1, replace(STOCK, **change))


def test_lines_with_different_packet_boundaries_are_merged():
    arbiter = Arbiter(1)
    arbiter.put(3, [b"c", b"d"])
    assert (arbiter.take(), arbiter.missing(9)) == ([], 2)
    arbiter.put(1, [b"a", b"b", b"c"])
    assert arbiter.take() == [b"a", b"b", b"c", b"d"]
    arbiter.put(2, [b"b"])
    arbiter.put(6, [])
    assert (arbiter.take(), arbiter.missing(9)) == ([], 1)
    with pytest.raises(ValueError, match="cut off"):
        Packet.decode(HEADER.pack(b"S", 1, 1) + b"\0\5abc")


@pytest.mark.parametrize(("count", "losses"), [(16, 4), (16, 1), (5, 2), (1, 1)])
def test_parity_rebuilds_lost_packets(count, losses):
    chance, fec = random.Random(count), Fec()
    packets = [
        HEADER.pack(b"S", n + 1, 1) + join_messages([chance.randbytes(1320 - n)])
        for n in range(count)
    ]
    lost = sorted(chance.sample(packets, losses))
    for packet in set(packets) - set(lost):
        fec.note(packet)
    assert [fec.recover(parity) for parity in Fec().parity(packets)][-1] == lost


def test_requests_are_limited_by_source_and_in_total():
    sources = Sources(["127.0.0.0/24"], 2)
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
        await v.restart("itch")
        receiver = Deaf([Line.of(v.endpoints)])
        async with aclosing(receiver.messages()) as stream:
            assert b"".join(one[:1] for one in await anext(stream)) == b"SRHARH"
            for qty in (2, 3):
                await alice.submit_order("ABC", "buy", qty, "99")
                assert [decode(one)["shares"] for one in await anext(stream)] == [qty]
        assert receiver.counts[repair]


async def test_a_pruned_sequence_and_an_unfit_symbol_are_refused(tmp_path):
    config = {"itch": {"retained_messages": 1, "symbols": ["ABC", "BTC-USD"]}}
    async with venue(tmp_path, "itch", config=config) as v:
        await v.client("alice").submit_order("ABC", "buy", 1, "99")
        await v.caught_up()
        with pytest.raises(FeedLost, match="has messages 5 to 5"):
            await anext(Receiver([Line.of(v.endpoints)], start=1).messages())
        assert "BTC-USD is refused" in v.context("itch").alarms["format"]
