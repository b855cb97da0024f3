"""Marks and valuation prices (R8, R16.5, R19.1), and the prices that derive from them.

The mark starts from today's last price, or else the reference price. In continuous trading with a
displayed bid and ask it is clamped between them, so one lot in a gap of the book causes no margin
call. Quotes move it no further than the reference price or the average of the late trades, because
two lots far from the market must neither create credit nor cause margin calls. The valuation price
is that mark held near the guard price (`price_guard.py`). A supplied mark replaces all of this.

An option is not collateral, so it follows its quotes further. It is never worth less than its
intrinsic value. Its *spot* is the price of what it delivers, in the option's own price units.
"""

from __future__ import annotations

from collections.abc import Callable

from exchange.engine.reference.book.late_trades import MINUTE_NS, average_price
from exchange.engine.reference.state import Listing
from exchange.model.enums import Phase, Side
from exchange.model.market.band import Band
from exchange.model.money.risk import BASIS_POINTS
from exchange.model.money.valuation import PROTECTION_BP, PriceSource
from exchange.model.units import PRICE_MAX

_CONTINUOUS = Phase.CONTINUOUS.value


def last_or_reference_price(listing: Listing) -> int:
    """Today's last price, or else the reference price, or else an earlier last price; 0 = none."""
    last_price = listing.last_price
    reference_price = listing.instrument.reference_price
    return last_price if listing.session.has_traded or not reference_price else reference_price


def collar_reference(listing: Listing) -> int:
    """The price from which an account's collar is measured (R8.7).

    It is the valuation price of a perpetual, and of anything but an option that has a guard price
    or a supplied mark. Otherwise it is the last or reference price.
    """
    guard = listing.guard
    is_supplied = guard.supplied_ns and listing.supplied.mark.mark_price
    has_managed_price = listing.perpetual or guard.valuation.price or is_supplied
    if has_managed_price and not listing.underlying:
        return valuation_price(listing) or last_or_reference_price(listing)
    return last_or_reference_price(listing)


def valuation_price(listing: Listing) -> int:
    """The price at which positions are valued (R19.1); 0 = there is none."""
    if listing.perpetual:
        return listing.contract.mark
    supplied_mark = listing.supplied.mark.mark_price
    if listing.underlying is None:
        return supplied_mark or listing.guard.valuation.held(_mark_within_quotes(listing))
    spot = spot_of(listing)
    price = supplied_mark or listing.guard.valuation.held(_option_quote(listing, spot))
    return price if spot is None else max(price, intrinsic_value(listing, spot))


def valuation_source(listing: Listing) -> tuple[int, int]:
    """The `PriceSource` of the valuation price, and when it last gave a price; 0 = unknown."""
    guard = listing.guard
    supplied = listing.supplied.mark
    price = valuation_price(listing)
    if not price:
        return 0, 0
    if listing.perpetual:
        source = PriceSource.INDEX if supplied.index_price else PriceSource.LAPSED
        return source.value, listing.contract.sampled_ns
    if supplied.mark_price:
        return PriceSource.SUPPLIED.value, guard.supplied_ns
    if guard.supplied_ns and 0 < guard.valuation.low == guard.valuation.high:
        return PriceSource.LAPSED.value, guard.supplied_ns
    traded_ns = listing.session.late[-1].minute * MINUTE_NS if listing.session.late else 0
    if price != last_or_reference_price(listing) and price in {
        guard.valuation.low,
        guard.valuation.high,
    }:
        if supplied.index_price:
            return PriceSource.INDEX.value, guard.supplied_ns
        return PriceSource.GUARD.value, traded_ns
    is_reference = not listing.session.has_traded and price == listing.instrument.reference_price
    source = PriceSource.REFERENCE if is_reference else PriceSource.MARKET
    return source.value, traded_ns


