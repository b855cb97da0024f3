"""Funds and symbols that go between shards, also when whoever carries them is interrupted."""

from __future__ import annotations

import asyncio
import itertools
from contextlib import asynccontextmanager
from decimal import Decimal

import pytest

from exchange.api.v1.shard_transfer_service_pb2 import (
    ExportSymbolRequest,
    MoveStep,
    SendFundsRequest,
)
from exchange.client import ClientError, RefusedError, new_order
from exchange.client.calls.symbol_move import finish_move
from exchange.client.messages import AccountLimits
from exchange.client.transport.caller import Caller
from exchange.config.node_config import LimitsConfig
from exchange.model.reject import RejectReason
from exchange.model.store.namespaces import PARCELS
from exchange.model.store.shards import shard_number
from exchange.services.shards.courier import run_courier
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow
UP = {"from_shard": "s1", "to_shard": "s2"}


async def cash(rig, member="alice"):
    found = []
    for shard in rig.shards.values():
        (row,) = await shard.operator(routed=False).portfolios(member=member)
        found.append(sum(Decimal(one.cash) for one in row.balances))
    return found


async def until_empty(read):
    async def is_empty():
        return not await read()

    await eventually(is_empty)


@asynccontextmanager
async def courier(rig):
    task = asyncio.create_task(run_courier(rig.operator(), rig.alarms.__setitem__))
    yield
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled(), task.exception()


async def test_operators_and_members_transfer_once(tmp_path):
    async with sharded(tmp_path, "shards") as rig:
        alice = rig.client("alice", timeout=60)
        await rig.admin.adjust_cash("alice", "alice", "USD", "100", reason="wire")
        for _ in range(2):
            assert await rig.admin.transfer_to_shard(
                "USD", "30", member="alice", request_id="a", **UP
            )
            assert await alice.transfer_to_shard("USD", "0.5", request_id="a", **UP)
        assert await cash(rig) == [Decimal("69.5"), Decimal("30.5")]
        for amount, where, reason in [
            ("70", UP, "INSUFFICIENT_BALANCE"),
            ("0", UP, "INVALID_FIELD"),
            ("-1", UP, "INVALID_FIELD"),
            ("1", {**UP, "to_shard": "s1"}, "INVALID_FIELD"),
            ("1", {**UP, "from_shard": "s9"}, "UNKNOWN_SHARD"),
            ("1", {**UP, "member": "bob"}, "OPERATOR_REQUIRED"),
        ]:
            with pytest.raises(ClientError) as refused:
                await alice.transfer_to_shard("USD", amount, **where)
            assert refused.value.reason == reason
        assert await alice.funds_in_flight() == []


async def test_funds_wait_for_a_dead_shard_and_a_late_courier_adds_nothing(tmp_path):
    async with sharded(tmp_path) as rig:
        await rig.admin.adjust_cash("alice", "alice", "USD", "100", reason="wire")
        home = await rig.admin.shard("s1")
        await rig.stop_shard("s2")
        for amount in ("1", "20"):
            request = SendFundsRequest(
                request_id=amount, member="alice", asset="USD", amount=amount, to_shard="s2"
            )
            await home.transfer_call("SendFunds", request)
        stale = await home.outbox()
        assert [(row.amount, row.to_shard) for row in stale] == [("1", "s2"), ("20", "s2")]
        await rig.start_shard("s2")
        async with courier(rig), courier(rig):
            await until_empty(home.outbox)
        await rig.admin.credit_funds(stale)
        assert await cash(rig) == [79, 21]


async def fill_book(rig):
    for member, name in (("alice", "first"), ("bob", "second"), ("alice", "third")):
        await rig.client(member).submit_order("ABC", "buy", 10, "99", cl_ord_id=name)
    await rig.admin.require_cash_accounts(False)  # carol sells short
    await rig.admin.create_member("carol")
    await rig.client("carol").submit_order("ABC", "sell", 4, "99")


async def assert_book_is_on(rig, name):
    await rig.admin.refresh_shards()
    assert await rig.admin.shard_of("ABC") == name
    orders = await rig.admin.list_orders(symbol="ABC", live_only=True)
    assert [(x.cl_ord_id, x.cum_qty) for x in orders] == [("first", 4), ("second", 0), ("third", 0)]
    assert {f"s{shard_number(x.order_id) + 1}" for x in orders} == {name}
    assert sorted(row.qty for row in await rig.admin.positions()) == [-4, 4]
    for shard in rig.shards.values():
        assert await shard.admin.with_routing(routed=False).list_records(PARCELS) == []


