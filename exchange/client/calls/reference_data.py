"""ReferenceDataService calls, with instruments cached for INSTRUMENT_TTL_S."""

from __future__ import annotations

import asyncio
import logging
import time

from exchange.api.v1 import reference_data_service_pb2 as pb
from exchange.api.v1.common_pb2 import Instrument
from exchange.client.calls.generic import GenericCalls
from exchange.client.decimals import Number, price_units, quantity_units
from exchange.client.errors import ClientError, NotFoundError
from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale

log = logging.getLogger("lockstep.client")

UNITS_CHECK_S = 0.5
"""The longest wait for the lookup that decides on a `UnitsWarning`."""

INSTRUMENT_TTL_S = 60.0
"""Cache lifetime of an instrument's scale.

Only an operator can change a scale, and only while no order is open. Pass quantities as ints
(smallest units) to avoid depending on the cache.
"""


class ReferenceDataCalls(GenericCalls):
    """The client's cached look-ups of instruments and their scales (ReferenceDataService)."""

    async def get_instrument(self, symbol: str) -> Instrument:
        """One instrument. Raises NotFoundError if there is none of that symbol."""
        request = pb.GetInstrumentRequest(symbol=symbol)
        instrument = (await self._call(self._reference_data.GetInstrument, request)).instrument
        self._qty_decimals[symbol] = (time.monotonic(), instrument.qty_decimals)
        self._scales[symbol] = PriceScale.of(instrument)
        return instrument

    async def qty_decimals(self, symbol: str) -> int:
        """Return the decimal places of an instrument's quantities. Raises NotFoundError.

        One smallest unit is 10**-qty_decimals. The value is cached for INSTRUMENT_TTL_S.
        """
        asked_at, decimals = self._qty_decimals.get(symbol, (float("-inf"), 0))
        if time.monotonic() - asked_at > INSTRUMENT_TTL_S:
            return (await self.get_instrument(symbol)).qty_decimals
        return decimals

    async def price_scale(self, symbol: str) -> PriceScale:
        """The price scale of an instrument; the default for an unknown symbol.

        A default scale is cached for good, because the exchange rejects it where it is wrong.
        """
        if self._scales.get(symbol) != DEFAULT_SCALE:
            try:
                await self.qty_decimals(symbol)
            except NotFoundError:
                return DEFAULT_SCALE
        return self._scales[symbol]

    async def _price_units(self, symbol: str, price: Number) -> int:
        is_raw = isinstance(price, int)
        return price_units(price, DEFAULT_SCALE if is_raw else await self.price_scale(symbol))

    async def _qty_units(self, symbol: str, qty: Number) -> int:
        if not isinstance(qty, int):
            return quantity_units(qty, await self.qty_decimals(symbol))
        await self._check_units(symbol, qty)
        return qty

    async def _check_units(self, symbol: str, *quantities: Number | None) -> None:
        for qty in quantities:
            if qty and isinstance(qty, int) and self._units_check.claim(symbol):
                try:
                    self._units_check.warn(symbol, qty, await self._peek_decimals(symbol))
                except (ClientError, TimeoutError, RuntimeError) as error:  # the last: closed
                    log.debug("the units of %s were not checked: %r", symbol, error)

    async def _peek_decimals(self, symbol: str) -> int:
        """As `qty_decimals`, but brief, and it leaves the caches that orders depend on alone."""
        if symbol in self._qty_decimals:
            return self._qty_decimals[symbol][1]
        request = pb.GetInstrumentRequest(symbol=symbol)
        async with asyncio.timeout(UNITS_CHECK_S):
            answer = await self._call(self._reference_data.GetInstrument, request)
        return answer.instrument.qty_decimals
