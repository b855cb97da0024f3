"""Check an away child here, and hold what it may cost until its outcome is booked.

A stop order that cannot trigger takes the child through the engine's risk checks. Where the child
only spends a balance, an amount payable (R16.6) then replaces it. Otherwise the engine holds the
order itself (R16.10). The child leaves only if the order was untouched once either was in place.
"""

from __future__ import annotations

import asyncio
import hashlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from decimal import Decimal
from functools import partial

from msgspec.structs import replace

from exchange.api.v1 import risk_service_pb2 as risk
from exchange.api.v1.asset_service_pb2 import AmountOwed
from exchange.api.v1.common_pb2 import SIDE_BUY
from exchange.client import ClientError, new_id
from exchange.client.orders.terms import Terms
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import RETAIL_COLLAR_BP
from exchange.model.notation.decimals import parse_units
from exchange.model.notation.price_scale import PriceScale
from exchange.model.reject import RejectReason
from exchange.model.units import CASH_DECIMALS, PRICE_MAX
from exchange.model.versions.rules_version import RULES_10
from exchange.services.algos.config import Config
from exchange.services.algos.execution.parent import FUNDS_HELD, ChildOrder
from exchange.services.algos.units import BP, CASH, fee_of, on_tick
from exchange.services.algos.venues.connector import VENUE_ERRORS
from exchange.services.algos.venues.grpc_venue import GrpcVenue
from exchange.services.algos.venues.retries import persist, refusal_of
from exchange.services.runtime import Context, Shard

_LACKS_FUNDS = frozenset(
    reason.name
    for reason in (
        RejectReason.INSUFFICIENT_CASH,
        RejectReason.INSUFFICIENT_POSITION,
        RejectReason.INSUFFICIENT_MARGIN,
        RejectReason.CREDIT_LIMIT_EXCEEDED,
        RejectReason.CONCENTRATION_EXCEEDED,
    )
)
_TAMPERED = "its reservation was canceled or changed"
_CANCELABLE = "members can cancel the reservations of routed orders; run `exctl cluster upgrade`"
_cash = partial(parse_units, decimals=CASH_DECIMALS, most=None)


@dataclass
class AccountHolds:
    """The state of one account's holds for child orders that were routed to other venues.

    `doubled` has the children whose stop order and payable both count.
    """

    member: str
    name: str
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    doubled: set[str] = field(default_factory=set)
    doubled_until: float = 0.0

    def excused(self, reject: str, since: float) -> str:
        """A lack of funds is temporary if another child counted twice after a monotonic time."""
        overlaps = self.doubled or self.doubled_until > since
        return FUNDS_HELD if overlaps and reject in _LACKS_FUNDS else reject


