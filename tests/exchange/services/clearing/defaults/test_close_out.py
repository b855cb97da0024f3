"""The prices, sales and waterfall of alice's default to bob."""

from __future__ import annotations

from fractions import Fraction

import pytest

from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.model.market.default_fence import DefaultFence
from exchange.model.money.valuation import ValuationChanged
from exchange.services.clearing.books import insured_losses
from exchange.services.clearing.books.records import (
    DefaultCase,
    HouseAccount,
    MemberCollateral,
    WaterfallClaim,
)
from exchange.services.clearing.defaults import close_out, prices, underway
from exchange.services.clearing.defaults.prices import CloseOutPrices
from exchange.services.clearing.defaults.waterfall import Waterfall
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

FENCE = DefaultFence(5, frozenset({1, 3}), frozenset({BOB}), frozenset({ALICE}))


@pytest.fixture
def venue():
    venue = PlainBooks()
    venue.case = venue.books.default_cases.put(1, DefaultCase(TODAY, accounts=[ALICE]))
    venue.books.defaulted.put(1, ("funds", BOB))
    return venue


def rate(venue, base, quote):
    return CloseOutPrices(venue.books, venue.case).rate(base, quote, cash(1))


def waterfall(venue):
    run = Waterfall(venue.books, 1)
    run.use_own_money()
    run.charge_others()
    return [f"{x.layer}: {x.party} {x.amount / cash(1):g} {x.currency}" for x in run.shares]


@pytest.mark.parametrize(
    ("given", "problem"),
    [
        (["EUR/USD"], "'EUR/USD' must be BASE/QUOTE=RATE"),
        (["EUR/USD="], "'EUR/USD=' must be BASE/QUOTE=RATE"),
        (["EUR=1"], "'EUR' is not two currencies"),
        (["EUR/EUR=1"], "'EUR/EUR' is not two currencies"),
        (["EUR/USD=0"], "the rate 0 of EUR/USD must be above 0"),
        (["EUR/USD=1", "eur/usd=2"], "'EUR/USD' has two values"),
        (["EUR/USD=1", "USD/EUR=1"], "give either USD/EUR or EUR/USD"),
        (["CHF/USD=1"], "the venue has no CHF; it has BTC, EUR, GBP, USD"),
        (["EUR/USD=1", "BTC/USD=1", "GBP/USD=1"], "3 are given; the limit is 2"),
    ],
)
def test_stated_rates_that_are_refused(venue, monkeypatch, given, problem):
    monkeypatch.setattr(prices, "STATED_MAX", 2)
    venue.give(BOB, 1, "EUR")
    venue.give(BOB, 1, ABC)
    venue.add_pair("BTC", "USD", 5)
    venue.case.claims = [WaterfallClaim("assessment", "GBP", {3: 1})]
    accepted = prices.parse_rates(venue.books, ["eur/gbp = 1e-18", "BTC/USD=2", "BTC/USD=2"])
    assert accepted == {"EUR/GBP": 1, "BTC/USD": cash(2)}
    with refused(problem, "rates"):
        prices.parse_rates(venue.books, given)


def test_a_rate_follows_the_shortest_chain_and_prefers_stated_quotes(venue):
    euros, coin = venue.add_pair("EUR", "USD", 2), venue.add_pair("BTC", "EUR", 30)
    venue.add_pair("ETH", "USD", 7)
    found = CloseOutPrices(venue.books, venue.case)
    assert (found.rate("BTC", "USD", cash(1)), found.rate_pairs) == (60, {euros, coin})
    assert [rate(venue, "USD", "BTC"), rate(venue, "USD", "CHF")] == [Fraction(1, 60), 0]
    venue.case.rates = {"USD/EUR": cash("0.25")}
    assert rate(venue, "BTC", "USD") == 120
    venue.add_pair("BTC", "USD", 50)
    assert rate(venue, "BTC", "USD") == 50


def test_a_discount_on_a_coin_gives_no_rate_between_its_currencies(venue):
    euros, dollars = venue.add_pair("BTC", "EUR", 30), venue.add_pair("BTC", "USD", 60)
    assert rate(venue, "EUR", "USD") == 2
    venue.case.prices[dollars] = 45 * PX
    assert rate(venue, "EUR", "USD") == 0
    venue.case.prices[euros] = 15 * PX
    assert rate(venue, "EUR", "USD") == 3


