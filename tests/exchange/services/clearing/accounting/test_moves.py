"""Which moves of the venue's money are allowed, up to which amount, and what custodians lack."""

from __future__ import annotations

import msgspec
import pytest

from exchange.api.v1 import accounting_service_pb2 as pb
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Account
from exchange.model.money.payments import AssetTerms, Shortfall
from exchange.model.money.risk import AccountType
from exchange.model.store.namespaces import ASSETS, SHORTFALLS
from exchange.services.clearing.accounting import closing, moves, own_accounts, reports, solvency
from exchange.services.clearing.accounting.solvency import CustodyHoldings
from tests.exchange.services.clearing.plain_books import PlainBooks, cash, refused
from tests.exchange.services.clearing.service_fakes import ALICE, BOB, CAROL, TODAY

SECOND = 32
NOTHING_MISSING = CustodyHoldings(set(), [])
SPARE = "the venue can spare"


@pytest.fixture
def venue():
    """The bank holds 100 USD of fees. Carol's first account is the venue's own."""
    venue = PlainBooks(shards=2)
    venue.market.put_account(Account(SECOND, 3, "second"))
    venue.books.general.declared.put(CAROL, 1)
    post(venue, 100, "custody:bank", "house:fees")
    return venue


def post(venue, amount, debit, credit, asset="USD"):
    venue.books.general.post("test", asset, cash(amount), debit=debit, credit=credit)


def request(source="fees", target="alice", amount=1, **values):
    values = {"asset": "USD", "reason": "why"} | values
    return pb.MoveHouseFundsRequest(source=source, target=target, amount=str(amount), **values)


def check(venue, *sides, custody=NOTHING_MISSING, **values):
    move = moves.read(venue.books, request(*sides, **values))
    moves.require_funds(venue.books, move, custody, None)


def assert_limit(venue, source, target, most, why, **values):
    check(venue, source, target, most, **values)
    with refused(f"{why} {most} USD"):
        check(venue, source, target, f"{most}.000000000000000001", **values)


@pytest.mark.parametrize(
    ("values", "problem"),
    [
        ({"asset": "u s"}, "asset: 'U S' is not a code"),
        ({"amount": 0}, "amount: 0 must be above 0"),
        ({"reason": " "}, "reason: give one line of 1 to 150 bytes"),
        ({"reason": "é" * 75 + "e"}, "reason: give one line"),
        ({"reason": "a\0"}, "reason: give one line"),
        ({"target": "House:Fees"}, "target: house:fees is also the source"),
        ({"target": "custody:bank"}, "source: house:fees does not fit"),
        ({"source": "custody:bank"}, "target: alice/alice does not fit"),
        ({"target": "owed:tax"}, "target: owed:tax moves only to or from custody:NAME"),
        ({"source": "due:nobody"}, "source: 'due:nobody' must be MEMBER/ACCOUNT"),
        ({"source": "bob"}, "bob/bob is a customer's account"),
        ({"to_shard": "west"}, "to_shard: there is no shard 'west'"),
        ({"source": "other", "target": "custody:bank", "asset": "EUR"}, "the ledger has no EUR"),
    ],
)
def test_a_move_that_is_refused(venue, values, problem):
    with refused(problem):
        check(venue, **values)


@pytest.mark.parametrize(
    ("source", "target", "sides"),
    [
        ("Payment_Fees", "alice/client", "house:payment-fees to alice/client"),
        ("bad debt", "own:carol/carol", "house:write-offs to carol/carol"),
        ("carol", "insurance:carol/second", "carol/carol to carol/second"),
        ("custody:old", "custody:bank", "custody:old to custody:bank"),
        ("custody:bank", "custody:new", "custody:bank to custody:new (which has nothing so far)"),
    ],
)
@pytest.mark.parametrize("reason", ["x", "é" * 75])
def test_the_names_of_the_sides(venue, source, target, sides, reason):
    move = moves.read(venue.books, request(source, target, "1e-18", reason=reason))
    assert str(move) == f"0.000000000000000001 USD from {sides}"


def test_a_custodian_pays_what_it_holds_and_no_more_than_is_owed(venue):
    assert_limit(venue, "custody:bank", "custody:new", 100, "custody:bank holds")
    post(venue, 30, "custody:bank", "owed:tax")
    assert_limit(venue, "custody:bank", "owed:tax", 30, "owed:tax is")
    check(venue, "custody:unassigned", "custody:bank", 999)
    check(venue, "due:issuers", "custody:bank", 999)
    for source, target in (("custody:old", "other"), ("custody:bank", "owed:deposits")):
        with refused(" 0 USD"):
            check(venue, source, target, "1e-18")


def test_a_source_pays_what_it_has(venue):
    venue.give(CAROL, 40)
    assert_limit(venue, "fees", "capital", 100, "house:fees has")
    assert_limit(venue, "carol", "capital", 40, "carol/carol has")
    with refused("house:other has 0 USD"):
        check(venue, "other", "capital", "1e-18")


