"""Mass quotes and market-maker protection (R3.8)."""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from typing import NamedTuple

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.calls.order import OrderCalls
from exchange.client.decimals import Number, price_units
from exchange.model.enums import OrderFlag


class Quote(NamedTuple):
    """A two-sided quote for one symbol in a mass quote.

    Each side is (quantity, price), or None to withdraw it. An int is the instrument's units.
    """

    symbol: str
    bid: tuple[Number, Number] | None = None
    ask: tuple[Number, Number] | None = None
    flags: OrderFlag | int = 0


class QuoteCalls(OrderCalls):
    """The client's method to send mass quotes (OrderService)."""

    async def mass_quote(
        self, quotes: Iterable[Quote], *, account: str = "", quote_id: str | None = None
    ) -> pb.MassQuoteResponse:
        """Replace the account's quotes in up to 200 instruments; two results each, bid first."""
        request = pb.MassQuoteRequest(quote_id=quote_id or secrets.token_hex(12), account=account)
        for quote in quotes:
            scale = await self.price_scale(quote.symbol)
            bid, ask = quote.bid or (0, 0), quote.ask or (0, 0)
            await self._check_units(quote.symbol, bid[0], ask[0])
            request.entries.add(
                symbol=quote.symbol,
                bid_size=await self._base_units(quote.symbol, bid[0]),
                bid_px=price_units(bid[1], scale),
                offer_size=await self._base_units(quote.symbol, ask[0]),
                offer_px=price_units(ask[1], scale),
                flags=int(quote.flags) | scale.order_flags,
            )
        return (await self._command(self._orders.MassQuote, request, request.quote_id))[0]
