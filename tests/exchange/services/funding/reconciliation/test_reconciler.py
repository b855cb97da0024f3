"""What a reconciliation finds, and what each result does to a shortfall in the log."""

from __future__ import annotations

from functools import partial

import pytest
from msgspec.structs import replace

from exchange.api.v1.accounting_service_pb2 import ListJournalLinesResponse
from exchange.client import ClientError, InvalidRequestError
from exchange.model.money.payments import Shortfall
from exchange.model.store import namespaces as ns
from exchange.services.funding import payout_stops
from exchange.services.funding.custodian_clients import CustodyUnavailable
from exchange.services.funding.payment import BOOKED_LATE, save
from exchange.services.funding.reconciliation import in_flight, reconciler
from tests.exchange.services.funding.fakes import error, units
from tests.exchange.services.funding.simulation import refuses, withdrawal_id

KEY, DAY = "USD/manual/statement", "2027-01-31"
SHORT = Shortfall(units(15), DAY, stated="85")
ACCEPTED = replace(SHORT, is_accepted=True)
LEAST = "0.000000000000000001"
MATCH = "a statement of 100 against books of 100 (matched)"


@pytest.fixture(autouse=True)
def books_of_100(sim):
    sim.services.custody |= {("USD", "manual"): 100, ("BTC", "vault"): 100}


async def state(sim, balance, **more):
    stated = {"asset": "USD", "balance": str(balance), "date": DAY} | more
    return (await sim.call("ReconcileCustody", statement=[stated])).results[0]


async def ask(sim, balance):
    sim.wallet.balances["BTC"] = balance
    return (await sim.call("ReconcileCustody", asset="btc")).results[0]


async def scheduled(sim, balance):
    """The alarm after a scheduled run."""
    sim.wallet.balances["BTC"] = balance
    sim.configure(reconcile=True)
    await sim.turn("keep_reconciling")
    sim.clock.advance(300)
    await sim.turn("keep_reconciling")
    return sim.alarms.get("reconciliation", "")


def journal(sim, *rows):
    for date, reference, amount, *account in rows:
        name, side = (
            account[0] if account else "custody:manual",
            "debit" if amount > 0 else "credit",
        )
        line = {"date": date, "kind": "withdrawal", "reference": reference, "name": name}
        sim.services.journal += ListJournalLinesResponse(
            lines=[line | {side: str(abs(amount))}]
        ).lines


def flights(row):
    return {flight.id: flight.amount for flight in row.in_flight}


@pytest.mark.parametrize(
    ("old", "stated", "new"),
    [
        (None, {"balance": 85}, SHORT),
        (None, {"balance": 85, "date": ""}, replace(SHORT, date="2027-02-01")),
        (SHORT, {"balance": 100, "date": "2027-01-30"}, SHORT),
        (SHORT, {"balance": 100}, None),
        (SHORT, {"balance": 101, "date": ""}, None),
        (ACCEPTED, {"balance": 85}, ACCEPTED),
        (ACCEPTED, {"balance": 90}, replace(ACCEPTED, amount=units(10), stated="90")),
        (ACCEPTED, {"balance": 84}, Shortfall(units(16), DAY, stated="84")),
    ],
)
async def test_a_statement_updates_the_shortfall(sim, old, stated, new):
    sim.put(ns.SHORTFALLS, KEY, old)
    row = await state(sim, **stated)
    assert payout_stops.shortfall(sim.records, KEY) == new
    assert ("shortfall" in sim.alarms) == bool(new and not new.is_accepted)
    if not new:
        assert row.stop == "the stop has ended"
        assert sim.ctx.notices == ["the shortfall of 15 USD at custodian manual is over"]


