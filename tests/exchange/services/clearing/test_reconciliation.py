"""A member's file is compared with listings that the test supplies."""

from __future__ import annotations

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import OperatorFault
from exchange.services.clearing.reconciliation import MemberFile
from tests.exchange.services.clearing.service_fakes import refusal

ISIN = "US0378331005"


@pytest.fixture
def read(tmp_path):
    def read(*lines, **options):
        (tmp_path / "f.csv").write_text("\n".join(lines) + "\n")
        return MemberFile(tmp_path / "f.csv", **options)

    return read


async def breaks(file, *rows, member="", tolerance="", asked=None):
    """Each of our rows is a page. They are bob's unless they say otherwise."""

    async def listing(rpc, request):
        if asked is not None:
            asked.append(type(request).FromString(request.SerializeToString()))
        start, answer = int(request.page_token or 0), getattr(pb, f"{rpc}Response")()
        for row in rows[start : start + 1]:
            getattr(answer, answer.DESCRIPTOR.fields[0].name).add(**{"member": "bob"} | row)
        answer.next_page_token = str(start + 1) if start + 1 < len(rows) else ""
        assert len(asked or ()) < 10
        return answer

    found = await file.breaks(listing, (member, ""), {"ABC": ISIN, "XYZ": ""}, tolerance)
    return [(one.item, one.field, one.ours, one.theirs) for one in found]


async def test_only_the_files_members_and_trade_dates_are_listed(read):
    file = read(
        "member,trade_id,trade_date", "bob,1,2040-01-11", "alice,2,2040-01-09", "bob,3,2040-01-10"
    )
    span = {"start_date": "2040-01-09", "end_date": "2040-01-11", "page_size": 10_000}
    for member, names in (("", ["alice", "bob"]), ("carol", ["carol"])):
        asked = []
        await breaks(file, member=member, asked=asked)
        assert asked == [pb.ListClearedTradesRequest(member=name, **span) for name in names]


async def test_a_trade_without_a_date_asks_for_all_dates(read):
    asked = []
    await breaks(read("trade_id,trade_date", "1,", "2,2040-01-09"), asked=asked)
    assert asked == [pb.ListClearedTradesRequest(page_size=10_000)]


async def test_trades_are_matched_by_id_and_side_over_all_pages(read):
    file = read(
        "Trade ID,Side,Ticker,Quantity,Status",
        *("1.0,BOT,abc,10,", "1,SLD,ABC,10,", "2,b,XYZ,5.50,", "3,b,ABC,1,Busted"),
        *("4,s,ABC,1,", "4,s,ABC,1,", "5,b,ABC,1,"),
    )
    ours = [
        {"trade_id": key, "side": side, "symbol": "ABC", "qty": qty, "status": status}
        for key, side, qty, status in (
            (1, "buy", "10", "confirmed"),
            (1, "sell", "10", "confirmed"),
            (2, "buy", "5", "corrected"),
            (4, "sell", "2", "confirmed"),
            (5, "buy", "1", "busted"),
            (6, "buy", "1", "confirmed"),
        )
    ]
    assert await breaks(file, *ours) == [
        ("2 buy", "symbol", "ABC", "XYZ"),
        ("2 buy", "qty", "5", "5.5"),
        ("4 sell", "row", "present", "2 times"),
        ("5 buy", "row", "missing", "present"),
        ("6 buy", "row", "present", "missing"),
    ]


async def test_the_rows_of_one_obligation_are_added_up_exactly(read):
    tiny = "0.000000000000000001"
    file = read("symbol,net_qty,net_amount", "ABC,4,", f"ABC,6,{tiny}", "ABC,0,1000000000000")
    ours = {"symbol": "ABC", "net_qty": "10", "net_amount": "1000000000000"}
    assert await breaks(file, ours) == [
        ("ABC", "net_amount", "1000000000000", "1000000000000" + tiny[1:])
    ]


@pytest.mark.parametrize(
    ("tolerance", "fields"),
    [("", ["net_qty", "net_amount"]), ("0.009", ["net_qty", "net_amount"]), ("0.01", ["net_qty"])],
)
async def test_the_tolerance_covers_cash_but_no_quantity(read, tolerance, fields):
    file = read("symbol,net_qty,net_amount", "ABC,10.01,100.01")
    ours = {"symbol": "ABC", "net_qty": "10", "net_amount": "100"}
    assert [one[1] for one in await breaks(file, ours, tolerance=tolerance)] == fields


async def test_the_tolerance_covers_balances_in_currencies_only(read):
    file = read("asset,total", "usd,4.99", "ABC,4.99", "EUR,1")
    ours = [{"asset": asset, "total": "5"} for asset in ("USD", "ABC")]
    assert await breaks(file, *ours, tolerance="0.01") == [
        ("ABC", "total", "5", "4.99"),
        ("EUR", "row", "missing", "present"),
    ]
    with refusal("INVALID_FIELD", "tolerance: -0.01 must not be negative"):
        await breaks(file, tolerance="-0.01")


@pytest.mark.parametrize(("name", "column"), [("symbol", "net_qty"), ("asset", "total")])
async def test_an_isin_stands_in_for_a_missing_symbol_or_asset(read, name, column):
    ours = [{name: symbol, column: "1"} for symbol in ("ABC", "XYZ")]
    missing = [("XYZ", "row", "present", "missing")]
    assert await breaks(read(f"isin,{column}", f"{ISIN},1"), *ours) == missing
    assert await breaks(read(f"isin,{name},{column}", "other,ABC,1"), *ours) == missing


async def test_a_file_without_members_cannot_be_compared_with_several(read):
    ours = [{"asset": "USD"}, {"asset": "USD", "member": "alice"}]
    with pytest.raises(OperatorFault, match="the file has no member column"):
        await breaks(read("asset", "USD"), *ours)
    found = await breaks(read("member,asset", "bob,USD"), *ours)
    assert found == [("alice USD", "row", "present", "missing")]


def test_empty_columns_are_named_and_ignored_ones_are_not(read):
    file = read("asset,total,status,age,note", "USD,,,,x", ignored=["note"])
    assert file.warnings == ["column total is empty, so it is not compared"]


@pytest.mark.parametrize(
    ("lines", "problem"),
    [
        (["symbol,qty", "ABC,1"], "needs rows with symbol and net_qty, with trade_id, or with"),
        (["asset,qty,price", "USD,1,1"], "balances have no column price"),
        (["asset,total", "USD,ten"], "row 2, column total"),
        (["asset,total", "USD,1", ",1"], "row 3, column asset: is empty"),
        (["trade_id,qty", "1,1", ",1"], "row 3, column trade_id: is empty"),
        (["trade_id", "1.5"], "row 2, column trade_id"),
        (["trade_id,side", "1,hold"], "row 2, column side"),
        (["trade_id,trade_date", "1,01/09/2040"], "--date-order"),
    ],
)
def test_a_file_that_cannot_be_compared_is_refused(read, lines, problem):
    with pytest.raises(OperatorFault, match=problem):
        read(*lines)


@pytest.mark.parametrize(("order", "date"), [("dmy", "2040-09-01"), ("mdy", "2040-01-09")])
async def test_ambiguous_dates_are_read_in_the_stated_order(read, order, date):
    file = read("trade_id,value date", "1,01/09/2040", date_order=order)
    assert await breaks(file, {"trade_id": 1, "settlement_date": date}) == []
