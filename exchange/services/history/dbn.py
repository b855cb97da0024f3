"""Writes views as DBN: Databento's trades, mbp-1, ohlcv and definition schemas."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from operator import itemgetter
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple

import databento_dbn
import duckdb

from exchange.errors import OperatorFault
from exchange.feeds.market.candles import DAY, HOUR, MINUTE, SECOND
from exchange.feeds.market.order_books import OrderBooks
from exchange.model.enums import AssetClass, OptionType
from exchange.model.market.former_terms import reads_differently
from exchange.model.market.instrument import Instrument
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.files import time_of

# ruff: noqa: S608 - fixed view names

dbn: Any = databento_dbn
Row = dict[str, Any]
Level = tuple[int, int]
"""Price and quantity, in the engine's units; zeros for an empty side."""

_BARS = {SECOND: "ohlcv-1s", MINUTE: "ohlcv-1m", HOUR: "ohlcv-1h", DAY: "ohlcv-1d"}
_ROWS_AT_ONCE = 10_000
_NANOS = 10**9
_AGGRESSORS = {"buy": dbn.Side.BID, "sell": dbn.Side.ASK}
_SIDES = dbn.Side.BID, dbn.Side.ASK
_CLASSES: dict[int, tuple[Any, str]] = {
    AssetClass.EQUITY: (dbn.InstrumentClass.STOCK, "CS"),
    AssetClass.BOND: (dbn.InstrumentClass.BOND, "CORP"),
    AssetClass.FUTURE: (dbn.InstrumentClass.FUTURE, "FUT"),
    AssetClass.OPTION: (dbn.InstrumentClass.CALL, "OPT"),
    AssetClass.CRYPTO: (dbn.InstrumentClass.FX_SPOT, "FOR"),
}
_CURRENCY_CHARS = 3
_IS_LAST = "ts IS DISTINCT FROM lead(ts) OVER (PARTITION BY instrument_id ORDER BY seq) AS is_last"


class DbnOptions(NamedTuple):
    """Options for exporting history as a Databento DBN file.

    Attributes:
        size_decimals: sizes count at most this many decimals; None = base units.
        archive, start_ns: for the definitions, and the books before a period.
    """

    size_decimals: int | None = None
    archive: HistoryArchive | None = None
    start_ns: int = 0

    def decimals(self, qty_decimals: int) -> int:
        """The decimals of an instrument's sizes."""
        return qty_decimals if self.size_decimals is None else min(qty_decimals, self.size_decimals)


def write_view(
    db: duckdb.DuckDBPyConnection, view: str, path: Path, interval_ns: int, options: DbnOptions
) -> int:
    """Write a view and return its record count. Quotes need the trades view too."""
    schema = {"trades": "trades", "quotes": "mbp-1", "candles": _BARS.get(interval_ns)}.get(view)
    if schema is None:
        raise OperatorFault(
            "DBN holds trades, quotes, and candles of 1s, 1m, 1h or 1d; use Parquet"
        )
    source, records = _source(view), _Records(options)
    if view == "candles":
        rows = _rows(db, f"SELECT * REPLACE (epoch_ns(ts) AS ts) FROM {source}")
        return _write(db, source, schema, path, (records.bar(schema, row) for row in rows))
    query = f"SELECT * REPLACE (epoch_ns(ts) AS ts), {_IS_LAST} FROM {source} ORDER BY seq"
    make = records.trade if view == "trades" else records.top_of_book
    return _write(db, source, schema, path, (one for row in _rows(db, query) for one in make(row)))


def write_definitions(
    db: duckdb.DuckDBPyConnection, view: str, path: Path, options: DbnOptions
) -> int:
    """Define each symbol and quantity scale in a view, and again where its terms change.

    It needs `options.archive`.
    """
    source = _source(view)
    query = (
        "SELECT symbol, instrument_id, qty_decimals, price_decimals, price_offset, "
        f"epoch_ns(min(ts)) AS ts, epoch_ns(max(ts)) AS last_ns FROM {source} "
        "GROUP BY ALL ORDER BY ts, instrument_id"
    )
    rows, records, versions = list(_rows(db, query)), _Records(options), {}
    if rows and options.archive:  # an instrument may be listed after its first candle's start
        end_ns = max(row["last_ns"] for row in rows) + (DAY if view == "candles" else 0)
        versions = options.archive.terms(rows[0]["ts"], end_ns)
    listed = {number: own[-1][1] for number, own in versions.items()}
    dated = [one for row in rows for one in _changes(row, versions[row["instrument_id"]])]
    dated.sort(key=lambda one: one[0]["ts"])
    made = (records.definition(row, terms, listed) for row, terms in dated)
    return _write(db, source, "definition", path, made)


