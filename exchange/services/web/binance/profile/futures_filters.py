"""The filters of the futures API, which has a code for each failure."""

from __future__ import annotations

from fractions import Fraction

from exchange.services.web.binance.endpoints import BinanceCall
from exchange.services.web.binance.futures.order_entry import live_orders
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.profile.drafts import OrderDraft, shown
from exchange.services.web.binance.profile.formats import refused
from exchange.services.web.binance.profile.settings import (
    FUTURES_FILTERS,
    MarketRules,
    ProfileSettings,
)

PRICE_ERRORS = (
    (-4013, "Price less than min price."),
    (-4002, "Price greater than max price."),
    (-4014, "Price not increased by tick size."),
)
QUANTITY_ERRORS = (
    (-4004, "Quantity less than min quantity."),
    (-4005, "Quantity greater than max quantity."),
    (-4023, "Qty not increased by step size."),
)


class FuturesFilters:
    """Checks one order against Binance's filters of a perpetual."""

    def __init__(
        self, call: BinanceCall, pair: Pair, rules: MarketRules, settings: ProfileSettings
    ) -> None:
        self._call, self._pair, self._rules, self._settings = call, pair, rules, settings

    def _numbers(self, kind: str) -> list[Fraction]:
        found = self._rules.filters.get(kind) if self._settings.has(kind) else None
        return [Fraction(found[name]) for name in FUTURES_FILTERS[kind].split()] if found else []

    async def check_terms(self, draft: OrderDraft) -> None:
        """The filters that look at the order alone."""
        status = self._rules.fields.get("status", "TRADING")
        if status != "TRADING" and self._settings.has("symbol_flags") and not draft.closes:
            message = "Invalid symbol status for opening position."
            raise refused(-4140, "symbol_flags", message, f"its status is {status}")
        self._check_precision("quantityPrecision", draft.quantity)
        for price in (draft.price, draft.stop_price):
            self._check_precision("pricePrecision", price)
            self._check_range("PRICE_FILTER", price, PRICE_ERRORS)
        kind = "MARKET_LOT_SIZE" if draft.kind.endswith("MARKET") else "LOT_SIZE"
        self._check_range(kind, draft.quantity, QUANTITY_ERRORS)
        (contract,) = await self._call.ctx.client.perpetuals([self._pair.symbol])
        mark = Fraction(contract.mark_price or 0)
        if mark and draft.price and not draft.is_algo:
            self._check_distance(draft, draft.price, mark)
        value = (draft.quantity or 0) * (draft.price or draft.stop_price or mark)
        for least in self._numbers("MIN_NOTIONAL"):
            if 0 < value < least and not draft.closes:
                message = (
                    f"Order's notional must be no smaller than {shown(least)} "
                    "(unless you choose reduce only)."
                )
                raise refused(-4164, "MIN_NOTIONAL", message, f"it is worth {shown(value)}")

    def _check_precision(self, field: str, value: Fraction | None) -> None:
        places = self._rules.fields.get(field) if self._settings.has("number_format") else None
        if value and places is not None and value * 10**places % 1:
            message = "Precision is over the maximum defined for this asset."
            detail = f"{shown(value)} has more decimals than the {field} of {places}"
            raise refused(-1111, "number_format", message, detail)

    def _check_range(
        self, kind: str, value: Fraction | None, errors: tuple[tuple[int, str], ...]
    ) -> None:
        if value is None or not (bounds := self._numbers(kind)):
            return
        least, most, step = bounds
        failures = value < least, 0 < most < value, bool(step and value % step)
        for has_failed, bound, (number, message) in zip(failures, bounds, errors, strict=True):
            if has_failed:
                raise refused(number, kind, message, f"{shown(value)} against {shown(bound)}")

    def _check_distance(self, draft: OrderDraft, price: Fraction, mark: Fraction) -> None:
        """Only a buy has an upper bound, and only a sale a lower one."""
        if factors := self._numbers("PERCENT_PRICE"):
            bound = mark * factors[0 if draft.is_buy else 1]
            if price > bound if draft.is_buy else price < bound:
                number, way = (-4016, "higher") if draft.is_buy else (-4024, "lower")
                message = f"Limit price can't be {way} than {shown(bound)}."
                raise refused(number, "PERCENT_PRICE", message, f"the mark is {shown(mark)}")

    async def check_count(self, draft: OrderDraft, ahead: int) -> None:
        """Refuse one open order too many. `ahead` orders of its batch come before it."""
        kind, number, message = ("MAX_NUM_ORDERS", -2025, "Reach max open order limit.")
        if draft.is_algo:
            kind, number, message = ("MAX_NUM_ALGO_ORDERS", -4045, "Reach max stop order limit.")
        for most in self._numbers(kind) if draft.kind != "MARKET" else ():
            rows = await live_orders(self._call, self._pair.symbol, released=not draft.is_algo)
            if len(rows) + ahead >= most:
                raise refused(number, kind, message, f"{most} may be open")
