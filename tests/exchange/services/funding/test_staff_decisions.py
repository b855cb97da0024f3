"""Which decision staff may take on a payment in which state, and what it books."""

from __future__ import annotations

from functools import partial

import pytest

from exchange.api.v1.risk_service_pb2 import Portfolio
from exchange.client import UnavailableError
from exchange.model.money.payments import Shortfall
from exchange.model.store import namespaces as ns
from exchange.model.venue.venue_settings import EDITION
from exchange.services.funding.house_withdrawals import leaving_equity
from exchange.services.funding.payment import digest, save
from tests.exchange.services.funding.fakes import error, units
from tests.exchange.services.funding.simulation import HOUSE, RITA, ROOT, refuses


@pytest.mark.parametrize(
    ("kind", "state", "decision", "after", "cash"),
    [
        ("withdrawal", "review", "approve", "approved", "900"),
        ("withdrawal", "review", "reject", "rejected", "1000"),
        ("withdrawal", "approved", "reject", "rejected", "1000"),
        ("withdrawal", "approved", "claim", "sending", "900"),
        ("deposit", "review", "approve", "completed", "1095"),
        ("deposit", "review", "reject", "rejected", "1000"),
    ],
)
async def test_a_review_takes_effect_once(sim, *, kind, state, decision, after, cash):
    key = await sim.add(kind, state, 100, fee=5)
    for _ in range(2):
        done = await sim.review(key, decision, note="seen", request_id="one")
        assert (done.state, done.handler, sim.cash()) == (after, "rita", cash)
    assert (await sim.get(key)).is_approved == (after == "approved")
    with refuses(f"is in state {after}"):
        await sim.review(key, decision, note="seen", request_id="two")


async def test_a_review_needs_its_fields_and_another_person(sim):
    key = await sim.withdrawal("review", requester="rita")
    for decision, fields, problem in (
        ("reject", {}, "note: is required"),
        ("approve", {"request_id": ""}, "request_id: is required"),
        ("approve", {"last_paid": "wire"}, "only a claim takes it"),
        ("approve", {}, "another person must approve it"),
        ("claim", {}, "only an approved withdrawal can be paid"),
    ):
        with refuses(problem):
            await sim.review(key, decision, **fields)
    with refuses("custodian vault pays it"):
        await sim.review(await sim.withdrawal("approved", asset="BTC"), "claim")
    sim.ctx.auth.is_open = True
    assert (await sim.review(key, "approve", RITA)).state == "approved"


async def test_an_approval_is_refused_after_a_new_stop_or_debt(sim):
    key = await sim.withdrawal("review")
    sim.home.write(ns.ACCOUNT_STOPS, "alice/ann", b"D1")
    with refuses(f"{key} cannot be approved: a deposit of alice/ann was reversed"):
        await sim.review(key, "approve")
    sim.put(ns.ACCOUNT_STOPS, "alice/ann", None)
    sim.home.portfolio = Portfolio(balances=[{"currency": "BTC", "cash": "-1"}])
    with refuses("owes BTC"):
        await sim.review(key, "approve")


async def test_the_approval_of_a_lost_accounts_deposit_credits_its_namesake(sim):
    key = await sim.deposit("completed", account_id=0)
    await sim.turn("keep_booking")
    assert f"run `exctl funding approve {key}`" in sim.alarms["booking"]
    assert sim.cash() == "1000"
    await sim.review(key, "approve")
    await sim.turn("keep_booking")
    assert (sim.cash(), sim.alarms) == ("1010", {})


@pytest.mark.parametrize(
    ("state", "outcome", "after", "cash"),
    [
        ("sending", "completed", "completed", "900"),
        ("unknown", "completed", "completed", "900"),
        ("sending", "failed", "failed", "1000"),
        ("unknown", "unsent", "review", "900"),
    ],
)
async def test_a_manual_payout_is_settled_once(sim, state, outcome, after, cash):
    key = await sim.withdrawal(state, 100, fee=5, is_approved=True)
    for _ in range(2):
        done = await sim.settle(key, outcome, request_id="one")
        assert (done.state, done.handler, sim.cash()) == (after, "root", cash)
    assert (await sim.get(key)).is_approved == (outcome != "unsent")
    with refuses("only one that is sending or unknown can be settled$"):
        await sim.settle(key, outcome)