def _changes(row: Row, versions: list[tuple[int, Instrument]]) -> Iterator[tuple[Row, Instrument]]:
    """The terms at a symbol's first record, and each other ones up to its last."""
    count = max(bisect_right(versions, row["ts"], key=itemgetter(0)), 1)
    terms = versions[count - 1][1]
    yield row | {"action": dbn.SecurityUpdateAction.ADD}, terms
    for ts_ns, new in versions[count:]:
        has_steps = (new.tick_size, new.lot_size) == (terms.tick_size, terms.lot_size)
        if ts_ns <= row["last_ns"] and (reads_differently(terms, new) or not has_steps):
            terms = new
            yield row | {"ts": ts_ns, "action": dbn.SecurityUpdateAction.MODIFY}, terms


def _source(view: str) -> str:
    if view == "quotes":
        return "(FROM raw.quotes UNION ALL BY NAME FROM raw.trades)"
    return f"raw.{view}"


def _rows(db: duckdb.DuckDBPyConnection, query: str) -> Iterator[Row]:
    result = db.execute(query)
    names = [column[0] for column in result.description]
    while rows := result.fetchmany(_ROWS_AT_ONCE):
        yield from (dict(zip(names, row, strict=True)) for row in rows)


def _write(
    db: duckdb.DuckDBPyConnection, source: str, schema: str, path: Path, records: Iterator[Any]
) -> int:
    """`records` must not have begun its query."""
    spans = db.execute(
        "SELECT symbol, instrument_id, min(ts)::DATE, max(ts)::DATE + 1, epoch_ns(min(ts)), "
        f"epoch_ns(max(ts)) + 1 FROM {source} GROUP BY ALL ORDER BY ALL"
    ).fetchall()
    mappings = [
        SimpleNamespace(
            raw_symbol=symbol,
            intervals=[SimpleNamespace(start_date=first, end_date=end, symbol=str(number))],
        )
        for symbol, number, first, end, _, _ in spans
    ]
    metadata = dbn.Metadata(
        dataset="LOCKSTEP",
        start=min((span[4] for span in spans), default=0),
        end=max((span[5] for span in spans), default=None),
        stype_in=dbn.SType.RAW_SYMBOL,
        stype_out=dbn.SType.INSTRUMENT_ID,
        schema=dbn.Schema(schema),
        symbols=[span[0] for span in spans],
        mappings=mappings,
    )
    count = 0
    with path.open("wb") as file:
        file.write(metadata.encode())
        for record in records:
            file.write(bytes(record))
            count += 1
    return count


