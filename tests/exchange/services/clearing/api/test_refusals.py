"""A request that clearing cannot carry out is refused with its cause, and changes nothing."""

from __future__ import annotations

import json

import pytest

from exchange.client import ClientError
from tests.exchange.services.clearing.rig import january, lines


async def logged_requests(desk):
    return await desk.admin.list_records("clearing.request")


async def refuses(desk, rpc, usual, cases):
    """`cases` has a pattern of each message, and the fields that differ from the `usual` ones."""
    before = await logged_requests(desk)
    for problem, fields in cases:
        await desk.refused(problem, rpc, **usual | fields)
    assert await logged_requests(desk) == before


async def refused_to(desk, member, problem, rpc, **fields):
    with pytest.raises(ClientError, match=problem):
        await desk.of(member).call(rpc, **fields)


def action(kind, **terms):
    return {"action": {"symbol": "ABC", "kind": kind, "ex_date": "2040-01-17", **terms}}


def rules(**patch):
    return {"rules_json": json.dumps(patch)}


async def test_corporate_actions_with_impossible_terms(desk):
    await desk.add("EURO", "equity", "10", currency="EUR")
    await desk.option("PUT", "90", "put")
    await desk.option("EARLY", "90", expiry_time=january(13))
    await desk.option("HELD", "90")
    await desk.trade("alice bob 1 HELD 3")
    cases = [
        ("PUT is a contract, bond or spot pair", action("split", symbol="PUT", ratio="2")),
        ("takes no terms; got amount", action("write_off", amount="1")),
        ("takes amount; got none", action("cash_dividend")),
        ("0 must be positive$", action("cash_dividend", amount="0")),
        ("0 must be positive; for worthless shares", action("merger", amount="0")),
        ("100 must be below the price, 100", action("special_dividend", amount="100")),
        ("1:1 must change the shares", action("split", ratio="1:1")),
        ("not a split", action("split", ratio="2", withholding_percent="15")),
        ("from 0 to 100", action("cash_dividend", amount="1", withholding_percent="100.1")),
        ("from 0 to 100", action("cash_dividend", amount="1", withholding_percent="-1")),
        ("ABC must be another share in USD", action("merger", ratio="1", new_symbol="ABC")),
        ("EURO must be another share in USD", action("merger", ratio="1", new_symbol="EURO")),
        ("would be worth more", action("spin_off", ratio="4", new_symbol="XYZ")),
        ("PUT must be a call on ABC", action("rights", ratio="1", new_symbol="PUT")),
        ("HELD is in use", action("rights", ratio="1", new_symbol="HELD")),
        ("EARLY expires before the ex-date", action("rights", ratio="1", new_symbol="EARLY")),
        ("'A B' must be 1 to 32", action("symbol_change", new_symbol="a b")),
        ("the symbol XYZ is in use", action("symbol_change", new_symbol="xyz")),
        ("is required$", action("write_off", ex_date="", record_date="2040-01-17")),
        ("is required, or the record date", action("split", ratio="2", ex_date="")),
        ("outside the years 1970 to 2199", action("write_off", ex_date="2200-01-01")),
    ]
    no_pay_date = {"ex_date": "", "record_date": "2040-01-19"}
    cases += [
        ("25 % or more", action("stock_dividend", ratio="1:4", **no_pay_date)),
        ("25 % or more", action("split", ratio="5:4", **no_pay_date)),
        ("25 % or more", action("special_dividend", amount="25", **no_pay_date)),
        ("25 % or more", action("spin_off", ratio="1", new_symbol="XYZ", **no_pay_date)),
    ]
    await refuses(desk, "AnnounceCorporateAction", {}, cases)


async def test_an_action_is_announced_once_and_canceled_once(desk):
    dividend = action("cash_dividend", amount="1")
    await desk.do("AnnounceCorporateAction", **dividend)
    await refuses(desk, "AnnounceCorporateAction", dividend, [("action 1 is already a cash", {})])
    assert await desk.do("CancelCorporateAction", action_id=1) == "canceled action 1"
    cases = [("already canceled", {"action_id": 1}), ("no corporate action 2", {"action_id": 2})]
    await refuses(desk, "CancelCorporateAction", {}, cases)

    await desk.do("AnnounceCorporateAction", **dividend)

    assert lines(await desk.rows("ListCorporateActions"), "id status") == [
        "1 canceled",
        "2 announced",
    ]


