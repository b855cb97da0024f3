"""The venue resumes from a memory snapshot: nothing restarts, and no clock jumps.

To the venue, that is a custodian with payouts of which it has no record.
"""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

from cli.commands.accounts import cash
from cli.framework.exit_codes import NOT_CONFIRMED
from exchange.client import AsyncClient, InvalidRequestError, RefusedError
from exchange.model.store.namespaces import CAUSELESS
from exchange.services.funding.service import review
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.clearing.ledger_checks import sheet_of
from tests.exchange.services.funding.rig import ANN, call, funded, incoming
from tests.exchange.services.funding.test_disk_snapshots import alarms, reboot
from tests.service_rig import refusal
from tests.waiting import eventually

pytestmark = pytest.mark.slow
LOST, OLDER = "W" + "0" * 24, "W" + "1" * 24
USD_WITH_FEE = {
    "asset": "USD",
    "custodian": "manual",
    "deposit_address": "Bank",
    "withdrawal_fee": "5",
}
MANUAL = Path(__file__).parents[4] / "docs/back-office/reconciliation.md"


async def stopped_ids(d):
    return {stop.target for stop in (await d.staff("ListPayoutStops")).stops if "W" in stop.target}


async def approved(d, amount):
    await d.review(key := await d.withdraw(amount, asset="USD"), "approve")
    return key


def findings(d):
    return [x.problem for x in review(d.v.context("funding")) if x.check == "rollback"]


@pytest.mark.promise("back-office/funding.md", "A lost payout is found by its id")
@pytest.mark.parametrize("is_old_edition", [False, True])
async def test_each_lost_payout_stops_payouts_until_it_is_booked_or_released(
    tmp_path, is_old_edition
):
    settings = {"confirm_start": False, "reconcile": False} if is_old_edition else {}
    async with funded(tmp_path, **settings) as d:
        d.wallet.lists_recent = True
        await d.report(incoming("a", "6"))
        for lost in (OLDER, LOST):
            d.wallet.orders[lost], d.wallet.states[lost] = {"amount": "1.9"}, "completed"
        await d.reaches(key := await d.withdraw("2"), "review")
        assert "BTC, USD are paused" in alarms(d)

        await d.terms()  # staff reopen without having booked them
        await d.review(key, "approve")
        await eventually(lambda: is_noted(d, key, "checked its payments"))
        assert (await stopped_ids(d), d.wallet.sends) == ({LOST, OLDER}, 0)

        terms = {"account": "alice/ann", "asset": "BTC", "amount": "1.9", "fee": "0.1"}
        await d.report({"type": "withdrawal", "id": LOST, "status": "completed", **terms})
        await eventually(lambda: LOST not in alarms(d))
        assert (await stopped_ids(d), d.wallet.sends) == ({OLDER}, 0)

        await d.terms()
        await d.admin.adjust_cash("alice", "ann", "BTC", "-2", reason=OLDER)
        await exctl(d.v, "funding", "release", OLDER)
        await d.reaches(key, "completed")
        assert (await d.booked(), d.wallet.sends) == ("0", 1)


async def is_noted(d, key, text):
    return text in (await d.staff("ListWithdrawals", ids=[key])).payments[0].note


