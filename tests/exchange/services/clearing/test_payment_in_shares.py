"""Rules version 11: clearing stops between an exercise in cash and the payment in shares."""

from __future__ import annotations

import asyncio
import shutil
from contextlib import asynccontextmanager
from unittest import mock

import pytest

from exchange.client import UnavailableError
from exchange.client.messages import AccountLimits
from exchange.services.clearing import sender
from tests.exchange.services.clearing.ledger_checks import check_ledger
from tests.exchange.services.clearing.rig import Desk, lines
from tests.exchange.services.clearing.test_recovery import lose_database
from tests.exchange.services.clearing.test_risk_model import (
    account,
    covered_call_in_cash,
    exercise,
    money,
    owed,
)
from tests.service_rig import refusal
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.usefixtures("without_fences")


@asynccontextmanager
async def stopped_before_payment(desk):
    with mock.patch.object(sender.EngineCommandSender, "transfer", autospec=True) as transfer:

        async def hang(*_, **__):
            await asyncio.Event().wait()

        transfer.side_effect = hang
        call = asyncio.create_task(exercise(desk, "alice", "C"))
        await eventually(lambda: transfer.called)
        call.cancel()
        await desk.venue.stop("clearing")
    yield
    await desk.venue.restart("clearing")
    await desk.idle()


@asynccontextmanager
async def stepped_payment(desk, qty="1"):
    """Clearing runs, but waits before each transfer. Yields a function that lets one through."""
    real, permits, waiting = sender.EngineCommandSender.transfer, asyncio.Semaphore(0), []

    async def transfer(self, **arguments):
        waiting.append(self)
        await permits.acquire()
        await real(self, **arguments)

    async def step():
        waiting.clear()
        permits.release()
        await eventually(lambda: waiting)

    with mock.patch.object(sender.EngineCommandSender, "transfer", transfer):
        call = asyncio.create_task(exercise(desk, "alice", "C", qty))
        await eventually(lambda: waiting)
        call.cancel()
        try:
            yield step
        finally:
            permits.release()
    await desk.reconcile()


async def check_books(desk):
    assert not (await desk.call("VerifyClearing")).breaks
    await check_ledger(desk.admin)


@pytest.mark.parametrize(
    ("sold", "holder"), [(100, {"USD": "1400"}), (95, {"USD": "885", "ABC": "5"})]
)
async def test_a_holder_cannot_sell_shares_that_go_back_to_the_writer(desk, sold, holder):
    await covered_call_in_cash(desk)
    async with stepped_payment(desk) as step:
        await desk.trade(f"mm1 bob {sold} ABC 105")
        await step()
        await desk.trade("mm1 alice 13 ABC 105")
    assert await desk.balances("alice") == holder


@pytest.mark.parametrize("is_rebuilt", [False, True])
async def test_nothing_leaves_and_the_books_agree_between_the_transfers(desk, is_rebuilt):
    await covered_call_in_cash(desk)
    await desk.configure(hold_unsettled=False)
    async with stepped_payment(desk) as step:
        await desk.trade("mm1 bob 95 ABC 103")
        await desk.cash("bob", f"-{await money(desk, 'bob', 'withdrawable')}")
        await check_books(desk)
        await step()
        await (lose_database(desk) if is_rebuilt else desk.venue.restart("clearing"))
        await check_books(desk)
        assert await refusal(desk.shares("alice", "ABC", -13)) == "INSUFFICIENT_BALANCE"
        assert await owed(desk) == ["alice -10300"]
        assert await money(desk, "bob", "withdrawable") == "515"
    assert await owed(desk) == []
    assert await desk.balances("alice") == {"USD": "885", "ABC": "5"}


async def test_a_split_does_not_come_between_the_transfers(desk):
    await covered_call_in_cash(desk)
    async with stepped_payment(desk):
        split = {"symbol": "ABC", "kind": "split", "ex_date": "2040-01-09", "ratio": "2:1"}
        await desk.call("AnnounceCorporateAction", action=split)
    assert await desk.balances("alice") == {"USD": "61", "ABC": "26"}


@pytest.mark.parametrize(
    ("sold", "holder"),
    [(1, {"USD": "61", "ABC": "26"}), (95, {"USD": "885", "ABC": "10"}), (100, {"USD": "1400"})],
)
async def test_an_operators_split_overtakes_the_payment(desk, sold, holder):
    await covered_call_in_cash(desk)
    async with stepped_payment(desk):
        await desk.trade(f"mm1 bob {sold} ABC 103")
        await desk.admin.close_session("ABC")
        await desk.admin.split_instrument("ABC", 2, 1, "by hand")
    assert await desk.balances("alice") == holder
    assert int((await desk.balances("bob")).get("ABC", 0)) == 2 * max(87 - sold, 0)


