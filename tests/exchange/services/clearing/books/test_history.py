"""Filters, pages and ranges of the stored trades, journal rows and payments."""

from __future__ import annotations

import pytest

from exchange.model.money.payments import PaymentPosting
from exchange.model.store.shards import id_base
from exchange.model.units import NS_PER_S
from exchange.services.clearing.books import history as history_module
from exchange.services.clearing.books import tables
from exchange.services.clearing.books.history import ORDER_COLUMNS, HistoryFilter
from exchange.services.clearing.books.records import DailyValuation, Leg
from exchange.services.clearing.books.stored import TrackedTable
from tests.exchange.services.clearing.plain_books import PlainBooks
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CAROL,
    NOW_NS,
    PX,
    TODAY,
    XYZ,
)


@pytest.fixture
def venue():
    return PlainBooks(shards=2)


@pytest.fixture
def history(venue):
    """Trade N has the price 100 + N, and is made N seconds after NOW_NS."""
    for number, day, values in (
        (1, 9, {}),
        (2, 9, {"instrument": XYZ, "shard": 1, "buyer": CAROL, "sell_flags": 8}),
        (3, 10, {"seller": CAROL, "buy_flags": 7, "sell_flags": None}),
        (4, 10, {"status": "corrected", "buy_flags": 8}),
        (5, 11, {"status": "busted", "buyer": CAROL, "seller": CAROL}),
    ):
        venue.add_trade(price=100 + number, qty=number, date=f"2040-01-{day:02}", **values)
    return venue.books.history


def numbers(trades):
    return [trade.number for trade in trades]


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        ({"accounts": [CAROL]}, [2, 3, 5]),
        ({"accounts": []}, []),
        ({"accounts": [CAROL], "limit": 2, "newest_first": True}, [5, 3]),
        ({"after": 2, "limit": 2}, [3, 4]),
        ({"after": 3, "newest_first": True}, [2, 1]),
        ({"after": 2**64 - 1}, []),
        ({"after": 2**64 - 1, "newest_first": True, "limit": 1}, [5]),
        ({"start": "2040-01-10"}, [3, 4, 5]),
        ({"end": "2040-01-10"}, [1, 2, 3, 4]),
        ({"start": "2040-01-10", "end": "2040-01-10", "accounts": [BOB]}, [4]),
    ],
)
def test_trades_by_filter(history, wanted, expected):
    assert numbers(history.trades(HistoryFilter(**wanted))) == expected


def test_a_trade_is_found_by_its_id_and_not_by_its_number(history):
    assert numbers(map(history.trade, (1, id_base(1) + 2))) == [1, 2]
    assert [history.trade(key) for key in (2, 6, 2**64 - 1)] == [None] * 3


@pytest.mark.parametrize(
    ("seconds", "first_day", "instruments", "expected"),
    [
        ((2, 4), TODAY, [], [2, 3, 4]),
        ((1, 4), TODAY, [ABC], [1, 3, 4]),
        ((1, 5), "2040-01-10", [ABC, XYZ], [3, 4, 5]),
    ],
)
def test_a_period_includes_both_ends(
    history, monkeypatch, *, seconds, first_day, instruments, expected
):
    monkeypatch.setattr(history_module, "_READ_MAX", 2)
    period = tuple(NOW_NS + one * NS_PER_S for one in seconds)
    assert numbers(history.trades_during(period, first_day, instruments)) == expected


def test_the_flags_of_either_side_select_a_trade(history):
    assert numbers(history.flagged_trades(0, 8)) == [2, 4]
    assert numbers(history.flagged_trades(2, 7)) == [3, 4]


@pytest.mark.parametrize(
    ("after", "through", "at", "price"),
    [
        (0, 5, 0, 104),
        (3, 4, 0, 104),
        (4, 5, 0, 0),
        (0, 2, 0, 101),
        (0, 5, 103, 103),
        (0, 5, 105, 0),
    ],
)
def test_the_last_price_in_a_range_skips_busted_trades(history, after, through, at, price):
    assert history.last_price(ABC, after, through, at=at * PX) == price * PX


def test_the_last_trades_come_newest_first_over_several_reads(venue, monkeypatch):
    monkeypatch.setattr(history_module, "_READ_MAX", 2)
    for qty in range(1, 8):
        venue.add_trade(qty=qty)
    for limit, expected in ((9, [6, 5, 4, 3, 2]), (2, [6, 5])):
        assert [qty for _, qty in venue.books.history.last_trades(ABC, 1, 6, limit)] == expected