@pytest.mark.promise(
    "back-office/funding.md", "A claim finds a lost payout of the manual custodian"
)
async def test_a_claim_must_name_the_banks_newest_payout(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        first, second, third = [await approved(d, x) for x in ("10", "20", "70")]
        await d.review(first, "claim", last_paid="")
        await d.settle(first, "completed", reference="wire 1")
        mistyped = first[:-1] + ("1" if first.endswith("0") else "0")
        for given, problem in (
            ("", "is required"),
            ("wire 7", "no payout of USD has the ref"),
            (mistyped, f"did you mean {first}"),
        ):
            with pytest.raises(InvalidRequestError, match=problem):
                await d.review(second, "claim", last_paid=given)
        await exctl(d.v, "funding", "claim", second, "--last-paid", "wire 1")

        advice = f"do not pay {third}: .* {LOST}, so it has paused all .* completed or unsent"
        with pytest.raises(RefusedError, match=advice) as refused:
            await d.review(third, "claim", last_paid=LOST.lower())
        assert refused.value.reason == "CONFLICT"
        assert (await stopped_ids(d), "BTC, USD are paused" in alarms(d)) == ({LOST}, True)
        assert await refusal(call(d.ann, "CancelWithdrawal", id=third)) == "CONFLICT"


async def test_a_claim_that_names_itself_stops_payouts_once_it_is_confirmed(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        key = await approved(d, "10")
        claim = "funding", "claim", key, "--last-paid", key.lower()
        await exctl(d.v, *claim, code=NOT_CONFIRMED)
        assert "paused" not in alarms(d)

        await exctl(d.v, *claim, "--yes", code=1)
        assert await refusal(call(d.ann, "CancelWithdrawal", id=key)) == "CONFLICT"
        await d.settle(key, "completed", reference="wire 1")
        with pytest.raises(RefusedError, match="came back, enter it as a deposit"):
            await d.settle(key, "failed")
        assert await d.booked("USD") == "90"


async def test_the_manuals_booking_of_a_lost_payout_matches_the_next_statement(tmp_path):
    async with funded(tmp_path, "clearing") as d:
        await d.terms(**USD_WITH_FEE)
        await d.wire("100")
        key = await approved(d, "10")
        assert await refusal(d.review(key, "claim", last_paid=LOST)) == "CONFLICT"
        assert alarms(d).count("exctl funding book-lost") == 2
        await d.settle(key, "unsent")

        section = MANUAL.read_text().partition("### Booking a payout by hand")[2]
        for line in re.findall("^exctl (.*)", section.partition("\n## ")[0], re.MULTILINE):
            line_here = re.sub(r"W\w{24}", LOST, line.replace("alice alice", "alice ann"))
            await exctl(d.v, *shlex.split(line_here))

        statement = [{"asset": "USD", "balance": "30"}]
        rows = (await d.staff("ReconcileCustody", statement=statement)).results
        assert [(row.custodian, row.result) for row in rows] == [("manual", "matched")]
        assert (await sheet_of(d.admin, "USD"))[0] == {
            "custody:manual": "30",  # 100 - 70
            "owed:balances": "15",  # 100 - 10 - 75
            "owed:withdrawals": "10",
            "house:payment-fees": "5",
        }
        await d.review(key, "approve")
        await d.review(key, "claim")


async def test_a_lost_payout_explains_the_statement_of_the_day_on_which_it_was_paid(tmp_path):
    async with funded(tmp_path, "clearing", config={"clearing": {"sandbox": True}}) as d:
        await d.wire("100")
        day = (await d.staff("GetBalanceSheet")).date
        await exctl(d.v, "clearing", "advance", "--days", "1")
        await d.staff("BookLostWithdrawal", **lost_withdrawal())
        listed = [{"amount": "-70", "payment_id": LOST, "date": day}]
        for lines in ([], listed):
            statement = [{"asset": "USD", "balance": "30", "date": day, "transactions": lines}]
            (row,) = (await d.staff("ReconcileCustody", statement=statement)).results
            assert (row.result, row.stop) == ("explained", "")


def lost_withdrawal(**changes):
    return {"id": LOST, **ANN, "asset": "USD", "net_amount": "70"} | changes


async def test_a_lost_payout_is_booked_once_although_its_money_is_spent(tmp_path):
    async with funded(tmp_path) as d:
        await d.terms(**USD_WITH_FEE)
        await d.wire("100")
        key = await approved(d, "90")
        assert await refusal(d.review(key, "claim", last_paid=LOST)) == "CONFLICT"
        for changes, problem in (
            ({"id": LOST[:-1] + "1"}, f"is nearly {LOST}, which has a stop"),
            ({"id": ""}, f"is required until {LOST} is booked"),
            ({"id": "wire 7"}, "give the payment id"),
            ({"id": "", "asset": "BTC"}, "take it from custodian vault"),
            ({"net_amount": "0"}, "must be above 0"),
            ({"fee": "0.001"}, "more than 2 decimals"),
        ):
            with pytest.raises(InvalidRequestError, match=problem):
                await d.staff("BookLostWithdrawal", **lost_withdrawal(**changes))

        for _ in range(2):
            await d.staff("BookLostWithdrawal", **lost_withdrawal(request_id="once"))
        for known in (LOST, key):
            again = d.staff("BookLostWithdrawal", **lost_withdrawal(id=known))
            assert await refusal(again) == "CONFLICT"
        assert (await d.booked("USD"), await stopped_ids(d)) == ("-65", set())  # 100 - 90 - 75
        await d.staff("BookLostWithdrawal", **lost_withdrawal(id="", net_amount="3", fee="0"))
        assert await d.booked("USD") == "-68"


async def test_an_equal_payout_is_booked_only_with_a_confirmation_of_its_own(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("500")
        unclaimed = await approved(d, "70")  # a restore may have lost its claim

        async def book(**changes):
            return (await d.staff("BookLostWithdrawal", **lost_withdrawal(**changes))).payment.id

        with pytest.raises(RefusedError, match=f"add `--differs-from {unclaimed}`"):
            await book(id="")
        first = await book(id="", request_id="once", differs_from=unclaimed)
        await d.review(unclaimed, "claim")
        await d.staff("SettlePayment", id=unclaimed, outcome="completed", reference="wire 1")
        await d.staff("ErasePaymentDetails", **ANN)
        for key in ("", LOST):
            with pytest.raises(RefusedError, match=f"{first}.* number 2.*from {first}`"):
                await book(id=key)
        second = await book(id="", differs_from=first.lower())
        with pytest.raises(RefusedError, match=f"number 3.*from {second}`"):
            await book(id="", differs_from=first)
        assert await book(id="", request_id="once", differs_from=unclaimed) == first
        assert await d.booked("USD") == "290"  # 500 - 3 * 70

        command = ["book-lost", "alice", "ann", "USD", "70", "--id", LOST]
        await exctl(d.v, "funding", *command, "--differs-from", second)
        assert await d.booked("USD") == "220"


async def test_a_payout_with_an_id_differs_from_an_equal_ordinary_withdrawal(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("500")
        await d.review(await approved(d, "70"), "claim")
        await d.staff("BookLostWithdrawal", **lost_withdrawal())
        assert await d.booked("USD") == "360"
        newer = await approved(d, "70")
        with pytest.raises(RefusedError, match=f"on record as {LOST}; .*from {newer}`"):
            await d.staff("BookLostWithdrawal", **lost_withdrawal(id=OLDER))


async def test_a_payout_that_was_booked_under_a_mistyped_id_is_not_booked_again(tmp_path):
    async with funded(tmp_path, "clearing") as d:
        await d.wire("200")
        await d.staff("BookLostWithdrawal", **lost_withdrawal(id=LOST[:-1] + "1"))
        listed = [{"amount": "-70", "payment_id": LOST}, {"amount": "-30", "payment_id": OLDER}]
        statement = [{"asset": "USD", "balance": "100", "transactions": listed}]
        await d.staff("ReconcileCustody", statement=statement)
        assert await stopped_ids(d) == {LOST, OLDER}
        with pytest.raises(InvalidRequestError, match=f"run `exctl funding release {LOST}`"):
            await d.staff("BookLostWithdrawal", **lost_withdrawal())
        await exctl(d.v, "funding", "release", LOST.lower())
        assert (await d.booked("USD"), await stopped_ids(d)) == ("130", {OLDER})


async def test_releasing_a_payment_without_a_cause_keeps_the_stop_of_a_lost_payout(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        assert (
            await refusal(d.review(await approved(d, "10"), "claim", last_paid=LOST)) == "CONFLICT"
        )
        await d.v.context("funding").put_record(CAUSELESS, "payment", b"dividend ABC")
        listed = (await d.staff("ListPayoutStops", target="venue:restore")).stops
        for _ in range(2):
            await d.staff("ReleasePayouts", target="venue:restore", version=listed[0].version)
        assert await stopped_ids(d) == {LOST}


async def test_a_release_that_was_cut_off_can_be_finished(tmp_path):
    async with funded(tmp_path) as d:
        for key, reason in ("a", b"dividend A"), ("b", b"dividend B"), ("a", b""):
            await d.v.context("funding").put_record(CAUSELESS, key, reason)
        await exctl(d.v, "funding", "release", "venue:restore")
        assert not (await d.staff("ListPayoutStops", target="venue:restore")).stops


async def test_a_second_person_approves_the_booking_of_a_lost_payout(tmp_path):
    async with funded(tmp_path) as d:
        await d.terms(**USD_WITH_FEE)
        await d.wire("100")
        second = d.v.client(token=await d.v.user_token("bea", "admin"))
        await call(d.admin, "SetApprovalPolicy", kinds=["cash"])
        booking = d.staff("BookLostWithdrawal", **lost_withdrawal())
        assert await refusal(booking) == "APPROVAL_REQUIRED"
        (held,) = (await call(second, "ListApprovals")).approvals
        assert held.summary == (
            f"Debit alice/ann with 70 USD that custodian manual has paid as withdrawal {LOST}, "
            "and a fee of 5 USD. This may overdraw the account."
        )
        assert await d.booked("USD") == "100"
        await call(second, "DecideApproval", id=held.id, approve=True)
        assert await d.booked("USD") == "25"


async def test_a_paid_withdrawal_that_was_refunded_is_debited_again(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        await call(d.ann, "CancelWithdrawal", id=(paid := await approved(d, "60")))
        again = await approved(d, "100")
        assert await refusal(d.review(again, "claim", last_paid=paid)) == "CONFLICT"
        await d.settle(paid, "completed", reference="at the bank")
        await d.settle(again, "failed")
        await eventually(lambda: paid not in alarms(d))
        assert (await d.booked("USD"), await stopped_ids(d)) == ("40", set())


@pytest.mark.parametrize("is_returned", [False, True])
async def test_a_statement_shows_a_lost_payout_that_a_lost_deposit_hides(tmp_path, is_returned):
    async with funded(tmp_path, "clearing") as d:
        await d.wire("100")
        credit = {"amount": "60", "payment_id": LOST if is_returned else ""}
        listed = [{"amount": "-60", "payment_id": LOST}, credit]
        statement = [{"asset": "USD", "balance": "100", "transactions": listed}]
        (row,) = (await d.staff("ReconcileCustody", statement=statement)).results
        assert (row.difference, LOST in row.stop) == ("0", not is_returned)
        if not is_returned:
            assert await refusal(d.withdraw("100", asset="USD")) == "FAILED_PRECONDITION"
            await exctl(d.v, "funding", "set", "USD", "--withdrawals-open")
            key = await approved(d, "100")
            assert await refusal(d.review(key, "claim")) == "FAILED_PRECONDITION"
        else:
            await d.review(await approved(d, "100"), "claim")


async def test_an_older_edition_goes_on_while_its_custodian_is_silent(tmp_path):
    async with funded(tmp_path, confirm_start=False) as d:
        d.wallet.lists_recent = True
        await d.report(incoming("a", "10"))
        paid, unpaid = [await d.withdraw("4") for _ in range(2)]
        d.wallet.is_down = True
        await call(d.ann, "CancelWithdrawal", id=unpaid)
        d.wallet.is_down, d.wallet.states[paid] = False, "completed"
        assert await refusal(call(d.ann, "CancelWithdrawal", id=paid)) == "CONFLICT"
        assert await d.booked() == "6"
        assert ["manual or does not answer" in text for text in findings(d)] == [True]


async def test_the_doctor_names_a_custodian_that_lists_no_recent_withdrawals(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "2"))
        await d.reaches(await d.withdraw("1"), "completed")
        assert "custodian vault does not list" in (await eventually(lambda: findings(d)))[0]
        d.wallet.lists_recent = True
        await d.reaches(await d.withdraw("1"), "completed")
        await eventually(lambda: not findings(d))


async def test_a_cash_adjustment_pays_nothing_out_during_a_hold(tmp_path, monkeypatch):
    monkeypatch.setattr(cash, "warn", (warnings := []).append)
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "3"))
        await reboot(d, confirm_start=True)
        adjust = "cash", "adjust", *ANN.values(), "BTC"
        await exctl(d.v, *adjust, "1", "--reason", "a lost deposit")

        async def is_warned():
            await exctl(d.v, *adjust, "-0.001", "--reason", "payout")
            return any("pay nothing out" in x and "from a snapshot" in x for x in warnings)

        await eventually(is_warned)
        key = await d.withdraw("3")
        await eventually(lambda: is_noted(d, key, "after the venue's restart"))
        assert d.wallet.sends == 0


async def test_a_cash_adjustment_does_not_need_the_list_of_services(tmp_path, monkeypatch):
    async def refuse(client):
        return await client.get_instrument("NONE")

    monkeypatch.setattr(cash, "warn", (warnings := []).append)
    async with funded(tmp_path) as d:
        await d.wire("100")
        with monkeypatch.context() as patched:
            patched.setattr(AsyncClient, "services", refuse)
            await exctl(d.v, "cash", "adjust", *ANN.values(), "USD", "-1", "--reason", "payout")
        assert await d.booked("USD") == "99"
        assert "the debit is booked" in warnings[-1]


async def test_staff_settle_the_payments_of_a_custodian_that_is_gone(tmp_path):
    async with funded(tmp_path, "clearing") as d:
        await d.report(incoming("a", "20"))
        d.wallet.received = 20
        await d.staff("ReconcileCustody")
        pending = await d.report(incoming("b", "1", status="pending"))
        d.wallet.first_status = "pending"
        paid, failed = [await d.withdraw("1") for _ in range(2)]
        await eventually(lambda: len(d.wallet.orders) == 2)
        d.wallet.is_down = True
        by_hand, canceled = await d.withdraw("1"), await d.withdraw("4")
        await reboot(d, confirm_start=True)
        await reboot(d, confirm_start=True, custodians=[])

        await d.settle(paid, "completed", reference="on the chain")
        await d.settle(failed, "failed")
        await d.settle(pending.id, "completed", reference="b")
        assert await refusal(call(d.ann, "CancelWithdrawal", id=canceled)) == "FAILED_PRECONDITION"
        await exctl(d.v, "funding", "release", "BTC:start")
        await call(d.ann, "CancelWithdrawal", id=canceled)
        await d.review(by_hand, "claim", last_paid=paid)
        await d.settle(by_hand, "completed", reference="from the cold wallet")
        assert await d.booked() == "19"  # 20 + 1 - 1 - 1
        assert not (await d.staff("ListWithdrawals", states=["open"])).payments
