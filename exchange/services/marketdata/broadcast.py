"""Streams without queues. A reader asks what changed after the last event it saw.

Readers that keep up ask the same question at the same moment, so the answer is encoded once.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import AsyncGenerator, Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from exchange.feeds.readers.cadence import PublishThrottle
from exchange.feeds.readers.subscription import EVERY
from exchange.rpc.heartbeats import heartbeat_period_s

NOTHING_SEEN = -1
ANSWERS_KEPT = 256

Changes = Callable[[int], Iterable[Any]]
"""The messages for a reader that saw events up to a sequence number. One that sets its `seq`
below the newest event is followed by another question at once."""


class Broadcast:
    """Fans market data updates out to streams without queues. Event loop thread only."""

    def __init__(self, cadence: PublishThrottle, last_seq: Callable[[], int]) -> None:
        self._cadence = cadence
        self._last_seq = last_seq
        self._readers: defaultdict[tuple[str, int], set[asyncio.Event]] = defaultdict(set)
        self._touched: set[tuple[str, int]] = set()
        self._answers: dict[Hashable, tuple[int, list[bytes]]] = {}
        self._answered_at = 0
        self._is_closed = False
        self.stream_count = 0

    def touch(self, topic: str, *instrument_ids: int) -> None:
        """Wake the readers of these instruments on the next beat."""
        if instrument_ids:
            if not self._touched:
                asyncio.get_running_loop().call_soon(self._cadence.request, self._wake)
            self._touched.update((topic, number) for number in (*instrument_ids, EVERY))

    def _wake(self) -> None:
        touched, self._touched = self._touched, set()
        for key in touched:
            for reader in self._readers.get(key, ()):
                reader.set()

    def close(self) -> None:
        """End every stream once it has sent what is left."""
        self._is_closed = True
        self._touched.update(self._readers)
        self._wake()

    @property
    def subscriber_count(self) -> int:
        """Open streams."""
        return len(set().union(*self._readers.values()))

    def is_followed(self, topic: str, instrument_id: int) -> bool:
        """Whether anybody reads this."""
        return bool(self._readers.get((topic, instrument_id)))

    @contextmanager
    def watch(self, topic: str, instrument_ids: Sequence[int] = ()) -> Iterator[asyncio.Event]:
        """An event that is set when one of the instruments, or any, is touched."""
        woken = asyncio.Event()
        groups = [self._readers[topic, number] for number in instrument_ids or (EVERY,)]
        for group in groups:
            group.add(woken)
        try:
            yield woken
        finally:
            for group in groups:
                group.discard(woken)

    async def stream(
        self,
        response: Callable[..., Any],
        topic: str,
        instrument_ids: Sequence[int],
        changes: Changes,
        *,
        variant: Hashable = None,
        seen: int = NOTHING_SEEN,
    ) -> AsyncGenerator[bytes]:
        """Encoded messages and heartbeats. `variant` is whatever else `changes` depends on."""
        loop = asyncio.get_running_loop()
        question = response, tuple(instrument_ids), variant
        heartbeat_at = 0.0
        with self._counted(), self.watch(topic, instrument_ids) as woken:
            while True:
                woken.clear()
                seen, messages = self._answer(question, changes, seen)
                has_more, is_closed = seen < self._last_seq(), self._is_closed
                if not messages and loop.time() >= heartbeat_at:
                    messages = [
                        response(seq=seen, heartbeat=bool(heartbeat_at)).SerializeToString()
                    ]
                self._cadence.charge(len(messages))
                for message in messages:
                    yield message
                    heartbeat_at = loop.time() + heartbeat_period_s()
                if has_more:
                    continue
                if is_closed:
                    return
                with suppress(TimeoutError):
                    async with asyncio.timeout_at(heartbeat_at):
                        await woken.wait()

    @contextmanager
    def _counted(self) -> Iterator[None]:
        self.stream_count += 1
        try:
            yield
        finally:
            self.stream_count -= 1

    def _answer(self, question: Hashable, changes: Changes, seen: int) -> tuple[int, list[bytes]]:
        seq = self._last_seq()
        if seq != self._answered_at or len(self._answers) > ANSWERS_KEPT:
            self._answers, self._answered_at = {}, seq
        if (question, seen) not in self._answers:
            begun, encoded = time.thread_time(), []
            for message in changes(seen):
                seq = message.seq = message.seq or seq
                encoded.append(message.SerializeToString())
            self._answers[question, seen] = seq, encoded
            self._cadence.charge(0, time.thread_time() - begun)
        return self._answers[question, seen]
