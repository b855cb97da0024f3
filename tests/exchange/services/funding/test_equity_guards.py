"""What the venue's equity allows, and what reconciliation must not pass over."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest

from exchange.client import ClientError
from exchange.client.messages import TransferLeg
from exchange.services.funding.payment_books import PaymentBooks
from exchange.services.funding.schema import PAYMENTS
from tests import perpetual_rig as perp
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.clearing.rig import open_desk
from tests.exchange.services.funding.reconciliation.test_reconciliation import (
    alarms,
    asked,
    stated,
    waits,
)
from tests.exchange.services.funding.rig import call, funded, incoming, signed, wallet_server
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


def unapproved(d, rpc, **fields):
    """A service needs no second approver."""
    return call(d.v.context("funding").client, rpc, **fields)


def move(d, words):
    fields = dict(zip(("source", "target", "amount"), words.split(), strict=True))
    return unapproved(d, "MoveHouseFunds", asset="BTC", reason="r", **fields)


def transfer(client, source, target, asset="BTC"):
    legs = [
        TransferLeg(member=x, asset=asset, amount=n) for x, n in ((source, "-1"), (target, "1"))
    ]
    return client.transfer(legs, "gift")


async def needs_a_move(attempt):
    with pytest.raises(ClientError, match="exctl ledger move"):
        await attempt


async def test_no_transfer_hands_out_the_venues_money(tmp_path):
    async with funded(tmp_path, "clearing", "identity") as d:
        for owner in ("alice", "mm1"):
            await unapproved(d, "SetOwnAccount", owner=owner)
        await d.report(incoming("a", "10", account="alice/alice"))
        gift = ("cash", "transfer", "alice", "bob", "BTC", "1", "--reason", "gift")
        assert "exctl ledger move" in await exctl(d.v, *gift, code=1)
        broker = d.v.client(token=await d.v.user_token("desk", "broker", member="alice"))
        await needs_a_move(
            call(broker, "MoveCash", source="alice", target="ann", asset="BTC", amount="1")
        )
        await transfer(d.admin, "alice", "mm1")
        await move(d, "alice alice/ann 2")

        async def has_arrived():
            return await d.cash() == "2"

        await eventually(has_arrived)


async def test_every_shard_refuses_such_a_transfer(tmp_path):
    async with funded(tmp_path, "clearing", rig=sharded) as d:
        await unapproved(d, "SetOwnAccount", owner="alice")
        await d.report(incoming("a", "10", account="alice/alice"))
        await d.admin.transfer_to_shard("BTC", "10", from_shard="s1", to_shard="s2", member="alice")
        other = d.v.context("funding").shards[1]
        await eventually(lambda: other.directory.records.count("clearing.own_account"))
        await needs_a_move(transfer(other.client, "alice", "bob"))
        await move(d, "alice bob 2")

        async def has_left():
            (held,) = await other.client.portfolios("alice", account="alice")
            return [row.cash for row in held.balances] == ["8"]

        await eventually(has_left)


async def test_only_the_new_edition_refuses_a_transfer_from_a_fund(tmp_path):
    async with open_desk(tmp_path, edition="0.3") as desk:
        await perp.list_perpetual(desk.admin, fund="mm2")
        await desk.cash("mm2", "500")
        await transfer(desk.admin, "mm2", "bob", "USD")
        await desk.admin.set_edition("0.4")
        await needs_a_move(transfer(desk.admin, "mm2", "bob", "USD"))


@pytest.mark.promise("back-office/custody.md", "A failed deposit that completes goes to review")
async def test_only_the_new_edition_reopens_a_failed_deposit(tmp_path):
    async with funded(tmp_path) as d:
        await d.admin.set_edition("0.3")
        await d.report(incoming("a", "5", status="failed"))
        assert await refusal(d.report(incoming("a", "5"))) == "CONFLICT"
        await d.admin.set_edition("0.4")
        assert (await d.report(incoming("a", "5"))).state == "review"


@pytest.mark.promise(
    "back-office/reconciliation.md",
    "Without the solvency test, a stop stays while equity is negative",
)
@pytest.mark.parametrize("way_out", ["release", "capital"])
async def test_a_stop_outlasts_its_shortfall_while_equity_is_negative(tmp_path, way_out):
    async with funded(tmp_path, "clearing", check_solvency=False) as d:
        await d.report(incoming("a", "10"))
        d.wallet.received = 8
        await asked(d)
        await move(d, "custody:vault house:other 2")
        for _ in range(2):
            assert await asked(d) == ("matched", "8", "0")
            assert "equity in BTC is negative" in alarms(d)["shortfall"]
        assert (await d.staff("ListReconciliations")).results[0].result == "matched"
        await waits(d, key := await d.withdraw("1"))
        if way_out == "release":
            await exctl(d.v, "funding", "release", "BTC")
        else:
            await unapproved(d, "SetOwnAccount", owner="bob")
            await d.report(incoming("b", "2", account="bob/bob"))
            d.wallet.received = 10
        await asked(d)
        await d.reaches(key, "completed")
        assert "shortfall" not in alarms(d)


async def test_a_booked_loss_counts_once(tmp_path):
    async with funded(tmp_path, "clearing") as d:

        async def spares(amount):
            with pytest.raises(ClientError, match=f"can spare {amount} BTC"):
                await move(d, "bob alice 10")

        await unapproved(d, "SetOwnAccount", owner="bob")
        await d.report(incoming("a", "10", account="bob/bob"))
        await move(d, "custody:vault house:other 1")  # an earlier loss explains nothing
        d.wallet.received = 6
        assert await asked(d) == ("shortfall", "9", "-3")
        for step in ("custody:cold 1", "house:other 2", "house:other 1"):
            await move(d, f"custody:vault {step}")
            await spares(6)
        d.wallet.received = 2  # 1 is in cold storage, and another 3 are gone
        await d.staff("ReconcileCustody")
        await spares(3)
        assert "vault lacks 3 BTC" in alarms(d)["shortfall"]


async def test_play_money_is_not_spared_once_its_asset_is_real(tmp_path):
    async with funded(tmp_path, "clearing", sandbox=True) as d:
        await unapproved(d, "SetOwnAccount", owner="bob")
        await d.terms(custodian="sandbox")
        await d.staff("CreateDeposit", member="bob", asset="BTC", amount="5")
        await d.terms()
        with pytest.raises(ClientError, match="can spare 0 BTC"):
            await move(d, "bob alice 1")


@pytest.mark.promise("back-office/reconciliation.md", "Play money in a real asset is a shortfall")
async def test_a_customers_play_money_is_a_shortfall_once_its_asset_is_real(tmp_path):
    async with funded(tmp_path, "clearing", sandbox=True) as d:
        await d.terms(custodian="sandbox")
        await call(d.ann, "CreateDeposit", asset="BTC", amount="5")
        await d.terms()
        await stated(d, "0")
        assert "5 BTC" in alarms(d)["shortfall"]
        await d.admin.adjust_cash("alice", "ann", "BTC", "-5", reason="play money")
        await stated(d, "0")
        assert not alarms(d)


async def test_a_payout_that_is_not_in_the_ledger_yet_is_not_spared_again(tmp_path, monkeypatch):
    async with funded(tmp_path, "clearing", poll_s=3600) as d:
        await unapproved(d, "SetOwnAccount", owner="bob")
        await d.report(incoming("a", "10", account="bob/bob"))
        await move(d, "custody:vault house:other 4")
        await d.terms(custodian="manual", deposit_address="Safe")
        clerk = d.v.client(token=await d.v.user_token("clerk", "admin"))
        first, second = [await d.withdraw("5", clerk, member="bob") for _ in range(2)]
        for decision in ("approve", "claim"):
            await d.review(first, decision)
        monkeypatch.setattr(PaymentBooks, "post_all", AsyncMock())  # as just after a crash
        paid = PAYMENTS.update().filter_by(id=first).values(state="completed", is_unposted=True)
        await d.v.context("funding").stores[0].execute(paid)
        with pytest.raises(ClientError, match="cannot spare"):
            await d.review(second, "approve")


@pytest.mark.promise("back-office/reconciliation.md", "A silent custodian needs a statement")
async def test_a_custodian_that_never_answered_needs_a_statement(tmp_path):
    async with funded(tmp_path, "clearing", reconcile_s=0.05) as d:
        await d.report(incoming("a", "10"))
        await eventually(lambda: "vault has never" in alarms(d).get("reconciliation", ""))
        await stated(d, "10")
        await eventually(lambda: not alarms(d))


@pytest.mark.promise("back-office/reconciliation.md", "A lasting `unclear` raises an alarm")
async def test_a_difference_that_stays_unclear_raises_an_alarm(tmp_path):
    async with funded(tmp_path, "clearing", reconcile_s=0.05) as d:
        await d.report(incoming("a", "10", status="pending"))
        d.wallet.received = 3
        await eventually(lambda: "3 BTC at vault" in alarms(d).get("reconciliation", ""))
        d.wallet.received = 10
        await eventually(lambda: not alarms(d))


async def test_a_custodian_may_be_named_unassigned(tmp_path):
    async with wallet_server(tmp_path) as wallet:
        config = {"funding": {"custodians": [wallet.settings | {"name": "unassigned"}]}}
        async with venue(tmp_path, "funding", "clearing", config=config) as v:

            async def results(**request):
                found = (await call(v.admin, "ReconcileCustody", **request)).results
                return [(row.custodian, row.result, row.books) for row in found]

            await call(
                v.admin, "SetFundingAsset", terms={"asset": "BTC", "custodian": "unassigned"}
            )
            report = signed(incoming("a", "10", account="bob/bob", confirmations=6))
            await call(v.admin, "ApplyCustodyReport", custodian="unassigned", **report)
            wallet.received, wallet.costs, name = 10, "1", "unassigned.custodian"
            assert await results() == [(name, "matched", "9")]
            await exctl(
                v, "ledger", "move", f"custody:{name}", "house:other", "BTC", "2", "--reason", "r"
            )
            assert await results(statement=[{"asset": "BTC", "balance": "7"}]) == [
                (name, "matched", "7")
            ]
