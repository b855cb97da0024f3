"""Spin-offs and rights: holders keep their shares and receive another instrument."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from fractions import Fraction

from exchange.model.enums import InstrumentStatus
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import text, unit_of
from exchange.services.clearing.assets import other_shard
from exchange.services.clearing.assets.options import displayed
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.lots import note_distribution, note_fraction
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import CorporateActionRecord, Leg

KINDS = ("spin_off", "rights")


def value(books: ClearingBooks, action: CorporateActionRecord) -> Fraction:
    """By how much a share's displayed price falls. After rights, to the theoretical price."""
    market, ratio = books.market, Fraction(*action.ratio)
    share, new = market.instruments[action.instrument], market.instruments[action.acquirer]
    if action.kind == "spin_off":
        return ratio * displayed(new, valuation_price.price_of(books, new))
    issued = ratio * new.contract_multiplier
    discount = displayed(share, valuation_price.price_of(books, share)) - displayed(
        new, new.option.strike_price
    )
    return max(discount, Fraction(0)) * issued / (1 + issued)


@contextmanager
def distributing(books: ClearingBooks, action: CorporateActionRecord, label: str) -> Iterator[None]:
    """Debit shorts before the commands that lower the share's price, and credit longs after.

    No account is then ever worth more in the engine than it really is.
    """
    market, worth = books.market, value(books, action)
    share, new = market.instruments[action.instrument], market.instruments[action.acquirer]
    if action.kind == "rights":
        price = worth / Fraction(*action.ratio) / new.contract_multiplier * 10**new.price_decimals
        mark = max(price // new.tick_size, 1) * new.tick_size
        market.set_mark(action.acquirer, mark, books.head)
        valuation_price.set_anchor(books, action.acquirer, mark)
        if fenced.is_ahead(books, new):
            fenced.restate_prices(books, action.acquirer, mark, Fraction(1))
        books.command("reprice", f"rights of {label}", instrument=action.acquirer, price=mark)
    if not action.cost_percent:
        before = displayed(share, valuation_price.price_of(books, share))
        moved = min(worth, before) / before if before and action.kind == "spin_off" else 0
        action.cost_percent = text(round(moved * _cost_left(books, action) * 10**6), 4)
    holders = books.holders(share)
    _deliver(books, action, label, {account: qty for account, qty in holders.items() if qty < 0})
    yield
    _deliver(books, action, label, {account: qty for account, qty in holders.items() if qty > 0})


def follow_revision(books: ClearingBooks, action: CorporateActionRecord, label: str) -> None:
    """Deliver or take back what a bust or correction of an earlier trade has changed."""
    if books.market.instruments[action.acquirer].status != InstrumentStatus.RETIRED:
        _deliver(books, action, label, action.entitled)
    action.status, action.entitled = "completed", {}


def _cost_left(books: ClearingBooks, action: CorporateActionRecord) -> Fraction:
    """The share of the cost that the same day's earlier distributions leave."""
    taken = (
        fields.percent(one.cost_percent, "cost")
        for one in books.actions.values()
        if (one.instrument, one.ex_date) == (action.instrument, action.ex_date)
        and one.id < action.id
        and one.distributed
    )
    return max(1 - sum(taken, Fraction(0)), Fraction(0))


def _deliver(
    books: ClearingBooks, action: CorporateActionRecord, label: str, more: Mapping[int, int]
) -> None:
    """Deliver on further holdings. A spin-off pays cash for fractions; those of rights lapse."""
    market = books.market
    share, new = market.instruments[action.instrument], market.instruments[action.acquirer]
    ratio = Fraction(*action.ratio) * Fraction(10**new.qty_decimals, 10**share.qty_decimals)
    unit_value = valuation_price.unit_value(books, new) if action.kind == "spin_off" else 0
    units, left = (unit_of(share), unit_of(new)), _cost_left(books, action)
    moved = min(fields.percent(action.cost_percent, "cost"), left) / (left or 1)
    legs, in_lieu = [], {}
    for account, qty in sorted(more.items()):
        before = action.distributed.get(account, 0)
        whole = int((before + qty) * ratio) - int(before * ratio)
        legs.append(Leg(account, units[1], whole))
        in_lieu[account] = (qty * ratio - whole) * unit_value
        if account not in action.distributed:
            note_distribution(books, account, units, ratio, moved)
        note_fraction(
            books, account, units[1], books.rounded(new.currency, in_lieu[account]), label
        )
        action.distributed[account] = before + qty
    are_short = any(qty < 0 for qty in more.values())  # they come before the price is lowered
    kind = action.kind.replace("_", "-")
    other_shard.deliver(books, (kind, label), legs, new, is_priced_in=are_short)
    books.pay("cash in lieu", label, new.currency, in_lieu)
