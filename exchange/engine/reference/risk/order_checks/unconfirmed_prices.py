"""Pre-trade check that rejects new risk which only stale or unconfirmed prices would cover.

The rules are R19.4 for stale prices, R19.7 for latest prices and R19.8 for lending prices.
"""

from __future__ import annotations

from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.lagging_positions import (
    credit_used,
    price_lag_charge,
)
from exchange.engine.reference.risk.account_value.pool_lending_losses import (
    pair_order_loss,
    side_only_closes,
)
from exchange.engine.reference.risk.account_value.stale_positions import (
    is_exit_order,
    needs_stale_collateral,
    stale_margin,
)
from exchange.engine.reference.risk.account_value.valuation import ExposureChange
from exchange.engine.reference.risk.order_checks.rejection_details import needs_text, price_text
from exchange.engine.reference.risk.prices.asset_rates import root_currency
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.money.risk_command import AdjustCash
from exchange.model.reject import RejectReason as R
from exchange.model.units import TEXT_MAX
from exchange.model.versions.rules_version import RULES_12


def refuse_at_worst_prices(
    state: State, limits: AccountLimits, change: ExposureChange, order_qty: int
) -> int:
    """Check a change to an order of `order_qty` at those prices. Return the reject reason or 0."""
    if state.rules_version < RULES_12:
        return R.STALE_PRICE if needs_stale_collateral(state, limits, change) else 0
    is_margin = limits.account_type == AccountType.MARGIN
    if not (is_margin or limits.credit_limit) or side_only_closes(state, limits.account_id, change):
        return 0
    listing = state.listings[change.instrument_id]
    currency = listing.instrument.currency
    # An exit is exempt from stale and latest prices. The lending price still applies to it, since a
    # stop and a take-profit together can reverse a position.
    opens = not is_exit_order(state, limits.account_id, change, order_qty if change.qty > 0 else 0)
    stale_charge = stale_margin(state, limits, currency) if is_margin and opens else 0
    lag = price_lag_charge(state, limits, currency, change, with_latest=opens)
    if not (stale_charge or lag.listing):
        return 0
    after = value_collateral(state, limits.account_id, currency, change)
    spare_margin = after.spare(limits)
    used_credit = credit_used(after)
    if 0 <= spare_margin < stale_charge:
        return R.STALE_PRICE
    if lag.listing is None:
        return 0
    # An account that is already over its limits is left to the later checks. They let it repay a
    # debt in a spot pair, so an order that loses at the lending prices is rejected here.
    loses = pair_order_loss(state, limits.account_id, listing, change.side, change).amount > 0
    spare_credit = limits.credit_limit - used_credit
    margin_charge = stale_charge + lag.margin
    if is_margin and (spare_margin >= 0 or loses) and max(spare_margin, 0) < margin_charge:
        reason = R.INSUFFICIENT_MARGIN
        subject = "initial margin"
        needed = after.equity - spare_margin + margin_charge
        available = after.equity
    elif limits.credit_limit and (spare_credit >= 0 or loses) and max(spare_credit, 0) < lag.credit:
        reason = R.CREDIT_LIMIT_EXCEEDED
        subject = "credit"
        needed = used_credit + lag.credit
        available = limits.credit_limit
    else:
        return 0
    shortfall = needs_text(subject, needed, available, root_currency(state, currency))
    state.perpetuals.refusal = _with_prices(state, shortfall, lag.listing, lag.price)
    return reason


def withdrawal_detail(state: State, command: AdjustCash, free: int) -> str:
    """The detail of a rejected withdrawal: its currency, or the price that lowers `free`."""
    lacks_cash = command.amount > state.risk.balance(command.account_id, command.currency)
    if lacks_cash or command.account_id not in state.risk.margin_accounts:
        return command.currency
    lag = price_lag_charge(state, state.risk.account_limits[command.account_id], command.currency)
    if not (lag.margin and lag.listing):
        return command.currency
    shortfall = needs_text("the withdrawal", command.amount, free, command.currency)
    return _with_prices(state, shortfall, lag.listing, lag.price)


def _with_prices(state: State, shortfall: str, listing: Listing, price: int) -> str:
    """Append to a shortfall's text the price at which an instrument counts, and why."""
    counted_price = price_text(listing, price)
    mark = price_text(listing, valuation_price(listing))
    if price == far_lending_price(state, listing):
        explanation = (
            f"is at {mark}, but credit is based on its lending price {counted_price}, "
            "which catches up daily or with staff approval"
        )
    else:
        explanation = (
            f"counts at {counted_price}, not at its valuation price {mark}, "
            "until further trading confirms one"
        )
    return f"{shortfall}; {listing.instrument.symbol} {explanation}"[:TEXT_MAX]