def test_trades_are_outdated_by_a_new_day_or_a_split(venue, history):
    assert [history.last_outdated_trade(ABC, day) for day in (TODAY, "2040-01-11")] == [0, 4]
    venue.give(ALICE, 1, ABC, "split")
    venue.give(ALICE, 1, XYZ)
    assert [history.last_outdated_trade(key, "2040-01-10") for key in (ABC, XYZ)] == [5, 2]


def test_only_a_trade_or_a_cost_counts_as_booked(venue):
    venue.add_trade(XYZ)
    venue.books.record("deposit", "", Leg(ALICE, "BTC", 1), 5)
    venue.books.record("deposit", "", Leg(ALICE, "ETH", 1))
    has_booked = venue.books.history.has_booked
    assert [has_booked([XYZ], []), has_booked([], ["BTC"])] == [True, True]
    assert not has_booked([ABC], ["ETH"])


def test_a_row_without_an_amount_is_no_movement(venue):
    for amount in (0, 5, 0, -5):
        venue.give(ALICE, amount)
    entries = venue.books.history.entries
    assert [row.id for row in entries(HistoryFilter(limit=3))] == [1, 2, 3]
    assert [row.id for row in entries(HistoryFilter(limit=2), movements=True)] == [2, 4]


@pytest.mark.parametrize("second_id", [2, id_base(1) + 9])
def test_trades_that_are_stored_by_column_read_like_others(venue, second_id):
    venue.add_trade(qty=3, buy_fee=7, is_deferred=1)
    venue.add_trade(XYZ, id=second_id, buyer=CAROL, is_deferred=1, sell_type=2)
    history = venue.books.history
    rows = list(history.trades(HistoryFilter()))
    history.db.execute(tables.TRADES.delete())
    names = "ts_ns settlement_date is_deferred instrument buyer seller price qty".split()  # noqa: SIM905
    columns = {name: [getattr(row, name) for row in rows] for name in (*names, *ORDER_COLUMNS)}
    amounts = [row.value for row in rows], [7, 0], [0, 0]

    history.add_plain_trades(TODAY, [1, second_id], columns | {"id": [1, 2]}, amounts)

    assert list(history.trades(HistoryFilter())) == rows
    assert history.trade(second_id) == rows[1]


def test_a_days_value_is_changed_without_its_flows(venue):
    history = venue.books.history
    history.add(tables.VALUATIONS, ALICE, TODAY, "USD", "100", "30", "20")
    history.add_value(ALICE, TODAY, "USD", -1)
    history.add_value(ALICE, TODAY, "EUR", 5)
    history.add_value(BOB, TODAY, "USD", 9)
    assert history.valuations(ALICE) == [
        DailyValuation(ALICE, TODAY, "EUR", 5, 0, 0),
        DailyValuation(ALICE, TODAY, "USD", 99, 30, 20),
    ]


def test_a_payment_keeps_its_date_unless_it_gets_a_new_one(venue):
    history = venue.books.history

    def put(key, account, fee, day):
        history.put_payment(PaymentPosting(key, "deposit", account, "USD", "bank", fee=fee), day)

    put("A", ALICE, 1, TODAY)
    put("B", ALICE, 2, TODAY)
    put("C", BOB, 3, TODAY)
    put("A", ALICE, 4, "2040-01-10")
    put("B", ALICE, 5, "")
    for end, expected in ((TODAY, [(TODAY, 5)]), ("2040-01-10", [(TODAY, 5), ("2040-01-10", 4)])):
        assert [(day, one.fee) for day, one in history.payments(ALICE, TODAY, end)] == expected
    assert (history.payment("C").fee, history.payment("D")) == (3, None)


def test_requests_are_found_by_id_and_by_outcome(venue):
    history = venue.books.history
    history.add(tables.REQUESTS, "a", "", "", "done")
    history.add(tables.REQUESTS, "b", "", "NOT_FOUND", "no")
    assert (history.request("b").reason, history.request("c")) == ("NOT_FOUND", None)
    assert history.accepted_requests("done") == {"a"}


def test_a_supposed_value_is_neither_kept_nor_saved(venue):
    table = TrackedTable(venue.books.history.db, "test", int, int)
    table.put(1, 10)
    table.take_changes()
    with table.supposing(1, 11), table.supposing(2, 22):
        assert table == {1: 11, 2: 22}
    assert (table, table.take_changes()) == ({1: 10}, {})


def test_more_records_are_deleted_than_fit_one_statement(venue):
    db = venue.books.history.db
    table = TrackedTable(db, "test", int, int)
    for key in range(2003):
        table.put(key, 1)
    table.save(db)
    table.drop(*range(1, 2003))
    table.save(db)
    assert TrackedTable(db, "test", int, int) == {0: 1}
