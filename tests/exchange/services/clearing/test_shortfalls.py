"""Which funds are fetched from other shards for a debit, and how a lack is explained."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import call

import pytest

from exchange.api.v1.risk_service_pb2 import Balance
from exchange.client import NotFoundError, UnavailableError
from exchange.model.money.risk import AccountType
from exchange.services.clearing import shortfalls
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.records import Leg
from tests.exchange.services.clearing.service_fakes import (
    ALICE,
    BOB,
    FakeVenue,
    client_error,
    refusal,
)

OF_BOB = {"member": "bob", "account": "bob"}
DEBIT = [Leg(BOB, "USD", -100 * ONE)]


def venue_with(kind=AccountType.MARGIN, **balances):
    """Bob's USD on each shard, as fields of a Balance or as the withdrawable amount."""
    venue = FakeVenue(shards=len(balances))
    venue.market.account_types[BOB] = kind
    for label, held in balances.items():
        row = Balance(currency="USD", **held if isinstance(held, dict) else {"withdrawable": held})
        other = Balance(currency="EUR", cash="999", withdrawable="999", withdrawal_hold="9")
        venue.answers[f"{label}.portfolios"] = [
            SimpleNamespace(account="bob", balances=[other, row])
        ]
    return venue


def moves(venue):
    made = venue.calls.take("transfer_to_shard")
    return [(one.kwargs["from_shard"], one.args[1]) for one in made]


async def cover(venue, legs=DEBIT):
    await shortfalls.cover_debits(venue.ctx, venue.market, venue.home, legs, "a fee")


async def test_only_an_accounts_net_cash_debit_is_fetched(monkeypatch):
    monkeypatch.setattr(shortfalls, "new_id", lambda: "ab" + "c" * 24)
    venue = venue_with(home="0", east="500")
    await cover(
        venue, [*DEBIT, Leg(BOB, "USD", 30 * ONE), Leg(BOB, "#1", -9), Leg(ALICE, "USD", 9)]
    )
    route = {"from_shard": "east", "to_shard": "home", "request_id": "clr-move-" + "c" * 24}
    assert venue.calls.take() == [
        call.home.portfolios("bob", account="bob"),
        call.east.portfolios("bob", account="bob"),
        call.client.transfer_to_shard("USD", "70", reason="for a fee", **route, **OF_BOB),
    ]


@pytest.mark.parametrize(
    ("kind", "here", "expected"),
    [
        (AccountType.CASH, {"cash": "50", "reserved": "10", "in_perpetuals": "20"}, "60"),
        (AccountType.MARGIN, {"cash": "50", "reserved": "10", "in_perpetuals": "20"}, "70"),
        (AccountType.MARGIN, {"cash": "-50", "withdrawable": "5"}, "100"),
        (AccountType.MARGIN, {"cash": "99.999999999999999999"}, "0.000000000000000001"),
    ],
)
async def test_the_free_cash_on_the_shard_is_used_first(kind, here, expected):
    venue = venue_with(kind, home=here, east="500")
    await cover(venue)
    assert moves(venue) == [("east", expected)]


@pytest.mark.parametrize(
    ("east", "expected"),
    [
        ("0", [("west", "100")]),
        ("30", [("east", "30"), ("west", "70")]),
        ("100", [("east", "100")]),
    ],
)
async def test_the_other_shards_give_what_they_have_in_turn(east, expected):
    venue = venue_with(home="0", east=east, west="500")
    await cover(venue)
    assert moves(venue) == expected


async def test_the_next_shard_makes_up_for_a_refused_move():
    venue = venue_with(home="0", east="30", west="500")
    venue.answers["client.transfer_to_shard"] = client_error("INSUFFICIENT_CASH")
    await cover(venue)
    assert moves(venue) == [("east", "30"), ("west", "100")]


@pytest.mark.parametrize(
    ("kind", "west"),
    [(AccountType.CASH, "100"), (AccountType.MARGIN, "40")],
    ids=["cash", "margin"],
)
async def test_a_shard_that_is_down_is_skipped_if_others_pay_or_the_account_can_borrow(kind, west):
    venue = venue_with(kind, home="0", east="500", west=west)
    venue.shards[1].is_down = True
    await cover(venue)
    assert moves(venue) == [("west", west)]


async def test_a_cash_account_waits_for_a_shard_that_is_down():
    venue = venue_with(AccountType.CASH, home="0", east="500", west="40")
    venue.shards[1].is_down = True
    with pytest.raises(UnavailableError, match="shard east is unavailable"):
        await cover(venue)
    assert moves(venue) == [("west", "40")]


@pytest.mark.parametrize(("cash", "expected"), [("-20", [("east", "25")]), ("5", [])])
async def test_an_overdraft_is_covered_together_with_what_orders_reserve(cash, expected):
    venue = venue_with(AccountType.CASH, home={"cash": cash, "reserved": "5"}, east="500")
    await shortfalls.cover_overdraft(venue.ctx, venue.market, venue.home, (BOB, "USD"), "a put")
    assert moves(venue) == expected


async def test_withdrawable_adds_up_the_shards_that_know_the_account():
    venue = venue_with(home="1.5", east="7", west="2")
    venue.answers["east.portfolios"] = client_error("UNKNOWN_ACCOUNT", NotFoundError)
    assert await shortfalls.withdrawable(venue.ctx, OF_BOB, "USD") == 35 * ONE // 10
    assert await shortfalls.withdrawable(venue.ctx, OF_BOB, "CHF") == 0


async def test_collateral_must_be_withdrawable():
    venue = venue_with(home="100")
    await shortfalls.require_at_home(venue.ctx, "bob", "USD", "100")
    for asset, amount, free in (("USD", "100.000000000000000001", "100"), ("CHF", "1", "0")):
        with refusal("FAILED_PRECONDITION", f"cannot post {amount}: {free} is withdrawable"):
            await shortfalls.require_at_home(venue.ctx, "bob", asset, amount)


async def test_the_refusal_of_collateral_names_the_hold_and_the_transfers_that_would_help():
    venue = venue_with(home={"withdrawable": "10", "withdrawal_hold": "4"}, east="30", west="500")
    start = "cannot post 100: 10 is withdrawable (4 is on hold) on the home shard home"
    hint = "; {0} has {1}: run `exctl shard transfer bob bob USD {2} --from {0} --to home`".format
    with refusal("FAILED_PRECONDITION", start + hint("east", 30, 30) + hint("west", 500, 60)):
        await shortfalls.require_at_home(venue.ctx, "bob", "USD", "100")
    venue.shards[1].is_down = True
    with refusal("FAILED_PRECONDITION", start + hint("west", 500, 90)):
        await shortfalls.require_at_home(venue.ctx, "bob", "USD", "100")
