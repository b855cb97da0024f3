"""A restored backup gets a shard's balances: its engine's, less the changes since the backup."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from exchange.model import event as ev
from exchange.model.enums import AssetClass
from exchange.model.money.perpetual import MarginMoved, PerpetualChanged
from exchange.model.money.risk_event import CashAdjusted
from exchange.services.clearing import shard_migration
from exchange.services.clearing.books.shard_events import book_id
from exchange.services.runtime import Position
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, BOB, CAROL, FakeVenue


def event(kind, **values):
    return kind(**dict.fromkeys(kind.__struct_fields__, 0) | values)


def deposit(amount):
    return event(CashAdjusted, account_id=BOB, currency="USD", amount=amount)


def batch(seq, *events):
    records = [SimpleNamespace(command_no=1, event=one) for one in events]
    return SimpleNamespace(head=SimpleNamespace(last_seq=seq), of_kinds=lambda _: records)


@pytest.fixture
def venue(monkeypatch):
    monkeypatch.setattr(shard_migration, "fees_in", lambda _: {7: (2, 3)})
    venue = FakeVenue(shards=2)
    venue.books.shard_cash[1, BOB, "USD"] = venue.books.shard_margins[1, BOB, "USD"] = 1000
    return venue


async def changes(venue, through, *pages):
    """The changes of cash and margins after event 10."""

    async def stream():
        for batches in pages:
            yield SimpleNamespace(batches=batches, position=Position(batches[-1].head.last_seq))
        pytest.fail("it would wait for events that it does not need")

    venue.answers["east.events"] = lambda *_, **__: stream()
    books = venue.books
    await shard_migration.count_changes(books, venue.shards[1], Position(10), Position(through))
    return books.shard_cash, books.shard_margins


@pytest.mark.parametrize(("through", "total"), [(10, 0), (11, 1), (12, 3), (13, 7)])
async def test_the_changes_end_with_the_snapshots_event(venue, through, total):
    pages = [batch(11, deposit(1))], [batch(12, deposit(2)), batch(13, deposit(4))]
    expected = {(1, BOB, "USD"): total} if total else {}
    assert await changes(venue, through, *pages[: through - 10]) == (expected, {})


async def test_a_perpetual_listed_since_pays_its_fees_from_margin(venue):
    listed = replace(
        venue.market.instruments[ABC], instrument_id=5, symbol="PERP", asset_class=AssetClass.FUTURE
    )
    buy, sell = (SimpleNamespace(account_id=account) for account in (ALICE, BOB))
    events = (
        event(ev.InstrumentChanged, instrument=listed),
        PerpetualChanged(SimpleNamespace(instrument_id=5)),
        event(MarginMoved, account_id=ALICE, instrument_id=5, amount=50),
        event(ev.Trade, trade_id=7, instrument_id=5, buy=buy, sell=sell, price=9, qty=1),
    )
    assert await changes(venue, 11, [batch(11, *events)]) == (
        {(1, ALICE, "USD"): -2, (1, BOB, "USD"): -3},
        {(1, ALICE, "USD"): 48, (1, BOB, "USD"): -3},
    )
    assert venue.market.perpetuals == {book_id(venue.books, 1, 5): 0}


def test_only_that_shards_balances_are_replaced():
    books, scratch = FakeVenue(shards=3).books, FakeVenue(shards=3).books
    books.shard_cash.update({(1, ALICE, "USD"): 9, (1, CAROL, "EUR"): 9, (2, ALICE, "USD"): 9})
    scratch.shard_cash.update({(1, BOB, "USD"): 30, (1, CAROL, "USD"): -5})
    scratch.shard_margins[1, BOB, "USD"] = -4
    engine = SimpleNamespace(cash=lambda: [(ALICE, "USD", 20), (BOB, "USD", 100)])
    shard_migration.take_balances(books, 1, engine, scratch)
    assert books.shard_cash == {
        (1, ALICE, "USD"): 20,
        (1, BOB, "USD"): 70,
        (1, CAROL, "USD"): 5,
        (2, ALICE, "USD"): 9,
    }
    assert books.shard_margins == {(1, BOB, "USD"): 4}
