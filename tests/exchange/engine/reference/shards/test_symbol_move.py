"""R15.3, R15.4: a symbol goes from one engine to another."""

from __future__ import annotations

import random

import pytest
from msgspec.structs import replace

from exchange.feeds.market.order_queues import OrderQueues, unpack_changes
from exchange.ledger.ledger import Ledger
from exchange.model import command as c
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.enums import InstrumentStatus, KillScope, OrderFlag, OrdType, Phase, TimeInForce
from exchange.model.money.risk import AccountLimits, Restriction
from exchange.model.money.risk_command import (
    AdjustCash,
    BustTrade,
    Restrict,
    SetAccountLimits,
    Unrestrict,
)
from exchange.model.orders.retirement import IdWindow, SetIdWindow
from exchange.model.store.namespaces import PARCELS
from exchange.model.store.record_store import DeleteRecord, PutRecord
from exchange.model.store.shard_transfer import ExportSymbol, ImportSymbol, SetShardNumber
from exchange.model.units import CASH_SCALE
from tests import recorder
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.fuzz.asset_market import AssetMarket
from tests.recorder import ABC, buy, cancel, sell, with_terms

STEP = PutRecord(-1, "steps", "k", b"", "", "op")
OTHER = replace(ABC, symbol="XYZ")
UNIT = CASH_SCALE // 10**9


@pytest.fixture
def shards():
    """ABC is instrument 1 of the source, and becomes instrument 2 of the target."""
    source, target = Shard(), Shard()
    source.open_market()
    target.send(SetShardNumber(1, "n", "op"))
    target.open_market(OTHER)
    return source, target


def export(source, number=1, cancels=0):
    return source.told(ExportSymbol(number, cancels, STEP, "p", source.request_id(), "op", "why"))


def deliver(source, target):
    for row in source.engine.records(PARCELS):
        source.send(DeleteRecord(-1, PARCELS, row.key, source.request_id(), "op"))
        target.send(PutRecord(-1, PARCELS, row.key, row.value, target.request_id(), "op"))
    told = target.told(ImportSymbol(STEP, "p", target.request_id(), "op", "why"))
    source.restart()
    target.restart()
    return told


def move(source, target, number=1):
    assert f"admin_accepted {number}" in export(source, number)
    return deliver(source, target)


def trades(told):
    return [line for line in told if line.startswith("trade ")]


def test_priority_fills_and_tranches_move(shards):
    source, target = shards
    source.send(
        buy(1, "late", 10, 1_000),
        with_terms(buy(1, "ice", 50, 1_000), display_qty=20),
        buy(2, "second", 10, 1_000),
        recorder.replace(1, "late", "last", qty=15),
        sell(3, "s", 15, 1_000),
    )
    move(source, target)
    assert (source.book(), target.book(2)) == (([], []), ([(1_000, 30, 3)], []))
    assert target.engine.order_by_cl_ord_id(1, "ice").order.cum_qty == 15
    assert [(x.account_id, x.qty) for x in target.engine.positions(0)] == [(1, 15), (3, -15)]
    assert source.engine.positions(0) == target.engine.records(PARCELS) == []
    assert trades(target.told(sell(3, "sweep", 40, 1_000, instrument_id=2))) == [
        "trade ice sweep 5 @ 1000",
        "trade second sweep 10 @ 1000",
        "trade last sweep 15 @ 1000",
        "trade ice sweep 10 @ 1000",
    ]


