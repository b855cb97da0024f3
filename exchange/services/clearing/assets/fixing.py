"""The price that decides an expired option, until the option is settled."""

from __future__ import annotations

from fractions import Fraction
from functools import cache, partial
from math import ceil

from exchange.model.enums import ClosingPriceSource, InstrumentStatus, OptionType, Phase
from exchange.model.market.auction_event import ClosingPrice
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.services.clearing.assets import precedence
from exchange.services.clearing.assets.exercises import contract_size
from exchange.services.clearing.assets.options import (
    displayed,
    given_price,
    intrinsic,
    is_right,
    spot_of,
)
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.ledger import Books
from exchange.services.clearing.books.records import FixingSource, StatedPrice
from exchange.services.clearing.books.standing_price import standing_price, stated_price


def fix(books: Books, option: Instrument) -> None:
    """Fix an option's expiry price at the underlying's current price."""
    if option.instrument_id in books.fixings:
        confirm(books, option)
    else:
        _fix(books, option, is_provisional=bool(precedence.waiting(books, [option])))


def confirm(books: Books, option: Instrument) -> None:
    """Replace a provisional price with the adjusted one, unless the market has moved on since."""
    source = books.fixing_sources.get(option.instrument_id)
    if not (source and source.is_provisional):
        return
    keys = source.underlying, option.option.underlying_id  # they differ after a merger
    since = source.last_trade, books.head.last_trade
    if any(books.history.last_price(key, *since) or given_price(books, key) for key in keys):
        books.fixing_sources.put(option.instrument_id, source).is_provisional = False
    else:
        _fix(books, option, is_provisional=False)


def known_value(books: Books, option: Instrument) -> Fraction | None:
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
    books: Books, option: Instrument, underlying: Instrument, terms: tuple[int, int], paid: Fraction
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


def pay_at_settlement(books: Books, option: Instrument, amount: Fraction) -> None:
    """Owe an amount per expired contract, which may yet be abandoned or get another price."""
    source = books.fixing_sources[option.instrument_id]
    unpaid = Fraction(*source.unpaid) + amount
    books.fixing_sources.put(option.instrument_id, source).unpaid = unpaid.as_integer_ratio()


def _is_final(books: Books, option: Instrument) -> bool:
    """A settlement that only an action holds up takes no auction or bust after the delay."""
    is_over = option.expiry_ts_ns + precedence.delay_ns(books) <= books.now_ns
    has_price = ("expiry", option.instrument_id) not in books.price_waits
    return is_over and has_price and bool(precedence.waiting(books, [option]))


def _fix(books: Books, option: Instrument, *, is_provisional: bool) -> None:
    (option,) = precedence.as_adjusted(books, [option])
    market, key = books.market, option.option.underlying_id
    given = given_price(books, key)
    source = FixingSource(
        underlying=key,
        strike=option.option.strike_price,
        multiplier=option.contract_multiplier,
        price=given or market.marks.get(key, 0),
        last_trade=books.head.last_trade,
        stated=None if given else stated_price(books, key, books.head.date),
        was_closed=market.phases.get(key) in {Phase.POST_CLOSE, Phase.CLOSED},
        is_provisional=is_provisional,
    )
    is_live = market.instruments[key].status == InstrumentStatus.ACTIVE
    if books.has_rules_11(option) and is_live and not given:
        source.valuation = valuation_price.valuation_of(books, key)
        source.anchor = market.anchors.get(key, valuation_price.NO_ANCHOR)
        source.guard_path = valuation_price.guard_path(books, key)
    _store(books, option.instrument_id, source)


def _at_stake(books: Books, option: Instrument) -> int:
    """The quantity of the underlying on which an option's expiry pays."""
    size = contract_size(option, books.market.instruments[option.option.underlying_id])
    is_paid = not is_right(books, option)
    return ceil(valuation_price.open_interest(books, option) * size) if is_paid else 0


