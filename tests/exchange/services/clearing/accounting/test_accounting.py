"""The general ledger. Expected amounts are calculated by hand."""

from __future__ import annotations

import asyncio
import json
import sqlite3
from contextlib import closing

import msgspec
import pytest

from exchange.api.v1.asset_service_pb2 import BookPaymentRequest
from exchange.client import ClientError
from exchange.client.messages import AccountLimits
from exchange.model.money.payments import PaymentPosting
from exchange.model.store.namespaces import CAUSELESS, POSTINGS
from exchange.rpc.catalogue import request_for
from exchange.services.clearing.amounts import ONE
from exchange.services.runtime.hosting import runner
from exchange.services.runtime.state.store_errors import StoreWentBack
from tests import perpetual_rig as perp
from tests.exchange.services.clearing.ledger_checks import check_ledger, sheet_of
from tests.exchange.services.clearing.rig import january, lines, open_desk
from tests.exchange.services.funding.rig import call
from tests.exchange.services.funding.test_store_rewinds import answer
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually


@pytest.fixture
async def desk(tmp_path):
    """The funding service has no open asset, so the tests can book in its name."""
    async with open_desk(tmp_path, "funding") as found:
        yield found


def move(client, words, **more):
    source, target, amount = words.split()
    fields = {"source": source, "target": target, "amount": amount, "asset": "usd", "reason": "r"}
    return call(client, "MoveHouseFunds", **fields | more)


async def earn_fees(desk):
    """Alice pays 10,000 for shares and a fee of 30; Bob's fee is 10."""
    await call(desk.admin, "SetFeeSchedule", schedule={"maker_ppm": 1000, "taker_ppm": 3000})
    await desk.cash("alice", "50000")
    await desk.shares("bob", "ABC", 100)
    await desk.trade("alice bob 100 ABC 100")


async def book(desk, reason, amount):
    leg = {"member": "alice", "account": "alice", "asset": "USD", "amount": amount}
    request = BookPaymentRequest(request_id=reason, leg=leg, reason=reason, allow_overdraft=True)
    await desk.venue.context("funding").client.call(request)


async def post(desk, key, kind, *amounts):
    account = 0 if kind == "costs" else 1
    posting = PaymentPosting(key, kind, account, "USD", "bank", *(x * ONE for x in amounts))
    await desk.admin.put_record(POSTINGS, "new", msgspec.json.encode([posting]))


async def proven(desk):
    statement = (await call(desk.admin, "PublishLiabilities")).signed.statement
    return json.loads(statement)["assets"]["USD"]["total"]


@pytest.mark.promise("back-office/funding.md", "Fees reach `house:payment-fees`")
async def test_payments_reach_custody_once_in_either_order_and_their_fees_the_statement(desk):
    await post(desk, "D1", "deposit", 1000)
    assert (await sheet_of(desk.admin, "USD"))[0] == {
        "custody:bank": "1000",
        "owed:deposits": "1000",
    }
    await book(desk, "deposit D1", "999")
    await book(desk, "withdrawal W1", "-100")
    await book(desk, "withdrawal W2", "-200")
    for _ in range(2):
        await post(desk, "D1", "deposit", 1000, 999, 1)
        await post(desk, "W1", "withdrawal", -95, -100, 5)
        await post(desk, "gas", "costs", -2, 0, -2)
    await desk.do("PostCollateral", member="alice", currency="USD", amount="400")

    held, totals, income = await sheet_of(desk.admin, "USD")
    assert income == {"house:network-fees": "-2", "house:payment-fees": "6"}
    owed = {"owed:balances": "299", "owed:collateral": "400", "owed:withdrawals": "200"}
    assert held == {"custody:bank": "903", **owed, **income}
    assert totals == {"assets": "903", "liabilities": "899", "equity": "4", "customers": "499"}
    statement = (await desk.call("GetStatement", member="alice", format="csv")).content.decode()
    rows = [list(filter(None, x.split(","))) for x in statement.splitlines()]
    assert [x[1:] for x in rows if x[0] == "Payment fees"] == [
        ["USD", "2040-01-09", "deposit", "D1", "-1.00"],
        ["USD", "2040-01-09", "withdrawal", "W1", "-5.00"],
    ]


