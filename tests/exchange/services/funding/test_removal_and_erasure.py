"""A removed address gets no payout, and neither it nor erased details return with an old store."""

from __future__ import annotations

import shutil

import pytest

from exchange.client import ClientError
from exchange.services.funding import customer_requests
from tests.exchange.services.funding.rig import ANN, call, funded, incoming
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def listed(d, asset="BTC"):
    found = (await call(d.ann, "ListWithdrawalAddresses")).addresses
    return {one.address: one.id for one in found if one.asset == asset}


async def remove(d, address, asset="BTC"):
    await call(d.ann, "RemoveWithdrawalAddress", id=(await listed(d, asset))[address])


async def copy_store(d, source, target):
    await d.v.stop("funding")
    if target.exists():
        shutil.rmtree(target)
    shutil.copytree(source, target)
    await d.v.restart("funding")


@pytest.mark.promise("back-office/funding.md", "Removed addresses do not return with an old store")
async def test_an_old_store_loses_exactly_the_removed_addresses(tmp_path):
    async with funded(tmp_path) as d:
        await d.wire("100")
        for n in range(40):
            await d.staff("AddWithdrawalAddress", asset="USD", address=f"a{n}", **ANN)
        await d.review(key := await d.withdraw("10", asset="USD"), "approve")
        await copy_store(d, store := d.v.context("funding").data_dir, tmp_path / "old")
        for address in ("home", *(f"a{n}" for n in range(20))):
            await remove(d, address, "USD")
        await copy_store(d, tmp_path / "old", store)
        assert set(await listed(d, "USD")) == {f"a{n}" for n in range(20, 40)}
        with pytest.raises(ClientError, match="not on the allow-list"):
            await d.withdraw("10", asset="USD")
        with pytest.raises(ClientError, match="removed from the allow-list"):
            await d.review(key, "claim")
        await call(d.ann, "CancelWithdrawal", id=key)
        assert await d.booked("USD") == "100"

        await d.staff("AddWithdrawalAddress", asset="USD", address="home", **ANN)
        await copy_store(d, store, tmp_path / "old")
        await d.review(key := await d.withdraw("10", asset="USD"), "approve")
        await d.review(key, "claim")


@pytest.mark.promise("back-office/funding.md", "Erased details do not return with an old store")
async def test_an_old_store_is_erased_again(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        await d.staff("AddWithdrawalAddress", asset="BTC", address="Ann Smith", **ANN)
        key = await d.withdraw("5", address="Ann Smith")
        await copy_store(d, store := d.v.context("funding").data_dir, tmp_path / "old")
        await call(d.ann, "CancelWithdrawal", id=key)
        assert (await d.staff("ErasePaymentDetails", **ANN)).payments == 2
        await copy_store(d, tmp_path / "old", store)
        assert ((await d.reaches(key, "canceled")).address, await listed(d)) == ("", {})
        await d.v.stop("funding")
        assert not [x for x in store.glob("store.*") if b"Smith" in x.read_bytes()]


@pytest.mark.promise("back-office/funding.md", "Removing an address stops unsent withdrawals")
async def test_a_removal_ends_the_payouts_that_the_custodian_has_not_received(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        d.wallet.first_status = "pending"
        received = await d.withdraw("1")
        await eventually(lambda: d.wallet.orders)
        await d.reaches(unsent := await d.withdraw_into_outage("2"), "sending")
        await remove(d, "home")
        calls = d.wallet.calls
        await eventually(lambda: d.wallet.calls > calls)
        d.wallet.is_down = False
        assert "removed" in (await d.reaches(unsent, "failed")).note
        assert (d.wallet.states[received], await d.booked()) == ("pending", "9")
        assert unsent not in d.wallet.orders


async def test_a_removal_overtakes_a_request(tmp_path, monkeypatch):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        monkeypatch.setattr(customer_requests, "gather_on_home_shard", lambda *_: remove(d, "home"))
        with pytest.raises(ClientError, match="not on the allow-list"):
            await d.withdraw("1")
