"""The figures behind a rejection for funds: what is needed, what there is, and what uses it."""

from __future__ import annotations

from exchange.engine.reference.risk.account_limits.family_limits import family_credit
from exchange.engine.reference.risk.account_value.collateral import collateral
from exchange.engine.reference.risk.account_value.stale_positions import stale_margin
from exchange.engine.reference.risk.account_value.valuation import (
    Change,
    appraise,
    involved,
    leg_of,
)
from exchange.engine.reference.risk.margin_requirements.offsets import weight_in, weight_of
from exchange.engine.reference.risk.margin_requirements.requirements import (
    UNKNOWN_VALUE,
    Level,
    margin_of,
    secured_cash,
)
from exchange.engine.reference.risk.order_checks.order_holds import FROZEN_DETAIL, is_frozen
from exchange.engine.reference.risk.prices.asset_rates import root_of
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.notation.decimals import decimal_text
from exchange.model.reject import RejectReason as R
from exchange.model.units import CASH_DECIMALS, TEXT_MAX

NAMED_MAX = 3
_CASH_DIGITS = 8
_EXPLAINED = frozenset(
    {
        R.INSUFFICIENT_CASH,
        R.INSUFFICIENT_POSITION,
        R.INSUFFICIENT_MARGIN,
        R.CREDIT_LIMIT_EXCEEDED,
        R.ACCOUNT_IN_MARGIN_CALL,
        R.STALE_PRICE,
    }
)


