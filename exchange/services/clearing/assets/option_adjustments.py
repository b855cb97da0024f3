"""Adjust the terms of options to a corporate action, so that their holders lose nothing."""

from __future__ import annotations

from fractions import Fraction
from math import floor
from typing import NamedTuple

from msgspec.structs import replace

from exchange.model.enums import InstrumentStatus, OptionType
from exchange.model.market.instrument import MULTIPLIER_MAX, Instrument
from exchange.model.money.risk import POSITION_MAX
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.units import CASH_SCALE
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.assets import exercises, fixing, options, splits
from exchange.services.clearing.assets.adjustment_method import is_occ, method_of
from exchange.services.clearing.assets.options import displayed, intrinsic
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.settlement.fails import purchase

_ROUNDING_MAX = Fraction(1, 100)
"""A strike that the minor unit would move by more than this share keeps all its decimals."""
_LEAST_DIVIDEND = Fraction(25, 2)
"""In USD per contract, or per 100 shares if that was listed with fewer: the OCC's threshold."""


class ShareConsideration(NamedTuple):
    """What a corporate action gives for one share at `price`: `shares` and `cash`.

    All are in displayed units. A price of 0 = none.
    """

    price: Fraction
    shares: Fraction = Fraction(1)
    cash: Fraction = Fraction(0)

    @property
    def ratio(self) -> Fraction:
        """The shares that are worth as much as one was before."""
        return self.shares * (self.price / (self.price - self.cash) if self.cash else 1)

    @property
    def price_after(self) -> Fraction:
        return (self.price - self.cash) / self.shares


class AdjustedOptionTerms(NamedTuple):
    """An option's terms after a corporate action: multiplier, strike and mark.

    `contracts` is how many contracts replace one.
    """

    underlying: Instrument
    size: int
    strike: int
    mark: Fraction
    contracts: int = 1


