"""`exctl watch`: follow a book, trades, trading status or executions until Ctrl-C."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from cli.commands.market.trading_status import follow_status
from cli.commands.trading.book import DEPTH, write_levels
from cli.commands.trading.reports import report_line
from cli.framework.output import enum_name, is_fancy
from cli.framework.params import Whole
from cli.framework.scales import InstrumentScale, scales_of
from cli.framework.verb import App, Verb, member_option, noun, with_app

if TYPE_CHECKING:
    from exchange.client import AsyncClient, Level, LocalBook

watch = noun("watch", "Follow a book, trades, trading status or executions.")
limit_option = click.option("--limit", type=Whole(1), help="Stop after this many updates.")


@watch.command("book", cls=Verb)
@click.argument("symbol")
@click.option("--depth", type=Whole(1), default=DEPTH, show_default=True, help="Levels per side.")
@limit_option
@with_app
def watch_book(app: App, symbol: str, depth: int, limit: int | None) -> None:
    """Follow the order book: redrawn on a terminal, otherwise one line per change.

    \b
    Examples:
      exctl watch book ABC
      exctl -o jsonl watch book ABC --limit 10
    """

    async def work(client: AsyncClient) -> None:
        scale = InstrumentScale.of(await client.get_instrument(symbol))
        count = 0
        async for book in client.watch_book(symbol):
            count += 1
            _show_book(app, book, depth, scale)
            if count == limit:
                return

    app.run(work)


def _show_book(app: App, book: LocalBook, depth: int, scale: InstrumentScale) -> None:
    bids, asks = book.bids(depth), book.asks(depth)
    phase = book.phase.name.lower() if book.phase else ""
    if app.output.is_table and is_fancy():
        click.clear()
        click.echo(f"{book.symbol}  {phase}  seq {book.seq}")
        write_levels(app.output, bids, asks, scale)
        return
    told = {
        "symbol": book.symbol,
        "seq": str(book.seq),
        "phase": f"PHASE_{book.phase.name}" if book.phase else "PHASE_UNSPECIFIED",
        "conflated": book.conflated,
        "bids": [_level(row) for row in bids],
        "asks": [_level(row) for row in asks],
    }
    best = f"{_best(book.best_bid, scale)} / {_best(book.best_ask, scale)}"
    app.output.item(told, f"{book.seq} {book.symbol} {phase} {best}")


def _level(level: Level) -> dict[str, object]:
    return {"price": str(level.price), "qty": str(level.qty), "order_count": level.order_count}


def _best(level: Level | None, scale: InstrumentScale) -> str:

    if level is None:
        return "-"
    return f"{scale.qty(level.qty):f} @ {scale.price(level.price):f}"


@watch.command("trades", cls=Verb)
@click.argument("symbol")
@click.option("--from-seq", type=Whole(0), default=0, help="Sequence number to start at; 0 = now.")
@limit_option
@with_app
def watch_trades(app: App, symbol: str, from_seq: int, limit: int | None) -> None:
    """Show trades as they happen.

    \b
    Examples:
      exctl watch trades ABC
      exctl -o jsonl watch trades ABC --from-seq 1
    """

    async def work(client: AsyncClient) -> None:
        scale = InstrumentScale.of(await client.get_instrument(symbol))
        count = 0
        async with client.trades(symbol, from_seq, follow_moves=True) as stream:
            async for row in stream:
                count += 1
                shown = f"{scale.at(row).qty(row.qty):f} @ {scale.price(row.price):f}"
                when = row.transact_time.ToJsonString()
                told = enum_name(row, "exec_type")
                if told != "trade":
                    shown += f" {told} of trade {row.trade_id}"
                app.output.item(row, f"{row.seq} {when} {row.symbol} {shown}")
                if count == limit:
                    return

    app.run(work)


@watch.command("status", cls=Verb)
@click.argument("symbols", nargs=-1)
@limit_option
@with_app
def watch_status(app: App, symbols: tuple[str, ...], limit: int | None) -> None:
    """Follow phases, auctions, halts and circuit breakers, by default of all instruments.

    \b
    Examples:
      exctl watch status
      exctl -o jsonl watch status ABC XYZ
    """
    follow_status(app, symbols, limit)


@watch.command("executions", cls=Verb)
@member_option
@click.option("--from-seq", type=Whole(0), default=0, help="Sequence number to start at; 0 = now.")
@limit_option
@with_app
def watch_executions(app: App, member: str | None, from_seq: int, limit: int | None) -> None:
    """Show execution reports of a member as they happen.

    \b
    Examples:
      exctl watch executions --member alice
      exctl -o jsonl watch executions --member alice --from-seq 1
    """

    async def work(client: AsyncClient) -> None:
        scales = scales_of(await client.list_instruments())
        count = 0
        async with client.executions(from_seq, member=member or "") as stream:
            async for row in stream:
                count += 1
                app.output.item(row, report_line(row, scales))
                if count == limit:
                    return

    app.run(work, member=member)
