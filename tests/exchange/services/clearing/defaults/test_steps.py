"""The declaration of alice's default to bob, its waits, and the porting of her customers."""

from __future__ import annotations

from collections import Counter
from decimal import Decimal

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Account
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import RULES_11
from exchange.services.clearing.books import ported
from exchange.services.clearing.books.records import (
    CorporateActionRecord,
    DeclaredReceivables,
    DefaultCase,
    HouseAccount,
    MemberCollateral,
)
from exchange.services.clearing.defaults import porting, procedure
from exchange.services.clearing.defaults.prices import CloseOutPrices
from exchange.services.clearing.defaults.waterfall import Waterfall
from exchange.services.clearing.risk import older_default_replay
from tests.exchange.services.clearing.plain_books import PlainBooks, cash, refused
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CAROL,
    CLIENT,
    NOW_NS,
    PX,
    TODAY,
)

HEIR = 22


@pytest.fixture
def venue():
    return PlainBooks()


def declare(venue, successor="bob", **terms):
    request = pb.ClearingDefault(member="alice", successor=successor, **terms)
    return procedure.declare(venue.books, request)()


def put_case(venue, step, **values):
    venue.books.defaulted.put(1, (step, BOB))
    return venue.books.default_cases.put(1, DefaultCase(TODAY, accounts=[ALICE], **values))


def take_commands(venue):
    effects = venue.books.effects
    actions = [one.action for one in effects.values()]
    effects.drop(*effects)
    return actions


@pytest.mark.parametrize(
    ("change", "terms", "problem"),
    [
        (lambda v: put_case(v, "port"), {}, "alice is already being closed out"),
        (lambda v: v.books.command("suspend", "default of alice"), {}, "already being closed out"),
        (lambda _: None, {"successor": "alice"}, "alice must be a surviving member"),
        (lambda v: v.books.defaulted.put(2, ("done", CAROL)), {}, "bob must be a surviving"),
        (lambda v: v.books.general.declared.put(ALICE, 1), {}, "only the venue's and customers'"),
        (lambda _: None, {"check": {}}, "its fence was lifted meanwhile"),
        (lambda v: v.books.command("exercise", ""), {"check": {}}, "has yet to apply an exercise"),
    ],
)
def test_a_declaration_that_is_refused(venue, change, terms, problem):
    change(venue)
    with refused(problem):
        declare(venue, **terms)


@pytest.mark.parametrize(("successor", "opened"), [("bob", {CLIENT: HEIR}), ("carol", {})])
def test_a_repeat_keeps_the_new_accounts_only_for_the_same_successor(venue, successor, opened):
    flags = dict.fromkeys(("is_recovery", "is_settled", "awaits_refunds", "is_released"), True)
    put_case(venue, "done", opened={CLIENT: HEIR}, **flags)
    declare(venue, successor)
    expected = DefaultCase(TODAY, accounts=[ALICE], opened=opened, is_fenced=True)
    assert venue.books.default_cases == {1: expected}
    assert take_commands(venue) == ["suspend", "stop_payouts"]


def test_a_successor_that_lacks_funds_is_checked_again_after_a_minute(venue):
    books = venue.books
    put_case(venue, "prices")
    procedure.advance(books)
    [check] = books.effects.values()
    take_commands(venue)
    procedure.answer(books, check, pb.ClearingCommandOutcome(shortfall="bob lacks 1 USD"))
    assert books.price_waits == {("default", 1): "the close-out of alice waits, as bob lacks 1 USD"}
    for wait_ns, commands in ((60 * NS_PER_S - 1, []), (60 * NS_PER_S, ["check_successor"])):
        books.now_ns = NOW_NS + wait_ns
        procedure.fall_due(books)
        assert take_commands(venue) == commands
    assert not books.close_outs_due


@pytest.mark.parametrize("step", ["prices", "transfer", "port"])
def test_a_default_waits_for_a_new_successor_if_its_own_defaults(venue, step):
    case = put_case(venue, step, is_recovery=step == "port", fixed={ABC: PX})
    venue.books.defaulted.put(2, ("done", CAROL))
    procedure.advance(venue.books)
    assert (venue.books.defaulted[1], case.is_recovery, case.fixed) == (("prices", BOB), False, {})
    assert "its successor is in default" in venue.books.price_waits["default", 1]
    assert take_commands(venue) == []