@pytest.mark.parametrize(
    ("kind", "state", "payment", "outcome", "fields", "problem"),
    [
        ("withdrawal", "sending", {}, "completed", {"reference": ""}, "reference: is required"),
        ("withdrawal", "sending", {}, "failed", {"note": ""}, "note: is required"),
        ("withdrawal", "sending", {}, "completed", {"amount": "1"}, "only a deposit's can change"),
        ("withdrawal", "completed", {}, "reversed", {}, "only a deposit is reversed"),
        ("withdrawal", "completed", {}, "failed", {}, "came back, enter it as a deposit"),
        ("withdrawal", "approved", {}, "completed", {}, "only one that is sending"),
        ("withdrawal", "unknown", {"address": ""}, "unsent", {}, "cannot go back to review"),
        ("withdrawal", "unknown", {"asset": "BTC"}, "unsent", {}, "cannot go back to review"),
        ("deposit", "completed", {}, "reversed", {"amount": "1"}, "reversed in full"),
        ("deposit", "pending", {}, "reversed", {}, "only a credited deposit"),
        ("deposit", "pending", {}, "unsent", {}, "a deposit is completed, failed or reversed"),
        ("deposit", "pending", {"asset": "BTC"}, "completed", {}, "only pending deposits"),
        ("deposit", "canceled", {}, "completed", {}, "only pending deposits"),
        ("deposit", "reversed", {}, "failed", {}, "only pending deposits"),
        ("deposit", "reversed", {"asset": "BTC"}, "completed", {"amount": "1"}, "has reported it"),
        ("deposit", "pending", {"fee": 1}, "completed", {"amount": "1"}, "above the fee"),
    ],
)
async def test_a_settlement_that_cannot_apply(
    sim, *, kind, state, payment, outcome, fields, problem
):
    key = await sim.add(kind, state, **payment)
    with refuses(problem):
        await sim.settle(key, outcome, **fields)
    assert await sim.state(key) == state


async def test_during_a_shortfall_only_an_approved_manual_withdrawal_may_have_been_paid(sim):
    approved, in_review = await sim.withdrawal("approved"), await sim.withdrawal("review")
    automatic = await sim.withdrawal("approved", asset="BTC")
    for asset in ("USD", "BTC"):
        sim.put(ns.SHORTFALLS, f"{asset}/manual/statement", Shortfall(units(10)))
    for key, outcome in ((in_review, "completed"), (automatic, "completed"), (approved, "failed")):
        with refuses("only one that is sending"):
            await sim.settle(key, outcome)
    assert (await sim.settle(approved, "completed")).state == "completed"


async def test_an_automatic_payout_is_refunded_only_if_its_custodian_cancels_it(sim):
    paid, unpaid = [await sim.withdrawal("sending", asset="BTC") for _ in range(2)]
    sim.wallet.states[paid], sim.wallet.is_down = "completed", True
    with refuses("may have been paid, so it is not refunded"):
        await sim.settle(unpaid, "failed")
    sim.wallet.is_down = False
    with refuses("in state completed: vault did not cancel it"):
        await sim.settle(paid, "failed")
    assert (await sim.settle(unpaid, "failed")).note == "checked"
    assert (sim.cash("BTC"), sim.wallet.verbs) == ("990", ["cancel", "cancel"])


async def test_a_completed_payout_is_refunded_only_if_its_custodian_reports_a_failure(sim):
    key = await sim.withdrawal("completed", asset="BTC")
    sim.home.directory.rules_version = 11
    with refuses("needs rules version 12"):
        await sim.settle(key, "failed")
    sim.home.directory.rules_version = 12
    with refuses("vault reports it as absent"):
        await sim.settle(key, "failed")
    sim.wallet.states[key] = "failed"
    await sim.settle(key, "failed")
    assert (sim.cash("BTC"), sim.wallet.verbs) == ("1000", ["status", "status"])


async def test_a_deposit_is_credited_as_it_arrived_and_each_reference_once(sim):
    first, second = await sim.deposit("pending", fee=1), await sim.deposit("pending")
    recovered = await sim.deposit("completed", reference_key=digest("old wire"))
    await sim.settle(first, "completed", amount="7.5")
    for reference, credited in (("wire", first), ("old wire", recovered)):
        with refuses(f"was credited as {credited}"):
            await sim.settle(second, "completed", reference=reference)
    assert (await sim.settle(second, "failed")).state == "failed"
    assert sim.cash() == "1016.5"


