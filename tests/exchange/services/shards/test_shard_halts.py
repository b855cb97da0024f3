"""R15.4: a halt that is issued while a symbol is between two shards."""

from __future__ import annotations

from functools import partial

import pytest

from exchange.client import RefusedError, new_order
from exchange.client.calls import symbol_move
from exchange.model.enums import Phase
from exchange.model.reject import RejectReason
from exchange.model.store.namespaces import PARCELS
from exchange.model.versions.rules_version import RULES_10, RULES_11
from exchange.node.market.active_rules import ActiveRules
from tests.shard_rig import sharded

pytestmark = pytest.mark.slow


@pytest.fixture
def in_transit(monkeypatch):
    """A list of calls to make after the next export, before its import."""
    calls, update = [], symbol_move.update_parcel

    async def delayed(*args):
        while calls:
            await calls.pop(0)()
        await update(*args)

    monkeypatch.setattr(symbol_move, "update_parcel", delayed)
    return calls


def phase(rig, name, symbol):
    directory = rig.shards[name].node.core.directory
    return directory.phase(directory.instrument_by_symbol(symbol).instrument_id)


async def assert_halted_until_resume(rig, **scope):
    bob = rig.client("bob")
    refused = await bob.submit_order("ABC", "sell", 1, "99", tif="ioc")
    assert refused.reports[0].reject_reason == RejectReason.INSTRUMENT_HALTED
    await rig.admin.resume("all clear", direct=True, **scope)
    assert not (await bob.submit_order("ABC", "sell", 1, "99")).is_rejected
    for shard in (await rig.admin.shard_clients()).values():
        assert await shard.list_records(PARCELS) == []


@pytest.mark.parametrize("rules", [RULES_10, RULES_11])
async def test_a_market_halt_reaches_a_large_book_on_an_empty_shard(
    tmp_path, in_transit, monkeypatch, rules
):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: rules)
    async with sharded(tmp_path) as rig:
        await rig.admin.move_symbol("XYZ", "s1")
        async with rig.client("alice").order_session() as session:
            await session.send(new_order("ABC", "buy", 1, "99") for _ in range(400))
        in_transit.append(lambda: rig.admin.halt("news"))
        await rig.admin.move_symbol("ABC", "s2")
        await assert_halted_until_resume(rig)
        assert len(await rig.admin.list_orders(symbol="ABC", live_only=True)) == 399


@pytest.mark.parametrize("scope", [{}, {"asset_class": "equity"}])
async def test_a_halt_reaches_only_the_symbol_that_missed_it(tmp_path, in_transit, scope):
    async with sharded(tmp_path) as rig:
        in_transit.append(lambda: rig.admin.halt("news", **scope))
        in_transit.append(lambda: rig.admin.resume("unaffected", symbol="XYZ", direct=True))
        await rig.admin.move_symbol("ABC", "s2")
        assert phase(rig, "s2", "XYZ") == Phase.CONTINUOUS
        await rig.admin.move_symbol("BTC-USD", "s2")
        await rig.admin.move_symbol("XYZ", "s1")
        assert phase(rig, "s1", "XYZ") == Phase.CONTINUOUS
        await assert_halted_until_resume(rig, **scope)


async def test_a_halt_reaches_a_symbol_that_is_sent_back(tmp_path, in_transit):
    async with sharded(tmp_path) as rig:
        await rig.admin.move_symbol("BTC-USD", "s2")
        for symbol in ("ABC", "XYZ"):
            await rig.client("alice").submit_order(symbol, "buy", 1, "24", cl_ord_id="same")
        in_transit.append(lambda: rig.admin.halt("news"))
        with pytest.raises(RefusedError, match="ABC stays on s1"):
            await rig.admin.move_symbol("ABC", "s2")
        await assert_halted_until_resume(rig)


async def test_a_halt_that_reaches_the_target_before_the_export_holds(tmp_path):
    async with sharded(tmp_path) as rig:
        assert await rig.admin.await_copies() == {}
        await rig.stop_mirror()
        await rig.shards["s2"].admin.halt("news", asset_class="equity")
        await rig.admin.move_symbol("ABC", "s2")
        await assert_halted_until_resume(rig, asset_class="equity")


async def test_an_ended_halt_and_one_of_another_class_do_not_hold(tmp_path, in_transit):
    async with sharded(tmp_path) as rig:
        in_transit.append(lambda: rig.admin.halt("news"))
        in_transit.append(lambda: rig.admin.resume("clear", asset_class="equity", direct=True))
        in_transit.append(lambda: rig.admin.halt("fork", asset_class="crypto"))
        await rig.admin.move_symbol("ABC", "s2")
        assert phase(rig, "s2", "ABC") == Phase.CONTINUOUS


async def test_a_halted_start_reaches_a_symbol_in_transit(tmp_path, in_transit):
    async with sharded(tmp_path) as rig:
        in_transit.append(lambda: rig.take_back("s2", rig.points()["s2"], halted=True))
        in_transit.append(lambda: rig.admin.resume("checked", symbol="XYZ", direct=True))
        await rig.admin.move_symbol("ABC", "s2")
        await assert_halted_until_resume(rig)


@pytest.mark.parametrize("by", ["member", "halt"])
async def test_cancels_reach_the_orders_in_transit(tmp_path, in_transit, by):
    async with sharded(tmp_path) as rig:
        alice = rig.client("alice")
        await alice.submit_order("ABC", "buy", 1, "99")
        halt = partial(rig.admin.halt, "news", cancel_orders=True)
        in_transit.append(alice.mass_cancel if by == "member" else halt)
        await rig.admin.move_symbol("ABC", "s2")
        assert await rig.admin.list_orders(symbol="ABC", live_only=True) == []


async def test_a_later_control_does_not_hide_the_cancels_of_a_halt(tmp_path, in_transit):
    async with sharded(tmp_path) as rig:
        halt = partial(rig.admin.halt, "news")
        resume = partial(rig.admin.resume, "clear", direct=True)
        for shard, controls, left in (
            ("s2", [partial(halt, cancel_orders=True), resume, halt], 0),
            ("s1", [halt], 1),
        ):
            await rig.client("alice").submit_order("ABC", "buy", 1, "99")
            in_transit.extend(controls)
            await rig.admin.move_symbol("ABC", shard)
            assert len(await rig.admin.list_orders(symbol="ABC", live_only=True)) == left
            await resume()
        in_transit.extend([partial(halt, cancel_orders=True), resume])
        await rig.admin.move_symbol("ABC", "s2")
        assert await rig.admin.list_orders(symbol="ABC", live_only=True) == []


async def test_a_symbol_that_missed_the_resume_reopens_by_auction(tmp_path, in_transit):
    async with sharded(tmp_path) as rig:
        await rig.admin.halt("news")
        in_transit.append(lambda: rig.admin.resume("clear", direct=True))
        await rig.admin.move_symbol("ABC", "s2")
        assert phase(rig, "s2", "ABC") == Phase.VOLATILITY_AUCTION