def protection_width(listing: Listing, price: int) -> int:
    """The protection width at a price (R19.1). Options move further, and cheap ones most."""
    instrument = listing.instrument
    protection_bp = listing.guard.valuation.protection_bp or PROTECTION_BP
    base = 5 * price + instrument.option.strike_price // 10 if listing.underlying else price
    width = max(base * protection_bp // BASIS_POINTS, 2 * instrument.tick_at(price))
    return min(width, PRICE_MAX)


def protection_range(listing: Listing, price: int) -> Band:
    """The band of valid prices within one protection width of a price."""
    width = protection_width(listing, price)
    return Band(max(price - width, 1), min(price + width, PRICE_MAX))


def protection_price(listing: Listing, side: int) -> int:
    """The worst price, on a tick, at which an incoming order may trade (R19.3); 0 = any."""
    if not listing.guard.valuation.protection_bp:
        return 0
    price = valuation_price(listing)
    if not price:
        return 0
    width = protection_width(listing, price)
    tick = listing.instrument.tick_size
    if side == Side.BUY:
        limit = min(price + width, PRICE_MAX) // tick * tick
    else:
        limit = -(-max(price - width, 1) // tick) * tick
    return listing.instrument.on_tick_table(limit, side)


def _mark_within_quotes(listing: Listing) -> int:
    """The last or reference price, moved towards the quotes as far as traded prices support."""
    mark = last_or_reference_price(listing)
    if not mark or listing.phase != _CONTINUOUS:
        return mark
    bid, _, ask, _ = listing.book.shown()
    if not 0 < bid < ask or bid <= mark <= ask:
        return mark
    late_average = average_price(listing.session.late, 1)
    traded_prices = (mark, listing.instrument.reference_price or mark, late_average or mark)
    if mark < bid:
        return min(bid, max(traded_prices))
    return max(ask, min(traded_prices))


def _option_quote(option: Listing, spot: int | None) -> int:
    """An option's own mark: its last price, moved by a higher bid or a lower offer.

    A bid counts only up to what the option can ever pay: the spot, or a put's strike. An offer
    counts only as far as the underlying has moved against the option today. Otherwise a writer
    could withdraw the time value of all its contracts by offering one.
    """
    price = option.option_state.kept_quote or last_or_reference_price(option)
    if option.phase != _CONTINUOUS:
        return price
    bid, _, ask, _ = option.book.shown()
    if bid > price:
        max_payoff = spot if option.is_call and spot else option.instrument.option.strike_price
        return max(price, min(bid, max_payoff))
    if 0 < ask < price:
        return max(ask, price - _adverse_move(option, spot))
    return price


def _adverse_move(option: Listing, spot: int | None) -> int:
    """How far the underlying has moved against an option since its reference price."""
    previous_spot = spot_with_prices(option, lambda share: share.instrument.reference_price)
    if spot is None or previous_spot is None:
        return 0
    return max(previous_spot - spot if option.is_call else spot - previous_spot, 0)


def keep_option_quote(option: Listing) -> None:
    """When continuous trading ends, keep two-sided quotes' effect on the mark until a trade."""
    bid, _, ask, _ = option.book.shown()
    if bid and ask:
        price = _option_quote(option, spot_of(option))
        option.option_state.kept_quote = 0 if price == last_or_reference_price(option) else price


def spot_of(option: Listing) -> int | None:
    """An option's spot at the valuation prices; None if the underlying has no price."""
    return spot_with_prices(option, valuation_price)


def spot_with_prices(option: Listing, price_of: Callable[[Listing], int]) -> int | None:
    """An option's spot at the prices that `price_of` gives; None if the underlying's is 0."""
    underlying = option.underlying
    price = price_of(underlying) if underlying else 0
    if underlying is None or not price:
        return None
    spot = to_option_units(option, underlying, max(price - underlying.instrument.price_offset, 0))
    return min(spot + extras_price(option, price_of), PRICE_MAX)


def extras_price(option: Listing, price_of: Callable[[Listing], int] = valuation_price) -> int:
    """The part of an option's spot that comes from shares besides its underlying (R14.5)."""
    parts = (extra_price(option, share, qty, price_of(share)) for share, qty in option.extras)
    return min(sum(parts), PRICE_MAX)


def extra_price(option: Listing, share: Listing, qty: int, price: int) -> int:
    """What delivering `qty` of one further share at `price` adds to an option's spot."""
    return min(qty * price * share.scale // option.scale, PRICE_MAX)


def price_ratio(option: Listing, underlying: Listing) -> tuple[int, int]:
    """The option's price units per price unit of the underlying, as a fraction."""
    split = option.option_state
    return (
        10**option.instrument.price_decimals * split.split_num,
        10**underlying.instrument.price_decimals * split.split_den,
    )


def to_option_units(option: Listing, underlying: Listing, price: int) -> int:
    """Convert a price of the underlying, without its offset, to the option's price units."""
    num, den = price_ratio(option, underlying)
    return min(price * num // den, PRICE_MAX)


def strike_in_underlying(option: Listing, underlying: Listing, less: int = 0) -> int:
    """The strike minus `less`, in the underlying's price units and without its offset.

    The result may be outside the range of valid prices.
    """
    num, den = price_ratio(option, underlying)
    return max(option.instrument.option.strike_price - less, 0) * den // num


def intrinsic_value(option: Listing, spot: int) -> int:
    """What exercising an option pays with the underlying at `spot`."""
    gain = spot - option.instrument.option.strike_price
    return max(gain if option.is_call else -gain, 0)


def closing_range(option: Listing, mark: int) -> int:
    """How far from its mark an option can be closed without margin. It allows for a wide spread."""
    return mark // 4 + option.instrument.option.strike_price // 100