@pytest.mark.parametrize("known", ["prices", "fixed"])
def test_a_moving_price_gives_a_rate_only_once_it_is_stated_or_fixed(venue, known):
    pair = venue.add_pair("EUR", "USD", 2)
    venue.market.moving_until[pair] = NOW_NS + 1
    assert rate(venue, "EUR", "USD") == 0
    getattr(venue.case, known)[pair] = 3 * PX
    assert rate(venue, "EUR", "USD") == 3


@pytest.mark.parametrize(
    ("change", "currency"),
    [
        (lambda *_: None, "EUR"),
        (lambda v, _: v.give(ALICE, "-1e-18"), "USD"),
        (lambda v, key: v.case.prices.update({key + 1: PX}), "USD"),
        (lambda v, key: v.market.moving_until.update({key: NOW_NS + 1}), "USD"),
        (lambda v, key: v.change(key, status=InstrumentStatus.RETIRED), "USD"),
    ],
    ids=["oldest", "debt", "stated", "doubtful", "retired"],
)
def test_the_pair_in_which_a_coin_is_sold(venue, change, currency):
    oldest = venue.add_pair("BTC", "EUR", 30)
    venue.add_pair("BTC", "USD", 60)
    change(venue, oldest)
    [(pair, qty)] = CloseOutPrices(venue.books, venue.case).sale_pairs("BTC", cash(3))
    assert (pair.currency, qty) == (currency, 3)


def test_the_prices_that_decide_the_loss_are_those_down_to_the_last_currency(venue):
    euros, coin = venue.add_pair("EUR", "USD", 2), venue.add_pair("BTC", "EUR", 30)
    option = venue.add_call("C", 100)
    venue.market.extras[option] = {2: 7}
    venue.give(ALICE, 3, "BTC")
    venue.give(ALICE, -2, option)
    venue.books.covers[1, "EUR"] = MemberCollateral(cash(4), cash(1))
    venue.books.covers[3, "EUR"] = MemberCollateral(cash(100))
    assert prices.used(venue.books, 1) == {coin: 3, euros: 95, option: 2, ABC: 200, 2: 14}
    venue.case.prices[option] = PX
    assert prices.used(venue.books, 1) == {coin: 3, euros: 95, option: 2}


def test_a_close_out_waits_for_a_price_that_still_moves_or_was_stated_on_another_day(venue):
    books = venue.books
    venue.give(ALICE, 1, ABC)
    venue.market.moving_until[ABC] = NOW_NS
    assert prices.doubt(books, 1) == ("", 0)
    venue.market.moving_until[ABC] = NOW_NS + 1
    why, due_ns = prices.doubt(books, 1)
    assert (why.split(";")[0], due_ns) == (
        "the price of ABC is still following the market",
        NOW_NS + 1,
    )
    venue.case.prices[ABC] = PX
    assert prices.doubt(books, 1) == ("", 0)
    books.head.date = "2040-01-10"
    assert prices.doubt(books, 1) == (
        f"its prices were stated on {TODAY}; repeat `exctl clearing default`",
        0,
    )


@pytest.mark.parametrize("fund", [None, HouseAccount.CAPITAL, HouseAccount.DEFAULT_FUND])
def test_a_coin_is_sold_unless_the_waterfall_has_some(venue, fund):
    venue.add_pair("EUR", "USD", 2)
    venue.add_pair("BTC", "EUR", 30)
    venue.give(ALICE, -3, "BTC")
    if fund:
        venue.give(fund, 1, "BTC")
    close_out.close_out(venue.books, 1)
    assert venue.held(ALICE) == ({"BTC": "-3"} if fund else {"USD": "-180"})
    assert venue.held(BOB) == ({} if fund else {"BTC": "-3", "USD": "180"})


def test_a_bond_is_sold_with_the_interest_of_each_parts_settlement_date(venue):
    bond = venue.add_bond("BND", contract_multiplier=10)  # 60 a year, last paid on 19 July
    venue.give(ALICE, 3, bond)
    venue.owe(ALICE, 6, 0, key=bond, day="2040-01-11")
    venue.owe(ALICE, 12, 0, key=bond, day="2040-01-06")
    venue.owe(CAROL, 50, 0, key=bond)
    interest = (15 * 170 + 6 * 172) // 6
    close_out.close_out(venue.books, 1)
    assert venue.held(ALICE) == {"USD": str(21 * 1000 + interest)}
    assert venue.held(BOB) == {"BND": "21", "USD": str(-21 * 1000 - interest)}


