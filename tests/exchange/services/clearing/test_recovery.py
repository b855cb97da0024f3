"""The books survive kills, and can be rebuilt without paying anything twice."""

from __future__ import annotations

import asyncio
import shutil

import pytest
import sqlalchemy as sa

from exchange.client import SeqNotAvailableError
from exchange.client.errors import Fault
from exchange.services.runtime import Shard
from tests.exchange.services.clearing.fortnight import calm_books, dump, fortnight, stormy_books
from tests.exchange.services.clearing.rig import january, lines


async def lose_database(desk):
    await desk.venue.stop("clearing")
    shutil.rmtree(desk.path / "services/clearing")
    await desk.venue.restart("clearing")


async def test_a_lost_database_is_rebuilt_from_the_log(desk):
    url = f"sqlite:///{desk.path}/services/clearing/store.sqlite"
    await fortnight(desk)
    books, money = dump(url), await desk.admin.portfolios("alice")
    await lose_database(desk)
    await desk.reconcile()
    assert dump(url) == books
    assert await desk.admin.portfolios("alice") == money


async def test_a_first_start_on_a_pruned_log_takes_balances_as_settled(desk, monkeypatch):
    events = Shard.events

    def pruned(shard, after, **options):
        if after == 0:
            raise SeqNotAvailableError(Fault("OUT_OF_RANGE", "SEQ_NOT_AVAILABLE", "pruned"))
        return events(shard, after, **options)

    await desk.trade("alice bob 10 ABC 100")
    monkeypatch.setattr(Shard, "events", pruned)
    await lose_database(desk)
    assert await desk.lots("alice") == ["ABC 10 1000"]
    await desk.admin.correct_trade(1, "typo", qty=4)
    assert await desk.balances("alice", "settled") == {"ABC": "4", "USD": "-400"}


async def test_the_books_reconcile_while_trades_and_transfers_are_under_way(desk):
    async def trade():
        for _ in range(20):
            await desk.trade("alice bob 1 BND 99")

    await desk.bond(january(31))
    trading = asyncio.create_task(trade())
    while not trading.done():
        assert not (await desk.call("VerifyClearing")).breaks
    await trading


async def test_a_damaged_balance_is_reported(desk):
    await desk.cash("alice", "5")
    await desk.idle()
    body = sa.text("UPDATE clearing_state SET body = :body WHERE kind = 'settled'")
    for amount, breaks in ((6, ["alice alice USD 6 5"]), (5, [])):
        await (
            desk.venue.context("clearing")
            .stores[0]
            .execute(body.bindparams(body=str(amount * 10**18)))
        )
        await desk.venue.restart("clearing")
        assert lines((await desk.call("VerifyClearing")).breaks, "item ours theirs") == breaks


@pytest.mark.timeout(400)
@pytest.mark.parametrize(
    ("seed", "kills"),
    [pytest.param(1, 3, marks=pytest.mark.slow), pytest.param(2, 7, marks=pytest.mark.long)],
)
async def test_killing_service_and_primary_leaves_identical_books(tmp_path, seed, kills):
    assert await stormy_books(tmp_path / "storm", seed, kills) == await calm_books(tmp_path)
