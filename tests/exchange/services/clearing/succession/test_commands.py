"""The transfers by which a default moves perpetuals and customers. Alice defaults to bob."""

from __future__ import annotations

from unittest.mock import call

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.risk_service_pb2 import Holding
from exchange.model.enums import PositionSide
from exchange.model.money.risk import AccountType
from exchange.model.store.namespaces import DEFAULTERS
from exchange.model.versions.rules_version import RULES_10, RULES_11
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.records import Leg, QueuedCommand
from exchange.services.clearing.succession import commands
from exchange.services.clearing.succession.preview import DefaultPreview
from tests.exchange.services.clearing.service_fakes import (
    ALICE,
    BOB,
    CLIENT,
    PX,
    client_error,
    virtual_time,
)
from tests.exchange.services.clearing.succession.fake_engines import (
    BTC,
    ETH,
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

REASON = "default of alice"


@pytest.fixture
def venue(monkeypatch):
    found = VenueWithEngines(2, RULES_11)
    for name in ("cover_debits", "cover_overdraft"):
        monkeypatch.setattr(commands, name, found.calls.stub(name))
    return found


def steps(venue, outcome=None, attempt=0):
    effect = QueuedCommand(1, "", REASON, attempt=attempt)
    return commands.DefaultCommands(venue.keeper, effect, outcome or pb.ClearingCommandOutcome())


def leg_text(leg):
    side = f" {PositionSide(leg.position_side).name.lower()}" if leg.position_side else ""
    if leg.qty:
        return f"{leg.account} {leg.qty} {leg.symbol} at {leg.price / PX:g}{side}"
    return f"{leg.account} {leg.amount} {leg.asset}{leg.symbol and ' in '}{leg.symbol}{side}"


def transfers(venue, shard="home"):
    made = venue.calls.of(f"{shard}.transfer")
    assert all(one.args[1] == REASON and one.kwargs["allow_overdraft"] for one in made)
    return [list(map(leg_text, one.args[0])) for one in made]


def covered(venue):
    return [(one.args[2].name, one.args[3]) for one in venue.calls.of("debits", "overdraft")]


@virtual_time()
async def test_cash_and_securities_are_ported_on_each_shard(venue):
    cash = balance(100), balance(-3, currency="EUR")
    venue.views[0, CLIENT] = view(*cash, holding("ABC", 5, 90), holding("XYZ", 1, -2))
    venue.views[1, CLIENT] = view(holding("XYZ", -2, 95))

    await steps(venue).port_balances(CLIENT, HEIR, [])

    assert transfers(venue) == [
        [
            *("client -100 USD", "heir 100 USD", "client 3 EUR", "heir -3 EUR"),
            *("client -5 ABC at 90", "heir 5 ABC at 90", "client -1 XYZ at 0", "heir 1 XYZ at 0"),
        ]
    ]
    assert transfers(venue, "east") == [["client 2 XYZ at 95", "heir -2 XYZ at 95"]]
    assert len(venue.calls.of("portfolios")) == 2


@pytest.mark.parametrize(
    ("prices", "price", "cash"),
    [
        ([], 100, ["client -50 USD", "heir 50 USD"]),
        ([(FUT, 95 * PX)], 95, ["client -40 USD", "heir 40 USD"]),
        ([(FUT, 75 * PX)], 75, []),
    ],
    ids=["at the mark", "at a stated price", "a loss of all the cash"],
)
@virtual_time()
async def test_a_future_is_ported_with_its_variation(venue, prices, price, cash):
    venue.views[0, CLIENT] = view(balance(30), holding("FUT", 2, 90))

    await steps(venue).port_balances(CLIENT, HEIR, prices)

    assert transfers(venue) == [[*cash, f"client -2 FUT at {price}", f"heir 2 FUT at {price}"]]


@virtual_time()
async def test_perpetuals_keep_their_entry_price_and_margin(venue):
    venue.views[0, CLIENT] = view(
        balance(130, in_perpetuals=120),
        wallet(40, transferable=40),
        holding("ETH", -3, 90),
        pool("ETH", mode=ISOLATED, isolated_margin=80),
    )

    await steps(venue).port_balances(CLIENT, HEIR, [])

    assert transfers(venue) == [
        [
            *("client -130 USD", "heir 130 USD"),
            *("client 3 ETH at 90", "heir -3 ETH at 90", "heir 80 USD in ETH"),
            *("heir 40 USD in BTC", "client -40 USD in BTC"),
        ]
    ]
    assert not venue.calls.of("move_margin")


@virtual_time()
async def test_each_side_of_a_hedge_reaches_its_side_of_the_new_account(venue):
    isolated = {"mode": ISOLATED, "isolated_margin": 20}
    venue.views[0, HEIR] = view(is_hedge=True)
    venue.views[0, CLIENT] = view(
        Holding(symbol="BTC", qty=1, long_qty=3, short_qty=2),
        pool("BTC", position_side=PositionSide.LONG, notional=300, **isolated),
        pool("BTC", position_side=PositionSide.SHORT, notional=-200, **isolated),
        is_hedge=True,
    )

    await steps(venue).port_balances(CLIENT, HEIR, [])

    assert transfers(venue) == [
        [
            *("client -40 USD", "heir 40 USD"),
            *("client -3 BTC at 100", "heir 3 BTC at 100 long", "heir 20 USD in BTC long"),
            *("client 2 BTC at 100", "heir -2 BTC at 100 short", "heir 20 USD in BTC short"),
        ]
    ]


@pytest.mark.parametrize("rules", [0, RULES_10])
@virtual_time()
async def test_older_rules_empty_a_customers_wallet_only_if_it_has_no_position(venue, rules):
    venue.books.engine_rules.clear()
    venue.books.note_rules(0, rules)
    wallets = wallet(40, transferable=35), wallet(9, currency="EUR")
    venue.views[0, CLIENT] = view(*wallets)
    venue.views[1, CLIENT] = view(*wallets, holding("BTC", 1, 90), pool("BTC"))

    await steps(venue).port_balances(CLIENT, HEIR, [])

    assert venue.calls.of("transfer", "move_margin") == [
        call.home.move_margin("BTC", "-35", member="alice", account="client")
    ]


@pytest.mark.parametrize(("legs_max", "sizes"), [(10, [6]), (8, [6]), (7, [4, 4]), (5, [2, 4, 4])])
@virtual_time()
async def test_a_transfer_is_netted_before_it_is_split(venue, monkeypatch, legs_max, sizes):
    monkeypatch.setattr(commands, "LEGS_MAX", legs_max)
    venue.add_future("FUT2")
    venue.views[0, CLIENT] = view(balance(30), holding("FUT", 2, 90), holding("FUT2", 1, 90))

    await steps(venue).port_balances(CLIENT, HEIR, [])

    assert list(map(len, transfers(venue))) == sizes


@virtual_time()
async def test_a_request_id_repeats_only_for_the_same_legs_and_attempt(venue):
    for cash, attempt in ((1, 0), (1, 0), (2, 0), (1, 1)):
        venue.views[0, CLIENT] = view(balance(cash))
        await steps(venue, attempt=attempt).port_balances(CLIENT, HEIR, [])

    ids = [one.kwargs["request_id"] for one in venue.calls.of("transfer")]
    assert list(map(ids.index, ids)) == [0, 0, 2, 3]


@virtual_time()
async def test_the_successor_buys_perpetuals_and_the_wallet_is_emptied(venue):
    venue.views[0, ALICE] = view(
        wallet(200),
        holding("ABC", 7, 90),
        holding("BTC", 10, 110),
        pool("BTC"),
        holding("ETH", -2, 90),
        pool("ETH", mode=ISOLATED, isolated_margin=50),
    )

    await steps(venue).hand_over_perpetuals([ALICE], BOB, [(BTC, 103 * PX), (ETH, 100 * PX)])

    assert transfers(venue) == [
        [
            *("alice -10 BTC at 103", "bob 10 BTC at 103", "bob 130 USD in BTC"),
            *("alice 2 ETH at 100", "bob -2 ETH at 100", "bob 20 USD in ETH"),
            "alice -130 USD in BTC",  # the wallet, less the loss of 70 on its cross position
        ]
    ]
    debits = [Leg(BOB, "USD", -130 * ONE), Leg(BOB, "USD", -20 * ONE)]
    assert covered(venue) == [("home", debits), ("east", [])]
    assert venue.calls.take_names("debits", "transfer")[:2] == ["cover_debits", "home.transfer"]


@pytest.mark.parametrize(("legs_max", "margins"), [(5, [30]), (4, [10, 20])])
@virtual_time()
async def test_a_sale_and_its_margin_fit_one_transfer(venue, monkeypatch, legs_max, margins):
    monkeypatch.setattr(commands, "LEGS_MAX", legs_max)
    for account, qty in ((ALICE, 1), (CLIENT, 2)):
        venue.views[0, account] = view(wallet(0), holding("BTC", qty, 100), pool("BTC"))

    await steps(venue).hand_over_perpetuals([ALICE, CLIENT], BOB, [(BTC, 100 * PX)])

    assert [legs[-1] for legs in transfers(venue)] == [f"bob {n} USD in BTC" for n in margins]


@virtual_time()
async def test_older_rules_leave_the_positions_and_take_the_spare_margin(venue):
    venue.books.note_rules(0, RULES_10)
    venue.views[0, ALICE] = view(wallet(200, transferable=60), holding("BTC", 1, 90), pool("BTC"))

    await steps(venue).hand_over_perpetuals([ALICE], BOB, [(BTC, 100 * PX)])

    assert venue.calls.of("transfer", "move_margin") == [
        call.home.move_margin("BTC", "-60", member="alice", account="alice")
    ]


@pytest.mark.parametrize(
    ("row", "debit"),
    [
        (balance(30, equity=70, initial_margin=100), 60),
        (balance(-30, equity=70, initial_margin=100), 30),
        (balance(0, equity=70, initial_margin=100), 30),
        (balance(30, equity=100, initial_margin=100), None),
        (balance(-30, equity=-30), None),
    ],
)
@virtual_time()
async def test_a_margin_account_gets_cash_where_it_lacks_initial_margin(venue, row, debit):
    venue.views[1, BOB] = view(row)

    await steps(venue).spread_margin(BOB)

    assert covered(venue) == ([("east", [Leg(BOB, "USD", -debit * ONE)])] if debit else [])


@virtual_time()
async def test_a_cash_account_has_its_overdrafts_covered(venue):
    venue.market.account_types.put(BOB, AccountType.CASH)
    venue.views[1, BOB] = view(balance(-30, initial_margin=100))

    await steps(venue).spread_margin(BOB)

    assert covered(venue) == [("east", (BOB, "USD"))]


@virtual_time()
async def test_the_cash_on_one_shard_is_reported(venue):
    venue.views = {(0, ALICE): view(balance(1)), (1, ALICE): view(balance(9, in_perpetuals=2))}
    outcome = pb.ClearingCommandOutcome()

    await steps(venue, outcome).find_cash(ALICE, 1)

    assert outcome.cash == {"USD": str(7 * ONE)}


@virtual_time()
async def test_payouts_are_stopped_and_allowed_again(venue):
    venue.answers["home.delete_record"] = client_error("UNKNOWN_RECORD")

    await steps(venue).stop_payouts("alice")
    await steps(venue).allow_payouts("alice")

    assert venue.calls.take() == [
        call.home.put_record(DEFAULTERS, "alice", b"1"),
        call.home.delete_record(DEFAULTERS, "alice"),
    ]


@pytest.mark.parametrize(
    ("options", "shortfalls", "is_fenced"),
    [
        ({}, [""], False),
        ({"fences": True}, ["lacks cash"], False),
        ({"fences": True}, ["", ""], True),
        ({"fences": True}, ["", "lacks cash"], True),
    ],
)
@virtual_time()
async def test_a_successor_is_checked_again_behind_its_fence(
    venue, monkeypatch, options, shortfalls, is_fenced
):
    found = [
        DefaultPreview(pb.PreviewDefaultResponse(shortfall=why), set(), {BTC: str(number)})
        for number, why in enumerate(shortfalls)
    ]
    previews, outcome = iter(found), pb.ClearingCommandOutcome()
    venue.answers["preview"] = lambda *_: next(previews)
    monkeypatch.setattr(commands, "preview", venue.calls.stub("preview"))
    monkeypatch.setattr(commands.fence, "put_up", venue.calls.stub("put_up"))
    venue.books.defaulted.put(1, ("funds", BOB))

    await steps(venue, outcome).check_successor(1, **options)

    assert venue.calls.of("put_up") == [call.put_up(venue.keeper, 1, BOB, found[0])] * is_fenced
    assert (outcome.shortfall, outcome.margins) == (shortfalls[-1], {BTC: "1"} if is_fenced else {})
