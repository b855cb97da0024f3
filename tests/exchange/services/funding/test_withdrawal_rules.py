"""An asset's terms, the accounts that cannot withdraw, and what the log keeps of a payment."""

from __future__ import annotations

import math
from unittest import mock

import pytest

from exchange.api.v1.risk_service_pb2 import AccountLimits
from exchange.client import ClientError, RefusedError, UnavailableError
from exchange.client.transport import retry
from exchange.services.funding import customer_requests
from exchange.services.identity.schema import LOGINS
from tests.customer_rig import enrolled
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import ANN, call, funded, incoming
from tests.exchange.services.funding.test_removal_and_erasure import copy_store
from tests.exchange.services.funding.test_store_rewinds import postings
from tests.exchange.services.identity import public_rig
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually

MANUAL = {"asset": "USD", "custodian": "manual", "deposit_address": "Bank"}


@pytest.fixture
async def d(tmp_path):
    async with funded(tmp_path, sandbox=True) as desk:
        await desk.report(incoming("a", "10"))
        await desk.wire("100")
        yield desk


async def approved(d):
    await d.review(key := await d.withdraw("10", asset="USD"), "approve")
    return key


async def is_barred(d, key, why):
    """Neither a new request nor the hand-over of an approved one passes."""
    with pytest.raises(ClientError, match=why):
        await d.withdraw("10", d.admin, asset="USD", **ANN)
    with pytest.raises(ClientError, match=why):
        await d.review(key, "claim")


@pytest.mark.promise("back-office/funding.md", "The sandbox pays, fails or sticks by address")
async def test_the_sandbox_follows_the_address(d):
    await d.terms(asset="ETH", custodian="sandbox")
    await call(d.ann, "CreateDeposit", asset="ETH", amount="5")
    for address, state in (("stuck1", "sending"), ("fail1", "failed"), ("home", "completed")):
        await d.staff("AddWithdrawalAddress", asset="ETH", address=address, **ANN)
        await d.reaches(await d.withdraw("1", asset="ETH", address=address), state)
    (unpaid,) = (await d.staff("ListWithdrawals", states=["open"])).payments
    assert (unpaid.address, await d.booked("ETH")) == ("stuck1", "3")


@pytest.mark.promise("back-office/funding.md", "Requests keep their custodian, network and fee")
async def test_a_request_keeps_its_terms_and_a_new_network_needs_new_addresses(d):
    key = await d.withdraw("5")
    await d.terms(custodian="sandbox", network="OTHER", withdrawal_fee="0.5")
    with pytest.raises(ClientError, match="not on the allow-list for OTHER"):
        await d.withdraw("1")
    await d.review(key, "approve")
    await d.reaches(key, "completed")
    assert (d.wallet.orders[key]["network"], d.wallet.paid()) == ("BTC", ["4.9"])


@pytest.mark.promise("back-office/funding.md", "The auto limit counts the day's total")
async def test_the_auto_limit_counts_the_days_total(d):
    for amount, state in (("2", "completed"), ("1", "completed"), ("0.2", "review")):
        await d.reaches(await d.withdraw(amount), state)


@pytest.mark.promise("back-office/funding.md", "`--allow-list-only` binds everybody")
async def test_allow_list_only_binds_staff_too(d):
    await d.withdraw("1", d.admin, address="new", **ANN)
    await d.terms(allow_list_only=True)
    with pytest.raises(ClientError, match="not on the allow-list"):
        await d.withdraw("1", d.admin, address="new", **ANN)


@pytest.mark.promise("back-office/funding.md", "A pause stops requests, credits and hand-overs")
async def test_a_pause_stops_requests_credits_and_hand_overs(d):
    key = await approved(d)
    await d.terms(deposits_paused=True)
    assert ((await d.report(incoming("b", "1"))).state, await d.cash()) == ("review", "10")
    await d.terms(**MANUAL, deposits_paused=True, withdrawals_paused=True)
    await is_barred(d, key, "withdrawals of USD are paused")
    with pytest.raises(ClientError, match="deposits of USD are paused"):
        await d.wire("1", "another")


@pytest.mark.promise("back-office/funding.md", "Reserved and held money cannot leave")
async def test_reserved_and_held_money_stays(d):
    await d.ann.submit_order("ABC", "buy", 1, "99")
    await d.admin.set_withdrawal_hold("alice", "BTC", "9", account="ann")
    for asset in ("USD", "BTC"):
        assert await refusal(d.withdraw("2", asset=asset)) == "INSUFFICIENT_BALANCE"


