"""Statements as a client gets them. Poppler reads the PDFs."""

from __future__ import annotations

import csv

from exchange.model.enums import OrderFlag
from exchange.services.clearing.accounts.statements import ROWS_MAX

LATER = {"member": "alice", "account": "ivy", "start_date": "2040-01-11"}


async def two_periods(desk):
    """Ivy ends the 10th with 100 shares bought at 100 and worth 104, and 9,990 in cash."""
    await desk.add("NOVA", "equity", "100", isin="US0378331005", mic="XFRA")
    await desk.configure(calendar="weekdays", commissions={"alice": {"bp": 10}})
    await desk.admin.create_account("alice", "ivy")
    await desk.admin.adjust_cash("alice", "ivy", "USD", "20000", reason="wire")
    await desk.shares("bob", "NOVA", 500)
    await desk.trade("alice bob 100 NOVA 100", "ivy")
    await desk.trade("mm1 bob 1 NOVA 104")
    await desk.announce("NOVA", "cash_dividend", 12, amount="0.5")
    await desk.go(11)
    await desk.admin.adjust_cash("alice", "ivy", "USD", "500", reason="Wpłata 送金 #strong[$x$]")
    await desk.client("mm1").submit_order("NOVA", "buy", 40, "110")
    await desk.client("alice").submit_order(
        "NOVA", "sell", 40, account="ivy", flags=OrderFlag.AGENCY
    )
    await desk.go(17)
    await desk.trade("mm1 bob 1 NOVA 107")


async def test_the_summary_of_a_later_period_adds_up(desk):
    await two_periods(desk)
    file = await desk.call("GetStatement", format="csv", **LATER)
    lines = file.content.decode().splitlines()
    assert lines[0].startswith(
        "section,currency,value,net_deposits,realised,unrealised,income,return_percent,asset,"
        "opening,closing,trade_id,trade_date,"
    )
    summary, shares, _, trade, *_ = csv.DictReader(lines)
    expected = {
        "opening_value": "20390.00",
        "net_deposits": "500.00",
        "realised": "391.60",  # 4,400 less 4.40 of commission and 40 % of 10,010
        "unrealised_change": "24.00",  # from 10,400 - 10,010 to 6,420 - 6,006
        "income": "30.00",
        "other_changes": "0.00",
        "value": "21335.60",
    }
    assert {name: summary[name] for name in expected} == expected
    ex_date = await desk.call("GetStatement", format="csv", end_date="2040-01-12", **LATER)
    unpaid = next(csv.DictReader(ex_date.content.decode().splitlines()))
    assert (unpaid["accruals_change"], unpaid["other_changes"]) == ("30.00", "0.00")
    assert (shares["isin"], shares["closing_price"]) == ("US0378331005", "107.00")
    details = [trade[name] for name in ("order_type", "capacity", "venue", "gross_amount")]
    assert details == ["market", "agency", "XFRA", "4400.00"]


async def summary_of(desk, names, **request):
    file = await desk.call("GetStatement", format="csv", **request)
    row = next(csv.DictReader(file.content.decode().splitlines()))
    return [row[name] for name in names.split()]


async def test_delivered_shares_bring_no_gain_of_the_period(desk):
    await desk.add("NOVA", "equity", "100")
    await desk.admin.create_account("alice", "ivy")
    await desk.admin.adjust_cash("alice", "ivy", "USD", "1000", reason="wire")
    await desk.admin.adjust_position("alice", "ivy", "NOVA", 30, price="90", reason="in")
    await desk.go(10)
    await desk.trade("mm1 mm2 1 NOVA 104")
    await desk.admin.adjust_position("alice", "ivy", "NOVA", -10, price="0", reason="out")
    await desk.idle()
    names = "net_deposits unrealised_change unrealised_transferred other_changes value"
    ivy = {"member": "alice", "account": "ivy"}
    # All 30 shares rose by 4 while they were here. They brought 10 each, and 10 of them took 14.
    assert await summary_of(desk, names, **ivy) == [
        "2960.00",
        "120.00",
        "160.00",
        "0.00",
        "3080.00",
    ]
    later = await summary_of(desk, names, start_date="2040-01-10", **ivy)
    assert later == ["-1040.00", "120.00", "-140.00", "0.00", "3080.00"]


async def test_a_late_bust_or_correction_restates_earlier_values(desk):
    await desk.add("NOVA", "equity", "100")
    await desk.configure(commissions={"alice": {"minimum": 5, "per": "order"}})
    await desk.admin.create_account("alice", "ivy")
    await desk.admin.adjust_cash("alice", "ivy", "USD", "5000", reason="wire")
    await desk.client("bob").submit_order("NOVA", "sell", 10, "100")
    await desk.client("bob").submit_order("NOVA", "sell", 20, "101")
    await desk.client("alice").submit_order("NOVA", "buy", 30, "101", account="ivy")
    await desk.trade("mm1 mm2 1 NOVA 104")
    await desk.go(11)
    await desk.admin.bust_trade(1, reason="error")
    await desk.admin.correct_trade(2, price="102", reason="error")
    await desk.idle()
    names = "value accruals accruals_change other_changes"
    for period in ({"end_date": "2040-01-09"}, {"start_date": "2040-01-11"}):
        found = await summary_of(desk, names, member="alice", account="ivy", **period)
        assert found == ["5035.00", "0.00", "0.00", "0.00"]  # 20 x (104 - 102), less commission


async def test_a_document_over_its_limit_is_refused(desk, monkeypatch):
    monkeypatch.setitem(ROWS_MAX, "csv", 2)
    request = {"member": "alice", "format": "csv"}
    for _ in range(2):
        await desk.trade("alice bob 1 ABC 100")
    await desk.call("GetStatement", confirmations=True, **request)
    await desk.refused("holds 2 rows; choose a shorter period", "GetStatement", **request)
    await desk.trade("alice bob 1 ABC 100")
    await desk.refused("holds 2 rows", "GetStatement", confirmations=True, **request)


async def test_unpaid_merger_cash_counts_once(desk):
    await desk.add("NOVA", "equity", "20")
    await desk.trade("alice bob 10 NOVA 20")
    await desk.announce("NOVA", "merger", 12, amount="25", pay_date="2040-01-17")
    await desk.go(12)
    await desk.go(17)
    names = "realised accruals accruals_change other_changes"
    owed = await summary_of(desk, names, member="alice", end_date="2040-01-12")
    assert owed == ["50.00", "250.00", "0.00", "0.00"]
    paid = await summary_of(desk, names, member="alice", start_date="2040-01-13")
    assert paid == ["0.00"] * 4
