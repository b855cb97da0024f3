"""What a report says about its run: the settings, and the limits of the data."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from difflib import get_close_matches
from inspect import iscoroutinefunction
from typing import Any

from msgspec.structs import asdict

from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.bar_replay import BarReplay
from exchange.backtest.replay.bookless import fills_without_book
from exchange.backtest.results import Results
from exchange.backtest.simulated import NO_CASH
from exchange.backtest.strategy import Session, Strategy
from exchange.model.money.risk import FIXED_FEE_DECIMALS, FeeSchedule
from exchange.model.notation.decimals import decimal_of, trimmed_text
from exchange.model.reject import RejectReason
from exchange.schedule.moments import show_length
from exchange.sim import Market
from exchange.sim import arguments as a

_OFF_TICK = (RejectReason.PRICE_NOT_A_TICK_MULTIPLE, RejectReason.INVALID_STOP_PRICE)


def settings(
    strategy: Strategy,
    recordings: Sequence[Recording],
    market: Market,
    latencies: tuple[a.Duration | None, a.Duration],
) -> dict[str, Any]:
    """As plain values. The latencies are those of the feed and of orders."""
    feed, orders = latencies
    if feed is None:
        kinds = {"as recorded" if one.has_arrivals else "1ms" for one in recordings}
        feed = " or ".join(sorted(kinds)) or "1ms"
    symbols = {x.instrument.instrument_id: x.instrument.symbol for x in market.engine.instruments()}
    schedules = market.engine.risk_settings().fee_schedules
    return {
        "parameters": {k: f"{getattr(strategy, k)!s:.200}" for k in strategy.parameters()},
        "files": list(dict.fromkeys(name for one in recordings for name in one.sources if name)),
        "terms": {one.contract.symbol: one.describe() for one in recordings},
        "assumed": list(dict.fromkeys(text for one in recordings for text in one.assumptions)),
        "fee_rates": {symbols.get(one.instrument_id, "all"): _rates(one) for one in schedules},
        "feed_latency": _duration(feed),
        "order_latency": _duration(orders),
    }


def _duration(value: a.Duration) -> str:
    return value if isinstance(value, str) else show_length(a.nanoseconds(value))


def _rates(one: FeeSchedule) -> str:
    fixed = (
        f", {name.replace('_', ' ')} {decimal_of(units, FIXED_FEE_DECIMALS):f}"
        for name, units in asdict(one).items()
        if units and "per_" in name
    )
    return f"maker {one.maker_ppm} ppm, taker {one.taker_ppm} ppm{''.join(fixed)}"


def notes(
    results: Results, recordings: Sequence[Recording], margined: Collection[str]
) -> Iterator[str]:
    """One sentence for each thing that a reader of the figures should know."""
    for symbol, qty in results.unfilled.items():
        yield (
            f"{symbol}: market orders for {trimmed_text(qty)} did not fill, as the book had no "
            "more; use deeper data or smaller orders"
        )
    for one in recordings:
        symbol, key = one.contract.symbol, one.description.key
        if one.overlapping:
            yield (
                f"{symbol}: sources that overlap were merged ({', '.join(one.overlapping):.200}); "
                "if they are different instruments, give each a symbol column"
            )
        if fills_without_book(one, results.edition):
            price = "the next trade's price" if one.has_trades else "the next open"
            yield f"{symbol}: the data has no book, so market orders fill whole at {price}"
        elif not one.has_book:
            yield (
                f"{symbol}: the data has no book, so only resting orders fill under edition "
                f"{results.edition}"
            )
        elif not one.has_trades:
            yield (
                f"{symbol}: the data has no trades, so stops do not trigger, and a resting order "
                "fills only when the book crosses it"
            )
        if one.contract.kind == "perpetual" and not one.funding_step_ns:
            paid = "the engine computes them" if symbol in margined else "none is paid"
            yield f"{symbol}: the data has no funding rates, so {paid}"
        family = (x for x in recordings if x.description.key[:2] == key[:2])
        if results.positions[symbol] and any(
            x.first_ns >= one.last_ns > one.first_ns for x in family
        ):
            yield f"{symbol}: the position was open at the roll, and is valued at its last price"


def warnings(results: Results, recordings: Sequence[Recording]) -> Iterator[str]:
    """Faults of the data, and orders that the strategy probably believes in."""
    for one in recordings:
        yield from one.warnings
    if count := sum(results.rejections.get(reason.name, 0) for reason in _OFF_TICK):
        ticks = ", ".join(dict.fromkeys(f"{one.tick:f}" for one in results.contracts.values()))
        yield (
            f"{count:,} of the orders were rejected for their price or stop price, so a position "
            f"may have had no exit; round prices to the tick ({ticks:.80}): price // tick * tick"
        )


def bar_notes(bars: BarReplay) -> Iterator[str]:
    """Where the bars were too coarse or too small for the strategy."""
    for symbol, market in bars.markets.items():
        if count := market.ambiguous_bars:
            yield (
                f"{symbol}: in {_bars(count)} the fills depend on whether the high or the low came "
                "first, which is assumed; use shorter bars to be sure"
            )
        if count := market.limited_bars:
            yield (
                f"{symbol}: in {_bars(count)} the volume left part of a limit order unfilled; if "
                "it counts ticks, leave that column out"
            )
        if count := market.oversized_bars:
            yield f"{symbol}: in {_bars(count)} the strategy traded more than the whole volume"
    if count := bars.late_requests:
        yield f"{count:,} of the requests arrived during a bar, and waited for the next open"


def _bars(count: int) -> str:
    return f"{count:,} bar{'s' * (count != 1)}"


def capital_notes(results: Results, *, is_limited: bool) -> Iterator[str]:
    """For a run with a capital and without leverage."""
    if is_limited:
        if count := results.rejections.get(NO_CASH):
            yield (
                f"the capital did not cover {count:,} of the orders, so they were rejected; "
                "size them with `share`, and state a smaller --lot if one costs too much"
            )
    elif results.largest_exposure > max(results.capital + point.pnl for point in results.curve):
        yield (
            f"the positions were worth up to {results.largest_exposure:,.0f} {results.currency}, "
            "more than the account had, so the return is that of borrowed money; edition 0.5 "
            "limits shares and coins to the capital"
        )


def idle_callbacks(session: Session, recordings: Sequence[Recording]) -> Iterator[str]:
    """Why a strategy may have sent no order. With no recordings, the data is not judged."""
    kind = type(session.strategy)
    known = [name for name in vars(Strategy) if name.startswith("on_")]
    for name in dir(kind):
        if name in known:
            if iscoroutinefunction(getattr(kind, name)):
                yield f"{name} is async, so it never ran; define it with a plain def"
        elif name.startswith("on") and callable(getattr(kind, name)):
            for meant in get_close_matches(name, known, 1):
                yield f"{name} is not a callback; did you mean {meant}?"
    has_trades = any(one.has_trades for one in recordings)
    supplied = {
        "on_book": any(one.has_book for one in recordings),
        "on_trade": has_trades,
        "on_bar": any(one.has_bars for one in recordings) or (has_trades and session.bar_ns),
    }
    usable = " or ".join(name for name in supplied if supplied[name])
    for name, is_supplied in supplied.items():
        if usable and session.wants(name) and not is_supplied:
            can_build = name == "on_bar" and has_trades
            fix = 'call request_bars("1m") in on_start' if can_build else f"use {usable}"
            yield f"the data has no {name.removeprefix('on_')}s for {name}; {fix}"