@pytest.mark.parametrize(
    ("old", "stated", "new", "has_note"),
    [
        (ACCEPTED, {"balance": 100}, replace(SHORT, covered_by=MATCH), True),
        (SHORT, {"balance": 90}, SHORT, True),
        (SHORT, {"balance": 85}, SHORT, False),
        (replace(SHORT, stated=""), {"balance": 100}, None, False),
        (SHORT, {"balance": 100, "date": "2027-02-01"}, None, False),
    ],
)
async def test_another_balance_of_the_same_day_may_be_the_older(sim, old, stated, new, has_note):
    sim.configure(check_solvency=True)
    sim.put(ns.SHORTFALLS, KEY, old)
    row = await state(sim, **stated)
    assert payout_stops.shortfall(sim.records, KEY) == new
    assert row.note.startswith(f"another statement of {DAY} had 85") == has_note


@pytest.mark.parametrize(
    ("old", "has_approver", "equity", "new"),
    [
        (SHORT, False, 0, None),
        (SHORT, False, -1, Shortfall(0, DAY, is_insolvent=True)),
        (ACCEPTED, False, -1, None),
        (SHORT, True, 0, replace(SHORT, covered_by=MATCH)),
        (SHORT, True, -1, replace(SHORT, covered_by=MATCH, is_insolvent=True)),
        (ACCEPTED, True, 0, None),
    ],
)
async def test_a_match_ends_no_stop_that_needs_equity_or_an_approver(
    sim, old, has_approver, equity, new
):
    sim.put(ns.SHORTFALLS, KEY, old)
    sim.services.equity["USD"] = equity
    sim.home.write(ns.POLICIES, "approvals", b'["cash"]' if has_approver else b"[]")
    await state(sim, 100, date="2027-02-01")
    assert payout_stops.shortfall(sim.records, KEY) == new
    (listed,) = (await sim.call("ListReconciliations")).results
    assert listed.result == "matched"


async def test_a_booked_loss_or_a_payment_in_flight_does_not_hide_a_shortfall(sim):
    sim.put(ns.SHORTFALLS, KEY, ACCEPTED)
    key = await sim.withdrawal("sending", 5)
    row = await state(sim, 85)
    assert (row.unexplained, flights(row)) == ("-10", {key: "-5"})
    assert payout_stops.shortfall(sim.records, KEY) == ACCEPTED
    sim.services.losses = {("USD", "manual"): 6, ("USD", "vault"): 50}
    await state(sim, 85)  # Of the accepted 15, only 9 are left.
    assert payout_stops.shortfall(sim.records, KEY) == Shortfall(
        units(10), DAY, losses=units(6), stated="85"
    )


async def test_a_run_by_staff_or_with_a_shortfall_tests_solvency(sim):
    sim.configure(check_solvency=True)
    sim.services.equity["BTC"] = -1
    assert (await ask(sim, 100)).stop == "stopped until the venue's deficit is covered"
    for equity, balance, deficits in ((0, 100, []), (-1, 100, []), (-1, 99, ["BTC"])):
        sim.services.equity["BTC"] = equity
        await scheduled(sim, balance)
        assert sim.keys(ns.DEFICITS) == deficits


async def test_only_staff_end_a_shortfall_with_a_surplus(sim):
    row = await ask(sim, 99)
    assert (row.result, row.books, row.held, row.difference) == ("shortfall", "100", "99", "-1")
    assert row.time.seconds == int(sim.clock.time())
    assert sim.ctx.audited == [("reconcile", "BTC at vault, by custodian: shortfall 99")]
    await scheduled(sim, 101)
    assert payout_stops.shortfall(sim.records, "BTC/vault/custodian") == Shortfall(units(1))
    await ask(sim, 101)
    assert (sim.keys(ns.SHORTFALLS), sim.alarms) == ([], {})


async def test_a_shortfall_in_the_log_shows_although_the_store_has_a_match_or_nothing(sim):
    await state(sim, 100)
    sim.put(ns.SHORTFALLS, KEY, SHORT)
    sim.put(ns.SHORTFALLS, "BTC/vault/custodian", Shortfall(is_insolvent=True))
    sim.put(ns.SHORTFALLS, "EUR/bank/statement", Shortfall(units(1), is_insolvent=True))
    rows = (await sim.call("ListReconciliations")).results
    assert [(row.asset, row.custodian, row.result, row.unexplained) for row in rows] == [
        ("BTC", "vault", "matched", "0"),
        ("EUR", "bank", "shortfall", "-1"),
        ("USD", "manual", "shortfall", "-15"),
    ]
    assert all(row.stop.startswith("stopped until") for row in rows)


