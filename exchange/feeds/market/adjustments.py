"""Corporate actions as market data sees them: factors for earlier prices and quantities."""

from __future__ import annotations

from fractions import Fraction
from typing import Annotated, NamedTuple

import msgspec

from exchange.feeds.market.candles import Bar
from exchange.feeds.refdata.records import Records, read_record
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.store.namespaces import ADJUSTMENTS as NAMESPACE
from exchange.model.store.record_store import RecordChanged

ADJUSTING = kinds_of(InstrumentSplit, RecordChanged)

_Positive = Annotated[int, msgspec.Meta(gt=0)]


class _Stored(msgspec.Struct):
    """The record of a corporate action's price and quantity factors, as integer ratios."""

    instrument_id: Annotated[int, msgspec.Meta(gt=0, lt=1 << 32)]
    price: tuple[_Positive, _Positive]
    qty: tuple[_Positive, _Positive]


class Adjustment(NamedTuple):
    """A corporate action's factors, which make earlier prices and quantities comparable.

    They apply to everything before the event `seq`.
    """

    seq: int
    ts_ns: int
    instrument_id: int
    price: Fraction
    qty: Fraction


def adjustment_record(
    key: str, instrument_id: int, *, price: Fraction, qty: Fraction = Fraction(1)
) -> tuple[str, str, bytes]:
    """Arguments of `put_record` that adjust history and indices. Splits need no record."""
    if price <= 0 or qty <= 0:
        raise ValueError(f"adjustment factors must be positive, not {price} and {qty}")
    stored = _Stored(instrument_id, price.as_integer_ratio(), qty.as_integer_ratio())
    return NAMESPACE, key, msgspec.json.encode(stored)


def watch_adjustments(records: Records) -> None:
    """Note the records that `adjustments_in` skips, for the alarm and `Records.require`."""
    records.watch(NAMESPACE, _Stored)


def adjustments_in(batch: EventBatch) -> list[Adjustment]:
    """The splits and adjustment records of a batch."""
    adjustments = []
    for seq, _, event in batch.of_kinds(ADJUSTING):
        stored = None
        match event:
            case InstrumentSplit(instrument_id=instrument_id, num=num, den=den):
                stored = _Stored(instrument_id, price=(den, num), qty=(num, den))
            case RecordChanged(deleted=0, record=record) if record.namespace == NAMESPACE:
                stored = read_record(NAMESPACE, record.key, record.value, _Stored)
        if stored:
            price = Fraction(*stored.price)
            qty = Fraction(*stored.qty)
            adjustments.append(Adjustment(seq, batch.head.ts_ns, stored.instrument_id, price, qty))
    return adjustments


def adjusted(bar: Bar, price: Fraction, qty: Fraction) -> Bar:
    """A bar with its prices and quantities multiplied by the factors, rounded to whole units."""
    factors = dict.fromkeys(("open", "high", "low", "close"), price)
    factors |= dict.fromkeys(("volume", "buy_volume"), qty)
    factors |= dict.fromkeys(("notional", "buy_notional"), price * qty)
    values = {name: round(getattr(bar, name) * factor) for name, factor in factors.items()}
    return bar._replace(**values)