@pytest.mark.promise(
    "back-office/funding.md", "A disabled account or a member's kill switch bars withdrawals"
)
async def test_a_disabled_account_and_a_members_kill_switch_bar_withdrawals(d):
    key, in_review = await approved(d), await d.withdraw("5")
    await d.admin.update_account("alice", "ann", "disabled")
    await is_barred(d, key, "disabled")
    assert await refusal(d.review(in_review, "approve")) == "FAILED_PRECONDITION"
    await d.admin.update_account("alice", "ann", "active")
    target = {"scope": "KILL_SCOPE_MEMBER", "member": "alice"}
    await d.staff("EngageKillSwitch", target=target, reason="review")
    await is_barred(d, key, "kill switch")


@pytest.mark.promise("back-office/funding.md", "A margin call bars withdrawals")
async def test_a_margin_call_bars_withdrawals(d):
    key, limits = await approved(d), AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
    await d.admin.set_account_limits("alice", "ann", limits)
    await d.v.client("bob").submit_order("ABC", "sell", 1, "100")
    await d.ann.submit_order("ABC", "buy", 1, "100")
    legs = [{"asset": "USD", "amount": "-80", **ANN}, {"asset": "USD", "amount": "80"}]
    await d.staff("Transfer", legs=legs, reason="a loss", allow_overdraft=True)

    async def is_called():
        (held,) = await d.admin.portfolios(**ANN)
        return any(row.HasField("call_deadline") for row in held.balances)

    await eventually(is_called)
    await is_barred(d, key, "owes USD")


@pytest.mark.promise(
    "back-office/funding.md",
    "Traders and sub-accounts cannot withdraw; no authenticator means review",
)
@pytest.mark.slow
async def test_traders_sub_accounts_and_users_without_an_authenticator(tmp_path):
    async with funded(tmp_path, "identity", config={"identity": {"sub_accounts_max": 1}}) as d:
        v = d.v
        await d.report(incoming("a", "10"))
        await d.admin.create_user("desk", "trader", member="alice")
        trader = v.client(token=(await enrolled(v, "desk")).token)
        assert await refusal(d.withdraw("1", trader, **ANN)) == "PERMISSION_DENIED"
        await call(d.ann, "OpenAccount", name="bot")
        with pytest.raises(ClientError, match="use the main account"):
            await d.withdraw("1", d.admin, member="alice", account="ann.bot")
        session = v.client(token=(await enrolled(v, "ann")).token)
        assert await refusal(d.withdraw("1", session)) == "INVALID_FIELD"
        await v.context("identity").stores[0].execute(LOGINS.delete())  # as with single sign-on
        await d.reaches(await d.withdraw("1", session), "review")


@pytest.mark.promise("back-office/funding.md", "Requests and addresses are bounded")
async def test_an_accounts_requests_and_addresses_are_bounded(d, monkeypatch):
    for name, most in (("OPEN_MAX", 1), ("DAILY_MAX", 2), ("ADDRESSES_MAX", 3)):
        monkeypatch.setattr(customer_requests, name, most)
    for _ in range(2):
        key = await d.withdraw("4")
        assert await refusal(d.withdraw("4")) == "FAILED_PRECONDITION"
        await call(d.ann, "CancelWithdrawal", id=key)
    assert await refusal(d.withdraw("4")) == "FAILED_PRECONDITION"
    for address, why in (("fourth", "holds 3 addresses"), ("x" * 201, "200")):
        with pytest.raises(ClientError, match=why):
            await d.staff("AddWithdrawalAddress", asset="BTC", address=address, **ANN)


@pytest.mark.promise(
    "back-office/funding.md", "A stopped account can trade, and its deposit can be corrected"
)
async def test_a_stopped_account_can_trade_and_its_deposit_can_be_corrected(d):
    (wire,) = (await d.staff("ListDeposits", asset="USD")).payments
    await d.settle(wire.id, "reversed")
    await d.settle(wire.id, "completed", reference="wire", amount="150")
    await d.admin.adjust_cash("alice", "ann", "USD", "-5", reason="bank charge")
    await d.v.client("bob").submit_order("ABC", "sell", 1, "100")
    await d.ann.submit_order("ABC", "buy", 1, "100")
    assert await d.cash("USD") == "45"
    with pytest.raises(ClientError, match="was reversed"):
        await d.withdraw("1")


@pytest.mark.promise("back-office/funding.md", "Customers hear of requests, outcomes and reversals")
@pytest.mark.slow
async def test_the_customer_hears_of_requests_outcomes_and_reversals(tmp_path):
    async with public_rig.public_venue(tmp_path) as v:
        deposit = await public_rig.deposit(v, "9000")
        key = (await public_rig.withdraw(v, "6000"))["payment"]["id"]
        await v.mail.take(public_rig.EMAIL, "Withdrawal of 6000 USD requested")
        await call(v.first, "ReviewPayment", id=key, decision="reject", note="no")
        await v.mail.take(public_rig.EMAIL, "Withdrawal of 6000 USD rejected")
        await call(v.first, "SettlePayment", id=deposit["id"], outcome="reversed", note="recalled")
        await v.mail.take(public_rig.EMAIL, "Deposit of 9000 USD reversed")