@pytest.mark.parametrize(
    ("by_hand", "equity", "expected"),
    [
        (0, 0, []),
        (-5, 0, []),
        (5, 5, [("explained", "5", "0", "-5", "0")]),
        (5, "4.99", [("shortfall", "5", "0", "-5", "-5")]),
    ],
)
async def test_money_at_no_custodian_must_be_covered_by_equity(sim, by_hand, equity, expected):
    sim.wallet.balances["BTC"] = 100
    sim.services.custody["USD", "unassigned"], sim.services.equity["USD"] = by_hand, equity
    statement = [{"asset": asset, "balance": "100"} for asset in ("BTC", "USD")]
    rows = (await sim.call("ReconcileCustody", statement=statement)).results[2:]
    assert [(x.result, x.books, x.held, x.difference, x.unexplained) for x in rows] == expected
    assert all(row.HasField("time") and "at no custodian" in row.note for row in rows)
    assert len(sim.keys(ns.SHORTFALLS)) == (equity == "4.99")
    sim.services.custody["USD", "unassigned"] = 0
    await ask(sim, 100)  # Any run checks the earlier rows again.
    listed = (await sim.call("ListReconciliations")).results
    assert "unassigned" not in {row.custodian for row in listed}
    assert (sim.keys(ns.SHORTFALLS), sim.alarms) == ([], {})


@pytest.mark.parametrize(("custodian", "books"), [("manual", ["12"]), ("sandbox", ["5"])])
async def test_play_money_counts_as_unassigned_once_its_asset_is_real(sim, custodian, books):
    sim.terms("USD", custodian=custodian)
    sim.services.custody |= {("USD", "unassigned"): 5, ("USD", "sandbox"): 7}
    for _ in range(2):
        statement = [{"asset": "USD", "balance": "100", "custodian": "manual"}]
        rows = (await sim.call("ReconcileCustody", statement=statement)).results
        assert [row.books for row in rows[1:]] == books
    assert len((await sim.call("ReconcileCustody", asset="BTC")).results) == 1
    assert (
        len(
            (
                await sim.call("ReconcileCustody", statement=[{"asset": "BTC", "balance": "1"}])
            ).results
        )
        == 1
    )


@pytest.mark.parametrize(
    ("second", "problem"),
    [
        ({}, "row 2, asset: USD is listed twice"),
        ({"date": DAY, "row": 7}, "row 7, date: USD has two dates"),
        ({"custodian": "unassigned"}, "row 2, custodian"),
        ({"asset": "BTC", "balance": ""}, "row 2, balance: is required"),
        ({"asset": "BTC", "transactions": [{}]}, "transaction 1: amount: is required"),
        ({"asset": "BTC", "transactions": [{"amount": "1", "payment_id": "W1"}]}, "not D or W"),
        (
            {"asset": "BTC", "date": DAY, "transactions": [{"amount": "1", "date": "2027-02-01"}]},
            f"2027-02-01 is after its balance's date, {DAY}",
        ),
        ({"transactions": [{}] * 5001}, "has 5,001 transactions"),
    ],
)
async def test_one_invalid_row_refuses_the_whole_statement(sim, second, problem):
    first = {"asset": "USD", "balance": "1"}
    with refuses(problem):
        await sim.call("ReconcileCustody", statement=[first, first | second])
    assert not (await sim.call("ListReconciliations")).results


async def test_the_limits_of_a_statement(sim, monkeypatch):
    monkeypatch.setattr(reconciler, "ASSETS_MAX", 1)
    monkeypatch.setattr(in_flight, "LINES_MAX", 1)
    row = {"asset": "USD", "balance": "1"}
    with refuses("has 2 rows"):
        await sim.call("ReconcileCustody", statement=[row, row])
    with refuses("a statement names its own assets"):
        await sim.call("ReconcileCustody", statement=[row], asset="USD")
    journal(sim, (DAY, "a", 1))
    await state(sim, 1)
    journal(sim, (DAY, "b", 1))
    with refuses("the journal has over 1 lines"):
        await state(sim, 1)


