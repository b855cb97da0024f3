"""The level 3 feed rebuilds the engine's queues and shows nothing else."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.engine.build import build_engine
from exchange.feeds.market.order_queues import BookAction, OrderQueues, saved_queues, unpack_changes
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.enums import OrdType, TimeInForce
from exchange.model.event import Accepted, Requeued, TermsChanged, Trade
from exchange.model.layout import CodecError
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.wire.codec import encode_batch, encode_event
from tests.effort import often
from tests.exchange.feeds.random_market import random_batches
from tests.fuzz.course import Course, MovingCourse

pytestmark = pytest.mark.skipif(not NATIVE_SCAN, reason="needs the native scanner")
INT64_MAX = 2**63 - 1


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


@pytest.fixture(scope="module")
def sample_events():
    batches = random_batches(build_engine("reference"), 1, 400)
    found = {type(record.event): record.event for batch in batches for record in batch.events}
    return found | {Requeued: Requeued(1, 1, 0)}


def batch_of(*events):
    return EventBatch(encode_batch(7, 1, 1, [encode_event(event, 0) for event in events]))


def with_field(struct, path, value):
    name, _, rest = path.partition(".")
    field = with_field(getattr(struct, name), rest, value) if rest else value
    return replace(struct, **{name: field})


@pytest.mark.parametrize(
    ("kind", "path"),
    [
        (Accepted, "order.leaves_qty"),
        (Trade, "qty"),
        (Trade, "buy.leaves_qty"),
        (Trade, "sell.leaves_qty"),
        (Requeued, "shown_qty"),
        (TermsChanged, "terms.display_qty"),
        (TradeBusted, "qty"),
        (TradeCorrected, "qty"),
        (TradeCorrected, "former_qty"),
    ],
)
def test_a_batch_with_a_negative_quantity_is_refused_as_damaged(sample_events, kind, path):
    def batch_with(qty):
        return batch_of(with_field(sample_events[kind], path, qty))

    OrderQueues().apply(batch_with(INT64_MAX))
    with pytest.raises(CodecError, match="entry 7 is damaged"):
        OrderQueues().apply(batch_with(-1))


def test_sums_of_the_largest_quantities_do_not_overflow(sample_events):
    trade = sample_events[Trade]
    plain = {"flags": 0, "ord_type": OrdType.LIMIT, "time_in_force": TimeInForce.DAY, "price": 1}
    bid = replace(trade.buy, leaves_qty=INT64_MAX, **plain)
    bids = [replace(bid, order_id=order_id) for order_id in (1, 2, 3)]
    ask = replace(bid, order_id=4, side=trade.sell.side)
    queues = OrderQueues()
    queues.apply(batch_of(*map(Accepted, [*bids, ask])))
    assert queues.position(3).qty_ahead == INT64_MAX

    cross = replace(trade, qty=INT64_MAX, aggressor=0, buy=bids[0], sell=ask)
    changes = [(one.action, one.qty) for one in unpack_changes(queues.apply(batch_of(cross)))]
    assert changes[:3] == [
        (BookAction.CROSS_EXECUTE, INT64_MAX),
        (BookAction.CROSS_EXECUTE, INT64_MAX),
        (BookAction.CROSS, INT64_MAX),
    ]


@pytest.mark.long
@pytest.mark.timeout(600)
def test_many_more_seeds():
    for seed in range(5, 100):
        compare(seed, 600, MovingCourse if seed % 4 == 3 else Course)
