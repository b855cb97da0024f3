"""R18.5, R18.10: book executions, busts and corrections to margin pools."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from exchange.engine.reference.control.admin import Verdict, refuse
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import PerpetualPosition
from exchange.engine.reference.perpetuals.funding import book_funding
from exchange.engine.reference.perpetuals.insurance import close_pool
from exchange.engine.reference.perpetuals.margin_warnings import renew_warning
from exchange.engine.reference.perpetuals.pools import available, initial_of, qty_of, worth_of
from exchange.engine.reference.risk.shortfall import needs_text
from exchange.engine.reference.state import State
from exchange.model.orders.trade_record import TradeRecord
from exchange.model.reject import RejectReason as R


class Fill(NamedTuple):
    """One side of an execution; `qty` is signed."""

    qty: int
    price: int
    realised: int
    fee: int


def prepare_sides(state: State, out: Emitter, record: TradeRecord) -> list[PerpetualPosition]:
    """Book the funding of a trade's accounts before their positions change."""
    books, accounts = state.perpetuals, sorted({record.buy_account_id, record.sell_account_id})
    positions = [books.keep(books.position(x, record.instrument_id)) for x in accounts]
    for position in positions:
        book_funding(state, out, position)
    return positions


def note_quantity(state: State, position: PerpetualPosition, before: int) -> None:
    """A position's quantity or cost has changed."""
    contract = state.listings[position.instrument_id].contract
    contract.open_interest += max(qty_of(state, position), 0) - max(before, 0)
    state.perpetuals.touched.add(position.pool)
    if position.is_isolated:
        renew_warning(state, position.wallet)
        if not min(before, 0) <= qty_of(state, position) <= max(before, 0):
            renew_warning(state, position.pool)


def book_fill(state: State, out: Emitter, position: PerpetualPosition, fill: Fill) -> None:
    """Move the money for an execution that the position already shows."""
    books, pool, listing = state.perpetuals, position.pool, state.listings[position.instrument_id]
    before, margin = qty_of(state, position) - fill.qty, books.balance(pool)
    note_quantity(state, position, before)
    if not position.is_isolated or position.account_id in books.forced[:1]:
        books.add(pool, fill.realised - fill.fee)
        return
    closed = min(abs(fill.qty), abs(before)) if before * fill.qty < 0 else 0
    opened = abs(fill.qty) - closed
    opening_fee = fill.fee * opened // abs(fill.qty)
    books.add(pool, fill.realised - fill.fee + opening_fee)
    if closed == abs(before):
        close_pool(state, out, listing, pool)
    elif closed:
        freed = books.balance(pool) - margin + margin * closed // abs(before)
        most = min(available(state, pool), worth_of(state, pool).surplus)
        books.move(pool, position.wallet, max(min(freed, most), 0))
    if opened:
        size, through = opened * listing.scale, fill.price - listing.contract.mark
        loss = max(through if fill.qty > 0 else -through, 0) * size
        books.add(pool, -opening_fee)
        _draw(state, position, initial_of(position, fill.price * size) + loss + opening_fee)


def _draw(state: State, position: PerpetualPosition, wanted: int) -> None:
    """Fund an isolated position, as far as the wallet can without being liquidated."""
    amount = min(wanted, worth_of(state, position.wallet).surplus)
    state.perpetuals.move(position.wallet, position.pool, max(amount, 0))


def judge_revision(state: State, record: TradeRecord, now: TradeRecord) -> Verdict:
    """Whether both sides can pay for a trade becoming `now`, which has no quantity in a bust."""
    listing = state.listings[record.instrument_id]
    mark = listing.contract.mark
    moved = ((mark - record.price) * record.qty - (mark - now.price) * now.qty) * listing.scale
    moved *= record.buy_account_id != record.sell_account_id
    for who, account_id, loss in (
        ("the buyer's wallet", record.buy_account_id, now.buy_fee - record.buy_fee + moved),
        ("the seller's wallet", record.sell_account_id, now.sell_fee - record.sell_fee - moved),
    ):
        position = state.perpetuals.position(account_id, record.instrument_id)
        if now.qty != record.qty and position.forced_trade_id > record.trade_id:
            return refuse(
                R.TRADE_FINAL,
                f"{who} was liquidated or deleveraged since, in trade {position.forced_trade_id}; "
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
    """Around the booking of a bust or correction: a perpetual's pools take what it did to cash."""
    listing, risk = state.listings[record.instrument_id], state.risk
    sides = prepare_sides(state, out, record) if listing.perpetual else []
    before = [(qty_of(state, x), risk.balance(x.account_id, record.currency)) for x in sides]
    yield
    for position, (qty, cash) in zip(sides, before, strict=True):
        amount = risk.balance(position.account_id, record.currency) - cash
        risk.add_cash(position.account_id, record.currency, -amount)
        state.perpetuals.add(position.pool, amount)
        note_quantity(state, position, qty)
    for position in sides:
        if position.is_isolated:
            renew_warning(state, position.pool)
            worth = worth_of(state, position.pool)
            _draw(state, position, worth.initial - worth.equity)
            if not worth.gross:
                close_pool(state, out, listing, position.pool)