async def test_a_reversal_is_bad_debt_that_bars_paying_out_fees_and_is_written_off_once(desk):
    await book(desk, "deposit D1", "9000")
    await book(desk, "withdrawal W1", "-8000")
    await post(desk, "W1", "withdrawal", -7995, -8000, 5)
    await book(desk, "reversal D1", "-9000")
    held, totals, _ = await sheet_of(desk.admin, "USD")
    assert (held["house:bad-debt"], totals["equity"], totals["customers"]) == (
        "-8000",
        "-7995",
        "0",
    )

    with pytest.raises(ClientError, match="the venue can spare 0 USD"):
        await move(desk.admin, "house:payment-fees bob 5")
    with pytest.raises(ClientError, match="alice/alice owes 8000 USD"):
        await move(desk.admin, "house:write-offs alice 8001")
    await desk.go(10)
    await move(desk.admin, "house:bad_debt alice 8000")
    _, totals, income = await sheet_of(desk.admin, "USD", start_date="today")
    assert income == {"house:bad-debt": "8000", "house:write-offs": "-8000"}
    assert (totals["equity"], await desk.balances("alice")) == ("-7995", {})


async def test_a_loan_is_no_bad_debt_after_a_repaid_reversal_and_is_not_written_off(desk):
    await book(desk, "reversal D1", "-5")
    await desk.cash("alice", "5")
    await desk.go(10)
    await desk.trade("alice bob 100 ABC 100")

    assert (await sheet_of(desk.admin, "USD"))[0].get("due:customers") == "10000"
    with pytest.raises(ClientError, match="can spare 0 USD"):
        await move(desk.admin, "house:write-offs alice 10000")


async def test_the_debt_of_a_margin_account_that_holds_nothing_is_bad(desk):
    await desk.trade("alice bob 10 ABC 100")
    await desk.trade("bob alice 10 ABC 95")
    limits = AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
    await desk.admin.set_account_limits("alice", "alice", limits)
    await desk.cash("alice", "70", "EUR")
    assert (await sheet_of(desk.admin, "USD"))[0]["due:customers"] == "50"
    leg = {"member": "alice", "account": "alice", "asset": "EUR", "amount": "-70"}
    legs = [leg, {"asset": "EUR", "amount": "70"}]
    await call(desk.admin, "Transfer", legs=legs, reason="r", allow_overdraft=True)

    assert (await sheet_of(desk.admin, "USD"))[0].get("house:bad-debt") == "-50"
    await move(desk.admin, "house:write-offs alice 50", reason="é" * 75)


async def test_a_late_retry_of_a_posting_does_not_undo_the_debit_after_it(desk):
    value = msgspec.json.encode([PaymentPosting("W1", "withdrawal", 1, "USD", "bank")])
    await desk.cash("alice", "100")
    await desk.admin.put_record(POSTINGS, "new", value, request_id="once")
    await book(desk, "withdrawal W1", "-100")
    await desk.admin.put_record(POSTINGS, "new", value, request_id="once")
    assert (await sheet_of(desk.admin, "USD"))[1]["customers"] == "100"


async def test_impossible_postings_are_skipped(desk):
    for key, account in (("W1", -99), ("W2", 2**63), ("W\0", 1)):
        posting = PaymentPosting(key, "withdrawal", account, "USD", "bank", -ONE)
        await desk.admin.put_record(POSTINGS, "new", msgspec.json.encode([posting]))
    assert not (await call(desk.admin, "GetBalanceSheet")).sheets


async def check_lost_commits(desk, monkeypatch, lose):
    """`lose` takes the database back to before a move and a day's end, under the service."""
    monkeypatch.setattr(runner, "STANDBY_S", 0.01)
    await move(desk.admin, "fees mm1 15", request_id="once")
    await desk.go(10)
    await desk.reconcile()
    await asyncio.sleep(0.5)  # a later write would notice the loss before a read could
    lose()

    assert (await answer(lambda: sheet_of(desk.admin, "USD", start_date="today")))[2] == {}
    assert await answer(lambda: move(desk.admin, "fees mm1 15", request_id="once"))
    assert await desk.balances("mm1") == {"USD": "15"}
    service = desk.venue.host.runners["clearing"]
    assert isinstance(service.error, StoreWentBack)
    service.error = None


