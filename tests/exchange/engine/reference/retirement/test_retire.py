"""Retirement and the id window, on each engine, which is restored from its snapshot as it goes."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.reference.snapshot.canonical import decode_state
from exchange.model import event as e
from exchange.model.command import CancelOrder, CloseSession, EpochStarted, OpenSession
from exchange.model.enums import OrdStatus, TimeInForce
from exchange.model.money.risk_command import BustTrade
from exchange.model.money.risk_event import TradeBusted
from exchange.model.orders.identity import former_id_key, id_key
from exchange.model.orders.retirement import IdWindow, RetiredRetry, SetIdWindow
from exchange.model.reject import RejectReason
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import ActivateRules, RulesActivated
from tests.effort import often
from tests.recorder import Recorder, buy, cancel, sell

GTC = {"time_in_force": TimeInForce.GTC}


class Venue(Recorder):
    def window(self, ids=0, recent=0):
        return self.send(SetIdWindow(IdWindow(ids, 0, recent), self.request_id(), "op"))

    def later(self, seconds):
        self.engine.restore(self.engine.snapshot())
        self.wait(seconds * NS_PER_S)

    def end_day(self):
        self.send(CloseSession(0, self.request_id(), "op"), OpenSession(0, self.request_id(), "op"))

    def churn(self, count=2, member=3):
        name = self.request_id()
        orders = [ioc(member, f"{name}-{n}") for n in range(count)]
        self.send(*orders)
        return orders

    def is_retry(self, command):
        return isinstance(self.send(command)[0], e.Repeated | RetiredRetry)


def ioc(member, name):
    return buy(member, name, 10, 900, time_in_force=TimeInForce.IOC)


@pytest.fixture(params=BUILT_ENGINES)
def empty(request):
    return Venue(build_engine(request.param))


@pytest.fixture
def venue(empty):
    empty.open_market()
    return empty


def under_rules_9(venue):
    venue.send(EpochStarted(1, "n1"), ActivateRules(9, "nine", "op"))
    venue.open_market()
    assert venue.engine.rules_version == 9
    return venue


def test_ids_that_count_up_differ_only_in_their_tag():
    keys = [id_key(7, f"order-12{digit}") for digit in range(10)]
    assert len(set(keys)) == 10
    assert len({key & ~(0xF << 36) for key in keys}) == 1


def test_ids_retired_under_rules_9_stay_known_under_rules_10_until_they_expire(empty):
    venue = under_rules_9(empty)
    venue.window(recent=1)
    before, after = ([ioc(1, f"order-{n}") for n in range(at, at + 8)] for at in (1, 9))
    venue.send(*before)
    venue.churn()
    venue.send(ActivateRules(10, "ten", "op"))
    venue.later(2)
    venue.send(*after)
    venue.churn()
    for _ in range(2):
        assert all(map(venue.is_retry, before + after))
        assert venue.told(buy(1, "order-3", 20, 900)) == ["rejected order-3 DUPLICATE_CL_ORD_ID"]
        venue.later(1)
    venue.later(400)
    venue.end_day()
    assert not any(map(venue.is_retry, before + after))


def test_a_retired_id_keeps_its_outcome_and_stays_unique(venue):
    venue.window(recent=1)
    venue.send(ioc(1, "a"))
    (rejected,) = venue.send(buy(1, "bad", 0, 1000))
    venue.churn()
    venue.later(1)
    assert venue.engine.order(1) is None
    (retry,) = venue.send(ioc(1, "a"))
    assert (retry.outcome, retry.order.order_id) == (e.EventKind.ACCEPTED, 1)
    assert retry.order.ord_status == OrdStatus.CANCELED
    (retry,) = venue.send(buy(1, "bad", 0, 1000))
    assert (retry.reason, retry.order) == (rejected.reason, rejected.order)
    assert venue.told(buy(1, "a", 20, 1000)) == ["rejected a DUPLICATE_CL_ORD_ID"]
    assert not venue.is_retry(ioc(2, "a"))


def test_of_retired_ids_with_one_key_the_newest_counts(empty):
    venue = under_rules_9(empty)
    older, newer = "A" * 16, "00003102EJxFfm3w"
    assert former_id_key(1, older) == former_id_key(1, newer)
    venue.window(recent=1)
    venue.send(ioc(1, older), ioc(1, newer))
    venue.churn()
    for _ in range(2):
        assert not venue.is_retry(ioc(1, older))
        assert venue.is_retry(ioc(1, newer))
        venue.later(1)


def test_a_cancel_of_a_retired_order_is_too_late_for_its_owner_only(venue):
    venue.window(recent=1)
    venue.send(ioc(1, "a"))
    venue.churn()
    for late in venue.send(cancel(1, "a", "c1"), CancelOrder(1, 1, "c2", "")):
        assert (late.reason, late.order_id, late.instrument_id) == (RejectReason.TOO_LATE, 1, 1)
    assert venue.send(CancelOrder(2, 1, "c", ""))[0].reason == RejectReason.UNKNOWN_ORDER


def test_only_a_members_own_oldest_ids_expire_and_never_within_the_horizon(venue):
    venue.window(ids=5, recent=1)
    (quiet,) = venue.churn(1, member=1)
    old = venue.churn(20)
    venue.later(1)
    young = venue.churn(6)
    venue.later(299)
    assert all(map(venue.is_retry, old))
    venue.later(3600)
    assert all(map(venue.is_retry, [quiet, *young]))
    assert not any(map(venue.is_retry, old))


def test_the_state_stops_growing_once_the_window_is_full(venue):
    venue.window(ids=1000, recent=8)
    sizes, rounds = [], often(4, thorough=12)
    for no in range(rounds):
        venue.send(buy(1, f"rests{no}", 10, 900, **GTC))
        last = venue.churn(1500)
        venue.wait(301 * NS_PER_S)
        sizes.append(len(venue.engine.snapshot()))
        assert venue.is_retry(last[-1000])
    assert sizes[-1] - sizes[1] < 400 * (rounds - 2)
    assert [view.order.order_id for view in venue.engine.orders(1, 0, 0, 99, live=False)] == list(
        range(1, rounds * 1501, 1501)
    )


@pytest.mark.parametrize("recent", [1, 1000])
def test_a_day_end_keeps_what_was_active_within_the_horizon(venue, recent):
    venue.window(recent=recent)
    morning, filled_late, last_minute = ioc(1, "a"), buy(1, "b", 10, 1000), sell(2, "s", 10, 1000)
    venue.send(morning, filled_late)
    venue.later(3600)
    (within,) = venue.churn(1)
    venue.later(290)
    venue.send(last_minute)
    venue.churn()
    venue.end_day()
    venue.later(299)
    assert all(map(venue.is_retry, (filled_late, within, last_minute)))
    assert not venue.is_retry(morning)
    venue.later(2)
    venue.later(1)
    assert venue.is_retry(last_minute)
    assert not any(map(venue.is_retry, (filled_late, within)))


def test_an_order_that_ends_in_the_entry_that_changes_the_day_stays_for_one_horizon(venue):
    resting = buy(1, "b", 10, 1000, **GTC)
    venue.send(resting)
    venue.later(3600)
    day = CloseSession(0, "close", "op"), OpenSession(0, "open", "op")
    events = venue.send(*day, sell(2, "s", 10, 1000))
    assert {e.TradingDayChanged, e.Trade} <= set(map(type, events))
    venue.later(299)
    assert venue.is_retry(resting)
    venue.later(2)
    venue.later(1)
    assert not venue.is_retry(resting)


def test_only_trades_within_the_horizon_can_be_busted_the_next_day(venue):
    for name in "ab":
        venue.send(buy(1, name, 10, 1000), sell(2, name, 10, 1000))
        venue.later(200)
    venue.end_day()
    venue.later(1)
    assert venue.send(BustTrade(1, "x", "op", "why"))[0].reason == RejectReason.UNKNOWN_TRADE
    assert isinstance(venue.send(BustTrade(2, "y", "op", "why"))[1], TradeBusted)
    assert [one.qty for one in venue.engine.positions(0)] == [10, -10]


def test_a_nodes_log_keeps_rules_8_until_activation_and_loses_nothing_by_it(empty):
    venue = empty
    venue.send(EpochStarted(1, "n1"))
    venue.open_market()
    venue.send(buy(1, "b", 10, 1000), sell(2, "s", 10, 1000))
    assert venue.window(recent=4) == [e.CommandIgnored(91, "unknown command kind 91 version 1")]
    assert venue.send(ActivateRules(99, "x", "op"))[0].reason == RejectReason.INVALID_FIELD
    venue.later(1)
    assert venue.send(ActivateRules(9, "y", "op"))[1] == RulesActivated(9, 8)
    venue.window(recent=4)
    venue.churn(10)
    venue.later(400)
    assert venue.engine.rules_version == 9
    assert isinstance(venue.send(BustTrade(1, "z", "op", "why"))[1], TradeBusted)
    venue.end_day()
    usage = venue.engine.usage()
    assert (usage.orders, usage.full_ids, usage.retired_ids, usage.trades) == (0, 0, 0, 0)


def test_ids_retired_under_rules_10_keep_their_keys_under_rules_11(empty):
    empty.start_under(10)
    empty.open_market()
    empty.window(recent=4)
    empty.churn(10)
    empty.later(400)
    assert empty.engine.usage().retired_ids

    empty.send(ActivateRules(11, "y", "op"))

    assert not decode_state(empty.engine.snapshot()).retired.former_keys_before
