"""Tax lots, P&L and the trades of statements go by position side. Figures are worked by hand."""

from __future__ import annotations

import pytest

from exchange.api.v1.asset_service_pb2 import TransferLeg
from exchange.api.v1.clearing_service_pb2 import GetStatementRequest, SelectTaxLotsRequest
from exchange.client import ClientError, Terms
from exchange.client.messages import Instrument
from tests.exchange.services.clearing.rig import lines, open_desk
from tests.exchange.services.perpetuals.rig import closed, fund, list_perpetual
from tests.exchange.services.perpetuals.test_hedge_mode import hedge
from tests.exchange.services.perpetuals.test_perpetual_books import statement
from tests.perpetual_rig import PERP, set_index


async def trade(desk, side, qty, price, position_side=""):
    """Bob trades with alice. Returns the trade's id."""
    await desk.client("alice").submit_order(PERP, "sell" if side == "buy" else "buy", qty, price)
    terms = {"terms": Terms(position_side=position_side)} if position_side else {}
    answer = await desk.client("bob").submit_order(PERP, side, qty, price, **terms)
    return answer.reports[-1].trade_id


async def results(desk):
    """Bob's open lots, closed lots, and realised and unrealised P&L, which explain his value."""
    await desk.reconcile()
    (summary,) = await statement(desk, "bob", "Summary", "realised unrealised other_changes")
    assert summary.endswith(" 0.00")
    sold = await statement(desk, "bob", "Closed lots", "qty pnl")
    return sorted(await desk.lots("bob", "qty cost")), sold, summary.removesuffix(" 0.00")


async def test_trades_transfers_and_delisting_close_their_own_side(tmp_path):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        await hedge(desk, 10, "103")
        await set_index(desk.admin, "102")
        assert await results(desk) == (["-10 -1030", "10 1000"], [], "0.00 30.00")
        sale = await trade(desk, "sell", 4, "104", "long")
        assert await results(desk) == (["-10 -1030", "6 600"], ["4 16.00"], "16.00 22.00")
        choice = SelectTaxLotsRequest(request_id="short", trade_id=sale, lot_ids=["T2"])
        with pytest.raises(ClientError, match="T2"):
            await desk.client("bob").call(choice)
        choice = SelectTaxLotsRequest(request_id="long", trade_id=sale, lot_ids=["T1"])
        await desk.client("bob").call(choice)
        await desk.admin.correct_trade(sale, "error", price="105", qty=2)
        assert await results(desk) == (["-10 -1030", "8 800"], ["2 10.00"], "10.00 26.00")
        sides = await statement(desk, "bob", "Trades", "side position_side")
        assert sides == ["buy long", "sell short", "sell long"]
        document = await desk.admin.call(GetStatementRequest(member="bob", format="pdf"))
        assert document.content.startswith(b"%PDF")
        one_way = await desk.admin.call(GetStatementRequest(member="alice", format="csv"))
        assert one_way.content.splitlines()[0].endswith(b",forced")

        at = {"symbol": PERP, "price": 101 * 10**9}
        legs = [
            TransferLeg(member="bob", qty=-3, position_side="POSITION_SIDE_SHORT", **at),
            TransferLeg(member="bob", qty=-1, **at),  # closes the long
            TransferLeg(member="alice", qty=4, **at),
        ]
        await desk.admin.transfer(legs, "give-up", allow_overdraft=True)
        held, sold = ["-10 -1030", "-3 -303", "7 700"], ["2 10.00", "1 1.00"]
        assert await results(desk) == (held, sold, "11.00 21.00")
        retired = Instrument(symbol=PERP, status="INSTRUMENT_STATUS_RETIRED")
        await desk.admin.update_instrument(retired, ["status"])
        sold += ["7 14.00", "-10 10.00", "-3 -3.00"]
        assert await results(desk) == ([], sold, "32.00 0.00")


async def test_a_bust_beyond_a_side_moves_its_lots_to_the_other(tmp_path):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        await hedge(desk, 5, "103")
        sale = await trade(desk, "sell", 4, "104", "long")
        await desk.admin.bust_trade(1, "error")
        assert await results(desk) == (["-4 -416", "-5 -515"], [], "0.00 31.00")
        await trade(desk, "buy", 7, "101", "short")
        assert await results(desk) == (["-2 -208"], ["-5 10.00", "-2 6.00"], "16.00 8.00")
        await desk.admin.bust_trade(sale, "error")  # the engine gives the 4 to the long
        held = (await desk.admin.perpetual_account(member="bob")).positions
        assert lines(held, "qty") == ["4", "-2"]
        assert await results(desk) == (["-2 -200", "4 400"], ["-5 10.00", "-2 -2.00"], "8.00 0.00")


@pytest.mark.parametrize(("first", "second"), [("", "long"), ("long", "")])
async def test_a_change_of_mode_between_trades(tmp_path, first, second):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        for member in ("alice", "bob"):
            await fund(desk.admin, member, "1000")
        if first:
            await desk.client("bob").set_position_mode("hedge")
        await trade(desk, "buy", 10, "99", first)
        sale = await trade(desk, "sell", 10, "101", first)
        await desk.client("bob").set_position_mode("hedge" if second else "one_way")
        await trade(desk, "buy", 2, "100", second)
        assert await results(desk) == (["2 200"], ["10 20.00"], "20.00 0.00")
        await desk.admin.bust_trade(sale, "error")
        await trade(desk, "sell", 12, "103", second)
        held, sold, summary = await results(desk)
        assert (held, sorted(sold), summary) == ([], ["10 40.00", "2 6.00"], "46.00 0.00")
        sides = await statement(desk, "bob", "Trades", "position_side")
        assert sides == [first, first, second, second]


async def test_a_liquidation_offsets_the_sides_and_closes_the_rest(tmp_path):
    async with open_desk(tmp_path) as desk:
        await list_perpetual(desk.admin)
        await hedge(desk, 4, "103")
        await desk.client("alice").submit_order(PERP, "buy", 6, "50")
        await set_index(desk.admin, "50")  # the equity is 300 - 500 + 212 = 12, and 6 need 15
        await closed(desk.admin, "bob")
        assert await results(desk) == ([], ["-4 212.00", "4 -200.00", "6 -300.00"], "-288.00 0.00")
        forced = (await statement(desk, "bob", "Trades", "side position_side forced"))[2:]
        assert forced == ["buy short liquidation", *["sell long liquidation"] * 2]
