"""What a start of the service, or of the whole venue, holds, and what ends each hold."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from exchange.errors import NotServing
from exchange.model.store import namespaces as ns
from exchange.services.funding import restart_detection
from exchange.services.runtime.lookups import timestamp
from tests.exchange.services.funding.fakes import error
from tests.exchange.services.funding.simulation import refuses

WATCH = "StartHolds.keep_watching"


@pytest.fixture(autouse=True)
async def running_venue(sim):
    sim.configure(confirm_start=True, reconcile=True)
    await sim.turn(WATCH)


async def reconcile(sim, balance):
    sim.services.custody["BTC", "vault"], sim.wallet.balances["BTC"] = 100, balance
    return (await sim.call("ReconcileCustody", asset="BTC")).results[0]


async def run_loops(sim):
    await sim.turn("keep_reconciling")
    sim.clock.advance(30)
    for name in (WATCH, "keep_reconciling", "keep_sending", WATCH):
        await sim.turn(name)


async def test_only_a_start_of_the_whole_venue_holds_and_only_real_money(sim):
    sim.terms("USD", {"network": "SEPA", "custodian": "vault"})
    sim.terms("PLAY", custodian="sandbox")
    await sim.withdrawal("review", custodian="gone")
    await sim.withdrawal("sending", custodian="old")
    for whole_venue, holds in (
        (False, []),
        (True, ["BTC/vault", "USD/gone", "USD/manual", "USD/vault"]),
    ):
        await sim.restart(whole_venue=whole_venue)
        assert sim.payouts.start_holds.holds_asset("USD") == whole_venue
        await sim.turn(WATCH)
        assert sim.keys(ns.START_HOLDS) == holds
    assert sim.alarms["start"].endswith("release BTC:start`, and likewise for the others")
    assert len(await sim.release("USD:start")) == 3
    assert sim.alarms["start"].endswith("then run `exctl funding release BTC:start`")
    assert sim.keys(ns.START_HOLDS) == ["BTC/vault"]


async def test_a_hold_applies_although_it_cannot_be_logged(sim):
    older = await sim.withdrawal("approved")
    await sim.restart(whole_venue=True)
    sim.home.failures[ns.START_HOLDS] = error("DISK_FULL", "no space")
    await sim.turn(WATCH)
    assert sim.alarms == {"start": "the venue's start is not recorded yet: no space"}
    with refuses("wait for a check after the venue's restart"):
        await sim.review(older, "claim")


async def test_only_a_withdrawal_from_before_the_start_may_have_been_paid(sim):
    paid, unpaid = [await sim.withdrawal("approved") for _ in range(2)]
    await sim.restart(whole_venue=True)
    await sim.turn(WATCH)
    await sim.call("CancelWithdrawal", id=await sim.withdrawal("approved"))
    for refund in (
        sim.call("CancelWithdrawal", id=unpaid),
        sim.review(unpaid, "reject", note="no"),
    ):
        with refuses("is not refunded until the venue has confirmed"):
            await refund
    await sim.settle(paid, "completed")
    for target in ("USD:start", "BTC:start"):
        await sim.release(target)
    sim.put(ns.START_HOLDS, "USD/manual", b"")
    await sim.call("CancelWithdrawal", id=unpaid)
    assert sim.cash() == "990"


async def test_a_hold_ends_once_the_balance_matches_and_each_withdrawal_is_answered(sim):
    await reconcile(sim, 100)
    key = await sim.withdrawal("review", asset="BTC")
    await sim.restart(whole_venue=True)
    await sim.turn(WATCH)
    await reconcile(sim, 100)
    await sim.turn(WATCH)
    assert sim.keys(ns.START_HOLDS) == ["BTC/vault", "USD/manual"]
    await sim.turn("keep_sending")
    await sim.turn(WATCH)
    assert (sim.wallet.verbs, sim.keys(ns.START_HOLDS)) == (["status"], ["USD/manual"])
    await sim.call("CancelWithdrawal", id=key)


@pytest.mark.parametrize(
    ("before", "after", "check_solvency", "is_held"),
    [
        (100, 100, True, False),
        (101, 101, True, False),
        (101, 100, True, False),
        (99, 99, True, False),
        (100, 101, False, True),
        (100, 99, True, True),
        (100, 99, False, False),
        (100, None, True, True),
    ],
)
async def test_a_new_difference_after_a_start_holds_payouts(
    sim, before, after, check_solvency, is_held
):
    sim.configure(check_solvency=check_solvency)
    await reconcile(sim, before)
    await sim.restart()
    sim.wallet.balances["BTC"] = after
    key = await sim.withdrawal("approved", asset="BTC")
    await run_loops(sim)
    holds = sim.payouts.start_holds.holds_asset
    assert (holds("BTC"), holds("USD")) == (is_held, False)
    assert bool(sim.keys(ns.SHORTFALLS)) == (after == 99)
    if is_held:
        assert await sim.state(key) == "approved"
        assert sim.alarms["reconciliation"].endswith("accept that with `exctl funding reconcile`")
        await reconcile(sim, after)
        await sim.turn("keep_sending")
        assert await sim.state(key) == "completed"


async def test_during_a_hold_only_its_release_accepts_a_difference(sim):
    await reconcile(sim, 101)
    await sim.restart(whole_venue=True)
    await sim.turn(WATCH)
    await sim.restart()  # The result from before the start is no longer trusted.
    key = await sim.withdrawal("approved", asset="BTC")
    assert (await reconcile(sim, 101)).stop == "held until `exctl funding release BTC:start`"
    await run_loops(sim)
    assert sim.alarms["reconciliation"].endswith("with `exctl funding release BTC:start`")
    (stop,) = await sim.release("BTC:start")
    assert stop.reason.endswith("and its balance differs by 1 BTC")
    await sim.turn("keep_sending")
    assert await sim.state(key) == "completed"


async def test_a_balance_that_was_not_compared_is_still_checked_after_a_release(sim):
    await reconcile(sim, 100)
    await sim.restart(whole_venue=True)
    await sim.turn(WATCH)
    await sim.release("BTC:start")
    key = await sim.withdrawal("approved", asset="BTC")
    await sim.turn("keep_sending")
    assert await sim.state(key) == "approved"
    await reconcile(sim, 101)
    await sim.turn("keep_sending")
    assert await sim.state(key) == "completed"


async def test_a_statement_alone_holds_nothing_at_a_start(sim):
    await sim.call("ReconcileCustody", statement=[{"asset": "BTC", "balance": "0"}])
    await sim.restart()
    assert not sim.payouts.start_holds.holds_asset("BTC")
    await reconcile(sim, 100)
    await sim.restart()
    sim.configure(reconcile=False)
    assert not sim.payouts.start_holds.holds_asset("BTC")


async def test_clearing_has_20_s_after_a_start_before_the_alarm(sim):
    await reconcile(sim, 100)
    await sim.restart()
    sim.services.failures["ListHouseAccounts"] = error("UNAVAILABLE")
    assert await sim.turn("keep_reconciling") == 0.1
    for seconds, pause_s, has_alarm in ((0.5, 0.1, False), (9, 0.501, False), (10.5, 1, True)):
        sim.clock.advance(seconds)
        assert await sim.turn("keep_reconciling") == pytest.approx(pause_s)
        assert ("reconciliation" in sim.alarms) == has_alarm


@pytest.mark.parametrize(
    ("state", "whole_venue", "after"),
    [("approved", False, "failed"), ("approved", True, "unknown"), ("sending", False, "unknown")],
)
async def test_a_withdrawal_without_its_address_is_refunded_only_if_unpaid(
    sim, state, whole_venue, after
):
    key, intact = await sim.withdrawal(state, address=""), await sim.withdrawal(state)
    await sim.restart(whole_venue=whole_venue)
    got = await sim.get(key)
    assert (got.state, got.is_unnoticed, await sim.state(intact)) == (
        after,
        after == "failed",
        state,
    )


async def test_a_return_from_a_memory_snapshot_holds_at_once_and_restarts_the_service(sim):
    real, play = [await sim.withdrawal("approved", custodian=x) for x in ("manual", "sandbox")]
    sim.payouts.start_holds.suspension.resumed_ns = sim.clock.time_ns
    with refuses("is not refunded until"):
        await sim.call("CancelWithdrawal", id=real)
    await sim.call("CancelWithdrawal", id=play)
    with pytest.raises(NotServing, match="suspended"):
        await sim.turn(WATCH)
    await sim.restart()
    await sim.turn(WATCH)
    assert sim.keys(ns.START_HOLDS) == ["BTC/vault", "USD/manual"]


async def test_only_data_nodes_that_answer_count_as_running(sim):
    def node(kind, started_ns, resumed_ns=0):
        async def status():
            if kind == "silent":
                raise error("UNAVAILABLE")
            times = {"start_time": timestamp(started_ns), "resume_time": timestamp(resumed_ns)}
            return SimpleNamespace(nodes=[SimpleNamespace(kind=kind, **times), None])

        return SimpleNamespace(status=status, endpoints=["node"])

    sim.nodes[:] = [node("data", 1), node("", 2, 3), node("arbiter", 4), node("silent", 5)]
    sim.nodes.append(node("data", 0))
    assert await restart_detection.running_nodes(sim.ctx) == {b"1", b"3"}
    await sim.turn(WATCH)
    del sim.nodes[0]
    await sim.turn(WATCH)
    assert restart_detection.logged_nodes(sim.ctx) == {b"1", b"3"}


async def test_a_custodian_is_asked_although_a_manual_withdrawal_is_in_doubt_too(sim):
    await sim.withdrawal("review")
    await sim.withdrawal("review", asset="BTC")
    await sim.restart(whole_venue=True)
    await sim.turn("keep_sending")
    assert sim.wallet.verbs == ["status"]


async def test_a_difference_that_is_gone_leaves_the_stops_reason(sim):
    await reconcile(sim, 100)
    await sim.restart(whole_venue=True)
    await sim.turn(WATCH)
    for balance in (101, 100):
        await reconcile(sim, balance)
        (stop,) = await sim.stops(target="BTC:start")
        assert ("differs by 1 BTC" in stop.reason) == (balance == 101)
