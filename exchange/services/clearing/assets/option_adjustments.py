"""Adjust the terms of options to a corporate action, so that their holders lose nothing."""

from __future__ import annotations

from fractions import Fraction
from typing import NamedTuple

from msgspec.structs import replace

from exchange.model.enums import OptionType
from exchange.model.market.instrument import MULTIPLIER_MAX, Instrument
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.assets import fixing, options
from exchange.services.clearing.assets.options import displayed, intrinsic
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.ledger import Books
from exchange.services.clearing.settlement.fails import purchase

_ROUNDING_MAX = Fraction(1, 100)
"""A strike that the minor unit would move by more than this share keeps all its decimals."""


class Exchange(NamedTuple):
    """One share at `price` becomes `shares` and `cash`, all as displayed. A price of 0 = none."""

    price: Fraction
    shares: Fraction = Fraction(1)
    cash: Fraction = Fraction(0)

    @property
    def ratio(self) -> Fraction:
        """The shares that are worth as much as one was before."""
        return self.shares * (self.price / (self.price - self.cash) if self.cash else 1)

    @property
    def price_after(self) -> Fraction:
        """Of one new share."""
        return (self.price - self.cash) / self.shares


def adjust(books: Books, option: Instrument, underlying: Instrument, change: Exchange) -> None:
    """Change multiplier and strike. Writers pay holders for what the rounding takes."""
    if not books.has_risk_model(option):
        _adjust_under_rules_9(books, option, underlying, change.ratio)
        return
    before, mark = option.contract_multiplier, _own_price(books, option)
    gain = intrinsic(option, change.price) * before if change.price else Fraction(0)
    known = fixing.known_value(books, option)
    worth = max(displayed(option, mark) * before, gain) if known is None else known
    if terms := _changed_deliverable(books, option, change):
        (size, strike), lost = terms, Fraction(0)
        ratio = Fraction(size, before)
    else:
        ratio = change.ratio
        size = min(int(before * ratio), MULTIPLIER_MAX)
        strike = displayed(option, option.option.strike_price) / ratio
        lost = worth * (1 - size / (before * ratio))
    if not size or not books.market.share_shard(option, underlying):
        _close_out(books, option, worth / before)
        return
    units = _rounded_strike(books, option, strike)
    if known is not None:
        sign = 1 if option.option.option_type == OptionType.CALL else -1
        rounding = sign * (displayed(option, units) - strike) * size
        lost = min(max(lost, lost + rounding), known)
    elif change.price:
        adjusted = replace(option, option=replace(option.option, strike_price=units))
        lost = max(lost, gain - intrinsic(adjusted, change.price_after) * size)
    fixing.follow_adjustment(books, option, underlying, (size, units), lost)
    if known is not None and books.has_fences(option):
        fixing.pay_at_settlement(books, option, lost)
        lost = Fraction(0)
    _equalise(books, option, per_unit := lost * ONE / 10**option.qty_decimals)
    if per_unit and size == before:  # otherwise the earlier trades become final
        key = option.instrument_id, books.head.last_trade
        paid = per_unit + Fraction(*books.equalised.get(key, (0, 1)))
        books.equalised.put(key, paid.as_integer_ratio())
    _send(books, option, underlying, (size, units), mark / ratio)


def _own_price(books: Books, option: Instrument) -> int:
    """The valuation price without its floor: the underlying may have been adjusted already."""
    key, mark = option.instrument_id, books.market.mark(option)
    supplied = books.market.supplied.get(key) if books.has_rules_11(option) else None
    return (supplied.mark.mark_price if supplied else 0) or books.market.held_mark(key) or mark


def follow_revision(books: Books, event: TradeBusted | TradeCorrected) -> None:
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


