"""Grouped index records answer as one record per key does."""

from __future__ import annotations

from unittest import mock

from hypothesis import given, settings
from hypothesis import strategies as st

from exchange.feeds.index import index_groups
from exchange.feeds.index.index_groups import grouped, grouped_plain, scan
from exchange.feeds.index.index_keys import KEY, KEY_OWNER_BYTES, index_keys
from exchange.model.batches.batch import EventBatch
from exchange.model.wire.codec import join_batches
from tests.effort import often
from tests.exchange.feeds.market_run import MarketRun, entries, memory_history, trading
from tests.recorder import buy

SIZES = st.sampled_from([0, 45, 100, index_groups.GROUP_BYTES])


def batches_of(run):
    market = MarketRun()
    for commands in run:
        market.send(*commands)
    return [batch for batch in market.batches if batch.head.event_count]


@given(st.one_of(entries(), trading()), SIZES)
@settings(max_examples=often(10, thorough=30))
def test_the_native_records_are_the_plain_ones(run, size):
    batches = batches_of(run)
    assert sorted(grouped(batches, size)) == sorted(grouped_plain(batches, size))


@given(trading(), SIZES, st.integers(0, 25), st.integers(0, 10), st.integers(1, 12))
@settings(max_examples=often(10, thorough=25))
def test_every_scan_finds_the_keys_of_the_kept_batches(run, size, ungrouped, pruned, limit):
    batches, history = batches_of(run), memory_history()
    history.replayed(batches[:ungrouped])
    history.groups_keys = True
    with mock.patch.object(index_groups, "GROUP_BYTES", size):
        history.replayed(batches)
    kept, store = batches[min(pruned, len(batches) - 1) :], history._store  # noqa: SLF001
    store.delete_before(kept[0].head.first_seq)
    keys = sorted(row for batch in kept for row in index_keys(batch))
    for key, _ in keys[::3]:
        kind, owner, number = KEY.unpack(key)
        own = [row for row in keys if row[0][:KEY_OWNER_BYTES] == key[:KEY_OWNER_BYTES]]
        for start in (KEY.pack(kind, owner, at) for at in (0, number, number + 1, 1 << 60)):
            found = sorted(scan(store, start, limit, reverse=False).items())
            assert found[:limit] == [row for row in own if row[0] >= start][:limit]
            found = sorted(scan(store, start, limit, reverse=True).items())
            assert found[-limit:] == [row for row in own if row[0] <= start][-limit:]


def test_a_member_with_fifty_entries_has_one_record():
    market = MarketRun()
    batches = [market.send(buy(1, f"o{number}", 10, 990)) for number in range(50)]
    records = grouped(batches, index_groups.GROUP_BYTES)
    assert sorted((place, key[:1]) for place, key, _ in records) == [(49, b"m"), (49, b"o")]


@given(trading())
@settings(max_examples=5)
def test_joined_batches_have_the_same_events(run):
    batches = batches_of(run)
    joined = EventBatch(join_batches([batch.raw for batch in batches]))
    assert joined.events == [record for batch in batches for record in batch.events]
    assert joined.head.last_seq == batches[-1].head.last_seq