def test_a_future_is_sold_without_cash_and_perpetuals_are_left_to_the_engine(venue):
    future, perpetual = venue.add_future("F"), venue.add("P", AssetClass.FUTURE)
    venue.market.perpetuals[perpetual] = 90 * PX
    venue.give(ALICE, 2, future)
    venue.give(ALICE, 3, perpetual)
    close_out.close_out(venue.books, 1)
    assert (venue.held(ALICE), venue.held(BOB)) == ({"P": "3"}, {"F": "2"})
    *_, last = venue.books.effects.values()
    assert last.arguments == {
        "accounts": [ALICE],
        "successor": BOB,
        "prices": [(perpetual, 90 * PX)],
    }


@pytest.mark.parametrize(("money", "repaid"), [(-5, 0), (0, 5), (30, 20)])
def test_an_insurance_fund_gets_only_what_the_defaulter_has_left(venue, money, repaid):
    books = venue.books
    venue.give(ALICE, money)
    venue.give(HouseAccount.CAPITAL, 100)
    books.covers[1, "USD"] = MemberCollateral(cash(5))
    books.general.insured.update({(key, CAROL, "USD"): cash(20) for key in (ALICE, BOB)})

    shares = waterfall(venue)

    assert "insurance fund: carol/carol 20 USD" in shares
    assert (books.total(CAROL, "USD"), books.total(HouseAccount.CAPITAL, "USD")) == (
        cash(repaid),
        cash(100),
    )
    assert (venue.case.is_settled, list(books.general.insured)) == (
        repaid == 20,
        [(BOB, CAROL, "USD")],
    )


def test_an_insurance_fund_is_repaid_from_another_currency(venue):
    venue.case.rates = {"EUR/USD": cash(3)}
    venue.give(ALICE, 10, "EUR")
    venue.books.general.insured[ALICE, CAROL, "USD"] = cash(20)
    assert waterfall(venue) == [
        "insurance fund: carol/carol 20 USD",
        "defaulter's cash: alice/alice 6.67 EUR",
        "sale of EUR: alice 20.01 USD",
        "insurance fund repaid: carol 20 USD",
    ]
    assert venue.held(ALICE) == {"EUR": "3.33", "USD": "0.01"}


def test_at_midnight_a_fund_keeps_only_its_claims_on_defaulters(venue):
    insured = venue.books.general.insured
    insured.update({(key, CAROL, "USD"): 1 for key in (ALICE, CLIENT)})
    insured_losses.end_day(venue.books)
    assert list(insured) == [(ALICE, CAROL, "USD")]


def test_without_a_rate_nobody_pays_and_the_defaulters_cash_is_held(venue):
    venue.give(ALICE, -7)
    venue.give(ALICE, 5, "EUR")
    venue.give(HouseAccount.CAPITAL, 100)
    assert waterfall(venue) == ["loss: alice 7 USD"]
    assert (venue.held(ALICE), venue.books.covers[1, "EUR"].margin) == ({"USD": "-7"}, cash(5))
    assert not venue.case.is_settled


def command(venue, action, reason="default of alice", **state):
    queued = venue.books.command(action, reason)
    for name, value in state.items():
        setattr(queued, name, value)


@pytest.mark.parametrize(
    ("step", "queued", "kept"),
    [
        ("done", None, ""),
        ("funds", None, ""),
        ("transfer", None, "member payers pools"),
        ("cover", None, "member payers"),
        ("funds", {"action": "check_successor"}, "member payers pools"),
        ("done", {"action": "close"}, "member"),
        ("done", {"action": "close", "reason": "default of bob"}, ""),
        ("port", {"action": "close", "error": "no"}, "member"),
        ("port", {"action": "close", "error": "no", "was_fenced": True}, "member payers"),
    ],
)
def test_a_fence_keeps_only_what_a_default_still_needs(venue, step, queued, kept):
    venue.books.defaulted[1] = step, BOB
    if queued:
        command(venue, **queued)
    needed = (("member", 1), ("payers", BOB), ("pools", ALICE))
    parts = (frozenset({key} if name in kept else ()) for name, key in needed)
    assert underway.still_needed(FENCE, venue.books) == DefaultFence(5, *parts)


