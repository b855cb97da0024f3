"""R19.6: the price at which clearing pays, and whether it can be trusted."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Mapping
from fractions import Fraction

from msgspec.structs import replace

from exchange.engine.reference.control.deliverables import link_with
from exchange.engine.reference.risk.prices.marks import protection_width, valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.model.money.valuation import (
    GUARD_REVIEW_NS,
    GUARD_STEPS,
    THIN_VOLUME,
    ValuationChanged,
)
from exchange.model.notation.price_scale import PriceScale
from exchange.services.clearing.amounts import value_at
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import StatedPrice

TRADES_MAX = 10_000
"""How many of the last trades are weighed. If all of them together are thin, the anchor decides."""
GUARD_REST_NS = 3 * GUARD_REVIEW_NS
"""A guard price that has taken no step for so long has reached the market."""
GUARD_PATH_MAX = 100
"""How many steps of a guard price are kept. Trades before them are not weighed."""
LAG_STEPS = 2
"""A guard price has reached a trade once it has been within so many steps of it."""
NO_ANCHOR = StatedPrice(0, 0)


def valuation_of(books: ClearingBooks, key: int) -> ValuationChanged:
    """The engine's guard price."""
    return books.market.valuations.get(key, ValuationChanged(key))


def add_listing(books: ClearingBooks, state: State, key: int) -> Listing:
    """List an instrument in a closed market of the reference engine, at the books' prices."""
    market = books.market
    listing = state.add_listing(market.instruments[key])
    listing.last_price, listing.session.has_traded = market.marks.get(key, 0), key in market.marks
    listing.margin = market.margin_terms.get(key, listing.margin)
    listing.supplied = market.supplied.get(key, listing.supplied)
    listing.guard.valuation = valuation_of(books, key)
    return listing


def link_options(books: ClearingBooks, state: State) -> None:
    """Link the options of such a market with the shares that they deliver, which it must have."""
    state.link_options()
    for key in sorted(books.market.extras.keys() & state.listings.keys()):
        extras = sorted(books.market.extras[key].items())
        link_with(state, state.listings[key], [(state.listings[n], qty) for n, qty in extras])


def _listing(books: ClearingBooks, key: int) -> Listing:
    state = State()
    listing = add_listing(books, state, key)
    if listing.instrument.option.underlying_id:
        for share in books.market.delivered(listing.instrument):
            add_listing(books, state, share)
        link_options(books, state)
    return listing


def price_of(
    books: ClearingBooks, instrument: Instrument, stated: Mapping[int, int] | None = None
) -> int:
    """The engine's valuation price without its quotes; before rules version 11, the last price.

    An option is valued at the `stated` prices of what it delivers, where there are any.
    """
    key, mark = instrument.instrument_id, books.market.mark(instrument)
    if not books.has_rules_11(instrument) or key in books.market.perpetuals:
        return mark
    listing = _listing(books, key)
    for share in listing.delivered:
        if stated and (price := stated.get(share.instrument.instrument_id)):
            supplied = replace(share.supplied.mark, mark_price=price)
            share.supplied = replace(share.supplied, mark=supplied)
    return valuation_price(listing) or mark


def unit_value(books: ClearingBooks, instrument: Instrument) -> int:
    """The cash value of one base unit at that price."""
    return value_at(instrument, price_of(books, instrument))


def open_interest(books: ClearingBooks, instrument: Instrument) -> int:
    """The sum of the long positions."""
    return sum(qty for qty in books.holders(instrument).values() if qty > 0)


def doubt(books: ClearingBooks, instrument: Instrument, qty: int) -> str:
    """Why nothing may be paid on a quantity at `price_of`; "" if it may."""
    market, key = books.market, instrument.instrument_id
    supplied = market.supplied.get(key)
    is_checked = books.has_rules_11(instrument) and instrument.status == InstrumentStatus.ACTIVE
    if not (qty and is_checked) or (supplied and supplied.mark.mark_price):
        return ""
    valuation = valuation_of(books, key)
    span = market.anchors.get(key, NO_ANCHOR), books.head.last_trade
    price, path = market.marks.get(key, 0), guard_path(books, key)
    return doubt_as_of(books, valuation, price, abs(qty), span, path=path)


def doubt_as_of(
    books: ClearingBooks,
    valuation: ValuationChanged,
    price: int,
    qty: int,
    span: tuple[StatedPrice, int],
    *,
    path: tuple[StatedPrice, ...],
) -> str:
    """Why nothing may be paid at a price that was not supplied; empty if it may.

    `span` is the anchor and the last trade at that time.
    """
    instrument = books.market.instruments[valuation.instrument_id]
    shown = PriceScale.of(instrument).text
    what = f"the price {shown(valuation.held(price))} of {instrument.symbol}"
    if valuation.is_stale or valuation.withheld_price:
        return f"{what} is {'stale' if valuation.is_stale else 'withheld'}"
    if valuation.price:
        ahead = _unreached(books, valuation, qty, path, span[1])
        return f"{what} lags behind trades at {shown(ahead)}" if ahead else ""
    if not price:
        return ""
    supported = _supported(books, valuation.instrument_id, price, qty, span)
    return "" if supported == price else f"{what} rests on thin trades far from {shown(supported)}"


