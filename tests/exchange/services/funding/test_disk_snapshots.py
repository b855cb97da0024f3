"""The nodes come back from a disk or memory snapshot, so the log goes back without a fork."""

from __future__ import annotations

import shutil
import time

import pytest
from msgspec.structs import replace

from exchange import suspension
from exchange.client import ClientError
from exchange.services.runtime.state.rewinding import OtherLog
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import PLAY_NETWORK, call, funded, incoming
from tests.exchange.services.funding.test_equity_guards import move, unapproved
from tests.service_rig import refusal
from tests.waiting import eventually

pytestmark = pytest.mark.slow
EDITION_04 = {"check_solvency": False, "confirm_start": False}


async def reboot(d, *rolled_back, confirm_start=False, **settings):
    """Put folders back as the snapshot has them. The first reboot takes it."""
    v, snapshot = d.v, d.v.path / "snapshot"
    await v.host.stop()
    point = v.fork_point()
    await v.stop_node()
    if not snapshot.exists():
        d.point = point
        for name in ("node", "services"):
            shutil.copytree(v.path / name, snapshot / name)
    for name in rolled_back:
        shutil.rmtree(v.path / name)
        shutil.copytree(snapshot / name, v.path / name)
    await v.start_node(replace(v.node.config, listen=v.endpoint))
    own = {"custodians": [d.wallet.settings], "poll_s": 0.05, "hold_hours": 0}
    own |= {"networks": [PLAY_NETWORK], **settings}
    if not confirm_start:  # the other guards must work without it
        own["confirm_start"] = False
    v.host = await v.start_services(*v.host.runners, config={"funding": own})


async def pay_after_a_snapshot(d):
    await d.report(incoming("a", "3"))
    await reboot(d)
    await d.reaches(await d.withdraw("2"), "completed")


def alarms(d):
    return " ".join(d.v.context("funding").alarms.values())


async def test_withdrawals_stay_paused_if_the_surviving_store_is_moved_aside(tmp_path):
    async with funded(tmp_path) as d:
        await pay_after_a_snapshot(d)
        await reboot(d, "node")
        assert isinstance(error := d.v.host.runners["funding"].error, OtherLog)
        await d.v.stop("funding")
        (tmp_path / "services/funding").rename(tmp_path / "aside")
        await d.v.restart("funding")
        await d.staff(
            "AddWithdrawalAddress", asset="BTC", address="home", member="alice", account="ann"
        )
        assert await refusal(d.withdraw("2")) == "FAILED_PRECONDITION"
        assert "BTC, USD are paused" in alarms(d)
        assert "disk snapshots" in str(error)


async def test_only_a_restore_to_the_snapshot_rebooks_from_the_surviving_store(tmp_path):
    async with funded(tmp_path) as d:
        await pay_after_a_snapshot(d)
        await reboot(d, "node")
        for point, is_refused in ((d.v.fork_point(), True), (d.point, False)):
            await d.v.stop("funding")
            await d.v.fork(point)
            await d.v.host.shared.reference.sync()
            await d.v.restart("funding")
            assert isinstance(d.v.host.runners["funding"].error, OtherLog) == is_refused
        assert (await d.booked(), d.wallet.paid()) == ("1", ["1.9"])


@pytest.mark.promise(
    "back-office/funding.md", "A store that outlives a disk snapshot pauses withdrawals"
)
async def test_another_services_store_pauses_withdrawals_once(tmp_path):
    async with funded(tmp_path, "clearing") as d:
        await d.wire("100")
        await d.review(key := await d.withdraw("60", asset="USD"), "approve")
        await reboot(d)
        await d.review(key, "claim")
        await d.staff("GetClearingStatus")
        await reboot(d, "node", "services/funding")
        await refusal(d.review(key, "claim"))
        assert await refusal(call(d.ann, "CancelWithdrawal", id=key)) == "CONFLICT"
        await eventually(lambda: "BTC, USD are paused" in alarms(d))
        await d.terms()
        await reboot(d)
        assert "of USD are paused" in alarms(d)
        await d.v.stop("clearing")
        del d.v.host.runners["clearing"]