@pytest.mark.parametrize("recent", [1, 1_000])
def test_no_retry_doubles_an_order(shards, recent):
    source, target = shards
    source.send(SetIdWindow(IdWindow(0, 0, recent), "w", "op"))
    orders = [buy(1, "open", 10, 990), buy(1, "filled", 10, 1_000), buy(1, "renamed", 10, 980)]
    source.send(*orders, sell(2, "s", 10, 1_000), recorder.replace(1, "renamed", "new", qty=20))
    move(source, target)
    assert source.told(orders[0], cancel(1, "open", "c"), buy(1, "fresh", 10, 990)) == [
        "rejected open SYMBOL_MOVED",
        "cancel_rejected c SYMBOL_MOVED",
        "rejected fresh SYMBOL_MOVED",
    ]
    answers = [
        "repeated open ACCEPTED NEW",
        "rejected filled DUPLICATE_CL_ORD_ID",
        "rejected renamed DUPLICATE_CL_ORD_ID",
    ]
    assert target.told(*(replace(order, instrument_id=2) for order in orders)) == answers
    move(target, source, 2)
    assert source.told(orders[0], orders[2], buy(1, "fresh", 10, 990))[::2] == [
        answers[0],
        "accepted fresh 10 @ 990",
    ]
    assert source.engine.open_order_count == 3


