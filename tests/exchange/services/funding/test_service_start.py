"""What the service has done by the time that it is ready, and before its first asset is opened."""

from __future__ import annotations

import asyncio

from exchange.model.money.payments import Shortfall
from exchange.model.store import namespaces as ns
from exchange.services.funding import service
from tests.exchange.services.funding.simulation import FakeContext


async def test_a_start_raises_the_alarms_of_a_fork_a_shortfall_and_damaged_records(sim):
    sim.put(ns.ROLLBACKS, "clearing", b"")
    sim.put(ns.SHORTFALLS, "USD/manual/statement", Shortfall(1))
    await sim.restart()
    assert sorted(sim.alarms) == ["reconcile", "shortfall"]
    assert not sim.payouts.pause.is_open("USD")
    assert "SuspendWatch.run" in sim.ctx.loops
    sim.records.unreadable.clear()
    for namespace in (ns.ASSETS, ns.REMOVALS):
        sim.put(namespace, "damaged", b"?")
    assert {namespace for namespace, _ in sim.records.unreadable} == {ns.ASSETS, ns.REMOVALS}


async def test_the_first_asset_starts_the_background_work_and_is_neither_paused_nor_held(sim):
    await sim.stop()
    for namespace, key in ((ns.ASSETS, "BTC"), (ns.ASSETS, "USD"), (ns.MARKS, "start")):
        sim.put(namespace, key, None)
    sim.put(ns.ROLLBACKS, "clearing", b"")
    sim.configure(confirm_start=True)
    sim.ctx, steps, is_ready = FakeContext(sim), [], asyncio.Event()

    async def lease():
        steps.append("lease")

    sim.ctx.lease, sim.ctx.ready = lease, is_ready.set
    sim.ctx.spawn(service.run(sim.ctx))
    await is_ready.wait()
    assert (steps, list(sim.ctx.loops)) == (["lease"], ["SuspendWatch.run"])
    sim.servicer = sim.ctx.servicer
    await sim.call("SetFundingAsset", terms={"asset": "ETH"})
    assert "PayoutProcessor.keep_sending" in sim.ctx.loops
    assert "start" in sim.keys(ns.MARKS)
    await sim.restart()
    assert sim.payouts.pause.is_open("ETH")
    assert not sim.payouts.start_holds.holds_asset("ETH")


async def test_the_doctor_checks_each_assets_networks(sim):
    sim.terms("USD", deposit_address="TODO")
    assert any("TODO is a placeholder" in finding.problem for finding in service.review(sim.ctx))
