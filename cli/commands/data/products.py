"""Market data commands: `exctl quote`, `stats`, `candles`, `queue` and `quality`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import NUMBER, Whole
from cli.framework.times import PAST, show_time
from cli.framework.verb import App, Verb, member_option, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient

watch_option = click.option("--watch", is_flag=True, help="Keep printing changes until Ctrl-C.")
symbols_argument = click.argument("symbols", nargs=-1)

Cells = dict[str, object]


class InstrumentDisplay:
    """Formats an instrument's prices, quantities and candles for the market data commands."""

    def __init__(self, instrument: Any) -> None:
        from exchange.model.notation.price_scale import PriceScale

        self._scale, self._decimals = PriceScale.of(instrument), instrument.qty_decimals

    def price(self, units: int) -> Decimal | None:
        """A displayed price; None for 0."""
        return self._scale.decimal(units) if units else None

    def qty(self, units: int | str) -> Decimal:
        from exchange.client import decimal_of

        return decimal_of(int(units), self._decimals)

    def candle(self, row: Any) -> Cells:
        """The cells of a candle."""
        prices = {n: self.price(getattr(row, n)) for n in ("open", "high", "low", "close", "vwap")}
        return {**prices, "volume": self.qty(row.volume), "trades": row.trade_count}


def _show(
    app: App,
    name: str,
    ask: Callable[[AsyncClient], Any],
    cells: Callable[[Any, InstrumentDisplay], Cells],
    symbol: str = "",
) -> None:
    """Print the rows of a call, or follow a stream."""

    async def work(client: AsyncClient) -> None:
        units = (
            {}
            if symbol
            else {one.symbol: InstrumentDisplay(one) for one in await client.list_instruments()}
        )

        async def cells_of(row: Any) -> Cells:
            if (key := symbol or row.symbol) not in units:
                units[key] = InstrumentDisplay(await client.get_instrument(key))
            return cells(row, units[key])

        if not isinstance(source := ask(client), Awaitable):
            async for row in source:
                app.output.item(row, line_of(await cells_of(row)))
        elif app.output.is_table:
            app.output.items(name, [await cells_of(row) for row in await source])
        else:
            app.output.rows(name, await source, {})

    app.run(work)


def line_of(cells: Cells) -> str:
    """Cells as one line of a stream."""
    return "  ".join(
        f"{name} {value:f}" if isinstance(value, Decimal) else f"{name} {value}"
        for name, value in cells.items()
        if value is not None
    )


@click.command("quote", cls=Verb)
@symbols_argument
@watch_option
@with_app
def quote(app: App, symbols: Sequence[str], watch: bool) -> None:
    """Show the best bid, best offer and last trade, by default of all instruments.

    \b
    Examples:
      exctl quote ABC XYZ
      exctl -o jsonl quote --watch
    """

    def cells(row: Any, units: InstrumentDisplay) -> Cells:
        found: Cells = {"symbol": row.symbol}
        for name in ("bid", "ask", "last"):
            found[name] = units.price(getattr(row, f"{name}_price"))
            found[f"{name}_qty"] = units.qty(getattr(row, f"{name}_qty")) or None
        return found

    _show(app, "quotes", lambda c: (c.watch_quotes if watch else c.quotes)(*symbols), cells)


@click.command("stats", cls=Verb)
@symbols_argument
@click.option("--window", metavar="DURATION", help="A rolling window instead of the trading day.")
@watch_option
@with_app
def stats(app: App, symbols: Sequence[str], window: str | None, watch: bool) -> None:
    """Show open, high, low, close, VWAP and volume of the trading day.

    \b
    Examples:
      exctl stats
      exctl stats BTC-USD --window 24h
    """
    if watch and window not in (None, "24h"):
        raise click.UsageError("--watch follows the trading day or --window 24h")

    def ask(client: AsyncClient) -> Any:
        if watch:
            return client.watch_statistics(*symbols)
        return client.statistics(*symbols, window=window or "24h")

    def cells(row: Any, units: InstrumentDisplay) -> Cells:
        period = units.candle(row.rolling if window else row.day)
        return {"symbol": row.symbol, "previous": units.price(row.previous_close), **period}

    _show(app, "statistics", ask, cells)


