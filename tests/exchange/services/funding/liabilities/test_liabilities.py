"""The proof of liabilities. The console's own verifier is run in tests/conformance."""

from __future__ import annotations

import asyncio
import copy
import hashlib
import json

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from exchange.client import ClientError
from exchange.services.funding.liabilities.sum_tree import verify
from exchange.services.runtime.shard import Shard
from tests.exchange.services.funding.rig import ANN, call, funded, incoming
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually

COIN = 10**18


@pytest.mark.promise(
    "back-office/liabilities.md",
    "Every balance is included, with open withdrawals and without debts; a changed proof fails",
)
async def test_every_account_finds_its_balance_and_no_change_goes_unnoticed(tmp_path):
    async with funded(tmp_path, proofs_kept=1) as d:

        async def add(n):
            await d.admin.create_account("bob", f"a{n}")
            await d.admin.adjust_cash("bob", f"a{n}", "BTC", str(n), reason="test")

        await asyncio.gather(*map(add, range(1, 41)))
        debt = [
            {"member": "mm1", "asset": "BTC", "amount": "-99"},
            {"asset": "BTC", "amount": "99"},
        ]
        await d.staff("Transfer", legs=debt, reason="test", allow_overdraft=True)
        await d.report(incoming("a", "10"))
        await d.withdraw("4")  # in review, so still owed
        key = (await d.staff("PublishLiabilities")).signed.public_key
        signed = (await d.staff("PublishLiabilities")).signed
        assert (await call(d.v.client(), "GetLiabilities")).signed == signed
        assert await refusal(call(d.ann, "GetLiabilityProof", number=1)) == "FAILED_PRECONDITION"
        others = (d.staff("GetLiabilityProof", member="bob", account=f"a{n}") for n in range(1, 41))
        for n, other in enumerate(await asyncio.gather(*others), 1):
            assert verify(other, key)[1] == {"BTC": n * COIN}
        proof = await call(d.ann, "GetLiabilityProof")

    statement, counted = verify(proof, key)
    assert (statement.assets["BTC"].total, counted) == ("830", {"BTC": 10 * COIN})
    bad = [copy.deepcopy(proof) for _ in range(6)]
    bad[0].owner = "bob/a10"
    bad[1].leaves[0].units += "1"
    bad[2].leaves[0].units = "-1"
    bad[3].leaves[0].path[-1] = proof.leaves[0].path[-1][:64] + "0" * 64
    bad[4].leaves.append(proof.leaves[0])
    bad[5].signed.statement = signed.statement.replace('"830"', '"829"')
    for forged in bad:
        with pytest.raises(ValueError, match=r"not part of|malformed|twice|signature"):
            verify(forged, key)


@pytest.mark.promise(
    "back-office/liabilities.md",
    "The documented format verifies; balances are split; `proof_hours` publishes",
)
async def test_a_scheduled_proof_verifies_by_the_documented_format_alone(tmp_path):
    def node(content, total):
        return hashlib.sha256(content).digest() + total.to_bytes(32)

    async with funded(tmp_path, proof_hours=1) as d:

        async def scheduled_key():
            return (await d.staff("GetLiabilities")).signed.public_key

        key = Ed25519PublicKey.from_public_bytes(bytes.fromhex(await eventually(scheduled_key)))
        for owner in ("alice/ann", "bob/bob", "mm1/mm1"):
            await d.report(incoming(owner, "10", account=owner))
        await d.staff("PublishLiabilities")
        proof = await call(d.ann, "GetLiabilityProof")

    key.verify(bytes.fromhex(proof.signed.signature), proof.signed.statement.encode())
    statement = json.loads(proof.signed.statement)
    assert statement.keys() == {"format", "number", "time", "cluster", "events", "assets"}
    assert statement["format"] == "lockstep-liabilities-1"
    first, second = (int(leaf.units) for leaf in proof.leaves)
    assert 0 < first < first + second == 10 * COIN
    assert "bob/bob" not in str(proof)
    for leaf in proof.leaves:
        total = int(leaf.units)
        own = node(f"\0{leaf.salt}\nalice/ann\nBTC\n{total}".encode(), total)
        for height, other in enumerate(map(bytes.fromhex, leaf.path)):
            total += int.from_bytes(other[32:])
            own = node(b"\1" + (other + own if leaf.position >> height & 1 else own + other), total)
        assert statement["assets"]["BTC"] == {"total": "30", "root": own[:32].hex()}
        assert total == 30 * COIN


@pytest.mark.promise("back-office/liabilities.md", "No proof while funds change shards")
@pytest.mark.slow
async def test_no_proof_is_signed_if_funds_change_shards_meanwhile(tmp_path, monkeypatch):
    async with funded(tmp_path, rig=sharded) as d:
        await d.report(incoming("a", "10"))
        snapshot = Shard.snapshot

        async def after_a_transfer(shard):
            await d.admin.transfer_to_shard("BTC", "4", from_shard="s1", to_shard="s2", **ANN)
            return await snapshot(shard)

        monkeypatch.setattr(Shard, "snapshot", after_a_transfer)
        with pytest.raises(ClientError, match="moving between shards"):
            await d.staff("PublishLiabilities")
