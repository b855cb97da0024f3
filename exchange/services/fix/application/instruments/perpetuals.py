"""Perpetual futures in FIX: a cache of their terms and prices, and the fields that show them.

FIX has no tags for funding or leverage, and a validating client rejects user-defined ones. So
those go into Text (58) as NAME=VALUE pairs.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from typing import Any

from exchange.api.v1.perpetual_service_pb2 import Perpetual
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.protocols.fix.codec import Field, timestamp
from exchange.services.runtime import Context, Shard

POLL_S = 0.5
ENTRY_TYPES = INDEX, MARK, OPEN_INTEREST = "3", "6", "C"


class PerpetualCache:
    """The FIX gateway's cache of the terms and prices of perpetual futures.

    All sessions share it, and one request to a shard serves all who wait for it.
    """

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self._known: dict[Shard, tuple[float, dict[str, Perpetual]]] = {}
        self._locks = defaultdict[Shard, asyncio.Lock](asyncio.Lock)

    async def of(self, instrument: Instrument, since: float) -> Perpetual | None:
        """A perpetual's data as of the monotonic time `since` or later. Raises ClientError.

        Returns None for any other instrument.
        """
        if not is_undated_future(instrument):
            return None
        symbol = self._ctx.directory.symbol(instrument.instrument_id)
        shard = self._ctx.shard_of(symbol)
        async with self._locks[shard]:
            if shard not in self._known or self._known[shard][0] < since:
                asked_at, found = time.monotonic(), await shard.client.perpetuals()
                self._known[shard] = asked_at, {one.symbol: one for one in found}
        return self._known[shard][1].get(symbol)


def is_undated_future(instrument: Instrument) -> bool:
    """Whether an instrument is a future without an expiry, and so can be a perpetual."""
    return instrument.asset_class == AssetClass.FUTURE and not instrument.expiry_ts_ns


def pairs(**values: object) -> str:
    """Format the values that are not empty as NAME=VALUE pairs, for Text (58)."""
    return " ".join(f"{name}={value}" for name, value in values.items() if value)


def terms_text(perpetual: Perpetual) -> str:
    """A perpetual's funding and margin terms, as the Text (58) of its security definition."""
    terms = perpetual.terms
    tiers = (f"{x.notional_cap}:{x.max_leverage}:{x.maintenance_rate}" for x in terms.tiers)
    return pairs(
        funding_interval_s=terms.funding_interval_ns // NS_PER_S,
        funding_cap=terms.funding_cap,
        liquidation_fee=terms.liquidation_fee,
        tiers=",".join(tiers),
    )


def market_entries(perpetual: Perpetual) -> dict[str, list[Field]]:
    """A perpetual's market data entries, by MDEntryType. A stale index has no entry."""
    found: dict[str, list[Field]] = {}
    if not perpetual.is_stale:
        found[INDEX] = [(270, perpetual.index_price)]
    if perpetual.mark_price:
        text = pairs(
            funding_rate=perpetual.funding_rate,
            last_funding_rate=perpetual.last_funding_rate,
            next_funding_time=timestamp(perpetual.next_funding_time.seconds),
            stale="Y" if perpetual.is_stale else "N",
        )
        found[MARK] = [(270, perpetual.mark_price), (58, text)]
    return found | {OPEN_INTEREST: [(271, perpetual.open_interest)]}