@pytest.mark.parametrize(("asset", "reference"), [("USD", "wire"), ("BTC", "tx")])
async def test_a_reversal_stops_the_account_and_can_be_undone(sim, asset, reference):
    key = await sim.deposit("completed", 100, asset, fee=1, reference="tx", confirmations=3)
    own = await sim.withdrawal("sending", 1099, asset)
    await sim.withdrawal("sending", **HOUSE)
    assert (await sim.settle(key, "reversed")).confirmations == 0
    assert (sim.cash(asset), sim.keys(ns.ACCOUNT_STOPS)) == ("-99", ["alice/ann"])
    assert sim.ctx.notices[0].endswith(f"release alice/ann`. Already being paid: {own}")
    assert (await sim.settle(key, "completed")).reference == reference
    assert (sim.cash(asset), sim.keys(ns.ACCOUNT_STOPS)) == ("0", ["alice/ann"])
    reasons = [text.split()[0] for text in sim.home.bookings.values() if key in text]
    assert reasons == ["deposit", "reversal", "deposit"]


@pytest.mark.parametrize(
    ("kind", "outcome", "amount", "summary"),
    [
        ("deposit", "completed", "", "Credit {} 10 USD for alice/ann."),
        ("deposit", "completed", "9", "Credit {} 9 USD for alice/ann. It was announced as 10 USD."),
        ("deposit", "failed", "", "Drop {} 10 USD for alice/ann."),
        (
            "deposit",
            "reversed",
            "",
            "Reverse {} 10 USD for alice/ann, which may overdraw the account.",
        ),
        ("withdrawal", "completed", "", "Mark as paid {} 10 USD for alice/ann."),
        ("withdrawal", "failed", "", "Refund {} 10 USD for alice/ann."),
        ("withdrawal", "unsent", "", "Return {} 10 USD for alice/ann to review, as not paid."),
    ],
)
async def test_an_approver_reads_what_a_settlement_does(sim, kind, outcome, amount, summary):
    key = await sim.add(kind, "unknown")
    fields = {"outcome": outcome, "amount": amount, "reference": "wire", "note": "seen"}
    assert await sim.summary("SettlePayment", id=key, **fields) == summary.format(
        f"{kind} {key} of"
    )


async def test_the_venue_withdraws_no_more_than_its_spare_equity(sim):
    sim.home.cash["venue/venue", "USD"] = units(1000)
    for state in ("approved", "sending", "unknown", "completed", "canceled"):
        await sim.withdrawal(state, 11, fee=1, **HOUSE)
    await sim.withdrawal("sending")
    key = await sim.withdrawal("review", 21, fee=1, **HOUSE)
    sim.services.equity["USD"], sim.services.spare["USD"] = 1000, "49.99"
    with refuses("would pay out customers' money: the venue cannot spare 20 USD"):
        await sim.review(key, "approve")
    sim.services.spare["USD"] = 50
    await sim.review(key, "approve")
    sim.services.spare["USD"] = "39.99"  # A claim does not count the other approved withdrawal.
    with refuses("cannot spare 20 USD"):
        await sim.review(key, "claim")
    sim.services.spare["USD"] = 40
    await sim.review(key, "claim")


async def test_clearing_is_asked_again_a_minute_after_it_gave_no_balance_sheet(sim):
    sim.home.cash["venue/venue", "USD"], sim.services.equity["USD"] = units(1000), 1000
    first, second = [await sim.withdrawal("review", **HOUSE) for _ in range(2)]
    sim.services.failures["GetBalanceSheet"] = error("UNAVAILABLE", kind=UnavailableError)
    for seconds in (0, 59):
        sim.clock.advance(seconds)
        with refuses("needs the balance sheet"):
            await sim.review(first, "approve", ROOT)
        sim.services.failures.clear()
    sim.clock.advance(1)
    await sim.review(first, "approve")
    sim.put(ns.CLEARING_RULES, "rules", None)  # Without a ledger, no equity is needed.
    sim.services.equity.clear()
    await sim.review(second, "approve")


async def test_the_venues_paid_withdrawal_counts_against_equity_until_it_is_posted(sim):
    paid = sim.draft("withdrawal", "completed", booked=units(-10), **HOUSE)
    await sim.store.write(partial(save, payment=paid))
    assert await leaving_equity(sim.books, "USD", []) == units(10)
    await sim.turn("keep_booking")
    assert await leaving_equity(sim.books, "USD", []) == 0


async def test_only_a_newer_edition_limits_an_insurance_fund_to_spare_equity(sim, monkeypatch):
    monkeypatch.setattr(sim.home.directory, "insurance_accounts", lambda: {1})
    sim.home.cash["alice/alice", "USD"] = units(10)
    key = await sim.withdrawal("review", account="alice", account_id=1)
    with refuses("cannot spare 10 USD"):
        await sim.review(key, "approve")
    sim.put(ns.POLICIES, EDITION, "0.3")
    await sim.review(key, "approve")
