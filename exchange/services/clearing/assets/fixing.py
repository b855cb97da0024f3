"""The price that decides an expired option, until the option is settled.

It is provisional if a corporate action with an earlier ex-date is still to be booked. Before rules
version 12, any outage causes that. Since then an action is booked at its due time, so this remains
for one that waits: for its hold, for a share on another shard, or for a split that may be refused.
"""

from __future__ import annotations

from fractions import Fraction
from functools import cache, partial
from math import ceil

from exchange.model.enums import ClosingPriceSource, InstrumentStatus, OptionType, Phase
from exchange.model.market.auction_event import ClosingPrice
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.services.clearing.assets import deliverables, precedence
from exchange.services.clearing.assets.exercises import contract_size
from exchange.services.clearing.assets.options import (
    displayed,
    given_price,
    intrinsic,
    is_right,
    spot_of,
)
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import FixingSource, StatedPrice
from exchange.services.clearing.books.standing_price import standing_price, stated_price


def fix(books: ClearingBooks, option: Instrument) -> None:
    """Fix an option's expiry price at the underlying's current price."""
    if option.instrument_id in books.fixings:
        confirm(books, option)
    else:
        _fix(books, option, is_provisional=bool(precedence.waiting(books, [option])))


def confirm(books: ClearingBooks, option: Instrument) -> None:
    """Replace a provisional price with the adjusted one, unless the market has moved on since."""
    source = books.fixing_sources.get(option.instrument_id)
    if not (source and source.is_provisional):
        return
    keys = source.underlying, *books.market.delivered(option)  # they differ after a merger
    since = source.last_trade, books.head.last_trade
    if any(books.history.last_price(key, *since) or given_price(books, key) for key in keys):
        books.fixing_sources.put(option.instrument_id, source).is_provisional = False
    else:
        _fix(books, option, is_provisional=False)


def known_value(books: ClearingBooks, option: Instrument) -> Fraction | None:
    """What an expired contract pays at its stated or fixed price; None while that is open."""
    source = books.fixing_sources.get(key := option.instrument_id)
    if not (source and books.has_rules_11(option)):
        return None
    is_open = source.is_provisional or ("expiry", key) in books.price_waits
    if is_open and key not in books.final_prices:
        return None
    spot = spot_of(books, option, at_expiry=True)
    return None if spot is None else intrinsic(option, spot) * option.contract_multiplier


def follow_adjustment(
    books: ClearingBooks,
    option: Instrument,
    underlying: Instrument,
    terms: tuple[int, int],
    paid: Fraction,
) -> None:
    """Keep a contract's expiry value under a new multiplier and strike, less what writers paid."""
    if not books.has_rules_11(option):
        return
    key, (size, strike) = option.instrument_id, terms
    taken = paid if option.option.option_type == OptionType.CALL else -paid
    if source := books.fixing_sources.get(key):
        total = Fraction(*source.equalised) + taken
        books.fixing_sources.put(key, source).equalised = total.as_integer_ratio()
    if stated := books.final_prices.get(key):
        spot = displayed(books.market.instruments[option.option.underlying_id], stated)
        value = (spot - displayed(option, option.option.strike_price)) * option.contract_multiplier
        price = displayed(option, strike) + (value - taken) / size
        units = round(price * 10**underlying.price_decimals) + underlying.price_offset
        books.final_prices.put(key, max(units, 1))


def pay_at_settlement(books: ClearingBooks, option: Instrument, amount: Fraction) -> None:
    """Owe an amount per expired contract, which may yet be abandoned or get another price."""
    source = books.fixing_sources[option.instrument_id]
    unpaid = Fraction(*source.unpaid) + amount
    books.fixing_sources.put(option.instrument_id, source).unpaid = unpaid.as_integer_ratio()


