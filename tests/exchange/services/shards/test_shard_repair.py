"""Transfers, moves, accounts and halts after the log of one or both shards went back."""

from __future__ import annotations

import asyncio
import shutil
import socket
from functools import partial

import pytest

from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH
from exchange.client.messages import AccountLimits
from exchange.model.enums import Phase
from exchange.model.store.namespaces import PARCELS
from exchange.services.shards import repair
from tests.cli.conftest import Exctl
from tests.exchange.services.shards.test_shard_transfers import (
    UP,
    assert_book_is_on,
    cash,
    courier,
    fill_book,
)
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def send(rig, amount):
    assert await rig.admin.transfer_to_shard("USD", amount, member="alice", **UP)


async def funded_book(rig):
    """Of bob's 1000 USD, his order reserves 990."""
    limits = AccountLimits(account_type="ACCOUNT_TYPE_CASH")
    await rig.admin.set_account_limits("bob", "bob", limits)
    await rig.admin.adjust_cash("bob", "bob", "USD", "1000", reason="wire")
    await fill_book(rig)


async def until_cash(rig, wanted, member="alice"):
    async def is_there():
        return await cash(rig, member) == wanted

    await eventually(is_there)


@pytest.mark.parametrize(
    ("kept", "wanted"),
    [
        ({"s1": 0}, [889, 111]),  # debits lost
        ({"s2": 0}, [889, 111]),  # credits lost, and their outbox records long deleted
        ({"s1": 0, "s2": 1}, [989, 11]),
        ({"s1": 1, "s2": 0}, [989, 11]),
    ],
)
async def test_the_service_books_the_lost_side_of_transfers(tmp_path, kept, wanted):
    async with sharded(tmp_path) as rig:
        await rig.admin.adjust_cash("alice", "alice", "USD", "1000", reason="wire")
        points = []
        for amount in ("1", "10", "100"):
            await send(rig, amount)
            points.append(rig.points())
        for name, number in kept.items():
            await rig.take_back(name, points[number][name])
        await send(rig, "500")  # before any repair, and above the other shard's mark
        wanted = [wanted[0] - 500, wanted[1] + 500]
        async with courier(rig):
            await until_cash(rig, wanted)
        assert await repair.settle(rig.operator()) == []
        assert await cash(rig) == wanted


@pytest.mark.parametrize(("accepted", "wanted"), [((), [0, 0]), (["alice/alice"], [0, 70])])
async def test_a_debit_that_cannot_be_paid_again_is_an_alarm(tmp_path, accepted, wanted):
    async with sharded(tmp_path) as rig:
        point = rig.points()["s1"]
        await rig.admin.adjust_cash("alice", "alice", "USD", "70", reason="lost with the debit")
        await send(rig, "70")
        await rig.take_back("s1", point)
        async with courier(rig):
            alarm = await eventually(lambda: rig.node.core.alarms.text_of("shards"))
        assert "70 USD of alice/alice reached s2 without leaving s1" in alarm
        exctl = partial(asyncio.to_thread, Exctl(rig.endpoint), "--operator=root", "--timeout=60")
        for command in (("status",), ("shard", "pending")):
            assert "70 USD of alice/alice" in (await exctl(*command, code=5)).output
        await exctl("shard", "settle", code=6)
        await exctl("shard", "settle", "--yes", *(f"--accept={one}" for one in accepted))
        assert await cash(rig) == wanted
        assert await repair.survey(rig.operator()) == []
        assert rig.node.core.directory.shards.alarm() == ""


async def test_a_symbol_whose_import_was_lost_returns_with_its_book(tmp_path):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        point = rig.points()["s2"]
        await rig.admin.move_symbol("ABC", "s2")
        await rig.take_back("s2", point)
        (problem,) = await repair.survey(rig.operator())
        assert problem.text == "ABC left s1 and is on no shard"
        assert await repair.settle(rig.operator(), only_safe=True) == []
        await rig.admin.refresh_shards()
        await assert_book_is_on(rig, "s2")
        assert await cash(rig, "bob") == [10, 990]
        assert (await rig.admin.move_symbol("ABC", "s1")).state == "done"


