"""Books that start at any point of an engine's scenario agree with that engine from then on."""

from __future__ import annotations

from collections import Counter
from functools import cache
from unittest import mock

import pytest

from exchange.engine.build import build_engine, genesis_snapshot
from exchange.engine.port import REFERENCE
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import PositionSide
from exchange.model.market.fences import BY_SHARD, EXPIRY_DELAY
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.scenario import parse, run
from exchange.scenario.venue import START_NS, Venue
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.accounting.opening import open_ledger
from exchange.services.clearing.books.engine_balances import compare, open_from, read_shards
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase, HouseAccount, Leg
from exchange.services.clearing.fold import fold
from exchange.services.clearing.rules import Rules
from exchange.services.runtime.cluster.venue_directory import venue_id
from tests.exchange.services.clearing.plain_books import PlainBooks, cash
from tests.exchange.services.clearing.service_fakes import PX
from tests.tidy_source import ROOT

FUTURE = "r8_11_a_future_pays_its_variation_daily"
HEDGE = "r18_13_an_account_holds_a_long_and_a_short"
SCENARIOS = [
    FUTURE,
    HEDGE,
    "r9_4_a_bust_gives_money_and_fees_back",
    "r9_4_a_correction_can_be_corrected",
    "r9_4_a_correction_of_a_future_pays_the_difference",
    "r13_4_an_instrument_becomes_a_pair",
    "r13_5_the_buyer_pays_in_the_coin",
    "r16_2_a_split_converts_amounts",
    "r18_5_cross_and_isolated_pools",
    "r18_10_a_bust_needs_the_money_back",
    "r18_13_funding_and_busts_go_by_side",
    "r18_13_isolated_sides_have_their_own_margin",
]
MARKET = """
instrument ABC tick=0.01 lot=1 ref=100.00
instrument FUT tick=0.01 lot=1 ref=50.00 asset_class=future expiry=+1h
instrument PERP tick=0.01 lot=1 asset_class=future
> perpetual PERP fund=fund tiers=100000:20:2% leverage=10
> mark PERP index=100 valid=+1h
> margin ABC initial=50% maintenance=25%
> mark FUT price=60.00 valid=+10s
> deposit m1 USD 5000
> deposit m2 USD 5000
> move_margin m1 PERP 1000
> move_margin m2 PERP 1000
> new m2 S1 ABC sell 3 @ 101.00
> new m1 B1 ABC buy 3 @ 101.00
> new m2 S2 FUT sell 2 @ 51.00
> new m1 B2 FUT buy 2 @ 51.00
> new m2 S3 PERP sell 1 @ 100.00
> new m1 B3 PERP buy 1 @ 100.00
"""


def venue_after(text):
    with mock.patch.object(Venue, "verify", autospec=True, return_value=[]) as verify:
        run(parse("scenario", text), rules=NEWEST_RULES)
    return verify.call_args.args[0]


@cache
def log_of(name):
    venue = venue_after((ROOT / f"tests/scenarios/{name}.txt").read_text("utf-8"))
    return venue._log  # noqa: SLF001 - a run does not return its log


def follow(name, start):
    return follow_log(log_of(name), start)


def follow_log(log, start):
    """Open books after `start` entries, and yield them and the engine then and after each entry."""
    engine, books = build_engine(REFERENCE), ClearingBooks(PlainBooks().books.history.db, {})
    engine.restore(genesis_snapshot(NEWEST_RULES))
    for entry in log[:start]:
        engine.apply(entry)
    books.head.rules = Rules(calendar="weekdays")
    if start:
        open_from(books, engine, 0)
        open_ledger(books, {0: engine})
    else:
        books.note_rules(0, NEWEST_RULES)
    yield books, engine
    for entry in log[start:]:
        fold(books, [EventBatch(engine.apply(entry))])
        yield books, engine


def breaks(books, engine, others=None):
    found = compare(books, {0: engine} | (others or {})).breaks
    return [(one.item, one.field, int(one.ours) - int(one.theirs)) for one in found]


def state(books):
    market = books.market
    return {
        "ledger": {key: credit for key, credit in closing.now(books).balances.items() if credit},
        "is open": books.general.head.is_open,
        "insured": dict(books.general.funds),
        "expiries": dict(books.expiries),
        "phases": {key: market.phases.get(key) for key in market.instruments},
        "perpetuals": dict(market.perpetuals),
        "isolated": set(books.general.isolated),
        "types": dict(market.account_types),
        "members": dict(market.members),
    }


