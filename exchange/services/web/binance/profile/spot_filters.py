"""The symbol, exchange and asset filters of the spot API, and a symbol's flags."""

from __future__ import annotations

import math
from collections.abc import Sequence
from fractions import Fraction
from typing import Any

from exchange.api.v1.common_pb2 import SIDE_BUY
from exchange.client.messages import Order
from exchange.model.orders.order_limits import WHOLE_BP
from exchange.services.web.binance import shapes
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.errors import (
    AMEND_REJECTED,
    FILTER,
    ORDER_REJECTED,
    BinanceError,
)
from exchange.services.web.binance.order_shapes import CONDITIONAL_NAMES, ORDER_TYPES
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.profile.drafts import OrderDraft, shown
from exchange.services.web.binance.profile.formats import refused
from exchange.services.web.binance.profile.settings import (
    SPOT_FILTERS,
    MarketRules,
    ProfileSettings,
)
from exchange.services.web.problems import Problem
from exchange.services.web.trading.account import account_of
from exchange.services.web.trading.tags import NO_LIST, list_id

FLAGS = {
    "POST order/oco": ("ocoAllowed", "OCO orders are not supported for this symbol"),
    "POST orderList/oco": ("ocoAllowed", "OCO orders are not supported for this symbol"),
    "POST orderList/oto": ("otoAllowed", "OTO orders are not supported for this symbol."),
    "POST orderList/otoco": ("otoAllowed", "OTO orders are not supported for this symbol."),
    "POST order/cancelReplace": (
        "cancelReplaceAllowed",
        "Order cancel-replace is not supported for this symbol.",
    ),
    "PUT order/amend/keepPriority": (
        "amendAllowed",
        "Order amend is not supported for this symbol.",
    ),
    "iceberg_qty": ("icebergAllowed", "Iceberg orders are not supported for this symbol."),
    "quote_qty": (
        "quoteOrderQtyMarketAllowed",
        "Quote order qty market orders are not support for this symbol.",
    ),
    "trailing_delta": (
        "allowTrailingStop",
        "Trailing stop orders are not supported for this symbol.",
    ),
}
"""By a route or by a term of `OrderDraft`: the flag that allows it, and Binance's message."""


def _failure(kind: str, detail: str, number: int = FILTER) -> BinanceError:
    return refused(number, kind, f"Filter failure: {kind}", detail)