async def test_a_symbol_whose_export_was_lost_is_halted_and_settled_with_its_cash(tmp_path):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        point = rig.points()["s1"]
        await rig.client("bob").submit_order("ABC", "buy", 1, "5")  # 5 more move than at the point
        await rig.admin.move_symbol("ABC", "s2")
        assert await cash(rig, "bob") == [5, 995]
        await rig.take_back("s1", point)
        (problem,) = await repair.settle(rig.operator(), only_safe=True)
        assert problem.text.startswith("ABC is on both s1 and s2")
        assert phase(rig, "s1", "ABC") == Phase.HALTED
        assert await repair.settle(rig.operator()) == []
        assert await cash(rig, "bob") == [5, 995]
        assert await rig.operator().shard_of("ABC") == "s2"
        source = await rig.admin.shard("s1")
        assert await source.list_orders(live_only=True) == await source.list_records(PARCELS) == []


async def test_a_position_that_moved_without_its_lost_trade_is_taken_back(tmp_path):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        point = rig.points()["s1"]
        await rig.client("carol").submit_order("ABC", "sell", 9, "99")  # 6 to alice, 3 to bob
        await rig.admin.move_symbol("ABC", "s2")
        await rig.take_back("s1", point)
        for _ in range(2):
            assert await repair.settle(rig.operator()) == []
            await rig.admin.refresh_shards()
            held = {row.member: row.qty for row in await rig.admin.positions()}
            assert held == {"alice": 4, "carol": -4}
            assert sum(await cash(rig, "bob")) == 1000
        assert (await rig.admin.move_symbol("ABC", "s1")).state == "done"
        assert await repair.survey(rig.operator()) == []


async def test_cash_is_conserved_when_a_shard_loses_a_move_there_and_back(tmp_path):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        point = rig.points()["s2"]
        await rig.admin.move_symbol("ABC", "s2")
        await rig.client("bob").cancel_order(orig_cl_ord_id="second")  # its 990 stay on s2
        await rig.admin.move_symbol("ABC", "s1")
        await rig.take_back("s2", point)
        assert await cash(rig, "bob") == [10, 0]
        assert await repair.settle(rig.operator(), only_safe=True) == []
        assert await cash(rig, "bob") == [10, 990]


async def disk_snapshot(rig, name):
    """Returns what takes the shard back to now, without a fork."""
    data, copy = rig.path / name, rig.path / "snapshot"
    await rig.stop_shard(name)
    shutil.copytree(data, copy)
    await rig.start_shard(name)

    async def go_back():
        await rig.stop_shard(name)
        shutil.rmtree(data)
        copy.rename(data)
        await rig.start_shard(name)

    return go_back


async def test_an_export_that_a_disk_snapshot_lost_is_settled_with_cash_and_positions(tmp_path):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        go_back = await disk_snapshot(rig, "s1")
        await rig.client("carol").submit_order("ABC", "sell", 9, "99")  # 6 to alice, 3 to bob
        await rig.admin.move_symbol("ABC", "s2")
        await go_back()
        (problem,) = await repair.settle(rig.operator(), only_safe=True)
        assert problem.text.startswith("ABC is on both s1 and s2")
        assert phase(rig, "s1", "ABC") == Phase.HALTED
        assert await repair.settle(rig.operator()) == []
        held = {row.member: row.qty for row in await rig.operator().positions()}
        assert (held, sum(await cash(rig, "bob"))) == ({"alice": 4, "carol": -4}, 1000)


@pytest.mark.parametrize("is_back", [False, True])
async def test_an_import_that_a_disk_snapshot_lost_is_settled_with_its_cash(tmp_path, is_back):
    async with sharded(tmp_path) as rig:
        await funded_book(rig)
        go_back = await disk_snapshot(rig, "s2")
        await rig.admin.move_symbol("ABC", "s2")
        if is_back:
            await rig.client("bob").cancel_order(orig_cl_ord_id="second")  # its 990 stay on s2
            await rig.admin.move_symbol("ABC", "s1")
        await go_back()
        left = {one.what for one in await repair.settle(rig.operator(), only_safe=True)}
        assert ("990 USD" if is_back else "ABC") in left
        assert await cash(rig, "bob") == [10, 0]
        assert await repair.settle(rig.operator()) == []
        assert await cash(rig, "bob") == [10, 990]
        held = {row.member: row.qty for row in await rig.operator().positions()}
        assert held == {"alice": 4, "carol": -4}


