"""The terms that give meaning to an instrument's events, and the records that keep former ones.

The engine holds only the present terms. The log entry that changes them also writes the former ones
as a record, so they are in every snapshot and backup. That record's version says until when they
were in force.
"""

from __future__ import annotations

from operator import attrgetter

from exchange.model.market.instrument import Instrument

_meaning = attrgetter(
    *("symbol", "isin", "mic", "asset_class", "currency", "base_asset", "qty_decimals"),
    *("price_decimals", "price_offset", "contract_multiplier", "expiry_ts_ns", "option", "bond"),
)


def reads_differently(one: Instrument, other: Instrument) -> bool:
    """Whether two versions differ in a name or unit, unlike in a limit or reference price."""
    return _meaning(one) != _meaning(other)