def test_losses_are_kept_back_from_what_leaves_the_house(venue):
    post(venue, 30, "house:other", "custody:bank")
    post(venue, 500, "custody:bank", "house:fees", "EUR")
    venue.give(CAROL, 40)
    for target in ("alice", "carol"):
        assert_limit(venue, "fees", target, 70, SPARE)
    venue.give(CAROL, -50)
    assert_limit(venue, "fees", "alice", 60, SPARE)


def test_an_own_account_also_counts_its_own_money_but_no_unpaid_withdrawal(venue):
    post(venue, 130, "house:other", "custody:bank")
    venue.give(CAROL, 40)
    venue.books.general.unpaid.update({(CAROL, "USD"): cash(5), (CAROL, "EUR"): cash(7)})
    venue.books.general.unpaid[BOB, "USD"] = cash(9)
    assert_limit(venue, "carol", "alice", 10, SPARE)
    venue.books.general.declared.put(SECOND, 1)
    check(venue, "carol", "carol/second", 40)


@pytest.mark.parametrize(("kind", "most"), [(AccountType.CASH, 150), (0, 100)])
def test_a_write_off_needs_equity_unless_the_debt_was_already_counted_as_lost(venue, kind, most):
    venue.market.account_types[ALICE] = kind
    venue.give(ALICE, -170)
    venue.books.general.unpaid[ALICE, "USD"] = cash(20)
    assert_limit(venue, "write-offs", "alice", most, "alice/alice owes" if kind else SPARE)


def test_an_insurance_fund_gets_its_money_on_the_shard_of_its_perpetuals(venue):
    books = venue.books

    def shard_of(**values):
        check(venue, "fees", "carol/second", **values)
        moves.plan(books, request("fees", "carol/second", **values))()
        return books.effects.popitem()[1].arguments["shard"]

    assert shard_of() == 0
    books.general.set_fund(venue.add("EAST", AssetClass.FUTURE, shard=1), SECOND)
    books.general.set_fund(venue.add("EUROS", AssetClass.FUTURE, currency="EUR"), SECOND)
    books.general.set_fund(venue.add("OTHER", AssetClass.FUTURE), CAROL)
    assert shard_of() == 1
    books.general.set_fund(venue.add("HOME", AssetClass.FUTURE), SECOND)
    with refused("carol/second has funds on home and east", "to_shard"):
        shard_of()
    assert [shard_of(to_shard=name) for name in ("home", "east")] == [0, 1]


def test_an_unpaid_withdrawal_changes_its_owner_with_the_account(venue):
    general = venue.books.general
    general.unpaid.update({(BOB, "USD"): 5, (ALICE, "USD"): 7})
    for key in ("bob", "99", str(BOB)):
        own_accounts.follow_record(venue.books, key, is_own=True)
    assert [general.balances[name, "USD"] for name in ("owed:withdrawals", "own:bob/bob")] == [
        -5,
        5,
    ]
    assert general.declared.keys() == {BOB, CAROL}


def test_each_custodians_largest_unbooked_shortfall_is_missing(venue):
    venue.books.general.losses["custody:bank", "USD"] = 4
    rows = [("bank", "USD", 9), ("bank", "USD", 7), ("vault", "USD", 2), ("vault", "EUR", 50)]
    custody = CustodyHoldings(set(), [(f"custody:{x}", y, Shortfall(n)) for x, y, n in rows])
    assert (custody.missing(venue.books, "USD"), custody.spare(venue.books, "USD", 10)) == (7, 3)


@pytest.mark.parametrize(
    ("real", "sandbox", "spare"), [("USD", 3, 5), ("USD", -3, 10), ("EUR", 3, 10)]
)
def test_money_without_a_real_custodian_cannot_be_spared(venue, real, sandbox, spare):
    post(venue, 2, "custody:unassigned", "house:fees")
    post(venue, sandbox, "custody:sandbox", "house:fees")
    custody = CustodyHoldings({real, "CHF"}, [])
    assert custody.spare(venue.books, "USD", cash(10)) == cash(spare)
    assert custody.spare(venue.books, "CHF", 10) == 10


def test_custody_is_read_from_the_funding_services_records(venue):
    for asset, custodian in (("USD", "bank"), ("TOY", "sandbox")):
        terms = AssetTerms(asset, custodian, "", 2, "", *[0] * 7, False, 0, False, False)
        venue.home.store(ASSETS, asset, msgspec.json.encode(terms))
    venue.home.store(ASSETS, "BAD", b"{")
    for amount, key in enumerate(("EUR/bank/x", "USD/bank/x", "USD/unassigned/x"), 1):
        venue.home.store(SHORTFALLS, key, msgspec.json.encode(Shortfall(amount)))
    rows = [("custody:bank", "EUR", Shortfall(1)), ("custody:bank", "USD", Shortfall(2))]
    assert solvency.read_custody(venue.ctx.records, "") == ({"USD", "BAD"}, rows)
    assert solvency.read_custody(venue.ctx.records, "USD").shortfalls == rows[1:]