def test_a_fence_stays_whole_while_a_defaults_money_is_on_its_way(venue):
    venue.books.defaulted[1] = "cover", BOB
    venue.case.is_recovery, venue.case.margins_ahead = True, {ALICE: {}}
    command(venue, "transfer", "close-out alice")
    smaller = DefaultFence(5, frozenset({1}), frozenset(), FENCE.paused)
    assert underway.still_needed(FENCE, venue.books) == smaller
    command(venue, "transfer", "close-out alice", legs=[(ALICE, "USD", 1)])
    assert underway.still_needed(FENCE, venue.books) == FENCE


@pytest.mark.parametrize(
    ("step", "defaulter", "queued", "is_level"),
    [
        ("port", 3, None, True),
        ("cover", 2, None, True),
        ("port", 2, None, False),
        ("port", 2, {"action": "close", "error": "no"}, True),
        ("port", 2, {"action": "close", "error": "no", "was_fenced": True}, False),
        ("port", 2, {"action": "close", "error": "no", "reason": "other"}, False),
        ("cover", 3, {"action": "exercise"}, False),
        ("cover", 3, {"action": "exercise", "error": "no"}, True),
    ],
)
def test_a_further_default_waits_for_positions_that_still_move(
    venue, step, defaulter, queued, is_level
):
    venue.books.defaulted[1] = step, BOB
    if queued:
        command(venue, **queued)
    assert underway.is_level(venue.books, defaulter) == is_level


def test_a_further_default_waits_for_margin_pools_unless_their_hand_over_is_stuck(venue):
    venue.case.margins_ahead = {ALICE: {}}
    assert not underway.is_level(venue.books, 3)
    command(venue, "transfer", "close-out alice", error="no")
    assert underway.is_level(venue.books, 3)


@pytest.mark.parametrize(
    ("guard", "waits"), [({}, False), ({"is_stale": 1}, True), ({"withheld_price": PX}, True)]
)
def test_a_stale_or_withheld_price_waits_for_an_event(venue, guard, waits):
    venue.give(ALICE, 1, ABC)
    bounds = dict.fromkeys(("price", "low", "high"), 100 * PX)
    venue.market.valuations[ABC] = ValuationChanged(ABC, **bounds, **guard)
    why, due_ns = prices.doubt(venue.books, 1)
    assert ("marks set ABC --mark" in why, due_ns) == (waits, 0)


def test_a_perpetual_needs_a_live_index_and_a_share_a_price(venue):
    key = venue.add("P", AssetClass.FUTURE)
    venue.market.perpetuals[key] = 90 * PX
    venue.give(ALICE, 1, key)
    assert prices.doubt(venue.books, 1) == ("", 0)
    venue.give(ALICE, 1, venue.add("NEW", reference_price=0))
    why, due_ns = prices.doubt(venue.books, 1)
    assert (why.split(";")[0], due_ns) == ("NEW has no price", 0)
    venue.market.lapsed[key] = 1
    why, due_ns = prices.doubt(venue.books, 1)
    assert why.startswith("the index of P is stale; state it with `exctl marks set P --index")
    assert due_ns == 0


@pytest.mark.parametrize("risk", ["", "debt", "future"])
def test_a_customers_holdings_need_a_price_only_if_it_may_be_in_deficit(venue, risk):
    euros, future = venue.add_pair("EUR", "USD", 2), venue.add_future("F")
    share = venue.add("EUROS", currency="EUR")
    venue.give(CLIENT, 3, share)
    venue.give(CLIENT, -1 if risk == "debt" else 1)
    venue.give(CLIENT, int(risk == "future"), future)
    needed = {share: 3, euros: 300} | ({future: 1} if risk == "future" else {})
    assert prices.used(venue.books, 1) == (needed if risk else {})


def test_the_defaulters_obligation_goes_on_at_the_close_out_price_and_a_customers_as_it_was(venue):
    venue.case.prices[ABC] = 90 * PX
    venue.books.ported[CLIENT] = CAROL
    venue.owe(ALICE, 10)
    venue.owe(CLIENT, 0, 7)
    venue.owe(BOB, -3, day="2040-01-10")
    close_out.replace_obligations(venue.books, 1)
    assert {one.id: one.parts for one in venue.books.obligations.values()} == {
        2: {BOB: (-3, cash(300))},
        3: {BOB: (10, cash(-900))},
        4: {CAROL: (0, cash(7))},
    }
