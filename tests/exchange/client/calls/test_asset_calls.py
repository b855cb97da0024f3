"""Transfers and withdrawal holds through a real node."""

from __future__ import annotations

import pytest

from exchange.client.errors import RefusedError
from exchange.client.messages import TransferLeg


def pay(payer, payee, amount):
    return [
        TransferLeg(member=payer, asset="USD", amount=f"-{amount}"),
        TransferLeg(member=payee, asset="USD", amount=amount),
    ]


async def cash(client):
    return [balance.cash for balance in (await client.portfolios())[0].balances]


async def test_a_transfer_is_all_or_nothing(ops, alice, bob):
    await ops.transfer(pay("", "alice", "100"), "funding")
    with pytest.raises(RefusedError, match=r"legs\[2\]"):
        await ops.transfer(pay("alice", "bob", "60") * 2, "twice")
    assert (await cash(alice), await cash(bob)) == (["100"], [])
    shares = [TransferLeg(symbol="ABC", qty=-5), TransferLeg(member="alice", symbol="ABC", qty=5)]
    for _ in range(2):
        await ops.transfer(
            pay("alice", "bob", "120") + shares, "buy-in", allow_overdraft=True, request_id="t"
        )
    assert (await cash(alice), await cash(bob)) == (["-20"], ["120"])
    assert [position.qty for position in await alice.positions()] == [5]


async def test_a_hold_keeps_funds_in_the_account(ops, alice):
    await ops.transfer(pay("", "alice", "100"), "funding")
    await ops.set_withdrawal_hold("alice", "USD", "70")
    with pytest.raises(RefusedError, match="insufficient"):
        await ops.transfer(pay("alice", "", "30.01"), "out")
    await ops.transfer(pay("alice", "", "30"), "out")
    await ops.set_withdrawal_hold("alice", "USD", "0")
    await ops.transfer(pay("alice", "", "70"), "out")
    assert await cash(alice) == []
