"""Events as Kafka records: JSON with exact decimal strings in displayed units."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from enum import IntEnum
from heapq import merge
from typing import Any

from exchange.feeds.members.forced_orders import forced_orders
from exchange.feeds.refdata.directory import Directory
from exchange.model import event as e
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_columns import rows
from exchange.model.enums import CancelReason, OrdStatus, OrdType, Side
from exchange.model.market.dark import is_dark
from exchange.model.money.margin import MarkChanged
from exchange.model.money.perpetual import RATE_DECIMALS, FundingFixed, PaymentCause
from exchange.model.money.risk_event import TradeBusted, TradeCorrected, TradeFees, VariationSettled
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.reject import RejectReason
from exchange.model.store.histories import Fork
from exchange.model.units import CASH_DECIMALS
from exchange.services.runtime.lookups import account_names

Record = dict[str, Any]
Batches = Sequence[EventBatch]

FORK_HEADER = "lockstep-fork"
"""On every record after a fork, so that a consumer of any one partition sees it."""

_PRINTS = (e.Trade, TradeBusted, TradeCorrected)
_ORDER_EVENTS = (e.Accepted, e.Rejected, e.Canceled, e.Replaced, e.Expired, e.Restated, e.Triggered)
_ORDER = (
    *("instrument_id", "order_id", "cl_ord_id", "member_id", "account_id", "side", "ord_type"),
    *("ord_status", "price", "order_qty", "cum_qty", "leaves_qty", "first_order_id"),
)
_ENUMS: dict[str, tuple[type[IntEnum], ...]] = {
    "kind": (e.EventKind,),
    "side": (Side,),
    "cause": (PaymentCause,),
    "aggressor": (Side,),
    "ord_type": (OrdType,),
    "ord_status": (OrdStatus,),
    "reason": (CancelReason, RejectReason),
}
_WORDS = {
    name: {one.value: one.name.lower() for enum in enums for one in enum}
    for name, enums in _ENUMS.items()
}


def _records(
    batches: Batches, directory: Directory, events: Any, *names: str, **renamed: str
) -> Iterator[Record]:
    fields = {name.rpartition(".")[2]: name for name in ("seq", "ts_ns", *names)} | renamed
    for row in rows(batches, events, *fields.values()):
        record = dict(zip(fields, row, strict=True))
        instrument = directory.instrument_at(record.pop("instrument_id"), record["seq"])
        scale = PriceScale.of(instrument)
        for name, value in record.items():
            if name in _WORDS:
                record[name] = _WORDS[name].get(value)
            elif name.endswith("price"):
                record[name] = scale.text(value) if value else None
            elif name.endswith("qty"):
                record[name] = decimal_text(value, instrument.qty_decimals if instrument else 0)
        record.update(symbol=instrument.symbol if instrument else "", ts_ns=str(record["ts_ns"]))
        yield record


def _trades(batches: Batches, directory: Directory) -> Iterator[Record]:
    names = "kind", "instrument_id", "trade_id", "price", "qty", "aggressor"
    for record in _records(batches, directory, _PRINTS, *names, dark="buy.flags"):
        yield record | {"dark": is_dark(record["dark"])}


def _quotes(batches: Batches, directory: Directory) -> Iterator[Record]:
    names = "instrument_id", "bid_price", "bid_qty", "ask_price", "ask_qty"
    return _records(batches, directory, e.BboChanged, *names)


def _depth(batches: Batches, directory: Directory) -> Iterator[Record]:
    names = "instrument_id", "side", "price", "qty", "order_count"
    return _records(batches, directory, e.LevelChanged, *names)


def _fills(batches: Batches, directory: Directory, side: str) -> Iterator[Record]:
    fee = f"{side}_fee", "currency"
    charged = {row[0]: row[1:] for row in rows(batches, TradeFees, "trade_id", *fee)}
    revised = {row[0]: row[1:] for row in rows(batches, (TradeBusted, TradeCorrected), "seq", *fee)}
    names = "kind", "trade_id", "aggressor", *(f"{side}.{name}" for name in _ORDER)
    for record in _records(batches, directory, _PRINTS, *names, last_price="price", last_qty="qty"):
        units, currency = revised.get(record["seq"]) or charged.get(record["trade_id"], (0, ""))
        aggressor = record.pop("aggressor")
        yield record | {
            "fee": decimal_text(units, CASH_DECIMALS),
            "fee_currency": currency if units else None,
            "liquidity": aggressor and ("taker" if aggressor == side else "maker"),
        }


def _executions(batches: Batches, directory: Directory) -> Iterator[Record]:
    own = (f"order.{name}" for name in _ORDER)
    parts = [_records(batches, directory, _ORDER_EVENTS, "kind", "reason", *own)]
    parts += (_fills(batches, directory, side) for side in ("buy", "sell"))
    forced = forced_orders(batches)
    for record in merge(*parts, key=lambda one: one["seq"]):
        if record["order_id"] in forced:
            record["forced"] = forced[record["order_id"]]
        record["first_order_id"] = record["first_order_id"] or record["order_id"]
        record["member"] = getattr(directory.member(record.pop("member_id")), "name", None)
        record["account"] = getattr(directory.account(record.pop("account_id")), "name", None)
        yield record


def _marks(batches: Batches, directory: Directory) -> Iterator[Record]:
    names = "mark.instrument_id", "mark.mark_price", "mark.index_price"
    for record in _records(batches, directory, MarkChanged, *names, stale="until_ts_ns"):
        yield record | {"stale": not record["stale"]}


def _funding(batches: Batches, directory: Directory) -> Iterator[Record]:
    names = "instrument_id", "funding_ts_ns", "rate"
    renamed = {"mark_price": "mark", "open_qty": "open_interest"}
    for record in _records(batches, directory, FundingFixed, *names, **renamed):
        record["open_interest"] = record.pop("open_qty")
        record["funding_ts_ns"] = str(record["funding_ts_ns"])
        yield record | {"rate": decimal_text(record["rate"], RATE_DECIMALS)}


def _payments(batches: Batches, directory: Directory) -> Iterator[Record]:
    names = "instrument_id", "account_id", "cause", "amount", "currency"
    for record in _records(batches, directory, VariationSettled, *names):
        record["member"], record["account"] = account_names(directory, record.pop("account_id"))
        record["cause"] = record["cause"] or "variation"
        yield record | {"amount": decimal_text(record["amount"], CASH_DECIMALS)}


def fork_record(fork: Fork) -> Record:
    """Records with a `seq` above `fork_seq` and below `first_seq` are void."""
    return {"fork_seq": fork.fork_seq, "first_seq": fork.first_seq}


def _forks(batches: Batches, _: Directory) -> Iterator[Record]:
    for batch in batches:
        if fork := batch.fork:
            head = {"seq": fork.first_seq, "ts_ns": str(batch.head.ts_ns), "symbol": ""}
            yield head | fork_record(fork)


TOPICS: dict[str, Callable[[Batches, Directory], Iterator[Record]]] = {
    "trades": _trades,
    "quotes": _quotes,
    "depth": _depth,
    "executions": _executions,
    "forks": _forks,
    "marks": _marks,
    "funding": _funding,
    "payments": _payments,
}
