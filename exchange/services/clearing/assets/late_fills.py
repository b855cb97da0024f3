"""Entitle a fill at another venue that was made before an ex-date and is booked after it."""

from __future__ import annotations

from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.services.clearing.assets import corporate_actions, distributions
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Leg

_PAYING = frozenset({"cash_dividend", "special_dividend", *distributions.KINDS})


def entitle(books: ClearingBooks, share: Instrument, leg: Leg, sent_ns: int) -> bool:
    """Add the leg to the dividends and distributions since its order; False if there are none.

    Such an order is immediate or cancel, so it was filled when it was sent.
    The router has converted the quantity for the splits since then.
    """
    missed = [
        action
        for action in books.actions.values()
        if action.instrument == share.instrument_id
        and action.status in {"ex", "completed"}
        and sent_ns < action.ex_ns
    ]
    qty = Fraction(leg.amount)
    for action in sorted(missed, key=lambda one: (one.ex_ns, one.id), reverse=True):
        if action.kind in {"split", "stock_dividend"}:
            qty /= corporate_actions.split_ratio(action)
        elif action.kind in _PAYING:
            action.entitled[leg.account] = action.entitled.get(leg.account, 0) + round(qty)
            books.actions.put(action.id, action).status = "ex"
    if missed:
        corporate_actions.declare_owed(books)
    return bool(missed)