def test_a_position_that_arrives_during_a_close_out_is_closed_out_too(venue):
    put_case(venue, "gather")
    venue.give(ALICE, 1, ABC)
    procedure.advance(venue.books)
    assert take_commands(venue) == ["check_successor"]


def test_cash_is_looked_for_on_every_further_shard_and_brought_home():
    venue = PlainBooks(shards=3)
    put_case(venue, "gather")
    procedure.advance(venue.books)
    queued = list(venue.books.effects.values())
    assert [one.arguments for one in queued] == [{"account": ALICE, "shard": n} for n in (1, 2)]
    take_commands(venue)
    procedure.answer(venue.books, queued[1], pb.ClearingCommandOutcome(cash={"USD": "7"}))
    assert [(one.arguments, one.legs[0].amount) for one in venue.books.effects.values()] == [
        ({"shard": 2, "is_funded": True}, -7),
        ({"shard": 0, "is_funded": True}, 7),
    ]


def test_without_fences_others_pay_only_after_the_withdrawals_are_refunded():
    venue = PlainBooks(rules=RULES_11)
    books, case = venue.books, put_case(venue, "cover")
    venue.give(ALICE, -7)
    venue.give(HouseAccount.CAPITAL, 100)
    books.revocable.put("W1", ALICE)
    procedure.advance(books)
    assert books.price_waits["default", 1].endswith("--note TEXT` for W1")
    assert venue.held(ALICE) == {"USD": "-7"}
    books.revocable.drop("W1")
    procedure.advance(books)
    assert (case.awaits_refunds, take_commands(venue)) == (False, ["check_successor"])


@pytest.mark.parametrize(
    ("is_settled", "is_released"), [(True, True), (True, False), (False, True)]
)
def test_a_member_is_reinstated_once_it_has_paid_and_is_released(venue, is_settled, is_released):
    put_case(venue, "done", is_settled=is_settled, is_released=is_released)
    procedure.advance(venue.books)
    gone = [not venue.books.defaulted, not venue.books.default_cases]
    assert gone == [is_settled and is_released] * 2


@pytest.mark.parametrize(
    ("main", "taken", "names"),
    [
        ("c", [], ["c", "c.sub"]),
        ("c", ["c.sub", "c-2"], ["c-3", "c-3.sub"]),
        ("c" * 28, ["c" * 28], ["c" * 26 + "-2", "c" * 26 + "-2.sub"]),
    ],
)
def test_a_customer_gets_the_first_name_that_is_free_with_its_sub_accounts(
    venue, main, taken, names
):
    venue.market.put_account(Account(13, 1, main, independent=1))
    venue.market.put_account(Account(14, 1, f"{main}.sub", parent_id=13))
    for key, name in enumerate(["client", *taken], HEIR):
        venue.market.put_account(Account(key, 2, name))
    put_case(venue, "port", opened={CLIENT: HEIR})
    assert porting.new_names(venue.books, 1) == dict(zip((13, 14), names, strict=True))