@pytest.mark.slow
async def test_a_store_that_goes_back_gives_no_wrong_sheet_and_pays_no_move_twice(
    desk, monkeypatch
):
    await earn_fees(desk)
    file = desk.venue.context("clearing").data_dir / "store.sqlite"
    with closing(sqlite3.connect(file)) as db, closing(sqlite3.connect(":memory:")) as image:
        db.backup(image)
        await check_lost_commits(desk, monkeypatch, lambda: image.backup(db))


async def test_a_past_day_stays_as_it_closed_and_a_move_is_no_income(desk):
    await earn_fees(desk)
    first = await sheet_of(desk.admin, "USD")
    await desk.go(11)
    await desk.trade("bob alice 50 ABC 100")
    await call(desk.admin, "SetOwnAccount", owner="mm1")
    for _ in range(2):
        await move(desk.admin, "fees mm1 55", request_id="once")
    await move(desk.admin, "mm1 house:capital 5")
    await move(desk.admin, "custody:unassigned custody:bank 50000")
    await move(desk.admin, "custody:bank house:other 3", reason="bank charge")

    assert first[2] == {"house:fees": "40"}
    assert await sheet_of(desk.admin, "USD", date="yesterday") == first
    held, _, income = await sheet_of(desk.admin, "USD", start_date="2040-01-10")
    assert income == {"house:fees": "20", "house:other": "-3"}
    assert held == {
        "custody:bank": "49997",
        "owed:balances": "49940",
        "house:capital": "5",
        "house:fees": "5",
        "house:other": "-3",
        "own:mm1/mm1": "50",
    }
    rows = await desk.admin.rows(
        request_for("ListJournalLines", end_date="2040-01-09", page_size=3)
    )
    assert lines(rows, "entry kind name debit credit") == [
        "1 deposit custody:unassigned 50000 ",
        "1 deposit owed:balances  50000",
        "2 trading fees owed:balances 40 ",
        "2 trading fees house:fees  40",
    ]
    with pytest.raises(ClientError, match="runs from 2040-01-09 to 2040-01-11"):
        await sheet_of(desk.admin, "USD", date="2040-01-12")


async def test_wrong_moves_are_refused_and_two_cannot_spend_the_same_fees(desk):
    await earn_fees(desk)
    for words, why in {
        "house:fees bob 41": "house:fees has 40 USD",
        "house:fes bob 1": "'house:fes' must be .* house:fees",
        "house:fees bob -1": "above 0",
        "alice house:fees 1": "a customer's account",
        "owed:collateral house:fees 1": "must be MEMBER",
        "owed:tax house:fees 1": "only to or from custody",
        "custody:unassigned bob 1": "bob/bob does not fit",
        "custody:bank custody:cold 1": "custody:bank holds 0 USD",
        "fees house:fees 1": "also the source",
    }.items():
        with pytest.raises(ClientError, match=why):
            await move(desk.admin, words)
    both = [move(desk.admin, "house:fees bob 30") for _ in range(2)]
    outcomes = await asyncio.gather(*both, return_exceptions=True)

    assert sum(isinstance(one, ClientError) for one in outcomes) == 1
    assert (await sheet_of(desk.admin, "USD"))[2] == {"house:fees": "40", "house:other": "-30"}


async def test_a_move_waits_for_a_second_person_without_any_policy(tmp_path):
    async with venue(tmp_path, "clearing", secure=True) as v:
        first, second = [v.client(token=await v.user_token(x, "admin")) for x in ("ada", "bea")]
        await v.admin.adjust_cash("bob", "bob", "USD", "9", reason="wire")
        assert (
            await refusal(move(first, "custody:unassigned custody:bank 9")) == "APPROVAL_REQUIRED"
        )
        (held,) = (await call(second, "ListApprovals")).approvals
        assert held.summary == (
            "Move 9 USD from custody:unassigned to custody:bank "
            "(which has nothing so far). Reason: r"
        )
        assert "custody:bank" not in (await sheet_of(first, "USD"))[0]
        await call(second, "DecideApproval", id=held.id, approve=True)
        await eventually(lambda: has_line(first, "custody:bank"))


async def has_line(client, name):
    return name in (await sheet_of(client, "USD"))[0]