async def test_a_symbol_moves_there_and_back_with_its_orders_and_their_cash(tmp_path):
    async with sharded(tmp_path) as rig:
        await rig.admin.set_account_limits(
            "bob", "bob", AccountLimits(account_type="ACCOUNT_TYPE_CASH")
        )
        await rig.admin.adjust_cash("bob", "bob", "USD", "1000", reason="wire")
        await fill_book(rig)
        assert (await rig.admin.move_symbol("ABC")).state == "done"
        await assert_book_is_on(rig, "s2")
        assert await cash(rig, "bob") == [10, 990]
        retry = await rig.client("bob").submit_order("ABC", "buy", 10, "99", cl_ord_id="second")
        assert retry.poss_dup
        with pytest.raises(ClientError, match="not another shard"):
            await rig.admin.move_symbol("ABC", "s2")
        await rig.admin.move_symbol("ABC", "s1")
        await assert_book_is_on(rig, "s1")
        assert await cash(rig, "bob") == [1000, 0]


@pytest.mark.parametrize("limit", ["message_bytes", "entry_bytes"])
async def test_a_parcel_of_many_records_fits_a_shard_with_a_low_size_limit(tmp_path, limit):
    async with sharded(tmp_path, node={"limits": LimitsConfig(**{limit: 20_000})}) as rig:
        names = [f"o{number}" for number in range(1000)]
        async with rig.client("alice").order_session() as session:
            for at in range(0, len(names), 100):
                await session.send(
                    new_order("ABC", "buy", 1, "99", cl_ord_id=x) for x in names[at : at + 100]
                )
        assert (await rig.admin.move_symbol("ABC")).state == "done"
        source, target = (await rig.admin.shard_clients()).values()
        assert [x.cl_ord_id for x in await target.list_orders(live_only=True)] == names
        assert await source.list_records(PARCELS) == []


async def test_a_retry_of_an_order_that_was_filled_before_a_move_gets_its_answer(tmp_path):
    async with sharded(tmp_path) as rig:
        order, changed = (new_order("ABC", "buy", qty, "99", cl_ord_id="a") for qty in (4, 5))
        await rig.client("bob").submit_order("ABC", "sell", 10, "99")
        first = await rig.client("alice").send(order)
        await rig.admin.move_symbol("ABC")
        alice = rig.client("alice")
        async with alice.order_session() as session:
            (retry, other), single = await session.send([order, changed]), await alice.send(order)
        for report in retry.reports[0], single.reports[0]:
            assert (report.poss_dup, report.order_id) == (True, first.order_id)
            assert not report.reject_reason
        assert other.reports[0].reject_reason == RejectReason.DUPLICATE_CL_ORD_ID
        assert sorted(row.qty for row in await rig.admin.positions()) == [-4, 4]
        await rig.stop_shard("s1")
        assert (await alice.send(order)).reports[
            0
        ].reject_reason == RejectReason.DUPLICATE_CL_ORD_ID


async def test_a_refused_move_leaves_the_symbol_trading(tmp_path):
    async with sharded(tmp_path) as rig:
        await fill_book(rig)
        await rig.admin.set_phase("ABC", "volatility_auction")
        with pytest.raises(RefusedError, match=r"ABC stays on s1.*auction"):
            await rig.admin.move_symbol("ABC")
        await rig.admin.set_phase("ABC", "continuous")
        await rig.client("bob").submit_order("XYZ", "buy", 1, "24", cl_ord_id="second")
        with pytest.raises(RefusedError, match="bob uses cl_ord_id second on both"):
            await rig.admin.move_symbol("ABC")
        await assert_book_is_on(rig, "s1")


async def test_a_mass_cancel_of_a_symbol_in_transit_is_refused(tmp_path):
    async with sharded(tmp_path) as rig:
        step = MoveStep(request_id="out", symbol="ABC", number=1)
        home = await rig.admin.shard("s1")
        await home.transfer_call("ExportSymbol", ExportSymbolRequest(step=step))
        with pytest.raises(RefusedError, match="ABC is moving"):
            await rig.client("alice", routed=False).mass_cancel(symbol="ABC")


class Killed(BaseException):
    pass


async def test_a_move_that_dies_after_any_command_is_finished(tmp_path, monkeypatch):
    command, left = Caller._command, [0]  # noqa: SLF001 - the last hop of every call

    async def mortal(self, method, request, key, **options):
        answer = await command(self, method, request, key, **options)
        if key and ("lockstep-operator", "mortal") in self.metadata:
            left[0] -= 1
            if not left[0]:
                raise Killed
        return answer

    monkeypatch.setattr(Caller, "_command", mortal)
    async with sharded(tmp_path) as rig:
        await fill_book(rig)
        for count in itertools.count(1):
            left[0], target = count, f"s{count % 2 + 1}"
            try:
                await rig.client(None, operator="mortal", timeout=60).move_symbol("ABC", target)
                break
            except Killed:
                pass
            if count in {2, 4}:  # after the export, and after the import
                for name in rig.shards:
                    await rig.stop_shard(name)
                    await rig.start_shard(name)
            await asyncio.gather(*(finish_move(rig.operator(timeout=60), "ABC") for _ in range(2)))
            await assert_book_is_on(rig, target)
        assert count > 7  # the mirror may be first to write one placement
