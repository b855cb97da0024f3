"""What a proof of liabilities counts, when one is published, and how long it is kept."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from exchange.client import ClientError
from exchange.model.store import namespaces as ns
from exchange.model.store.shard_moves import SymbolMove
from exchange.services.funding.liabilities import publisher
from exchange.services.funding.liabilities.sum_tree import verify
from exchange.services.funding.schema import LEAVES
from tests.exchange.services.funding.fakes import FakeStore, error, units
from tests.exchange.services.funding.rig import ANN
from tests.exchange.services.funding.simulation import ACCOUNTS, HOUSE, MEMBERS, refuses

NAMES = {1: "alice/alice", 2: "alice/ann", 3: "alice/bob", 4: "venue/venue"}


def serve_snapshots(shard, pools=()):
    def portfolio(number):
        rows = [
            (asset, cash) for (name, asset), cash in shard.cash.items() if name == NAMES[number]
        ]
        return SimpleNamespace(balances=[SimpleNamespace(currency=a, cash=c) for a, c in rows])

    async def snapshot():
        tables = {"members": lambda: MEMBERS, "accounts": lambda: ACCOUNTS}
        return SimpleNamespace(portfolio=portfolio, pools=pools, **tables), shard.directory_position

    shard.snapshot = snapshot
    return shard


@pytest.fixture(autouse=True)
def snapshots(sim, monkeypatch):
    monkeypatch.setattr(publisher, "margin_pools", lambda engine: engine.pools)
    serve_snapshots(sim.home)


async def publish(sim):
    return (await sim.call("PublishLiabilities")).signed


async def newest_number(sim):
    return json.loads((await sim.call("GetLiabilities")).signed.statement)["number"]


async def test_the_total_has_customers_cash_pools_and_unpaid_withdrawals(sim, monkeypatch):
    monkeypatch.setattr(publisher, "CHUNK_NODES", 2)
    pool = SimpleNamespace(currency="USD", account_id=2, claim=units(4))
    east = serve_snapshots(sim.add_shard("east"), [pool])
    for owner, asset, cash in (("ann", "USD", 20), ("bob", "USD", 300), ("alice", "USD", 5000)):
        east.cash[f"alice/{owner}", asset] = units(cash)
    east.cash["alice/bob", "BTC"] = east.cash["alice/bob", "EUR"] = units(-1)
    east.cash["venue/venue", "USD"] = units(7)
    await sim.withdrawal("sending", 100)
    await sim.withdrawal("completed", 500)
    await sim.withdrawal("sending", 100, **HOUSE)
    sim.home.failures["cash"] = error("UNAVAILABLE")
    with pytest.raises(ClientError):
        await sim.deposit("completed", 50)
    sim.home.failures.clear()
    signed = await publish(sim)
    statement, counted = verify(await sim.call("GetLiabilityProof", **ANN), signed.public_key)
    assert {asset: row.total for asset, row in statement.assets.items()} == {
        "BTC": "1000",
        "USD": "5874",
    }
    assert counted == {"BTC": units(1000), "USD": units(574)}
    assert (statement.number, statement.time) == (1, "2027-01-15T08:00:00Z")
    assert (len(statement.events), sim.ctx.notices) == (2, [])


async def test_old_statements_stay_but_only_the_newest_keep_their_leaves(sim):
    sim.configure(proofs_kept=2)
    assert not (await sim.call("GetLiabilities")).HasField("signed")
    with refuses("no proof of liabilities has been published"):
        await sim.call("GetLiabilityProof", **ANN)
    signed = [await publish(sim) for _ in range(3)]
    assert len({row.public_key for row in signed}) == 1
    for number, expected in enumerate([signed[2], *signed]):
        assert (await sim.call("GetLiabilities", number=number)).signed == expected
    verify(await sim.call("GetLiabilityProof", number=2, **ANN), signed[0].public_key)
    for number, problem in ((1, "are no longer kept"), (4, "there is no statement 4")):
        with refuses(problem):
            await sim.call("GetLiabilityProof", number=number, **ANN)
    sim.put(ns.MARKS, "liabilities", None)
    await publish(sim)
    assert (await newest_number(sim), sim.ctx.notices) == (4, [])


async def test_a_lost_store_reuses_no_number_and_announces_its_new_key(sim):
    await publish(sim)
    sim.store = FakeStore()
    sim.home.cash.clear()
    await sim.restart()
    await publish(sim)
    assert "proof of liabilities 2 is signed with a new one" in sim.ctx.notices[0]
    assert not (await sim.call("GetLiabilityProof", **ANN)).leaves
    with refuses("there is no statement 1"):
        await sim.call("GetLiabilities", number=1)


async def test_a_proof_is_due_every_proof_hours_and_waits_for_moves_between_shards(sim):
    await sim.restart(proof_hours=2)
    east, first_ns = serve_snapshots(sim.add_shard("east")), sim.clock.ns
    for age_ns, number in ((0, 1), (7200 * 10**9 - 1, 1), (7200 * 10**9, 2)):
        sim.clock.ns = first_ns + age_ns
        await sim.turn("keep_publishing")
        assert await newest_number(sim) == number
    sim.clock.advance(7200)
    move = SymbolMove(1, "home", "east", 1, False, False, "", "")
    for record in ((ns.OUTBOX, "1", b"{}", east), (ns.MOVES, "ABC", move, sim.home)):
        sim.put(*record)
        await sim.turn("keep_publishing")
        assert sim.alarms["liabilities"].startswith("the proof is overdue: funds or a symbol")
        sim.put(*record[:2], None, record[3])
    east.is_down = True
    with refuses("shard east is down"):
        await publish(sim)
    east.is_down = False
    await sim.turn("keep_publishing")
    assert (await newest_number(sim), sim.alarms) == (3, {})


async def test_a_proof_with_a_repeated_leaf_or_a_cut_node_is_invalid(sim):
    key = (await publish(sim)).public_key
    repeated, cut, larger = [await sim.call("GetLiabilityProof", **ANN) for _ in range(3)]
    repeated.leaves.append(repeated.leaves[0])
    cut.leaves[0].path[0] = cut.leaves[0].path[0][:-2]
    larger.leaves[0].units = str(units(1001))
    for proof, problem in ((repeated, "twice"), (cut, "63 bytes"), (larger, "not part of")):
        with pytest.raises(ValueError, match=problem):
            verify(proof, key)


async def test_leaves_are_ordered_by_their_random_salts_and_not_by_owner(sim):
    for owner in NAMES.values():
        sim.home.cash[owner, "USD"] = 1
    await publish(sim)
    rows = await sim.store.rows(LEAVES.select().filter_by(asset="USD").order_by("position"))
    salts = [row.salt for row in rows]
    assert (salts, {len(salt) for salt in salts}) == (sorted(salts), {32})
    assert sorted(row.units for row in rows) == ["0"] * 3 + ["1"] * 3
