"""R18.7, R18.9: the insurance fund, and the sharing of what it cannot pay."""

from __future__ import annotations

from exchange.engine.reference.accounts.withdrawable import free_cash
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.perpetuals.books import Pool, PoolId
from exchange.engine.reference.perpetuals.margin_warnings import renew_side_warning
from exchange.engine.reference.perpetuals.pools import available, worth_of
from exchange.engine.reference.perpetuals.review import request_slice
from exchange.engine.reference.state import Listing, State
from exchange.model.money.perpetual import PaymentCause
from exchange.model.money.risk_event import VariationSettled
from exchange.model.units import CASH_SCALE


def fund_means(state: State, listing: Listing) -> int:
    """What the insurance fund of a perpetual can pay."""
    fund_id = listing.contract.terms.insurance_account_id
    return free_cash(state, fund_id, listing.instrument.currency)


def fund_balance(state: State, listing: Listing) -> int:
    """The cash of the fund's account; it can be negative."""
    fund_id = listing.contract.terms.insurance_account_id
    return state.risk.balance(fund_id, listing.instrument.currency)


def payment(listing: Listing, account_id: int, amount: int, cause: int) -> VariationSettled:
    """The event of a payment to an account."""
    number, currency = listing.instrument.instrument_id, listing.instrument.currency
    return VariationSettled(account_id, number, listing.contract.mark, 0, amount, currency, cause)


def pay_fund(
    state: State, out: Emitter, listing: Listing, pool: Pool, paid: tuple[int, PaymentCause]
) -> None:
    """Move a signed amount from a pool to the fund."""
    (amount, cause), fund_id = paid, listing.contract.terms.insurance_account_id
    if amount:
        state.perpetuals.add(pool, -amount)
        renew_side_warning(state, pool)
        state.risk.add_cash(fund_id, listing.instrument.currency, amount)
        out.emit(payment(listing, pool.account_id, -amount, cause.value))
        out.emit(payment(listing, fund_id, amount, cause.value))


def close_pool(state: State, out: Emitter, listing: Listing, pool: Pool) -> None:
    """A pool's positions are gone: the fund pays a deficit, and isolated margin returns."""
    books = state.perpetuals
    balance = books.balance(pool)
    if balance < 0:
        if lacking := max(-balance - fund_means(state, listing), 0):
            books.contracts[pool.wallet_id].overdraft += lacking
            request_slice(state)
        pay_fund(state, out, listing, pool, (balance, PaymentCause.INSURANCE))
    elif pool.instrument_id:
        books.move(pool, PoolId(pool.account_id, pool.wallet_id), balance)


def removable(state: State, pool: Pool) -> int:
    """What can leave a pool. A wallet keeps the most that loss sharing could ask of it."""
    worth = worth_of(state, pool)
    cushion = min(available(state, pool), worth.surplus - worth.funding_owed)
    if worth.is_stale or min(worth.balance, cushion) <= 0:
        return 0
    kept = 0 if pool.instrument_id else _uninsured(state, state.listings[pool.wallet_id])
    return max(min(worth.balance, cushion - kept), 0)


def _uninsured(state: State, first: Listing) -> int:
    pools = (x for x in state.perpetuals.endangered if x.wallet_id == first.contract.wallet_id)
    deficits = sum(max(-worth_of(state, pool).equity, 0) for pool in pools)
    return max(deficits + _overdraft(state, first) - fund_means(state, first), 0)


def _overdraft(state: State, first: Listing) -> int:
    return min(first.contract.overdraft, max(-fund_balance(state, first), 0))


def share_losses(state: State, out: Emitter, first: Listing) -> None:
    """Repay a currency's overdraft from unrealised profits, and then from all equity."""
    left, first.contract.overdraft = _overdraft(state, first), 0
    pools = [x for x in state.perpetuals.pools() if x.wallet_id == first.contract.wallet_id]
    for from_profit in (True, False):
        worths = (worth_of(state, pool) for pool in pools)
        means = [max(x.equity - max(x.balance, 0) * from_profit, 0) for x in worths]
        if not (left and any(means)):
            continue
        ratio = -(-min(left, sum(means)) * CASH_SCALE // sum(means))
        for pool, most in zip(pools, means, strict=True):
            part = min(-(-most * ratio // CASH_SCALE), left)
            listing = state.listings[pool.instrument_id or pool.wallet_id]
            pay_fund(state, out, listing, pool, (part, PaymentCause.LOSS_SHARE))
            left -= part