class SpotFilters:
    """Checks one request against Binance's spot filters of a market."""

    def __init__(
        self, call: BinanceCall, pair: Pair, rules: MarketRules, settings: ProfileSettings
    ) -> None:
        self._call, self._pair, self._fields = call, pair, rules.fields
        self._filters, self._settings = rules.filters | settings.exchange_filters, settings
        self._averages: dict[int, Fraction] = {}

    def _filter(self, kind: str) -> dict[str, Any]:
        """Its fields; none if it is absent or off."""
        return self._filters.get(kind, {}) if self._settings.has(kind) else {}

    def _numbers(self, kind: str) -> list[Fraction]:
        found = self._filter(kind)
        return [Fraction(found[name]) for name in SPOT_FILTERS[kind].split()] if found else []

    async def average(self, minutes: int) -> Fraction:
        """The average or last price; before the first trade the book's middle, or else 0."""
        if minutes not in self._averages:
            reader, pair = self._call.ctx.reader, self._pair
            (row,) = await reader.statistics(pair.symbol, window=f"{minutes or 1}m")
            quote = row.quote
            book = [quote.bid_price] * bool(quote.bid_qty) + [quote.ask_price] * bool(quote.ask_qty)
            units = (row.rolling.vwap if minutes else 0) or quote.last_price
            units = units or sum(book) // max(len(book), 1) or pair.instrument.reference_price
            self._averages[minutes] = Fraction(pair.price_or_zero(units))
        return self._averages[minutes]

    def check_flags(self, route: str, drafts: Sequence[OrderDraft], fields: Json) -> None:
        """Refuse what the symbol's row in `exchangeInfo` does not allow."""
        own, number = self._fields, ORDER_REJECTED if drafts else AMEND_REJECTED
        if (status := own.get("status", "TRADING")) != "TRADING":
            raise refused(FILTER, "symbol_flags", "Market is closed.", f"its status is {status}")
        used = {name for one in drafts for name, value in one._asdict().items() if value} | {route}
        for flag, message in (row for name, row in FLAGS.items() if name in used):
            if not own.get(flag, True):
                raise refused(number, "symbol_flags", message, f"{flag} is false")
        for kind in (draft.kind for draft in drafts if draft.kind in ORDER_TYPES):
            if kind not in own.get("orderTypes", ORDER_TYPES):
                name = kind.replace("_", " ").capitalize()
                message = f"{name} orders are not supported for this symbol."
                raise refused(number, "symbol_flags", message, f"orderTypes has no {kind}")
        mode, modes = fields.get("selfTradePreventionMode"), "allowedSelfTradePreventionModes"
        if mode and mode not in own.get(modes, [mode]):
            message = "This symbol does not allow the specified self-trade prevention mode."
            raise refused(FILTER, "symbol_flags", message, f"{modes} has no {mode!s:.40}")

    async def check_terms(self, draft: OrderDraft) -> None:
        """The filters that look at one order alone."""
        self._check_precision(draft)
        self._check_range("PRICE_FILTER", draft.price, draft.stop_price)
        if draft.price:
            await self._check_distance(draft, draft.price)
        await self.check_size(draft)
        for most in self._numbers("ICEBERG_PARTS") if draft.iceberg_qty else ():
            parts = math.ceil((draft.quantity or 0) / (draft.iceberg_qty or 1))
            if parts > most:
                raise _failure("ICEBERG_PARTS", f"{parts} parts are more than {most}")
        if draft.trailing_delta is not None and (bounds := self._numbers("TRAILING_DELTA")):
            least, most = bounds[:2] if draft.waits_for_rise else bounds[2:]
            if not least <= draft.trailing_delta <= most:
                raise _failure("TRAILING_DELTA", f"trailingDelta must be from {least} to {most}")

    async def check_size(self, draft: OrderDraft) -> None:
        """Check the size filters, which an amendment must pass too."""
        self._check_precision(draft)
        self._check_range("LOT_SIZE", draft.quantity, draft.iceberg_qty)
        if draft.kind == "MARKET":
            self._check_range("MARKET_LOT_SIZE", draft.quantity)
        await self._check_value(draft)

    def _check_precision(self, draft: OrderDraft) -> None:
        for name, value, field in (
            ("quantity", draft.quantity, "baseAssetPrecision"),
            ("icebergQty", draft.iceberg_qty, "baseAssetPrecision"),
            ("price", draft.price, "quoteAssetPrecision"),
            ("stopPrice", draft.stop_price, "quoteAssetPrecision"),
            ("quoteOrderQty", draft.quote_qty, "quoteAssetPrecision"),
        ):
            places = self._fields.get(field)
            if self._settings.has("number_format") and value and places and value * 10**places % 1:
                message = f"Parameter '{name}' has too much precision."
                detail = f"{shown(value)} has more than {places} decimals"
                raise refused(-1111, "number_format", message, detail)

    def _check_range(self, kind: str, *values: Fraction | None) -> None:
        """A maximum or step of 0 is none."""
        least, most, step = self._numbers(kind) or [Fraction(0)] * 3
        for value in (one for one in values if one is not None):
            if value < least or 0 < most < value:
                bound = f"below {shown(least)}" if value < least else f"above {shown(most)}"
                raise _failure(kind, f"{shown(value)} is {bound}")
            if step and value % step:
                raise _failure(kind, f"{shown(value)} is not a multiple of {shown(step)}")

    async def _check_distance(self, draft: OrderDraft, price: Fraction) -> None:
        for kind in ("PERCENT_PRICE", "PERCENT_PRICE_BY_SIDE"):
            factors = self._numbers(kind)
            if factors and (mean := await self.average(self._filter(kind).get("avgPriceMins", 0))):
                high, low = (mean * x for x in (factors[:2] if draft.is_buy else factors[-2:]))
                if not low <= price <= high:
                    detail = f"the price {shown(price)} is not from {shown(low)} to {shown(high)}"
                    raise _failure(kind, detail)

    async def _value(self, draft: OrderDraft, minutes: int) -> Fraction:
        """0 if it is unknown."""
        if draft.quote_qty:
            return draft.quote_qty
        return (draft.quantity or 0) * (
            draft.price or draft.stop_price or await self.average(minutes)
        )

    async def _check_value(self, draft: OrderDraft) -> None:
        for kind, field, flag, sign in (
            ("MIN_NOTIONAL", "minNotional", "applyToMarket", -1),
            ("NOTIONAL", "minNotional", "applyMinToMarket", -1),
            ("NOTIONAL", "maxNotional", "applyMaxToMarket", 1),
        ):
            found = self._filter(kind)
            if found and (draft.kind != "MARKET" or found.get(flag)):
                value = await self._value(draft, found.get("avgPriceMins", 0))
                if value and (bound := Fraction(found[field])) and sign * (value - bound) > 0:
                    detail = f"the order is worth {shown(value)}, and {field} is {shown(bound)}"
                    raise _failure(kind, detail)
        limits = self._settings.asset_limits if self._settings.has("MAX_ASSET") else {}
        base, quote = self._pair.base_asset, self._pair.instrument.currency
        for asset in (one for one in (base, quote) if one in limits):
            size = await self._quantity(draft) if asset == base else await self._value(draft, 0)
            if size > Fraction(limits[asset]):
                raise _failure("MAX_ASSET", f"{shown(size)} {asset} is above {limits[asset]}")

    async def _quantity(self, draft: OrderDraft) -> Fraction:
        if draft.quote_qty and (price := await self.average(0)):
            return draft.quote_qty / price
        return draft.quantity or Fraction(0)

    async def check_account(
        self, drafts: Sequence[OrderDraft], open_orders: Sequence[Order]
    ) -> None:
        """The filters that count the account's open spot orders and its position."""
        own = [row for row in open_orders if row.symbol == self._pair.symbol]
        for prefix, rows in (("", own), ("EXCHANGE_", open_orders)):
            for kind, present, added in (
                ("ORDERS", len(rows), len(drafts)),
                (
                    "ALGO_ORDERS",
                    sum(row.ord_type in CONDITIONAL_NAMES for row in rows),
                    sum(draft.is_algo for draft in drafts),
                ),
                (
                    "ICEBERG_ORDERS",
                    sum(row.terms.display_qty > 0 for row in rows),
                    sum(bool(draft.iceberg_qty) for draft in drafts),
                ),
                ("ORDER_LISTS", len({*map(list_id, rows)} - {NO_LIST}), len(drafts) > 1),
            ):
                for most in self._numbers(name := f"{prefix}MAX_NUM_{kind}"):
                    if added and present + added > most:
                        raise _failure(name, f"{present} are open, and {most} are allowed")
        if buys := [draft for draft in drafts if draft.is_buy]:
            for most in self._numbers("MAX_POSITION"):
                await self._check_position(buys, own, most)

    async def _check_position(
        self, buys: list[OrderDraft], own: list[Order], most: Fraction
    ) -> None:
        call, pair = self._call, self._pair
        (account,) = await call.client.portfolios(account=account_of(call))
        rows = [
            x for x in await shapes.balances(call.pairs, account) if x["asset"] == pair.base_asset
        ]
        total = sum(Fraction(row[part]) for row in rows for part in ("free", "locked"))
        total += Fraction(pair.quantity(sum(x.leaves_qty for x in own if x.side == SIDE_BUY)))
        total += sum([await self._quantity(draft) for draft in buys])
        if total > most:
            detail = f"the position and the open buys would be {shown(total)}, above {shown(most)}"
            raise _failure("MAX_POSITION", detail)

    def check_amends(self, count: int) -> None:
        """Refuse a further amendment of an order that has had so many."""
        for most in self._numbers("MAX_NUM_ORDER_AMENDS"):
            if count >= most:
                detail = f"the order was amended {count} times"
                raise _failure("MAX_NUM_ORDER_AMENDS", detail, AMEND_REJECTED)

    async def fixed_stop(self, draft: OrderDraft, start: Fraction, delta: Fraction) -> str:
        """The stop price that stands for a stop-loss which starts to trail at `start`.

        The engine activates a trailing stop only after a move in its owner's favour. On Binance
        this one triggers at that price at the latest, and there if the market does not turn.
        """
        last = await self.average(0)
        if last and (last >= start if draft.is_buy else last <= start):
            detail = f"the market is at {shown(last)}, and has passed stopPrice {shown(start)}"
            raise Problem(422, "WOULD_TRIGGER", detail)
        tick = Fraction(self._pair.step(self._pair.instrument.tick_size))
        tick = next(filter(None, self._numbers("PRICE_FILTER")[2:]), tick)
        ticks = start * (WHOLE_BP + (delta if draft.is_buy else -delta)) / WHOLE_BP / tick
        return shown(tick * (math.ceil(ticks) if draft.is_buy else math.floor(ticks)))
