"""A defaulter's futures and perpetuals change hands at the declaration. Values are by hand."""

from __future__ import annotations

import shutil
from contextlib import asynccontextmanager
from datetime import timedelta
from unittest import mock

import pytest
import sqlalchemy as sa

from exchange.model.units import DAY_NS
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.sender import EngineCommandSender
from exchange.services.runtime.state.rebuild_request import rebuild_service
from tests.exchange.services.clearing.accounting.test_accounting import bad_debt_on
from tests.exchange.services.clearing.defaults.test_defaults import (
    BOB,
    account,
    anywhere,  # noqa: F401
    assert_rebuilds,
    debts,
    on_shards,
    three_perpetuals,
)
from tests.exchange.services.clearing.rig import january, lines
from tests.exchange.services.clearing.risk.test_risk import post
from tests.exchange.services.clearing.test_default_outage import (
    WITH_AND_WITHOUT_OUTAGE,
    declaring,
    outage_after_declaring,
    settle_at,
)
from tests.exchange.services.clearing.test_fences import at, holds
from tests.exchange.services.clearing.test_outage import restart
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP, set_index, set_terms
from tests.waiting import eventually

slow = pytest.mark.slow
FEBRUARY = january(31) + timedelta(days=1)


async def long_in_a_perpetual(desk, mode="cross"):
    """Bob has bought 10 at 100 on a margin of 130. Longs pay 1 % at each midnight."""
    await desk.configure(interest={"USD": {"credit_bp": 3600}})
    daily = {"funding_interval_ns": DAY_NS, "interest_clamp": "0.01"}
    await list_perpetual(desk.admin, interest_rate="0.01", **daily)
    await post(desk, "", "500", "capital")
    for member in ("bob", "mm1"):
        await desk.admin.set_leverage(PERP, 10, mode=mode, member=member)
    await fund(desk.admin, "bob", "130")
    await fund(desk.admin, "alice", "1000")
    await desk.trade(f"bob alice 10 {PERP} 100")


@pytest.mark.parametrize("default", WITH_AND_WITHOUT_OUTAGE)
@pytest.mark.parametrize("mode", ["cross", pytest.param("isolated", marks=slow)])
async def test_funding_and_a_fall_after_a_default_are_the_successors(anywhere, default, mode):  # noqa: F811
    desk = anywhere
    await long_in_a_perpetual(desk, mode)
    await desk.cash("mm1", "1000")
    async with default(desk, prices=[f"{PERP}=80"], **BOB):
        await set_index(desk.admin, "85")  # Bob's pool would lack 20
        await desk.client("alice").submit_order(PERP, "buy", 10, "85")
        await at(desk, 10)
        await set_index(desk.admin, "85")  # so that the perpetual's shard sees the time

    assert await debts(desk) == ["house capital  70 USD"]
    assert await on_shards(desk, "bob") == await desk.entries("insurance") == []
    assert await bad_debt_on(desk, 9) is None
    held = (await desk.admin.perpetual_account(member="mm1")).positions
    assert lines(held, "qty entry_price") == ["10 80"]
    assert lines(held, "isolated_margin") == ["91.5" if mode == "isolated" else "0"]
    await set_terms(desk.admin, funding_cap="0")
    await desk.go(FEBRUARY)  # 23 days at 0.1 % on the 900 that are not margin
    assert await desk.balances("mm1") == {PERP: "10", "USD": "1012.2"}
    await assert_rebuilds(desk)


@slow
@pytest.mark.parametrize("default", [outage_after_declaring, declaring])
async def test_a_successor_is_not_liquidated_for_what_the_default_closes(desk, default):
    await long_in_a_perpetual(desk, "isolated")
    await fund(desk.admin, "mm1", "100")
    await desk.trade(f"alice mm1 10 {PERP} 100")
    async with default(desk, prices=[f"{PERP}=98"], **BOB):
        await set_index(desk.admin, "108")
        await fund(desk.admin, "mm2", "500")
        await desk.client("mm2").submit_order(PERP, "sell", 10, "108")
        await at(desk, 10)

    assert lines(await on_shards(desk, "mm1"), "cash in_perpetuals") == ["120 120"]
    await desk.go(FEBRUARY)
    assert await desk.balances("mm1") == {"USD": "120"}
    assert await desk.balances("bob") == {"USD": "112.53"}  # 23 days at 0.1 % on 110


@pytest.mark.parametrize("default", WITH_AND_WITHOUT_OUTAGE)
async def test_a_successor_with_the_opposite_future_earns_interest_at_once(desk, default):
    await desk.configure(interest={"USD": {"credit_bp": 3600}})
    await desk.add("F", "future", "50")
    await desk.cash("bob", "1000")
    await desk.trade("bob mm1 100 F 50")
    async with default(desk, prices=["F=40"], **BOB):
        await at(desk, 11)

    await desk.go(FEBRUARY)  # 23 days at 0.1 %
    assert await holds(desk, "mm1") == {"USD": 1023}


