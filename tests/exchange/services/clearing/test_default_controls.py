"""What funding and identity do about a defaulter, alice, and her customer ann."""

from __future__ import annotations

from functools import partial

import pytest

from exchange.client import ClientError, kill_target
from exchange.rpc.access.identities import Identities
from exchange.services.identity.accounts.opening import open_account
from exchange.services.identity.notices.outbox import Outbox, save_contact
from tests.exchange.services.clearing.defaults.test_defaults import (
    _repeat_commands,  # noqa: F401
    assert_rebuilds,
    debts,
    waits,
)
from tests.exchange.services.clearing.rig import Desk, lines
from tests.exchange.services.clearing.risk.test_risk import post
from tests.exchange.services.funding.rig import ANN, call, funded, incoming
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow
ALICE = {"member": "alice", "successor": "mm1"}
FIRM = {"member": "alice", "account": "alice", "asset": "USD"}
PORTED = {"member": "mm1", "account": "ann"}


@pytest.fixture(params=[venue, sharded])
async def bank(request, tmp_path):
    options = {"edition": "0.4"} if "without_fences" in request.fixturenames else {}
    async with funded(
        tmp_path, "clearing", "identity", rig=partial(request.param, **options)
    ) as bank:
        yield bank


@pytest.fixture
async def desk(bank, tmp_path):
    desk = Desk(tmp_path, bank.admin, bank.v.client)
    desk.venue = bank.v
    yield desk
    await assert_rebuilds(desk)


async def overdrawn_with_withdrawals(bank, desk):
    """Alice owes 150 after withdrawals of 60, 40 and 7. Only the last has been handed over."""
    await desk.cash("alice", "107")
    await bank.staff("AddWithdrawalAddress", address="home", **FIRM)
    clerk = bank.v.client(token=await bank.v.user_token("clerk", "admin"))
    asked, approved, sent = [await bank.withdraw(n, clerk, **FIRM) for n in ("60", "40", "7")]
    for key, decision in ((approved, "approve"), (sent, "approve"), (sent, "claim")):
        await bank.review(key, decision)
    legs = [{"member": "alice", "amount": "-150"}, {"member": "bob", "amount": "150"}]
    await desk.admin.transfer([x | {"asset": "USD"} for x in legs], "x", allow_overdraft=True)
    await post(desk, "", "500", "capital")
    assert asked in (await desk.call("PreviewDefault", **ALICE)).summary
    return clerk, asked, approved, sent


@pytest.mark.promise("back-office/funding.md", "An unpaid default bars withdrawals")
async def test_a_default_is_refused_until_its_withdrawals_are_taken_back(bank, desk):
    clerk, asked, approved, sent = await overdrawn_with_withdrawals(bank, desk)
    for key in (asked, approved):
        await desk.refused(f"not stopped, as .*funding reject.*{key}", "DeclareDefault", **ALICE)
        await bank.review(key, "reject", note="default")
    await desk.do("DeclareDefault", **ALICE)
    assert (await waits(desk), await debts(desk)) == ("", ["house capital  50 USD"])
    await bank.settle(sent, "failed")
    assert await debts(desk) == ["house capital  43 USD"]

    await desk.admin.release_kill_switch(kill_target("member", member="alice"), "too early")
    await desk.venue.stop("clearing")  # so that nothing collects the deposit
    await desk.cash("alice", "53")
    with pytest.raises(ClientError, match="until its default is paid"):
        await bank.withdraw("53", clerk, **FIRM)
    await desk.venue.restart("clearing")
    assert await debts(desk) == []


@pytest.mark.usefixtures("without_fences")
async def test_before_rules_12_others_pay_after_the_withdrawals_are_taken_back(bank, desk):
    clerk, asked, approved, sent = await overdrawn_with_withdrawals(bank, desk)
    await desk.do("DeclareDefault", **ALICE)
    await desk.admin.release_kill_switch(kill_target("member", member="alice"), "too early")
    with pytest.raises(ClientError, match="until its default is paid"):
        await bank.review(approved, "claim")
    for key in (asked, approved):
        assert (key in await waits(desk), await debts(desk)) == (True, [])
        await desk.venue.restart("clearing")
        await bank.review(key, "reject", note="default")
    assert (await waits(desk), await debts(desk)) == ("", ["house capital  50 USD"])
    await bank.settle(sent, "failed")
    assert await debts(desk) == ["house capital  43 USD"]

    await desk.venue.stop("clearing")  # so that nothing collects the deposit
    await desk.cash("alice", "53")
    with pytest.raises(ClientError, match="until its default is paid"):
        await bank.withdraw("53", clerk, **FIRM)
    await desk.venue.restart("clearing")
    assert await debts(desk) == []
    await bank.review(key := await bank.withdraw("10", clerk, **FIRM), "approve")
    await bank.review(key, "claim")


