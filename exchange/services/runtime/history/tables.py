"""Event batches as Arrow tables, and tables as Parquet. Prices and quantities stay integers."""

from __future__ import annotations

from array import array
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from enum import IntEnum
from functools import reduce
from itertools import accumulate, pairwise
from operator import mul
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from exchange.feeds.market.adjustments import Adjustment
from exchange.feeds.market.candles import SECOND, Bar
from exchange.feeds.refdata.directory import Directory
from exchange.model import event as e
from exchange.model.batches.batch import EventBatch, having
from exchange.model.batches.event_columns import Strings, WideIntegers, columns, rows
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import CancelReason, OrderFlag, OrdStatus, OrdType, Side, TimeInForce
from exchange.model.money.perpetual import RATE_DECIMALS, FundingFixed
from exchange.model.money.risk_event import TradeBusted, TradeCorrected, TradeFees
from exchange.model.reject import RejectReason
from exchange.model.units import CASH_DECIMALS
from exchange.model.versions.stored_format import check_format
from exchange.services.runtime.history.event_planes import joined_planes

Batches = Sequence[EventBatch]
Columns = Mapping[str, Any]
Amendments = Mapping[int, tuple[int, int] | None]
"""By trade id: the corrected price and quantity, or None for a bust."""

TIME = pa.timestamp("ns")
_TYPES = {"B": pa.uint8(), "H": pa.uint16(), "I": pa.uint32(), "Q": pa.uint64(), "q": pa.int64()}
FORMAT_KEY = b"lockstep.format"
_REVISIONS = kinds_of(TradeBusted, TradeCorrected)
_TERMS = kinds_of(e.TermsChanged)
_FEES, _FUNDINGS = kinds_of(TradeFees), kinds_of(FundingFixed)
_RISING = ("seq", "ts", "order_id", "first_order_id", "trade_id", "first_trade_id")
_SPREAD = ("order_qty", "leaves_qty", "bid_qty", "ask_qty")
"""Columns with too many different values for a dictionary."""

_ROWS_AT_ONCE = 16_384
_PLANE_PAGE_BYTES_MIN = 8192
_PLANE_PAGES_MAX = 256
_SCALES = ("price_decimals", "price_offset", "qty_decimals")
_ORDER_EVENTS = (e.Accepted, e.Rejected, e.Canceled, e.Replaced, e.Expired, e.Restated, e.Triggered)
_ORDER_WORDS = {
    "side": Side,
    "ord_type": OrdType,
    "time_in_force": TimeInForce,
    "ord_status": OrdStatus,
}
_ADDED = ("first_order_id", "fee", "fee_currency", "liquidity", "display_qty", "source")
"""Columns that older files lack. They come last, so that the others keep their places."""

_CASH = pa.decimal128(38, CASH_DECIMALS)
_NO_FEE = pa.scalar(Decimal(0), _CASH)
_ORDER_FIELDS = (
    *("instrument_id", "order_id", "cl_ord_id", "member_id", "account_id", *_ORDER_WORDS),
    *("flags", "price", "order_qty", "cum_qty", "leaves_qty", "first_order_id", "source"),
)
_TRADE_FIELDS = (
    *("seq", "ts_ns", "kind", "instrument_id", "trade_id", "price", "qty", "aggressor"),
    *(f"{side}.{name}" for side in ("buy", "sell") for name in _ORDER_FIELDS),
)


def arrow(column: memoryview | Strings | WideIntegers) -> pa.Array:
    """A column of `event_columns` without a copy; wide integers become fixed-size binary."""
    buffers: list[Any]
    if isinstance(column, Strings):
        kind, buffers = pa.large_string(), [column.offsets, column.data]
    elif isinstance(column, WideIntegers):
        kind, buffers = pa.binary(column.width), [column.data]
    else:
        kind, buffers = _TYPES[column.format], [column]
    return pa.Array.from_buffers(kind, len(column), [None, *map(pa.py_buffer, buffers)])


def to_parquet(table: pa.Table) -> bytes:
    """A compressed file with page checksums."""
    encodings = {name: "DELTA_BINARY_PACKED" for name in table.column_names if name in _RISING}
    if "cl_ord_id" in table.column_names:
        encodings["cl_ord_id"] = "DELTA_BYTE_ARRAY"
    plain = {*encodings, "data", *_SPREAD}
    sink = pa.BufferOutputStream()
    with pq.ParquetWriter(
        sink,
        table.schema,
        compression="zstd",
        use_dictionary=[name for name in table.column_names if name not in plain],
        column_encoding=encodings,
        write_statistics=[name for name in ("seq", "ts", "symbol") if name in table.column_names],
        write_page_checksum=True,
        store_schema=False,
        **_page_options(table),
    ) as writer:
        writer.write_table(table)
        writer.add_key_value_metadata({FORMAT_KEY: b"1"})
    return bytes(sink.getvalue())