@pytest.mark.promise("back-office/funding.md", "A withdrawal needs every shard up")
@pytest.mark.promise("back-office/reconciliation.md", "A run needs every shard up")
@pytest.mark.slow
async def test_withdrawals_and_reconciliation_need_every_shard(tmp_path):
    async with funded(tmp_path, "clearing", rig=sharded) as d:
        await d.wire("100")
        key, token = await approved(d), await d.v.user_token("clerk", "admin")
        await d.v.stop_shard("s2")
        views = [d.v.context(name).shards[1] for name in ("funding", "clearing")]
        await eventually(lambda: all(one.is_down for one in views))
        clerk = d.v.client(token=token)
        # Without retries: on a busy machine, the deadline could cut off the last one.
        with mock.patch.multiple(retry, ANSWER_SHARE=1, ANSWER_S_MAX=math.inf):
            withdrawal = d.withdraw("10", clerk, asset="USD", **ANN)
            assert await refusal(withdrawal) == "SHARD_UNAVAILABLE"
            with pytest.raises(UnavailableError, match="shard s2 is unavailable"):
                await call(clerk, "ReviewPayment", id=key, decision="claim")
        (only,) = (await d.staff("ListWithdrawals")).payments
        assert only.state == "approved"
        assert "gave no ledger" in await exctl(d.v, "funding", "reconcile", code=1)
        await d.v.start_shard("s2")
        await eventually(lambda: not any(one.is_down for one in views))
        await call(clerk, "ReviewPayment", id=key, decision="claim")


@pytest.mark.promise("back-office/funding.md", "A lost address refunds only an unsent withdrawal")
@pytest.mark.slow
async def test_a_withdrawal_whose_address_is_lost_is_refunded_only_if_unsent(d, tmp_path):
    await copy_store(d, store := d.v.context("funding").data_dir, tmp_path / "old")
    unsent, sent = await approved(d), await approved(d)
    await d.review(sent, "claim")
    await copy_store(d, tmp_path / "old", store)
    await d.reaches(unsent, "failed")
    await d.reaches(sent, "unknown")
    await eventually(lambda: "unknown" in d.v.context("funding").alarms)
    assert await d.booked("USD") == "90"


@pytest.mark.promise("back-office/funding.md", "Staff can settle a doubtful withdrawal as unsent")
@pytest.mark.slow
async def test_staff_return_a_doubtful_withdrawal_to_review(d):
    key = await approved(d)
    await d.v.fork(d.v.fork_point())
    await d.v.rewound()
    await d.reaches(key, "unknown")
    assert (await d.settle(key, "unsent")).payment.state == "review"
    assert await d.booked("USD") == "90"


@pytest.mark.promise(
    "back-office/funding.md",
    "Postings and held requests in the log hold no address, note or reference",
)
async def test_no_details_enter_the_log_even_with_a_request_for_approval(d):
    private = {"asset": "USD", "address": "Private 1", "memo": "Private 2"}
    await d.staff("AddWithdrawalAddress", label="Private 3", **private, **ANN)
    await d.review(key := await d.withdraw("10", **private), "approve", note="Private 4")
    await d.review(key, "claim")
    await d.wire("5", "Private 5")
    assert key in (logged := str(await postings(d)))
    assert "Private" not in logged
    await d.admin.require_approval(["cash"])
    second = d.v.client(token=await d.v.user_token("second", "risk"))

    async def propose(key, outcome, **texts):
        for _ in range(2):
            settling = d.staff("SettlePayment", id=key, outcome=outcome, request_id=key, **texts)
            assert await refusal(settling) == "APPROVAL_REQUIRED"
        (held,) = (await d.admin.list_approvals()).approvals
        return held.id

    async def approve(held):
        async def decided():
            try:
                return (await second.decide_approval(held, approve=True)).state == "done" and "done"
            except RefusedError as error:
                return error.message

        return await eventually(decided)

    held = await propose(key, "completed", reference="Private 6", note="Private 7")
    assert (
        "'Private 6', note 'Private 7'" in (await call(second, "ListWithdrawals")).payments[0].note
    )
    assert not (await call(d.ann, "ListWithdrawals")).payments[0].note
    await d.v.restart("funding")
    assert await approve(held) == "done"
    paid = await d.reaches(key, "completed")
    assert (paid.reference, paid.note) == ("Private 6", "")

    wire = (await d.staff("ListDeposits")).payments[0].id
    twin = (await call(d.ann, "CreateDeposit", asset="USD", amount="5")).payment.id
    assert "was credited" in await approve(await propose(twin, "completed", reference="Private 5"))
    await call(d.ann, "CancelDeposit", id=twin)
    held = await propose(wire, "reversed", note="Private 8")
    await d.staff("ErasePaymentDetails", **ANN)
    assert "erased" in await approve(held)
    assert "Private" not in str(await d.admin.list_approvals(decided=True))
