"""The other traders of a test venue, and the passing of its time. A reset makes a new one."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import repeat
from typing import TYPE_CHECKING

from exchange.backtest import messages as m
from exchange.backtest.instruments import plain
from exchange.backtest.live.paper import PaperMarket
from exchange.model.units import DAY_NS, NS_PER_MS, NS_PER_S
from exchange.schedule.moments import show_moment
from exchange.testing.candles import BATCH, CandleBuilder
from exchange.testing.in_process_venue import InProcessVenue
from exchange.testing.quiet_prices import quiet_ranges

if TYPE_CHECKING:
    from exchange.backtest import Recording

FUNDING_NS = DAY_NS // 3
_BAR_ENDS = (m.HIGH, m.LOW, m.CLOSE)
_PRICES = frozenset((*m.TRADES, *m.BARS))
Played = tuple[m.Message, str]
"""A message and its symbol."""


def _in_their_bars(messages: Iterable[m.Message]) -> Iterator[m.Message]:
    """A bar ends in its last nanosecond, also if its file says 59.999."""
    for message in messages:
        if message[1] in _BAR_ENDS:
            short_ns = -message[0] % NS_PER_S
            yield (message[0] + short_ns * (short_ns <= NS_PER_MS) - 1, *message[1:])
        else:
            yield message


class MarketDriver:
    """Plays the other traders of a test venue, from recordings or the test's books and trades.

    With a shared clock, moving it plays the recordings. Otherwise they have their own time.
    """

    def __init__(
        self, site: InProcessVenue, contracts: Sequence[m.Contract], recordings: Sequence[Recording]
    ) -> None:
        self._site, self._clock = site, site.clock
        self._contracts, self._recordings = contracts, recordings
        is_shared = self._clock.is_shared
        self.quoted = [x.contract.symbol for x in recordings if is_shared and not x.has_book]
        self._paper: PaperMarket | None = None
        self._candles: dict[str, CandleBuilder] = {}  # where they come from a recording
        streams = [
            zip(_in_their_bars(x) if is_shared else x, repeat(x.contract.symbol))
            for x in recordings
        ]
        self._messages = m.merged(streams, lambda pair: pair[0][0])
        self._next: Played | None = next(self._messages, None)
        self._played_ns = self._next[0][0] if self._next else 0

    async def begin(self) -> None:
        """What the recordings have before the clock's time becomes the market's past."""
        if not (self._clock.is_shared and self._recordings):
            return
        for one in self._recordings:
            if one.has_bars or one.has_trades:
                self._candles[one.contract.symbol] = candles = await self._candles_of(one.contract)
                self._site.tape.recorded.add(candles.number)
        await self._send(self._past(self._due(self._clock.now_ns() - 1)))
        self._write_candles(is_past=True)
        await self.move_to(self._clock.now_ns())

    def _past(self, due: Iterable[Played]) -> Iterator[Played]:
        """Books are built up. Of the other markets only the last price is played."""
        last: dict[str, m.Message] = {}
        for count, (message, symbol) in enumerate(due):
            if not count % BATCH:
                self._write_candles(is_past=True)
            if symbol not in self.quoted or message[1] not in _PRICES:
                yield message, symbol
            elif message[1] in m.BARS or message[5]:
                last[symbol] = (message[0], m.OPEN, 0, m.BID, message[4], 0, 0)
        yield from zip(last.values(), last, strict=True)

    @property
    def has_ended(self) -> bool:
        """Whether the recordings have nothing more."""
        return self._next is None

    def next_ns(self) -> int:
        """The recordings' next instant. That of a bar's end is the start of the next bar."""
        return self._next[0][0] + (self._next[0][1] in _BAR_ENDS) if self._next else 0

    async def step_alone(self, duration_ns: int | None) -> None:
        """Play the recordings without moving the clock."""
        if self._next:
            is_next = duration_ns is None
            self._played_ns = self._next[0][0] if is_next else self._played_ns + (duration_ns or 0)
            await self.play(self._due(self._played_ns))

    async def move_to(self, end_ns: int) -> None:
        """Move the shared clock, and stop at each funding and each recorded second that matters."""
        has_funding = any(one.kind == "perpetual" for one in self._contracts)
        clock, reasons = self._clock, set[str]()
        while True:
            now_ns = clock.now_ns()
            stop_ns = min(end_ns, now_ns - now_ns % FUNDING_NS + FUNDING_NS)
            stop_ns = stop_ns if has_funding else end_ns
            due = await self._skip(min(stop_ns, end_ns - NS_PER_S))
            if due:
                stop_ns = max(message[0] for message, _ in due)
            elif self._next and (first_ns := self._next[0][0]) <= stop_ns:
                due += self._due(min(stop_ns, first_ns - first_ns % NS_PER_S + NS_PER_S - 1))
                stop_ns = due[-1][0][0]
            clock.set(max(stop_ns, now_ns), is_running=clock.is_running)
            self._write_candles()
            if has_funding or not due:
                await self._site.run_timers()
            if due or (has_funding and self._paper):
                reasons |= await self._send(due)
            if stop_ns >= end_ns and not due:
                break
        await self._site.caught_up()
        _refuse(reasons)

    async def _skip(self, until_ns: int) -> list[Played]:
        """Make history of the next prices that affect no trader, and return each market's last."""
        if not (self._next and self._next[0][0] <= until_ns and self._next[1] in self.quoted):
            return []
        if self._clock.kline_streams:  # they would close the skipped bars with wrong prices
            return []
        ranges = await quiet_ranges(self._site.operator, self._contracts, self.quoted)

        def is_quiet(message: m.Message, symbol: str) -> bool:
            low, high = ranges.get(symbol, (0, 0))
            return message[1] in _PRICES and low < message[4] < high

        last = list(self._past(self._due(until_ns, is_quiet)))
        self._write_candles(is_past=True)
        return last

    def bar_ns(self, name: str) -> int:
        """`CandleBuilder.bar_ns` of the market that the Binance dialect calls so, or 0."""
        found = (
            self._candles[one.symbol].bar_ns
            for one in self._contracts
            if one.symbol in self._candles
            and plain(name) in {plain(one.symbol), one.base_asset + one.currency}
        )
        return min(found, default=0)

    async def play(self, messages: Iterable[Played]) -> None:
        """Send messages now, and wait until their effect is visible."""
        reasons = await self._send(messages)
        await self._site.caught_up()
        _refuse(reasons)

    async def trade(self, message: m.Message, symbol: str) -> None:
        """A trade that the test makes up."""
        if candles := self._candles.get(symbol):
            bar_ns = candles.bar_ns
            candles.add(self._clock.now_ns(), message)
            candles.bar_ns = bar_ns  # the recording is no finer for it
            candles.write()
        await self.play([(message, symbol)])

    async def add_past(self, one: m.Contract, messages: Sequence[m.Message]) -> None:
        """Bars become candles. The last close is the price of a market that has not traded."""
        tape, candles = self._site.tape, await self._candles_of(one)
        start_ns, end_ns = messages[0][0], messages[-1][0]
        if found := next(tape.bars(candles.number, NS_PER_S, start_ns, end_ns), None):
            raise ValueError(
                f"candles: {one.symbol} already has one at {show_moment(found.start_ns)}; "
                "add all of them in one call, before the market trades"
            )
        for message in _in_their_bars(messages):
            candles.add(message[0], message)
        candles.write(is_past=True)
        if one.symbol not in self._candles and not tape.last(candles.number)[0]:
            tape.recorded.add(candles.number)
            try:
                trade = 0, m.HIDDEN, 0, m.BID, messages[-1][4], int(one.lot * m.ONE), 0
                await self.play([(trade, one.symbol)])
                tape.flush()
            finally:
                tape.recorded.remove(candles.number)

    async def offer_to(self, symbol: str, side: int | None) -> None:
        """Let the next order of a side trade at the last price itself. None ends the offer."""
        if self._paper:
            await self._paper.offer_to(symbol, side)

    def _due(
        self, until_ns: int, is_taken: Callable[[m.Message, str], bool] = lambda *_: True
    ) -> Iterator[Played]:
        while (played := self._next) and played[0][0] <= until_ns and is_taken(*played):
            if candles := self._candles.get(played[1]):
                candles.add(played[0][0], played[0])
            yield played
            self._next = next(self._messages, None)

    def _write_candles(self, *, is_past: bool = False) -> None:
        for candles in self._candles.values():
            candles.write(is_past=is_past)

    async def _candles_of(self, one: m.Contract) -> CandleBuilder:
        return CandleBuilder(
            self._site.tape, await self._site.operator.get_instrument(one.symbol), one
        )

    async def _send(self, messages: Iterable[Played]) -> set[str]:
        if self._paper is None:
            self._paper = PaperMarket(self._site.operator, self._site.maker)
            await self._paper.open([one.symbol for one in self._contracts], self._contracts)
            await self._paper.quote(self.quoted, prints_volume=False)
        return await self._paper.play(messages)


def _refuse(reasons: set[str]) -> None:
    if reasons:
        raise ValueError(f"the engine rejects these orders with {', '.join(sorted(reasons))}")