async def test_stops_and_reversals_follow_the_customer(bank, desk):
    async def release():
        with pytest.raises(ClientError, match="a deposit of mm1/ann was reversed"):
            await bank.withdraw("1")
        (stop,) = (await bank.staff("ListPayoutStops", target="alice/ann")).stops
        await bank.staff("ReleasePayouts", target="mm1/ann", version=stop.version)

    await bank.report(incoming("a", "1"))
    await bank.report(incoming("b", "5"))
    unpaid = await bank.withdraw("4")
    await bank.report(incoming("a", "1", status="failed"))
    await desk.do("DeclareDefault", **ALICE)
    assert unpaid in await waits(desk)
    await bank.review(unpaid, "reject", note="ported")
    assert await waits(desk) == ""
    await bank.staff("AddWithdrawalAddress", asset="BTC", address="home", **PORTED)
    await release()
    await bank.reaches(await bank.withdraw("2"), "completed")
    await bank.report(incoming("b", "5", status="failed"))
    await release()
    await desk.idle()
    assert await desk.balances(**PORTED) == {"BTC": "-2"}
    assert await desk.balances("alice") == {}


async def test_kyc_and_party_data_govern_the_customers_newest_account(bank, desk):
    async def has_status(status):
        return (await call(bank.ann, "GetKycStatus")).status == status

    async def parties(*names):
        return lines((await bank.staff("ListParties", parties=names)).parties, "party name")

    newest = {"member": "mm2", "account": "ann"}
    await open_account(bank.v.context("identity"), "alice", "signed-up", "signed-up")
    assert set((await desk.call("PreviewDefault", **ALICE)).customers) == {"ann", "signed-up"}
    await call(bank.ann, "SubmitProfile", profile={"full_name": "Ann Example"})
    await bank.staff("DecideReview", status="approved", note="seen", **ANN)
    await bank.staff("SetParties", parties=[{"party": "alice/ann", "name": "Ann Example"}])
    await desk.do("DeclareDefault", **ALICE)
    await desk.do("DeclareDefault", member="mm1", successor="mm2")
    assert await parties("mm2/ann") == ["mm2/ann Ann Example"]
    await bank.staff("SetParties", parties=[{"party": "mm2/ann", "name": "A"}])
    assert await parties() == ["alice/ann A", "mm1/ann A", "mm2/ann A"]
    (review,) = (await bank.staff("ListReviews", status="approved")).reviews
    assert (review.member, review.profile.full_name) == ("mm2", "Ann Example")
    broker = bank.v.client(token=await bank.v.user_token("former", "broker", member="alice"))
    changed = call(broker, "SubmitProfile", profile={"full_name": "Other"}, **ANN)
    assert await refusal(changed) == "NOT_YOURS"

    await bank.staff("ImportSanctions", list="test", total=1, names=[{"name": "Ann Example"}])
    await eventually(lambda: has_status("pending"))
    assert "DISABLED" in str(await bank.ann.submit_order("ABC", "buy", 1, "99"))
    assert lines((await bank.staff("ListAmlAlerts")).alerts, "member account") == ["mm2 ann"]
    approval = bank.staff("DecideReview", status="approved", note="x", **newest)
    assert await refusal(approval) == "FAILED_PRECONDITION"
    await bank.staff("DecideReview", status="rejected", note="by its old name", **ANN)
    assert await has_status("rejected")
    await bank.admin.set_edition("0.3")  # which erases an account that is not closed
    await bank.staff("EraseProfile", **newest)
    (review,) = (await bank.staff("ListReviews", status="rejected")).reviews
    assert (review.profile.full_name, await parties()) == ("", [])


async def test_notices_reach_a_customer_right_after_its_move(bank, desk, monkeypatch):
    ctx, reached = bank.v.context("identity"), []
    await ctx.sync()
    await ctx.stores[0].write(
        lambda db: save_contact(db, "ann", Identities(ctx.records).user("ann"))
    )
    await desk.do("DeclareDefault", **ALICE)
    monkeypatch.setattr(
        Outbox, "_routes", lambda _, to, topic, **_more: reached.append((to.user, topic)) or []
    )
    await bank.staff("DecideReview", status="suspended", note="x", **PORTED)
    assert ("ann", "account") in reached
