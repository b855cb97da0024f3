"""A Lockstep exchange over gRPC: this one, or another."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

from exchange.api.v1 import common_pb2 as api
from exchange.client import AsyncClient, InvalidRequestError, NotFoundError
from exchange.client.decimals import price_units, quantity_units
from exchange.client.transport.caller import submit_plain
from exchange.model.enums import OrderFlag, OrdType, Side, TimeInForce
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale, shown_price
from exchange.model.reject import RejectReason
from exchange.protocols.gateway_link.commands import PlainOrder
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.algos.execution.parent import ChildOrder, ChildOutcome
from exchange.services.algos.execution.router import DARK, Levels
from exchange.services.algos.units import cash_units, qty_text, qty_units, value_units
from exchange.services.algos.venues.connector import DEPTH, TERMS_CHECKED_S, require_terms

_Listing = tuple[str, PriceScale, PriceScale]


class GrpcVenue:
    """The order router's connector to a Lockstep exchange over gRPC.

    That venue may scale prices and quantities differently.
    """

    def __init__(self, client: AsyncClient, symbols: Mapping[str, str], account: str = "") -> None:
        self.client, self._symbols, self._account = client, symbols, account
        self._checked_until: dict[str, float] = {}

    async def book(self, instrument: Instrument) -> tuple[Levels, Levels]:
        """Bids and asks that can be traded now."""
        try:
            symbol, prices, qtys = await self._listing(instrument)
            await self._check_terms(instrument, symbol)
            book = await self.client.order_book(symbol, depth=DEPTH)
        except NotFoundError:
            return [], []
        bids, asks = (
            [
                (
                    value_units(instrument, prices.text(row.price)),
                    qty_units(instrument, qtys.text(row.qty)),
                )
                for row in side
            ]
            for side in (book.bids, book.asks)
        )
        return (bids, asks) if book.phase == api.PHASE_CONTINUOUS else ([], [])

    async def send(self, instrument: Instrument, child: ChildOrder, **options: Any) -> ChildOutcome:
        """Enter a child; `options` are those of `submit_order`."""
        listing = await self._listing(instrument)
        try:
            reports = await self._submit(instrument, child, listing, options)
        except (ValueError, InvalidRequestError) as error:
            return ChildOutcome(reject=str(error))
        if reason := reports[0].reject_reason:
            return ChildOutcome(reject=RejectReason(reason).name)
        own = [report for report in reports if report.order_id == reports[0].order_id]
        fee = sum(cash_units(report.commission) for report in own)
        return (await self._outcome(instrument, child, own[-1]))._replace(fee=fee)

    async def _submit(
        self, instrument: Instrument, child: ChildOrder, listing: _Listing, options: dict[str, Any]
    ) -> Sequence[AnyReport]:
        symbol, prices, qtys = listing
        side = Side.BUY if child.sign > 0 else Side.SELL
        qty, price = qty_text(instrument, child.qty), shown_price(instrument, child.price)
        expire_ns = 0 if child.is_day else child.expire_ns
        tif = TimeInForce["DAY" if child.is_day else "GTD" if expire_ns else "IOC"]
        flags = OrderFlag.SHORT_SELL.value if child.is_short else 0
        if not (options or expire_ns or child.venue == DARK or self.client.is_routed):
            amounts = quantity_units(qty, qtys.decimals), price_units(price, prices)
            order = PlainOrder(child.id, symbol, side, OrdType.LIMIT, tif, *amounts, self._account)
            order.flags = flags | prices.order_flags
            return await submit_plain(self.client, order)
        options.setdefault("tif", tif)
        answer = await self.client.submit_order(
            *(symbol, side, qty, price),
            cl_ord_id=child.id,
            account=self._account,
            expire_ns=expire_ns,
            scale=prices,
            flags=flags,
            book="dark" if child.venue == DARK else None,
            **options,
        )
        return answer.reports

    async def resolve(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome | None:
        """A child's state, or None if it has not arrived and now never can."""
        await self.client.cancel_order(child.id, cl_ord_id=child.id)
        return await self.status(instrument, child)

    async def status(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome | None:
        """A child's state, after canceling it if it is to be withdrawn."""
        if child.withdraw:
            await self.client.cancel_order(child.id)
        try:
            order = await self.client.get_order(child.id)
        except NotFoundError:
            return None
        if order.reject_reason:
            return ChildOutcome(reject=RejectReason(order.reject_reason).name)
        return await self._outcome(instrument, child, order)

    async def close(self) -> None:
        await self.client.close()

    async def _check_terms(self, instrument: Instrument, symbol: str) -> None:
        if time.monotonic() < self._checked_until.get(instrument.symbol, 0):
            return
        listed = await self.client.get_instrument(symbol)
        require_terms(instrument, symbol, listed.currency, listed.contract_multiplier)
        self._checked_until[instrument.symbol] = time.monotonic() + TERMS_CHECKED_S

    async def _listing(self, instrument: Instrument) -> _Listing:
        symbol = self._symbols.get(instrument.symbol, instrument.symbol)
        qtys = PriceScale(await self.client.qty_decimals(symbol))
        return symbol, await self.client.price_scale(symbol), qtys

    async def _outcome(self, instrument: Instrument, child: ChildOrder, order: Any) -> ChildOutcome:
        _, prices, qtys = await self._listing(instrument)
        filled = qty_units(instrument, qtys.text(order.cum_qty))
        if (size := qty_units(instrument, qtys.text(order.order_qty))) > child.qty:
            filled = -(-filled * child.qty // size)  # restated by a split; the parent was not
        value = int(order.cum_notional or 0) - prices.offset * order.cum_qty
        value *= 10 ** (instrument.price_decimals + instrument.qty_decimals)
        value //= 10 ** (prices.decimals + qtys.decimals)
        return ChildOutcome(
            filled, value + instrument.price_offset * filled, 0, not order.leaves_qty
        )
