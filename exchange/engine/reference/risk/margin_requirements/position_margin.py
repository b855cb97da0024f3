"""The margin of one position and its open orders, before any offset (R16.2, R16.3).

Most instruments need the account's margin rates on their value. Options, and instruments with
margin terms, have their *own margin* instead.
"""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple

from exchange.engine.reference.risk.prices.marks import closing_range, spot_of
from exchange.engine.reference.state import Listing
from exchange.model.money.risk import BASIS_POINTS, AccountFlag, AccountLimits

UNKNOWN_VALUE = 1 << 160
"""The value of an order for which no price is available: more cash units than anybody has."""


class MarginLevel(IntEnum):
    """The kind of margin: initial covers positions and open orders, maintenance only positions."""

    INITIAL = 0
    MAINTENANCE = 1


class MarginLeg(NamedTuple):
    """An account's position and open orders in one instrument, as the input of margin formulas.

    Attributes:
        mark: the valuation price; 0 = there is none.
        value: the position at the mark, signed, in cash units.
        buy_value, sell_value: the open orders at their reserved prices, in cash units.
    """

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

    def range_at(self, level: MarginLevel) -> tuple[int, int]:
        """The lowest and highest position that a level of margin must cover."""
        return (
            (self.low, self.high)
            if level == MarginLevel.INITIAL
            else (self.position, self.position)
        )

    def at_mark(self, qty: int) -> int:
        """The value of a quantity at the mark, in cash units."""
        return qty * self.mark * self.listing.scale

    def long_case(self, buys: int) -> int:
        """The long exposure if open buys worth `buys` execute. Buys that only close add none."""
        if self.position >= 0:
            return self.value + buys
        return buys if self.high > 0 else 0

    def short_case(self) -> int:
        """The short exposure if the open sells execute, at the mark if that is higher."""
        sells = max(self.sell_value, self.at_mark(self.sell_qty))
        if self.position <= 0:
            return sells - self.value
        return sells if self.low < 0 else 0

    def worst_case(self) -> int:
        """The worst-case exposure: the larger of the long and the short case."""
        return max(self.long_case(self.buy_value), self.short_case(), 0)