def _supported(
    books: ClearingBooks, key: int, price: int, qty: int, span: tuple[StatedPrice, int]
) -> int:
    """`price`, unless the newest trades that are not thin, or else the anchor, are far from it."""
    listing, volumes, (anchor, last_trade) = _listing(books, key), Counter[bool](), span

    def is_far(other: int) -> bool:
        return abs(price - other) > protection_width(listing, other) // 2

    for other, size in books.history.last_trades(key, anchor.after_trade, last_trade, TRADES_MAX):
        volumes[far := is_far(other)] += size
        if volumes[far] * THIN_VOLUME >= qty:
            return other if far else price
    return anchor.price if anchor.price and is_far(anchor.price) else price


def guard_path(books: ClearingBooks, key: int) -> tuple[StatedPrice, ...]:
    """The guard prices since the last stated one; none while an index price decides (R19.2)."""
    market = books.market
    supplied, anchor = market.supplied.get(key), market.anchors.get(key)
    has_index = supplied and supplied.mark.index_price
    derivatives = AssetClass.FUTURE, AssetClass.OPTION
    if anchor is None or (has_index and market.instruments[key].asset_class not in derivatives):
        return ()
    return *market.former_guards.get(key, ()), anchor


def _unreached(
    books: ClearingBooks,
    valuation: ValuationChanged,
    qty: int,
    path: tuple[StatedPrice, ...],
    through: int,
) -> int:
    """The price of the newest trades that are not thin; 0 if the guard has reached them.

    It may have moved on since: quotes lead it away from old trades.
    """
    if not path:
        return 0
    key, low, high = valuation.instrument_id, valuation.price, valuation.price
    listing, volumes, left = _listing(books, key), Counter[bool](), TRADES_MAX
    instrument = listing.instrument
    reach = LAG_STEPS * max(protection_width(listing, low) // GUARD_STEPS, instrument.tick_at(low))
    for guard in reversed(path):
        low, high = min(low, guard.price), max(high, guard.price)
        for price, size in books.history.last_trades(key, guard.after_trade, through, left):
            left -= 1
            volumes[far := not low - reach <= price <= high + reach] += size
            if volumes[far] * THIN_VOLUME >= qty and volumes[far] > instrument.lot_size:
                return price if far else 0
        through = guard.after_trade
    return 0


def follow_guard(books: ClearingBooks, event: ValuationChanged, *, is_stated: bool) -> None:
    """Note a new guard price. A step towards the market keeps the path that led to it."""
    market, key = books.market, event.instrument_id
    former, path = market.valuations.get(key, event), guard_path(books, key)
    market.valuations.put(key, event)
    set_anchor(books, key, event.price)
    if is_stated:
        market.moving_until.drop(key)
    elif former.price and event.low < event.high:
        market.moving_until.put(key, books.now_ns + GUARD_REST_NS)
        market.former_guards.put(key, path[-GUARD_PATH_MAX:])


def set_anchor(books: ClearingBooks, key: int, price: int) -> None:
    """Note a price that did not come from trades alone."""
    if price:
        books.market.anchors.put(key, StatedPrice(price, books.head.last_trade))
        books.market.former_guards.drop(key)


def convert_anchor(books: ClearingBooks, instrument: Instrument, factor: Fraction) -> None:
    """Carry the anchor over an ex-date, before the mark changes. Earlier trades end with it."""
    market, key = books.market, instrument.instrument_id
    if books.has_rules_11(instrument):
        span = market.anchors.get(key, NO_ANCHOR), books.head.last_trade
        price, qty = price_of(books, instrument), open_interest(books, instrument)
        set_anchor(books, key, int(_supported(books, key, price, qty, span) * factor))


def is_broad_auction(books: ClearingBooks, key: int, price: int, qty: int) -> bool:
    """Whether a price is that of the last closing auction, and that was not thin for a quantity."""
    auction = books.market.auctions.get(key)
    if auction is None or auction.price != price:
        return False
    trades = books.history.last_trades(key, auction.after_trade, books.head.last_trade, TRADES_MAX)
    return sum(size for at, size in trades if at == price) * THIN_VOLUME >= qty


def waits(books: ClearingBooks) -> list[str]:
    """What waits for a trustworthy price, each with its remedy."""
    live: dict[str, Container[int]] = {
        "default": books.defaulted,
        "fail": books.obligations,
        "expiry": books.expiries,
        "action": books.actions,
    }
    return [why for (kind, key), why in sorted(books.price_waits.items()) if key in live[kind]]