@pytest.mark.parametrize(("bob", "mm2", "shares"), [(100, 1, 13), (1, 95, 18), (95, 100, 5)])
async def test_each_of_two_writers_pays_with_the_shares_it_has_left(desk, bob, mm2, shares):
    await covered_call_in_cash(desk)
    await desk.shares("mm2", "ABC", 101)
    await account(desk, "mm2", "cash", "1")
    await desk.configure(hold_unsettled=False)
    await desk.trade("alice mm2 1 C 0.01")
    await desk.cash("mm2", f"-{await money(desk, 'mm2', 'cash')}")
    async with stepped_payment(desk, "2") as step:
        await desk.trade(f"mm1 bob {bob} ABC 103")
        await desk.trade(f"mm1 mm2 {mm2} ABC 103")
        for _ in range(3):
            await step()
            await check_books(desk)
            assert await owed(desk) == ["alice -20600"]
    await lose_database(desk)
    await desk.idle()
    assert await owed(desk) == []
    assert await desk.balances("alice") == {"USD": str(2699 - 103 * shares), "ABC": str(shares)}
    for writer, sold in (("bob", bob), ("mm2", mm2)):
        assert int((await desk.balances(writer)).get("ABC", 0)) == max(87 - sold, 0)


@pytest.mark.parametrize(
    ("sold", "writer", "holder"),
    [
        (100, "0 0", {"USD": "1400"}),
        (95, "515 515", {"USD": "885", "ABC": "5"}),
        (87, "1339 1339", {"USD": "61", "ABC": "13"}),
    ],
)
async def test_a_writer_pays_in_cash_for_the_shares_it_has_sold(desk, sold, writer, holder):
    await covered_call_in_cash(desk)
    await desk.configure(hold_unsettled=False)
    async with stopped_before_payment(desk):
        await desk.trade(f"mm1 bob {sold} ABC 105")
        await desk.cash("bob", f"-{await money(desk, 'bob', 'withdrawable')}")
    assert await money(desk, "bob") == writer
    await lose_database(desk)
    await desk.idle()
    assert await money(desk, "bob") == writer
    assert await desk.balances("alice") == holder


@pytest.mark.slow
@pytest.mark.parametrize(("sold", "cash"), [(0, "0 0"), (100, "500 500")])
async def test_the_payable_ends_on_the_second_shard(tmp_path, sold, cash):
    async with sharded(tmp_path, "clearing", edition="0.4") as v:
        desk, shards = Desk(tmp_path, v.admin, v.client), await v.admin.shard_clients()
        desk.venue, second = v, Desk(tmp_path, shards["s2"], v.client)
        await desk.option("C", "20", underlying="XYZ")
        await desk.configure(instruments={"C": {"cash_settled": True}})
        await desk.shares("bob", "XYZ", 100)
        await second.cash("alice", "300")
        await desk.trade("alice bob 1 C 3")
        await desk.configure(hold_unsettled=False)
        limits = AccountLimits(account_type="ACCOUNT_TYPE_CASH")
        for member in ("alice", "bob"):
            await v.admin.set_account_limits(member, member, limits)
        await second.cash("bob", "-300")
        await desk.client("alice").submit_order("C", "sell", 1, "5")
        assert await refusal(exercise(desk, "alice", "C")) == "INSUFFICIENT_POSITION"
        await desk.idle()
        assert not await second.admin.amounts_owed()
        await v.admin.cancel_all("test", symbol="C")

        failures = [UnavailableError(mock.Mock(message="the link broke after the payable"))]
        real = sender.ApplyExerciseRequest

        def fail_once(**fields):
            if failures:
                raise failures.pop()
            return real(**fields)

        with mock.patch.object(sender, "ApplyExerciseRequest", fail_once):
            async with stopped_before_payment(desk):
                assert lines(await second.admin.amounts_owed(), "member amount") == ["alice -2500"]
                if sold:
                    await desk.trade(f"mm1 bob {sold} XYZ 25")
                shutil.rmtree(next(tmp_path.glob("**/services/clearing")))
        await v.stop("clearing")
        shutil.rmtree(next(tmp_path.glob("**/services/clearing")))
        await v.restart("clearing")
        await desk.reconcile()
        assert not any([await one.amounts_owed() for one in shards.values()])
        assert await money(second, "alice", "cash withdrawable") == cash


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sold", "holder"),
    [(0, ["ETH 8", "USD 300"]), (95, ["ETH 5", "USD 375"]), (100, ["USD 500"])],
)
async def test_a_writer_pays_in_coins_on_the_shard_of_the_option(tmp_path, sold, holder):
    async with sharded(tmp_path, "clearing", edition="0.4") as v:
        desk, shards = Desk(tmp_path, v.admin, v.client), await v.admin.shard_clients()
        second = Desk(tmp_path, shards["s2"], v.client)
        await desk.add("ETH-USD", "crypto", "25", base_asset="ETH")
        await desk.option("C", "20", underlying="ETH-USD")
        await desk.configure(instruments={"C": {"cash_settled": True}})
        await second.cash("bob", "100", "ETH")
        await second.cash("alice", "300")
        await desk.trade("alice bob 1 C 3")
        limits = AccountLimits(account_type="ACCOUNT_TYPE_CASH")
        for member in ("alice", "bob"):
            await v.admin.set_account_limits(member, member, limits)
        async with stepped_payment(desk) as step:
            if sold:
                await desk.trade(f"mm1 bob {sold} ETH-USD 25")
            await step()
            await check_books(desk)
            assert await refusal(second.cash("alice", "-8", "ETH")) == "INSUFFICIENT_BALANCE"
        await v.stop("clearing")
        shutil.rmtree(next(tmp_path.glob("**/services/clearing")))
        await v.restart("clearing")
        await desk.reconcile()
        (held,) = await second.admin.portfolios("alice")
        assert lines(held.balances, "currency cash") == holder
        assert int((await desk.balances("bob")).get("ETH", 0)) == max(92 - sold, 0)