def _takes_auction(books: Books, option: Instrument, source: FixingSource, price: int) -> bool:
    """From rules version 11, a thin auction counts for nothing, and none beats a given price."""
    if not books.has_rules_11(option):
        return True
    key, qty = option.option.underlying_id, _at_stake(books, option)
    return source.stated is not None and valuation_price.is_broad_auction(books, key, price, qty)


def follow_close(books: Books, event: ClosingPrice, *, is_revised: bool) -> None:
    """Follow a closing auction during the delay, or a close that a bust or correction changed."""
    is_auction = event.source == ClosingPriceSource.CLOSING_AUCTION
    last_price = cache(partial(books.history.last_price, event.instrument_id))
    expired = [books.market.instruments[key] for key in sorted(books.fixing_sources)]
    for option in precedence.as_adjusted(books, expired):
        if _is_final(books, option):
            continue
        source = books.fixing_sources[key := option.instrument_id]
        is_own = is_auction and option.option.underlying_id == event.instrument_id
        if is_own and _takes_auction(books, option, source, event.price):
            books.price_waits.drop(("expiry", key))
            books.fixing_sources.put(key, source).auction = event.price
            spot = displayed(books.market.instruments[event.instrument_id], event.price)
            above = spot - displayed(option, option.option.strike_price)
            value = above * option.contract_multiplier + Fraction(*source.equalised)
            books.fixings.put(key, value.as_integer_ratio())
        elif is_revised and source.underlying == event.instrument_id:
            source.auction = 0
            is_at_close = source.was_closed and source.stated
            if is_at_close and not last_price(source.last_trade, books.head.last_trade):
                source.price = event.price
                source.stated = StatedPrice(event.price, source.last_trade)
            _store(books, key, source)


def follow_revision(books: Books, event: TradeBusted | TradeCorrected) -> None:
    """Recalculate the options' expiry prices after a trade bust or correction."""
    wrong = event.former_price if isinstance(event, TradeCorrected) else event.price
    standing = cache(partial(standing_price, books, event.instrument_id))
    repeated = cache(partial(books.history.last_price, event.instrument_id, at=wrong))
    for key, source in sorted(books.fixing_sources.items()):
        option = books.market.instruments[key]
        if source.underlying != event.instrument_id or _is_final(books, option):
            continue
        if source.stated and source.price == wrong:
            source.price = standing(source.stated, source.last_trade)
        if source.auction == wrong and not repeated(source.last_trade, books.head.last_trade):
            source.auction = 0  # the engine revises no close of a day that has ended
        _store(books, key, source)


def _store(books: Books, key: int, source: FixingSource) -> None:
    """A contract's value above its strike outlasts an adjustment, unlike the price."""
    books.fixing_sources.put(key, source)
    if not source.auction:
        instruments = books.market.instruments
        strike = displayed(instruments[key], source.strike)
        price = _checked_price(books, instruments[key], source)
        spot = displayed(instruments[source.underlying], price) if price else strike
        books.fixings.put(key, ((spot - strike) * source.multiplier).as_integer_ratio())


def _checked_price(books: Books, option: Instrument, source: FixingSource) -> int:
    """The valuation price at expiry. If it cannot be trusted, note why the option waits."""
    wait = "expiry", option.instrument_id
    books.price_waits.drop(wait)
    is_stated = option.instrument_id in books.final_prices
    if source.valuation is None or source.anchor is None or is_stated:
        return source.price
    if source.was_closed and _takes_auction(books, option, source, source.price):
        return source.price
    qty, span = _at_stake(books, option), (source.anchor, source.last_trade)
    if why := qty and valuation_price.doubt_as_of(
        books, source.valuation, source.price, qty, span, path=source.guard_path
    ):
        books.price_waits.put(
            wait,
            f"the expiry of {option.symbol} waits, as {why}; state it with `exctl clearing "
            f"final-price {books.market.instruments[source.underlying].symbol} PRICE`",
        )
    return source.valuation.held(source.price)
