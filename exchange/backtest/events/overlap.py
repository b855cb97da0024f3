"""Merge the sources of one instrument, so that what several of them recorded counts once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain

import numpy as np

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.events.blocks import SOURCE, TS, Block, Column
from exchange.backtest.events.track import EventTrack

_BOOK = (m.ADD, m.REDUCE, m.LEVEL, m.CLEAR, m.SNAPSHOT, m.SNAPSHOT_END)
_COUNTED = (m.ADD, m.REDUCE, m.FUNDING, *m.TRADES)


def has_book(track: EventTrack) -> bool:
    """Whether it has orders or levels."""
    return bool(track.count(m.ADD, m.LEVEL))


def in_replay_order(tracks: Sequence[EventTrack]) -> list[EventTrack]:
    """At one time, a trade goes before the change of the book that it caused."""
    return sorted(tracks, key=lambda track: (has_book(track), track.spans[0][0]))


def combined(tracks: Sequence[EventTrack]) -> Iterator[Block]:
    """All events in time order. SOURCE is the position of an event's track."""
    ranked = sorted(tracks, key=lambda track: _rank(track, tracks))
    streams, twins = [], set()
    for source, track in enumerate(tracks):
        better = [one for one in ranked[: ranked.index(track)] if _overlap(one, track)]
        for one in better:
            if one.layout == track.layout or one.count(m.FUNDING):
                twins |= {source, tracks.index(one)}
        blocks = track.blocks()
        for one in better:
            if _has_only_bars(track) and _has_only_bars(one):
                blocks = _bars_outside(blocks, one.spans[0][0], one.spans[-1][1])
        days = [one.day for one in tracks[:source] if one.day]
        if track.day and days and track.day > max(days):
            blocks = chain([b.marker(track.spans[0][0], m.CLEAR)], blocks)
        streams.append(_uncovered(blocks, source, track, better))
    for block in b.merge(streams):
        yield _without_copies(block, twins) if twins else block


def rivals(tracks: Sequence[EventTrack]) -> Iterator[tuple[EventTrack, EventTrack]]:
    """Each source that starts within an earlier of its layout or kinds of event, after that one."""
    longest: dict[object, EventTrack] = {}
    for track in sorted(tracks, key=lambda one: one.spans[0][0]):
        kinds = "bars" if track.count(m.OPEN) else tuple(track.counts > 0)
        for group in (track.layout, kinds):
            earlier = longest.setdefault(group, track)
            if earlier is not track and track.spans[0][0] < earlier.spans[-1][1]:
                yield earlier, track
            longest[group] = max(earlier, track, key=lambda one: one.spans[-1][1])


def open_at(track: EventTrack, ts_ns: int) -> int:
    """The first price of the bar that starts at a time, or 0."""
    for block in track.blocks() if track.count(m.OPEN) else ():
        for price in block[b.PRICE, (block[TS] == ts_ns) & (block[b.KIND] == m.OPEN)]:
            return int(price)
        if (block[TS] > ts_ns).any():
            break
    return 0


def _rank(track: EventTrack, tracks: Sequence[EventTrack]) -> tuple[float, ...]:
    """Orders, then the deepest book, then the most events, then the earliest of a layout."""
    counts = np.sum([one.counts for one in tracks if one.layout == track.layout], axis=0)
    depth = round(counts[m.LEVEL] / max(counts[m.SNAPSHOT], 1))
    return not counts[m.ADD], -depth, -int(counts.sum()), track.spans[0][0]


def _overlap(one: EventTrack, other: EventTrack) -> bool:
    return one.spans[0][0] <= other.spans[-1][1] and other.spans[0][0] <= one.spans[-1][1]


def _has_only_bars(track: EventTrack) -> bool:
    return track.count(*m.BARS) == int(track.counts.sum())


def _bars_outside(blocks: Iterator[Block], first_ns: int, last_ns: int) -> Iterator[Block]:
    """Leave out whole each bar that reaches into a time, so that no part of it joins another."""
    held = b.blank(0)
    for block in blocks:
        held = np.hstack([held, block])
        if (ends := np.flatnonzero(held[b.KIND] == m.CLOSE) + 1).size:
            sizes = np.diff(ends, prepend=0)
            is_outside = (held[TS, ends - 1] <= first_ns) | (held[TS, ends - sizes] >= last_ns)
            yield b.where(held[:, : ends[-1]], is_outside.repeat(sizes))
            held = held[:, ends[-1] :]
    yield b.where(held, held[TS] >= last_ns)


def _uncovered(
    blocks: Iterator[Block], source: int, track: EventTrack, better: Sequence[EventTrack]
) -> Iterator[Block]:
    for block in blocks:
        block[SOURCE] = source
        covered = np.zeros(block.shape[1], bool)
        for other in better:
            covered |= _covered(block, track, other)
        yield b.where(block, ~covered)


def _covered(block: Block, track: EventTrack, other: EventTrack) -> Column:
    """The events for which a better source stands."""
    by_arrival = track.has_arrivals and other.has_arrivals
    times = b.seen_at(block) if by_arrival else block[TS]
    firsts, lasts = np.array(other.spans).T[2:] if by_arrival else np.array(other.spans).T[:2]
    if other.count(m.OPEN) and not (has_book(other) or other.count(*m.TRADES)):
        firsts, lasts = firsts[:1], lasts[-1:]  # a bar may be longer than a gap
    at = np.searchsorted(firsts, times, "right") - 1
    ends = lasts[at]
    within = (at >= 0) & (times <= ends)
    inner = within & (times < ends)
    found = np.zeros(len(times), bool)
    if other.count(m.OPEN):  # one bar closes when the next opens
        is_open = block[b.KIND] == m.OPEN
        after_first = within & (times > firsts[at])
        is_covered = np.where(is_open, inner, after_first)
        found |= b.is_kind(block, m.BARS) & is_covered
    kinds = [*_BOOK * has_book(other), *m.TRADES * bool(other.count(*m.TRADES))]
    if other.layout != track.layout:
        found |= within & b.is_kind(block, kinds)
    elif has_book(other):  # the last instant may go on in the next file
        found |= inner & b.is_kind(block, kinds)
    return found


def _without_copies(block: Block, twins: set[int]) -> Block:
    """Equal events count as often as the source that has most of them."""
    places = np.flatnonzero(b.is_kind(block, _COUNTED) & np.isin(block[SOURCE], list(twins)))
    times, sources = block[TS, places], block[SOURCE, places]
    places = places[np.isin(times, times[1:][(np.diff(times) == 0) & (np.diff(sources) != 0)])]
    keep = np.ones(block.shape[1], bool)
    seen, kept = Counter[object](), Counter[object]()
    for at, message in zip(places, b.to_messages(block[:, places]), strict=True):
        event: tuple[int, ...] = message[:-1]
        source = block[SOURCE, at]
        if message[1] == m.FUNDING:  # one source has the last forecast, another the final rate
            event = message[:2]
        seen[event, source] += 1
        keep[at] = seen[event, source] > kept[event]
        kept[event] += int(keep[at])
    return b.where(block, keep)