def cash_text(amount: int) -> str:
    """An amount with two to eight decimals."""
    return decimal_text(amount // 10 ** (CASH_DECIMALS - _CASH_DIGITS), _CASH_DIGITS, 2)


def price_text(listing: Listing, price: int) -> str:
    """A price as it is displayed."""
    instrument = listing.instrument
    return decimal_text(price - instrument.price_offset, instrument.price_decimals)


def needs_text(what: str, needed: int, available: int, currency: str) -> str:
    """As in "the order needs 1200.00 USD, 1190.00 available"."""
    return f"{what} needs {cash_text(needed)} {currency}, {cash_text(available)} available"[
        :TEXT_MAX
    ]


def cash_shortfall(
    state: State, limits: AccountLimits, what: str, figures: tuple[int, int], currency: str
) -> str:
    """As in "the order needs 1200.00 USD, 1190.00 available; used by ABC, XYZ"."""
    text = needs_text(what, *figures, currency)
    ranked = sorted(
        (-use, listing.instrument.instrument_id, listing.instrument.symbol)
        for listing in involved(state, limits.account_id)
        if (use := _use(state, limits, listing, currency)) > 0
    )
    if ranked:
        text += "; used by " + ", ".join(symbol for *_, symbol in ranked[:NAMED_MAX])
    return text[:TEXT_MAX]


def credit_shortfall(
    state: State, limits: AccountLimits, listing: Listing, when: str, used: int
) -> str:
    """The same for credit, with the family's figures if its limit is the one exceeded."""
    what, figures = "credit", (used, limits.credit_limit)
    others, limit = family_credit(state, limits.account_id, listing)
    if others and used + others > limit:
        what += f" of {state.main_account(limits.account_id).name} and its sub-accounts"
        figures = used + others, limit
    if state.risk.shares > 1:
        what += f" on this shard (1/{state.risk.shares} of the limit)"
    root = root_of(state, listing.instrument.currency)
    return cash_shortfall(state, limits, f"{what} {when}", figures, root)


def qty_shortfall(what: str, listing: Listing, needed: int, available: int) -> str:
    """As in "the order needs 100 ABC, 40 available"."""
    decimals = listing.instrument.qty_decimals
    needs = f"{decimal_text(needed, decimals)} {listing.instrument.symbol}"
    return f"{what} needs {needs}, {decimal_text(max(available, 0), decimals)} available"


def cover_shortfall(state: State, account_id: int, underlying: Listing, change: Change) -> str:
    """How much of a share the account's short calls need, and how much is not offered.

    An option stands for the first of the shares that it delivers which is lacking.
    """
    found = []
    for share in underlying.delivered or [underlying]:
        calls = (leg_of(state, account_id, x, change) for x in share.options.values() if x.is_call)
        weight = sum(max(-leg.low, 0) * weight_in(leg.listing, share) for leg in calls)
        available = leg_of(state, account_id, share, change).low
        found.append((share, -(-weight // weight_of(share)), available))
    return qty_shortfall("covering calls", *next((x for x in found if x[1] > x[2]), found[0]))


def explain(state: State, reason: int) -> str:
    """The detail of the rejection that the pre-trade checks have just given; "" if it has none."""
    if detail := state.perpetuals.refusal:
        state.perpetuals.refusal = ""
        return detail
    if reason == R.ORDER_RATE_EXCEEDED and state.risk.shares > 1:
        return f"too many orders; each shard allows 1/{state.risk.shares} of the member's rate"
    if reason not in _EXPLAINED or state.risk.refused is None:
        return ""
    account_id, change = state.risk.refused[0], Change(*state.risk.refused[1])
    if is_frozen(state, account_id):
        return FROZEN_DETAIL
    limits, listing = state.risk.account_limits[account_id], state.listings[change.instrument_id]
    if change.value == UNKNOWN_VALUE and reason != R.INSUFFICIENT_POSITION:
        return "the instrument has no price to value the order at; give a limit"
    if reason in {R.INSUFFICIENT_CASH, R.INSUFFICIENT_POSITION}:
        return _explain_cash(state, limits, listing, change, reason)
    root = root_of(state, listing.instrument.currency)
    then = collateral(state, account_id, root, change)
    if reason in {R.INSUFFICIENT_MARGIN, R.STALE_PRICE}:
        doubt = stale_margin(state, limits, root) if reason == R.STALE_PRICE else 0
        what = "holdings at stale prices" if doubt else "this order"
        figures = (then.initial(limits) + then.fees + doubt, then.equity)
        return cash_shortfall(state, limits, f"initial margin with {what}", figures, root)
    if reason == R.CREDIT_LIMIT_EXCEEDED:
        used = then.worst + max(-then.equity, 0)
        return credit_shortfall(state, limits, listing, "with this order", used)
    if (account_id, root) not in state.risk.calls:
        return "margin is short in another currency"
    figures = (then.maintenance(limits), then.equity)
    return cash_shortfall(state, limits, "maintenance margin", figures, root)


def _explain_cash(
    state: State, limits: AccountLimits, listing: Listing, change: Change, reason: int
) -> str:
    account_id, instrument = limits.account_id, listing.instrument
    if reason == R.INSUFFICIENT_POSITION and not instrument.base_asset:
        low = leg_of(state, account_id, listing).low
        if listing.underlying or change.qty <= low:
            return cover_shortfall(state, account_id, listing, change)
        return qty_shortfall("the order", listing, change.qty, low)
    is_base = instrument.base_asset and change.side == Side.SELL
    asset = instrument.base_asset if is_base else instrument.currency
    now, then = appraise(state, account_id, asset), appraise(state, account_id, asset, change)
    figures = (then.reserved - now.reserved, max(now.cash - now.reserved - now.owed, 0))
    if then.reserved + then.owed <= then.cash:
        return "the account is in debt in another currency" if not listing.underlying else ""
    return cash_shortfall(state, limits, "the order", figures, asset)


def _use(state: State, limits: AccountLimits, listing: Listing, currency: str) -> int:
    """How much of the account's funds in a currency an instrument takes, for ranking."""
    instrument, leg = listing.instrument, leg_of(state, limits.account_id, listing)
    if instrument.base_asset == currency:
        return leg.sell_value
    if instrument.currency != currency:
        return 0
    if instrument.base_asset:
        return leg.buy_value
    if limits.account_type == AccountType.CASH:
        return leg.buy_value + secured_cash(leg)
    if limits.account_type != AccountType.MARGIN:
        return leg.worst_case()
    return margin_of(limits, leg, Level.INITIAL)
