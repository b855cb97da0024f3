"""The level 3 feed rebuilds the engine's queues and shows nothing else."""

from __future__ import annotations

import pytest

from exchange.engine.build import build_engine
from exchange.feeds.market.order_queues import BookAction, OrderQueues, saved_queues, unpack_changes
from exchange.model.batches.event_scan import NATIVE_SCAN
from tests.effort import often
from tests.exchange.feeds.random_market import random_batches
from tests.fuzz.course import Course, MovingCourse

pytestmark = pytest.mark.skipif(not NATIVE_SCAN, reason="needs the native scanner")


def shown(queues, number):
    return [(c.side, c.price, c.qty) for c in unpack_changes(queues.displayed(number))]


def compare(seed, entries, kind=Course):
    engine, queues, received = build_engine("reference"), OrderQueues(), {}
    listings = engine._state.listings  # noqa: SLF001 - no query shows the queues
    for batch in random_batches(engine, seed, entries, kind):
        for change in unpack_changes(queues.apply(batch)):
            if change.reference:
                qty = change.qty if change.action == BookAction.ADD else -change.qty
                assert received.pop(change.reference, 0) + qty == change.remaining
            if change.remaining:
                received[change.reference] = change.remaining
        expected = {}
        for number, listing in listings.items():
            for level in (*listing.book.bids.best_first(), *listing.book.asks.best_first()):
                for place, order in enumerate(level.queue.values(), 1):
                    found = queues.position(order.order_id)
                    assert found, (seed, order)
                    assert (found.instrument_id, found.price) == (number, level.price), seed
                    assert found.position == place, (seed, order)
                    expected[found.reference] = order.meets_qty()
        assert received == expected, seed
    loaded = OrderQueues()
    loaded.restore(saved_queues(engine))
    assert [shown(loaded, n) for n in listings] == [shown(queues, n) for n in listings]


@pytest.mark.parametrize("seed", range(often(2, thorough=5)))
def test_queues_equal_the_engines_after_every_entry(seed):
    compare(seed, 400)


@pytest.mark.parametrize("seed", [1, 2])
def test_queues_follow_sessions_and_orders_that_move_with_a_band(seed):
    compare(seed, 300, MovingCourse)


def test_a_leg_stays_behind_the_stop_of_its_list_that_was_triggered_at_once():
    compare(21, 600)


def test_an_order_for_the_close_is_shown_if_it_arrives_while_the_closing_call_is_halted():
    compare(15, 540, MovingCourse)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_many_more_seeds():
    for seed in range(5, 100):
        compare(seed, 600, MovingCourse if seed % 4 == 3 else Course)