@pytest.mark.promise(
    "back-office/funding.md", "A custodian's balance reveals a disk snapshot before a payout"
)
@pytest.mark.parametrize(("deposited", "alarm"), [(0, "lacks 1.9 BTC"), (5, "payouts of BTC wait")])
async def test_the_custodians_balance_is_checked_before_the_first_payout(
    tmp_path, deposited, alarm
):
    async with funded(tmp_path, "clearing") as d:
        d.wallet.received = 0
        await d.staff("ReconcileCustody")
        d.wallet.received = 3
        await pay_after_a_snapshot(d)
        d.wallet.received += deposited
        await reboot(d, "node", "services")
        key = await d.withdraw("2")
        for _ in range(2):
            await eventually(lambda: alarm in alarms(d) or d.wallet.sends > 1)
            assert d.wallet.paid() == ["1.9"]
            await reboot(d)
        await d.reaches(key, "approved")
        if deposited:  # staff accept the surplus, and it holds nothing at the next start
            await d.staff("ReconcileCustody")
            await d.reaches(key, "completed")
            # A scheduled run that overlapped the payout has stored only a lower bound of it.
            await d.staff("ReconcileCustody")
            await reboot(d)
            await d.reaches(await d.withdraw("1"), "completed")


async def test_a_short_statement_stops_the_second_claim_of_a_bank_payment(tmp_path):
    async with funded(tmp_path, "clearing", **EDITION_04) as d:
        await d.wire("100")
        await d.review(key := await d.withdraw("60", asset="USD"), "approve")
        await reboot(d, **EDITION_04)
        await d.review(key, "claim")
        await reboot(d, "node", "services", **EDITION_04)
        await d.review(key, "claim")  # nothing at the venue knows of the first claim yet
        await reboot(d, "node", "services", **EDITION_04)
        statement = [{"asset": "USD", "balance": "40"}]
        await d.staff("ReconcileCustody", statement=statement)
        assert "manual lacks 60 USD" in alarms(d)
        assert await refusal(d.review(key, "claim")) == "FAILED_PRECONDITION"
        await d.settle(key, "completed", reference="on the statement")
        await d.staff("ReconcileCustody", statement=statement)
        assert (alarms(d), await d.booked("USD")) == ("", "40")


async def stops(d):
    return {x.target: x.reason for x in (await d.staff("ListPayoutStops")).stops}


async def test_only_a_release_accepts_a_new_difference_after_a_start(tmp_path):
    async with funded(tmp_path, "clearing") as d:
        await unapproved(d, "SetOwnAccount", owner="bob")
        await d.report(incoming("capital", "50", account="bob/bob"))
        await d.report(incoming("a", "3"))
        d.wallet.received = 53
        await d.staff("ReconcileCustody")
        d.wallet.received -= 2  # paid after the snapshot
        await reboot(d, confirm_start=True)
        key = await d.withdraw("2")
        for is_restarted in (False, True):
            if is_restarted:
                await d.v.restart("funding")
            (row,) = (await d.staff("ReconcileCustody", asset="BTC")).results
            assert "go on" not in row.stop + alarms(d)
            await eventually(lambda: "have it repeat" in alarms(d))
            assert "funding reconcile" not in alarms(d)
            assert "differs by -2" in (await stops(d))["BTC:start"]

        await move(d, "custody:vault house:other 51")
        await eventually(lambda: "more than it has" in alarms(d))
        await exctl(d.v, "funding", "release", "BTC:start")
        assert ((await stops(d)).keys(), d.wallet.sends) == ({"BTC", "USD:start"}, 0)
        await exctl(d.v, "funding", "release", "BTC", "--up-to", "9")
        await d.reaches(key, "completed")


@pytest.mark.promise(
    "back-office/funding.md", "An automatic custodian is asked before every hand-over and refund"
)
async def test_no_withdrawal_is_refunded_or_sent_before_its_custodian_has_answered(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "16"))
        canceled, rejected, approved, unpaid = [await d.withdraw("4") for _ in range(4)]
        d.wallet.is_down = True
        await d.review(approved, "approve")
        assert await refusal(call(d.ann, "CancelWithdrawal", id=unpaid)) == "FAILED_PRECONDITION"
        d.wallet.is_down = False
        await d.reaches(approved, "completed")
        await call(d.ann, "CancelWithdrawal", id=unpaid)

        # Both were paid after a memory snapshot, from which nothing has restarted.
        d.wallet.states |= {canceled: "completed", rejected: "completed"}
        assert await refusal(d.review(rejected, "reject", note="no")) == "CONFLICT"
        assert await refusal(call(d.ann, "CancelWithdrawal", id=canceled)) == "CONFLICT"
        await d.reaches(canceled, "completed")
        assert (await d.booked(), "BTC, USD are paused" in alarms(d)) == ("4", True)


