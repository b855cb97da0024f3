"""The dry run of alice's default to bob. Every mark is 100."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH, ACCOUNT_TYPE_MARGIN
from exchange.model.enums import AssetClass
from exchange.model.store.namespaces import USERS
from exchange.model.versions.rules_version import RULES_10, RULES_11, RULES_12
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.records import (
    DefaultCase,
    EngineAccrual,
    HouseAccount,
    MemberCollateral,
)
from exchange.services.clearing.settlement.netting import defer
from exchange.services.clearing.succession import preview as dry_run
from exchange.services.clearing.succession.stated import compare_stated
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CLIENT,
    PX,
    TODAY,
    XYZ,
    virtual_time,
)
from tests.exchange.services.clearing.succession.fake_engines import (
    BTC,
    FUT,
    HEIR,
    ISOLATED,
    VenueWithEngines,
    balance,
    holding,
    pool,
    view,
    wallet,
)

CASH, MARGIN = ACCOUNT_TYPE_CASH, ACCOUNT_TYPE_MARGIN
NO_LOSS = "there is no loss"


@pytest.fixture
def venue():
    return VenueWithEngines()


async def preview(venue, *, is_new=True, **terms):
    for key, name in venue.market.members.items():
        venue.market.members.put(key, name)
    venue.keeper.unread.append(venue.books.save)
    request = pb.ClearingDefault(member="alice", successor="bob", **terms) if is_new else None
    return await dry_run.preview(venue.keeper, "alice", request)


async def answer_of(venue, **terms):
    return (await preview(venue, **terms)).answer


async def faults_of(venue, **terms):
    shortfall = (await answer_of(venue, **terms)).shortfall
    return shortfall.removeprefix("the successor bob/bob ").partition("; fund it")[0]


def shares(answer):
    return [f"{one.layer} {one.party} {one.amount}" for one in answer.shares]


def lose(venue, amount):
    """Alice has bought 10 ABC on credit."""
    venue.give(ALICE, 10, ABC)
    venue.give(ALICE, -1000 - amount)


def declare(venue, **terms):
    venue.books.default_cases.put(1, DefaultCase(TODAY, accounts=[ALICE], **terms))
    venue.books.defaulted.put(1, ("funds", BOB))


def open_perpetual(venue, account, qty, *rows, margin=0, **settings):
    """A position in BTC that was entered at 110, with a wallet."""
    venue.give(account, qty, BTC)
    venue.give(account, margin)
    venue.books.count_perpetual(account, BTC, qty * 110 * ONE, margin * ONE)
    rows = rows or [wallet(margin)]
    venue.views[0, account] = view(holding("BTC", qty, 110), pool("BTC", **settings), *rows)


@virtual_time()
async def test_a_preview_says_who_pays_and_changes_nothing(venue):
    lose(venue, 50)
    venue.give(HouseAccount.CAPITAL, 60)
    venue.books.covers.put((3, "USD"), MemberCollateral(default_fund=40 * ONE))

    answer = await answer_of(venue, prices=["ABC=90"])

    assert answer.summary == (
        "Declare alice in default, and close it out to bob at ABC=90. "
        "The price 90 of ABC is 10 % below the valuation price 100. "
        "Customer accounts that move: 1. "
        "Loss (alice) 150 USD; house capital 60 USD; survivors' fund (carol) 40 USD; "
        "assessment (carol) 40 USD; uncovered (alice) 10 USD."
    )
    assert answer.customers == {"client": "client"}
    journal = len(venue.books.history.db.exec_driver_sql("SELECT * FROM clearing_journal").all())
    assert (venue.books.defaulted, venue.books.total(ALICE, f"#{ABC}"), journal) == ({}, 10, 3)


@virtual_time()
async def test_long_lists_are_cut(venue, monkeypatch):
    for name in ("SUMMARY_LINES", "SUMMARY_STATED"):
        monkeypatch.setattr(dry_run, name, 1)
    monkeypatch.setattr(dry_run, "LISTED_MAX", 0)
    lose(venue, 5)

    answer = await answer_of(venue, prices=["XYZ=100"])

    assert answer.summary.endswith(
        "The price 100 of XYZ is the valuation price. Customer accounts that move: 1. "
        "Loss (alice) 5 USD; 1 more lines in `exctl clearing default --preview`."
    )
    assert not answer.customers


@virtual_time()
async def test_a_running_default_lists_the_accounts_that_it_has_opened(venue):
    declare(venue, opened={CLIENT: HEIR})
    venue.home.store(USERS, "ivy", b'{"uid":"1","role":"x","member":"alice","account":"alice"}')
    venue.books.revocable.put("W1", CLIENT)

    answer = await answer_of(venue, is_new=False)

    assert (answer.customers, answer.shortfall) == ({"client": "heir"}, "")
    assert answer.notes == [
        (
            "withdrawal W1 of alice/client cannot be paid; reject it, and the refund follows the "
            "customer"
        ),
        NO_LOSS,
    ]


@pytest.mark.parametrize(("account", "customers"), [("client", 1), ("alice", 0)])
@virtual_time()
async def test_an_investor_makes_a_customer_except_of_the_first_account(venue, account, customers):
    venue.market.put_account(replace(venue.market.accounts[CLIENT], independent=0))
    user = f'{{"uid":"1","role":"x","member":"alice","account":"{account}"}}'
    venue.home.store(USERS, "ivy", user.encode())

    answer = await answer_of(venue)

    assert answer.customer_count == customers
    assert answer.shortfall.partition(",")[0] == (
        "" if customers else "alice/alice has an investor"
    )


@pytest.mark.parametrize(
    ("rules", "is_new", "shortfall", "notes"),
    [
        (RULES_12, True, "shard east is down", 0),
        (RULES_12, False, "shard east is down", 1),
        (RULES_11, True, "", 1),
    ],
)
@virtual_time()
async def test_the_loss_is_unknown_while_a_shard_is_down(rules, is_new, shortfall, notes):
    venue = VenueWithEngines(2, rules)
    venue.shards[1].is_down = True
    if not is_new:
        declare(venue)

    answer = await answer_of(venue, is_new=is_new)

    assert answer.shortfall == shortfall
    assert (
        answer.notes
        == ["the loss is unknown and the close-out waits, as shard east is down"] * notes
    )


@pytest.mark.parametrize("rules", [RULES_11, RULES_12])
@virtual_time()
async def test_a_doubtful_price_delays_a_default_or_with_fences_refuses_it(rules):
    venue = VenueWithEngines(rules=rules)
    venue.give(ALICE, 1, venue.add("NEW", reference_price=0))

    answer = await answer_of(venue)

    found = [line.partition(";")[0] for line in (answer.shortfall, *answer.notes)]
    waits = ["", "the close-out waits, as NEW has no price", NO_LOSS]
    assert found == (["NEW has no price", NO_LOSS] if rules == RULES_12 else waits)


@pytest.mark.parametrize(
    ("rules", "loss", "is_refused", "is_noted"),
    [(RULES_12, 1, True, False), (RULES_11, 1, False, True), (RULES_12, 0, False, False)],
)
@virtual_time()
async def test_withdrawals_are_taken_back_before_others_pay(rules, loss, is_refused, is_noted):
    venue = VenueWithEngines(rules=rules)
    lose(venue, loss)
    venue.books.revocable.put("W1", ALICE)

    answer = await answer_of(venue)

    assert answer.shortfall.endswith("for W1. Use a kill switch meanwhile") == is_refused
    assert any(note.endswith("for W1") for note in answer.notes) == is_noted


@virtual_time()
async def test_without_a_rate_it_is_not_known_who_pays(venue):
    venue.give(ALICE, 5, "EUR")
    venue.give(ALICE, -7)

    assert (await answer_of(venue)).notes == [
        (
            "who pays is not known yet: the waterfall of alice waits for a rate of EUR/USD; repeat "
            "`exctl clearing default` with --rate EUR/USD=RATE"
        )
    ]


@virtual_time()
async def test_the_pair_that_gives_a_rate_is_listed_once(venue):
    venue.add("EURUSD", AssetClass.CRYPTO, base_asset="EUR", reference_price=2 * PX)
    venue.give(ALICE, 5)
    venue.give(ALICE, 1, "EUR")
    venue.give(CLIENT, -1, "EUR")
    venue.give(CLIENT, 9)

    assert (await answer_of(venue)).prices == ["EURUSD=2"]


@pytest.mark.parametrize(
    ("change", "warning"),
    [
        (lambda v: v.books.general.declared.put(BOB, 1), "is the venue's own account"),
        (lambda v: v.books.general.set_fund(BTC, BOB), "is the venue's insurance account"),
        (lambda v: v.books.covers.put((2, "USD"), MemberCollateral(call=1)), "is in a margin call"),
        (
            lambda v: v.views.update({(0, BOB): view(balance(0, call_deadline={"seconds": 1}))}),
            "is in a margin call",
        ),
    ],
)
@virtual_time()
async def test_a_doubtful_successor_is_named(venue, change, warning):
    venue.books.covers.put((3, "USD"), MemberCollateral(call=1))
    change(venue)

    notes = (await answer_of(venue)).notes

    assert [note.partition(",")[0] for note in notes] == [
        f"the successor bob/bob {warning}",
        NO_LOSS,
    ]


@pytest.mark.parametrize(
    ("kind", "cash", "faults"),
    [
        (CASH, 1000, ""),
        (CASH, 999, "lacks 1 USD of cash"),
        (MARGIN, 500, ""),
        (MARGIN, 499, "lacks 1 USD of initial margin"),
        (0, 0, ""),
    ],
)
@virtual_time()
async def test_the_successor_must_afford_what_it_buys(venue, kind, cash, faults):
    lose(venue, 0)
    venue.give(BOB, cash)
    venue.give(BOB, -5, "EUR")  # what it lacked before is no fault of the close-out
    venue.views[0, BOB] = view(account_type=kind)

    assert await faults_of(venue) == faults


@pytest.mark.parametrize(
    ("kind", "faults"), [(CASH, "needs a margin account for XYZ"), (MARGIN, "")]
)
@virtual_time()
async def test_a_cash_account_takes_no_further_short_position(venue, kind, faults):
    venue.give(ALICE, -1, XYZ)
    venue.give(BOB, -1, ABC)
    venue.give(BOB, 1000)
    venue.views[0, BOB] = view(account_type=kind)

    assert await faults_of(venue) == faults


@pytest.mark.parametrize(
    ("kind", "shard", "manual", "unsettled", "lack", "held"),
    [
        (CASH, 1, 300, 0, "300 USD of cash", 300),
        (CASH, 1, 900, 0, "600 USD of cash", 600),
        (CASH, 1, 300, 400, "400 USD of cash", 400),
        (CASH, 0, 300, 0, "", 0),
        (MARGIN, 1, 900, 0, "50 USD of initial margin", 550),
        (MARGIN, 1, 500, 0, "", 0),
    ],
)
@virtual_time()
async def test_cash_on_hold_on_another_shard_is_of_no_use(
    *, kind, shard, manual, unsettled, lack, held
):
    venue = VenueWithEngines(2)
    lose(venue, 0)
    venue.configure(hold_unsettled=True)
    venue.give(BOB, 1000)
    defer(venue.books, venue.market.instruments[XYZ], "2040-01-11", BOB, (0, unsettled * ONE))
    venue.books.holds_on(shard).put((BOB, "USD"), (0, manual * ONE))
    venue.views[0, BOB] = view(account_type=kind)
    venue.views[shard, BOB] = view(balance(600, equity=600, initial_margin=50), account_type=kind)

    expected = f"lacks {lack} (another shard has {held} USD on hold)"
    assert await faults_of(venue) == (expected if lack else "")


@pytest.mark.parametrize(("rules", "lines"), [(RULES_12, []), (RULES_11, ["loss alice 3"])])
@virtual_time()
async def test_with_fences_a_default_collects_commissions_first(rules, lines):
    venue = VenueWithEngines(rules=rules)
    venue.books.accruals.put(("commission", CLIENT, "USD"), -3 * ONE)
    venue.books.engine_accruals.put((0, CLIENT, "USD"), EngineAccrual(3 * ONE, 3 * ONE))
    venue.give(CLIENT, 3)
    venue.give(ALICE, -3)

    assert shares(await answer_of(venue))[:1] == lines


@virtual_time()
async def test_futures_are_settled_at_the_close_out_price(venue):
    for account, qty, price in ((ALICE, 4, 110), (CLIENT, 1, 103), (BOB, 2, 105)):
        venue.give(account, qty, FUT)
        venue.views[0, account] = view(holding("FUT", qty, price), account_type=MARGIN)

    answer = await answer_of(venue)

    assert shares(answer) == [
        "customer's deficit alice/client 3",
        "loss alice 43",
        "uncovered alice 43",
    ]
    assert "lacks 310 USD of initial margin" in answer.shortfall  # half of 600, and bob's loss


@pytest.mark.parametrize(("cash", "faults"), [(100, ""), (99, "lacks 1 USD of cash")])
@virtual_time()
async def test_a_perpetual_takes_the_successors_cash_and_frees_the_defaulters(venue, cash, faults):
    open_perpetual(venue, ALICE, 10, wallet(50, isolated_margin=30), margin=80, mode=ISOLATED)
    venue.give(BOB, cash)

    found = await preview(venue)

    assert (found.paused, found.margins) == ({ALICE, BOB}, {BTC: "100"})
    assert shares(found.answer) == ["loss alice 20", "uncovered alice 20"]
    assert await faults_of(venue) == faults


@pytest.mark.parametrize(
    ("qty", "is_hedge", "faults"),
    [
        (50, False, ""),
        (51, False, "would exceed the tier of its leverage in BTC"),
        (1, True, "is in hedge mode, but needs one-way mode to take over perpetuals"),
    ],
)
@virtual_time()
async def test_the_successors_pool_must_be_able_to_take_the_position(venue, qty, is_hedge, faults):
    open_perpetual(venue, ALICE, qty)
    venue.views[0, BOB] = view(wallet(900, available=900), is_hedge=is_hedge)

    assert await faults_of(venue) == faults
    assert (await preview(venue)).margins == {}


@virtual_time()
async def test_a_customers_perpetual_is_not_sold(venue):
    open_perpetual(venue, CLIENT, 10, margin=200)
    venue.views[0, BOB] = view(is_hedge=True)

    found = await preview(venue)

    assert (found.answer.notes, found.answer.shortfall, found.margins) == ([NO_LOSS], "", {})


@virtual_time()
async def test_under_rules_10_only_the_spare_margin_of_a_perpetual_pays():
    venue = VenueWithEngines(rules=RULES_10)
    open_perpetual(venue, ALICE, 10, wallet(300, transferable=70), margin=300)
    venue.give(ALICE, -100)

    answer = await answer_of(venue)

    assert answer.notes == ["positions in BTC stay: they need rules version 11"]
    assert shares(answer) == ["loss alice 30", "uncovered alice 30"]


def test_stated_terms_are_listed_from_the_least_to_the_most_plausible(venue):
    spread = venue.add("SPREAD", price_offset=1000 * PX, reference_price=1020 * PX)
    venue.add("EURUSD", AssetClass.CRYPTO, base_asset="EUR", reference_price=3 * PX)
    case = DefaultCase(
        prices={ABC: 100 * PX, XYZ: 100 * PX + PX // 2, spread: 1015 * PX},
        rates={"USD/EUR": ONE, "GBP/USD": ONE},
    )

    assert compare_stated(venue.books, case).split("; ") == [
        "the rate 1 of GBP/USD cannot be checked, as there is no market rate",
        "the rate 1 of USD/EUR is 200 % above the market rate 0.33333333",
        "the price 15 of SPREAD is 25 % below the valuation price 20",
        "the price 100.5 of XYZ is 0.5 % above the valuation price 100",
        "the price 100 of ABC is the valuation price",
    ]