@pytest.mark.parametrize("name", SCENARIOS)
def test_books_from_a_snapshot_end_as_those_from_the_whole_log(name):
    count, ends = len(log_of(name)), []
    for start in (0, count // 2, count - 3, count - 1, count):
        for books, engine in follow(name, start):
            assert not compare(books, {0: engine}).breaks
        ends.append(state(books))
    assert ends[1:] == ends[:-1]


def trade(number, price):
    return f"> new m2 S{number} ABC sell 1 @ {price}\n> new m1 B{number} ABC buy 1 @ {price}\n"


def opened_at_each_entry(text):
    """The books at the end of a scenario, for each entry at which they can be opened."""
    log = venue_after(text)._log  # noqa: SLF001 - a run does not return its log
    return [list(follow_log(log, start))[-1][0] for start in range(len(log) + 1)]


NEXT_DAY = "> day_ends +1m\ntime +2m\n"
QUOTES = "> new m1 BID ABC buy 1 @ 100.50\n> new m2 ASK ABC sell 1 @ 101.00\n"


@pytest.mark.parametrize(
    ("reference", "steps", "mark"),
    [
        ("ref=100.00", "", 103),
        ("ref=100.00", QUOTES, 103),
        ("ref=100.00", "> mark ABC price=101.00 valid=+1h\n", 103),
        ("ref=100.00", NEXT_DAY + "> update ABC ref=90.00\n", 90),
        ("ref=100.00", "> bust T1\n", 100),
        ("ref=103.00", "> correct T1 price=101.00\n", 101),
        ("ref=100.00", "> correct T1 price=101.00\n> bust T1\n", 100),
        ("ref=100.00", trade(2, "103.00") + "> bust T1\n", 103),
        ("ref=100.00", trade(2, "103.00") + "> correct T1 price=95.00\n", 103),
        ("ref=100.00", trade(2, "102.00") + "> bust T1\n", 102),
        ("ref=100.00", trade(2, "102.00") + "> bust T2\n", 103),
        ("ref=100.00", trade(2, "102.00") + "> bust T1\n> bust T2\n", 100),
        ("ref=100.00", trade(2, "105.00") + NEXT_DAY + trade(3, "107.00") + "> bust T3\n", 104),
        (
            "ref=100.00",
            "> update ABC ref=90.00\n> bust T1\n> update ABC ref=103.00\n"
            + trade(2, "104.00")
            + "> bust T2\n",
            103,
        ),
        ("", trade(2, "102.00") + "> bust T2\n", 103),
        ("", "> bust T1\n", 0),
    ],
)
def test_books_opened_at_any_entry_have_the_mark_of_the_standing_trades(reference, steps, mark):
    text = f"instrument ABC tick=0.01 lot=1 {reference}\n" + trade(1, "103.00") + steps
    assert {books.market.marks.get(1, 0) for books in opened_at_each_entry(text)} == {mark * PX}


def test_a_bust_of_a_trade_from_before_the_opening_revises_an_expiry():
    text = (
        "instrument ABC tick=0.01 lot=1 ref=100.00\n"
        "instrument CALL tick=0.01 lot=1 asset_class=option contract_multiplier=100 "
        "underlying=ABC expiry=+1h strike=100 option_type=call\n"
        f"{trade(1, '103.00')}time +3601s\n> deposit m1 USD 1\n> bust T1\n"
    )
    assert {books.fixings[2] for books in opened_at_each_entry(text)[:-1]} == {(0, 1)}


def first_with(name, table):
    """The books and the engine once a table has a row, and that row's account as it is shown."""
    books, engine = next(both for both in follow(name, 0) if getattr(both[0], table))
    key = min(getattr(books, table))
    account = books.market.accounts[key[0]]
    return books, engine, key, f"{books.market.members[account.member_id]} {account.name}"


def test_each_kind_of_difference_is_a_break():
    books, engine, (account, key, side), who = first_with(HEDGE, "position_sides")
    listed = books.market.instruments[key]
    qty, cost = books.position_sides[account, key, side]
    books.settled.add((account, listed.currency), cash(1))
    books.in_perpetuals.add((account, listed.currency), cash(2))
    books.perpetual_costs.add((account, key), cash(3))
    books.put_side(account, key, side, (qty, cost + cash(4)))

    found = compare(books, {0: engine})

    assert found.seq == engine.next_event_seq - 1
    assert [(x.item, x.field, cash(x.ours) - cash(x.theirs)) for x in found.breaks] == [
        (f"{who} {listed.currency}", "total", cash(1)),
        (f"{who} {listed.currency}", "in_perpetuals", cash(2)),
        (f"{who} {listed.symbol}", "cost", cash(3)),
        (f"{who} {listed.symbol} {PositionSide(side).name.lower()}", "cost", cash(4)),
    ]


def test_what_a_default_has_booked_ahead_of_the_engine_is_no_break():
    books, engine, (account, key, side), _ = first_with(HEDGE, "position_sides")
    listed = books.market.instruments[key]
    ahead = {"booked_ahead": {account: {key: 5}}, "margins_ahead": {account: {key: 7}}}
    books.default_cases.put(1, DefaultCase(**ahead))
    books.settled.add((account, listed.currency), 5)
    books.count_perpetual(account, key, 5 + 2 * 3 * listed.cash_scale, 5 + 7)
    books.put_side(account, key, side, (0, 0))
    books.post("close-out", "", [Leg(account, f"#{key}", 2, 3)])
    assert breaks(books, engine) == []


def test_a_queued_transfer_is_a_break_only_once_it_is_refused():
    books, engine, (account, _), who = first_with(FUTURE, "future_costs")
    books.settled.add((account, "CHF"), cash(3))
    legs = [Leg(account, "CHF", cash(1))], [Leg(account, "CHF", cash(2))]
    queued = books.queue_transfer("why", legs[0], {}, legs[1])
    assert breaks(books, engine) == []
    queued.error = "no"
    assert breaks(books, engine) == [(f"{who} CHF", "total", 3)]


def test_the_cost_of_a_future_is_compared_once_it_is_known():
    books, engine, (account, key), who = first_with(FUTURE, "future_costs")
    books.future_costs.add((account, key), cash(1))
    assert breaks(books, engine) == [(f"{who} {books.market.instruments[key].symbol}", "cost", 1)]
    books.unread_futures.put(key, [])
    assert breaks(books, engine) == []


def test_a_further_shards_cash_and_margin_are_read_and_compared():
    books, engine, (account, _, _), who = first_with(HEDGE, "position_sides")
    books.shard_cash.update({(1, account, "CHF"): 1, (2, account, "CHF"): 1})

    read_shards(books, {0: engine, 1: engine})

    expected = Counter({(1, key, asset): amount for key, asset, amount in engine.cash()})
    assert Counter(books.shard_cash) == expected + Counter({(2, account, "CHF"): 1})
    assert books.shard_margins == {(1, *key): x for key, x in books.in_perpetuals.items()}
    empty = build_engine(REFERENCE)
    empty.restore(genesis_snapshot(NEWEST_RULES))
    books.shard_cash[2, account, "CHF"] = cash(6)
    assert breaks(books, engine, {2: empty}) == [(f"{who} CHF", "on shard number 2", 6)]
    books.head.knows_shard_cash = False
    assert breaks(books, engine, {2: empty}) == []


@pytest.mark.parametrize("shard", [0, 1])
def test_a_snapshot_gives_the_prices_terms_and_costs_under_the_books_ids(shard):
    venue = venue_after(MARKET)
    for key, value in ((BY_SHARD, b"1"), (EXPIRY_DELAY, b"7")):
        venue.apply(PutRecord(ANY_VERSION, CLEARING_DUE, key, value, key, "root"))
    books = ClearingBooks(PlainBooks().books.history.db, {}, {"home": 0, "east": 1})
    share, future, perpetual = (venue_id(shard, key) for key in (1, 2, 3))
    books.unread_futures.put(future, [])
    books.future_costs.put((99, future), 1)

    open_from(books, venue.engine, shard)

    head, market = books.head, books.market
    buyer, seller = market.account("m1"), market.account("m2")
    assert (head.date, books.engine_rules) == ("2026-01-05", {shard: NEWEST_RULES})
    assert (head.is_by_shard, head.fence_delays) == (not shard, {shard: 7})
    assert market.traded_on == dict.fromkeys((share, future, perpetual), shard)
    assert (market.marks[share], market.supplied[future].mark.mark_price) == (101 * PX, 60 * PX)
    assert (market.anchors[future].price, market.valuations[share].instrument_id) == (
        60 * PX,
        share,
    )
    assert market.margin_terms[share].initial_bp == 5000
    assert books.expiries == {future: START_NS + 3600 * 10**9}
    assert books.future_costs == {(buyer, future): cash(102), (seller, future): cash(-102)}
    assert not books.unread_futures
    assert books.shard_cash.get((1, buyer, "USD"), 0) == cash(5000 - 303) * shard
    rows = {x.unit: (x.kind, x.value) for x in books.history.entries(HistoryFilter([buyer]))}
    assert rows[f"#{share}"] == ("deposit", cash(303))
    assert rows[f"#{perpetual}"] == ("transfer", cash(100))


def test_a_snapshot_without_clearings_records_has_no_fences():
    books = ClearingBooks(PlainBooks().books.history.db, {})
    open_from(books, venue_after(MARKET).engine, 0)
    assert (books.head.is_by_shard, books.head.fence_delays) == (False, {})


def test_the_ledger_of_upgraded_books_is_opened_once_with_what_it_has_not_followed():
    *_, (books, engine) = follow("r8_11_fees_per_share_and_order", 0)
    general = books.general
    fees = general.balances["house:fees", "USD"]
    books.record("move", "", Leg(HouseAccount.CAPITAL, "USD", 4))
    books.settled.add((HouseAccount.CAPITAL, "USD"), 5)
    books.settled.add((HouseAccount.ISSUERS, "#1"), 6)
    books.settled.add((1, "CHF"), 7)
    open_ledger(books, {0: engine})
    assert general.balances["house:capital", "USD"] == 4
    general.set_open(is_open=False)

    open_ledger(books, {0: engine})

    assert [general.balances[name, "USD"] for name in ("house:fees", "house:capital")] == [fees, 9]
    others = {key: credit for key, credit in general.balances.items() if key[1] != "USD"}
    assert others == {("owed:balances", "CHF"): 7, ("custody:unassigned", "CHF"): -7}
