"""R8.14, R8.15 and R9.6, where a scenario cannot say it."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from exchange.engine.build import AUTO, BUILT_ENGINES, build_engine
from exchange.model.command import CreateAccount, SetPhase
from exchange.model.event import Accepted, Trade
from exchange.model.money.margin import SetMarks
from exchange.model.store.namespaces import MAP, POLICIES, SUB_ACCOUNTS
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.versions.rules_version import ActivateRules
from tests.exchange.engine.reference.control.test_rules_10 import DOLLAR, SHARE
from tests.fuzz.family_market import FamilyMarket, PerpetualFamilyMarket
from tests.recorder import buy
from tests.risk_desk import RiskDesk

MAIN, SUB = 4, 5


def put(desk, *record):
    desk.send(PutRecord(ANY_VERSION, *record, *desk.tail()))


@pytest.fixture(params=BUILT_ENGINES)
def desk(request):
    """As on a new shard, the record comes before its accounts."""
    desk = RiskDesk(build_engine(request.param))
    desk.open_market(SHARE)
    put(desk, SUB_ACCOUNTS, "m1/c", b'["c.bot"]')
    for name in ("c", "c.bot"):
        desk.send(CreateAccount(1, name, *desk.tail(), independent=1))
    return desk


def test_a_family_has_one_order_rate_which_each_new_shard_divides(desk):
    desk.limit_member(1, order_rate=6)
    put(desk, POLICIES, "edition", b'"0.4"')
    for shard, share in (("s1", 6), ("s2", 3), ("s3", 2)):
        put(desk, MAP, shard, b"{}")
        desk.wait(10**9)
        desk.engine.restore(desk.engine.snapshot())
        orders = [
            buy(1, desk.request_id(), 10, 100 * DOLLAR, account_id=x) for x in (MAIN, SUB) * 6
        ]
        events = desk.send(*orders)
        assert sum(isinstance(x, Accepted) for x in events) == share
    assert "2 orders per second on this shard (1/3 of the limit)" in events[-1].detail


def test_a_link_has_one_level_and_outlasts_its_record(desk):
    desk.send(CreateAccount(1, "c.bot.x", *desk.tail()))
    put(desk, SUB_ACCOUNTS, "m1/c.bot", b'["c.bot.x"]')
    put(desk, SUB_ACCOUNTS, "m1/c", b"\xff")
    desk.send(DeleteRecord(ANY_VERSION, SUB_ACCOUNTS, "m1/c", *desk.tail()))
    assert [x.parent_id for x in desk.engine.accounts()] == [0, 0, 0, 0, MAIN, 0]


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_no_trade_grows_a_position_of_a_reduce_only_account():
    checked = sum(_closing_trades(seed) for seed in range(48))
    assert checked > 100


def _closing_trades(seed):
    desk, checked = RiskDesk(build_engine(AUTO)), 0
    engine = desk.engine
    market = (FamilyMarket, PerpetualFamilyMarket)[seed % 2](random.Random(seed), lambda: engine)
    desk.send(*market.opening())
    for _ in range(300):
        desk.wait(10**9 // 2)
        for command in market.commands():
            rows = engine.accounts()
            flagged = {x.account_id for x in rows if x.reduce_only}
            reducing = flagged | {x.account_id for x in rows if x.parent_id in flagged}
            held = Counter({(x.account_id, x.instrument_id): x.qty for x in engine.positions(0)})
            events = desk.send(command)
            if hasattr(command, "operator") and not isinstance(command, SetMarks | SetPhase):
                continue  # it may move positions without a trade
            for trade in (x for x in events if isinstance(x, Trade)):
                if trade.buy.account_id == trade.sell.account_id:
                    continue  # a long is closed against its short, which leaves their sum (R18.13)
                for order, qty in ((trade.buy, trade.qty), (trade.sell, -trade.qty)):
                    key = order.account_id, order.instrument_id
                    held[key] += qty
                    if key[0] in reducing and not engine.instrument(key[1]).instrument.base_asset:
                        assert held[key] * qty <= 0, (seed, command, trade)
                        checked += 1
    return checked


@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_edition_0_5_counts_only_from_rules_12_since_release_0_4_ignores_it(engine):
    desk = RiskDesk(build_engine(engine))
    desk.start_under(11)
    desk.open_market(SHARE)
    desk.limit_member(1, order_rate=6)
    put(desk, POLICIES, "edition", b'"0.5"')
    for shard in ("s1", "s2"):
        put(desk, MAP, shard, b"{}")

    def accepted_orders():
        desk.wait(10**9)
        events = desk.send(*(buy(1, desk.request_id(), 10, 100 * DOLLAR) for _ in range(9)))
        return sum(isinstance(event, Accepted) for event in events)

    assert accepted_orders() == 6
    events = desk.send(ActivateRules(12, *desk.tail()))
    assert [event.protection_bp for event in events if hasattr(event, "protection_bp")] == [1000]
    assert accepted_orders() == 3