@pytest.mark.promise("back-office/funding.md", "A return from a memory snapshot holds payouts")
@pytest.mark.parametrize("who_notices", ["funding", "the node"])
async def test_a_return_from_a_memory_snapshot_holds_payouts(tmp_path, monkeypatch, who_notices):
    async with funded(tmp_path) as d:
        await d.wire("100")
        await d.review(key := await d.withdraw("60", asset="USD"), "approve")
        if who_notices == "the node":
            await d.v.stop("funding")
        monkeypatch.setattr(suspension, "_machine_s", lambda: time.time() + 3600)
        if who_notices == "the node":
            await d.v.restart("funding")
        else:
            await refusal(d.review(key, "claim"))
        await eventually(lambda: "exctl funding release" in alarms(d))
        assert await refusal(d.review(key, "claim")) == "FAILED_PRECONDITION"
        assert await refusal(call(d.ann, "CancelWithdrawal", id=key)) == "FAILED_PRECONDITION"
        await exctl(d.v, "funding", "release", "USD:start")
        await d.review(key, "claim")
        d.v.host.runners["funding"].error = None  # it has restarted itself


@pytest.mark.promise(
    "back-office/funding.md",
    "After a start of the whole venue, manual payouts and refunds wait for staff",
)
async def test_staff_confirm_the_banks_payments_after_a_start_of_the_whole_venue(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("7060")
        await d.review(early := await d.withdraw("60", asset="USD"), "approve")
        await reboot(d, confirm_start=True)  # as from a snapshot, after which all was paid out
        await d.v.restart("funding")
        await d.review(late := await d.withdraw("7000", asset="USD"), "approve")
        for key in (early, late):
            assert await refusal(d.review(key, "claim")) == "FAILED_PRECONDITION"
        with pytest.raises(ClientError, match="was not recorded: the withdrawal stays open"):
            await call(d.ann, "CancelWithdrawal", id=early)
        assert await refusal(d.review(early, "reject", note="no")) == "FAILED_PRECONDITION"
        await eventually(lambda: "exctl funding release" in alarms(d))
        await d.settle(early, "completed", reference="on the statement")
        await exctl(d.v, "funding", "release", "usd:start")
        await d.v.restart("funding")
        await d.review(late, "claim")


async def test_a_lost_address_refunds_nothing_after_a_start_of_the_whole_venue(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        await d.review(key := await d.withdraw("60", asset="USD"), "approve")
        await d.v.stop("funding")
        shutil.rmtree(d.v.context("funding").data_dir)  # its snapshot is older than the log's
        await reboot(d, confirm_start=True)
        assert await d.booked("USD") == "40"
        await d.settle(key, "failed")
        assert await d.booked("USD") == "100"


@pytest.mark.promise(
    "back-office/funding.md",
    "After a disk snapshot, an automatic custodian is asked about each open payout",
)
@pytest.mark.parametrize("was_paid", [False, True])
async def test_the_custodian_is_asked_about_each_open_payout(tmp_path, was_paid):
    async with funded(tmp_path, "clearing") as d:
        await d.report(incoming("a", "10"))
        d.wallet.received = 10
        await d.staff("ReconcileCustody")
        key = await d.withdraw("4")
        d.wallet.is_down = True
        await reboot(d, confirm_start=True)
        assert await refusal(call(d.ann, "CancelWithdrawal", id=key)) == "FAILED_PRECONDITION"
        if was_paid:  # and a lost deposit hides that in the balance
            d.wallet.states[key] = "completed"
        d.wallet.is_down = False
        if was_paid:
            await eventually(lambda: "BTC, USD are paused" in alarms(d))
        else:
            await d.review(key, "approve")
        await d.reaches(key, "completed")
        assert (await d.booked(), bool(d.wallet.sends)) == ("6", not was_paid)


@pytest.mark.parametrize("known", ["by its terms", "by its id", "in review"])
async def test_a_report_of_a_payout_that_was_never_sent_pauses_withdrawals_once(tmp_path, known):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        early = await d.withdraw("4") if known == "in review" else ""
        await reboot(d)
        await d.review(key := early or await d.withdraw("4"), "approve")
        await d.reaches(key, "completed")
        report = d.wallet.orders[key] if known == "by its terms" else {"id": key}
        report = report | {"type": "withdrawal", "status": "completed"}
        await d.report(report)
        assert not alarms(d)
        await reboot(d, "node", "services")

        async def repeat():
            await (refusal(d.report(report)) if known == "by its id" else d.report(report))

        await repeat()
        assert await refusal(d.withdraw("1")) == "FAILED_PRECONDITION"
        await eventually(lambda: "BTC, USD are paused" in alarms(d))
        await d.terms(auto_limit="9")
        await d.terms(asset="USD")
        await repeat()
        if known == "by its id":  # so it is not booked
            await exctl(d.v, "funding", "release", key)
        await d.reaches(await d.withdraw("1"), "completed")
