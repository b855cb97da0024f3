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
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.scenario import parse, run
from exchange.scenario.venue import Venue
from exchange.services.clearing.accounting import closing
from exchange.services.clearing.accounting.opening import open_ledger
from exchange.services.clearing.books.engine_balances import compare, open_from, read_shards
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase, Leg
from exchange.services.clearing.fold import fold
from exchange.services.clearing.rules import Rules
from tests.exchange.services.clearing.plain_books import PlainBooks, cash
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


@cache
def log_of(name):
    text = (ROOT / f"tests/scenarios/{name}.txt").read_text("utf-8")
    with mock.patch.object(Venue, "verify", autospec=True, return_value=[]) as verify:
        run(parse(name, text), rules=NEWEST_RULES)
    return verify.call_args.args[0]._log  # noqa: SLF001 - a run does not return its log


def follow(name, start):
    """Open books after `start` entries, and yield them and the engine then and after each entry."""
    engine, books = build_engine(REFERENCE), ClearingBooks(PlainBooks().books.history.db, {})
    engine.restore(genesis_snapshot(NEWEST_RULES))
    for entry in log_of(name)[:start]:
        engine.apply(entry)
    books.head.rules = Rules(calendar="weekdays")
    if start:
        open_from(books, engine, 0)
        open_ledger(books, {0: engine})
    else:
        books.note_rules(0, NEWEST_RULES)
    yield books, engine
    for entry in log_of(name)[start:]:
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
