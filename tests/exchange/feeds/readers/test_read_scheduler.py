"""Turns of long reads: all rows in order, a slice at a time, and the market's share between."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator

import pytest

from exchange.feeds.readers.read_scheduler import MOVES_S, SLICE_S, ReadScheduler

ROW_S = SLICE_S / 4
ROWS = 100


class Clock:
    """Time that passes only where rows are made and where somebody sleeps."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.reading_s = 0.0
        self.resting_s = 0.0

    def rows(self, count: int, number: int = 0) -> Iterator[int]:
        for at in range(count):
            self.now += ROW_S
            self.reading_s += ROW_S
            yield number + at


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    sleep = asyncio.sleep

    async def rest(delay_s: float) -> None:
        clock.now += delay_s
        clock.resting_s += delay_s
        await sleep(0)

    monkeypatch.setattr(time, "perf_counter", lambda: clock.now)
    monkeypatch.setattr(asyncio, "sleep", rest)
    return clock


async def test_however_many_read_one_slice_is_made_between_two_turns_of_others(
    clock: Clock,
) -> None:
    turns = ReadScheduler()
    made_between: list[float] = []
    is_over = False

    async def other() -> None:
        told = clock.reading_s
        while not is_over:
            await asyncio.tasks.sleep(0)
            made_between.append(clock.reading_s - told)
            told = clock.reading_s

    task = asyncio.create_task(other())
    found = await asyncio.gather(*(turns.read(clock.rows(ROWS, ROWS * n)) for n in range(8)))
    is_over = True
    await task
    assert [row for rows in found for row in rows] == list(range(8 * ROWS))
    assert max(made_between) <= SLICE_S + ROW_S


@pytest.mark.parametrize(("moves", "share"), [(True, 0.5), (False, 1.0)])
async def test_readers_have_half_of_the_time_while_the_market_moves(
    clock: Clock, *, moves: bool, share: float
) -> None:
    turns = ReadScheduler()
    clock.now += MOVES_S

    def rows() -> Iterator[int]:
        for row in clock.rows(ROWS):
            if moves:
                turns.give_way()
            yield row

    await asyncio.gather(*(turns.read(rows()) for _ in range(8)))
    part = clock.reading_s / (clock.reading_s + clock.resting_s)
    assert part == pytest.approx(share, abs=0.01)


async def test_what_is_looked_at_in_vain_takes_turns_too(clock: Clock) -> None:
    nothing: Iterator[int | None] = (None for _ in clock.rows(ROWS))
    pages = [page async for page in ReadScheduler().pages(nothing)]
    assert len(pages) >= ROWS * ROW_S / (SLICE_S + ROW_S)
    assert not any(pages)


async def test_a_reader_that_fails_or_goes_away_leaves_the_line_to_the_next(clock: Clock) -> None:
    turns = ReadScheduler()

    def failing() -> Iterator[int]:
        yield from clock.rows(ROWS)
        raise LookupError("gone")

    gone = asyncio.create_task(turns.read(clock.rows(10**9)))
    failed = asyncio.create_task(turns.read(failing()))
    with pytest.raises(LookupError):
        await failed
    gone.cancel()
    assert await turns.read(clock.rows(3)) == [0, 1, 2]
