"""Perpetuals in clearing. Each desk ends by reconciling totals, margins and costs."""

from __future__ import annotations

import csv
import json
import shutil

import pytest

from exchange.api.v1.clearing_service_pb2 import GetStatementRequest
from exchange.api.v1.risk_service_pb2 import FeeSchedule
from exchange.api.v1.shard_service_pb2 import SymbolPlacement
from exchange.client.messages import Instrument
from exchange.model.units import DAY_NS
from exchange.services.clearing.books.tables import NOTICES
from exchange.services.clearing.notices import NoticeQueues
from tests.exchange.services.clearing.rig import january, open_desk
from tests.exchange.services.perpetuals.rig import closed, fund, list_perpetual
from tests.perpetual_rig import PERP, set_index
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually


async def opened(desk, **terms):
    """Alice is long 10 with 100 of margin, against bob with 1,000."""
    await list_perpetual(desk.admin, **terms)
    await fund(desk.admin, "alice", "100")
    await fund(desk.admin, "bob", "1000")
    await desk.trade(f"alice bob 10 {PERP} 100")


async def statement(desk, member, section, names, **period):
    answer = await desk.admin.call(GetStatementRequest(member=member, format="csv", **period))
    rows = csv.DictReader(answer.content.decode().splitlines())
    return [" ".join(map(row.get, names.split())) for row in rows if row["section"] == section]


@pytest.mark.parametrize("start", [venue, pytest.param(sharded, marks=pytest.mark.slow)])
async def test_funding_and_a_liquidation_on_statements(tmp_path, start):
    async with open_desk(tmp_path, start=start) as desk:
        if start is sharded:
            desk.client = lambda member: desk.venue.client(member, routed=True)
            await desk.admin.place_symbols([SymbolPlacement(symbol=PERP, shard="s2")])
        await desk.configure(margin_calls=True, interest={"USD": {"credit_bp": 3600}})
        await opened(desk, interest_rate="0.0005", funding_interval_ns=DAY_NS)
        await set_index(desk.admin, "102")
        await desk.admin.close_session()
        await desk.admin.open_session()
        await desk.go(january(10, 1))
        await set_index(desk.admin, "102")
        assert await eventually(lambda: desk.entries("funding")) == ["alice -0.51", "bob 0.51"]
        assert not await desk.rows("ListExposures")
        await desk.refused(": 0 is", "PostCollateral", member="bob", currency="USD", amount="1")
        await desk.venue.restart("clearing")
        await desk.reconcile()

        await desk.client("bob").submit_order(PERP, "buy", 10, "93")
        await set_index(desk.admin, "94")
        await closed(desk.admin, "alice")
        eve, day = {"end_date": "2040-01-09"}, {"start_date": "2040-01-10"}
        held = await statement(desk, "alice", "Balances", "asset value closing_price", **eve)
        assert held == [f"{PERP} 20.00 102.00", "USD 100.00 "]
        moved = await statement(desk, "alice", "Other activity", "kind amount", **day)
        assert moved == ["funding -0.51", "variation -70.00", "liquidation fee -4.65"]
        names = "opening_value realised unrealised_change income accruals other_changes value"
        summary = await statement(desk, "alice", "Summary", names, **day)
        assert summary == ["120.00 -70.00 -20.00 -5.16 0.00 0.00 24.84"]
        assert await statement(desk, "alice", "Trades", "forced") == ["", "liquidation"]
        assert await statement(desk, "bob", "Trades", "forced") == ["", ""]


async def test_a_deficit_is_insured_and_shared(tmp_path):
    async with open_desk(tmp_path) as desk:
        await opened(desk)
        await list_perpetual(desk.admin, "TWO")
        await fund(desk.admin, "mm2", "1000")  # the fund's account has a wallet of its own
        await desk.trade("bob mm2 20 TWO 100")
        await desk.admin.close_session(PERP)
        await set_index(desk.admin, "70")
        await set_index(desk.admin, "40", "TWO")  # leaves bob 100 towards alice's deficit of 200
        await desk.admin.close_session("TWO")
        await desk.admin.open_session(PERP)
        await set_index(desk.admin, "70")
        assert await eventually(lambda: desk.entries("loss share")) == ["mm2 -100", "mm2 100"]
        assert await desk.entries("insurance") == ["alice 100", "mm2 -100"]


async def test_a_later_bust_restates_the_position_and_retiring_closes_it(tmp_path):
    async with open_desk(tmp_path) as desk:
        await opened(desk)
        await desk.admin.set_fee_schedule(FeeSchedule(taker_ppm=1000))
        await desk.trade(f"bob alice 4 {PERP} 101")
        await set_index(desk.admin, "103")
        await desk.go(january(10, 1))
        await desk.admin.bust_trade(2, "error")
        await desk.reconcile()
        for end in ("2040-01-09", "2040-01-10"):
            names = "value unrealised accruals other_changes"
            summary = await statement(desk, "bob", "Summary", names, end_date=end)
            assert summary == ["970.00 -30.00 0.00 0.00"]
        await desk.admin.update_instrument(
            Instrument(symbol=PERP, status="INSTRUMENT_STATUS_RETIRED"), ["status"]
        )
        assert await desk.balances("alice") == {"USD": "130"}


@pytest.mark.slow
async def test_books_that_start_from_the_engines_balances(tmp_path):
    async with open_desk(tmp_path) as desk:
        await opened(desk)
        await set_index(desk.admin, "103")
        await desk.venue.stop("clearing")
        await desk.venue.prune()
        shutil.rmtree(tmp_path / "node/archive")
        shutil.rmtree(tmp_path / "services/clearing")
        await desk.venue.restart("clearing")
        assert "opening balance" in await desk.entries("deposit", "detail")
        summary = await statement(desk, "alice", "Summary", "value net_deposits other_changes")
        assert summary == ["130.00 100.00 0.00"]
        await desk.reconcile()
        await desk.admin.correct_trade(1, "error", price="99")
        assert await statement(desk, "alice", "Summary", "value") == ["140.00"]


async def test_a_member_is_told_of_deleveraging(tmp_path, monkeypatch):
    monkeypatch.setattr(NoticeQueues, "start", lambda *_: None)  # the notices stay in their queue
    smtp = {"host": "127.0.0.1", "security": "none", "sender": "ccp@venue.test"}
    config = {"clearing": {"smtp": smtp, "notify": [{"member": "bob", "email": "ops@bob.test"}]}}
    async with open_desk(tmp_path, config=config) as desk:
        await opened(desk)
        await set_index(desk.admin, "189")
        await eventually(desk.client("bob").risk_notices)
        await set_index(desk.admin, "80")
        await closed(desk.admin, "bob")
        await desk.idle()
        rows = await desk.venue.context("clearing").stores[0].rows(NOTICES.select())
    notices = {one["type"]: one["data"] for one in (json.loads(row.body) for row in rows)}
    assert notices["account_margin.warning"]["equity"] == "110"
    told = notices["account_margin.deleveraged"]
    assert (told["symbol"], told["qty"], told["price"]) == (PERP, "10", "90")
