"""R16.2, R16.3: the margin of one position and its open orders, before any offset."""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple

from exchange.engine.reference.risk.prices.marks import closing_range, spot_of
from exchange.engine.reference.state import Listing
from exchange.model.money.risk import BASIS_POINTS, AccountFlag, AccountLimits

UNKNOWN_VALUE = 1 << 160
"""What an order may come to where nothing says a price: more than anybody has, cash units."""


class Level(IntEnum):
    """Initial margin covers open orders too; maintenance margin only positions."""

    INITIAL = 0
    MAINTENANCE = 1


class Leg(NamedTuple):
    """An account in one instrument. `value` is the position at the mark, signed."""

    listing: Listing
    position: int
    mark: int
    value: int
    buy_qty: int
    sell_qty: int
    buy_value: int
    sell_value: int

    @property
    def low(self) -> int:
        """The position if all open sells execute."""
        return self.position - self.sell_qty

    @property
    def high(self) -> int:
        """The position if all open buys execute."""
        return self.position + self.buy_qty

    def range_at(self, level: Level) -> tuple[int, int]:
        """The lowest and highest position that a level of margin must cover."""
        return (self.low, self.high) if level == Level.INITIAL else (self.position, self.position)

    def at_mark(self, qty: int) -> int:
        """A quantity at the mark, cash units."""
        return qty * self.mark * self.listing.scale

    def long_case(self, buys: int) -> int:
        """The long position with open buys worth `buys`; buys that only close are left out."""
        if self.position >= 0:
            return self.value + buys
        return buys if self.high > 0 else 0

    def short_case(self) -> int:
        """The short position with open sells, which execute at the mark if that is higher."""
        sells = max(self.sell_value, self.at_mark(self.sell_qty))
        if self.position <= 0:
            return sells - self.value
        return sells if self.low < 0 else 0

    def worst_case(self) -> int:
        """The larger of the two cases."""
        return max(self.long_case(self.buy_value), self.short_case(), 0)


def share(value: int, bp: int) -> int:
    """`bp` basis points of an amount, rounded up: requirements are against the account."""
    return -(-value * bp // BASIS_POINTS)


def has_own_margin(listing: Listing) -> bool:
    """Whether its margin is anything but the account's rates on its value."""
    return bool(listing.underlying) or (
        listing.has_margin_terms and not listing.instrument.base_asset
    )


def counts_slippage(listing: Listing) -> bool:
    """Whether margin is so thin that an order's distance from the mark must be paid too."""
    return bool(listing.underlying) or (listing.is_future and listing.has_margin_terms)


def outright(limits: AccountLimits, listing: Listing, level: Level, value: int, qty: int) -> int:
    """The margin of an unhedged position that is no option."""
    terms = listing.margin
    if not terms.has_requirement:
        return share(value, limits.margins_bp()[level])
    bp = (terms.initial_bp, terms.maintenance_bp)[level]
    amount = (terms.initial_amount, terms.maintenance_amount)[level]
    own: int = share(value, bp) - (-amount * qty // 10**listing.instrument.qty_decimals)
    if limits.flags & AccountFlag.HOUSE_ADD_ON:
        return own + share(value, limits.add_on_bp()[level])
    floor_bp = max(limits.maintenance_margin_bp, 0 if level else limits.initial_margin_bp)
    return max(own, share(value, floor_bp))


def naked_price(limits: AccountLimits, option: Listing, level: Level) -> int:
    """The margin of an uncovered short option beyond its premium, in its price units."""
    strike = option.instrument.option.strike_price
    spot = spot_of(option) or strike
    terms = (option.underlying or option).margin
    rate, floor = (bp + limits.add_on_bp()[level] for bp in terms.option_rates_bp())
    out_of_the_money = max(strike - spot if option.is_call else spot - strike, 0)
    least = (spot if option.is_call else strike) * floor // BASIS_POINTS
    return max(spot * rate // BASIS_POINTS - out_of_the_money, least)


def buy_slippage(leg: Leg) -> int:
    """What open buys would lose against the mark."""
    if leg.high > 0:
        return max(leg.buy_value - leg.at_mark(leg.buy_qty), 0) if leg.mark else 0
    if not leg.listing.underlying:
        return 0
    most = leg.mark + closing_range(leg.listing, leg.mark)
    return max(leg.buy_value - leg.buy_qty * most * leg.listing.scale, 0)


def sell_slippage(leg: Leg) -> int:
    """What open sells that go short would lose against the mark."""
    return max(leg.at_mark(leg.sell_qty) - leg.sell_value, 0) if leg.low < 0 else 0


def own_margin(limits: AccountLimits, leg: Leg, level: Level) -> int:
    """The margin of a leg that `has_own_margin`."""
    listing = leg.listing
    if listing.underlying:
        short_qty = max(-leg.range_at(level)[0], 0)
        held = max(leg.value, 0) + short_qty * naked_price(limits, listing, level) * listing.scale
        if level == Level.MAINTENANCE:
            return held
        margin = held + sell_slippage(leg) + (leg.buy_value if leg.high > 0 else buy_slippage(leg))
    elif level == Level.MAINTENANCE:
        return outright(limits, listing, level, abs(leg.value), abs(leg.position))
    else:
        margin = _linear_initial(limits, leg)
    return margin + (UNKNOWN_VALUE if leg.worst_case() >= UNKNOWN_VALUE else 0)


def _linear_initial(limits: AccountLimits, leg: Leg) -> int:
    listing, buys, slippage = leg.listing, leg.buy_value, 0
    if listing.is_future:
        buys = max(buys, leg.at_mark(leg.buy_qty))
        slippage = buy_slippage(leg) + sell_slippage(leg)
    long_qty = max(leg.high, leg.buy_qty) if leg.high > 0 else 0
    short_qty = max(-leg.low, leg.sell_qty) if leg.low < 0 else 0
    return slippage + max(
        outright(limits, listing, Level.INITIAL, max(leg.long_case(buys), 0), long_qty),
        outright(limits, listing, Level.INITIAL, max(leg.short_case(), 0), short_qty),
    )


def margin_of(limits: AccountLimits, leg: Leg, level: Level) -> int:
    """The margin of a leg before offsets, by its instrument's terms or the account's rates."""
    if has_own_margin(leg.listing):
        return own_margin(limits, leg, level)
    value = leg.worst_case() if level == Level.INITIAL else abs(leg.value)
    return share(value, limits.margins_bp()[level])


def secured_cash(leg: Leg) -> int:
    """What a cash account keeps for short puts: their strikes, less the buys that close them."""
    listing = leg.listing
    if not listing.underlying or listing.is_call or leg.low >= 0:
        return 0
    strike = listing.instrument.option.strike_price * listing.scale
    closing = min(leg.buy_value, -leg.position * strike) if leg.high <= 0 else 0
    return -leg.low * strike - min(closing, leg.buy_qty * strike)
