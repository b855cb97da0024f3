"""The queue of one reader: in order, bounded, ended once."""

from __future__ import annotations

import asyncio
import weakref

import pytest

from exchange.feeds.readers.subscription import TAKEN_WEIGHT, LiveQueue, SlowReader, Subscribers


async def test_a_reader_gets_all_that_waits_at_once_and_in_order() -> None:
    queue = LiveQueue[str](3)
    for seq, item in enumerate("abc"):
        queue.put(item, seq)
    assert await queue.get() == ["a", "b", "c"]
    queue.put("d", 4)
    assert await queue.get() == ["d"]


async def test_a_reader_waits_for_the_next_item() -> None:
    queue = LiveQueue[str](3)
    waiting = asyncio.create_task(queue.get())
    await asyncio.sleep(0)
    assert not waiting.done()
    queue.put("a", 1)
    assert await waiting == ["a"]


async def test_beyond_the_bound_it_is_cut_at_the_first_item_that_it_did_not_get() -> None:
    queue = LiveQueue[str](2)
    queue.put("a", 10)
    assert await queue.get() == ["a"]
    for seq, item in enumerate("bcd", start=11):
        queue.put(item, seq)
    queue.put("e", 14)  # what is cut stays cut: a gap would follow
    for _ in range(2):
        with pytest.raises(SlowReader, match="resume from seq 11"):
            await queue.get()


async def test_a_reader_that_stands_still_holds_nothing_once_it_is_cut() -> None:
    """Thousands of streams that nobody reads took 20 MB each, for as long as they were open."""
    queue = LiveQueue[set[int]](2)
    items = [{number} for number in range(3)]
    seen = [weakref.ref(item) for item in items]
    for seq, item in enumerate(items):
        queue.put(item, seq + 1)
    del items, item
    assert [ref() for ref in seen] == [None] * 3


async def test_a_reader_takes_a_part_at_a_time() -> None:
    """It holds what it took while its client does not read."""
    queue = LiveQueue[int](10 * TAKEN_WEIGHT)
    for seq in range(1, 2 * TAKEN_WEIGHT):
        queue.put(seq, seq)
    queue.put(0, 2 * TAKEN_WEIGHT, 2 * TAKEN_WEIGHT)
    assert await queue.get() == list(range(1, TAKEN_WEIGHT + 1))
    assert await queue.get() == list(range(TAKEN_WEIGHT + 1, 2 * TAKEN_WEIGHT))
    assert await queue.get() == [0], "what is heavier comes alone"


async def test_after_closing_what_waits_is_given_and_then_the_end() -> None:
    queue = LiveQueue[str](2)
    queue.put("a", 1)
    queue.close()
    queue.put("b", 2)
    assert await queue.get() == ["a"]
    assert await queue.get() == []
    assert await queue.get() == []


async def test_closing_wakes_a_reader_that_waits() -> None:
    queue = LiveQueue[str](2)
    waiting = asyncio.create_task(queue.get())
    await asyncio.sleep(0)
    queue.close()
    assert await waiting == []


async def test_the_bound_counts_what_items_weigh() -> None:
    queue = LiveQueue[str](10)
    queue.put("heavy", 1, 12)
    assert await queue.get() == ["heavy"], "alone it is taken, whatever it weighs"
    queue.put("a", 2, 6)
    queue.put("b", 3, 4)
    assert await queue.get() == ["a", "b"]
    queue.put("c", 4, 6)
    queue.put("d", 5, 5)
    with pytest.raises(SlowReader) as slow:
        await queue.get()
    assert slow.value.resume_seq == 4


def test_readers_are_counted_once_however_they_go() -> None:
    readers = Subscribers[FakeReader]()
    one, two = FakeReader(readers), FakeReader(readers)
    for followed, reader in ((1, one), (1, two), (2, one)):
        readers.add(followed, reader)
    assert (readers.count, readers.of(1)) == (3, (one, two))
    readers.discard(2, one)
    readers.discard(2, one)
    assert readers.count == 2
    readers.close()
    assert (readers.count, bool(readers)) == (0, False)


class FakeReader:
    """Follows 1 or 2, and leaves when it is closed."""

    def __init__(self, readers: Subscribers[FakeReader]) -> None:
        self._readers = readers

    def close(self) -> None:
        """Stop following."""
        for followed in (1, 2):
            self._readers.discard(followed, self)
