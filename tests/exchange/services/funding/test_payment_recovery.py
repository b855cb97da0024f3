"""Nothing is paid, credited or refunded twice when the log, the store or both go back."""

from __future__ import annotations

import shutil
from unittest.mock import AsyncMock

import pytest

from exchange.services.funding.pause_after_restore import PauseAfterRestore
from tests.exchange.node_api.test_unreadable_records import alarms_of
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import ANN, PLAY_NETWORK, call, funded, incoming
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.mark.promise("back-office/funding.md", "Balances are right after losing log, store or both")
@pytest.mark.parametrize("lost", ["log", "store", "log and store"])
async def test_a_restore(tmp_path, lost):
    async with funded(tmp_path) as d:
        v, folder = d.v, d.v.context("funding").data_dir
        await d.report(incoming("a", "100"))
        await d.wire("500")
        paid, refunded, waiting = [await d.withdraw(amount) for amount in ("10", "20", "30")]
        by_hand = await d.withdraw("200", asset="USD")
        await v.stop("funding")
        point, backup = v.fork_point(), shutil.copytree(folder, tmp_path / "backup")
        await v.restart("funding")

        await d.report(incoming("b", "7"))
        later = await d.withdraw("5")
        for key in (paid, later, by_hand):
            await d.review(key, "approve")
        await d.review(by_hand, "claim")
        await call(d.ann, "CancelWithdrawal", id=refunded)
        await d.reaches(later, "completed")
        await v.stop("funding")
        if "store" in lost:
            shutil.rmtree(folder)
            backup.rename(folder)
        if "log" in lost:
            await v.fork(point)
            await v.host.shared.reference.sync()
        await v.restart("funding")
        await v.rewound()

        for key in (paid, by_hand):
            assert await refusal(call(d.ann, "CancelWithdrawal", id=key)) == "CONFLICT"
        assert await refusal(d.review(by_hand, "claim")) == "CONFLICT"
        await d.settle(by_hand, "completed", reference="found on the statement")
        await d.reaches(paid, "completed")
        await d.reaches(waiting, "review")
        if lost == "log and store":
            await d.reaches(refunded, "review")
            await call(d.ann, "CancelWithdrawal", id=refunded)
        else:
            assert await d.booked() == "62"
        for _ in range(2):  # the custodian sends everything again
            for report in (incoming("a", "100"), incoming("b", "7")):
                await d.report(report)
            for order in d.wallet.orders.values():
                await d.report(order | {"type": "withdrawal", "status": "completed"})
        assert (await d.booked(), await d.cash("USD")) == ("62", "300")
        assert d.wallet.paid() == ["9.9", "4.9"]
        assert await paused(d) == (["BTC", "USD"] if "log" in lost else [])


async def paused(d):
    return [x.asset for x in (await d.staff("ListFundingAssets")).assets if x.withdrawals_paused]


def alarm(d):
    return d.v.context("funding").alarms.get("reconcile", "")


@pytest.mark.promise("reference/backup.md", "Withdrawals stay paused")
@pytest.mark.promise("back-office/custody.md", "A callback debits a withdrawal that a restore lost")
@pytest.mark.promise(
    "back-office/funding.md", "A restore pauses withdrawals until staff resume them"
)
async def test_nothing_is_paid_after_a_whole_restore_until_an_operator_resumes(tmp_path):
    async with funded(tmp_path) as d:
        v, folder = d.v, d.v.context("funding").data_dir
        await d.report(incoming("a", "3"))
        await d.terms(asset="ETH", withdrawals_paused=True)
        await v.stop("funding")
        point, backup = v.fork_point(), shutil.copytree(folder, tmp_path / "backup")
        await v.restart("funding")
        await d.reaches(await d.withdraw("2"), "completed")
        for halted in (True, False):  # the same backup twice
            await v.stop("funding")
            shutil.rmtree(folder)
            shutil.copytree(backup, folder)
            await v.fork(point, halted=halted)
            await v.host.shared.reference.sync()
            await v.restart("funding")
            await v.rewound()
            assert await d.cash() == "3"
            assert await refusal(d.withdraw("2")) == "FAILED_PRECONDITION"
            assert "BTC, ETH, USD are paused" in alarm(d)
            assert "exctl funding set ASSET --withdrawals-open" in alarm(d)
            assert any("of ETH paused" in x for x in v.context("funding").notices.current())
            (order,) = d.wallet.orders.values()
            await d.report(order | {"type": "withdrawal", "status": "completed"})
            await d.terms()
        await d.terms(asset="ETH", withdrawals_paused=True)
        await v.restart("funding")
        assert "of USD are paused" in alarm(d)
        assert await refusal(d.withdraw("2")) == "INSUFFICIENT_BALANCE"
        await d.reaches(await d.withdraw("1"), "completed")
        await d.terms(asset="USD")
        assert (alarm(d), await paused(d), d.wallet.paid()) == ("", ["ETH"], ["1.9", "0.9"])


@pytest.mark.promise("back-office/funding.md", "Unreadable terms are paused once repaired")
@pytest.mark.parametrize("repair", ["record put", "record delete, funding set"])
async def test_terms_that_were_unreadable_at_a_fork_are_paused_once_repaired(tmp_path, repair):
    async with funded(tmp_path) as d:
        v = d.v
        await d.report(incoming("a", "3"))
        good = await v.admin.get_record("funding.asset", "BTC")
        await v.admin.put_record("funding.asset", "BTC", b"?")
        await v.fork(v.fork_point())
        await v.rewound()
        await exctl(v, "funding", "set", "usd", "--withdrawals-open")
        await v.restart("funding")
        assert "funding.asset 'BTC' is damaged" in alarms_of(v, "funding")["unreadable"]

        if repair == "record put":
            await v.admin.put_record("funding.asset", "BTC", good.value)
        else:
            await v.admin.delete_record("funding.asset", "BTC")
            assert (await d.terms()).terms.withdrawals_paused
        await v.caught_up()

        assert await refusal(d.withdraw("2")) == "FAILED_PRECONDITION"
        assert await paused(d) == ["BTC"]
        await v.restart("funding")
        assert "of BTC are paused" in alarm(d)
        await d.terms()
        await d.reaches(await d.withdraw("2"), "completed")
        assert (alarm(d), await paused(d)) == ("", [])