async def test_rules_that_name_nothing_known(desk):
    await desk.add("FUT", "future", "100", expiry_time=january(31))
    cases = [
        ("write 'abc' as ABC", rules(instruments={"abc": {"cycle": "T+1"}})),
        ("FUT is a future", rules(instruments={"FUT": {"cycle": "T+1"}})),
        ("'MOON' is not weekdays", rules(calendar="MOON")),
        ("'MOON' is not weekdays", rules(instruments={"ABC": {"calendar": "MOON"}})),
        ("'MOON' is not FED", rules(bank_calendar="MOON")),
        ("'MOON' is not FED", rules(instruments={"ABC": {"bank_calendar": "MOON"}})),
        (r"'\$' is not a currency", rules(tier_currency="$")),
        (r"'\$' is not a currency", rules(interest={"$": {}})),
        ("eve", rules(commissions={"eve": {"bp": 1}})),
        ("nowhere", rules(withholding={"alice/nowhere": 15})),
        ("from 0 to 100", rules(withholding={"alice/alice": 101})),
    ]
    await refuses(desk, "SetClearingRules", {}, cases)
    await refuses(desk, "AdvanceBusinessDate", {}, [("only a sandbox", {})])
    await refuses(desk, "ListSettlementInstructions", {}, [("depository=external", {})])


async def test_open_instructions_keep_the_external_depository(desk):
    await desk.configure(depository="external")
    await desk.trade("alice bob 10 ABC 100")
    await desk.do("RunSettlement", through_date="2040-01-11")

    await refuses(desk, "SetClearingRules", rules(depository="builtin"), [("still open", {})])


async def test_a_request_id_serves_one_request(desk):
    first = await desk.do("SetClearingRules", request_id="same", **rules(buy_in_days=1))

    assert await desk.do("SetClearingRules", request_id="same", **rules(buy_in_days=1)) == first
    cases = [("used for another request", rules(buy_in_days=2))]
    await refuses(desk, "SetClearingRules", {"request_id": "same"}, cases)


async def test_money_that_cannot_move(desk):
    await desk.cash("mm1", "100")
    collateral = {"member": "mm1", "currency": "USD", "amount": "1", "purpose": "capital"}
    cases = [
        ("none for capital", {}),
        ("name one for margin", {"member": "", "purpose": "margin"}),
        (r"'\$' is not a code", {"member": "", "currency": "$"}),
        ("cannot move 0 USD", {"purpose": "margin", "amount": "0"}),
        ("100 is withdrawable", {"purpose": "margin", "amount": "100.01"}),
        (" 0 is available", {"purpose": "default_fund", "amount": "-1"}),
    ]
    await refuses(desk, "PostCollateral", collateral, cases)
    move = {"source": "mm1", "target": "capital", "asset": "USD", "amount": "1", "reason": "why"}
    cases = [
        (r"'\$' is not a code", {"asset": "$"}),
        ("0 must be above 0", {"amount": "0"}),
        ("give one line", {"reason": " "}),
        ("give one line", {"reason": "a\x1bb"}),
        ("give one line", {"reason": "x" * 1000}),
        ("is also the source", {"source": "capital"}),
        ("is a customer's account", {}),
        ("no shard 'east'", {"source": "capital", "target": "mm1", "to_shard": "east"}),
        ("the ledger has no EUR", {"source": "custody:a", "target": "custody:b", "asset": "EUR"}),
    ]
    await refuses(desk, "MoveHouseFunds", move, cases)


async def test_buy_ins_need_a_failing_delivery_a_seller_and_a_price(desk):
    await desk.trade("alice bob 10 ABC 100")
    await refuses(desk, "CompensateFail", {"obligation_id": 2}, [("2 is not a failing", {})])
    await desk.do("RunSettlement", through_date="2040-01-11")
    cases = [
        ("no open obligation 3", {"obligation_id": 3}),
        ("obligation 1 is not a failing delivery", {"obligation_id": 1}),
        ("mm1 has no settled, unsold ABC", {}),
        ("ten", {"price": "ten"}),
        ("0 is outside the range of ABC", {"price": "0"}),
    ]
    await refuses(desk, "BuyIn", {"obligation_id": 2, "seller": "mm1", "price": "100"}, cases)


