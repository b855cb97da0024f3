"""R8, R16.5: the prices at which positions are valued.

The mark starts from today's last price, else the reference price. In CONTINUOUS, with a bid and an
ask displayed, it is held between them, so one lot in a gap of the book causes no margin call.
Quotes move it no further than the reference price or the average of the late trades: two lots far
from the market must neither create credit nor call others. The result is held near the guard price
(`price_guard.py`). A supplied mark replaces all that.

An option is no collateral, so it follows its quotes further, and it is never worth less than its
intrinsic value.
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


def mark_of(listing: Listing) -> int:
    """The last price of today, else the reference price, 1e-9 quote units; 0 = there is none."""
    last_price, reference_price = listing.last_price, listing.instrument.reference_price
    return last_price if listing.session.has_traded or not reference_price else reference_price


def anchor_of(listing: Listing) -> int:
    """Where collars start: the valuation price, if that is more than the market's own."""
    guard = listing.guard
    is_supplied = guard.supplied_ns and listing.supplied.mark.mark_price
    is_valued = listing.perpetual or guard.valuation.price or is_supplied
    return (quoted_mark(listing) if is_valued and not listing.underlying else 0) or mark_of(listing)


def quoted_mark(listing: Listing) -> int:
    """The price that positions are valued at; 0 = there is none."""
    if listing.perpetual:
        return listing.contract.mark
    supplied = listing.supplied.mark.mark_price
    if listing.underlying is None:
        return supplied or listing.guard.valuation.held(_within_quotes(listing))
    spot = spot_of(listing)
    price = supplied or listing.guard.valuation.held(_option_quote(listing, spot))
    return price if spot is None else max(price, intrinsic(listing, spot))


def source_of(listing: Listing) -> tuple[int, int]:
    """The `PriceSource` of the valuation price, and when it last gave a price; 0 = unknown."""
    guard, supplied, price = listing.guard, listing.supplied.mark, quoted_mark(listing)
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
    if price != mark_of(listing) and price in {guard.valuation.low, guard.valuation.high}:
        if supplied.index_price:
            return PriceSource.INDEX.value, guard.supplied_ns
        return PriceSource.GUARD.value, traded_ns
    is_reference = not listing.session.has_traded and price == listing.instrument.reference_price
    return (PriceSource.REFERENCE if is_reference else PriceSource.MARKET).value, traded_ns


def width_at(listing: Listing, price: int) -> int:
    """R19.1: the protection width around a price. Options move further, and cheap ones most."""
    bp, instrument = listing.guard.valuation.protection_bp or PROTECTION_BP, listing.instrument
    base = 5 * price + instrument.option.strike_price // 10 if listing.underlying else price
    return min(max(base * bp // BASIS_POINTS, 2 * instrument.tick_at(price)), PRICE_MAX)


def width_around(listing: Listing, price: int) -> Band:
    """The valid prices within that width of a price."""
    width = width_at(listing, price)
    return Band(max(price - width, 1), min(price + width, PRICE_MAX))


def protection_price(listing: Listing, side: int) -> int:
    """R19.3: the worst price, on a tick, at which an incoming order trades; 0 = any."""
    if not listing.guard.valuation.protection_bp or not (price := quoted_mark(listing)):
        return 0
    width, tick = width_at(listing, price), listing.instrument.tick_size
    if side == Side.BUY:
        end = min(price + width, PRICE_MAX) // tick * tick
    else:
        end = -(-max(price - width, 1) // tick) * tick
    return listing.instrument.on_tick_table(end, side)


def _within_quotes(listing: Listing) -> int:
    mark = mark_of(listing)
    if not mark or listing.phase != _CONTINUOUS:
        return mark
    bid, _, ask, _ = listing.book.shown()
    if not 0 < bid < ask or bid <= mark <= ask:
        return mark
    average = average_price(listing.session.late, 1)
    paid = (mark, listing.instrument.reference_price or mark, average or mark)
    return min(bid, max(paid)) if mark < bid else max(ask, min(paid))


def _option_quote(option: Listing, spot: int | None) -> int:
    """A bid counts only up to what the option can ever pay: the underlying, or a put's strike.

    An offer counts only as far as the underlying has moved against the option today. Otherwise a
    writer could withdraw the time value of all its contracts by offering one.
    """
    price = option.option_state.kept_quote or mark_of(option)
    if option.phase != _CONTINUOUS:
        return price
    bid, _, ask, _ = option.book.shown()
    if bid > price:
        most = spot if option.is_call and spot else option.instrument.option.strike_price
        return max(price, min(bid, most))
    return max(ask, price - _adverse_move(option, spot)) if 0 < ask < price else price


def _adverse_move(option: Listing, spot: int | None) -> int:
    close = spot_by(option, lambda share: share.instrument.reference_price)
    if spot is None or close is None:
        return 0
    return max(close - spot if option.is_call else spot - close, 0)


def keep_quote(option: Listing) -> None:
    """Continuous trading ends: two-sided quotes keep their hold on the mark until a trade."""
    bid, _, ask, _ = option.book.shown()
    if bid and ask:
        price = _option_quote(option, spot_of(option))
        option.option_state.kept_quote = 0 if price == mark_of(option) else price


def spot_of(option: Listing) -> int | None:
    """The mark of what it delivers, in its own price units; None if the underlying has none."""
    return spot_by(option, quoted_mark)


def spot_by(option: Listing, price_of: Callable[[Listing], int]) -> int | None:
    """The same at other prices."""
    underlying = option.underlying
    price = price_of(underlying) if underlying else 0
    if underlying is None or not price:
        return None
    spot = spot_at(option, underlying, max(price - underlying.instrument.price_offset, 0))
    return min(spot + extras_price(option, price_of), PRICE_MAX)


def extras_price(option: Listing, price_of: Callable[[Listing], int] = quoted_mark) -> int:
    """The part of that which the further shares make up (R14.5)."""
    parts = (extra_price(option, share, qty, price_of(share)) for share, qty in option.extras)
    return min(sum(parts), PRICE_MAX)


def extra_price(option: Listing, share: Listing, qty: int, price: int) -> int:
    """The part of one of them."""
    return min(qty * price * share.scale // option.scale, PRICE_MAX)


def price_ratio(option: Listing, underlying: Listing) -> tuple[int, int]:
    """The option's price units per price unit of the underlying, as a fraction."""
    split = option.option_state
    return (
        10**option.instrument.price_decimals * split.split_num,
        10**underlying.instrument.price_decimals * split.split_den,
    )


def spot_at(option: Listing, underlying: Listing, price: int) -> int:
    """A price of the underlying, without its offset, in the option's price units."""
    num, den = price_ratio(option, underlying)
    return min(price * num // den, PRICE_MAX)


def strike_of(option: Listing, underlying: Listing, less: int = 0) -> int:
    """The strike in the underlying's price units, without its offset; it may be out of range."""
    num, den = price_ratio(option, underlying)
    return max(option.instrument.option.strike_price - less, 0) * den // num


def intrinsic(option: Listing, spot: int) -> int:
    """What exercise pays with the underlying at `spot`."""
    gain = spot - option.instrument.option.strike_price
    return max(gain if option.is_call else -gain, 0)


def closing_range(option: Listing, mark: int) -> int:
    """How far from its mark an option can be closed without margin: a wide bid-ask spread."""
    return mark // 4 + option.instrument.option.strike_price // 100