def test_a_customers_settings_and_claims_follow_it_to_the_successor(venue):
    books = venue.books
    venue.market.put_account(Account(HEIR, 2, "heir", independent=1))
    case = put_case(venue, "port", opened={CLIENT: HEIR}, unvalued=[[CLIENT]], is_fenced=True)
    venue.configure(withholding={"alice/client": Decimal(15)})
    books.reporting_currencies[CLIENT], books.general.reversed[CLIENT] = "EUR", 1
    books.accruals["interest", CLIENT, "USD"], books.shard_interest[1, CLIENT, "USD"] = 3, 4
    books.interest_days[CLIENT, "USD"] = []
    action = books.actions.put(1, CorporateActionRecord(1, "split", ABC, "ABC", *[TODAY] * 4))
    action.entitled, action.claims, action.deferred = (
        {CLIENT: 5, CAROL: 6},
        {CLIENT: 2},
        {CLIENT: 1},
    )
    assert ported.tax_names(books, CLIENT) == ("alice/client", "bob")

    porting.port(books, 1)

    assert (case.opened, case.unvalued) == ({}, [[HEIR]])
    assert books.rules.withholding["bob/heir"] == 15
    assert ported.tax_names(books, CLIENT) == ("bob/heir", "bob")
    assert (books.reporting_currencies[HEIR], books.general.reversed[HEIR]) == ("EUR", 1)
    assert books.accruals == {("interest", HEIR, "USD"): 3}
    assert books.shard_interest == {(1, HEIR, "USD"): 4}
    assert books.interest_days == {(HEIR, "USD"): []}
    assert (action.entitled, action.claims, action.deferred) == (
        {HEIR: 5, CAROL: 6},
        {HEIR: 2},
        {HEIR: 1},
    )


@pytest.mark.parametrize(("margin", "worth"), [(50, 2 * 100 + 7 + 20), (29, 2 * 100 + 7)])
def test_a_customer_is_worth_its_holdings_receivables_and_sound_pools(venue, margin, worth):
    books, case = venue.books, put_case(venue, "port", unvalued=[[CLIENT]])
    perpetual = venue.add("P", AssetClass.FUTURE)
    venue.market.perpetuals[perpetual] = 100 * PX
    for amount, asset in ((2, ABC), (9, venue.add_future("F")), (3, perpetual), (margin, "USD")):
        venue.give(CLIENT, amount, asset)
    books.count_perpetual(CLIENT, perpetual, cash(330), cash(margin))
    books.owed["dividend"] = DeclaredReceivables(0, "USD", {CLIENT: cash(7), BOB: 1})
    assert porting.worths(books, case) == [([CLIENT], {"USD": cash(worth)})]


@pytest.mark.parametrize(("debt", "left"), [(9, (4, 0)), (25, (0, -10))])
def test_a_customers_debt_is_set_off_against_its_other_currencies(venue, debt, left):
    prices = CloseOutPrices(venue.books, put_case(venue, "port", rates={"EUR/USD": cash("1.5")}))
    worth = Counter(EUR=cash(10), USD=cash(-debt), CHF=1)
    assert porting.net(worth, prices) == {"EUR": cash(left[0]), "USD": cash(left[1]), "CHF": 1}


def test_a_customers_deficit_is_unknown_without_a_rate(venue):
    case = put_case(venue, "cover", unvalued=[[CLIENT]])
    venue.give(CLIENT, 5, "EUR")
    venue.give(CLIENT, -7)
    waterfall = Waterfall(venue.books, 1)
    waterfall.use_own_money()
    assert (waterfall.missing, waterfall.shares, case.unvalued) == ({"EUR/USD"}, [], [[CLIENT]])


def test_a_default_of_release_0_3_closes_out_at_the_marks_and_then_covers_the_loss(venue):
    books = venue.books
    venue.add_pair("BTC", "USD", 30)
    for amount, asset in ((2, ABC), (1, venue.add_future("F")), (3, "BTC"), (-400, "USD")):
        venue.give(ALICE, amount, asset)
    venue.owe(ALICE, 1, -120)
    books.covers.update({(key, "USD"): MemberCollateral(cash(10), cash(40)) for key in (1, 3)})
    venue.give(HouseAccount.CAPITAL, 15)

    def declare_old(successor):
        request = pb.DeclareDefaultRequest(member="alice", successor=successor)
        older_default_replay.declare(books, request)()

    with refused("alice must be a surviving member"):
        declare_old("alice")
    declare_old("bob")
    with refused("alice is already being closed out"):
        declare_old("bob")
    for _ in range(2):
        take_commands(venue)
        older_default_replay.advance(books)

    assert venue.held(BOB) == {"ABC": "3", "F": "1", "BTC": "3", "USD": "-390"}
    assert (venue.held(ALICE), venue.held(CAROL)) == ({}, {"USD": "-25"})
    assert [books.covers[key, "USD"].default_fund for key in (1, 3)] == [0, 0]
