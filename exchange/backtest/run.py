"""Set up a backtest and run it."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing
from functools import partial
from typing import Any

import numpy as np
from msgspec.structs import replace

from exchange.backtest import messages as m
from exchange.backtest import run_notes
from exchange.backtest.buying_power import BuyingPower
from exchange.backtest.clock import DelayedConnection, FlushableConnection
from exchange.backtest.events import blocks as b
from exchange.backtest.feed import LATENCY_NS
from exchange.backtest.marks import MarkPrices
from exchange.backtest.messages import Contract
from exchange.backtest.mirror import UNLIMITED
from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.bar_replay import BarReplay, trades_on_bars
from exchange.backtest.replay.bookless import TradeOnlyFills, fills_without_book
from exchange.backtest.replay.perpetual import MarginedPerpetual
from exchange.backtest.replay.player import Player, blocks_of, player_for
from exchange.backtest.replay.recorded_orders import RecordedOrders
from exchange.backtest.replay.shared_market import SharedMarket
from exchange.backtest.results import PnlRecorder, Results
from exchange.backtest.simulated import MEMBER, SimulatedSession, SimulatedVenue
from exchange.backtest.strategy import Strategy
from exchange.model.enums import AssetClass
from exchange.model.money.perpetual import LEVERAGE_MAX
from exchange.model.notation.decimals import decimal_places
from exchange.model.orders.retirement import IdWindow, SetIdWindow
from exchange.model.units import DAY_NS, LARGE_QTY_MAX, NS_PER_S
from exchange.model.venue.editions import default_of, library_edition
from exchange.model.versions.rules_version import RULES_11
from exchange.scenario.venue import START_NS
from exchange.schedule.moments import show_moment
from exchange.sim import Market, Result
from exchange.sim import arguments as a
from exchange.sim.log import OPERATOR

LOTS_MAX = 10**15
MAINTENANCE_RATE = "0.004"
_UNCOUNTED = (m.SNAPSHOT, m.SNAPSHOT_END)
_DERIVATIVES = {AssetClass.FUTURE, AssetClass.OPTION}
ENGINE_LAG_NS = 10 * NS_PER_S
ID_WINDOW = IdWindow(ids_per_member=10_000, horizon_s=1, recent=1_024)
"""Nothing is retried in a backtest, so the engine need not remember many ids."""


class Backtest:
    """One run of a strategy against recordings, background agents or both.

    Args:
        recordings: from `open_recordings`.
        feed_latency: from the engine to the strategy's market data. A latency is a duration, or
            a range such as "1ms..3ms". With "recorded", the default since edition 0.4, data
            arrives when it was recorded, or else after 1 ms.
        order_latency: of an order to the engine, and again of its report.
        terms: by symbol, further arguments of `Market.add_instrument` for a recording.
        seed: of the latencies and the agents' timers.
        engine: as for `Market`.
        capital: the strategy's money at the start. From edition 0.5 it limits the positions.
        leverage: makes the capital the cross margin of the perpetuals, which can be liquidated.
        edition: selects the defaults and the rules version of its release, such as "0.6". Without
            one, the run has the defaults of 0.4 on rules version 12.
        rules: a rules version to run instead.

    Attributes:
        market: the `exchange.sim` market. Set fees, and the limits and funds of the member
            "strategy", on it before the run.
    """

    def __init__(
        self,
        recordings: Iterable[Recording] = (),
        *,
        feed_latency: a.Duration | None = None,
        order_latency: a.Duration = "1ms",
        terms: Mapping[str, Mapping[str, Any]] | None = None,
        seed: int = 1,
        engine: str = "auto",
        capital: a.Number = 0,
        leverage: int = 0,
        edition: str | None = None,
        rules: int | None = None,
    ) -> None:
        self._edition = library_edition(edition)
        self._recordings = list(recordings)
        if not all(hasattr(one, "first_ns") for one in self._recordings):
            given = type(recordings).__name__
            raise TypeError(f"this {given} holds no recordings; pass open_recordings(data)")
        self._recordings = [recording.for_edition(self._edition) for recording in self._recordings]
        if feed_latency is None:
            feed_latency = str(default_of(self._edition, "backtest_feed_latency"))
        if feed_latency == "recorded":
            feed_latency = None
        first_ns = min((one.first_ns for one in self._recordings), default=START_NS)
        self._market = Market(engine, start_ns=first_ns, edition=edition, rules=rules)
        self._market.apply(SetIdWindow(ID_WINDOW, "", OPERATOR))
        self._venue = SimulatedVenue(self._market)
        self.market: Market = SharedMarket(
            self._market, self._venue.log, self._venue.stop_deferring
        )
        self._venue.defers = not terms
        self._clock, self._seed = self._venue.clock, seed
        self._links = self._connect(
            LATENCY_NS if feed_latency is None else feed_latency, order_latency
        )
        self._bars: BarReplay | None = None
        self._latencies, self._leverage = (feed_latency, order_latency), leverage
        a.money("capital", capital)
        self._capital = a.number("capital", capital)
        self._agents: list[SimulatedSession] = []
        self._recorded: dict[str, RecordedOrders] = {}
        self._prices: dict[str, Callable[[], tuple[int, int, int]]] = {}
        self._bookless: dict[str, TradeOnlyFills] = {}
        self._margined: dict[str, MarginedPerpetual] = {}
        self._marks = MarkPrices(self._venue, self._prices)
        self._has_run = self._is_exhausted = False
        a.check_names("symbol", terms or {}, (one.contract.symbol for one in self._recordings))
        if leverage:
            self._check_leverage()
        for one in self._recordings:
            self._list(one, (terms or {}).get(one.contract.symbol, {}))

    def _check_leverage(self) -> None:
        if not 1 <= self._leverage <= LEVERAGE_MAX:
            raise ValueError(f"leverage: {self._leverage} must be from 1 to {LEVERAGE_MAX}")
        if not self._capital:
            raise ValueError("leverage needs a capital, which is the margin")
        contracts = (one.contract for one in self._recordings)
        if not any(one.kind == "perpetual" and not one.inverse for one in contracts):
            raise ValueError('leverage is for linear perpetuals; state kind = "perpetual" for one')

    def _list(self, recording: Recording, given: Mapping[str, Any]) -> None:
        one = recording.contract
        lot, is_margined = one.lot * one.unit, self._leverage and one.kind == "perpetual"
        fields: dict[str, Any] = {"currency": one.currency}
        fields["contract_multiplier"] = int(one.multiplier // one.unit)
        if not given.keys() & {"lot", "qty_decimals"}:
            fields["max_order_qty"] = LARGE_QTY_MAX // 10 ** decimal_places(lot) // lot * lot
        if is_margined or (one.kind == "future" and "kind" not in recording.guessed):
            fields["asset_class"] = "future"
            if one.expiry_ns > recording.first_ns and not (is_margined or one.inverse):
                fields["expiry_ts_ns"] = one.expiry_ns
        listed = self.add_instrument(one.symbol, one.tick, lot, **fields | dict(given))
        if is_margined:
            tiers = [(UNLIMITED, LEVERAGE_MAX, MAINTENANCE_RATE)]
            self._market.set_perpetual(one.symbol, tiers=tiers, default_leverage=self._leverage)
        sizes = {"lot": listed.lot / one.unit, "multiplier": listed.multiplier * one.unit}
        named = replace(one, tick=listed.tick, currency=listed.currency, **sizes)
        self._venue.contracts[one.symbol] = named
        self._recorded[one.symbol] = RecordedOrders(self._venue, one.symbol, one)
        is_protected = not is_margined and default_of(self._edition, "price_protection")
        if is_protected and self._market.rules >= RULES_11 and trades_on_bars(recording):
            self._market.set_price_protection(one.symbol, 0)  # the engine sees few of the prices

    def add_instrument(
        self, symbol: str, tick: a.Number = "0.01", lot: a.Number = 1, /, **fields: Any
    ) -> Contract:
        """List an instrument as `Market.add_instrument` does. It is settled when it expires."""
        tick, lot = fields.pop("tick", tick), fields.pop("lot", lot)
        fields.pop("base_asset", None)  # a coin is held as a position, like a share
        step = a.number("lot", lot)
        fields.setdefault("max_order_qty", step * (LOTS_MAX // max(int(step), 1)))
        made = self._market.add_instrument(symbol, tick, lot, **fields)
        contract = self._venue.contracts[made.symbol] = Contract.of(made)
        if made.expiry_ts_ns:
            self._schedule(made.expiry_ts_ns, partial(self._settle, made.symbol))
        return contract

    def add_agent(self, agent: Strategy) -> None:
        """Add a background trader, as a member of its own and without latency."""
        self._venue.stop_deferring()
        member = f"agent{len(self._agents) + 1}"
        self._agents.append(SimulatedSession(agent, self._venue, member, self._connect(0, 0)))

    def add_dividend(self, ts_ns: int, symbol: str, amount: a.Number) -> None:
        """Pay an amount per share at a time, and none that the data has. Shorts pay it."""
        symbol = self._market.instrument(symbol).symbol
        self._recordings = [
            one.with_dividends("ignore") if one.contract.symbol == symbol else one
            for one in self._recordings
        ]
        a.money("amount", amount)
        adjust = symbol not in self._recorded  # a recording has its own adjustments
        self._schedule(ts_ns, partial(self._market.pay_dividend, symbol, amount, adjust=adjust))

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
        if isinstance(strategy, type):
            raise TypeError(f"{strategy.__name__} is a class; pass {strategy.__name__}()")
        if self._has_run:
            raise ValueError("a Backtest runs once; make another from the same recordings")
        if not self._venue.contracts or not (self._recordings or duration):
            raise ValueError("give the backtest a recording, or an instrument and a duration")
        self._refuse_perpetuals()
        self._has_run, start_ns = True, max(start_ns, self._clock.now_ns)
        end_ns = start_ns + a.nanoseconds(duration) if duration else 0
        own = self._venue.own = SimulatedSession(strategy, self._venue, MEMBER, self._links)
        recorder = PnlRecorder(self._venue, MEMBER, type(strategy).__name__, self._marks.of)
        own.on_fill, results = recorder.on_fill, recorder.results
        results.settings = run_notes.settings(
            strategy, self._recordings, self._market, self._latencies
        )
        agents = Counter(type(one.strategy).__name__ for one in self._agents)
        results.settings |= {
            "leverage": self._leverage or None,
            "agents": agents,
            "seed": self._seed,
            "edition": self._edition,
            "rules": self._market.rules,
        }
        if self._capital:
            recorder.add_capital(self._capital)
        self._give_account(own, recorder)
        self._prepare_bars(own, recorder)
        for recording in self._recordings:
            self._prepare(recording, own, recorder)
        if self._margined and self._capital:
            self._market.move_margin(MEMBER, next(iter(self._margined)), self._capital)
        with closing(player_for(self._venue, list(self._recorded.values()))) as player:
            self._attach(player, own)
            self._play(player, own, recorder, (start_ns, end_ns), progress)
            self._venue.stop_deferring()
            results.unknown_orders = sum(map(player.unknown, range(len(self._recorded))))
        self._conclude(own, results)
        return results

    def _conclude(self, own: SimulatedSession, results: Results) -> None:
        results.orders, results.rejections = own.sent, dict(own.rejections)
        results.unfilled = own.unfilled
        results.notes = list(run_notes.notes(results, self._recordings, self._margined))
        if bars := self._bars:
            results.messages += bars.played
            results.bars = bars.tradable
            results.ambiguous_bars = sum(one.ambiguous_bars for one in bars.markets.values())
            results.notes += run_notes.bar_notes(bars)
        results.warnings = list(run_notes.warnings(results, self._recordings))
        if self._capital and not self._leverage:
            results.warnings += run_notes.capital_notes(results, is_limited=self._is_limited())
        results.notes += results.warnings
        if not own.sent:
            results.notes += run_notes.idle_callbacks(own, [] if self._agents else self._recordings)

    def _give_account(self, own: SimulatedSession, recorder: PnlRecorder) -> None:
        own.cash, own.mark = recorder.cash, self._marks.of
        if own.cash > 0:
            equity, is_limited = recorder.equity, self._is_limited()
            own.funds = BuyingPower(self._venue, own, equity, own.mark, is_limited=is_limited)

    def _is_limited(self) -> bool:
        """Futures and options are bought on margin, so the capital does not limit them."""
        if self._leverage or not (self._capital and default_of(self._edition, "backtest_capital")):
            return False
        for symbol, contract in self._venue.contracts.items():
            is_paid_for = self._market.instrument(symbol).asset_class not in _DERIVATIVES
            if contract.inverse or contract.kind in {"future", "option"} or not is_paid_for:
                return False
        return True

    def _prepare_bars(self, own: SimulatedSession, recorder: PnlRecorder) -> None:
        feed, requests, reports = self._links
        if not (
            isinstance(requests, FlushableConnection) and isinstance(reports, FlushableConnection)
        ):
            return
        reaction_ns = max(feed.longest_ns, reports.longest_ns) + requests.longest_ns
        links, prices = (requests, reports), self._marks.of_bars
        bars = self._bars = BarReplay(self._venue, own, links, prices, reaction_ns)
        for recording in self._recordings:
            if recording.has_bars:
                bars.add(recording)
        bars.on_close, recorder.on_bars = recorder.sample, bars.markets

    def _prepare(self, recording: Recording, own: SimulatedSession, recorder: PnlRecorder) -> None:
        """Connect what follows a recording's trades, funding and dividends."""
        venue, symbol = self._venue, recording.contract.symbol
        orders = self._recorded[symbol]
        on_bars = self._bars.markets.get(symbol) if self._bars else None
        pay_dividend = partial(recorder.follow_dividend, symbol)
        if on_bars and self._bars:
            orders.followers.append(partial(self._bars.defer_to_open, symbol, pay_dividend))
        else:
            orders.followers.append(pay_dividend)
        if fills_without_book(recording, self._edition):
            if not on_bars:
                self._bookless[symbol] = TradeOnlyFills(venue, own, orders)
        elif not recording.has_book:
            orders.ignores_unsided_trades = True
        if view := self._market.engine.perpetual(self._market.instrument(symbol).instrument_id):
            price = partial(self._marks.of, symbol)
            one = MarginedPerpetual(venue, recording, orders, view.terms, price)
            self._margined[symbol], one.bookless = one, on_bars or self._bookless.get(symbol)
            if on_bars:
                on_bars.on_price, on_bars.liquidation_price = one.supply, one.liquidation_price
            for agent in self._agents:
                one.fund(agent.member)
            one.supply()
        else:
            orders.followers.append(partial(recorder.follow_funding, symbol))

    def _attach(self, player: Player, own: SimulatedSession) -> None:
        self._venue.player = player
        if not self._venue.defers:
            player.stop_deferring()
        watchers = [one for one in self._venue.sessions if one.wants("on_book")]
        for number, recording in enumerate(self._recordings):
            symbol = recording.contract.symbol
            self._venue.numbers[symbol] = number
            self._prices[symbol] = partial(player.prices, number)
            if recording.has_arrivals and self._latencies[0] is None:
                own.feed.recorded[symbol] = partial(player.arrivals, number)
            if watchers == [own]:
                own.watches[symbol] = partial(player.watch, number)

    def _play(
        self,
        player: Player,
        own: SimulatedSession,
        recorder: PnlRecorder,
        times: tuple[int, int],
        progress: Callable[[float], None] | None,
    ) -> None:
        (start_ns, end_ns), clock, results = times, self._clock, recorder.results
        clock.at(start_ns, recorder.sample)
        chance = random.Random(self._seed)
        for agent in self._agents:
            agent.start_at(start_ns, chance.random())
        own.start_at(start_ns, 0)

        is_sampled = not (self._recordings and all(map(trades_on_bars, self._recordings)))

        def show_progress() -> None:
            if progress and end_ns:
                progress(max(clock.now_ns - start_ns, 0) / (end_ns - start_ns))
            elif progress:
                progress(sum(x.progress for x in self._recordings) / len(self._recordings))

        def each_second() -> None:
            self._venue.advance(ENGINE_LAG_NS)
            for perpetual in self._margined.values():
                perpetual.supply()
            if results.curve and is_sampled:
                recorder.sample()
            show_progress()

        if self._bars:
            self._bars.on_block = show_progress
            self._bars.start()
        results.messages = self._replay(player, end_ns, each_second)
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

    def _refuse_perpetuals(self) -> None:
        for listed in map(self._market.instrument, self._venue.contracts):
            is_perpetual = self._market.engine.perpetual(listed.instrument_id)
            if is_perpetual and listed.symbol not in self._recorded:
                raise ValueError(
                    f"{listed.symbol} is a perpetual, and only a recording has prices for its "
                    "funding and liquidation. Leave out set_perpetual to test without them, or "
                    "use exchange.sim"
                )

    def _stop(self, own: SimulatedSession) -> None:
        self._run_to(self._clock.now_ns)
        self._run_to(own.feed.last_arrival_ns)
        for agent in self._agents:
            agent.is_stopped = True
        if self._bars:
            self._bars.end()
        for symbol, bookless in self._bookless.items():
            bookless.end(m.displayed(self._prices[symbol]()[1]))
        own.stop()
        self._run_to(own.requests.last_arrival_ns)
        self._run_to(own.reports.last_arrival_ns)

    def _replay(self, player: Player, end_ns: int, each_second: Callable[[], None]) -> int:
        """Apply the events, and count them. Those of one time are applied together."""
        clock, venue = self._clock, self._venue
        due_ns = count = 0

        def move_to(ts_ns: int, has_changed: bool) -> int:  # noqa: FBT001 - native code calls it
            nonlocal due_ns
            venue.played_ns = clock.now_ns
            if has_changed and venue.watchers:
                venue.publish_books()
            if ts_ns >= due_ns:
                each_second()
                due_ns = ts_ns + NS_PER_S
                self._keep_indexes(ts_ns)
            clock.run_before(ts_ns)
            clock.now_ns = ts_ns
            return due_ns

        for block in blocks_of(self._recordings):
            due = b.where(block, block[b.TS] <= end_ns) if end_ns else block
            player.play(np.ascontiguousarray(due), move_to)
            count += int(np.count_nonzero(~b.is_kind(due, _UNCOUNTED)))
            if due is not block:
                break
        else:
            self._is_exhausted = bool(self._recordings)
        if self._bars:
            self._finish_bars(end_ns)
        venue.played_ns = clock.now_ns
        for perpetual in self._margined.values():
            perpetual.supply()
        venue.publish_books()
        return count

    def _finish_bars(self, end_ns: int) -> None:
        """Play the bars that come after all other events."""
        last_ns = max(one.last_ns for one in self._recordings if one.has_bars)
        if end_ns and end_ns < last_ns:
            last_ns, self._is_exhausted = end_ns, False
        self._keep_indexes(last_ns)
        self._run_to(last_ns)

    def _keep_indexes(self, until_ns: int) -> None:
        """A perpetual's index must outlast a gap in the data."""
        for perpetual in self._margined.values():
            for day_ns in range(self._clock.now_ns + DAY_NS, until_ns, DAY_NS):
                self._clock.at(day_ns, perpetual.supply)

    def _next_ns(self, default: int) -> int:
        return self._clock.queue[0][0] if self._clock.queue else default

    def _run_to(self, ts_ns: int) -> None:
        self._clock.run_before(ts_ns + 1)
        self._clock.now_ns = max(self._clock.now_ns, ts_ns)

    def _connect(
        self, feed: a.Duration, orders: a.Duration
    ) -> tuple[DelayedConnection, DelayedConnection, DelayedConnection]:
        clock, seed = self._clock, self._seed
        link = (
            FlushableConnection
            if any(one.has_bars for one in self._recordings)
            else DelayedConnection
        )
        return (
            DelayedConnection(clock, feed, f"feed {seed}"),
            link(clock, orders, f"requests {seed}"),
            link(clock, orders, f"reports {seed}"),
        )

    def _schedule(self, ts_ns: int, action: Callable[[], Result]) -> None:
        if ts_ns < self._clock.now_ns:
            start = show_moment(self._clock.now_ns)
            raise ValueError(f"{show_moment(ts_ns)} is before the start of the run, {start}")
        self._clock.at(ts_ns, self._act, action)

    def _act(self, action: Callable[[], Result]) -> None:
        """Apply a corporate action."""
        self._venue.stop_deferring()
        self._venue.advance()
        self._venue.route_adjustment(action())

    def _settle(self, symbol: str) -> Result:
        self._venue.expired.add(symbol)
        self._marks.supply(symbol)
        return self._market.settle(symbol)

    def _exercise(self, symbol: str, qty: a.Number) -> Result:
        self._marks.supply(symbol)
        return self._market.exercise(MEMBER, symbol, qty)
