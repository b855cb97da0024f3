"""An index that got its older batches from a peer answers as one that made them itself."""

from __future__ import annotations

import pytest

from chaos.sim.memory_stores import MemoryEventStore
from exchange.errors import NotServing
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.perpetual_keys import stored_listings
from exchange.feeds.readers.subscription import HistoryGone
from storage.event_layout import EventBatchRecord
from tests.exchange.feeds.market_run import MarketRun, memory_history
from tests.exchange.node_api.servicers.money.test_perpetual_servicer import market
from tests.perpetual_rig import set_terms, trade
from tests.recorder import buy, sell
from tests.service_rig import venue


def traded():
    run = MarketRun()
    for number in range(12):
        run.send(buy(1, f"b{number}", 10, 1000), sell(2, f"s{number}", 10, 1000))
    return [batch for batch in run.batches if batch.head.event_count]


def answers(history, limit=1_000):
    return {
        (kind, owner, reverse): history.scan(kind, owner, reverse << 62, limit, reverse=reverse)
        for kind in (b"T", b"R", b"M", b"A", b"O", b"X", b"D", b"L", b"F", b"P", b"W")
        for owner in range(6)
        for reverse in (False, True)
    }


async def test_all_keys_are_equal_wherever_the_snapshot_was(tmp_path):
    """With a perpetual's changed terms, a revised trade and a fork among the events."""
    async with venue(tmp_path, demo=False) as v:
        alice, bob = await market(v)
        trade_id = await trade(alice, bob, 10, "100")
        await set_terms(v.admin, default_leverage=5)
        await v.admin.correct_trade(trade_id, "error", qty=5)
        await v.admin.bust_trade(trade_id, "error")
        await v.fork(v.fork_point())
        await trade(v.client("alice"), v.client("bob"), 4, "100")
        live = v.node.core.feeds.history
        await live.settle()
        batches = live.read_from(1, 1 << 30)
    source = MemoryEventStore()
    whole = EventIndex(source, EventBatchRecord, pytest.fail)
    whole.replayed(batches)
    expected = answers(whole)
    assert {kind for (kind, _, _), rows in expected.items() if rows} >= {b"R", b"L", b"P", b"W"}
    for cut in range(1, len(batches) + 1):
        joined = memory_history()
        joined.groups_keys = True
        joined.begin_at(batches[cut - 1].head.last_seq + 1)
        listed = whole.perpetuals.listed_at.items()
        joined.perpetuals.listed_at = {one: 0 for one, seq in listed if seq < joined.first_seq}
        joined.replayed(batches[cut:])
        while joined.first_seq > 1:
            page = source.read_before(joined.first_seq, 500)
            joined.prepend([batch.payload for batch in page], stored_listings(source))
        assert answers(joined) == expected, cut
        assert [one.raw for one in joined.read_from(1, 1 << 30)] == [one.raw for one in batches]


async def test_keys_that_a_pruned_group_still_holds_count_once():
    batches, whole, pruned = traded(), memory_history(), memory_history()
    pruned.groups_keys = True
    for history in whole, pruned:
        history.replayed(batches)
    await pruned.forget_some(batches[-5].head.first_seq)
    pruned.prepend([batch.raw for batch in batches[:-5]], {})
    for limit in range(1, 15):
        assert answers(pruned, limit) == answers(whole, limit)


@pytest.mark.parametrize("wrong", ["none", "early", "gap", "bytes"])
def test_other_batches_than_the_missing_ones_are_refused(wrong):
    raws, history = [batch.raw for batch in traded()], memory_history()
    history.begin_at(first_seq := traded()[-1].head.first_seq)
    given = {"none": [], "early": raws[:-2], "gap": [raws[0], raws[-2]], "bytes": [b"?"]}
    with pytest.raises(ValueError, match=r"batch"):
        history.prepend(given[wrong], {})
    assert history.first_seq == first_seq


def test_a_stream_waits_for_events_that_are_coming_and_learns_the_true_gap():
    history = memory_history()
    history.begin_at(100)
    history.expect = lambda _: 40
    history.refuse_start(100)
    for seq in 40, 99:
        with pytest.raises(NotServing, match=f"seq {seq} is needed"):
            history.refuse_start(seq)
    with pytest.raises(HistoryGone, match="there are 40 to 99"):
        history.refuse_start(39)
