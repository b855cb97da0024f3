"""Margin terms, marks, obligations, exercise, matching rules, IPOs and runaway limits."""

from __future__ import annotations

import time

import pytest

from exchange.api.v1.common_pb2 import REJECT_REASON_KILL_SWITCH_ENGAGED, Instrument
from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH, ACCOUNT_TYPE_MARGIN
from exchange.client import ClientError, instrument
from exchange.client.messages import (
    AccountLimits,
    AmountOwed,
    FeeSchedule,
    MarginTerms,
    Mark,
    MatchingRules,
    RunawayLimits,
    TransferLeg,
)
from exchange.client.orders.terms import Terms
from exchange.model.enums import OrderFlag, OrdStatus, Phase
from exchange.rpc.catalogue import request_for
from tests.waiting import eventually

S = 10**9


async def refusal(call):
    with pytest.raises(ClientError) as raised:
        await call
    return raised.value.message


async def fund(ops, member, amount, account_type=ACCOUNT_TYPE_MARGIN, **limits):
    await ops.set_account_limits(member, member, AccountLimits(account_type=account_type, **limits))
    await ops.adjust_cash(member, member, "USD", amount, reason="deposit")


async def trade(buyer, seller, qty, price):
    await seller.submit_order("ABC", "sell", qty, price)
    return await buyer.submit_order("ABC", "buy", qty, price)


async def list_equity(ops, symbol, **terms):
    listed = instrument(symbol, "equity", currency="USD", mic="XLOC", tick_size="0.01", **terms)
    await ops.create_instrument(listed)


async def test_margin_terms_are_listed_and_decide_a_holdings_margin(ops, alice, bob):
    row = MarginTerms(symbol="ABC", initial_bp=8000, maintenance_bp=6000)
    await ops.set_margin_terms([row])
    assert await alice.margin_terms() == [row]
    await fund(ops, "alice", "10000")
    await trade(alice, bob, 10, "100")
    (held,) = (await alice.portfolios())[0].holdings
    assert (held.initial_margin, held.maintenance_margin) == ("800", "600")
    await ops.set_margin_terms([MarginTerms(symbol="ABC")])
    assert await alice.margin_terms() == []


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"initial_bp": 10, "maintenance_bp": 20}, ("terms[ABC].maintenance_bp must be", "got 20")),
        ({"initial_amount": "1", "maintenance_amount": "2.5"}, ("initial counterpart", "got 2.5")),
        ({"initial_amount": "lots"}, ("terms[ABC].initial_amount", "'lots'")),
        ({"spread_group": "BTC-USD"}, ("terms[ABC].spread_group must be", "got 'BTC-USD'")),
        ({"symbol": "BTC-USD"}, ("terms[BTC-USD] is given twice",)),
        ({"symbol": "NOPE"}, ("there is no instrument 'NOPE'",)),
    ],
)
async def test_a_table_with_a_bad_row_is_refused_whole(ops, fields, words):
    good = MarginTerms(symbol="BTC-USD", scan_bp=1500)
    message = await refusal(ops.set_margin_terms([good, MarginTerms(**{"symbol": "ABC"} | fields)]))
    assert [word for word in words if word not in message] == [], message
    assert await ops.margin_terms() == []


