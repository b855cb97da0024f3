"""`exctl history`: export, query and replay. The work is done on the caller's machine."""

from __future__ import annotations

import asyncio
import importlib.util
import math
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from decimal import Context, Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.framework.output import warn
from cli.framework.params import Whole
from cli.framework.times import PAST, show_time
from cli.framework.verb import App, Verb, code_of, noun, print_client_error, with_app
from exchange.errors import OperatorFault
from exchange.files.extras import install_hint

if TYPE_CHECKING:
    from exchange.services.history.dbn import DbnOptions
    from exchange.services.history.sql import ViewFilter
    from exchange.services.runtime.history.files import HistoryFiles


VIEWS = ("orders", "trades", "quotes", "candles", "adjustments", "funding", "adjusted_trades")
PROGRESS_S = 2.0
PRINTED_MAX = 100_000

history = noun("history", "Past orders, trades, quotes and candles.")
store_option = click.option(
    "--store", metavar="DIR|s3://...", help="Read the files here instead of asking the service."
)
from_option = click.option("--from", "start", type=PAST, help="Start of the period.")
to_option = click.option("--to", "end", type=PAST, help="End of the period, exclusive.")
symbol_option = click.option("--symbol", "symbols", multiple=True, help="Only this; repeatable.")
interval_option = click.option("--interval", default="1m", show_default=True, help="Candle length.")
OUT = click.Path(dir_okay=False, path_type=Path)


@contextmanager
def history_files(
    app: App, store: str | None, symbols: Sequence[str] = ()
) -> Iterator[HistoryFiles]:
    """The files of a store, or those of the running service. Any thread may read them.

    On a sharded venue they are those of the shard that has the symbols.
    """
    from exchange.client import ClientError
    from exchange.client.loop_thread import LoopThread
    from exchange.services.runtime.history.files import ServedFiles, history_api, open_store

    if not all(map(importlib.util.find_spec, ("pyarrow", "duckdb", "databento_dbn"))):
        raise OperatorFault(f"history needs: {install_hint('data')}")
    if store is None and app.connection.shard:
        app.drive(lambda: asyncio.sleep(0))  # finds the shard's endpoints
    connection = app.connection

    async def connect() -> Any:
        return connection.client()

    async def api_of(client: Any) -> Any:
        names = {await client.shard_of(one) for one in symbols} - {""} if client.is_routed else ()
        return await history_api(await client.shard(*names) if len(names) == 1 else client)

    thread, client = LoopThread(), None
    try:
        if store is None:
            client = thread.run(connect())
            yield ServedFiles(thread.run(api_of(client)), thread.run)
        elif (files := open_store(store)).names("events"):
            yield files
        else:
            raise OperatorFault(f"{store} holds no history; the default is DATA/services/history")
    except ClientError as error:
        print_client_error(error)
        sys.exit(code_of(error))
    except BrokenPipeError:
        raise
    except OSError as error:
        raise OperatorFault(str(error)) from error
    finally:
        thread.stop(client.close if client else None)


def progress(names: Sequence[str]) -> Iterator[str]:
    """Iterate over files, reporting on stderr if that takes long."""
    shown_at = time.monotonic()
    for done, name in enumerate(names):
        if time.monotonic() - shown_at > PROGRESS_S:
            warn(f"reading {name.partition('/')[0]}: {done} of {len(names)} files")
            shown_at = time.monotonic()
        yield name


def _watched[T](db: Any, work: Callable[[], T]) -> T:
    with ThreadPoolExecutor(1) as thread:
        future = thread.submit(work)
        try:
            while wait([future], PROGRESS_S).not_done:
                warn(f"working: {max(db.query_progress(), 0):.0f} %")
        except KeyboardInterrupt:
            db.interrupt()
            raise
        return future.result()


def _selection(
    start: int | None, end: int | None, symbols: Sequence[str], interval: str
) -> ViewFilter:
    from exchange.feeds.market.candles import period_of
    from exchange.services.history.sql import ViewFilter

    return ViewFilter(
        start or 0, ViewFilter().end_ns if end is None else end, symbols, period_of(interval)
    )


def _write(
    app: App, db: Any, view: str, out: Path, interval_ns: int, options: DbnOptions | None = None
) -> None:
    from exchange.services.history.export import export

    count = _watched(db, lambda: export(db, view, out, interval_ns, options))
    done = {"file": str(out), "rows": count}
    app.output.record(done, done)


