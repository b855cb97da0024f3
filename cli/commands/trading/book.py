"""`exctl book`: the displayed book of one instrument."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest
from typing import TYPE_CHECKING, Any

import click

from cli.commands.data.history import history_files, progress, store_option
from cli.commands.data.products import write_orders
from cli.commands.market.trading_status import status_words
from cli.framework.output import Output
from cli.framework.params import Whole
from cli.framework.scales import InstrumentScale
from cli.framework.times import PAST
from cli.framework.verb import App, Verb, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient, Level
    from exchange.client.messages import Instrument, PriceLevel

DEPTH = 10


@click.command("book", cls=Verb)
@click.argument("symbol")
@click.option("--depth", type=Whole(0, 1000), help="Levels per side; 0 = all.")
@click.option("--orders", is_flag=True, help="Order by order, with queue positions.")
@click.option("--at", type=PAST, help="The book at a past time, from the history.")
@store_option
@with_app
def book(
    app: App, symbol: str, depth: int | None, orders: bool, at: int | None, store: str | None
) -> None:
    """Show the displayed order book, best prices first.

    By default a table has 10 levels and JSON has all.

    \b
    Examples:
      exctl book ABC
      exctl -o json book BTC-USD --depth 1
      exctl book ABC --orders --at -5m
    """
    if depth is None:
        depth = DEPTH if app.output.is_table else 0

    async def ask(client: AsyncClient) -> tuple[Instrument, Any]:
        read = client.book_orders if orders else client.order_book
        return await client.get_instrument(symbol), await read(symbol, depth=depth)

    instrument: Any
    if at is not None:
        with history_files(app, store, [symbol]) as files:
            from exchange.services.marketdata.past_book import past_book
            from exchange.services.runtime.history.archive import HistoryArchive

            market = HistoryArchive(files).market_at(at, progress)
        instrument, found = past_book(market, symbol, depth, by_order=orders)
    elif store:
        raise click.UsageError("--store needs --at TIME")
    else:
        instrument, found = app.run(ask)
    if orders:
        write_orders(app, found, instrument)
        return
    if not app.output.is_table:
        app.output.record(found, {})
        return
    app.output.note(
        f"{symbol}  {status_words(found.status, InstrumentScale.of(instrument))}  seq {found.seq}"
    )
    write_levels(app.output, found.bids, found.asks, InstrumentScale.of(instrument))


def write_levels(
    output: Output,
    bids: Sequence[PriceLevel | Level],
    asks: Sequence[PriceLevel | Level],
    scale: InstrumentScale,
) -> None:
    """Print both sides of a book next to each other."""

    def cells(level: PriceLevel | Level | None) -> list[object]:
        if level is None:
            return ["", "", ""]
        shown = scale.qty(level.qty)
        return [level.order_count, f"{shown:f}", f"{scale.price(level.price):f}"]

    output.table(
        ["orders", "qty", "bid", "ask", "qty", "orders"],
        [[*cells(b), *reversed(cells(a))] for b, a in zip_longest(bids, asks)],
    )