@pytest.mark.parametrize(
    ("failure", "problem"),
    [
        (error("UNAVAILABLE"), "gave no ledger: it is down"),
        (TimeoutError(), "gave no ledger: no answer in 20 s"),
    ],
)
async def test_a_run_fails_with_an_alarm_if_clearing_gives_no_ledger(sim, failure, problem):
    sim.services.failures["ListHouseAccounts"] = failure
    assert problem in await scheduled(sim, 100)
    sim.configure(reconcile=False)
    await sim.turn("keep_reconciling")
    assert sim.alarms == {}
    sim.services.failures["ListHouseAccounts"] = error("INVALID_FIELD", kind=InvalidRequestError)
    with pytest.raises(InvalidRequestError):
        await ask(sim, 100)


async def test_only_withdrawals_that_may_be_paid_explain_a_live_difference(sim, monkeypatch):
    monkeypatch.setattr(in_flight, "ASKED_MAX", 2)
    paid, _, unasked = [await sim.withdrawal("sending", x, "BTC", fee=1) for x in (2, 3, 5)]
    await sim.withdrawal("approved", 9, "BTC")
    await sim.deposit("review", 16, "BTC")
    pending = await sim.deposit("pending", 32, "BTC")
    sim.wallet.states[paid] = "completed"
    row = await ask(sim, 93)
    assert (row.unexplained, row.in_flight_count) == ("-2", 2)
    assert flights(row) == {paid: "-1", unasked: "-4"}
    row = await ask(sim, 148)
    assert (row.result, row.unexplained, flights(row)) == ("surplus", "16", {pending: "32"})
    assert (await state(sim, 93, asset="BTC", date="")).result == "explained"


@pytest.mark.parametrize(
    ("kind", "state_", "amount"),
    [("deposit", "completed", 10), ("deposit", "reversed", 10), ("withdrawal", "completed", 9)],
)
async def test_a_payment_that_ends_during_a_run_counts_either_way(sim, kind, state_, amount):
    now_ns = sim.clock.ns
    await sim.add(kind, state_, asset="BTC", fee=1)
    await sim.withdrawal("failed", 7, "BTC", updated_ns=now_ns)
    for difference in (amount, -amount):
        sim.clock.ns = now_ns
        assert (await ask(sim, 100 + difference)).result == "explained"
    assert (await ask(sim, 100 - amount)).result == "shortfall"


async def test_later_entries_explain_a_past_statement_unless_requested_later(sim):
    late = await sim.withdrawal("completed", note=BOOKED_LATE)
    after = "2027-02-01"
    journal(sim, (DAY, "that day", -1), (after, "paid", -2), (after, "new", -4), (after, late, -8))
    journal(sim, (after, "elsewhere", -16, "custody:vault"), (after, "paid", 2, in_flight.UNPAID))
    journal(sim, *[(after, key, -1, in_flight.UNPAID) for key in ("new", late)])
    journal(sim, (after, "undone", -32), (after, "undone", 32))
    row = await state(sim, 0)
    assert (row.unexplained, flights(row)) == ("-90", {"paid": "-2", late: "-8"})


async def test_network_fees_after_a_statements_date_make_it_unclear(sim):
    assert (await state(sim, 97)).result == "shortfall"
    journal(sim, ("2027-02-01", "manual/USD", -5))
    assert (await state(sim, 97)).result == "unclear"
    assert (await state(sim, 97, itemized=True)).result == "unclear"


async def test_only_a_statement_may_be_rounded(sim):
    sim.services.custody["BTC", "vault"] = "100.000000000000000007"
    assert (await ask(sim, 100)).result == "shortfall"
    row = await state(sim, 100, asset="BTC")
    assert row.result == "matched"
    assert "a difference of -0.000000000000000007 is taken as a spreadsheet's rounding" in row.note
    await sim.withdrawal("sending", 5)
    assert [(await state(sim, x, date="")).note for x in (95, 100)] == ["", ""]


