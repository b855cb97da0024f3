"""R8: how much cash an account can withdraw."""

from __future__ import annotations

from exchange.engine.reference.risk.asset_rates import asset_links, from_root, rate_of, root_of
from exchange.engine.reference.risk.collateral import collateral, owes_elsewhere
from exchange.engine.reference.risk.marks import protection_price, quoted_mark
from exchange.engine.reference.risk.order_holds import is_frozen
from exchange.engine.reference.risk.stale_positions import in_root, stale_value
from exchange.engine.reference.risk.valuation import Worth, appraise, involved
from exchange.engine.reference.state import State
from exchange.model.money.risk import AccountLimits, AccountType


def free_cash(state: State, account_id: int, currency: str) -> int:
    """What may be withdrawn, cash units, never negative.

    A cash account: what open buys and fees do not reserve, and the securities that a bust may have
    left it owing. A margin account: equity beyond the initial margin of the worst case, and no more
    than the balance. Neither has any while it owes in another currency. Any other: the balance,
    less what it has to pay.
    """
    if is_frozen(state, account_id) or owes_elsewhere(state, account_id, currency):
        return 0
    limits = state.risk.account_limits.get(account_id)
    account_type = limits.account_type if limits else 0
    worth = appraise(state, account_id, currency)
    free = worth.cash - state.risk.owed(account_id, currency)[1]
    if account_type == AccountType.CASH:
        free = min(worth.cash - worth.reserved - worth.owed, worth.equity)
    elif account_type == AccountType.MARGIN and limits is not None:
        free = _free_on_margin(state, limits, currency, worth)
    hold = state.withdrawal_holds.get((account_id, currency), 0)
    return max(min(free, worth.cash - hold), 0)


def _free_on_margin(state: State, limits: AccountLimits, currency: str, worth: Worth) -> int:
    whole = collateral(state, limits.account_id, currency)
    spare = whole.spare(limits) - stale_value(state, limits.account_id, currency)
    spare -= _far_loss(state, limits.account_id, currency)
    if currency not in asset_links(state):
        return min(worth.cash, spare)
    own, rate = min(worth.cash, worth.equity) - worth.outgoing, rate_of(state, currency)
    if not whole.initial(limits) or (not rate and spare >= 0):
        return own
    return min(own, from_root(spare, rate))


def _far_loss(state: State, account_id: int, currency: str) -> int:
    """R19.3: what the orders beyond their protection price lose against the valuation price."""
    total = 0
    for listing in involved(state, account_id):
        quote, loss = listing.instrument.currency, 0
        for side, sign in ((listing.book.bids, 1), (listing.book.asks, -1)):
            bound = protection_price(listing, side.side)
            for level in side.best_first() if bound else ():
                if sign * (level.price - bound) <= 0:
                    break
                orders = (*level.queue.values(), *level.dark.values())
                qty = sum(x.leaves_qty for x in orders if x.account_id == account_id)
                loss += qty * abs(level.price - quoted_mark(listing))
        if loss and root_of(state, quote) == root_of(state, currency):
            total += in_root(state, loss * listing.scale, quote)
    return total
