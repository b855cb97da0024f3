"""Withdrawals just after a sale, with `hold_unsettled`."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client import ClientError
from exchange.services.funding import account_checks
from tests.exchange.services.clearing.rig import open_desk
from tests.exchange.services.clearing.test_outage import restart, stop_after
from tests.exchange.services.funding.rig import call

pytestmark = pytest.mark.slow


async def withdraw(desk, amount):
    terms = {"member": "bob", "asset": "USD", "amount": amount, "address": "home"}
    return (await call(desk.admin, "CreateWithdrawal", **terms)).payment.state


async def test_a_withdrawal_waits_for_clearing_and_is_told_if_that_is_down(tmp_path, monkeypatch):
    async with open_desk(tmp_path, "funding") as desk:
        monkeypatch.setattr(account_checks, "CLEARING_WAIT_S", 60)
        await call(desk.admin, "SetFundingAsset", terms={"asset": "USD", "deposit_address": "Bank"})
        await desk.cash("bob", "50")
        await desk.shares("bob", "ABC", 30)
        await desk.cash("alice", "3000")
        await desk.configure(hold_unsettled=True, default_cycle="immediate")
        await stop_after(desk, "held_through")
        await desk.trade("alice bob 10 ABC 100")
        early = asyncio.create_task(withdraw(desk, "1000"))
        assert not (await asyncio.wait([early], timeout=0.2))[0]
        await restart(desk)
        assert await early == "review"

        await desk.venue.stop("clearing")
        monkeypatch.setattr(account_checks, "CLEARING_WAIT_S", 0)
        await desk.trade("alice bob 10 ABC 100")
        with pytest.raises(ClientError, match=r"clearing has yet to see .* new request_id") as told:
            await withdraw(desk, "1000")
        assert told.value.reason == "INSUFFICIENT_BALANCE"
        assert await withdraw(desk, "50") == "review"
        await restart(desk)
