"""R18.10: bust or correct a trade in a perpetual."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from exchange.engine.reference.control.admin import Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.booking import (
    change_position,
    draw,
    is_flipped,
    parties,
    prepare_sides,
    report_quantity,
    trade_position,
)
from exchange.engine.reference.perpetuals.books import PerpetualPosition
from exchange.engine.reference.perpetuals.funding import book_funding
from exchange.engine.reference.perpetuals.insurance import close_pool
from exchange.engine.reference.perpetuals.margin_warnings import renew_warning
from exchange.engine.reference.perpetuals.pools import (
    cost_of,
    other_side,
    positions_in,
    qty_of,
    worth_of,
)
from exchange.engine.reference.risk.order_checks.rejection_details import needs_text
from exchange.engine.reference.risk.risk_state import VENUE_ACCOUNT_ID
from exchange.engine.reference.state import State
from exchange.model.money.risk_event import VariationSettled
from exchange.model.orders.position_side import side_holding
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.reject import RejectReason as R


def judge_revision(state: State, record: TradeRecord, now: TradeRecord) -> Verdict:
    """Whether both sides can pay for a trade becoming `now`, which has no quantity in a bust."""
    listing, (buyer, seller) = state.listings[record.instrument_id], parties(state, record)
    mark = listing.contract.mark
    moved = ((mark - record.price) * record.qty - (mark - now.price) * now.qty) * listing.scale
    moved *= buyer.pool != seller.pool
    for who, position, loss in (
        ("the buyer's wallet", buyer, now.buy_fee - record.buy_fee + moved),
        ("the seller's wallet", seller, now.sell_fee - record.sell_fee - moved),
    ):
        sides = positions_in(state, position.account_id, record.instrument_id)
        forced_id = max(x.forced_trade_id for x in sides)
        if now.qty != record.qty and forced_id > record.trade_id:
            return refuse(
                R.TRADE_FINAL,
                f"{who} was liquidated or deleveraged since, in trade {forced_id}; "
                "correct the price instead, or settle in cash",
            )
        means = worth_of(state, position.pool).equity
        if position.is_isolated:
            means += max(worth_of(state, position.wallet).surplus, 0)
        if loss > max(means, 0):
            return refuse(R.INSUFFICIENT_BALANCE, needs_text(who, loss, means, record.currency))
    return Verdict()


@contextmanager
def revising(state: State, out: Emitter, record: TradeRecord) -> Iterator[None]:
    """Around the booking of a bust or correction. Within it, a side of a hedge may be flipped."""
    listing = state.listings[record.instrument_id]
    positions = prepare_sides(state, out, record) if listing.perpetual else []
    before = {(x.account_id, x.side): (x, qty_of(state, x)) for x in positions}
    yield
    for position in filter(is_flipped, positions):
        other = other_side(state, position)
        before.setdefault((other.account_id, other.side), (other, other.side_qty))
        book_funding(state, out, other)
        _merge_sides(state, out, record, position)
    changed = [change for _, change in sorted(before.items())]
    for position, qty in changed:
        report_quantity(state, out, position, qty)
    for position, _ in changed:
        if position.is_isolated:
            renew_warning(state, position.pool)
            worth = worth_of(state, position.pool)
            draw(state, position, worth.initial - worth.equity)
            if not worth.gross:
                close_pool(state, out, listing, position.pool)


def _merge_sides(
    state: State, out: Emitter, record: TradeRecord, flipped: PerpetualPosition
) -> None:
    """What was taken from a side beyond its size counts for the other, and so does its margin."""
    source, target = flipped, other_side(state, flipped)
    qty = source.side_qty + target.side_qty
    if qty and side_holding(qty) == source.side:  # a trade between the two has flipped both
        source, target = target, source
    target.side_qty, target.side_cost = qty, target.side_cost + source.side_cost
    source.side_qty = source.side_cost = 0
    if source.is_isolated:
        state.perpetuals.move(source.pool, target.pool, state.perpetuals.balance(source.pool))
    if not qty:
        paid = -target.side_cost
        change_position(state, target, 0, paid, paid)
        _pay(state, out, record, target, (paid, 0))


def unbook_perpetual(state: State, out: Emitter, record: TradeRecord) -> None:
    """Take back a trade. A position that is then flat keeps no cost: that becomes P&L."""
    buyer, seller = parties(state, record)
    for position, qty, realised, fee in (
        (buyer, -record.qty, record.buy_realised, record.buy_fee),
        (seller, record.qty, record.sell_realised, record.sell_fee),
    ):
        value, paid = qty * record.price * record.scale, -realised
        if qty_of(state, position) == -qty:
            paid = -cost_of(state, position) - value
        change_position(state, position, qty, value + paid, paid)
        _pay(state, out, record, position, (paid, -fee))


def rebook_perpetual(state: State, out: Emitter, record: TradeRecord) -> None:
    """Book a corrected trade, and note its results in it."""
    buyer, seller = parties(state, record)
    record.buy_realised = trade_position(state, buyer, record.qty, record.price)
    record.sell_realised = trade_position(state, seller, -record.qty, record.price)
    _pay(state, out, record, buyer, (record.buy_realised, record.buy_fee))
    _pay(state, out, record, seller, (record.sell_realised, record.sell_fee))


def _pay(
    state: State,
    out: Emitter,
    record: TradeRecord,
    position: PerpetualPosition,
    amounts: tuple[int, int],
) -> None:
    (realised, fee), key = amounts, (position.account_id, record.instrument_id)
    state.perpetuals.add(position.pool, realised - fee)
    state.risk.add_cash(VENUE_ACCOUNT_ID, record.currency, fee)
    if realised:
        out.emit(VariationSettled(*key, record.price, 0, realised, record.currency))