async def test_a_list_flags_unclaimed_and_lost_payouts_and_shows_what_is_unmatched(sim):
    unclaimed, sent = await sim.withdrawal("approved", 1), await sim.withdrawal("sending", 2)
    await sim.deposit("pending", 8, reference="twice")
    await sim.deposit("failed", 8, reference="twice")
    named = await sim.withdrawal("sending", 16, reference="wire")
    journal(sim, ("2027-01-29", "old", -3), ("2027-01-30", "charge", -5), (DAY, "last", -6))
    journal(sim, (DAY, "elsewhere", -3, "custody:vault"))
    lines = [
        {"amount": "-1", "payment_id": unclaimed.lower()},
        {"amount": "-16", "reference": "wire", "date": DAY},
        {"amount": "-5", "date": "2027-01-30"},
        {"amount": "-6"},
        {"amount": "-3"},
        {"amount": "9", "reference": "twice", "row": 9},
    ]
    row = await state(sim, 89, transactions=lines)
    assert flights(row) == {unclaimed: "-1", named: "-16"}
    assert [(x.row, x.amount) for x in row.unmatched] == [(5, "-3"), (9, "9")]
    assert {x.reason for x in row.unmatched} == {
        "it names no payment, and no ledger entry has its amount"
    }
    assert (row.unmatched_count, await sim.state(unclaimed)) == (2, "unknown")
    lost = withdrawal_id("lost")
    lines = [{"amount": "-2", "payment_id": key} for key in (sent, lost)]
    row = await state(sim, 100, transactions=lines)
    assert row.stop == f"all payouts are stopped, since the venue has not booked {lost}"
    assert (flights(row), sim.keys(ns.LOST_PAYOUTS)) == ({sent: "-2"}, [lost])


async def test_network_fees_are_posted_when_they_change(sim):
    def posted():
        (posting,) = sim.records.decoded(ns.POSTINGS, "costs", list[dict])
        assert (posting["id"], posting["account_id"]) == ("vault/BTC", 0)
        return posting["custody"], posting["fee"], sim.records.version(ns.POSTINGS, "costs")

    sim.wallet.costs = 2
    await ask(sim, 100)
    first = posted()
    await ask(sim, 100)
    assert posted() == first
    assert first[:2] == (units(-2), units(-2))
    sim.wallet.costs = 3
    await state(sim, 100, asset="BTC")
    assert posted()[:2] == (units(-3), units(-3))


async def test_a_custodian_is_asked_for_each_network_that_it_holds_or_held(sim):
    others = [{"network": code, "custodian": "gone"} for code in ("SOL", "TRX")]
    sim.terms("BTC", {"network": "ETH"}, *others)
    await sim.deposit("completed", asset="BTC", network="SOL")
    sim.wallet.balances, sim.wallet.costs = {"ETH": 20, "TRX": 1000}, 1

    async def vaults_row():
        return (await sim.call("ReconcileCustody", asset="BTC")).results[-1]

    sim.wallet.balances["BTC"] = 10
    assert (await vaults_row()).result == "unavailable"
    sim.wallet.balances["SOL"] = 70
    assert (await vaults_row()).held == "100"
    assert sim.records.decoded(ns.POSTINGS, "costs", list[dict])[0]["fee"] == units(-3)
    sim.terms("BTC", custodian="gone", network="TRX")
    assert (await vaults_row()).held == "70"


async def test_staff_see_which_holdings_gave_no_balance(sim):
    sim.services.custody |= {("USD", "cold"): 1, ("USD", "unassigned"): 1}
    sim.wallet.is_down = True
    sim.put(ns.SHORTFALLS, "BTC/vault/custodian", SHORT)
    rows = (await sim.call("ReconcileCustody")).results
    assert [(row.custodian, row.result, row.failed, bool(row.stop)) for row in rows] == [
        ("vault", "unavailable", True, True),
        ("cold", "unavailable", False, False),
        ("manual", "unavailable", False, False),
    ]
    assert rows[0].note.endswith("HTTP 503")
    assert rows[1].note == "it reports no balance; import a statement"
    assert not (await state(sim, 100, asset="BTC")).failed
    assert (await state(sim, 1, custodian="cold")).result == "matched"


