"""Keeps one venue connected, and counts its gaps and reconnects."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from exchange.api.v1 import consolidated_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.redaction import describe
from exchange.services.consolidator.config import FeedConfig
from exchange.services.consolidator.sources import (
    CLOSED,
    LIVE,
    STATES,
    ConsolidatedTape,
    Levels,
    SourceBook,
)

PAUSES_S = (0.25, 0.5, 1.0, 2.0, 5.0, 10.0)
STEADY_S = 30.0
"""A connection that lasted this long is retried at once, and one without a book is given up."""
SILENT_PERIODS = 3
PROBLEM_MAX = 200
CLEANUP_S = 5.0
"""A handler that has not ended by then is cancelled again."""


class GapError(Exception):
    """An outside venue's feed has lost messages, so its books must be loaded again."""


class VenueFeed:
    """The connection to one outside venue's market data, with a book for each of its symbols."""

    def __init__(self, config: FeedConfig, tape: ConsolidatedTape) -> None:
        self.config = config
        self.sources = {
            theirs: SourceBook(config, ours, theirs, tape)
            for ours, theirs in config.names().items()
        }
        self.gaps = self.reconnects = 0
        self._lost_at_update = 0

    @property
    def updates(self) -> int:
        """The book changes so far."""
        return sum(source.updates for source in self.sources.values())

    def confirm(self) -> None:
        """Note a message on a connection that carries all symbols in one sequence."""
        for source in self.sources.values():
            source.confirm()

    def status(self) -> pb.OutsideFeed:
        """As the API shows it."""
        worst = min(self.sources.values(), key=lambda source: STATES.index(source.state))
        state = worst.state
        problem = "" if state in {LIVE, CLOSED} else f"{worst.symbol}: {worst.problem or state}"
        return pb.OutsideFeed(
            name=self.config.name,
            protocol=self.config.protocol,
            state=state,
            updates=self.updates,
            gaps=self.gaps,
            reconnects=self.reconnects + self._is_back(),
            problem="".join(filter(str.isprintable, problem[:PROBLEM_MAX])),
        )

    async def keep(self, follow: Callable[[VenueFeed], Coroutine[Any, Any, None]]) -> None:
        """Run a handler again whenever it fails or goes silent, until cancelled."""
        failures = 0
        while True:
            started = time.monotonic()
            try:
                await together(follow(self), self._watch_silence())
            except Exception as error:  # outermost: nothing that one venue sends stops the others
                logging.getLogger("lockstep.consolidator").debug("feed failed", exc_info=True)
                self.gaps += isinstance(error, GapError)
                self.reconnects += self._is_back()
                self._lost_at_update = self.updates
                for source in self.sources.values():
                    source.fail(describe(error))
            failures = 0 if time.monotonic() - started > STEADY_S else failures + 1
            await asyncio.sleep(PAUSES_S[min(failures, len(PAUSES_S) - 1)])

    def _is_back(self) -> bool:
        return 0 < self._lost_at_update < self.updates

    async def _watch_silence(self) -> None:
        started, limit_s = time.monotonic(), SILENT_PERIODS * self.config.stale_s
        while True:
            await asyncio.sleep(1)
            loaded = [source for source in self.sources.values() if not source.problem]
            if any(source.silence_s > limit_s for source in loaded):
                raise TimeoutError(f"no confirmed book for {limit_s:g} s")
            if not loaded and time.monotonic() - started > STEADY_S:
                raise TimeoutError(f"no book within {STEADY_S:g} s")


async def together(*work: Coroutine[Any, Any, None]) -> None:
    """Run all until one fails, and raise that error itself."""
    tasks = [asyncio.create_task(each) for each in work]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
    finally:
        ended = asyncio.gather(*tasks, return_exceptions=True)
        if pending := [task for task in tasks if cancel_until_done(task, CLEANUP_S)]:
            await asyncio.wait(pending)
        await ended
    for task in tasks:
        if task in done and not task.cancelled():
            task.result()


async def check_while_quiet(
    source: SourceBook, fetch: Callable[[], Awaitable[list[Levels]]]
) -> None:
    """Tell a quiet market from a dead stream by comparing the best quotes with a fresh answer."""
    period_s, differed_at = source.config.stale_s / 4, 0
    while True:
        await asyncio.sleep(period_s)
        if source.problem or source.silence_s < period_s:
            continue
        updates, (bids, asks) = source.updates, await fetch()
        if (bids[:1], asks[:1]) == (source.bids[:1], source.asks[:1]):
            source.confirm()
        elif differed_at == source.updates:
            raise GapError(f"the stream of {source.name} has missed a change")
        else:
            differed_at = updates