@click.command("candles", cls=Verb)
@click.argument("symbol")
@click.option("--interval", default="1m", show_default=True, help="From 1s to 1d.")
@click.option("--from", "start", type=PAST, help="Start here; by default show the newest.")
@click.option("--to", "end", type=PAST, help="End before this time.")
@click.option("--limit", type=Whole(1, 5000), default=500, show_default=True, help="Most candles.")
@click.option("--adjusted", is_flag=True, help="Adjust for later splits and dividends.")
@watch_option
@with_app
def candles(
    app: App,
    symbol: str,
    interval: str,
    start: int | None,
    end: int | None,
    limit: int,
    adjusted: bool,
    watch: bool,
) -> None:
    """Show candles, oldest first. An interval without trades has none.

    \b
    Examples:
      exctl candles ABC --interval 1m
      exctl -o csv candles BTC-USD --interval 1h --from -7d
    """
    if watch and (start or end or adjusted):
        raise click.UsageError("--watch follows the newest candle; omit --from, --to, --adjusted")

    def ask(client: AsyncClient) -> Any:
        if watch:
            return client.watch_candles(symbol, interval)
        return client.candles(
            symbol, interval, start_ns=start or 0, end_ns=end or 0, limit=limit, adjusted=adjusted
        )

    def cells(row: Any, units: InstrumentDisplay) -> Cells:
        return {"time": show_time(row.start_ns), **units.candle(row)}

    _show(app, "candles", ask, cells, symbol)


@click.command("queue", cls=Verb)
@click.argument("order_id", type=Whole(1))
@member_option
@with_app
def queue(app: App, order_id: int, member: str | None) -> None:
    """Show where an order stands in the queue at its price.

    \b
    Examples:
      exctl queue 17 --member alice
    """

    async def work(client: AsyncClient) -> None:
        found = await client.queue_position(order_id)
        units = InstrumentDisplay(await client.get_instrument(found.symbol))
        app.output.record(found, {"symbol": found.symbol, **_order_cells(found.order, units)})

    app.run(work, member=member)


def write_orders(app: App, book: Any, instrument: Any) -> None:
    """Print a level 3 book."""
    if not app.output.is_table:
        app.output.record(book, {})
        return
    units, sides = InstrumentDisplay(instrument), {"buy": book.bids, "sell": book.asks}
    rows = [{"side": side, **_order_cells(one, units)} for side in sides for one in sides[side]]
    app.output.items("orders", rows)


def _order_cells(order: Any, units: InstrumentDisplay) -> Cells:
    return {
        "price": units.price(order.price),
        "qty": units.qty(order.qty),
        "position": order.position,
        "ahead": units.qty(order.qty_ahead),
        "reference": order.reference,
    }


@click.command("quality", cls=Verb)
@symbols_argument
@click.option("--window", metavar="DURATION", help="Period of effective spread and volatility.")
@click.option("--size", type=NUMBER, help="Order quantity whose price impact is shown.")
@with_app
def quality(app: App, symbols: Sequence[str], window: str | None, size: str | None) -> None:
    """Show spreads, depth, imbalance, impact and volatility. bp = basis points.

    \b
    Examples:
      exctl quality
      exctl quality ABC --size 500 --window 1h
    """

    def ask(client: AsyncClient) -> Any:
        return client.market_quality(*symbols, window=window or "", impact_qty=size or "")

    def cells(row: Any, _: InstrumentDisplay) -> Cells:
        names = [field.name for field in row.DESCRIPTOR.fields if field.has_presence]
        measures = {
            n: Decimal(f"{getattr(row, n):.2f}") if row.HasField(n) else None for n in names
        }
        return {"symbol": row.symbol, **measures, "breaches": ", ".join(row.breaches)}

    _show(app, "instruments", ask, cells)