async def test_a_custodian_without_balances_needs_a_statement_every_35_days(sim):
    sim.services.custody.clear()
    assert await scheduled(sim, None) == ""
    sim.services.custody["BTC", "vault"] = 100
    assert "vault has never reported its BTC" in await scheduled(sim, None)
    await state(sim, 100, asset="BTC")
    sim.clock.advance(35 * 86_400 - 301)
    assert await scheduled(sim, None) == ""
    assert "has never reported" in await scheduled(sim, None)
    assert await scheduled(sim, 100) == ""
    assert await scheduled(sim, None) == "custody is not reconciled: vault no longer reports BTC"


async def test_the_third_unclear_result_in_a_row_raises_the_alarm(sim):
    await sim.deposit("pending", 10, "BTC")
    alarms = [await scheduled(sim, balance) for balance in (105, 105, 100, 105, 105, 105)]
    assert alarms[:5] == [""] * 5
    assert "a difference of 5 BTC at vault stays unclear" in alarms[5]


async def test_runs_are_300_s_apart_and_60_s_at_first_or_during_a_shortfall(sim):
    async def runs_after(seconds):
        sim.services.requests.clear()
        sim.clock.advance(seconds)
        await sim.turn("keep_reconciling")
        return bool(sim.services.requests)

    sim.configure(reconcile=True)
    sim.wallet.balances["BTC"] = 100
    assert [await runs_after(x) for x in (0, 59, 1, 299, 1)] == [False, False, True, False, True]
    sim.put(ns.SHORTFALLS, KEY, SHORT)
    assert [await runs_after(x) for x in (59, 1)] == [False, True]


async def test_equity_covers_unassigned_money_beside_an_asset_that_has_none(sim):
    sim.services.custody["USD", "unassigned"] = sim.services.equity["USD"] = LEAST
    statement = [{"asset": "BTC", "balance": "100", "date": DAY}, {"asset": "USD", "balance": "99"}]
    *_, row = (await sim.call("ReconcileCustody", statement=statement)).results
    assert (row.asset, row.custodian, row.result) == ("USD", "unassigned", "explained")
    assert payout_stops.shortfall(sim.records, KEY).date == "2027-02-01"
    sim.services.equity.clear()
    await state(sim, 100)
    assert "USD/unassigned/custodian" in sim.keys(ns.SHORTFALLS)


async def test_a_live_balance_is_exact_even_without_a_ledger_account(sim):
    sim.services.custody.clear()
    assert [(await ask(sim, x)).result for x in (0, LEAST)] == ["matched", "surplus"]


async def test_a_run_first_posts_the_payments_that_the_ledger_lacks(sim):
    await sim.store.write(partial(save, payment=sim.draft("deposit", "review")))
    await state(sim, 100)
    assert not await sim.books.where(is_unposted=True)


async def test_a_withdrawal_may_be_paid_if_its_custodian_does_not_say(sim):
    async def fail(*_):
        raise CustodyUnavailable("vault", "HTTP 503")

    await sim.withdrawal("sending", 5, "BTC")
    sim.wallet.withdrawal = fail
    assert (await ask(sim, 95)).result == "explained"


async def test_fees_are_posted_again_after_a_write_whose_outcome_is_unknown(sim):
    await ask(sim, 100)
    version = sim.records.version(ns.POSTINGS, "costs")
    sim.wallet.costs, sim.home.failures[ns.POSTINGS] = 1, error("UNAVAILABLE")
    with pytest.raises(ClientError):
        await ask(sim, 100)
    sim.wallet.costs, sim.home.failures = 0, {}
    await ask(sim, 100)
    assert sim.records.version(ns.POSTINGS, "costs") > version


async def test_a_result_keeps_each_of_its_notes(sim):
    sim.wallet.is_down = True
    sim.put(ns.SHORTFALLS, "BTC/vault/statement", SHORT)
    assert "HTTP 503; another statement" in (await state(sim, 100, asset="BTC")).note