def lower_strike(books: Books, option: Instrument, dividend: int) -> bool:
    """Take a special dividend off the strike, so that cover stays whole. False if not done."""
    strike = option.option.strike_price - round(Fraction(dividend * 10**option.price_decimals, ONE))
    if strike < 1 or not books.has_risk_model(option):
        return False
    underlying = books.market.instruments[option.option.underlying_id]
    terms = option.contract_multiplier, strike
    fixing.follow_adjustment(books, option, underlying, terms, Fraction(0))
    _send(books, option, underlying, terms, Fraction(0))
    return True


def _changed_deliverable(
    books: Books, option: Instrument, change: Exchange
) -> tuple[int, Fraction] | None:
    """Multiplier and strike if the contract delivers what its shares became, for the same sum.

    The cash in that deliverable, also for a fraction of a share, comes off the sum.
    None if the ratio method applies, or nothing is left to deliver or pay.
    """
    former = books.market.instruments[option.option.underlying_id]
    method = books.rules.of(former).option_adjustment or books.rules.option_adjustment
    size, fraction = divmod(option.contract_multiplier * change.shares, 1)
    if method == "ratio" or not 1 <= size <= MULTIPLIER_MAX or (fraction and not change.price):
        return None
    net = displayed(option, option.option.strike_price) - change.cash
    to_pay = net * option.contract_multiplier - fraction * change.price_after
    return (size, to_pay / size) if to_pay > 0 else None


def _rounded_strike(books: Books, option: Instrument, strike: Fraction) -> int:
    rounded = round(strike, books.decimals_of(option.currency))
    chosen = rounded if abs(rounded - strike) <= strike * _ROUNDING_MAX else strike
    return max(round(chosen * Fraction(10**option.price_decimals)), 1)


def _close_out(books: Books, option: Instrument, price: Fraction) -> None:
    """No share is left that the option's shard can deliver: writers buy the contracts back."""
    key, units = option.instrument_id, round(price * 10**option.price_decimals)
    books.expiries.drop(key)
    options.forget(books, option)
    books.command("retire", f"close-out of {option.symbol}", instrument=key, price=0)
    closed = {account: -qty for account, qty in books.holders(option).items()}
    books.post("close-out", option.symbol, purchase(option, closed, units))


def _adjust_under_rules_9(
    books: Books, option: Instrument, underlying: Instrument, ratio: Fraction
) -> None:
    """What release 0.2.0 paid and sent, which a replay of its log must repeat."""
    exact = option.contract_multiplier * ratio
    size = min(max(int(exact), 1), MULTIPLIER_MAX)
    _equalise(books, option, books.market.unit_value(option) * (1 - size / exact))
    strike = max(round(option.option.strike_price / ratio), 1)
    _send(books, option, underlying, (size, strike), books.market.mark(option) / ratio)


def _equalise(books: Books, option: Instrument, per_unit: Fraction) -> None:
    amounts = {account: qty * per_unit for account, qty in books.holders(option).items()}
    books.pay("equalisation", option.symbol, option.currency, amounts)


def _send(
    books: Books, option: Instrument, underlying: Instrument, terms: tuple[int, int], mark: Fraction
) -> None:
    tick = option.tick_size
    price = max(round(mark / tick), 1) * tick if mark else 0
    books.command(
        "adjust_option",
        f"adjustment of {option.symbol}",
        instrument=option.instrument_id,
        underlying=underlying.instrument_id,
        size=terms[0],
        strike=terms[1],
        price=price,
    )
    if books.sequence and fenced.is_ahead(books, option):
        _book_terms(books, option, underlying, terms, price)


def _book_terms(
    books: Books, option: Instrument, underlying: Instrument, terms: tuple[int, int], price: int
) -> None:
    market, key, (size, strike) = books.market, option.instrument_id, terms
    contract = replace(option.option, underlying_id=underlying.instrument_id, strike_price=strike)
    adjusted = replace(option, option=contract, contract_multiplier=size)
    market.keep_former(adjusted, books.head)
    market.instruments.put(key, adjusted)
    market.supplied.drop(key)
    if price:
        fenced.restate_prices(books, key, price, Fraction(option.contract_multiplier, size))
        valuation_price.set_anchor(books, key, price)
