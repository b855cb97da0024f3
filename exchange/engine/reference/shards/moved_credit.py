"""R15.6: the credit that a moving symbol takes along, and whether its new shard allows that.

An import is judged before the instrument exists there, so the export values it. The figures of an
account travel as a `MovedAccount` whose `cost` is the exposure and whose `cash` is the equity.
"""

from __future__ import annotations

from collections.abc import Sequence

from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.lagging_positions import price_lag_charge
from exchange.engine.reference.risk.account_value.valuation import AccountValuation, value_account
from exchange.engine.reference.risk.order_checks.rejection_details import cash_text
from exchange.engine.reference.risk.prices.asset_rates import (
    display_unit_price,
    to_root,
    value_in_root,
)
from exchange.engine.reference.shards.parcel import MovedAccount
from exchange.engine.reference.state import Listing, State
from exchange.model.market.instrument import Instrument
from exchange.model.units import TEXT_MAX
from exchange.model.versions.rules_version import RULES_12


def moved_credit(
    state: State, listing: Listing, row: MovedAccount, before: list[AccountValuation]
) -> MovedAccount | None:
    """The figures of a limited account whose holding, orders and funds have just been taken out."""
    limits, instrument = state.risk.account_limits.get(row.account_id), listing.instrument
    is_divided = state.risk.shard_count > 1 and state.rules_version >= RULES_12
    if not (is_divided and before and limits and limits.credit_limit):
        return None
    after = value_account(state, row.account_id, instrument.currency)
    exposure, equity = before[0].worst - after.worst, before[0].equity - after.equity
    if instrument.base_asset:  # orders in a pair use credit for what their funds do not cover
        coins = (
            before[1].reserved
            - value_account(state, row.account_id, instrument.base_asset).reserved
        )
        exposure += max(before[0].reserved - after.reserved - row.cash, 0)
        exposure += to_root(max(coins - row.base, 0), display_unit_price(listing))
    if exposure <= 0 <= equity:
        return None
    return MovedAccount(row.account_id, row.member_id, 0, exposure, 0, 0, equity, 0)


def above_credit_share(state: State, instrument: Instrument, rows: Sequence[MovedAccount]) -> str:
    """Why these figures would take an account or its family above its credit share, or ""."""
    arriving, checked = {row.account_id: row for row in rows}, set[int]()

    def problem(account_id: int, counted: list[int]) -> str:
        limits = state.risk.account_limits.get(account_id)
        if not (limits and limits.credit_limit):
            return ""
        used = sum(_used(state, one, instrument, arriving.get(one)) for one in counted)
        if used <= limits.credit_limit:
            return ""
        account = state.accounts[account_id]
        return (
            f"{state.members[account.member_id].name}/{account.name} would use {cash_text(used)} "
            f"of credit on the new shard, but its share is {cash_text(limits.credit_limit)}; "
            "raise its limit, or have it reduce"
        )[:TEXT_MAX]

    for account_id in arriving:
        if detail := problem(account_id, [account_id]):
            return detail
        main_id = state.main_account(account_id).account_id
        if main_id not in checked and (others := state.relatives(main_id)):
            checked.add(main_id)
            if detail := problem(main_id, [main_id, *others]):
                return detail
    return ""


def _used(state: State, account_id: int, instrument: Instrument, row: MovedAccount | None) -> int:
    """The credit in use, as R8.11 would count it for an order in the instrument."""
    currency, limits = instrument.currency, state.risk.account_limits.get(account_id)
    worst, equity = (row.cost, row.cash) if row else (0, 0)
    if instrument.base_asset or account_id in state.risk.margin_accounts:
        pool = value_collateral(state, account_id, currency)
        worst = pool.worst + value_in_root(state, worst, currency)
        equity = pool.equity + value_in_root(state, equity, currency)
    else:
        worth = value_account(state, account_id, currency)
        worst, equity = worst + worth.worst, equity + worth.equity
    return (
        worst
        + max(-equity, 0)
        + (price_lag_charge(state, limits, currency).credit if limits else 0)
    )