def adjust(
    books: ClearingBooks, option: Instrument, underlying: Instrument, change: ShareConsideration
) -> None:
    """Change multiplier and strike. Writers pay holders for what the rounding takes."""
    if not books.has_risk_model(option):
        _adjust_under_rules_9(books, option, underlying, change.ratio)
        return
    before, mark = option.contract_multiplier, own_price(books, option)
    gain = intrinsic(option, change.price) * before if change.price else Fraction(0)
    known = fixing.known_value(books, option)
    worth = max(displayed(option, mark) * before, gain) if known is None else known
    is_split = underlying.instrument_id == option.option.underlying_id and not change.cash
    most = largest_size(books, option)
    most *= _contracts(books, option, change.shares, 0) if is_split else 1
    if terms := _changed_deliverable(books, option, change, most):
        (size, strike), lost = terms, Fraction(0)
        ratio = Fraction(size, before)
    else:
        ratio = change.ratio
        size = min(int(before * ratio), most)
        strike = displayed(option, option.option.strike_price) / ratio
        lost = worth * (1 - size / (before * ratio))
    if not size or not books.market.share_shard(option, underlying):
        close_out(books, option, worth / before)
        return
    units = rounded_strike(books, option, strike, size)
    if known is not None:
        sign = 1 if option.option.option_type == OptionType.CALL else -1
        rounding = sign * (displayed(option, units) - strike) * size
        lost = min(max(lost, lost + rounding), known)
    elif change.price:
        adjusted = replace(option, option=replace(option.option, strike_price=units))
        lost = max(lost, gain - intrinsic(adjusted, change.price_after) * size)
    is_exact = is_split and size == before * change.shares
    count = _contracts(books, option, change.shares, units) if is_exact else 1
    change_terms(
        books,
        option,
        AdjustedOptionTerms(underlying, size // count, units, mark / ratio, count),
        lost,
    )


def largest_size(books: ClearingBooks, option: Instrument) -> int:
    """The highest multiplier that the engine accepts with the option's decimals."""
    fitting = CASH_SCALE * option.contract_multiplier // option.cash_scale
    return min(fitting, MULTIPLIER_MAX) if books.has_fences(option) else MULTIPLIER_MAX


def _contracts(books: ClearingBooks, option: Instrument, ratio: Fraction, strike: int) -> int:
    """Into how many contracts of the former size a whole split divides one; else 1."""
    count, rest = divmod(ratio, 1)
    share = books.market.instruments[option.option.underlying_id]
    if rest or not (is_occ(books, share) and fenced.is_ahead(books, option)):
        return 1
    fits = all(abs(qty) * count <= POSITION_MAX for qty in books.holders(option).values())
    is_divided = strike < option.option.strike_price  # else the engine sees no new terms
    is_listed = option.status == InstrumentStatus.ACTIVE and not options.is_right(books, option)
    return count if fits and is_divided and is_listed else 1


def change_terms(
    books: ClearingBooks, option: Instrument, terms: AdjustedOptionTerms, lost: Fraction
) -> None:
    """Book and queue new terms. Writers pay `lost` for each of the former contracts."""
    before, size = option.contract_multiplier, terms.size * terms.contracts
    is_known = fixing.known_value(books, option) is not None
    fixing.follow_adjustment(books, option, terms.underlying, (size, terms.strike), lost)
    is_strike_gone = terms.strike <= option.tick_size and must_stay_covered(books, option)
    if is_known and books.has_fences(option) and not is_strike_gone:  # a strike can pay for it
        fixing.pay_at_settlement(books, option, lost)
        lost = Fraction(0)
    if lost and terms.mark and books.has_fences(option):  # the contract is worth that much less
        left = (own_price(books, option) * before - lost * 10**option.price_decimals) / size
        terms = terms._replace(mark=max(min(terms.mark, left), Fraction(option.tick_size)))
    _equalise(books, option, per_unit := lost * ONE / 10**option.qty_decimals)
    if per_unit and size == before:  # otherwise the earlier trades become final
        key = option.instrument_id, books.head.last_trade
        paid = per_unit + Fraction(*books.equalised.get(key, (0, 1)))
        books.equalised.put(key, paid.as_integer_ratio())
    if terms.contracts > 1:
        splits.multiply(books, option, terms.contracts)
        fixing.divide(books, option, terms.contracts)
    _send(books, option, terms)


def own_price(books: ClearingBooks, option: Instrument) -> int:
    """The valuation price without its floor: the underlying may have been adjusted already."""
    key, mark = option.instrument_id, books.market.mark(option)
    supplied = books.market.supplied.get(key) if books.has_rules_11(option) else None
    return (supplied.mark.mark_price if supplied else 0) or books.market.held_mark(key) or mark


def follow_revision(books: ClearingBooks, event: TradeBusted | TradeCorrected) -> None:
    """Return what writers have paid on contracts that a bust or correction takes back."""
    keys = sorted(key for key in books.equalised if key[0] == event.instrument_id)
    trade = books.history.trade(event.trade_id) if keys else None
    if trade is None or trade.buyer == trade.seller:
        return
    change = event.qty - event.former_qty if isinstance(event, TradeCorrected) else -event.qty
    option = books.market.instruments[event.instrument_id]
    for key in (key for key in keys if trade.number <= key[1]):
        amount = change * Fraction(*books.equalised[key])
        amounts = {trade.buyer: amount, trade.seller: -amount}
        books.pay("equalisation", option.symbol, option.currency, amounts)


def is_below_threshold(books: ClearingBooks, option: Instrument, dividend: int) -> bool:
    """Whether the OCC would leave an option as it is after a special dividend."""
    share = books.market.instruments[option.option.underlying_id]
    listed = books.market.terms(option.instrument_id, "last_trade", 0).contract_multiplier
    is_small = dividend * max(listed, 100) < _LEAST_DIVIDEND * ONE
    return is_small and option.currency == "USD" and is_occ(books, share)


def must_stay_covered(books: ClearingBooks, option: Instrument) -> bool:
    """Whether a cash account has written a call, which so cannot come to deliver more shares."""
    is_call = option.option.option_type == OptionType.CALL
    return is_call and books.has_fences(option) and bool(exercises.cash_writers(books, option))


def lower_strike(books: ClearingBooks, option: Instrument, dividend: int) -> bool:
    """Take a special dividend off the strike, so that cover stays whole. False if not done."""
    strike = option.option.strike_price - round(Fraction(dividend * 10**option.price_decimals, ONE))
    if strike < 1 or not books.has_risk_model(option):
        return False
    underlying = books.market.instruments[option.option.underlying_id]
    terms = AdjustedOptionTerms(
        underlying, option.contract_multiplier, strike, Fraction(0)
    )  # its price stays
    fixing.follow_adjustment(books, option, underlying, (terms.size, strike), Fraction(0))
    _send(books, option, terms)
    return True


def _changed_deliverable(
    books: ClearingBooks, option: Instrument, change: ShareConsideration, most: int
) -> tuple[int, Fraction] | None:
    """Multiplier and strike if the contract delivers what its shares became, for the same sum.

    The cash in that deliverable, also for a fraction of a share, comes off the sum.
    None if the ratio method applies, or nothing is left to deliver or pay. That method buys more
    shares with the cash and has writers pay for a fraction, so it is not for a covered call.
    """
    former = books.market.instruments[option.option.underlying_id]
    size, fraction = divmod(option.contract_multiplier * change.shares, 1)
    is_covered = bool(change.cash or fraction) and must_stay_covered(books, option)
    is_ratio = method_of(books, former) == "ratio" and not is_covered
    if is_ratio or not 1 <= size <= most or (fraction and not change.price):
        return None
    net = displayed(option, option.option.strike_price) - change.cash
    to_pay = net * option.contract_multiplier - fraction * change.price_after
    return (size, to_pay / size) if to_pay > 0 or is_covered else None


def rounded_strike(books: ClearingBooks, option: Instrument, strike: Fraction, size: int) -> int:
    """To the nearest minor unit, or down if a cash account could not pay for rounding it up."""
    if strike <= 0:
        return option.tick_size

    def to(decimals: int) -> Fraction:
        nearest = round(strike, decimals)
        cost = (nearest - strike) * size
        if not books.has_fences(option) or exercises.can_pay(books, option, cost):
            return nearest
        return Fraction(floor(strike * 10**decimals), 10**decimals)

    chosen = to(books.decimals_of(option.currency))
    if abs(chosen - strike) > strike * _ROUNDING_MAX:
        chosen = to(option.price_decimals)
    return max(round(chosen * Fraction(10**option.price_decimals)), 1)


def close_out(books: ClearingBooks, option: Instrument, price: Fraction) -> None:
    """No share is left that the option's shard can deliver: writers buy the contracts back.

    Of an expired option, those that are abandoned lapse.
    """
    key, units = option.instrument_id, round(price * 10**option.price_decimals)
    closed = {account: -qty for account, qty in books.holders(option).items()}
    lapsed: dict[int, int] = {}
    if books.has_fences(option) and key in books.fixing_sources:
        exercised = options.to_exercise(books, option)
        exercises.equalise(books, option, exercised, options.gain_at_expiry(books, option))
        lapsed = {account: qty + exercised[account] for account, qty in closed.items()}
        closed = {account: -qty for account, qty in exercised.items()}
    books.expiries.drop(key)
    options.forget(books, option)
    books.command("retire", f"close-out of {option.symbol}", instrument=key, price=0)
    legs = purchase(option, closed, units) + purchase(option, lapsed, 0)
    books.post("close-out", option.symbol, legs)


def _adjust_under_rules_9(
    books: ClearingBooks, option: Instrument, underlying: Instrument, ratio: Fraction
) -> None:
    """What release 0.2.0 paid and sent, which a replay of its log must repeat."""
    exact = option.contract_multiplier * ratio
    size = min(max(int(exact), 1), MULTIPLIER_MAX)
    _equalise(books, option, books.market.unit_value(option) * (1 - size / exact))
    strike = max(round(option.option.strike_price / ratio), 1)
    _send(
        books,
        option,
        AdjustedOptionTerms(underlying, size, strike, books.market.mark(option) / ratio),
    )


def _equalise(books: ClearingBooks, option: Instrument, per_unit: Fraction) -> None:
    amounts = {account: qty * per_unit for account, qty in books.holders(option).items()}
    books.pay("equalisation", option.symbol, option.currency, amounts)


def _send(books: ClearingBooks, option: Instrument, terms: AdjustedOptionTerms) -> None:
    tick = option.tick_size
    price = max(round(terms.mark / tick), 1) * tick if terms.mark else 0
    books.command(
        "adjust_option",
        f"adjustment of {option.symbol}",
        instrument=option.instrument_id,
        underlying=terms.underlying.instrument_id,
        size=terms.size,
        strike=terms.strike,
        price=price,
    )
    if books.sequence and fenced.is_ahead(books, option):
        _book_terms(books, option, terms, price)


def _book_terms(
    books: ClearingBooks, option: Instrument, terms: AdjustedOptionTerms, price: int
) -> None:
    market, key, (underlying, size, strike, _, count) = books.market, option.instrument_id, terms
    contract = replace(option.option, underlying_id=underlying.instrument_id, strike_price=strike)
    adjusted = replace(option, option=contract, contract_multiplier=size)
    market.keep_former(adjusted, books.head)
    market.instruments.put(key, adjusted)
    market.supplied.drop(key)
    if price:
        fenced.restate_prices(books, key, price, Fraction(option.contract_multiplier, size * count))
        valuation_price.set_anchor(books, key, price)