def divide(books: ClearingBooks, option: Instrument, count: int) -> None:
    """Spread what an expired contract is worth over the `count` that a split has made of it."""
    if source := books.fixing_sources.get(key := option.instrument_id):
        books.fixing_sources.put(key, source).contracts *= count
        source.equalised = (Fraction(*source.equalised) / count).as_integer_ratio()
        source.unpaid = (Fraction(*source.unpaid) / count).as_integer_ratio()
        books.fixings.put(key, (Fraction(*books.fixings[key]) / count).as_integer_ratio())


def end_auctions(books: ClearingBooks, option: Instrument) -> None:
    """An expired option comes to deliver other shares, so later auctions no longer price it."""
    if source := books.fixing_sources.get(option.instrument_id):
        books.fixing_sources.put(option.instrument_id, source).takes_auctions = False


def _is_final(books: ClearingBooks, option: Instrument) -> bool:
    """A settlement that only an action holds up takes no auction or bust after the delay."""
    is_over = option.expiry_ts_ns + precedence.delay_ns(books) <= books.now_ns
    has_price = ("expiry", option.instrument_id) not in books.price_waits
    return is_over and has_price and bool(precedence.waiting(books, [option]))


def _fix(books: ClearingBooks, option: Instrument, *, is_provisional: bool) -> None:
    (option,) = precedence.as_adjusted(books, [option])
    terms = option.option.strike_price, option.contract_multiplier
    source = _source(books, option, option.option.underlying_id, terms)
    source.is_provisional = is_provisional
    for share, qty in deliverables.extras(books, option):
        source.extras.append(_source(books, option, share.instrument_id, (0, qty)))
    _store(books, option.instrument_id, source)


def _source(
    books: ClearingBooks, option: Instrument, key: int, terms: tuple[int, int]
) -> FixingSource:
    market, given = books.market, given_price(books, key)
    source = FixingSource(
        underlying=key,
        strike=terms[0],
        multiplier=terms[1],
        price=given or market.marks.get(key, 0),
        last_trade=books.head.last_trade,
        stated=None if given else stated_price(books, key, books.head.date),
        was_closed=market.phases.get(key) in {Phase.POST_CLOSE, Phase.CLOSED},
    )
    is_live = market.instruments[key].status == InstrumentStatus.ACTIVE
    if books.has_rules_11(option) and is_live and not given:
        source.valuation = valuation_price.valuation_of(books, key)
        source.anchor = market.anchors.get(key, valuation_price.NO_ANCHOR)
        source.guard_path = valuation_price.guard_path(books, key)
    return source


def _share_of(option: Instrument, source: FixingSource) -> int:
    """The underlying may have been replaced since expiry."""
    return option.option.underlying_id if source.strike else source.underlying


def _at_stake(books: ClearingBooks, option: Instrument, source: FixingSource) -> int:
    """The quantity of a share on which an option's expiry pays."""
    share = books.market.instruments[_share_of(option, source)]
    size = contract_size(option, share) if source.strike else source.multiplier
    is_paid = not is_right(books, option)
    return ceil(valuation_price.open_interest(books, option) * size) if is_paid else 0


def _takes_auction(
    books: ClearingBooks, option: Instrument, source: FixingSource, price: int
) -> bool:
    """From rules version 11, a thin auction counts for nothing, and none beats a given price."""
    if not books.has_rules_11(option):
        return True
    key, qty = _share_of(option, source), _at_stake(books, option, source)
    return source.stated is not None and valuation_price.is_broad_auction(books, key, price, qty)


