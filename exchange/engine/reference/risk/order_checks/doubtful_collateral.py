"""R19.4, R19.7, R19.8: refuse new risk that only stale or lagging prices would cover."""

from __future__ import annotations

from exchange.engine.reference.risk.account_value.collateral import collateral
from exchange.engine.reference.risk.account_value.lagging_positions import credit_used, lag_of
from exchange.engine.reference.risk.account_value.pool_losses import only_closes, pair_loss
from exchange.engine.reference.risk.account_value.stale_positions import (
    is_exit,
    needs_stale_collateral,
    stale_margin,
)
from exchange.engine.reference.risk.account_value.valuation import Change
from exchange.engine.reference.risk.order_checks.shortfall import needs_text, price_text
from exchange.engine.reference.risk.prices.asset_rates import root_of
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.money.risk_command import AdjustCash
from exchange.model.reject import RejectReason as R
from exchange.model.units import TEXT_MAX
from exchange.model.versions.rules_version import RULES_12


def refuse_doubtful(state: State, limits: AccountLimits, change: Change, order_qty: int) -> int:
    """The reason why a change to an order of `order_qty` is refused, or 0."""
    if state.rules_version < RULES_12:
        return R.STALE_PRICE if needs_stale_collateral(state, limits, change) else 0
    is_margin = limits.account_type == AccountType.MARGIN
    if not (is_margin or limits.credit_limit) or only_closes(state, limits.account_id, change):
        return 0
    listing = state.listings[change.instrument_id]
    currency = listing.instrument.currency
    # A stop and a take-profit can reverse a position, so the lending price applies to them.
    opens = not is_exit(state, limits.account_id, change, order_qty if change.qty > 0 else 0)
    stale = stale_margin(state, limits, currency) if is_margin and opens else 0
    lag = lag_of(state, limits, currency, change, with_latest=opens)
    if not (stale or lag.listing):
        return 0
    then = collateral(state, limits.account_id, currency, change)
    spare, used = then.spare(limits), credit_used(then)
    if 0 <= spare < stale:
        return R.STALE_PRICE
    if lag.listing is None:
        return 0
    # Later checks refuse an account that is already over its limits, unless it repays in a pair.
    loses = pair_loss(state, limits.account_id, listing, change.side, change).amount > 0
    room = limits.credit_limit - used
    if is_margin and (spare >= 0 or loses) and max(spare, 0) < stale + lag.margin:
        reason, what = R.INSUFFICIENT_MARGIN, "initial margin"
        figures = then.equity - spare + stale + lag.margin, then.equity
    elif limits.credit_limit and (room >= 0 or loses) and max(room, 0) < lag.credit:
        reason, what = R.CREDIT_LIMIT_EXCEEDED, "credit"
        figures = used + lag.credit, limits.credit_limit
    else:
        return 0
    needs = needs_text(what, *figures, root_of(state, currency))
    state.perpetuals.refusal = _with_prices(state, needs, lag.listing, lag.price)
    return reason


def withdrawal_detail(state: State, command: AdjustCash, free: int) -> str:
    """The detail of a refused withdrawal: its currency, or the price that lowers `free`."""
    lacks_cash = command.amount > state.risk.balance(command.account_id, command.currency)
    if lacks_cash or command.account_id not in state.risk.margin_accounts:
        return command.currency
    lag = lag_of(state, state.risk.account_limits[command.account_id], command.currency)
    if not (lag.margin and lag.listing):
        return command.currency
    needs = needs_text("the withdrawal", command.amount, free, command.currency)
    return _with_prices(state, needs, lag.listing, lag.price)


def _with_prices(state: State, needs: str, listing: Listing, price: int) -> str:
    counted, mark = price_text(listing, price), price_text(listing, quoted_mark(listing))
    if price == far_lending_price(state, listing):
        why = f"is at {mark}, but credit is based on its lending price {counted}, which catches "
        why += "up daily or with staff approval"
    else:
        why = f"counts at {counted}, not at its valuation price {mark}, until further trading "
        why += "confirms one"
    return f"{needs}; {listing.instrument.symbol} {why}"[:TEXT_MAX]
