"""A reversed deposit is debited, and nothing leaves its account until staff release it."""

from __future__ import annotations

import pytest

from exchange.client import ClientError
from exchange.services.identity.schema import TRANSFERS
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import ANN, call, funded, incoming
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually


async def is_stopped(attempt):
    with pytest.raises(ClientError, match="a deposit of alice/ann was reversed"):
        await attempt


@pytest.mark.promise(
    "back-office/funding.md", "A reversal overdraws, cancels and stops withdrawals"
)
async def test_a_reversal_overdraws_and_stops_every_withdrawal(tmp_path):
    async with funded(tmp_path, poll_s=3600) as d:
        await d.terms(deposit_fee="0.5")
        await d.report(incoming("a", "9"))
        await d.wire("100")
        await d.reaches(await d.withdraw("2"), "completed")
        d.wallet.first_status = "pending"
        sending, in_review = await d.withdraw("1"), await d.withdraw("4")
        await eventually(lambda: sending in d.wallet.orders)
        await d.review(approved := await d.withdraw("10", asset="USD"), "approve")
        for _ in range(2):
            assert (await d.report(incoming("a", "9", status="failed"))).state == "reversed"
        await d.reaches(sending, "failed")
        assert (await d.booked(), d.wallet.paid()) == ("-6", ["1.9"])
        assert sending in d.v.context("funding").notices.current()[0]

        await d.report(incoming("b", "10"))  # the stop does not depend on a debt
        await is_stopped(d.withdraw("1", asset="USD"))
        await is_stopped(d.review(in_review, "approve"))
        await is_stopped(d.review(approved, "claim"))
        (stop,) = (await d.staff("ListPayoutStops")).stops
        seen = {"target": "alice/ann", "version": stop.version}
        assert await refusal(call(d.ann, "ReleasePayouts", **seen)) == "OPERATOR_REQUIRED"
        await d.staff("ReleasePayouts", **seen)
        await d.review(approved, "claim")
        await d.report(incoming("b", "10", status="failed"))
        assert await refusal(d.staff("ReleasePayouts", **seen)) == "CONFLICT"


@pytest.mark.promise("back-office/funding.md", "A reversed deposit that returns needs a review")
async def test_a_deposit_that_is_reported_again_needs_a_review(tmp_path):
    async with funded(tmp_path) as d:
        for status, state, cash in (
            ("completed", "completed", "5"),
            ("failed", "reversed", "0"),
            ("pending", "reversed", "0"),
            ("completed", "review", "0"),
            ("completed", "review", "0"),
            ("failed", "reversed", "0"),
            ("completed", "review", "0"),
        ):
            one = await d.report(incoming("a", "5", status=status))
            assert (one.state, await d.cash()) == (state, cash)
        assert (await d.review(one.id, "reject", note="late")).payment.state == "reversed"
        await d.report(incoming("a", "5"))
        await d.review(one.id, "approve")
        await d.report(incoming("a", "5"))
        assert await d.cash() == "5"


@pytest.mark.promise(
    "back-office/funding.md",
    "No transfer gets around the stop; a reversal needs the second approver",
)
@pytest.mark.slow
async def test_staff_reverse_a_wire_and_no_transfer_gets_around_the_stop(tmp_path):
    async with funded(tmp_path, "identity", config={"identity": {"sub_accounts_max": 1}}) as d:
        v = d.v
        broker = v.client(token=await v.user_token("desk", "broker", member="alice"))
        await call(d.ann, "OpenAccount", name="bot")

        def move(by, source, target):
            return call(by, "MoveCash", source=source, target=target, asset="USD", amount="60")

        await d.wire("100")
        await move(d.ann, "ann", "ann.bot")
        (one,) = (await d.staff("ListDeposits")).payments
        assert await refusal(d.settle(one.id, "reversed", amount="5")) == "INVALID_FIELD"
        await exctl(v, "funding", "settle", one.id, "reversed", "--note", "recalled")
        assert await refusal(d.settle(one.id, "reversed")) == "CONFLICT"
        assert await d.cash("USD") == "-60"
        await is_stopped(move(broker, "ann.bot", "alice"))
        await move(d.ann, "ann.bot", "ann")
        await v.caught_up()
        watched = await v.context("identity").stores[0].rows(TRANSFERS.select())
        assert not {row.amount for row in watched} & {"100", "-100"}

        await d.settle(one.id, "completed", reference="wire")
        assert one.id in await exctl(v, "funding", "stops")
        assert "'alice' is not stopped" in await exctl(v, "funding", "release", "alice", code=2)
        assert "alice/ann are no longer" in await exctl(v, "funding", "release", "alice/ann.bot")
        await d.withdraw("100", asset="USD")
        await d.admin.require_approval(["cash"])
        assert await refusal(d.settle(one.id, "reversed")) == "APPROVAL_REQUIRED"
        assert "may overdraw" in (await d.admin.list_approvals()).approvals[0].summary


@pytest.mark.slow
async def test_the_stop_covers_other_shards_and_survives_a_fork(tmp_path):
    async with funded(tmp_path, rig=sharded) as d:
        await d.report(incoming("a", "2"))
        await d.admin.transfer_to_shard("BTC", "2", from_shard="s1", to_shard="s2", **ANN)
        point = d.v.points()["s1"]
        await d.report(incoming("a", "2", status="failed"))
        await is_stopped(d.withdraw("1"))
        await d.v.take_back("s1", point)
        await d.v.rewound()
        assert await d.booked() == "0"
        await is_stopped(d.withdraw("1"))


@pytest.mark.slow
async def test_the_stop_returns_if_a_fork_loses_the_credit_too(tmp_path):
    async with funded(tmp_path) as d:
        point = d.v.fork_point()
        for status in ("completed", "failed"):
            await d.report(incoming("a", "2", status=status))
        await d.v.fork(point)
        await d.v.rewound()
        await eventually(lambda: d.v.context("funding").records.count("funding.account_stop"))
        await is_stopped(d.withdraw("1"))
