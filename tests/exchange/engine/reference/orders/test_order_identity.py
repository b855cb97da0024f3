"""Independent accounts and the names of an order (R5, R8.5, R9.4, R10.3, R10.4)."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.engine.build import build_engine
from exchange.model.batches.batch import EventBatch
from exchange.model.command import (
    CancelOrder,
    CreateAccount,
    CreateMember,
    ReplaceOrder,
    UpdateAccount,
)
from exchange.model.enums import OrdStatus, Side, StpMode, TimeInForce
from exchange.model.event import Accepted, Canceled, CancelRejected, Rejected, Repeated, Trade
from exchange.model.market.auction_command import SetDayEnds
from exchange.model.market.trading_rules import DayEnd
from exchange.model.money.risk import MemberLimits
from exchange.model.money.risk_command import BustTrade, CorrectTrade, SetMemberLimits
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.orders.identity import (
    EARLIER_IDS_MAX,
    MAKE_INDEPENDENT,
    REUSE_ID,
    session_scope,
)
from exchange.model.orders.retirement import IdWindow, RetiredRetry, SetIdWindow
from exchange.model.reject import RejectReason as R
from exchange.model.store.record_store import PutRecord
from exchange.model.store.shard_transfer import ExportSymbol, ImportSymbol
from exchange.model.wire.codec import encode_command, encode_entry
from tests.node_rig import STOCK
from tests.recorder import START_NS, buy, sell

ANN, BEN = 3, 4
A, B = session_scope("A"), session_scope("B")
DAY_NS = 86_400 * 10**9


class Market:
    """Member 1 has the independent accounts ANN and BEN. Every entry is followed by a restore."""

    def __init__(self, name):
        self.engine, self.now_ns, self._requests = build_engine(name), START_NS, 0
        for command in STOCK:
            self.send(command)
        for account in ("ann", "ben"):
            self.send(CreateAccount(1, account, *self.by(), independent=1))

    def by(self):
        self._requests += 1
        return f"q{self._requests}", "op"

    def send(self, *commands):
        body = b"".join(map(encode_command, commands))
        entry = encode_entry(self.engine.applied_index + 1, 1, self.now_ns, len(commands), body)
        batch = EventBatch(self.engine.apply(entry))
        self.engine.restore(self.engine.snapshot())
        return [record.event for record in batch.events]

    def cancel(self, name="", order_id=0, **more):
        return self.send(CancelOrder(1, order_id, self.by()[0], name, **more))[0]

    def end_days(self, count):
        for _ in range(count):
            self.send(SetDayEnds((DayEnd(self.now_ns + DAY_NS),), *self.by()))
            self.now_ns += DAY_NS
            self.send()

    def move(self):
        write, parcel = PutRecord(-1, "moves", "k", b"", "", "op"), self.by()[0]
        self.send(ExportSymbol(1, 0, write, parcel, *self.by(), ""))
        self.send(ImportSymbol(write, parcel, *self.by(), ""))


@pytest.fixture(params=["reference", "auto"])
def market(request):
    return Market(request.param)


def bid(name, account_id=1, qty=10, **more):
    order = replace(buy(1, name, qty, 1000), time_in_force=TimeInForce.GTC)
    return replace(order, account_id=account_id, **more)


def first(events, kind):
    return next(event for event in events if isinstance(event, kind))


def test_two_customers_use_one_id_and_trade_with_each_other(market):
    market.send(bid("1", ANN))
    offer = bid("1", BEN, side=Side.SELL, stp=StpMode.CANCEL_RESTING)
    trade = first(market.send(offer), Trade)
    assert (trade.buy.id_scope, trade.sell.id_scope) == (ANN, BEN)
    assert first(market.send(offer), Repeated).order.account_id == BEN


def test_a_customer_still_cannot_trade_with_itself(market):
    market.send(bid("1", ANN))
    events = market.send(bid("2", ANN, side=Side.SELL, stp=StpMode.CANCEL_RESTING))
    assert first(events, Canceled).order.cl_ord_id == "1"


def test_an_open_order_and_its_retry_survive_the_change_to_independence(market):
    market.send(CreateAccount(1, "late", *market.by()))
    market.send(bid("1", 5))
    market.send(UpdateAccount(5, 0, *market.by(), MAKE_INDEPENDENT))
    assert isinstance(market.send(bid("1", 5))[0], Repeated)
    assert first(market.send(bid("2", 1, side=Side.SELL)), Trade).buy.account_id == 5


def test_a_busy_customer_uses_only_its_own_order_rate(market):
    market.send(SetMemberLimits(MemberLimits(1, order_rate=1), *market.by()))
    answers = [market.send(bid(f"{n}", one))[0] for n, one in enumerate((ANN, ANN, BEN, 1))]
    assert [type(answer) for answer in answers] == [Accepted, Rejected, Accepted, Accepted]


def test_a_cash_only_member_cannot_sell_what_it_lacks(market):
    market.send(CreateMember("m3", *market.by(), cash_only=1))
    refused = market.send(replace(sell(3, "s", 10, 1000), account_id=5))[0]
    assert refused.reason == R.INSUFFICIENT_POSITION


def test_the_members_lookup_works_where_it_is_unambiguous(market):
    market.send(bid("both", ANN), bid("both", BEN), bid("one", ANN), bid("fix", id_scope=A))
    assert market.cancel("both").reason == R.AMBIGUOUS_CL_ORD_ID
    assert market.cancel("one", account_id=BEN).reason == R.UNKNOWN_ORDER
    found = [market.cancel("one"), market.cancel("fix"), market.cancel("both", account_id=BEN)]
    assert [event.order.order_id for event in found] == [3, 4, 2]


def test_a_session_whose_order_was_rejected_cannot_cancel_anothers(market):
    market.send(bid("1", id_scope=A), bid("1", qty=0, id_scope=B))
    assert market.cancel("1", id_scope=B).reason == R.UNKNOWN_ORDER
    assert market.cancel("1", id_scope=A).order.order_id == 1


@pytest.mark.parametrize(
    "wrong", [{"side": Side.SELL}, {"instrument_id": 2}, {"order_id": 1, "name": "other"}]
)
def test_a_cancel_that_disagrees_with_its_order_is_rejected(market, wrong):
    market.send(bid("1"), bid("other"))
    refused = market.cancel(**{"name": "1", **wrong})
    assert (type(refused), refused.reason, refused.order_id) == (
        CancelRejected,
        R.ORDER_MISMATCH,
        1,
    )
    assert market.engine.open_order_count == 2


@pytest.mark.parametrize("recent", [1, 1000])
@pytest.mark.parametrize("asked", [{"name": "v0"}, {"name": "v2"}, {"order_id": 1}])
def test_an_order_answers_to_its_first_ids_after_replaces_days_and_moves(market, recent, asked):
    market.send(SetIdWindow(IdWindow(1, 1, recent), *market.by()))
    market.send(bid("v0", source="DESK", tags="trader=7"))
    for n in range(3):
        market.send(ReplaceOrder(1, 0, 20 + 5 * n, 0, f"v{n + 1}", f"v{n}"))
    market.move()
    market.end_days(2)
    market.move()
    order = market.cancel(**asked).order
    assert (order.order_id, order.first_order_id, order.cl_ord_id) == (3, 1, "v3")
    assert (order.source, order.tags) == ("DESK", "trader=7")


def test_an_earlier_id_is_free_on_a_later_day_and_their_number_is_bounded(market):
    market.send(bid("v0"))
    for n in range(EARLIER_IDS_MAX + 1):
        market.now_ns += 1
        market.send(ReplaceOrder(1, 0, 20 + 5 * n, 0, f"v{n + 1}", f"v{n}"))
    market.end_days(2)
    assert market.send(bid("v0"))[0].order.order_id == market.cancel("v0").order.order_id == 2
    assert market.cancel(f"v{EARLIER_IDS_MAX}").reason == R.UNKNOWN_ORDER
    assert market.cancel(f"v{EARLIER_IDS_MAX - 1}").order.order_id == 1


def test_a_bust_changes_the_orders_themselves(market):
    market.send(bid("b", qty=100), sell(2, "s1", 30, 1000), sell(2, "s2", 10, 1000))
    busted = first(market.send(BustTrade(1, *market.by(), "error")), TradeBusted)
    assert (busted.buy.order_qty, busted.buy.cum_qty, busted.buy.leaves_qty) == (70, 10, 60)
    assert (busted.sell.ord_status, busted.sell.cum_qty) == (OrdStatus.CANCELED, 0)
    assert [market.engine.order(n).order for n in (1, 2)] == [busted.buy, busted.sell]
    for qty, status in ((5, OrdStatus.CANCELED), (10, OrdStatus.FILLED)):
        command = CorrectTrade(
            trade_id=2, price=0, qty=qty, request_id=market.by()[0], operator="op", reason="error"
        )
        sold = first(market.send(command), TradeCorrected).sell
        assert (sold.ord_status, sold.cum_qty, sold.cum_notional) == (status, qty, qty * sold.price)


@pytest.mark.parametrize("recent", [1, 100])
def test_a_spent_id_is_reused_and_a_retry_is_not(market, recent):
    """R10.5, with ids in full and retired."""

    def answer(command):
        market.now_ns += 10**9
        market.send(*(sell(2, market.by()[0], 0, 1000) for _ in range(2)))  # they push ids out
        return type(market.send(command)[0])

    market.send(SetIdWindow(IdWindow(0, 60, recent), *market.by()))
    again = buy(1, "a", 10, 1000, account_id=ANN, flags=REUSE_ID)
    retry = RetiredRetry if recent == 1 else Repeated
    for _ in range(3):
        assert (answer(again), answer(again)) == (Accepted, Repeated)
        assert isinstance(market.cancel("a", account_id=ANN), Canceled)
    market.send(sell(2, "s", 1000, 1000))
    assert (answer(again), answer(again)) == (Accepted, retry)
    assert answer(replace(again, account_id=BEN)) == Accepted
    assert answer(again) == retry
    market.now_ns += 60 * 10**9
    assert answer(again) == Accepted
    assert answer(replace(again, order_qty=20)) == Accepted

    market.move()
    assert answer(replace(again, order_qty=20)) is not Accepted