async def open_positions(desk, **where):
    """Alice is long 10 at 100 on an isolated margin of 100, with 400 more in her wallet."""
    await perp.list_perpetual(desk.admin, fund="mm2", **where)
    for member in ("alice", "bob", "mm2"):
        await desk.cash(member, "1000")
    await desk.client("alice").set_leverage(perp.PERP, 10, mode="isolated")
    for member in ("alice", "bob"):
        await desk.client(member).move_margin(perp.PERP, "500")
    await perp.trade(desk.client("alice"), desk.client("bob"), 10, "100")


@pytest.mark.promise(
    "back-office/liabilities.md", "Totals equal the customer line, without own accounts and funds"
)
async def test_the_proof_equals_the_customer_line_also_while_a_pool_has_a_deficit(tmp_path):
    async with open_desk(tmp_path, "funding") as desk:
        await open_positions(desk)
        await desk.cash("mm1", "77")
        await call(desk.admin, "SetOwnAccount", owner="mm1")
        await perp.set_index(desk.admin, "95")
        held, totals, income = await sheet_of(desk.admin, "USD")
        assert (held["insurance:mm2/mm2"], held["own:mm1/mm1"], income) == ("1000", "77", {})
        assert totals["customers"] == await proven(desk) == "2000"

        await desk.admin.close_session(perp.PERP)
        await perp.set_index(desk.admin, "80")  # Bob gains 200, and Alice can lose only 100
        held, totals, _ = await sheet_of(desk.admin, "USD")
        assert totals["customers"] == await proven(desk) == "2100"
        assert held["house:bad-debt"] == "-100"
        await perp.set_index(desk.admin, "100")


async def bad_debt_on(desk, day):
    sheet = await call(desk.admin, "GetBalanceSheet", asset="USD", date=f"2040-01-{day:02}")
    return {line.name: line.amount for line in sheet.sheets[0].lines}.get("house:bad-debt")


async def test_a_past_day_does_not_cover_an_isolated_deficit_with_the_wallet(desk):
    await open_positions(desk)
    await desk.admin.close_session(perp.PERP)
    await perp.set_index(desk.admin, "92")
    await desk.client("alice").move_margin(perp.PERP, "30", isolated=True)
    await perp.set_index(desk.admin, "80")  # a loss of 200 on 130
    await desk.go(11)
    assert [await bad_debt_on(desk, day) for day in (9, 10)] == ["-70", "-70"]
    await perp.set_index(desk.admin, "100")


async def test_a_past_day_does_not_cover_a_wallets_deficit_with_isolated_margin(desk):
    await open_positions(desk)
    await perp.list_perpetual(desk.admin, "CROSS", fund="mm2")
    await perp.trade(desk.client("alice"), desk.client("bob"), 10, "100", "CROSS")
    await desk.admin.close_session("CROSS")
    await perp.set_index(desk.admin, "55", "CROSS")  # a loss of 450 on 400
    await desk.idle()
    await perp.set_index(desk.admin, "103")
    await desk.go(10)
    assert await bad_debt_on(desk, 9) == "-50"
    for symbol in (perp.PERP, "CROSS"):
        await perp.set_index(desk.admin, "100", symbol)


async def test_a_past_day_shows_a_deficit_after_a_change_of_leverage(desk):
    await open_positions(desk)
    await desk.admin.close_session(perp.PERP)
    await desk.go(january(9, 23).replace(minute=30))  # the hourly warning comes after midnight
    await perp.set_index(desk.admin, "80")  # a loss of 200 on 100
    await desk.client("alice").set_leverage(perp.PERP, 20)
    await desk.go(10)
    assert await bad_debt_on(desk, 9) == "-100"
    await perp.set_index(desk.admin, "100")


@pytest.mark.slow
async def test_a_past_day_shows_a_wallets_deficit_after_an_isolated_trade(desk):
    await open_positions(desk)
    await perp.list_perpetual(desk.admin, "CROSS", fund="mm2")
    await perp.trade(desk.client("alice"), desk.client("bob"), 10, "100", "CROSS")
    await desk.admin.close_session("CROSS")
    await desk.go(january(9, 23).replace(minute=30))
    await perp.set_index(desk.admin, "50", "CROSS")  # a loss of 500 on 400
    await perp.trade(desk.client("bob"), desk.client("alice"), 2, "100")  # it frees 20
    await desk.go(10)
    assert await bad_debt_on(desk, 9) == "-80"
    await perp.set_index(desk.admin, "100", "CROSS")