class _Records:
    """Converts rows of the Parquet history, in event order, to Databento DBN records."""

    def __init__(self, options: DbnOptions) -> None:
        self._options = options
        self._best: dict[int, list[Level]] = {}
        self._opening: OrderBooks | None = None

    def bar(self, schema: str, row: Row) -> Any:
        prices = {name: _price(row, row[name]) for name in ("open", "high", "low", "close")}
        rtype = dbn.RType.from_schema(dbn.Schema(schema))
        volume = self._size(row, row["volume"], 64)
        return dbn.OHLCVMsg(rtype=rtype, **_head(row), **prices, volume=volume)

    def trade(self, row: Row) -> Iterator[Any]:
        yield dbn.TradeMsg(**self._print(row))

    def top_of_book(self, row: Row) -> Iterator[Any]:
        """A trade has the book before it. Its effect on the book follows as a cancel."""
        best = self._best_of(row["instrument_id"])
        if row["trade_id"] is not None:
            yield dbn.MBP1Msg(**self._print(row), levels=self._levels(row, best))
            return
        new = [(row[f"{side}_price"], row[f"{side}_qty"]) for side in ("bid", "ask")]
        changes = [(*_cause(at, best[at], new[at]), at) for at in (0, 1) if best[at] != new[at]]
        changes.sort()  # cancels first, so that no record shows a crossed book in between
        for place, (is_add, price, qty, at) in enumerate(changes, 1):
            best[at] = new[at]
            action = dbn.Action.ADD if is_add else dbn.Action.CANCEL
            event = self._event(
                row, action, _SIDES[at], (price, qty), is_last=place == len(changes)
            )
            yield dbn.MBP1Msg(**event, levels=self._levels(row, best))

    def definition(self, row: Row, terms: Instrument, listed: dict[int, Instrument]) -> Any:
        kind, security_type = _CLASSES[terms.asset_class]
        decimals, option = self._options.decimals(row["qty_decimals"]), terms.option
        underlying = listed.get(option.underlying_id)
        if decimals > 9:  # noqa: PLR2004
            raise OperatorFault(f"{row['symbol']}: a definition needs --size-decimals 9 or less")
        lot = max(terms.lot_size * 10**decimals // 10**terms.qty_decimals, 1)
        return dbn.InstrumentDefMsg(
            **_head(row),
            ts_recv=row["ts"],
            raw_symbol=row["symbol"],
            raw_instrument_id=row["instrument_id"],
            security_update_action=row["action"],
            instrument_class=dbn.InstrumentClass.PUT
            if option.option_type == OptionType.PUT
            else kind,
            security_type=security_type,
            asset="",
            exchange=terms.mic,
            currency=terms.currency if len(terms.currency) <= _CURRENCY_CHARS else "",
            min_price_increment=_price(row, terms.tick_size + row["price_offset"]),
            display_factor=_NANOS,
            unit_of_measure=terms.base_asset,
            unit_of_measure_qty=terms.contract_multiplier * _NANOS // 10**decimals,
            min_lot_size_round_lot=lot if lot < 1 << 31 else None,
            expiration=terms.expiry_ts_ns or dbn.UNDEF_TIMESTAMP,
            strike_price=_price(row, option.strike_price),
            underlying_id=option.underlying_id,
            underlying=underlying.symbol if underlying else "",
        )

    def _best_of(self, number: int) -> list[Level]:
        if number not in self._best:
            sides = self._opening_books().depth(number)
            self._best[number] = [(side[0][0], side[0][1]) if side else (0, 0) for side in sides]
        return self._best[number]

    def _opening_books(self) -> OrderBooks:
        if self._opening is None:
            archive, start_ns = self._options.archive, self._options.start_ns
            self._opening = OrderBooks()
            if archive and archive.segments and start_ns > time_of(archive.segments[0]):
                self._opening = archive.market_at(start_ns - 1).books
        return self._opening

    def _print(self, row: Row) -> Row:
        side = _AGGRESSORS.get(row["aggressor"], dbn.Side.NONE)
        return self._event(
            row, dbn.Action.TRADE, side, (row["price"], row["qty"]), is_last=row["is_last"]
        )

    def _event(self, row: Row, action: Any, side: Any, level: Level, *, is_last: bool) -> Row:
        return _head(row) | {
            "ts_recv": row["ts"],
            "sequence": row["seq"] % (1 << 32),
            "flags": dbn.F_LAST if is_last else 0,
            "depth": 0,
            "action": action,
            "side": side,
            "price": _price(row, level[0]),
            "size": self._size(row, level[1]),
        }

    def _levels(self, row: Row, best: list[Level]) -> Any:
        prices = (_price(row, price) for price, _ in best)
        return dbn.BidAskPair(*prices, *(self._size(row, qty) for _, qty in best))

    def _size(self, row: Row, units: int, bits: int = 32) -> int:
        decimals = self._options.decimals(row["qty_decimals"])
        size, rest = divmod(int(units), 10 ** (row["qty_decimals"] - decimals))
        if rest:
            why = f"has more than {decimals} decimals; raise --size-decimals, or"
        elif size >= (1 << bits) - 1:
            fewer = f" pass --size-decimals below {decimals}, or" if decimals else ""
            why = f"exceeds DBN's {bits} bits;{fewer}"
        else:
            return int(size)
        raise OperatorFault(f"{row['symbol']}: a size of {units} units {why} use Parquet or CSV")


def _cause(side: int, old: Level, new: Level) -> tuple[bool, int, int]:
    """Whether quantity was added, its price, and how much; side 0 is the bid."""
    if old[0] == new[0]:
        return new[1] > old[1], new[0], abs(new[1] - old[1])
    is_better = bool(new[1]) and (not old[1] or (new[0] > old[0]) == (side == 0))
    return (True, *new) if is_better else (False, *old)


def _head(row: Row) -> Row:
    return {"publisher_id": 0, "instrument_id": row["instrument_id"], "ts_event": row["ts"]}


def _price(row: Row, units: int) -> int:
    if not units:
        return int(dbn.UNDEF_PRICE)
    nanos, rest = divmod((units - row["price_offset"]) * _NANOS, 10 ** row["price_decimals"])
    if rest or abs(nanos) >= dbn.UNDEF_PRICE:
        raise OperatorFault(
            f"{row['symbol']}: a price of {units} units does not fit DBN's nine decimals; "
            "use Parquet or CSV"
        )
    return int(nanos)