@pytest.mark.parametrize("change", ["settlement", pytest.param("correction", marks=slow)])
async def test_a_change_of_cost_just_before_the_declaration_counts(desk, change):
    await desk.add("F", "future", "50")
    await post(desk, "", "500", "capital")
    await desk.trade("bob alice 100 F 50")
    submit, changes = Bookkeeper.submit, [change]

    async def after_change(self, request, *rest):
        if request.DESCRIPTOR.name == "ClearingDefault" and changes.pop() == "settlement":
            await settle_at(desk, 47)
        elif request.DESCRIPTOR.name == "ClearingDefault":
            await desk.admin.correct_trade(1, "typo", price="53")
        return await submit(self, request, *rest)

    with mock.patch.object(Bookkeeper, "submit", after_change):
        await desk.do("DeclareDefault", prices=["F=48"], **BOB)
    paid = {"settlement": 200, "correction": 500}[change]
    assert await debts(desk) == [f"house capital  {paid} USD"]
    assert await desk.entries("default") == [f"bob {paid}", f"capital -{paid}"]


@slow
async def test_a_hand_over_in_many_commands_agrees_with_the_engine_after_each(desk, monkeypatch):
    monkeypatch.setattr("exchange.services.clearing.defaults.perpetuals.SELLERS_MAX", 1)
    await three_perpetuals(desk, "bob", "cross cross isolated")
    await account(desk, "second")
    await fund(desk.admin, "bob", "200", "P0", "second")
    await desk.trade("bob alice 10 P0 103", "second")
    await desk.cash("mm1", "500")
    transfer, breaks = EngineCommandSender.transfer, []

    async def after_comparison(self, **terms):
        breaks.append(list((await desk.call("VerifyClearing")).breaks))
        await transfer(self, **terms)

    with mock.patch.object(EngineCommandSender, "transfer", after_comparison):
        await desk.do("DeclareDefault", **BOB)
    assert breaks == [[]] * 5
    assert lines(await on_shards(desk, "mm1"), "cash in_perpetuals") == ["500 404"]
    assert lines(await on_shards(desk, "bob"), "cash") == ["410", "200"]


def as_of_release_0_4(desk):
    """Remove what that release did not store. Clearing is stopped."""
    store = sa.create_engine(f"sqlite:///{desk.path}/services/clearing/store.sqlite")
    with store.begin() as db:
        db.exec_driver_sql("DELETE FROM clearing_state WHERE kind = 'future_cost'")
        db.exec_driver_sql(
            "UPDATE clearing_state SET body = json_remove(body, '$.follows_futures') "
            "WHERE kind = 'head'"
        )
    store.dispose()


@slow
async def test_books_of_an_older_release_learn_the_costs(desk):
    await desk.add("F", "future", "50")
    await post(desk, "", "500", "capital")
    await desk.trade("bob alice 100 F 51")
    await desk.idle()
    await desk.venue.stop("clearing")
    as_of_release_0_4(desk)
    await restart(desk)
    await desk.do("DeclareDefault", prices=["F=48"], **BOB)
    assert await desk.entries("default") == ["bob 300", "capital -300"]


@asynccontextmanager
async def since_an_older_backup(desk):
    """Bob has bought 100 at 51 before the backup. Clearing ends stopped, with that database."""
    await desk.add("F", "future", "50")
    await post(desk, "", "500", "capital")
    await desk.trade("bob alice 100 F 51")
    await desk.idle()
    await desk.venue.stop("clearing")
    shutil.copytree(own := desk.path / "services/clearing", desk.path / "backup")
    await restart(desk)
    yield
    await desk.venue.stop("clearing")
    shutil.rmtree(own)
    shutil.copytree(desk.path / "backup", own)
    as_of_release_0_4(desk)


@slow
async def test_an_older_backup_catches_up_with_a_default_after_a_settlement(desk):
    async with since_an_older_backup(desk):
        await settle_at(desk, 49)
        await desk.do("DeclareDefault", prices=["F=48"], **BOB)
    await restart(desk)
    assert await desk.entries("default") == ["bob 300", "capital -300"]


async def test_an_older_backup_keeps_no_cost_of_a_position_that_was_closed(desk):
    async with since_an_older_backup(desk):
        await desk.trade("mm2 bob 100 F 51")
        await settle_at(desk, 50)
        await desk.trade("bob mm2 100 F 50")
        await desk.do("DeclareDefault", prices=["F=48"], **BOB)
    await restart(desk)
    assert await desk.entries("default") == ["bob 200", "capital -200"]


@slow
async def test_an_older_backup_needs_a_rebuild_for_a_default_before_a_settlement(desk):
    async with since_an_older_backup(desk):
        await desk.do("DeclareDefault", prices=["F=48"], **BOB)
    await desk.venue.restart("clearing")
    runner = desk.venue.host.runners["clearing"]
    await eventually(lambda: runner.error)
    assert "lacks the cost of F" in str(runner.error)
    assert "exctl service rebuild clearing" in str(runner.error)

    await rebuild_service(desk.admin, "clearing", lambda *_: None)
    runner.error = None
    assert await desk.entries("default") == ["bob 300", "capital -300"]


@slow
async def test_a_default_is_booked_at_once_however_many_futures_it_has(desk, monkeypatch):
    monkeypatch.setattr("exchange.services.clearing.succession.fence._REQUEST_BYTES_MAX", 120)
    await post(desk, "", "500", "capital")
    symbols = [f"F{number}" for number in range(5)]
    for symbol in symbols:
        await desk.add(symbol, "future", "50")
        await desk.trade(f"bob alice 10 {symbol} 50")
    await desk.admin.set_marks([{"symbol": x, "mark_price": "48"} for x in symbols], DAY_NS)
    async with outage_after_declaring(desk, **BOB):
        await at(desk, 10)

    assert await desk.entries("default", "date amount") == ["2040-01-09 100", "2040-01-09 -100"]