async def test_an_unrealised_gain_changes_owner_without_income(desk):
    await open_positions(desk)
    await perp.set_index(desk.admin, "95")
    await call(desk.admin, "SetOwnAccount", owner="bob")
    held, _, income = await sheet_of(desk.admin, "USD")
    assert (held["own:bob/bob"], income) == ("1050", {})

    await perp.set_index(desk.admin, "93")
    await call(desk.admin, "SetOwnAccount", owner="bob", remove=True)
    assert (await sheet_of(desk.admin, "USD"))[2] == {"own:bob/bob": "20"}


async def test_naming_an_independent_account_as_a_fund_leaves_it_a_customers(desk):
    await open_positions(desk)
    await desk.admin.create_account("mm1", "ann", independent=True)
    await desk.admin.adjust_cash("mm1", "ann", "USD", "500", reason="wire")
    await call(desk.admin, "SetOwnAccount", owner="mm2")
    await perp.set_terms(desk.admin, insurance_member="mm1", insurance_account="ann")

    assert (await sheet_of(desk.admin, "USD"))[1]["customers"] == await proven(desk) == "2500"
    with pytest.raises(ClientError, match="a customer's account"):
        await move(desk.admin, "mm1/ann mm2 500")
    await desk.admin.set_independent("mm1", "ann", independent=False)
    _, totals, income = await sheet_of(desk.admin, "USD")
    assert (totals["customers"], await proven(desk), income) == ("2000", "2000", {})


async def test_books_without_a_ledger_open_it_with_the_same_balances(desk):
    await open_positions(desk)
    await earn_fees(desk)
    await perp.trade(desk.client("bob"), desk.client("alice"), 4, "101")
    await desk.do("PostCollateral", member="alice", currency="USD", amount="400")
    await book(desk, "withdrawal W1", "-100")
    before = await sheet_of(desk.admin, "USD")
    file = desk.venue.context("clearing").data_dir / "store.sqlite"
    await desk.venue.stop("clearing")
    with closing(sqlite3.connect(file)) as db:
        db.executescript(
            "DELETE FROM clearing_state WHERE kind LIKE 'ledger%';"
            "DELETE FROM clearing_ledger; DELETE FROM clearing_payments"
        )
    await desk.venue.restart("clearing")
    await post(desk, "W1", "withdrawal", 0, -100)

    assert await sheet_of(desk.admin, "USD") == (*before[:2], {})


@pytest.mark.slow
async def test_fees_of_both_shards_reach_the_shard_of_a_fund_and_an_outage_is_refused(tmp_path):
    async with open_desk(tmp_path, "shards", start=sharded) as desk:
        await perp.list_perpetual(desk.admin, fund="mm2", shard="s2")
        await earn_fees(desk)
        await desk.trade("alice bob 100 XYZ 25")
        await move(desk.admin, "house:fees mm2 45")
        await perp.list_perpetual(desk.admin, "Y-PERP", fund="mm2", shard="s1")
        with pytest.raises(ClientError, match="has funds on s1 and s2"):
            await move(desk.admin, "house:fees mm2 5")
        await move(desk.admin, "house:fees mm2 5", to_shard="s2")
        await desk.go(10)
        funds = {x.terms.symbol: x.insurance_fund for x in await desk.admin.perpetuals()}
        assert funds == {perp.PERP: "50", "Y-PERP": "0"}
        await check_ledger(desk.admin)

        await desk.venue.stop_shard("s2")
        await eventually(lambda: desk.venue.context("clearing").shards[1].is_down)
        with pytest.raises(ClientError, match="today's ledger is incomplete"):
            await sheet_of(desk.admin, "USD")
        assert (await sheet_of(desk.admin, "USD", date="yesterday"))[2] == {"house:fees": "50"}
        await desk.venue.start_shard("s2")
        await eventually(lambda: not desk.venue.context("clearing").shards[1].is_down)