def bp_rounded_up(value: int, bp: int) -> int:
    """`bp` basis points of an amount. It is rounded up, so a requirement is never too low."""
    return -(-value * bp // BASIS_POINTS)


def has_own_margin(listing: Listing) -> bool:
    """Whether an instrument is an option or has margin terms. A spot pair's terms do not count."""
    return bool(listing.underlying) or (
        listing.has_margin_terms and not listing.instrument.base_asset
    )


def counts_slippage(listing: Listing) -> bool:
    """Whether an instrument's margin is so thin that orders must cover their loss to the mark."""
    return bool(listing.underlying) or (listing.is_future and listing.has_margin_terms)


def outright_margin(
    limits: AccountLimits, listing: Listing, level: MarginLevel, value: int, qty: int
) -> int:
    """The margin of an unhedged position in anything but an option (R16.2)."""
    terms = listing.margin
    if not terms.has_requirement:
        return bp_rounded_up(value, limits.margins_bp()[level])
    is_initial = level == MarginLevel.INITIAL
    rate_bp = terms.initial_bp if is_initial else terms.maintenance_bp
    amount_per_unit = terms.initial_amount if is_initial else terms.maintenance_amount
    fixed_margin: int = -(-amount_per_unit * qty // 10**listing.instrument.qty_decimals)
    by_terms = bp_rounded_up(value, rate_bp) + fixed_margin
    if limits.flags & AccountFlag.HOUSE_ADD_ON:
        return by_terms + bp_rounded_up(value, limits.add_on_bp()[level])
    floor_bp = max(limits.maintenance_margin_bp, limits.initial_margin_bp if is_initial else 0)
    return max(by_terms, bp_rounded_up(value, floor_bp))


def naked_option_margin(limits: AccountLimits, option: Listing, level: MarginLevel) -> int:
    """The margin of an uncovered short option beyond its premium, in its price units (R16.3)."""
    strike = option.instrument.option.strike_price
    spot = spot_of(option) or strike
    terms = (option.underlying or option).margin
    rate_bp, floor_bp = terms.option_rates_bp()
    add_on_bp = limits.add_on_bp()[level]
    out_of_the_money = max(strike - spot if option.is_call else spot - strike, 0)
    floor = (spot if option.is_call else strike) * (floor_bp + add_on_bp) // BASIS_POINTS
    return max(spot * (rate_bp + add_on_bp) // BASIS_POINTS - out_of_the_money, floor)


def buy_slippage(leg: MarginLeg) -> int:
    """What open buys would lose against the mark.

    Buys that only close count nothing, except beyond the closing range of a written option.
    """
    if leg.high > 0:
        return max(leg.buy_value - leg.at_mark(leg.buy_qty), 0) if leg.mark else 0
    if not leg.listing.underlying:
        return 0
    highest_price = leg.mark + closing_range(leg.listing, leg.mark)
    return max(leg.buy_value - leg.buy_qty * highest_price * leg.listing.scale, 0)


def sell_slippage(leg: MarginLeg) -> int:
    """What open sells that go short would lose against the mark."""
    return max(leg.at_mark(leg.sell_qty) - leg.sell_value, 0) if leg.low < 0 else 0


def own_margin(limits: AccountLimits, leg: MarginLeg, level: MarginLevel) -> int:
    """The margin of a leg in an option, or in an instrument with margin terms."""
    listing = leg.listing
    if listing.underlying:
        lowest_position, _ = leg.range_at(level)
        short_qty = max(-lowest_position, 0)
        margin = max(leg.value, 0)  # a long option needs its full value
        margin += short_qty * naked_option_margin(limits, listing, level) * listing.scale
        if level == MarginLevel.MAINTENANCE:
            return margin
        margin += sell_slippage(leg)
        margin += leg.buy_value if leg.high > 0 else buy_slippage(leg)
    elif level == MarginLevel.MAINTENANCE:
        return outright_margin(limits, listing, level, abs(leg.value), abs(leg.position))
    else:
        margin = _linear_initial_margin(limits, leg)
    if leg.worst_case() >= UNKNOWN_VALUE:  # an order without a price must fail the check
        margin += UNKNOWN_VALUE
    return margin


def _linear_initial_margin(limits: AccountLimits, leg: MarginLeg) -> int:
    """The initial margin of a leg that is no option: that of its worse side, plus slippage."""
    listing = leg.listing
    buy_value = leg.buy_value
    slippage = 0
    if listing.is_future:
        buy_value = max(buy_value, leg.at_mark(leg.buy_qty))
        slippage = buy_slippage(leg) + sell_slippage(leg)
    long_qty = max(leg.high, leg.buy_qty) if leg.high > 0 else 0
    short_qty = max(-leg.low, leg.sell_qty) if leg.low < 0 else 0
    return slippage + max(
        outright_margin(
            limits, listing, MarginLevel.INITIAL, max(leg.long_case(buy_value), 0), long_qty
        ),
        outright_margin(limits, listing, MarginLevel.INITIAL, max(leg.short_case(), 0), short_qty),
    )


def margin_of(limits: AccountLimits, leg: MarginLeg, level: MarginLevel) -> int:
    """The margin of a leg before offsets, by its instrument's terms or the account's rates."""
    if has_own_margin(leg.listing):
        return own_margin(limits, leg, level)
    value = leg.worst_case() if level == MarginLevel.INITIAL else abs(leg.value)
    return bp_rounded_up(value, limits.margins_bp()[level])


def secured_cash(leg: MarginLeg) -> int:
    """The cash that secures a cash account's short puts: their strikes, less closing buys."""
    listing = leg.listing
    if not listing.underlying or listing.is_call or leg.low >= 0:
        return 0
    strike_value = listing.instrument.option.strike_price * listing.scale
    closing_value = min(leg.buy_value, -leg.position * strike_value) if leg.high <= 0 else 0
    return -leg.low * strike_value - min(closing_value, leg.buy_qty * strike_value)
