"""Set up a backtest and run it."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from itertools import repeat
from typing import Any

from msgspec.structs import replace

from exchange.backtest.clock import Link
from exchange.backtest.marks import Marks
from exchange.backtest.messages import Contract
from exchange.backtest.mirror import Mirror
from exchange.backtest.readers.recording import Recording, merged
from exchange.backtest.results import Recorder, Results
from exchange.backtest.simulated import MEMBER, RecordedOrders, SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import Strategy
from exchange.model.orders.retirement import IdWindow, SetIdWindow
from exchange.model.units import NS_PER_S
from exchange.scenario.venue import START_NS
from exchange.schedule.moments import show_moment
from exchange.sim import Market, Result
from exchange.sim import arguments as a
from exchange.sim.log import OPERATOR

LOTS_MAX = 10**15
ENGINE_LAG_NS = 10 * NS_PER_S
ID_WINDOW = IdWindow(ids_per_member=10_000, horizon_s=1, recent=1_024)
"""Nothing is retried in a backtest, so the engine need not remember many ids."""


class Backtest:
    """One run of a strategy against recordings, background agents or both.

    Args:
        recordings: from `open_recordings`.
        feed_latency: from the engine to the strategy's market data. A latency is a duration, or
            a range such as "1ms..3ms".
        order_latency: of an order to the engine, and again of its report.
        terms: by symbol, further arguments of `Market.add_instrument` for a recording.
        seed: of the latencies and the agents' timers.
        engine: as for `Market`.

    Attributes:
        market: the `exchange.sim` market. Set fees, and the limits and funds of the member
            "strategy", on it before the run.
    """

    def __init__(
        self,
        recordings: Iterable[Recording] = (),
        *,
        feed_latency: a.Duration = "1ms",
        order_latency: a.Duration = "1ms",
        terms: Mapping[str, Mapping[str, Any]] | None = None,
        seed: int = 1,
        engine: str = "auto",
    ) -> None:
        self._recordings = list(recordings)
        first_ns = min((one.first_ns for one in self._recordings), default=START_NS)
        self.market = Market(engine, start_ns=first_ns)
        self.market.apply(SetIdWindow(ID_WINDOW, "", OPERATOR))
        self._venue = SimulatedVenue(self.market)
        self._clock, self._seed = self._venue.clock, seed
        self._links = self._connect(feed_latency, order_latency)
        self._agents: list[SimulatedSession] = []
        self._mirrors: dict[str, Mirror] = {}
        self._marks = Marks(self._venue, self._mirrors)
        self._has_run = self._is_exhausted = False
        a.check_names("symbol", terms or {}, (one.contract.symbol for one in self._recordings))
        for contract in (one.contract for one in self._recordings):
            symbol = contract.symbol
            fields = {"currency": contract.currency, "contract_multiplier": contract.multiplier}
            fields |= (terms or {}).get(symbol, {})
            listed = self.add_instrument(symbol, contract.tick, contract.lot, **fields)
            coin = {"base_asset": contract.base_asset, "inverse": contract.inverse}
            self._venue.contracts[symbol] = replace(listed, **coin)
            orders = RecordedOrders(self._venue, symbol)
            self._mirrors[symbol] = Mirror(orders, contract, guests=orders)

    def add_instrument(
        self, symbol: str, tick: a.Number = "0.01", lot: a.Number = 1, /, **fields: Any
    ) -> Contract:
        """List an instrument as `Market.add_instrument` does. It is settled when it expires."""
        tick, lot = fields.pop("tick", tick), fields.pop("lot", lot)
        fields.pop("base_asset", None)  # a coin is held as a position, like a share
        step = a.number("lot", lot)
        fields.setdefault("max_order_qty", step * (LOTS_MAX // max(int(step), 1)))
        made = self.market.add_instrument(symbol, tick, lot, **fields)
        contract = self._venue.contracts[made.symbol] = Contract.of(made)
        if made.expiry_ts_ns:
            self._schedule(made.expiry_ts_ns, partial(self._settle, made.symbol))
        return contract

    def add_agent(self, agent: Strategy) -> None:
        """Add a background trader, as a member of its own and without latency."""
        member = f"agent{len(self._agents) + 1}"
        self._agents.append(SimulatedSession(agent, self._venue, member, self._connect(0, 0)))

    def add_dividend(self, ts_ns: int, symbol: str, amount: a.Number) -> None:
        """Pay an amount per share at a time. Short positions pay it."""
        symbol = self.market.instrument(symbol).symbol
        a.money("amount", amount)
        adjust = symbol not in self._mirrors  # a recording has its own adjustments
        self._schedule(ts_ns, partial(self.market.pay_dividend, symbol, amount, adjust=adjust))

    def add_exercise(self, ts_ns: int, symbol: str, qty: a.Number) -> None:
        """Exercise options of the strategy at a time before their expiry."""
        self._schedule(ts_ns, partial(self._exercise, symbol, qty))

    def run(
        self,
        strategy: Strategy,
        *,
        start_ns: int = 0,
        duration: a.Duration | None = None,
        progress: Callable[[float], None] | None = None,
    ) -> Results:
        """Run to the end of the data, or for a duration. Raises DataError.

        Messages before `start_ns` only build the book. `progress` gets the share that is done.
        """
        if self._has_run:
            raise ValueError("a Backtest runs once; make another from the same recordings")
        if not self._venue.contracts or not (self._recordings or duration):
            raise ValueError("give the backtest a recording, or an instrument and a duration")
        self._refuse_perpetuals()
        self._has_run, clock = True, self._clock
        start_ns = max(start_ns, clock.now_ns)
        end_ns = start_ns + a.nanoseconds(duration) if duration else 0
        own = self._venue.own = SimulatedSession(strategy, self._venue, MEMBER, self._links)
        recorder = Recorder(self._venue, MEMBER, type(strategy).__name__, self._marks.of)
        own.on_fill, results, chance = recorder.on_fill, recorder.results, random.Random(self._seed)
        clock.at(start_ns, recorder.sample)
        for agent in self._agents:
            clock.at(start_ns, agent.start, chance.random())
        clock.at(start_ns, own.start, 0)

        def each_second() -> None:
            self._venue.advance(ENGINE_LAG_NS)
            if results.curve:
                recorder.sample()
            if progress and end_ns:
                progress(max(clock.now_ns - start_ns, 0) / (end_ns - start_ns))
            elif progress:
                progress(sum(x.progress for x in self._recordings) / len(self._recordings))

        results.messages = self._replay(end_ns, each_second)
        if self._is_exhausted and not (self._agents and end_ns):
            if clock.now_ns < start_ns:
                ends = f"the data ends at {show_moment(clock.now_ns)}"
                raise ValueError(f"the start {show_moment(start_ns)} is too late: {ends}")
            self._stop(own)  # the last book is no market to trade in
        while clock.now_ns < end_ns:
            self._run_to(min(end_ns, max(clock.now_ns + NS_PER_S, self._next_ns(end_ns))))
            each_second()
        if not own.is_stopped:
            self._stop(own)
        recorder.sample(is_last=True)
        results.orders, results.rejections = own.sent, dict(own.rejections)
        results.unknown_orders = sum(mirror.unknown for mirror in self._mirrors.values())
        return results

    def _refuse_perpetuals(self) -> None:
        for listed in map(self.market.instrument, self._venue.contracts):
            if self.market.engine.perpetual(listed.instrument_id):
                raise ValueError(
                    f"{listed.symbol} is a perpetual, and a backtest has no index prices for its "
                    "funding and liquidation. Leave out set_perpetual to test without them, or "
                    "use exchange.sim"
                )

    def _stop(self, own: SimulatedSession) -> None:
        self._run_to(self._clock.now_ns)
        self._run_to(own.feed.last_arrival_ns)
        for agent in self._agents:
            agent.is_stopped = True
        own.stop()
        self._run_to(own.requests.last_arrival_ns)
        self._run_to(own.reports.last_arrival_ns)

    def _replay(self, end_ns: int, each_second: Callable[[], None]) -> int:
        """Apply the messages, and count them. Those of one time are applied together."""
        clock, queue, watchers = self._clock, self._clock.queue, self._venue.watchers
        streams = [zip(x, repeat(self._mirrors[x.contract.symbol].apply)) for x in self._recordings]
        now_ns = due_ns = count = 0
        for message, apply in merged(streams, key=lambda pair: pair[0][0]):
            if message[0] != now_ns:
                now_ns = message[0]
                if end_ns and now_ns > end_ns:
                    break
                for session in watchers:
                    session.publish_books()
                if now_ns >= due_ns:
                    each_second()
                    due_ns = now_ns + NS_PER_S
                if queue and queue[0][0] < now_ns:
                    clock.run_before(now_ns)
                clock.now_ns = now_ns
            apply(message)
            count += 1
        else:
            self._is_exhausted = bool(streams)
        self._venue.publish_books()
        return count

    def _next_ns(self, default: int) -> int:
        return self._clock.queue[0][0] if self._clock.queue else default

    def _run_to(self, ts_ns: int) -> None:
        self._clock.run_before(ts_ns + 1)
        self._clock.now_ns = max(self._clock.now_ns, ts_ns)

    def _connect(self, feed: a.Duration, orders: a.Duration) -> tuple[Link, Link, Link]:
        clock, seed = self._clock, self._seed
        return (
            Link(clock, feed, f"feed {seed}"),
            Link(clock, orders, f"requests {seed}"),
            Link(clock, orders, f"reports {seed}"),
        )

    def _schedule(self, ts_ns: int, action: Callable[[], Result]) -> None:
        if ts_ns < self._clock.now_ns:
            start = show_moment(self._clock.now_ns)
            raise ValueError(f"{show_moment(ts_ns)} is before the start of the run, {start}")
        self._clock.at(ts_ns, self._act, action)

    def _act(self, action: Callable[[], Result]) -> None:
        """Apply a corporate action."""
        self._venue.advance()
        self._venue.route_adjustment(action())

    def _settle(self, symbol: str) -> Result:
        self._venue.expired.add(symbol)
        self._marks.supply(symbol)
        return self.market.settle(symbol)

    def _exercise(self, symbol: str, qty: a.Number) -> Result:
        self._marks.supply(symbol)
        return self.market.exercise(MEMBER, symbol, qty)
