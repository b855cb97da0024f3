"""Deliveries that the books show, but that the engine applies only after a split.

Such a transfer may be on its way already, so it keeps its old quantity. A further transfer brings
its accounts to what they would have had if it had come first.

Before rules version 12, any delivery can be overtaken. Since then a fence refuses to split its own
share, so this remains for a split by hand of a share that has no fence, such as the acquirer of a
merger or a spun-off share.
"""

from __future__ import annotations

from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.services.clearing.amounts import unit_of, value_at
from exchange.services.clearing.books.lots import note_fraction
from exchange.services.clearing.books.open_state import ALREADY_MOVED, ClearingBooks
from exchange.services.clearing.books.records import Leg

Targets = dict[int, tuple[int, int]]
"""The shares and the cash that each account must have after a split."""


def note_split(books: ClearingBooks, instrument: Instrument, ratio: Fraction) -> Targets:
    """Call it once the lots are converted, and before the positions and the mark are."""
    if not books.has_rules_11(instrument):
        return {}
    unit, currency, accounts = unit_of(instrument), instrument.currency, set[int]()
    for key, effect in list(books.effects.items()):
        parties = {leg.account for leg in effect.legs + effect.later_legs if leg.unit == unit}
        if parties and effect.error != ALREADY_MOVED:
            accounts |= parties
            since = Fraction(*effect.split_since) * ratio
            books.effects.put(key, effect).split_since = since.as_integer_ratio()
    value, targets = value_at(instrument, books.market.mark(instrument)) / ratio, {}
    for account in sorted(accounts):
        exact = books.total(account, unit) * ratio
        in_lieu = books.rounded(currency, (exact - int(exact)) * value)
        if exact != int(exact):
            note_fraction(books, account, unit, in_lieu)
        targets[account] = int(exact), books.total(account, currency) + in_lieu
    return targets


def make_up(books: ClearingBooks, instrument: Instrument, targets: Targets) -> None:
    """Book and queue what the engine's split has left out."""
    unit, currency = unit_of(instrument), instrument.currency
    detail = f"{instrument.symbol} in delivery"
    shares = [Leg(key, unit, qty - books.total(key, unit)) for key, (qty, _) in targets.items()]
    cash = [Leg(key, currency, to - books.total(key, currency)) for key, (_, to) in targets.items()]
    legs = books.book("split", detail, shares, at_cost=False)
    legs += books.book("cash in lieu", detail, cash, at_cost=False)
    is_behind_refusal = any(
        one.error not in {"", ALREADY_MOVED} and any(leg.unit == unit for leg in one.legs)
        for one in books.effects.values()
    )
    before = books.head.last_effect
    books.transfer(f"split of {detail}", legs)
    for key, effect in list(books.effects.items()) if is_behind_refusal else ():
        if effect.number > before:
            books.effects.put(key, effect).error = "it follows a refused delivery; retry both"