@history.command("export", cls=Verb)
@click.argument("table", type=click.Choice(VIEWS))
@click.option("--out", type=OUT, required=True, help="A .parquet, .csv or .dbn file.")
@click.option("--definitions", type=OUT, help="DBN: also write the instruments to this .dbn file.")
@click.option(
    "--size-decimals", type=Whole(0, 18), help="DBN: sizes count this many decimals; default: all."
)
@symbol_option
@from_option
@to_option
@interval_option
@store_option
@with_app
def export_table(
    app: App,
    /,
    table: str,
    out: Path,
    store: str | None,
    definitions: Path | None,
    size_decimals: int | None,
    **filters: Any,
) -> None:
    """Write a table to a file, in displayed units and UTC.

    \b
    Examples:
      exctl history export trades --out trades.parquet
      exctl history export candles --symbol ABC --interval 5m --from -1d --out abc.csv
      exctl history export quotes --out q.dbn --size-decimals 5 --definitions d.dbn
    """
    with history_files(app, store, filters["symbols"]) as files:
        from exchange.services.history.dbn import DbnOptions
        from exchange.services.history.export import export_definitions, format_of
        from exchange.services.history.sql import database
        from exchange.services.runtime.history.archive import HistoryArchive

        is_dbn, selection = format_of(out) == "dbn", _selection(**filters)
        if not is_dbn and (definitions or size_decimals is not None):
            raise OperatorFault(f"--definitions and --size-decimals need a .dbn file, not {out}")
        if definitions and (
            format_of(definitions) != "dbn" or definitions.resolve() == out.resolve()
        ):
            raise OperatorFault(f"--definitions {definitions} must be another .dbn file")
        views = "quotes trades" if is_dbn and table == "quotes" else table
        with database(files, views, selection, progress) as db:
            archive = (
                HistoryArchive(files) if definitions or (is_dbn and selection.start_ns) else None
            )
            options = DbnOptions(size_decimals, archive, selection.start_ns)
            _write(app, db, table, out, selection.interval_ns, options)
            if definitions:
                export_definitions(db, table, definitions, options)


@history.command("query", cls=Verb)
@click.argument("sql")
@click.option("--out", type=OUT, help="Write the result to a .parquet or .csv file.")
@symbol_option
@from_option
@to_option
@interval_option
@store_option
@with_app
def query(app: App, /, sql: str, out: Path | None, store: str | None, **filters: Any) -> None:
    """Run DuckDB SQL over the tables that `history export` offers.

    --from and --to limit the files that are fetched.

    \b
    Examples:
      exctl history query "SELECT symbol, sum(price * qty) AS turnover FROM trades GROUP BY 1"
      exctl history query "DESCRIBE orders"
    """
    with history_files(app, store, filters["symbols"]) as files:
        from exchange.services.history.sql import database

        with database(files, sql, selection := _selection(**filters), progress) as db:
            result: Any = db.sql(sql)
            if result is None:
                return
            result.create_view("result")
            if out:
                _write(app, db, "result", out, selection.interval_ns)
                return
            result = db.table("result").limit(PRINTED_MAX + 1)
            cells = (
                f"#{n}::VARCHAR" if "time" in kind.id else f"#{n}"
                for n, kind in enumerate(result.types, 1)
            )
            names, rows = result.columns, _watched(db, result.project(", ".join(cells)).fetchall)
    if len(rows) > PRINTED_MAX:
        raise OperatorFault(f"more than {PRINTED_MAX} rows; add a LIMIT or pass --out FILE")
    if app.output.is_table:
        app.output.table(names, [list(map(_trimmed, row)) for row in rows])
    else:
        app.output.items("rows", [dict(zip(names, map(_json, row), strict=True)) for row in rows])


def _trimmed(value: object) -> object:
    return value.normalize(Context(prec=40)) if isinstance(value, Decimal) else value


def _json(value: object) -> object:
    if (
        value is None
        or isinstance(value, int)
        or (isinstance(value, float) and math.isfinite(value))
    ):
        return value
    return f"{_trimmed(value):f}" if isinstance(value, Decimal) else str(value)


def _speed(text: str) -> float:
    with suppress(ValueError):
        if (speed := math.inf if text.lower() == "max" else float(text.rstrip("xX"))) > 0:
            return speed
    raise click.BadParameter(f"{text!r} must be a positive factor such as 0.5 or 10, or max")


@history.command("replay", cls=Verb)
@from_option
@to_option
@click.option("--speed", type=_speed, default="1", metavar="FACTOR|max", help="1 = as it happened.")
@click.option("--port", type=Whole(0, 65535), default=0, help="Loopback port; default: a free one.")
@click.option("--wait-for", type=Whole(0), default=0, help="Wait for this many open streams.")
@store_option
@with_app
def replay(
    app: App,
    start: int | None,
    end: int | None,
    speed: float,
    port: int,
    wait_for: int,
    store: str | None,
) -> None:
    """Serve a past period through the live market-data API, until Ctrl-C.

    \b
    Examples:
      exctl history replay --from -1h --speed 60 --port 7100
      exctl --endpoints 127.0.0.1:7100 watch book ABC
    """
    with history_files(app, store) as files:
        from exchange.services.marketdata.replay import MarketReplay
        from exchange.services.runtime.history.archive import HistoryArchive

        archive, last_ns = HistoryArchive(files), time.time_ns() if end is None else end - 1
        image = archive.opening(start or 0, last_ns, progress)
        if wait_for:  # nobody can subscribe to a symbol that is not listed yet
            image = archive.with_listings(image, last_ns)

        async def serve() -> None:
            server = MarketReplay(image)
            try:
                endpoint = await server.start(port)
                app.output.item({"endpoint": endpoint}, f"replaying on {endpoint}")
                await server.await_streams(wait_for)
                await server.play(archive.after(image.seq, last_ns, progress), speed)
                warn(f"replayed up to {show_time(server.market.ts_ns)}; serving until Ctrl-C")
                await asyncio.Event().wait()
            finally:
                await server.stop()

        app.drive(serve)