def test_cash_and_margin_accounts_take_what_they_need(shards):
    source, target = shards
    for shard in shards:
        for account in (1, 2):
            limits = AccountLimits(account, account)
            shard.send(SetAccountLimits(limits, shard.request_id(), "op"))
    for account in (1, 2):
        source.send(AdjustCash(account, 1, 50_000 * UNIT, source.request_id(), "op", "USD", "why"))
    source.send(buy(2, "loan", 80, 1_000), sell(3, "s", 80, 1_000), buy(1, "bid", 20, 900))
    move(source, target)
    assert [shard.cash(1) // UNIT for shard in shards] == [32_000, 18_000]
    assert [shard.cash(2) // UNIT for shard in shards] == [0, -30_000]
    assert "MarginCall" not in source.wait(2 * 10**9) + target.wait(2 * 10**9)
    assert "TRADE_FINAL" in source.told(BustTrade(1, "x", "op", "why"))[0]


@pytest.mark.parametrize(
    ("deposit", "balances"),
    [(80_000, [20_000, 0]), (60_000, [15_000, -15_000]), (10**6, [940_000, 0])],
)
def test_spare_margin_is_shared_in_proportion_up_to_the_loan(shards, deposit, balances):
    source, target = shards
    source.send(
        c.CreateInstrument(replace(ABC, symbol="DEF"), "i", "op"), c.OpenSession(2, "o", "op")
    )
    for shard in shards:
        shard.send(SetAccountLimits(AccountLimits(2, 2), shard.request_id(), "op"))
    source.send(AdjustCash(2, 1, deposit * UNIT, "d", "op", "USD", "why"))
    source.send(buy(2, "moves", 60, 1_000), sell(3, "s", 60, 1_000))
    source.send(buy(2, "stays", 20, 1_000, instrument_id=2))
    move(source, target)
    assert [shard.cash(2) // UNIT for shard in shards] == balances


@pytest.mark.parametrize(
    ("command", "wait_s", "ended"),
    [
        (c.MassCancel(1, 0, 0, 0, "x"), 0, ["bid", "ask"]),
        (c.MassCancel(1, 1, 0, 2, "x"), 4, ["ask"]),
        (c.OperatorCancel(0, 0, 0, 1, "x", "op", "why"), 0, ["bid", "other"]),
        (c.MassCancel(1, 0, 1, 0, "x"), 0, []),
        (c.MassCancel(1, 0, 0, 0, "x"), 6, []),
    ],
)
def test_a_mass_cancel_that_overtakes_a_move_ends_the_older_orders(shards, command, wait_s, ended):
    source, target = shards
    source.send(buy(1, "bid", 10, 990), sell(1, "ask", 10, 1_010), buy(2, "other", 10, 990))
    target.wait(10**8)
    target.send(command)
    target.restart()
    source.wait(2 * 10**8 + wait_s * 10**9)
    source.send(buy(1, "later", 10, 990))
    assert [x.split()[1] for x in move(source, target) if x.startswith("canceled")] == ended


def test_what_cannot_move_is_named_and_nothing_changes(shards):
    source, _ = shards
    source.send(c.SessionOpened(2, 1, "s"))
    source.send(buy(2, "tied", 10, 990), session_id=1)
    source.send(buy(1, "free", 10, 990), c.SetPhase(1, Phase.VOLATILITY_AUCTION, "p", "op"))
    (refusal,) = export(source)
    assert "CANNOT_MOVE an auction or a circuit breaker halt is running" in refusal
    source.send(c.SetPhase(1, Phase.CONTINUOUS, "q", "op"))
    assert "member m2 has orders that cancel on disconnect" in export(source)[0]
    assert export(source, cancels=1)[1:3] == [
        "canceled tied 10 CANCEL_ON_DISCONNECT",
        "canceled free 10 MOVED",
    ]
    assert export(source) == ["admin_rejected SYMBOL_MOVED ABC"]


@pytest.mark.parametrize(
    "command",
    [
        c.OpenSession(1, "x", "op"),
        c.MassCancel(1, 0, 1, 0, "x"),
        c.OperatorCancel(0, 0, 1, 0, "x", "op", "why"),
        c.EngageKillSwitch(KillScope.INSTRUMENT, 1, "x", "op", "why"),
        Restrict(Restriction(1, 0, 1), "x", "op", "why"),
    ],
)
def test_a_command_for_a_symbol_in_transit_is_refused_and_not_lost(shards, command):
    source, _ = shards
    export(source)
    (answer,) = source.told(command)
    assert "SYMBOL_MOVED" in answer


def test_a_restriction_goes_with_the_symbol(shards):
    source, target = shards
    source.send(Restrict(Restriction(1, 0, 1), "x", "op", "why"))
    move(source, target)
    assert target.told(buy(1, "a", 10, 990, instrument_id=2)) == ["rejected a RESTRICTED"]
    target.send(Unrestrict(Restriction(1, 0, 2), "y", "op", "why"))
    move(target, source, 2)
    assert source.told(buy(1, "b", 10, 990)) == ["accepted b 10 @ 990"]


def test_a_spot_pair_takes_the_coins_that_nothing_else_trades():
    source, target = Shard(), Shard()
    for shard, listed in ((source, replace(ABC, base_asset="BTC")), (target, OTHER)):
        shard.open_market(listed)
    source.send(SetAccountLimits(AccountLimits(2, 2), "margin", "op"))
    for account in (1, 2):
        source.send(AdjustCash(account, 1, 7, source.request_id(), "op", "BTC", "why"))
    assert "account m2/m2 needs the pair for its margin" in export(source)[0]
    source.send(SetAccountLimits(AccountLimits(2, 1), "cash", "op"))
    move(source, target)
    assert [x.cash(n, "BTC") for x in (source, target) for n in (1, 2)] == [0, 0, 7, 7]


def test_a_refused_import_can_go_back(shards):
    source, target = shards
    source.send(buy(1, "same", 10, 990))
    target.send(buy(1, "same", 10, 990))
    assert move(source, target) == [
        "admin_rejected CANNOT_MOVE member m1 uses cl_ord_id same on both shards"
    ]
    deliver(target, source)
    assert source.book() == ([(990, 10, 1)], [])
    assert source.engine.instrument(1).instrument.status == InstrumentStatus.ACTIVE


def test_a_damaged_parcel_is_refused(shards):
    source, target = shards
    export(source)
    (row,) = source.engine.records(PARCELS)
    source.send(PutRecord(-1, PARCELS, row.key, row.value[1:], "x", "op"))
    assert deliver(source, target) == ["admin_rejected INVALID_FIELD parcel"]


@pytest.mark.parametrize(
    ("meanwhile", "phase", "left"),
    [
        (c.Halt(0, 0, 0, "x", "op", "why"), Phase.HALTED, ["day", "gtc"]),
        (c.EngageKillSwitch(KillScope.MEMBER, 2, "x", "op", "why"), Phase.CONTINUOUS, ["day"]),
        (c.CloseSession(0, "x", "op"), Phase.CLOSED, ["gtc"]),
    ],
)
def test_the_symbol_catches_up_with_what_happened_in_transit(shards, meanwhile, phase, left):
    source, target = shards
    timed = {"time_in_force": TimeInForce.GTD, "expire_ts_ns": source.ts_ns + 1}
    source.send(buy(1, "day", 10, 990), buy(1, "gtd", 10, 990, **timed))
    source.send(buy(2, "gtc", 10, 990, time_in_force=TimeInForce.GTC))
    export(source)
    target.ts_ns += 5
    target.send(meanwhile)
    deliver(source, target)
    assert target.engine.instrument(2).phase == phase
    assert [x.order.cl_ord_id for x in target.engine.orders(0, 2, 0, 9, live=True)] == left


def orders_of(shard, number):
    views = shard.engine.orders(0, number, 0, 10_000, live=True)
    same = {"first_order_id": 0, "instrument_id": 0}
    return [(replace(x.order, order_id=x.order.identity, **same), x.terms) for x in views]


def sweep(shard, number):
    """Member 5 has no limits. It takes both sides, which sets off stops, pegs and brackets."""
    for side, price in ((1, 1_100), (2, 900), (1, 1_000)):
        terms = (side, OrdType.LIMIT, TimeInForce.IOC, 5, OrderFlag.PRICE_SCALED, 300, price, 0)
        told = shard.told(c.NewOrder(5, 5, number, *terms, f"sweep{price}"))
        yield from (line for line in told if line.startswith(("trade ", "triggered", "canceled")))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_a_random_book_trades_on_as_if_it_had_stayed(seed):
    source, target, stayed = Shard(), Shard(), Shard()
    market = AssetMarket(random.Random(seed), lambda: source.engine)
    number = (4, 6, 7)[seed % 3]
    market.size, market.favoured = 1, [number]
    market.listed[4] = replace(market.listed[3], symbol="NO-OPTION")
    opening = market.opening()[:12] + market.opening()[-1:]  # no limits: they are per shard
    source.send(*opening)
    target.send(SetShardNumber(3, "n", "op"), *opening[:5])
    for _ in range(150):
        source.send(*(market.exits() if market.orders and not market.pick(*range(5)) else ()))
        source.send(market.order(), market.amend() if market.pick(0, 0, 1) else market.order())
    stayed.engine.restore(source.engine.snapshot())
    stayed.native = None
    told = move(source, target, number)
    assert not trades(told)
    assert orders_of(target, 1) == orders_of(stayed, number) != []
    for shard in (source, target):
        ledger = Ledger()
        for raw in shard.batches:
            ledger.on_batch(EventBatch(raw))
    assert [source.cash(n) + target.cash(n) for n in range(1, 6)] == list(
        map(stayed.cash, range(1, 6))
    )
    if NATIVE_SCAN:
        assert (displayed(target, 1), displayed(source, number)) == (queued(target, 1), [])
    assert list(sweep(target, 1)) == list(sweep(stayed, number))
    target.restart()


def displayed(shard, number):
    queues = OrderQueues()
    for raw in shard.batches:
        queues.apply(EventBatch(raw))
    return [(row.price, row.qty) for row in unpack_changes(queues.displayed(number))]


def queued(shard, number):
    return [
        (level[0], qty)
        for side, levels in enumerate(shard.book(number), 1)
        for level in levels
        for _, qty in shard.engine.queue(number, side, level[0])
    ]


def test_a_small_short_takes_twice_its_value_beside_its_proceeds(shards):
    source, target = shards
    for shard in shards:
        shard.send(SetAccountLimits(AccountLimits(2, 2), shard.request_id(), "op"))
    source.send(AdjustCash(2, 1, 100_000 * UNIT, "d", "op", "USD", "why"))
    source.send(sell(2, "short", 10, 1_000), buy(3, "b", 10, 1_000))
    move(source, target)
    assert [shard.cash(2) // UNIT for shard in shards] == [80_000, 30_000]
