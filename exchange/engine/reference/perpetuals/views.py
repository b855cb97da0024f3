"""Queries about perpetuals; nothing here changes the state."""

from __future__ import annotations

from exchange.engine.perpetual_views import (
    PerpetualAccountView,
    PerpetualPositionView,
    PerpetualView,
    WalletView,
)
from exchange.engine.reference.perpetuals import pools
from exchange.engine.reference.perpetuals.backstop import fund_cover
from exchange.engine.reference.perpetuals.books import PerpetualPosition, PoolId
from exchange.engine.reference.perpetuals.funding import funding_rate
from exchange.engine.reference.perpetuals.insurance import fund_balance, fund_means, removable
from exchange.engine.reference.perpetuals.liquidation import ranking
from exchange.engine.reference.state import State
from exchange.engine.stress_views import FundCoverView


def perpetual(state: State, instrument_id: int) -> PerpetualView | None:
    """One perpetual; None for any other id."""
    if (contract := state.perpetuals.contracts.get(instrument_id)) is None:
        return None
    listing = state.listings[instrument_id]
    return PerpetualView(
        contract.terms,
        contract.mark,
        contract.index_price,
        listing.supplied.until_ts_ns,
        funding_rate(contract, state.rules_version),
        contract.last_funding_rate,
        contract.next_funding_ns,
        contract.open_interest,
        fund_balance(state, listing),
        len(state.perpetuals.endangered),
    )


def fund_covers(state: State) -> list[FundCoverView]:
    """What the insurance funds can pay, by active perpetual."""
    return [
        FundCoverView(number, fund_means(state, x), fund_cover(state, x), x.instrument.currency)
        for number in sorted(state.perpetuals.contracts)
        if (x := state.listings[number]).is_active
    ]


def perpetual_account(state: State, account_id: int, *, ranked: bool) -> PerpetualAccountView:
    """An account's wallets and positions."""
    positions = state.perpetuals.of_account(account_id)
    used = {x.wallet_id for x in positions}
    used.update(x.wallet_id for x in state.perpetuals.balances.get(account_id, ()))
    wallets = [_wallet(state, PoolId(account_id, wallet_id)) for wallet_id in sorted(used)]
    return PerpetualAccountView(
        sorted(wallets, key=lambda x: x.currency),
        [_position(state, x, ranked=ranked) for x in positions],
    )


def _wallet(state: State, wallet: PoolId) -> WalletView:
    worth, spare = pools.worth_of(state, wallet), pools.available(state, wallet)
    currency = state.listings[wallet.wallet_id].instrument.currency
    return WalletView(
        worth.balance,
        state.in_perpetuals(wallet.account_id, currency) - worth.balance,
        worth.equity - worth.balance,
        worth.initial,
        worth.equity - worth.initial - worth.funding_owed - spare,
        worth.maintenance,
        max(spare, 0),
        removable(state, wallet),
        currency,
    )


def _position(state: State, position: PerpetualPosition, *, ranked: bool) -> PerpetualPositionView:
    number, qty = position.instrument_id, pools.qty_of(state, position)
    contract, value = state.listings[number].contract, abs(pools.value_of(state, position))
    worth, initial = pools.worth_of(state, position.pool), pools.initial_of(position, value)
    queue = ranking(state, number, 1 if qty > 0 else -1) if ranked and qty else []
    return PerpetualPositionView(
        number,
        position.leverage,
        position.mode,
        qty,
        pools.cost_of(state, position),
        contract.mark,
        pools.unrealised_of(state, position),
        worth.balance * position.is_isolated,
        initial,
        pools.initial_of(position, pools.worst_of(pools.orders_of(state, position))) - initial,
        contract.terms.maintenance(value),
        worth.surplus,
        pools.funding_due(state, position),
        queue.index(position) + 1 if queue else 0,
        len(queue),
        position.side,
    )