def follow_close(books: ClearingBooks, event: ClosingPrice, *, is_revised: bool) -> None:
    """Follow a closing auction during the delay, or a close that a bust or correction changed."""
    is_auction = event.source == ClosingPriceSource.CLOSING_AUCTION
    last_price = cache(partial(books.history.last_price, event.instrument_id))
    expired = [books.market.instruments[key] for key in sorted(books.fixing_sources)]
    for option in precedence.as_adjusted(books, expired):
        if _is_final(books, option):
            continue
        source = books.fixing_sources[key := option.instrument_id]
        for part in (source, *source.extras):
            is_own = source.takes_auctions and _share_of(option, part) == event.instrument_id
            if is_auction and is_own and _takes_auction(books, option, part, event.price):
                part.auction = event.price
                _take_auction(books, option, source)
            elif is_revised and part.underlying == event.instrument_id:
                part.auction = 0
                is_at_close = part.was_closed and part.stated
                if is_at_close and not last_price(part.last_trade, books.head.last_trade):
                    part.price = event.price
                    part.stated = StatedPrice(event.price, part.last_trade)
                _store(books, key, source)


def _take_auction(books: ClearingBooks, option: Instrument, source: FixingSource) -> None:
    """The auction of an only share is in the option's present terms."""
    _store(books, key := option.instrument_id, source)
    if not source.extras:
        books.price_waits.drop(("expiry", key))
        spot = displayed(books.market.instruments[option.option.underlying_id], source.auction)
        above = spot - displayed(option, option.option.strike_price)
        value = above * option.contract_multiplier + Fraction(*source.equalised)
        books.fixings.put(key, value.as_integer_ratio())


def follow_revision(books: ClearingBooks, event: TradeBusted | TradeCorrected) -> None:
    """Recalculate the options' expiry prices after a trade bust or correction."""
    wrong = event.former_price if isinstance(event, TradeCorrected) else event.price
    instruments = books.market.instruments
    standing = cache(partial(standing_price, books, event.instrument_id))
    repeated = cache(partial(books.history.last_price, event.instrument_id, at=wrong))
    for key, source in sorted(books.fixing_sources.items()):
        for part in (source, *source.extras):
            if part.underlying != event.instrument_id or _is_final(books, instruments[key]):
                continue
            if part.stated and part.price == wrong:
                part.price = standing(part.stated, part.last_trade)
            if part.auction == wrong and not repeated(part.last_trade, books.head.last_trade):
                part.auction = 0  # the engine revises no close of a day that has ended
            _store(books, key, source)


def _store(books: ClearingBooks, key: int, source: FixingSource) -> None:
    """A contract's value above its strike outlasts an adjustment, unlike the price."""
    books.fixing_sources.put(key, source)
    if source.auction and not source.extras:
        return
    books.price_waits.drop(("expiry", key))
    instruments = books.market.instruments
    option, strike = instruments[key], displayed(instruments[key], source.strike)
    price = source.auction or _checked_price(books, option, source)
    spot = displayed(instruments[source.underlying], price) if price else strike
    value = (spot - strike) * source.multiplier
    for part in source.extras:
        share = instruments[part.underlying]
        spot = displayed(share, part.auction or _checked_price(books, option, part))
        value += spot * deliverables.per_contract(option, share, part.multiplier)
    books.fixings.put(key, (value / source.contracts).as_integer_ratio())


def _checked_price(books: ClearingBooks, option: Instrument, source: FixingSource) -> int:
    """The valuation price at expiry. If it cannot be trusted, note why the option waits."""
    is_stated = option.instrument_id in books.final_prices
    if source.valuation is None or source.anchor is None or is_stated:
        return source.price
    if source.was_closed and _takes_auction(books, option, source, source.price):
        return source.price
    qty, span = _at_stake(books, option, source), (source.anchor, source.last_trade)
    if why := qty and valuation_price.doubt_as_of(
        books, source.valuation, source.price, qty, span, path=source.guard_path
    ):
        what, named = "it", books.market.instruments[source.underlying]
        if deliverables.extras(books, option):
            what, named = "the price of its whole deliverable per share", option
        books.price_waits.put(
            ("expiry", option.instrument_id),
            f"the expiry of {option.symbol} waits, as {why}; state {what} with `exctl clearing "
            f"final-price {named.symbol} PRICE`",
        )
    return source.valuation.held(source.price)