def _page_options(table: pa.Table) -> dict[str, int]:
    """Byte planes compress best with a page each, unless they are short for their table."""
    if "data" not in table.column_names:
        return {"write_batch_size": _ROWS_AT_ONCE}
    page_bytes = max(_PLANE_PAGE_BYTES_MIN, table.nbytes // _PLANE_PAGES_MAX)
    return {"write_batch_size": 1, "data_page_size": page_bytes}


def from_parquet(data: bytes, what: str = "a history file") -> pa.Table:
    """The table of a file. Raises Unreadable for an unknown version."""
    file = pq.ParquetFile(pa.BufferReader(data), page_checksum_verification=True)
    version = (file.metadata.metadata or {}).get(FORMAT_KEY, b"1")
    check_format(what, int(version) if version.isdigit() else version)
    return file.read(use_threads=False).replace_schema_metadata()


def _scan(batches: Batches, events: Any, *names: str) -> dict[str, pa.Array]:
    return _pick(columns(batches, events, "seq", "ts_ns", *names), *names)


def _pick(found: Columns, *names: str) -> dict[str, pa.Array]:
    arrays = {name.rpartition(".")[2]: arrow(found[name]) for name in ("seq", "ts_ns", *names)}
    return {"ts": arrays.pop("ts_ns").view(TIME), **arrays}


def _labels(numbers: pa.Array, label: Callable[[int], str]) -> pa.Array:
    coded = numbers.dictionary_encode()
    wanted = pa.array(map(label, coded.dictionary.to_pylist()), pa.string()).dictionary_encode()
    if len(wanted.dictionary) == len(wanted):
        return pa.DictionaryArray.from_arrays(coded.indices, wanted.dictionary, safe=False)
    return wanted.take(coded.indices)


def _words(numbers: pa.Array, *enums: type[IntEnum]) -> pa.Array:
    words = {one.value: one.name.lower() for enum in enums for one in enum}
    return _labels(numbers, lambda number: words.get(number, ""))


def _listed(arrays: dict[str, pa.Array], directory: Directory) -> pa.Table:
    """With the symbol and scales that each row's instrument had then."""
    numbers, seqs = arrays["instrument_id"], arrays["seq"]
    if len(seqs) and pc.min(seqs).as_py() < directory.versions.changed_seq:
        found = list(
            map(directory.instrument_at, numbers.to_pylist(), seqs.to_pylist(), strict=True)
        )
        instruments = list({id(one): one for one in found}.values())
        places = {id(one): place for place, one in enumerate(instruments)}
        indices = pa.array([places[id(one)] for one in found], pa.int32())
    else:
        coded = numbers.dictionary_encode()
        instruments = list(map(directory.instrument, coded.dictionary.to_pylist()))
        indices = coded.indices
    symbols = _labels(indices, lambda place: getattr(instruments[place], "symbol", ""))
    table = {"ts": arrays["ts"], "symbol": symbols, **arrays}
    for name, unknown in zip(_SCALES, (9, 0, 0), strict=True):
        values = [getattr(one, name, unknown) for one in instruments]
        table[name] = pa.array(values, pa.int64()).take(indices)
    return pa.table(table)


def events_table(batches: Batches) -> pa.Table:
    """Every batch, without loss, as byte planes."""
    groups, offsets, planes = joined_planes(batches)
    buffers = [None, pa.py_buffer(array("q", offsets)), pa.py_buffer(planes)]
    data = pa.Array.from_buffers(pa.large_binary(), len(groups), buffers)
    return pa.table({"group": pa.array(groups, pa.int64()), "data": data})


def orders_table(batches: Batches, directory: Directory, traded: Columns | None = None) -> pa.Table:
    """An order's state after each of its events; a trade gives a row for each side.

    So does a bust or correction, if it changes the orders (rules version 10).
    `traded` has the trades' columns, if they have been read already.
    """
    traded = traded or columns(batches, e.Trade, *_TRADE_FIELDS)
    # A trade repeats its fees, but where the native scanner cannot find them.
    fees = _scan(having(batches, _FEES), TradeFees, "trade_id", "buy_fee", "sell_fee", "currency")
    fields = (f"order.{name}" for name in _ORDER_FIELDS)
    parts = [pa.table(_scan(batches, _ORDER_EVENTS, "kind", *fields, "reason"))]
    revised = having(batches, _REVISIONS)
    for side in (Side.BUY, Side.SELL):
        own = side.name.lower()
        names = "kind", *(f"{own}.{name}" for name in _ORDER_FIELDS), "trade_id"
        parts.append(_fills(_pick(traded, *names, "aggressor"), fees, side))
        fee = f"{own}_fee", "currency"
        changes = _scan(revised, (TradeBusted, TradeCorrected), *names, "revised", *fee)
        is_kept = changes.pop("revised").cast("bool")
        changes |= {"fee": _cash(changes.pop(fee[0])), "fee_currency": changes.pop("currency")}
        parts.append(pa.table(changes).filter(is_kept))
    table = pa.concat_tables(parts, promote_options="default").sort_by("seq")
    arrays = {name: _whole(table[name]) for name in table.column_names}
    arrays |= {name: _words(arrays[name], enum) for name, enum in _ORDER_WORDS.items()}
    arrays["kind"] = _words(arrays["kind"], e.EventKind)
    arrays["display_qty"] = _display_quantities(batches, arrays["seq"])
    arrays["reason"] = _words(arrays["reason"].fill_null(0), CancelReason, RejectReason)
    arrays["member"] = _labels(
        arrays.pop("member_id"), lambda n: getattr(directory.member(n), "name", "")
    )
    arrays["account"] = _labels(
        arrays.pop("account_id"), lambda n: getattr(directory.account(n), "name", "")
    )
    first = arrays["first_order_id"]
    arrays["first_order_id"] = pc.if_else(first.cast("bool"), first, arrays["order_id"])
    added = {name: arrays.pop(name) for name in _ADDED}
    table = _listed(arrays, directory)
    return pa.table([*table.columns, *added.values()], [*table.column_names, *added])


def _display_quantities(batches: Batches, seqs: pa.Array) -> pa.Array:
    """An iceberg's displayed quantity, for the events that its terms follow; else null."""
    found = rows(having(batches, _TERMS), e.TermsChanged, "seq", "terms.display_qty")
    shown = {seq - 1: qty for seq, qty in found if qty}
    if not shown:
        return pa.nulls(len(seqs), pa.int64())
    places = pc.index_in(seqs, pa.array(shown, seqs.type))
    return pa.array(shown.values(), pa.int64()).take(places)


def _whole(column: pa.ChunkedArray) -> pa.Array:
    """Unlike `combine_chunks`, it does not copy a single chunk."""
    return column.chunk(0) if column.num_chunks == 1 else column.combine_chunks()


def _fills(fills: dict[str, pa.Array], fees: Columns, side: Side) -> pa.Table:
    aggressor, fee = fills.pop("aggressor"), f"{side.name.lower()}_fee"
    words = pa.array([None, *("taker" if one == side else "maker" for one in Side)], pa.string())
    places = pc.index_in(fills["trade_id"], fees["trade_id"])
    fills["fee"] = pc.if_else(places.is_valid(), _cash(fees[fee]).take(places), _NO_FEE)
    fills |= {"fee_currency": fees["currency"].take(places), "liquidity": words.take(aggressor)}
    return pa.table(fills)


def _cash(units: pa.Array) -> pa.Array:
    """Wide integers as decimals. Readers take 39 digits for a float, so those are null."""
    wide = units.view(pa.decimal256(76, CASH_DECIMALS))
    fits = pc.less(pc.abs(wide), pa.scalar(Decimal(10 ** (38 - CASH_DECIMALS)), wide.type))
    return pc.if_else(fits, wide, None).cast(_CASH)


def quotes_table(batches: Batches, directory: Directory) -> pa.Table:
    """Every change of the best bid and offer."""
    names = "instrument_id", "bid_price", "bid_qty", "ask_price", "ask_qty"
    return _listed(_scan(batches, e.BboChanged, *names), directory)


def trades_table(batches: Batches, directory: Directory, traded: Columns | None = None) -> pa.Table:
    """Trades as they were made; see `amended`."""
    names = "instrument_id", "trade_id", "price", "qty", "aggressor", "buy.flags"
    arrays = _pick(traded, *names) if traded else _scan(batches, e.Trade, *names)
    arrays["aggressor"] = _words(arrays["aggressor"], Side)
    arrays["dark"] = pc.bit_wise_and(arrays.pop("flags"), OrderFlag.DARK_BOOK.value).cast("bool")
    return _listed(arrays, directory)


def amendments_in(batches: Batches) -> Amendments:
    """The last bust or correction of each trade."""
    revised = having(batches, _REVISIONS)
    found = rows(revised, (TradeBusted, TradeCorrected), "kind", "trade_id", "price", "qty")
    return {
        trade_id: None if kind == e.EventKind.TRADE_BUSTED else (price, qty)
        for kind, trade_id, price, qty in found
    }


def amended(trades: pa.Table, amendments: Amendments) -> pa.Table:
    """Trades without the busted ones, and with corrected prices and quantities."""
    if not amendments or not trades.num_rows:
        return trades
    made = zip(*(trades[name].to_pylist() for name in ("trade_id", "price", "qty")), strict=True)
    terms = [amendments.get(trade_id, (price, qty)) for trade_id, price, qty in made]
    trades = trades.filter([one is not None for one in terms])
    for at, name in enumerate(("price", "qty")):
        values = pa.array([one[at] for one in terms if one], pa.int64())
        trades = trades.set_column(trades.column_names.index(name), name, values)
    return trades


def candles_table(trades: pa.Table) -> pa.Table:
    """One-second candles of the lit trades. A second may continue in the next file or terms."""
    lit = trades.filter(pc.invert(trades["dark"])).sort_by("instrument_id")
    seconds = pc.divide(lit["ts"].cast("int64"), SECOND)
    terms = lit["instrument_id"], seconds, lit["symbol"].cast(pa.string()), lit["qty_decimals"]
    changes = reduce(pc.or_, (pc.not_equal(one[1:], one[:-1]) for one in terms)).combine_chunks()
    ends = [*(at + 1 for at in pc.indices_nonzero(changes).to_pylist()), len(lit)]
    ids, prices, qtys = (lit[name].to_pylist() for name in ("trade_id", "price", "qty"))
    bars = [
        Bar(
            seconds[at].as_py() * SECOND,
            *(prices[at], max(prices[at:end]), min(prices[at:end]), prices[end - 1]),
            *(ids[at], ids[end - 1], end - at),
            *(sum(qtys[at:end]), sum(map(mul, prices[at:end], qtys[at:end], strict=True))),
        )
        for at, end in pairwise([0, *ends])
        if end
    ]
    firsts = pa.array(accumulate((bar.trade_count for bar in bars), initial=0), pa.int64())[:-1]
    table = lit.select(["symbol", "instrument_id", *_SCALES]).take(firsts)
    table = table.add_column(0, "ts", pa.array([bar.start_ns for bar in bars], TIME))
    for name in ("open", "high", "low", "close", "trade_count", "first_trade_id"):
        table = table.append_column(name, pa.array([getattr(b, name) for b in bars], pa.int64()))
    for name in ("volume", "notional"):  # readers take 39 digits for a float, so those are null
        sums = [value if (value := getattr(bar, name)) < 10**38 else None for bar in bars]
        table = table.append_column(name, pa.array(sums, pa.decimal128(38)))
    return table


def adjustments_table(adjustments: Sequence[Adjustment], directory: Directory) -> pa.Table:
    """Corporate actions as factors for earlier rows."""
    arrays = {
        "ts": pa.array([one.ts_ns for one in adjustments], TIME),
        "seq": pa.array([one.seq for one in adjustments], pa.uint64()),
        "instrument_id": pa.array([one.instrument_id for one in adjustments], pa.uint32()),
        "price_factor": pa.array([float(one.price) for one in adjustments], pa.float64()),
        "qty_factor": pa.array([float(one.qty) for one in adjustments], pa.float64()),
    }
    return _listed(arrays, directory)


def funding_table(batches: Batches, directory: Directory) -> pa.Table:
    """Each funding of a perpetual."""
    arrays = _scan(batches, FundingFixed, "instrument_id", "funding_ts_ns", "mark")
    found = list(rows(batches, FundingFixed, "rate", "open_interest"))
    rates = [Decimal(rate).scaleb(-RATE_DECIMALS) for rate, _ in found]
    arrays["funding_ts"] = arrays.pop("funding_ts_ns").view(TIME)
    arrays["rate"] = pa.array(rates, pa.decimal128(18, RATE_DECIMALS))
    arrays["mark_price"] = arrays.pop("mark")
    arrays["open_interest"] = pa.array([qty for _, qty in found], pa.decimal128(38))
    return _listed(arrays, directory)


def products(
    batches: Batches, adjustments: Sequence[Adjustment], directory: Directory
) -> dict[str, pa.Table]:
    """The tables that are derived from some events, by name."""
    traded = columns(batches, e.Trade, *_TRADE_FIELDS)
    trades = amended(trades_table(batches, directory, traded), amendments_in(batches))
    return {
        "orders": orders_table(batches, directory, traded),
        "quotes": quotes_table(batches, directory),
        "trades": trades,
        "candles": candles_table(trades),
        "adjustments": adjustments_table(adjustments, directory),
        "funding": funding_table(having(batches, _FUNDINGS), directory),
    }