async def test_supplied_marks_trigger_stops_and_go_stale(ops, alice, bob):
    await trade(alice, bob, 1, "100")
    await bob.submit_order("ABC", "buy", 1, "99")
    order = await alice.submit_order(
        "ABC",
        "sell",
        1,
        ord_type="market_if_touched",
        terms=Terms(stop="110"),
        flags=OrderFlag.TRIGGER_ON_MARK,
    )
    await ops.set_marks([Mark(symbol="ABC", mark_price="110.5", index_price="111")], 60 * S)
    (mark,) = await alice.marks(["ABC"])
    assert (mark.current_mark, mark.index_price) == ("110.5", "111")
    assert (await alice.get_order(order_id=order.order_id)).ord_status == OrdStatus.FILLED
    await ops.set_marks([Mark(symbol="ABC", mark_price="120")], S // 100)

    async def is_stale():
        return (await alice.marks(["ABC"])) == [Mark(symbol="ABC", current_mark="120")]

    async def has_alarm():
        return "no trustworthy price for ABC" in str(await ops.status())

    await eventually(is_stale)
    (row,) = await alice.valuations(["ABC"])
    assert (row.price, row.source, row.is_stale) == ("120", "lapsed", True)
    await eventually(has_alarm)
    assert "got 0s" in await refusal(ops.set_marks([Mark(symbol="ABC", mark_price="1")], 0))
    assert "-1 must be above 0" in await refusal(
        ops.set_marks([Mark(symbol="ABC", mark_price="-1")], S)
    )


async def test_an_amount_owed_cannot_be_withdrawn_and_ends_with_its_payment(ops, alice, bob):
    await fund(ops, "alice", "1000", ACCOUNT_TYPE_CASH)
    rows = [
        AmountOwed(member=m, asset="USD", amount=n) for m, n in (("alice", "-300"), ("bob", "300"))
    ]
    await ops.set_obligations("dividend", rows, "ex-date")
    assert [(row.name, row.amount) for row in await alice.amounts_owed()] == [("dividend", "-300")]
    assert await ops.rows(request_for("ListAmountsOwed", page_size=1)) == await ops.amounts_owed()
    assert len(await ops.amounts_owed()) == 2
    await refusal(bob.amounts_owed("alice"))
    (balance,) = (await alice.portfolios())[0].balances
    assert (balance.payable, balance.withdrawable) == ("300", "700")
    assert "700" in await refusal(ops.adjust_cash("alice", "alice", "USD", "-701", reason="out"))
    legs = [TransferLeg(member=row.member, asset="USD", amount=row.amount) for row in rows]
    await ops.transfer(legs, "paid", settles="dividend", allow_overdraft=True)
    assert await ops.amounts_owed() == []


async def test_an_exercise_is_checked_and_delivers(ops, alice, bob):
    call = instrument("ABC-C", "option", currency="USD", mic="XLOC", tick_size="0.01")
    call.contract_multiplier = 100
    call.expiry_time.FromSeconds(int(time.time()) + 3600)
    call.option.underlying, call.option.strike_price, call.option.option_type = "ABC", 90 * S, 1
    await ops.create_instrument(call)
    await ops.open_session("ABC-C")
    await fund(ops, "alice", "2000", ACCOUNT_TYPE_CASH)
    await bob.submit_order("ABC-C", "sell", 1, "10")
    await alice.submit_order("ABC-C", "buy", 1, "10")
    message = await refusal(ops.apply_exercise("alice", "", "ABC-C", 1, reason="asked"))
    assert "9000" in message.replace(",", "")
    await ops.adjust_cash("alice", "alice", "USD", "8000", reason="deposit")
    await ops.apply_exercise("alice", "", "ABC-C", 1, reason="asked", validate_only=True)
    await ops.apply_exercise("alice", "", "ABC-C", 1, reason="asked")
    (portfolio,) = await alice.portfolios()
    assert {row.symbol: row.qty for row in portfolio.holdings if row.qty} == {"ABC": 100}
    assert portfolio.balances[0].cash == "0"


async def test_members_see_the_limit_bands_also_after_a_restart(venue, ops, alice, bob):
    await trade(alice, bob, 1, "100")
    await ops.set_matching_rules("ABC", MatchingRules(limit_band_bp=500))
    (row,) = await alice.matching_rules()
    assert (row.rules.limit_band_bp, row.limit_down, row.limit_up) == (500, "95", "105")
    for _ in range(2):
        (status,) = await alice.trading_status("ABC")
        assert (status.limit_down_px, status.limit_up_px) == (95 * S, 105 * S)
        await venue.stop()
        await venue.start()
    assert "pro-rata" in await refusal(ops.set_matching_rules("ABC", MatchingRules(top_order=True)))


async def test_an_ipo_shows_its_price_and_opens_on_release(ops, alice, bob):
    await list_equity(ops, "NEW", reference_price="20")
    assert "NEW is not in an IPO" in await refusal(ops.release_ipo("NEW"))
    assert "never opened" in await refusal(ops.start_ipo("ABC"))
    await ops.start_ipo("NEW")
    await alice.submit_order("NEW", "buy", 10, "21")
    await bob.submit_order("NEW", "sell", 10, "21")
    (status,) = await alice.trading_status("NEW")
    assert (status.ipo, status.indicative_px) == (True, 21 * S)
    await ops.release_ipo("NEW")
    (status,) = await alice.trading_status("NEW")
    assert (status.ipo, status.phase) == (False, Phase.CONTINUOUS)


async def test_a_runaway_trip_reaches_its_member_and_the_operators(ops, alice, bob):
    limits = RunawayLimits(member="alice", currency="USD", window_ns=60 * S, max_notional="1000")
    await ops.set_runaway_limits(limits)
    await trade(alice, bob, 8, "100")
    (status,) = await alice.runaway_limits()
    assert (status.limits, status.notional, status.killed) == (limits, "800", False)
    await trade(alice, bob, 2, "100")
    assert [(row.kind, row.text) for row in await alice.risk_notices()] == [
        ("runaway_trip", "notional reached 1000 of 1000 USD: the kill switch is engaged"),
        (
            "runaway_warning",
            "notional reached 800 of 1000 USD: the kill switch engages at the limit",
        ),
    ]
    assert await ops.rows(request_for("ListRiskNotices", page_size=1)) == await alice.risk_notices()
    assert (await bob.risk_notices(), await bob.runaway_limits()) == ([], [])
    refused = await alice.submit_order("ABC", "buy", 1, "100")
    assert refused.reports[0].reject_reason == REJECT_REASON_KILL_SWITCH_ENGAGED

    async def is_alarmed():
        return "runaway trip for alice" in str(await ops.status())

    await eventually(is_alarmed)


async def test_liquidation_notice_reports_the_equity(ops, alice, bob):
    await fund(ops, "alice", "5000", call_grace_s=1)
    await trade(alice, bob, 100, "100")
    await bob.submit_order("ABC", "buy", 100, "60")
    await ops.set_marks([Mark(symbol="ABC", mark_price="60")], 60 * S)
    notices = await eventually(alice.risk_notices)
    assert (notices[-1].kind, notices[-1].symbol) == ("liquidation", "ABC")
    assert "equity of 1000 USD" in notices[-1].text
    assert (await alice.get_order(order_id=notices[-1].order_id)).source == "liquidation"


async def test_fixed_fees_and_account_flags_come_back_as_they_were_set(ops, alice, bob):
    fees = FeeSchedule(taker_per_unit="0.0035", per_order="1", round_to_minor_unit=True)
    await ops.set_fee_schedule(fees)
    await fund(ops, "alice", "10000", house_add_on=True, portfolio_margin=True)
    settings = await ops.risk_settings()
    assert list(settings.fee_schedules) == [fees]
    assert settings.account_limits[0].house_add_on
    assert settings.account_limits[0].portfolio_margin
    assert (await trade(alice, bob, 10, "100")).reports[-1].commission == "1.03"
    assert "got -1" in await refusal(ops.set_fee_schedule(FeeSchedule(per_order="-1")))


async def test_a_withheld_settlement_is_an_alarm_until_its_price_is_stated(ops, alice, bob):
    await ops.create_instrument(
        instrument("F", "future", currency="USD", mic="XLCK", tick_size="1", reference_price="100")
    )
    await ops.open_session()
    await bob.submit_order("F", "sell", 1, "100")
    await alice.submit_order("F", "buy", 1, "100")
    await ops.set_marks([Mark(symbol="F", index_price="50")], 60 * S)
    await ops.close_session()

    async def is_withheld():
        return "the settlement of F is withheld" in str(await ops.status())

    async def is_paid():
        return not await is_withheld()

    await eventually(is_withheld)
    await ops.update_instrument(
        Instrument(symbol="F", reference_price=50 * 10**9), fields=["reference_price"]
    )
    await eventually(is_paid)
