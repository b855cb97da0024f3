"""R15.3: the funds that go with a position and its orders to another shard."""

from __future__ import annotations

from exchange.engine.reference.accounts.withdrawable import free_cash
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.stale_positions import free_margin
from exchange.engine.reference.risk.account_value.valuation import AccountValuation, value_account
from exchange.engine.reference.risk.margin_requirements.position_margin import bp_rounded_up
from exchange.engine.reference.risk.prices.asset_rates import asset_links, value_in_root
from exchange.engine.reference.state import State
from exchange.model.money.risk import BASIS_POINTS, AccountLimits, AccountType
from exchange.model.versions.rules_version import RULES_11


def backing(
    state: State, account_id: int, asset: str, before: AccountValuation, *, is_long: bool
) -> int:
    """What leaves a balance now that they are gone; negative where a margin loan goes with them.

    Spare funds raise their equity to at most their value, or twice that for a short position.
    """
    limits, after = (
        state.risk.account_limits.get(account_id),
        value_account(state, account_id, asset),
    )
    if limits is None or not limits.account_type:
        return 0
    if limits.account_type == AccountType.CASH:
        needed = before.reserved + before.owed - after.reserved - after.owed
        return max(min(needed, before.cash), 0)
    rated = before.worst - before.own.worst - (after.worst - after.own.worst)
    margin = bp_rounded_up(rated, limits.margins_bp()[0]) + before.own.initial - after.own.initial
    needed = margin + before.fees - after.fees - (before.equity - after.equity)
    if state.rules_version < RULES_11 or margin <= 0:
        return needed
    state.risk.add_cash(account_id, asset, -needed)
    spare = _share_of_spare(state, limits, asset, margin)
    state.risk.add_cash(account_id, asset, needed)
    most = (before.worst - after.worst) * (1 if is_long else 2)
    return needed + max(min(spare, most - margin), 0)


def _share_of_spare(state: State, limits: AccountLimits, asset: str, margin: int) -> int:
    """In proportion to initial margin, so that both shards are as far from a call as before."""
    if asset in asset_links(state):
        spare = free_cash(state, limits.account_id, asset)
    else:
        spare = free_margin(state, limits, asset)
    moved = max(value_in_root(state, margin, asset), 1)
    kept = max(value_collateral(state, limits.account_id, asset).initial(limits), 0)
    return bp_rounded_up(spare, moved * BASIS_POINTS // (moved + kept))
