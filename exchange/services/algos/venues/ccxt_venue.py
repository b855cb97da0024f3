"""The spot markets of a crypto exchange, through ccxt."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

from exchange.cancellation import cancel_until_done
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import parse_decimal
from exchange.model.notation.price_scale import shown_price
from exchange.model.units import NS_PER_S
from exchange.redaction import describe
from exchange.services.algos.execution.parent import UNVERIFIED, ChildOrder, ChildOutcome
from exchange.services.algos.execution.router import Levels
from exchange.services.algos.units import SIDE_NAMES, qty_text, qty_units, value_units
from exchange.services.algos.venues.ccxt_profiles import PROFILES, CcxtProfile
from exchange.services.algos.venues.connector import DEPTH, require_terms, well_formed
from exchange.services.runtime.outbound.outside_venue import ANSWER_S, OutsideVenue

SEND_WITHIN_NS = 15 * NS_PER_S
GIVEN_UP_NS = 60 * NS_PER_S
"""No request uses up a client order id there, so only time makes a late arrival unlikely."""
_FINAL = frozenset({"closed", "canceled", "expired", "rejected"})


class CcxtVenue:
    """The order router's connector to a crypto exchange through ccxt.

    It loads the markets when it is first needed.
    """

    def __init__(self, venue: OutsideVenue, symbols: Mapping[str, str]) -> None:
        self._ccxt, self._client, self._symbols = venue.ccxt, venue.ccxt_client(), symbols
        self._profile = PROFILES.get(self._client.id, CcxtProfile())
        self._loading: asyncio.Task[Any] | None = None
        self._order_ids: dict[str, str] = {}

    async def book(self, instrument: Instrument) -> tuple[Levels, Levels]:
        """Bids and asks from a request."""
        async with self._market(instrument) as symbol:
            book = await self._client.fetch_order_book(symbol, DEPTH)
            bids, asks = (
                [
                    (value_units(instrument, str(row[0])), qty_units(instrument, str(row[1])))
                    for row in book[side][:DEPTH]
                ]
                for side in ("bids", "asks")
            )
            return bids, asks

    async def check_terms(self, instrument: Instrument) -> None:
        """Raises ConnectionError unless the market has our currency and multiplier."""
        async with self._market(instrument) as symbol:
            require_terms(instrument, symbol, self._client.markets[symbol]["quote"], 1)

    async def send(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome:
        """Enter an immediate-or-cancel order."""
        errors = self._ccxt
        async with self._market(instrument) as symbol:
            if time.time_ns() - child.sent_ns > SEND_WITHIN_NS:
                return ChildOutcome(reject="the child was too old to send")
            try:
                order = await self._client.create_order(
                    symbol,
                    "limit",
                    SIDE_NAMES[child.sign],
                    qty_text(instrument, child.qty),
                    shown_price(instrument, child.price),
                    {"timeInForce": "IOC", **self._profile.named(child)},
                )
            except (
                errors.InvalidOrder,
                errors.InsufficientFunds,
                errors.AuthenticationError,
                errors.BadSymbol,
            ) as error:
                return ChildOutcome(reject=type(error).__name__)
            return self._outcome(instrument, child, order)

    async def resolve(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome | None:
        """A child's state. Its absence is never certain, so that ends as UNVERIFIED."""
        async with self._market(instrument) as symbol:
            known = self._order_ids.get(child.id)
            try:
                order = await self._profile.find(self._client, symbol, child, known)
            except self._ccxt.OrderNotFound:
                order = None
            except self._ccxt.ArgumentsRequired, self._ccxt.NotSupported:  # no retry would help
                return ChildOutcome(reject=UNVERIFIED)
            if order is None:
                if known or time.time_ns() - child.sent_ns < GIVEN_UP_NS:
                    raise ConnectionError(
                        f"OrderNotFound: {self._client.id} does not show {child.id}"
                    )
                return ChildOutcome(reject=UNVERIFIED)
            if order["status"] == "open":  # the venue has ignored the time in force
                await self._client.cancel_order(order["id"], symbol)
            return self._outcome(instrument, child, order)

    async def close(self) -> None:
        if self._loading:
            cancel_until_done(self._loading)
        await self._client.close()

    @asynccontextmanager
    async def _market(self, instrument: Instrument) -> AsyncIterator[str]:
        """The venue's symbol, with ccxt's errors as those of a `Connector`."""
        if self._loading is None or (self._loading.done() and self._loading.exception()):
            self._loading = asyncio.create_task(self._client.load_markets(reload=True))
        symbol = self._symbols.get(instrument.symbol, instrument.symbol)
        try:
            async with asyncio.timeout(ANSWER_S):
                with well_formed():
                    if not (await asyncio.shield(self._loading)).get(symbol, {}).get("spot"):
                        raise ConnectionError(
                            f"{symbol} is no spot market; write it as in BTC/USDT"
                        )
                    yield symbol
        except self._ccxt.BaseError as error:  # its text may hold a signed URL
            raise ConnectionError(describe(error).partition("?")[0][:200]) from None

    def _outcome(
        self, instrument: Instrument, child: ChildOrder, order: dict[str, Any]
    ) -> ChildOutcome:
        if order["status"] not in _FINAL or order["filled"] is None:
            self._order_ids[child.id] = order["id"]
            return ChildOutcome(is_final=False)
        filled = qty_units(instrument, str(order["filled"]))
        if not 0 <= filled <= child.qty:
            raise ValueError(f"filled {order['filled']} is outside the order's quantity")
        self._order_ids.pop(child.id, None)
        if not filled:
            return ChildOutcome()
        price = parse_decimal(str(order["cost"])) / parse_decimal(str(order["filled"]))
        return ChildOutcome(filled, value_units(instrument, price, filled))