def test_only_negative_equity_in_a_real_asset_raises_the_alarm(venue):
    post(venue, 100, "house:other", "custody:bank")
    post(venue, 5, "house:other", "custody:bank", "TOY")
    assert solvency.insolvency({"USD"}, venue.books) == ""
    post(venue, 1, "house:other", "custody:bank")
    assert solvency.insolvency({"USD"}, venue.books).startswith("the venue owes 1 USD more than")
    venue.books.general.set_open(is_open=False)
    assert solvency.insolvency({"USD"}, venue.books) == ""


@pytest.fixture
def second_day(venue):
    closing.end_day(venue.books)
    venue.books.head.date = "2040-01-10"
    post(venue, 20, "custody:bank", "house:fees")
    post(venue, 7, "custody:bank", "house:fees", "EUR")
    venue.books.save()
    return venue.books


@pytest.mark.parametrize(
    ("values", "head", "figures"),
    [
        ({}, ("2040-01-10", False, TODAY), ("120", "120", "3", "117")),
        ({"start_date": "today"}, ("2040-01-10", False, "2040-01-10"), ("120", "20", "3", "117")),
        ({"date": " Yesterday"}, (TODAY, True, TODAY), ("100", "100", "", "")),
    ],
)
def test_a_balance_sheet_has_the_income_since_its_start(second_day, values, head, figures):
    custody = CustodyHoldings(set(), [("custody:bank", "USD", Shortfall(cash(3)))])
    asked = pb.GetBalanceSheetRequest(asset=" usd", **values)
    answer = reports.balance_sheet(second_day, asked, None, custody)
    [sheet] = answer.sheets
    assert (answer.date, answer.closed, answer.start_date) == head
    assert (sheet.equity, sheet.net_income, sheet.shortfall, sheet.spare) == figures


@pytest.mark.parametrize(
    ("values", "page", "lines", "has_more"),
    [
        ({}, (0, 3), "100 100 7 7 20 20", False),
        ({}, (0, 2), "100 100", True),
        ({}, (1, 1), "100", True),
        ({"asset": " eur"}, (0, 2), "7 7", False),
        ({}, (2**64 - 1, 2), "7 7 20 20", False),
        ({"start_date": "today"}, (0, 9), "7 7 20 20", False),
        ({"start_date": TODAY, "end_date": TODAY}, (0, 9), "100 100", False),
        ({"start_date": "2040-01-11", "end_date": "2040-01-11"}, (0, 9), "", False),
    ],
)
def test_the_journals_last_page_ends_with_today(second_day, values, page, lines, has_more):
    answer = reports.journal(second_day, pb.ListJournalLinesRequest(**values), *page)
    assert [line.debit + line.credit for line in answer.lines] == lines.split()
    assert bool(answer.next_page_token) == has_more


def test_reports_that_are_refused(second_day):
    with refused("2040-01-11 is after the day of the balance sheet", "start_date"):
        reports.balance_sheet(second_day, pb.GetBalanceSheetRequest(start_date="2040-01-11"))
    with refused(f"which runs from {TODAY} to 2040-01-10", "date"):
        reports.house_accounts(second_day, pb.ListHouseAccountsRequest(date="2040-01-08"))
    for field, value in (("end_date", "2040-01-08"), ("asset", "a\0")):
        asked = pb.ListJournalLinesRequest(start_date=TODAY, **{field: value})
        with refused("", field):
            reports.journal(second_day, asked, 0, 9)


@pytest.mark.parametrize(
    ("source", "target", "balances", "earned"),
    [
        ("fees", "capital", {"house:fees": -7, "house:capital": 7}, {}),
        ("carol", "fees", {"own:carol/carol": -7, "house:fees": 7}, {}),
        ("fees", "alice", {"house:fees": -7, "owed:balances": 7}, {"house:other": -7}),
        (
            "write-offs",
            "alice",
            {"house:write-offs": -7, "owed:balances": 7},
            {"house:write-offs": -7},
        ),
        ("custody:bank", "custody:new", {"custody:bank": 7, "custody:new": -7}, {}),
        ("custody:bank", "other", {"custody:bank": 7, "house:other": -7}, {"house:other": -7}),
        ("other", "custody:bank", {"custody:bank": -7, "house:other": 7}, {"house:other": 7}),
    ],
)
def test_what_a_move_books(venue, source, target, balances, earned):
    general = venue.books.general
    general.balances.clear()
    general.earned.clear()

    moves.plan(venue.books, request(source, target, "7e-18"))()

    assert general.balances == {(name, "USD"): credit for name, credit in balances.items()}
    assert general.earned == {(name, "USD"): credit for name, credit in earned.items()}
    lost = -balances.get("house:other", 0)
    assert general.losses == ({("custody:bank", "USD"): lost} if lost else {})
    kinds = [len(venue.journal(kind)) for kind in ("deposit", "withdrawal")]
    assert kinds == [target == "alice", source == "carol"]


def test_an_own_account_pays_with_its_balance_before_the_ledger_has_valued_it(venue):
    venue.books.settled.add((CAROL, "USD"), cash(40))
    assert_limit(venue, "carol", "capital", 40, "carol/carol has")


def test_a_custodian_can_be_named_for_any_asset_of_the_ledger(venue):
    post(venue, 1, "custody:vault", "house:fees", "EUR")
    check(venue, "custody:vault", "custody:bank", asset="eur")
