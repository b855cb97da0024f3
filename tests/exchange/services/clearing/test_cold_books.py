"""The books give the same results when trades and journal are on S3."""

from __future__ import annotations

import pytest

from exchange.services.clearing.books import cold
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.runtime.cold import lists
from tests.cold_rig import END_NS, bucket, local_rows, mover_of
from tests.exchange.services.clearing.fortnight import fortnight
from tests.exchange.services.clearing.rig import lines, open_desk

pytestmark = pytest.mark.slow


async def move(desk):
    await desk.call("GetClearingStatus")
    await cold.move_old(mover_of(desk.venue, "clearing"), END_NS)


async def answers(desk):
    found = []
    for rpc in ("ListClearedTrades", "ListClearingEntries"):
        for more in ({}, {"member": "alice"}, {"member": "bob", "start_date": "2040-01-10"}):
            found.append(await desk.rows(rpc, page_size=3, **more))
            found.append(await desk.rows(rpc, newest_first=True, end_date="2040-01-11", **more))
    for member in ("alice", "bob"):
        found.append(await desk.rows("ListTaxLots", member=member))
        found.append(await desk.call("GetStatement", member=member, format="csv"))
    return found


async def test_moved_trades_are_listed_busted_and_corrected(tmp_path, monkeypatch):
    with bucket() as s3:
        async with open_desk(tmp_path, config=s3.config) as desk:
            await desk.cash("alice", "10000")
            await desk.shares("bob", "ABC", 30)
            await desk.trade("alice bob 5 ABC 100")
            await desk.go(10)
            for qty, price in ((6, 101), (7, 102), (8, 103)):
                await desk.trade(f"alice bob {qty} ABC {price}")
            before = await answers(desk)
            await move(desk)
            assert await local_rows(desk.venue, "clearing", "trades", "journal") == [0, 0]
            assert await answers(desk) == before
            monkeypatch.setattr(lists, "_MARKS_IN_SQL", 0)
            assert await answers(desk) == before

            await desk.admin.bust_trade(4, "error")
            await desk.admin.correct_trade(3, "error", price=104 * 10**9)
            abc = desk.venue.context("clearing").directory.instrument_by_symbol("ABC").instrument_id

            def read(db):
                past = ClearingHistory(db)
                return (
                    [(px // 10**9, qty) for px, qty in past.last_trades(abc, 0, 4, 9)],
                    [past.last_price(abc, 0, 4, at=px * 10**9) // 10**9 for px in (101, 102, 103)],
                    past.last_outdated_trade(abc, "2040-01-10"),
                    [
                        past.has_booked(*x)
                        for x in (([abc], []), ([], [f"#{abc}"]), ([99], ["#99"]))
                    ],
                )

            for _ in range(2):
                rows = await desk.rows("ListClearedTrades", member="alice")
                assert lines(rows, "trade_id status")[2:] == ["3 corrected", "4 busted"]
                assert await desk.venue.context("clearing").stores[0].read(read) == (
                    *([(104, 7), (101, 6), (100, 5)], [101, 0, 0], 1, [True, True, False]),
                )
                await move(desk)


async def test_recent_business_and_a_quiet_broker_need_no_bucket(tmp_path):
    with bucket() as s3:
        async with open_desk(tmp_path, config=s3.config) as desk:
            for number in range(20):
                await desk.admin.create_account("mm1", f"client{number}")
            await desk.cash("alice", "100000")
            await desk.shares("bob", "ABC", 500)
            await desk.trade("alice bob 5 ABC 100")
            await move(desk)
            reads = s3.reads
            for _ in range(3):
                await desk.trade("alice bob 50 ABC 100")
            await desk.announce("ABC", "cash_dividend", 10, amount="1", pay_date="2040-01-12")
            await desk.go(10)
            assert await desk.rows("ListClearedTrades", member="mm1") == []
            assert s3.reads == reads


async def moving_fortnight(path, config):
    """Everything moves after each trade. Also run on SeaweedFS and PostgreSQL."""
    async with open_desk(path, config=config, edition=None) as desk:
        trade = desk.trade

        async def trade_and_move(text):
            await trade(text)
            await move(desk)

        desk.trade = trade_and_move
        await fortnight(desk)
        before = await answers(desk)
        await move(desk)
        assert await local_rows(desk.venue, "clearing", "trades", "journal") == [0, 0]
        assert await answers(desk) == before


async def test_two_weeks_of_business_need_no_local_history(tmp_path, monkeypatch):
    monkeypatch.setattr(cold, "STEP_ROWS", 7)
    with bucket() as s3:
        await moving_fortnight(tmp_path, s3.config)