class AwayOrderHold:
    """The reservation of funds here for one child order that is routed to another venue.

    Its state is in the engine, so any copy of the service can release it.
    """

    def __init__(
        self,
        ctx: Context[Config],
        shard: Shard,
        home: GrpcVenue,
        account: AccountHolds,
        child: ChildOrder,
    ) -> None:
        self._ctx, self._client, self._home = ctx, shard.client, home
        self._account, self._child = account, child
        self._stop = replace(child, id=f"{child.id}h", withdraw=True)
        self._suffix = ":" + hashlib.sha256(child.id.encode()).hexdigest()[:14]

    async def take(self, instrument: Instrument, fee_ppm: int) -> str:
        """Returns why the child must not leave, or "". Release the hold in either case."""
        async with self._account.turn:
            is_crowded = bool(self._account.doubled)
            try:
                reject = await self._take(instrument, fee_ppm)
            except VENUE_ERRORS as error:
                return refusal_of(error) or "NOT_RECEIVED"
            return FUNDS_HELD if is_crowded and reject in _LACKS_FUNDS else reject

    async def release(self, instrument: Instrument, book: Callable[[str], Awaitable[None]]) -> None:
        """End the hold around `book`, which gets the name that its transfer must settle."""
        rows = await persist(self._ctx, "hold", self._obligations)
        name = rows[0].name if rows else ""
        # Beside a payable the stop order goes first, or the booking would find orders unfunded.
        if name == self._child.id:
            await self._cancel_stop(instrument)
        await persist(self._ctx, "booking", partial(book, name))
        for row in await persist(self._ctx, "release", self._obligations) if rows else ():
            await self._owe(row.name, row.asset, 0)
        if not rows:
            await self._cancel_stop(instrument)

    async def _obligations(self) -> list[AmountOwed]:
        if await self._client.rules_version() < RULES_10:
            return []
        rows = await self._client.amounts_owed(self._account.member, self._account.name)
        return [x for x in rows if x.name == self._child.id or x.name.endswith(self._suffix)]

    async def _cancel_stop(self, instrument: Instrument) -> None:
        """Remove the stop order, or shut out a late copy of it."""
        await persist(self._ctx, "release", partial(self._home.resolve, instrument, self._stop))
        if self._child.id in self._account.doubled:
            self._account.doubled.remove(self._child.id)
            self._account.doubled_until = time.monotonic()

    async def _take(self, instrument: Instrument, fee_ppm: int) -> str:
        child, stop = self._child, self._stop
        stop.price = on_tick(instrument, child.price, -child.sign)
        terms = Terms(stop=on_tick(instrument, PRICE_MAX if child.sign > 0 else 1, child.sign))
        sent = await self._home.send(
            instrument, stop, tif="GTC", ord_type="STOP_LIMIT", terms=terms
        )
        if sent.reject:
            return sent.reject
        portfolio = await self._portfolio()
        limits, reduces = portfolio.limits, portfolio.reduce_only
        if await self._is_outside_collar(instrument, limits):
            return RejectReason.PRICE_OUTSIDE_COLLAR.name
        if not (limits.account_type or reduces or _counts_orders(limits)):
            return await self._tampering(instrument)
        is_old = await self._client.rules_version() < RULES_10
        self._ctx.alarm("holds", _CANCELABLE if is_old else "")
        if is_old:
            return await self._tampering(instrument)
        fee = fee_of(instrument, child.qty, child.price * child.qty, max(fee_ppm, 0))
        if not reduces and _is_prepaid(instrument, child, limits):
            return await self._hold_funds(instrument, fee)
        pays_fee = limits.account_type == risk.ACCOUNT_TYPE_CASH and child.sign > 0
        return await self._hold_order(instrument, fee if pays_fee else 0)

    async def _hold_funds(self, instrument: Instrument, fee: int) -> str:
        child = self._child
        asset, units = instrument.currency, child.price * child.qty * instrument.cash_scale + fee
        if child.sign < 0:
            asset, units = instrument.base_asset, child.qty * instrument.base_scale
        self._account.doubled.add(child.id)
        if not await self._owe(child.id, asset, units):
            return "its value is too large to hold"
        if reject := await self._tampering(instrument):
            return reject
        await self._cancel_stop(instrument)
        return await self._shortfall(asset)

    async def _hold_order(self, instrument: Instrument, fee: int) -> str:
        currency, order = instrument.currency, await self._home.client.get_order(self._stop.id)
        # An obligation needs an amount, and the smallest receivable takes no buying power.
        if not await self._owe(f"hold:{order.order_id}{self._suffix}", currency, fee or -1):
            return _TAMPERED
        reject = await self._tampering(instrument, order.order_id)
        return reject or (await self._shortfall(currency) if fee else "")

    async def _shortfall(self, asset: str) -> str:
        """The stop order did not include the venue's fee."""
        is_short = any(
            _cash(row.cash) < _cash(row.reserved) + _cash(row.payable or "0")
            for row in (await self._portfolio()).balances
            if row.currency == asset
        )
        return RejectReason.INSUFFICIENT_CASH.name if is_short else ""

    async def _tampering(self, instrument: Instrument, order_id: int = 0) -> str:
        stop, order = self._stop, await self._home.client.get_order(self._stop.id)
        found = order.cl_ord_id, order.leaves_qty, order.price, order.symbol, order.account
        is_intact = (
            found == (stop.id, stop.qty, stop.price, instrument.symbol, self._account.name)
            and (order.side == SIDE_BUY) == (stop.sign > 0)
            and order_id in {0, order.order_id}
        )
        return "" if is_intact else _TAMPERED

    async def _portfolio(self) -> risk.Portfolio:
        return (await self._client.portfolios(self._account.member, self._account.name))[0]

    async def _is_outside_collar(self, instrument: Instrument, limits: risk.AccountLimits) -> bool:
        """The engine measures a stop order's collar from its stop price, so it cannot do this."""
        collar_bp, sign = limits.collar_bp or RETAIL_COLLAR_BP * limits.retail, self._child.sign
        if not collar_bp:
            return False
        (row,) = await self._client.marks([instrument.symbol])
        mark = PriceScale.of(instrument).units(row.current_mark) if row.current_mark else 0
        return bool(mark) and sign * (self._child.price - mark) * BP > mark * collar_bp

    async def _owe(self, name: str, asset: str, units: int) -> bool:
        """Set an amount payable. Returns False if the engine finds it invalid."""
        account, request_id = self._account, new_id()
        row = AmountOwed(
            member=account.member, account=account.name, asset=asset, amount=CASH.text(-units)
        )
        why = f"held for {self._child.id} at {self._child.venue}"

        async def put() -> bool:
            try:
                await self._client.set_obligations(name, [row], why, request_id=request_id)
            except ClientError as error:
                if error.reason != RejectReason.INVALID_FIELD.name:
                    raise
                return False
            return True

        return await persist(self._ctx, "hold", put)


def _counts_orders(limits: risk.AccountLimits) -> bool:
    return bool(
        limits.max_position
        or limits.concentration_bp
        or Decimal(limits.max_position_display or 0)
        or Decimal(limits.credit_limit or 0)
    )


def _is_prepaid(instrument: Instrument, child: ChildOrder, limits: risk.AccountLimits) -> bool:
    """Whether a payable does all that the stop order did."""
    is_derivative = instrument.asset_class == AssetClass.FUTURE or instrument.option.underlying_id
    spends_balance = bool(instrument.base_asset) or (child.sign > 0 and not is_derivative)
    is_cash = limits.account_type == risk.ACCOUNT_TYPE_CASH
    return is_cash and spends_balance and not _counts_orders(limits)
