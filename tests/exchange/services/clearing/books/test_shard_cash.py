"""On which shard the books see an account's money, and which commands they hold back."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.errors import OperatorFault
from exchange.model.enums import InstrumentStatus
from exchange.model.event import AccountChanged, InstrumentChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.services.clearing.books import fenced, shard_cash, shard_events
from exchange.services.clearing.books.records import Leg
from tests.exchange.services.clearing.plain_books import PlainBooks
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, PX, XYZ


@pytest.fixture
def venue():
    venue = PlainBooks(shards=2)
    venue.books.head.is_by_shard = True
    return venue


def free(venue, asset="USD"):
    return [shard_cash.free_on(venue.books, shard, ALICE, asset) for shard in (0, 1)]


@pytest.mark.parametrize(
    ("security", "arguments", "expected"),
    [
        (0, {}, [67, 25]),
        (0, {"shard": 1}, [60, 32]),
        (0, {"option": XYZ}, [60, 32]),
        (0, {"instrument": ABC, "shard": 1}, [67, 25]),
        (XYZ, {}, [60, 32]),
        (ABC, {"shard": 1}, [67, 25]),
    ],
)
def test_queued_cash_counts_on_the_shard_that_will_get_it(venue, security, arguments, expected):
    books = venue.books
    books.settled.add((ALICE, "USD"), 100)
    books.in_perpetuals.add((ALICE, "USD"), 15)
    books.shard_cash[1, ALICE, "USD"], books.shard_margins[1, ALICE, "USD"] = 30, 5
    assert free(venue) == [60, 25]
    books.settled.add((ALICE, "USD"), 7)
    legs = [Leg(ALICE, "USD", 3), *([Leg(ALICE, f"#{security}", 1)] if security else [])]
    books.queue_transfer("why", legs, arguments, [Leg(ALICE, "USD", 4)])
    assert free(venue) == expected


@pytest.mark.parametrize(
    ("asset", "arriving", "there"), [("USD", 8, 8), ("USD", 11, 10), ("USD", -1, 0), ("BTC", 8, 0)]
)
def test_cash_on_its_way_counts_where_it_arrives_but_coins_do_not(venue, asset, arriving, there):
    books, key = venue.books, (ALICE, asset)
    venue.add_pair("BTC", "USD", 5)
    books.settled.add(key, 100)
    books.in_transit[key], books.arriving[1, ALICE, asset] = 10, arriving
    assert free(venue, asset) == [90, there]


def test_a_symbol_keeps_its_id_when_it_moves_to_another_shard(venue):
    books, share = venue.books, venue.market.instruments[ABC]
    assert shard_events.listing(books, 0, replace(share, status=InstrumentStatus.MOVED)) is None
    moved = shard_events.listing(books, 1, replace(share, instrument_id=7))
    assert (moved.instrument_id, shard_events.book_id(books, 1, 7), books.shard_of(ABC)) == (
        ABC,
        ABC,
        1,
    )


def test_an_account_must_be_the_same_on_every_shard(venue):
    account = venue.market.accounts[ALICE]
    assert shard_events.translated(venue.books, 1, AccountChanged(0, account)) is None
    with pytest.raises(OperatorFault, match="account 11 differs on shard number 1"):
        shard_events.translated(venue.books, 1, AccountChanged(0, replace(account, name="other")))


@pytest.mark.parametrize(("action", "sent"), [("split", "d"), ("merge_indices", "b c d")])
def test_a_refused_command_holds_up_those_that_share_an_instrument(venue, action, sent):
    books = venue.books
    with fenced.in_sequence(books, ABC):
        books.command(action, "a").error = "no"
        with fenced.in_sequence(books, XYZ, 0):
            books.command("close", "b")
    with fenced.in_sequence(books, XYZ):
        books.command("close", "c")
    books.command("close", "d")
    assert [one.reason for _, one in fenced.sendable(books)] == sent.split()


def test_only_what_a_fence_has_refused_is_sent_again(venue):
    commands = [venue.books.command("close", "why") for _ in range(3)]
    commands[0].error = commands[1].error = "no"
    commands[1].was_fenced = commands[2].was_fenced = True
    fenced.retry_fenced(venue.books)
    assert [(one.attempt, one.error) for one in commands] == [(0, "no"), (1, ""), (0, "")]


def test_the_engines_reports_wait_while_the_books_are_ahead_except_a_new_symbol(venue):
    books, share = venue.books, venue.market.instruments[ABC]
    fenced.run_ahead(books, share, [])
    reported, guard = replace(share, symbol="NEW", tick_size=PX), ValuationChanged(ABC, price=PX)

    applied = fenced.set_aside(books, 0, InstrumentChanged(0, reported))

    assert applied.instrument == replace(share, symbol="NEW")
    assert fenced.set_aside(books, 0, guard) is None
    fenced.catch_up(books)
    assert (venue.market.instruments[ABC], venue.market.valuations) == (reported, {ABC: guard})
