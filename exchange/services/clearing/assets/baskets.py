"""Adjust an option that delivers several shares, or is about to: it delivers what they became."""

from __future__ import annotations

from collections import defaultdict
from fractions import Fraction

from exchange.model.enums import OptionType
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import POSITION_MAX
from exchange.services.clearing.assets import deliverables, fixing, option_adjustments, options
from exchange.services.clearing.assets.adjustment_method import is_occ
from exchange.services.clearing.assets.option_adjustments import (
    AdjustedOptionTerms,
    ShareConsideration,
)
from exchange.services.clearing.assets.options import displayed, intrinsic
from exchange.services.clearing.books import valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import CorporateActionRecord


def is_basket(books: ClearingBooks, option: Instrument) -> bool:
    """Whether an option delivers more than its underlying."""
    return option.instrument_id in books.market.extras


def joins(books: ClearingBooks, option: Instrument, new: Instrument, worth: Fraction) -> bool:
    """Whether a spin-off of that displayed `worth` joins what an option delivers.

    It also does where the older methods would have a covered writer pay for it in cash.
    """
    if options.is_right(books, option) or not books.market.share_shard(option, new):
        return False
    underlying = books.market.instruments[option.option.underlying_id]
    takes_strike = worth >= displayed(option, option.option.strike_price)
    return (
        is_basket(books, option)
        or is_occ(books, underlying)
        or (takes_strike and option_adjustments.must_stay_covered(books, option))
    )


def shard_obstacle(books: ClearingBooks, action: CorporateActionRecord) -> str:
    """Why open options cannot deliver the share that an action brings; "" if they can."""
    market = books.market
    if action.kind not in {"merger", "spin_off"} or not action.acquirer:
        return ""
    share, new = market.instruments[action.instrument], market.instruments[action.acquirer]
    if market.share_shard(share, new) or not is_occ(books, share):
        return ""
    held = (one for one in options.written_on(books, share) if books.holders(one))
    if (option := next(held, None)) is None:
        return ""
    return (
        f"{option.symbol} cannot deliver {new.symbol}, which is on another shard; move that with "
        "`exctl shard move`, or have the options adjusted for its value in cash with "
        f"`exctl clearing configure --symbol {share.symbol} option_adjustment=ratio`"
    )


def convert(
    books: ClearingBooks,
    option: Instrument,
    parties: tuple[Instrument, Instrument],
    change: ShareConsideration,
    *,
    is_kept: bool = False,
) -> None:
    """Each of the first share brings `change` in the second and in cash, and goes unless `is_kept`.

    Exercise costs the same sum, less the cash, which includes that for fractions of shares.
    """
    market, (share, new), before = books.market, parties, option.contract_multiplier
    held, main = _holdings(books, option), option.option.underlying_id
    count = held[share.instrument_id] if is_kept else held.pop(share.instrument_id)
    count /= share.contract_multiplier
    cash = count * change.cash
    prices = {key: _price(books, key) for key in held}
    if change.shares and market.share_shard(option, new):
        held[new.instrument_id] += count * change.shares * new.contract_multiplier
        prices[new.instrument_id] = change.price_after
        main = main if main in held else new.instrument_id
    elif change.shares:
        cash = count * change.price
    value = cash + sum(held[key] * prices[key] for key in held)
    main = next((key for key in (main, *sorted(held)) if held.get(key, 0) >= 1), 0)
    mark, known = option_adjustments.own_price(books, option), fixing.known_value(books, option)
    if not main:
        worth = max(displayed(option, mark), intrinsic(option, value / before))
        option_adjustments.close_out(books, option, worth if known is None else known / before)
        return
    size, extras = min(int(held[main]), option_adjustments.largest_size(books, option)), {}
    cash += (held.pop(main) - size) * prices[main]
    for key, count in sorted(held.items()):
        step = deliverables.per_contract(option, market.instruments[key], 1)
        if qty := min(count // step, POSITION_MAX):
            extras[key] = qty
        cash += (count - qty * step) * prices[key]
    strike = (displayed(option, option.option.strike_price) * before - cash) / size
    units = option.option.strike_price
    if strike != displayed(option, units):
        units = option_adjustments.rounded_strike(books, option, strike, size)
    sign = 1 if option.option.option_type == OptionType.CALL else -1
    lost = max(sign * (displayed(option, units) - strike) * size, Fraction(0))
    fixing.end_auctions(books, option)
    deliverables.set_extras(books, option, extras)
    terms = AdjustedOptionTerms(
        market.instruments[main], size, units, mark * Fraction(before, size)
    )
    option_adjustments.change_terms(
        books, option, terms, lost if known is None else min(lost, known)
    )


def _holdings(books: ClearingBooks, option: Instrument) -> defaultdict[int, Fraction]:
    held = defaultdict[int, Fraction](Fraction)
    held[option.option.underlying_id] += option.contract_multiplier
    for share, qty in deliverables.extras(books, option):
        held[share.instrument_id] += deliverables.per_contract(option, share, qty)
    return held


def _price(books: ClearingBooks, key: int) -> Fraction:
    share = books.market.instruments[key]
    return displayed(share, valuation_price.price_of(books, share))
