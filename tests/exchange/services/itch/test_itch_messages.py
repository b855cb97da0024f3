"""The messages that events give, without a service."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.engine.build import build_engine
from exchange.feeds.market.order_queues import CHANGE, unpack_changes
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CloseSession, OpenSession, SetPhase
from exchange.model.enums import Phase, TimeInForce
from exchange.model.market.matching_rules import MatchingRules, SetIpo, SetMatchingRules
from exchange.model.notation.nasdaq_limits import FIELD_MAX, refusal
from exchange.native.topics import SCAN
from exchange.protocols.itch import decode
from exchange.protocols.moldudp64 import split_messages
from exchange.services.itch.config import SessionContent
from tests.exchange.feeds.random_market import random_batches
from tests.recorder import ABC, Recorder, buy, cancel, sell, with_terms
from tests.recorder import replace as replace_order

pytest.importorskip("exchange.native._auxiliary")

from exchange.services.itch.feed import ItchFeed
from exchange.services.itch.full_feed import FullFeed
from exchange.services.itch.suspending_feed import SuspendingFeed

USD = 10**9
STOCK = replace(ABC, tick_size=USD // 100, reference_price=100 * USD, static_band_bp=0)
LARGE = replace(STOCK, max_order_qty=1 << 40)


class Sender:
    """Sends commands; checks that a feed restored just before says the same as the running one."""

    def __init__(self, kind=ItchFeed, stock=STOCK, **settings):
        self.run, self.restore = Recorder(), lambda image: kind(image, SessionContent(**settings))
        self.feed = self.restore(MarketImage())
        self.run.open_market(stock)
        self.feed.apply_all(list(map(EventBatch, self.run.batches)))

    def __call__(self, *commands):
        restored = self.restore(self.feed.market.image())
        self.run.send(*commands)
        blocks = self.feed.apply_all([batch := EventBatch(self.run.batches[-1])])
        assert restored.apply(batch) == blocks
        assert restored.snapshot() == self.feed.snapshot()
        self.last = list(map(decode, split_messages(blocks)))
        shown = "type", "shares", "state", "reason", "event"
        return " ".join("".join(str(one.get(name, "")) for name in shown) for one in self.last)

    def phase(self, phase):
        return self(SetPhase(1, phase, self.run.request_id(), "op"))


@pytest.mark.promise("venue/security.md", "Hidden quantity stays out of the order feed")
def test_reserve_and_hidden_quantity_show_only_when_traded():
    send = Sender()
    assert send(with_terms(sell(1, "ice", 50, 100 * USD), display_qty=10)) == "A10"
    assert send(sell(1, "hidden", 20, 99 * USD, flags=2)) == ""
    assert send(buy(2, "a", 35, 100 * USD)) == "P20 E10 P5 A5"
    assert send(cancel(1, "ice", "x")) == "D"


def test_an_order_above_the_price_ceiling_is_left_out_alone():
    send = Sender()
    assert send(sell(1, "a", 20, 100 * USD), sell(2, "far", 10, 999_999 * USD)) == "A20"
    assert send(buy(3, "b", 10, 100 * USD)) == "E10"
    assert send(replace_order(2, "far", "near", price=101 * USD)) == "A10"
    assert send(replace_order(2, "near", "far2", price=500_000 * USD)) == "D"
    assert send(cancel(2, "far2", "x")) == ""
    assert send.feed.omitted[1]


def test_an_order_above_the_quantity_ceiling_prints_its_trades_and_appears_once_it_fits():
    send = Sender(stock=LARGE)
    assert send(sell(1, "big", FIELD_MAX + 20, 100 * USD)) == ""
    assert send(buy(2, "a", 10, 100 * USD)) == "P10"
    assert send(buy(2, "b", 10, 100 * USD)) == f"P10 A{FIELD_MAX}"
    assert send(buy(2, "c", 10, 100 * USD)) == "E10"


def test_a_session_of_the_last_release_suspends_the_instrument_instead():
    send = Sender(SuspendingFeed)
    assert send(buy(1, "a", 10, 99 * USD), buy(1, "b", 15, 98 * USD)) == "A10 A15"
    assert send(cancel(1, "a", "x"), sell(2, "far", 10, 500_000 * USD)) == "HHFMT D D"
    assert send.feed.problems() == ["ABC is refused: it has an order that ITCH cannot hold"]
    assert send(buy(1, "c", 20, 97 * USD)) == ""
    assert send(cancel(2, "far", "y")) == "R HT A15 A20"
    assert not Sender(SuspendingFeed, LARGE).feed.listed


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"symbol": "NINECHARS"}, "8 characters"),
        ({"tick_size": 10_000}, "four decimals"),
        ({"max_order_qty": 1 << 32, "qty_decimals": 8}, "only 42.94967295"),
        ({"reference_price": 430_000 * USD}, "429496.7295"),
        ({"price_decimals": 12}, "price scale"),
    ],
)
def test_instruments_that_do_not_fit(change, why):
    assert why in refusal(1, replace(STOCK, **change))


def test_an_auction_has_one_cross_with_its_whole_volume():
    send = Sender(FullFeed)
    send.phase(Phase.CLOSING_AUCTION)
    send(*(buy(1, f"b{qty}", qty, 100 * USD) for qty in (10, 20, 30)), sell(2, "s", 60, 100 * USD))
    assert send.phase(Phase.POST_CLOSE) == "C10 C10 C20 C20 C30 C30 Q60 HH SM"
    *executions, cross = send.last[:7]
    assert (cross["price"], cross["cross"]) == (100_0000, "C")
    assert cross["match"] not in {one["match"] for one in executions}


def test_a_day_ends_and_the_next_begins_with_the_directory_and_the_book():
    send = Sender(FullFeed)
    send(buy(1, "day", 10, 99 * USD), buy(1, "gtc", 15, 98 * USD, time_in_force=TimeInForce.GTC))
    assert send(CloseSession(0, "close", "op")) == "D HH SM SE D SC SO R HH A15"
    assert send(OpenSession(0, "open", "op")) == "SS SQ HT"
    again = CloseSession(0, "close2", "op"), OpenSession(0, "open2", "op")
    assert send(*again, buy(1, "next", 10, 99 * USD)).endswith("SC SO R HH A15 SS SQ HT A10")


def test_a_limit_state_pauses_trading_with_the_reopening_collars():
    send = Sender(FullFeed, replace(STOCK, static_band_bp=2000))
    send(SetMatchingRules(MatchingRules(1, limit_band_bp=500), "luld", "op"))
    assert send(buy(1, "limit up", 10, 105 * USD)) == "A10"
    send.run.ts_ns += 16 * 10**9
    assert send().startswith("HPLUDP J")
    collars = send.last[1]
    assert [collars[name] for name in ("price", "upper", "lower")] == [100_0000, 120_0000, 80_0000]


def test_an_ipo_is_announced_and_crosses_as_one():
    send = Sender(FullFeed)
    send(CloseSession(0, "close", "op"))
    assert send(SetIpo(1, 1, "start", "op")).startswith("K SS HQIPOQ")
    assert [send.last[0][name] for name in ("locate", "qualifier", "price")] == [0, "A", 100_0000]
    send(buy(1, "b", 10, 101 * USD), sell(2, "s", 10, 101 * USD))
    assert send(SetIpo(1, 0, "release", "op")) == "C10 C10 Q10 SQ HT"
    assert send.last[2]["cross"] == "H"


@pytest.mark.parametrize("seed", range(3))
def test_a_receiver_holds_exactly_the_orders_that_fit_in_any_market(seed, monkeypatch):
    """The random market's prices are scaled up, so that all but the finest fit."""

    def scaled(changes, *settings, encode=SCAN.itch):
        rows = (
            one._replace(
                price=one.price % 10**14 * 10**4, trade_price=one.trade_price % 10**14 * 10**4
            )
            for one in unpack_changes(changes)
        )
        return encode(b"".join(CHANGE.pack(*one) for one in rows), *settings)

    monkeypatch.setattr(SCAN, "itch", scaled)
    monkeypatch.setattr(FullFeed, "refusal", lambda _, one: "long" * (len(one.symbol) > 8))
    content = SessionContent(references="order_id")
    feed, held, added = FullFeed(MarketImage(), content), {}, 0
    for batch in random_batches(build_engine("auto"), seed, 300):
        restored = FullFeed(feed.market.image(), content)
        blocks = feed.apply_all([batch])
        assert restored.apply(batch) == blocks
        for one in map(decode, split_messages(blocks)):
            if one["type"] == "A":
                assert one["reference"] not in held
                held[one["reference"]], added = one["shares"], added + 1
            elif one["type"] == "D":
                del held[one["reference"]]
            elif one["type"] in "ECX" and (left := held.pop(one["reference"]) - one["shares"]):
                held[one["reference"]] = left
        book = map(decode, split_messages(feed.snapshot()))
        assert held == {one["reference"]: one["shares"] for one in book if one["type"] == "A"}
    assert added > 20
