"""R7.8, R1.2: the hold for a corporate action, and the fills of a split order."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.command import CloseSession, Resume
from exchange.model.enums import Phase, TimeInForce
from exchange.model.event import Restated
from exchange.model.market.auction_command import SetSchedule
from exchange.model.market.corporate_action import ApplyExDate
from exchange.model.market.trading_rules import ScheduleStep
from exchange.model.store.namespaces import EX_DATES
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.units import DAY_NS, NS_PER_S
from tests.exchange.engine.reference.control.test_rules_10 import DOLLAR, SHARE
from tests.recorder import buy, sell
from tests.risk_desk import RiskDesk

pytestmark = pytest.mark.parametrize("engine", BUILT_ENGINES)
RECORD = ANY_VERSION, EX_DATES, "1"


def market(engine, rules=11):
    desk = RiskDesk(build_engine(engine))
    desk.start_under(rules)
    desk.open_market(SHARE)
    return desk


def phase_after(desk, *commands):
    desk.send(*commands)
    return desk.engine.instrument(1).phase


@pytest.mark.parametrize(("late_s", "to"), [(1, Phase.CONTINUOUS), (61, Phase.VOLATILITY_AUCTION)])
def test_a_scheduled_opening_waits_for_the_hold(engine, late_s, to):
    desk = market(engine)
    due_ns = desk.ts_ns + DAY_NS
    steps = (
        ScheduleStep(ts_ns=due_ns, phase=Phase.CONTINUOUS, call_ns=0),
        ScheduleStep(ts_ns=due_ns + DAY_NS, phase=Phase.CLOSED, call_ns=0),
    )
    desk.send(
        CloseSession(1, *desk.tail()),
        SetSchedule(instrument_id=1, asset_class=0, steps=steps, request_id="s", operator="op"),
        PutRecord(*RECORD, b"%d" % due_ns, *desk.tail()),
    )
    desk.ts_ns = due_ns + late_s * NS_PER_S
    assert phase_after(desk) == Phase.HALTED
    assert phase_after(desk, DeleteRecord(*RECORD, *desk.tail())) == to


def test_only_a_resume_by_name_overrides_it(engine):
    desk = market(engine)
    desk.send(PutRecord(*RECORD, b"1", *desk.tail()))
    how = {"asset_class": 0, "direct": 1, "operator": "op", "reason": "why"}
    assert phase_after(desk, Resume(instrument_id=0, request_id="a", **how)) == Phase.HALTED
    assert phase_after(desk, Resume(instrument_id=1, request_id="b", **how)) == Phase.CONTINUOUS


def test_rules_10_ignore_the_record(engine):
    desk = market(engine, 10)
    assert phase_after(desk, PutRecord(*RECORD, b"1", *desk.tail())) == Phase.CONTINUOUS


@pytest.mark.parametrize(("rules", "filled", "average"), [(10, 5, 99), (11, 7, 66)])
def test_a_split_restates_what_an_order_has_filled(engine, rules, filled, average):
    desk = market(engine, rules)
    desk.send(
        buy(1, "b", 15, 99 * DOLLAR, time_in_force=TimeInForce.GTC), sell(2, "s", 5, 99 * DOLLAR)
    )
    events = desk.send(CloseSession(1, *desk.tail()), ApplyExDate(1, 3, 2, 0, *desk.tail(), "why"))
    (order,) = (one.order for one in events if isinstance(one, Restated))
    assert (order.order_qty, order.cum_qty) == (filled + 15, filled)
    assert order.cum_notional == filled * average * DOLLAR