async def test_home_gets_its_lost_accounts_back_before_it_gives_out_their_ids(tmp_path):
    async with sharded(tmp_path) as rig:
        point = rig.points()["s1"]
        await rig.admin.create_member("carol")
        await rig.admin.create_account("alice", "second")
        await rig.admin.set_account_limits("carol", "carol", AccountLimits(max_position=7))
        wanted = await rig.admin.list_accounts()
        await rig.stop_mirror()
        await rig.take_back("s1", point)
        assert await refusal(rig.admin.create_member("dave")) == "FAILED_PRECONDITION"
        rig.start_mirror()
        await eventually(lambda: rig.admin.get_record("shard.compared", "s2"))
        assert await rig.admin.list_accounts() == wanted
        await rig.admin.create_member("dave")
        assert await rig.admin.await_copies() == {}
        for shard in (await rig.admin.shard_clients()).values():
            assert [row.member for row in await shard.list_accounts()][-1] == "dave"
            limits, *cash_only = (await shard.risk_settings()).account_limits
            assert (limits.member, limits.max_position) == ("carol", 7)
            assert [(row.account, row.account_type) for row in cash_only] == [
                (name, ACCOUNT_TYPE_CASH) for name in ("second", "dave")
            ]


async def test_shards_can_be_added_and_changed_after_home_got_a_new_cluster_id(tmp_path):
    async with sharded(tmp_path) as rig:
        await rig.take_back("s1", rig.points()["s1"], cluster_id="restored")
        admin = rig.operator()
        for name in ("s1", "s2"):
            await admin.add_shard(name, rig.shards[name].endpoint)
        await admin.add_shard("s3", (await rig.start_cluster("s3")).endpoint)
        records = [await x.admin.get_record("shard.self", "home") for x in rig.shards.values()]
        assert len({record.value for record in records}) == 1


def phase(rig, name, symbol):
    directory = rig.shards[name].node.core.directory
    return directory.phase(directory.instrument_by_symbol(symbol).instrument_id)


async def test_a_symbol_that_reaches_an_empty_shard_after_a_halted_start_is_halted(tmp_path):
    async with sharded(tmp_path) as rig:
        await rig.admin.move_symbol("XYZ", "s1")
        await rig.take_back("s2", rig.points()["s2"], halted=True)
        await rig.admin.move_symbol("ABC", "s2")
        assert phase(rig, "s2", "ABC") == Phase.HALTED
        await rig.admin.resume("checked", direct=True)
        assert phase(rig, "s2", "ABC") == Phase.CONTINUOUS


async def test_the_mirror_does_not_end_a_halted_start_with_an_older_resume(tmp_path):
    async with sharded(tmp_path) as rig:
        point = rig.points()["s2"]
        await rig.admin.halt("news")
        await rig.admin.resume("all clear", direct=True)
        await rig.take_back("s2", point, halted=True)
        await eventually(lambda: rig.shards["s2"].admin.list_records("shard.control"))
        assert (phase(rig, "s1", "ABC"), phase(rig, "s2", "XYZ")) == (
            Phase.CONTINUOUS,
            Phase.HALTED,
        )
        await rig.admin.resume("checked", direct=True)
        assert phase(rig, "s2", "XYZ") == Phase.CONTINUOUS


async def test_a_client_that_knows_only_old_addresses_asks_its_own_endpoints(tmp_path):
    async with sharded(tmp_path) as rig:
        alice = rig.client("alice")
        alice.timeout_s = 2
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            for row in await alice.shards():
                row.endpoints[:] = [f"127.0.0.1:{closed.getsockname()[1]}"]
            await alice.refresh_shards()
        alice.timeout_s = 60
        assert not (await alice.submit_order("ABC", "buy", 1, "5")).is_rejected