async def test_final_prices_and_exercises_need_a_live_contract(desk):
    await desk.add("FUT", "future", "100", expiry_time=january(31), tick_size="0.25")
    cases = [
        ("ABC is not a future or option", {"symbol": "ABC"}),
        ("100.1 is not a multiple of the tick", {"price": "100.1"}),
    ]
    await refuses(desk, "SetFinalPrice", {"symbol": "FUT", "price": "100"}, cases)
    await refused_to(desk, "alice", "FUT is not a live option", "ExerciseOption", symbol="FUT")


async def test_a_choice_of_lots_needs_an_own_trade_that_is_not_final(desk):
    await desk.cash("alice", "2000")
    await desk.shares("bob", "ABC", 10)
    await desk.trade("alice bob 10 ABC 100")
    await desk.trade("mm1 alice 4 ABC 100")
    for member, problem, fields in [
        ("alice", "either a method, or a trade", {}),
        ("alice", "either a method, or a trade", {"method": "fifo", "trade_id": 2}),
        ("alice", "has no trade 3", {"trade_id": 3}),
        ("bob", "has no trade 2", {"trade_id": 2}),
        ("bob", "trade 2 cannot close lot 'T1'", {"trade_id": 2, "lot_ids": ["T1"]}),
        ("alice", "trade 2 cannot close lot 'T9'", {"trade_id": 2, "lot_ids": ["T1", "t9"]}),
        ("alice", "give 1 to 100 ids", {"trade_id": 2}),
        ("alice", "give 1 to 100 ids", {"trade_id": 2, "lot_ids": ["T1"] * 101}),
    ]:
        await refused_to(desk, member, problem, "SelectTaxLots", **fields)
    choice = {"trade_id": 2, "lot_ids": ["t1"]}
    await desk.go(11)
    answer = await desk.of("alice").call("SelectTaxLots", **choice)
    assert answer.summary == "lot selection: T2 T1"
    await desk.go(12)
    await refused_to(desk, "alice", "became final on 2040-01-11", "SelectTaxLots", **choice)


async def test_listings_that_cannot_be_answered(desk):
    backwards = {"start_date": "2040-01-09", "end_date": "2040-01-08"}
    closed = {"member": "alice", "account": "alice", "status": "closed"}
    for problem, rpc, fields in [
        ("10001 is above 10,000", "ListObligations", {"page_size": 10_001}),
        ("kept per member", "ListObligations", closed),
        ("nowhere", "ListSettledBalances", {"member": "alice", "account": "nowhere"}),
        ("2040-01-08 is before the start", "ListClearedTrades", backwards),
        ("2040-01-08 is before the start", "ListJournalLines", backwards),
        ("is not a code", "ListJournalLines", {"asset": "U\x1bD"}),
        ("is after the day", "GetBalanceSheet", {"start_date": "2040-01-09", "date": "2040-01-08"}),
        ("name the member", "GetPerformance", {}),
        ("trade 1 is not in the books", "GetAccruedInterest", {"trade_id": 1}),
        ("ABC has no bond terms", "GetAccruedInterest", {"symbol": "ABC"}),
    ]:
        await desk.refused(problem, rpc, **fields)
    assert await desk.rows("ListObligations", page_size=10_000) == []


async def test_files_that_cannot_be_reconciled(desk):
    await desk.trade("alice bob 10 ABC 100")
    cases = [
        ("needs rows with symbol and net_qty", {"content": b"symbol,price\nABC,1\n"}),
        ("obligations have no column price", {"content": b"symbol,net_qty,price\nABC,1,1\n"}),
        ("row 3, column symbol.*is empty", {"content": b"symbol,net_qty\nABC,1\n,2\n"}),
        ("is ambiguous|--date-order", {"content": b"trade_id,trade_date\n1,01/09/2040\n"}),
        ("has no member column", {"member": ""}),
        ("-1 must not be negative", {"tolerance": "-1"}),
        ("';' must be . or ,", {"decimal_mark": ";"}),
    ]
    usual = {"member": "alice", "content": b"symbol,net_qty\nABC,10\n"}
    await refuses(desk, "ReconcileFile", usual, cases)
    assert not (await desk.call("ReconcileFile", **usual)).breaks
