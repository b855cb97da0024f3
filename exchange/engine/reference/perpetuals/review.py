"""R18.6, R18.7: after a change, find the pools to liquidate and the orders without cover."""

from __future__ import annotations

from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.perpetuals.books import Pool, PoolId
from exchange.engine.reference.perpetuals.pools import (
    commitments_of,
    holders,
    orders_for,
    orders_of,
    sign_of,
    worth_of,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, OrderFlag, Side
from exchange.model.money.perpetual import RATE_SCALE
from exchange.model.versions.rules_version import RULES_11


def request_slice(state: State) -> None:
    """Have a slice run before the next log entry, unless one is scheduled."""
    if not state.perpetuals.round.due_ns:
        state.perpetuals.round.due_ns = state.now_ns
        state.timers.add(state.now_ns, TimerKind.PERPETUAL_SLICE, 0)


def classify(state: State, pool: Pool) -> bool:
    """Note and return whether a pool is below its maintenance margin."""
    books, worth = state.perpetuals, worth_of(state, pool)
    books.endangered.discard(pool)
    books.unwarned.discard(pool)
    is_near = worth.surplus < worth.cushion and state.rules_version >= RULES_11
    if worth.surplus < 0:
        books.endangered.add(pool)
    elif is_near and pool not in books.warned:
        books.unwarned.add(pool)
    return worth.surplus < 0


def review_holders(state: State, instrument_ids: list[int]) -> None:
    """Marks or tiers changed. The native engine finds the same pools by an index."""
    for number in instrument_ids:
        for position in holders(state, number) if state.listings[number].perpetual else ():
            classify(state, position.pool)
    start_round(state)


def note_outdated_orders(state: State, listing: Listing) -> None:
    """Have the wallets reviewed whose orders the mark has passed by over the maintenance rate."""
    contract = listing.contract
    most = contract.mark * contract.terms.tiers[0].maintenance_rate // RATE_SCALE
    for side in Side:
        for level in listing.book.side(side).best_first():
            if sign_of(side) * (level.price - contract.mark) <= most:
                break
            for order in (*level.queue.values(), *level.dark.values()):
                state.perpetuals.touched.add(PoolId(order.account_id, contract.wallet_id))


def review_pools(state: State, out: Emitter) -> None:
    """Look at the pools that the running command has changed."""
    touched, state.perpetuals.touched = sorted(state.perpetuals.touched), set()
    for pool in filter(state.perpetuals.warned.__contains__, touched):
        if (worth := worth_of(state, pool)).surplus >= 2 * worth.cushion:
            del state.perpetuals.warned[pool]
    if sum(classify(state, pool) for pool in touched):
        start_round(state)
    elif state.perpetuals.unwarned:
        request_slice(state)
    for pool in touched:
        if not pool.instrument_id:
            _cancel_uncovered(state, out, pool)


def backstop_is_due(state: State, _out: Emitter, _instrument_id: int) -> None:
    """Timer BACKSTOP: visit the pools that the fund has carried."""
    start_round(state)


def start_round(state: State) -> None:
    """Have each pool visited that is below its maintenance margin."""
    books = state.perpetuals
    books.round.visits = len(books.endangered)
    for backstop in books.backstops.values():
        backstop.carried = 0
    if books.endangered or books.unwarned or any(x.until_ns for x in books.backstops.values()):
        request_slice(state)


def _cancel_uncovered(state: State, out: Emitter, wallet: Pool) -> None:
    """Cancel opening orders if executing them would mean liquidation."""
    worth = worth_of(state, wallet)
    committed = commitments_of(state, wallet, worth)
    if worth.surplus >= committed.cost + committed.maintenance:
        return
    for position in state.perpetuals.of_account(wallet.account_id):
        if position.wallet != wallet:
            continue
        sides = orders_of(state, position)
        for order in orders_for(state, position):
            opens = sides[sign_of(order.side)].qty > 0 and not order.flags & OrderFlag.REDUCE_ONLY
            if opens and order.is_resting:
                cancel(state, out, order, CancelReason.UNFUNDED)