async def test_nothing_is_sent_between_a_repair_and_its_pause(tmp_path, monkeypatch):
    async with funded(tmp_path) as d:
        wallet = d.wallet
        await d.report(incoming("a", "3"))
        await d.reaches(await d.withdraw_into_outage("2"), "sending")
        monkeypatch.setattr(PauseAfterRestore, "enforce", AsyncMock())
        await d.admin.put_record("funding.mark", "forks/BTC", b"")
        await d.v.caught_up()
        before = wallet.calls
        await eventually(lambda: wallet.calls > before + 1)
        wallet.is_down, before = False, wallet.calls
        await eventually(lambda: wallet.calls > before + 1 or wallet.orders)
        assert not wallet.orders


async def test_an_instruction_that_never_arrived_is_not_repeated_after_a_fork(tmp_path):
    async with funded(tmp_path) as d:
        v, wallet = d.v, d.wallet
        await d.report(incoming("a", "3"))
        await d.reaches(key := await d.withdraw_into_outage("2"), "sending")
        await v.fork(v.fork_point())
        await v.rewound()
        before = wallet.calls
        await eventually(lambda: wallet.calls > before + 1)
        wallet.is_down, before = False, wallet.calls
        await eventually(lambda: wallet.calls > before + 1 or wallet.orders)
        assert not wallet.orders
        await d.terms()
        await d.reaches(key, "completed")


@pytest.mark.promise("back-office/funding.md", "A restore of another shard pauses withdrawals")
@pytest.mark.parametrize("is_seen", [True, False])
async def test_a_fork_of_another_shard_pauses_withdrawals(tmp_path, is_seen):
    async with funded(tmp_path, rig=sharded) as d:
        await d.report(incoming("a", "2"))
        await d.admin.transfer_to_shard("BTC", "2", from_shard="s1", to_shard="s2", **ANN)
        point = d.v.points()["s2"]
        await d.reaches(await d.withdraw("2"), "completed")
        if not is_seen:
            await d.v.host.stop()
            await d.v.stop_shard("s2")
            own = {"custodians": [d.wallet.settings], "hold_hours": 0, "networks": [PLAY_NETWORK]}
            config = {"funding": own}
            d.v.host = await d.v.start_services("funding", config=config)
        await d.v.take_back("s2", point)
        await d.v.rewound()
        await eventually(lambda: alarm(d))
        assert await refusal(d.withdraw("1")) == "FAILED_PRECONDITION"


async def test_a_fork_from_before_the_first_asset_pauses_nothing(tmp_path):
    async with venue(tmp_path, "funding") as v:
        await v.fork(v.fork_point())
        await v.rewound()
        await call(v.admin, "SetFundingAsset", terms={"asset": "USD", "deposit_address": "Bank"})
        await v.restart("funding")
        (terms,) = (await call(v.admin, "ListFundingAssets")).assets
        assert not terms.withdrawals_paused
        assert not v.context("funding").alarms


@pytest.mark.promise("back-office/funding.md", "A debt bars the hand-over")
async def test_an_approved_withdrawal_waits_if_reconciling_reveals_a_debt(tmp_path):
    async with funded(tmp_path, reconcile=False) as d:  # or the report would pause everything
        await d.wire("100")
        await d.review(key := await d.withdraw("100", asset="USD"), "approve")
        await d.report(incoming("lost", "1", type="withdrawal", id="W" + "0" * 24, fee="0"))
        assert await d.booked() == "-1"
        assert await refusal(d.review(key, "claim")) == "FAILED_PRECONDITION"
        await d.report(incoming("a", "1"))
        await d.review(key, "claim")


@pytest.mark.promise("back-office/funding.md", "A lost account's money waits for staff")
async def test_a_lost_accounts_deposit_does_not_go_to_a_namesake_unasked(tmp_path):
    async with funded(tmp_path) as d:
        v, point = d.v, d.v.fork_point()
        await v.admin.create_account("bob", "new")
        key = (await d.report(incoming("a", "3", account="bob/new"))).id
        await v.fork(point)
        await v.rewound()
        await v.admin.create_account("bob", "new")
        await eventually(lambda: key in v.context("funding").alarms.get("booking", ""))
        await d.report(incoming("a", "3", account="bob/new"))
        assert not (await v.admin.portfolios("bob", account="new"))[0].balances
        await d.review(key, "approve")
        assert (await v.admin.portfolios("bob", account="new"))[0].balances[0].cash == "3"


@pytest.mark.promise("back-office/funding.md", "A withdrawal collects from all shards")
@pytest.mark.promise("back-office/liabilities.md", "All shards count")
async def test_a_withdrawal_and_a_proof_cover_all_shards(tmp_path):
    async with funded(tmp_path, rig=sharded) as d:
        await d.report(incoming("a", "10"))
        await d.admin.transfer_to_shard("BTC", "9", from_shard="s1", to_shard="s2", **ANN)
        await d.reaches(await d.withdraw("3"), "completed")
        assert (await d.cash(), d.wallet.paid()) == ("7", ["2.9"])
        assert '"total":"7"' in (await d.staff("PublishLiabilities")).signed.statement