@pytest.mark.slow
async def test_a_move_that_only_the_home_shard_lost_is_repeated_without_a_second_payment(tmp_path):
    async with open_desk(tmp_path, "shards", start=sharded) as desk:
        await perp.list_perpetual(desk.admin, fund="mm2", shard="s2")
        await earn_fees(desk)
        point = desk.venue.points()["s1"]
        await move(desk.admin, "house:fees mm2 25")
        await desk.idle()
        before = await sheet_of(desk.admin, "USD")
        await desk.venue.take_back("s1", point)
        await desk.venue.rewound()
        assert (await answer(lambda: sheet_of(desk.admin, "USD")))[0]["house:fees"] == "40"
        notices = [text for one in desk.venue.host.statuses() for text in one.notices]
        assert "whose cause was lost: house move" in str(notices)
        records = desk.venue.context("clearing").records
        assert [record.value[:10] for _, record in records.items(CAUSELESS)] == [b"house move"]

        await move(desk.admin, "house:fees mm2 25")
        await desk.idle()
        await eventually(lambda: not records.count(CAUSELESS))
        assert await sheet_of(desk.admin, "USD") == before
        assert (await desk.admin.perpetuals())[0].insurance_fund == "25"


@pytest.mark.slow
async def test_the_venue_withdraws_no_more_than_its_equity(desk):
    await call(desk.admin, "SetFundingAsset", terms={"asset": "USD", "deposit_address": "Bank"})
    await call(desk.admin, "SetOwnAccount", owner="mm1")
    await desk.cash("alice", "1000")
    await desk.cash("mm1", "100")
    await move(desk.admin, "custody:unassigned house:other 30")

    async def withdraw(amount):
        terms = {"member": "mm1", "asset": "USD", "amount": amount, "address": "office"}
        made = await call(desk.admin, "CreateWithdrawal", **terms)
        await call(desk.admin, "ReviewPayment", id=made.payment.id, decision="approve")
        return made.payment.id

    with pytest.raises(ClientError, match="cannot spare 2 USD"):  # no custodian has the money
        await withdraw("2")
    with pytest.raises(ClientError, match="can spare 0 USD"):
        await move(desk.admin, "mm1 bob 1")
    await move(desk.admin, "custody:unassigned custody:manual 1070")
    first = await withdraw("60")
    with pytest.raises(ClientError, match="can spare 8 USD"):
        await move(desk.admin, "mm1 bob 9")
    with pytest.raises(ClientError, match="cannot spare 11 USD"):
        await withdraw("11")
    await withdraw("10")

    await call(desk.admin, "ReconcileCustody", statement=[{"asset": "USD", "balance": "990"}])
    assert (await call(desk.admin, "GetBalanceSheet")).sheets[0].shortfall == "80"
    with pytest.raises(ClientError, match="has reconciled custody"):
        await call(desk.admin, "ReviewPayment", id=first, decision="claim")
    [stop] = (await call(desk.admin, "ListPayoutStops")).stops
    await call(desk.admin, "ReleasePayouts", target="USD", version=stop.version)
    with pytest.raises(ClientError, match="cannot spare 60 USD"):
        await call(desk.admin, "ReviewPayment", id=first, decision="claim")
    with pytest.raises(ClientError, match="can spare 0 USD"):
        await move(desk.admin, "mm1 bob 1")
    await move(desk.admin, "custody:manual house:other 1070")
    alarms = desk.venue.context("clearing").alarms
    await eventually(lambda: "owes 1000 USD more" in alarms.get("insolvent", ""))
    await desk.venue.stop("clearing")
    with pytest.raises(ClientError, match="needs the balance sheet"):
        await withdraw("1")
    await desk.venue.restart("clearing")


@pytest.mark.slow
@pytest.mark.parametrize("edition", ["0.3", "0.4"])
async def test_only_the_new_edition_holds_a_funds_withdrawal_to_the_equity(tmp_path, edition):
    async with open_desk(tmp_path, "funding", edition=edition) as desk:
        await call(desk.admin, "SetFundingAsset", terms={"asset": "USD", "deposit_address": "Bank"})
        await perp.list_perpetual(desk.admin, fund="mm2")
        await desk.cash("mm2", "500")
        terms = {"member": "mm2", "asset": "USD", "amount": "500", "address": "office"}
        made = await call(desk.admin, "CreateWithdrawal", **terms)
        approval = call(desk.admin, "ReviewPayment", id=made.payment.id, decision="approve")
        if edition == "0.4":
            assert await refusal(approval) == "FAILED_PRECONDITION"
        else:
            assert (await approval).payment.state == "approved"
