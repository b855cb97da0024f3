"""Pre-trade risk checks (R8) of new orders and replaces. `validation.py` sets their order.

An account without limits passes all of them. The input of checks 9 to 13, `RiskRequest`,
says what an order would add to its account's open orders. If it adds nothing, as a replace that
only reduces does, it passes them. The checks, by their numbers in R8:

- 3, 5: the restricted list (`restricted_list.py`) and the order rate (`order_rate.py`).
- 6: the account's own maximum order quantity and notional.
- 7: the collar. It applies only on the aggressive side, since a passive limit far from the market
  is no danger. A market order is checked at the far touch, and a waiting stop from its stop price.
- 9, 10: the position limit on the worst case, and the share of the average daily volume.
- 11: account type, margin call, credit, cash or securities, and initial margin.
- 12, 13: concentration in one instrument, and a pattern day trader's minimum equity.

Two orders of an OCO on one side are checked as they are reserved (`reservations.py`): the second
adds only its excess over the first.

An order that neither raises the exposure nor opens a position passes checks 11 to 13, so an account
can always reduce. Under a margin call it can do nothing else. The same holds while it has a deficit
in another currency, because it could lose its funds in this one to a colluding account.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from exchange.engine.reference.accounts.commissions import commission_reserve
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.fences.orders import awaited_by_order
from exchange.engine.reference.orders.identity import linked_order
from exchange.engine.reference.risk.account_limits.day_trades import (
    DAY_TRADER_EQUITY_MIN,
    DAY_TRADES_ALLOWED,
)
from exchange.engine.reference.risk.account_limits.limits_in_force import position_limit
from exchange.engine.reference.risk.account_limits.order_rate import is_rate_exceeded
from exchange.engine.reference.risk.account_limits.restricted_list import is_restricted
from exchange.engine.reference.risk.account_limits.sub_account_limits import (
    exceeds_main_order_qty,
    family_position_breach,
    hedge_side_breach,
    is_over_family_credit,
)
from exchange.engine.reference.risk.account_value.collateral import (
    has_deficit_elsewhere,
    value_collateral,
)
from exchange.engine.reference.risk.account_value.valuation import (
    AccountValuation,
    ExposureChange,
    held_qty,
    missing_call_cover,
    open_quantities,
    position_less_reduce_only,
    value_account,
)
from exchange.engine.reference.risk.kill_switches.reduce_only_accounts import reduce_only_breach
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    UNKNOWN_VALUE,
    bp_rounded_up,
    counts_slippage,
)
from exchange.engine.reference.risk.order_checks.limit_details import (
    note_account_qty,
    note_account_value,
    note_daily_volume,
    note_main_account_qty,
    note_position,
    note_rate,
)
from exchange.engine.reference.risk.order_checks.order_holds import (
    frozen_reason,
    is_frozen,
    is_held,
)
from exchange.engine.reference.risk.order_checks.pair_funds import refuse_pair_funds
from exchange.engine.reference.risk.order_checks.price_protection import (
    order_protection,
    risk_check_price,
)
from exchange.engine.reference.risk.order_checks.rejection_details import needs_text
from exchange.engine.reference.risk.order_checks.static_band_and_collar import breaks_collar
from exchange.engine.reference.risk.order_checks.unconfirmed_prices import refuse_at_worst_prices
from exchange.engine.reference.risk.prices.asset_rates import root_currency
from exchange.engine.reference.risk.prices.marks import closing_range
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import AssetClass, OrderFlag, OrdType, Phase, Side
from exchange.model.market.fences import fence_detail
from exchange.model.money.risk import BASIS_POINTS, AccountFlag, AccountLimits, AccountType
from exchange.model.orders.terms import OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.versions.rules_version import RULES_9, RULES_10

_BUY = Side.BUY.value
_PEGGED = OrdType.PEGGED.value
_CONTINUOUS = Phase.CONTINUOUS.value
_CASH = AccountType.CASH.value
_MARGIN = AccountType.MARGIN.value
_FUTURE = AssetClass.FUTURE.value


class RiskRequest(NamedTuple):
    """A new order or replace as the pre-trade checks see it: what it adds to an account's risk.

    Attributes:
        order_qty: the quantity of the whole order.
        change: what it adds to the open orders. It is zero or negative where it asks for less.
        price: the price at which the order is reserved.
        is_stop_loss: whether it is a stop to buy an option near its stop price (R16.2).
        flags: those of a new or replaced order, and 0 when the engine extends an order.
    """

    member_id: int
    account_id: int
    listing: Listing
    order_qty: int
    change: ExposureChange
    price: int
    is_stop_loss: bool = False
    flags: int = 0

    def adds_nothing(self, state: State) -> bool:
        """Whether it adds no risk. Where slippage needs margin, a sale's lower limit does add."""
        if self.change.side != _BUY and _counts_slippage(state, self.account_id, self.listing):
            return False
        return self.is_less

    @property
    def is_less(self) -> bool:
        """Whether it raises neither the quantity nor the value."""
        return self.change.qty <= 0 and self.change.value <= 0


class ReplaceTarget(NamedTuple):
    """The total quantity, price and terms that a replace request would give a live order."""

    order_qty: int
    price: int
    terms: OrderTerms


def is_order_restricted(state: State, _listing: Listing, order: NewOrder) -> bool:
    """Whether the restricted list covers a new order (R8.3)."""
    return is_restricted(state, order.member_id, order.account_id, order.instrument_id)


def is_over_account_qty(
    state: State, listing: Listing, order: NewOrder, _terms: OrderTerms
) -> bool:
    """Whether an order exceeds its account's maximum order quantity (R8.6). If so, note it."""
    limits = state.risk.account_limits.get(order.account_id)
    decimals = listing.instrument.qty_decimals
    if limits is None or not limits.is_order_too_large(order.order_qty, decimals):
        return False
    note_account_qty(state, listing, limits, order.order_qty)
    return True


def is_over_account_notional(
    state: State, listing: Listing, order: NewOrder, terms: OrderTerms
) -> bool:
    """Whether an order at its worst price exceeds its account's maximum (R8.6). If so, note it."""
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None or not limits.max_order_notional:
        return False
    worst_price, _ = order_protection(state, listing, order, terms)
    value = worst_price * order.order_qty * listing.scale
    if value <= limits.max_order_notional:
        return False
    note_account_value(state, listing, limits, value)
    return True


def is_outside_collar(state: State, listing: Listing, order: NewOrder, terms: OrderTerms) -> bool:
    """Whether an order's limit, or a market order's far touch, is beyond the collar (R8.7)."""
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None:
        return False
    price = order.price
    is_checked_on_release = terms.stop_price and state.rules_version >= RULES_10
    if not (price or is_checked_on_release) and listing.phase == _CONTINUOUS:
        price = listing.book.opposite(order.side).best_price()
    return breaks_collar(state, limits, order, price, terms.stop_price)


def refuse_exposure(state: State, ask: RiskRequest, *, is_request: bool = True) -> int:
    """Run checks R8.9 to R8.13. Return the reject reason, or 0 if they pass.

    `is_request` is false when the engine extends an order that it has already accepted.
    """
    limits = state.risk.account_limits.get(ask.account_id)
    if limits is None or ask.adds_nothing(state):
        return 0
    reason = _refuse_fenced(state, limits, ask) if is_request else 0
    reason = (
        reason
        or _refuse_commission(state, limits, ask)
        or _refuse_by_account_status(state, limits, ask)
        or _refuse_position_or_funds(state, limits, ask)
    )
    if reason and state.rules_version >= RULES_10:
        state.risk.refused = (ask.account_id, ask.change)  # for the rejection's detail
    return reason


def _refuse_fenced(state: State, limits: AccountLimits, request: RiskRequest) -> int:
    """Reject an order of an account that waits for clearing to book an event (R20.3).

    Perpetuals are exempt, because they have their own wallets, which no such event touches.
    """
    if request.account_id not in state.fences.of_account or request.listing.perpetual:
        return 0
    spends_cash = limits.account_type == _CASH and request.change.side == _BUY
    reduces = not (spends_cash or _exceeds_position(state, request))
    event = awaited_by_order(state, request.account_id, request.listing, reduces=reduces)
    if not event:
        return 0
    state.perpetuals.refusal = fence_detail(event)
    return R.AWAITS_CLEARING


def _refuse_commission(state: State, limits: AccountLimits, request: RiskRequest) -> int:
    """Reject a cash account's buy that leaves too little cash for commissions (R20.7).

    A buy that lacks cash even without commissions is left to the later checks.
    """
    if limits.account_type != _CASH or request.change.side != _BUY or request.listing.is_future:
        return 0
    currency = request.listing.instrument.currency
    commission = commission_reserve(state, request.account_id, currency, request.change)
    if not commission:
        return 0
    after = value_account(state, request.account_id, currency, request.change)
    free_cash = after.cash - after.reserved - after.owed
    if not 0 <= free_cash < commission or _buys_back(state, request):
        return 0
    needed = after.reserved + commission
    available = after.cash - after.owed
    state.perpetuals.refusal = needs_text("buying with commission", needed, available, currency)
    return R.INSUFFICIENT_CASH


def _refuse_by_account_status(state: State, limits: AccountLimits, request: RiskRequest) -> int:
    """Run the checks that only some accounts have.

    Those accounts are frozen (R16.10), reduce-only (R9.6), in a family (R8.14) or in hedge mode
    (R18.13).
    """
    account_id = request.account_id
    listing = request.listing
    change = request.change
    if is_frozen(state, account_id):
        return frozen_reason(limits, change.side)
    sign = 1 if change.side == _BUY else -1
    signed_qty = sign * max(change.qty, 0)
    if request.flags & OrderFlag.REDUCE_ONLY:
        if (
            account_id in state.risk.reduce_only_accounts
        ):  # its other orders make room after this command
            state.moved.add((account_id, change.instrument_id))
    elif detail := reduce_only_breach(state, account_id, listing, signed_qty):
        state.perpetuals.refusal = detail
        return R.ACCOUNT_REDUCE_ONLY
    if signed_qty and exceeds_main_order_qty(state, account_id, listing, request.order_qty):
        note_main_account_qty(state, listing, account_id, request.order_qty)
        return R.ABOVE_MAX_ORDER_QTY
    detail = family_position_breach(state, account_id, listing, signed_qty)
    if not detail:
        detail = hedge_side_breach(state, account_id, listing, signed_qty)
    if detail:
        state.perpetuals.refusal = detail
        return R.POSITION_LIMIT_EXCEEDED
    if is_over_family_credit(state, account_id, listing, change):
        return R.CREDIT_LIMIT_EXCEEDED
    return 0


def _refuse_position_or_funds(state: State, limits: AccountLimits, request: RiskRequest) -> int:
    """Run the position checks, and then value the account for the checks of its funds."""
    for fails_position_check, reject_reason in _POSITION_CHECKS:
        if fails_position_check(state, limits, request):
            return reject_reason
    if request.listing.perpetual:  # R18.6 replaces the checks of funds
        return 0
    if reason := refuse_at_worst_prices(state, limits, request.change, request.order_qty):
        return reason
    if request.listing.instrument.base_asset:
        return refuse_pair_funds(state, limits, request.change)
    currency = request.listing.instrument.currency
    before = value_account(state, request.account_id, currency)
    after = value_account(state, request.account_id, currency, request.change)
    adds_risk = after.worst > before.worst or _opens(state, request)
    initial_margin = 0
    if limits.account_type == _MARGIN:
        raises_margin = _initial_margin(after, limits) > _initial_margin(before, limits)
        adds_risk = adds_risk or (raises_margin and not request.is_stop_loss)
        # A margin account is checked on its whole pool of assets (R13.3).
        pool = value_collateral(state, request.account_id, currency, request.change)
        initial_margin = pool.initial(limits)
        after = after._replace(
            equity=pool.equity, worst=pool.worst, worst_of_one=pool.worst_of_one, fees=pool.fees
        )
    case = FundsCheckInput(state, limits, request, after, adds_risk, initial_margin)
    for fails_funds_check, reject_reason in _FUNDS_CHECKS:
        if fails_funds_check(case):
            return reject_reason
    return 0


def _initial_margin(valuation: AccountValuation, limits: AccountLimits) -> int:
    initial_bp, _ = limits.margins_bp()
    return bp_rounded_up(valuation.worst - valuation.own.worst, initial_bp) + valuation.own.initial


def _is_stop_loss(listing: Listing, side: int, price: int, stop_price: int) -> bool:
    """Whether an order is a stop to buy an option, with any limit near its stop price.

    It will trade near that price, so its distance from today's mark is no loss.
    """
    is_near = price <= stop_price + closing_range(listing, stop_price)
    return bool(listing.underlying and stop_price) and side == _BUY and is_near


def _counts_slippage(state: State, account_id: int, listing: Listing) -> bool:
    return account_id in state.risk.margin_accounts and counts_slippage(listing)


def refuse_new_exposure(state: State, listing: Listing, order: NewOrder, terms: OrderTerms) -> int:
    """Run checks R8.9 to R8.13 on a new order. Return the reject reason or 0.

    The terms of a trailing stop have its first stop price. A bracket exit passes, because it is
    checked when its entry fills (R3.7).
    """
    if order.account_id not in state.risk.account_limits or terms.parent_cl_ord_id:
        return 0
    worst_price = order_protection(state, listing, order, terms).worst
    qty = order.order_qty
    if order.price and _counts_slippage(state, order.account_id, listing):
        worst_price = order.price
    linked = linked_order(state, order, terms.oco_cl_ord_id) if worst_price else None
    twin = linked if linked and linked.side == order.side else None
    added_qty, added_notional = added_exposure((qty, worst_price * qty), (0, 0), twin)
    added_value = added_notional * listing.scale if worst_price else UNKNOWN_VALUE
    change = ExposureChange(order.instrument_id, order.side, added_qty, added_value, 1)
    change = cap_reduce_only(state, order, twin, change)
    is_stop_loss = _is_stop_loss(listing, order.side, order.price, terms.stop_price)
    request = RiskRequest(
        order.member_id,
        order.account_id,
        listing,
        qty,
        change,
        worst_price,
        is_stop_loss,
        order.flags,
    )
    return refuse_exposure(state, request)


def refuse_replace(
    state: State,
    order: Order,
    asked: ReplaceTarget,
    session_id: int,
    converted: NewOrder | None = None,
) -> int:
    """Run checks R8.3, R8.5 to R8.7 and R8.9 to R8.13 on a replace. Return the reason or 0.

    A replace that only lowers the quantity passes. `converted` is the order with its new type or
    time in force, if it gets one.
    """
    order_qty, price, terms = asked
    listing = state.listings[order.instrument_id]
    if is_held(state, order):
        return R.RESTRICTED
    changes_only_qty = price == order.price and terms == order.terms and not converted
    if changes_only_qty and order_qty <= order.order_qty:
        return 0
    if is_restricted(state, order.member_id, order.account_id, order.instrument_id):
        return R.RESTRICTED
    if is_rate_exceeded(state, order.account_id, session_id):
        note_rate(state, order.account_id)
        return R.ORDER_RATE_EXCEEDED
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None:
        return 0
    if order_qty > order.order_qty and limits.is_order_too_large(
        order_qty, listing.instrument.qty_decimals
    ):
        note_account_qty(state, listing, limits, order_qty)
        return R.ABOVE_MAX_ORDER_QTY
    has_limit = price and order.ord_type != _PEGGED
    if has_limit:
        worst_price = risk_check_price(listing, order.side, price)
    else:
        worst_price = order_protection(state, listing, converted or order, terms).worst
    notional = worst_price * order_qty
    is_too_large = 0 < limits.max_order_notional < notional * listing.scale
    if is_too_large and notional > order.reserved_price() * order.order_qty:
        note_account_value(state, listing, limits, notional * listing.scale)
        return R.ABOVE_MAX_ORDER_NOTIONAL
    stop_price = terms.stop_price if order.is_waiting or order.is_suspended else 0
    changes_price = price != order.price or terms.stop_price != order.terms.stop_price
    if changes_price and breaks_collar(state, limits, order, price, stop_price):
        return R.PRICE_OUTSIDE_COLLAR
    if order.is_suspended:  # a bracket exit reserves nothing until its entry fills
        return 0
    if has_limit and _counts_slippage(state, order.account_id, listing):
        worst_price = price
    open_qty = max(order_qty - order.cum_qty, 0)
    before = (order.leaves_qty, order.open_value())
    twin = state.twin_of(order)
    added_qty, added_notional = added_exposure((open_qty, worst_price * open_qty), before, twin)
    is_unpriced = added_qty > 0 and not worst_price
    added_value = UNKNOWN_VALUE if is_unpriced else added_notional * listing.scale
    change = ExposureChange(order.instrument_id, order.side, added_qty, added_value)
    change = cap_reduce_only(state, order, twin, change)
    is_stop_loss = _is_stop_loss(listing, order.side, price, terms.stop_price)
    request = RiskRequest(
        order.member_id,
        order.account_id,
        listing,
        order_qty,
        change,
        worst_price,
        is_stop_loss,
        order.flags,
    )
    return refuse_exposure(state, request)


def refuse_extension(
    state: State, order: NewOrder | Order, more: tuple[int, int], price: int
) -> int:
    """Run checks R8.9 to R8.13 when the engine extends an order up to a price.

    `more` is the added quantity and notional, in price units. Return the reject reason or 0.
    """
    listing = state.listings[order.instrument_id]
    qty, notional = more
    is_new = isinstance(order, NewOrder) or order.is_suspended
    change = ExposureChange(
        order.instrument_id, order.side, qty, notional * listing.scale, int(is_new)
    )
    stop_price = order.terms.stop_price if isinstance(order, Order) else 0
    is_stop_loss = _is_stop_loss(listing, order.side, order.price, stop_price)
    request = RiskRequest(
        order.member_id, order.account_id, listing, qty, change, price, is_stop_loss
    )
    # No rejection reports this check, so it must not leave a detail behind.
    previous_detail = state.perpetuals.refusal
    reason = refuse_exposure(state, request, is_request=False)
    state.perpetuals.refusal = previous_detail
    return reason


def cap_reduce_only(
    state: State, order: NewOrder | Order, twin: Order | None, change: ExposureChange
) -> ExposureChange:
    """Cap what a reduce-only order adds at the position that other such orders leave.

    In hedge mode it adds nothing, because `open_quantities` does not count it.
    """
    flags = order.flags & twin.flags if twin else order.flags
    if state.rules_version < RULES_9 or not flags & OrderFlag.REDUCE_ONLY:
        return change
    if state.is_hedged(order.account_id, order.instrument_id):
        return change._replace(qty=0)
    remaining_qty = position_less_reduce_only(state, order.account_id, order.instrument_id)
    return change._replace(qty=min(change.qty, remaining_qty) - min(remaining_qty, 0))


def reserve_new_order(state: State, listing: Listing, order: Order, command: NewOrder) -> None:
    """Fix an accepted order's protection price if it has no limit, and reserve for it (R8.11)."""
    if not order.price:
        order.worst_price, order.cap_price = order_protection(state, listing, command)
    state.reserve(order)


def added_exposure(
    now: tuple[int, int], former: tuple[int, int], twin: Order | None
) -> tuple[int, int]:
    """What an order adds to the reservations when it goes from `former` to `now`.

    All three are a quantity and a notional in price units. What the order shares with its OCO
    `twin` is reserved only once.
    """
    new_qty, new_notional = now
    old_qty, old_notional = former
    twin_qty = twin_notional = 0
    if twin is not None:
        twin_qty = twin.leaves_qty
        twin_notional = twin.open_value()
    added_qty = max(new_qty, twin_qty) - max(old_qty, twin_qty)
    added_notional = max(new_notional, twin_notional) - max(old_notional, twin_notional)
    return added_qty, added_notional


class FundsCheckInput(NamedTuple):
    """The input of the pre-trade checks on credit, cash and margin (R8.11 to R8.13).

    Attributes:
        ask: the order or replace that is checked.
        then: the account's valuation with it.
        raises: whether it raises the exposure or the margin, or opens a position.
        initial: a margin account's initial margin with it.
    """

    state: State
    limits: AccountLimits
    ask: RiskRequest
    then: AccountValuation
    raises: bool
    initial: int


def _is_position_too_large(state: State, limits: AccountLimits, request: RiskRequest) -> bool:
    if not limits.max_position or request.change.qty <= 0:
        return False
    account_id = request.account_id
    position = held_qty(state, account_id, request.listing)
    buy_qty, sell_qty = open_quantities(state, account_id, request.change.instrument_id)
    if request.change.side == _BUY:
        worst_position = position + buy_qty + request.change.qty
    else:
        worst_position = sell_qty + request.change.qty - position
    limit = position_limit(state, limits, request.listing)
    if worst_position <= limit:
        return False
    note_position(state, request.listing, limit, worst_position)
    return True


def _is_impact_too_large(state: State, limits: AccountLimits, request: RiskRequest) -> bool:
    """Whether an order exceeds the account's share of the average daily volume (R8.10)."""
    adv_qty = state.risk.adv_qty.get(request.change.instrument_id, 0)
    if not adv_qty or not limits.adv_bp or request.change.qty <= 0:
        return False
    if request.order_qty * BASIS_POINTS <= adv_qty * limits.adv_bp:
        return False
    note_daily_volume(state, request.listing, adv_qty, limits.adv_bp, request.order_qty)
    return True


def _opens_future_for_cash(state: State, limits: AccountLimits, request: RiskRequest) -> bool:
    """Whether a cash account would open a position in a dated future."""
    is_dated_future = _is_future(request) and not request.listing.perpetual
    return limits.account_type == _CASH and is_dated_future and _opens(state, request)


def _is_future(request: RiskRequest) -> bool:
    return request.listing.instrument.asset_class == _FUTURE


def _opens(state: State, request: RiskRequest) -> bool:
    """Whether a request adds quantity that could open or increase a position."""
    return request.change.qty > 0 and _exceeds_position(state, request)


def _exceeds_position(state: State, request: RiskRequest) -> bool:
    """Whether a request and the open orders of its side exceed the position that they close."""
    account_id = request.account_id
    instrument_id, side, added_qty, _, _ = request.change
    position = held_qty(state, account_id, request.listing)
    buy_qty, sell_qty = open_quantities(state, account_id, instrument_id)
    if side == _BUY:
        return buy_qty + added_qty > -position
    return sell_qty + added_qty > position


_POSITION_CHECKS: tuple[tuple[Callable[[State, AccountLimits, RiskRequest], bool], R], ...] = (
    (_is_position_too_large, R.POSITION_LIMIT_EXCEEDED),
    (_is_impact_too_large, R.MARKET_IMPACT_TOO_LARGE),
    (_opens_future_for_cash, R.ACCOUNT_TYPE_NOT_ALLOWED),
)


def _is_in_margin_call(case: FundsCheckInput) -> bool:
    if not case.raises:
        return False
    account_id = case.ask.account_id
    root = root_currency(case.state, case.ask.listing.instrument.currency)
    if (account_id, root) in case.state.risk.calls:
        return True
    return case.limits.account_type == _MARGIN and has_deficit_elsewhere(
        case.state, account_id, root
    )


def _is_over_credit(case: FundsCheckInput) -> bool:
    # Losses use credit too. Otherwise a colluding account could win the limit again and again.
    used_credit = case.then.worst + max(-case.then.equity, 0)
    return case.raises and 0 < case.limits.credit_limit < used_credit


def _lacks_cash(case: FundsCheckInput) -> bool:
    """Whether a cash account cannot pay for a buy, or cannot secure a put that it writes."""
    request = case.ask
    after = case.then
    if case.limits.account_type != _CASH or _is_future(request):
        return False
    is_put = bool(request.listing.underlying) and not request.listing.is_call
    if request.change.side != _BUY:
        if not (is_put and _opens(case.state, request)):
            return False
    elif request.change.value <= 0:
        return False
    elif _buys_back(case.state, request):
        if not is_put:
            return after.reserved > after.cash
        # The cash that secures a put can buy it back, for at most its strike.
        strike = request.listing.instrument.option.strike_price
        return request.price > strike or after.reserved - after.secured > after.cash
    # If a bust has left the account owing securities, the cash to buy them back buys nothing else.
    currency = request.listing.instrument.currency
    has_other_debt = has_deficit_elsewhere(case.state, request.account_id, currency)
    return has_other_debt or after.reserved + after.owed > after.cash


def _buys_back(state: State, request: RiskRequest) -> bool:
    """Whether a buy and the account's other open buys only cover a short position."""
    account_id = request.account_id
    instrument_id = request.change.instrument_id
    buy_qty = state.risk.exposures.of(account_id, instrument_id).buy_qty + request.change.qty
    return buy_qty <= -state.position(account_id, instrument_id)


def _lacks_securities(case: FundsCheckInput) -> bool:
    """Whether a cash account's sale would be short, or would leave a written call uncovered."""
    if case.limits.account_type != _CASH or case.ask.change.side == _BUY:
        return False
    state = case.state
    request = case.ask
    listing = request.listing
    opens = _opens(state, request)
    if listing.underlying:
        affects_cover = opens and listing.is_call
    elif opens:
        return True
    else:
        affects_cover = request.change.qty > 0 and bool(listing.options)
    return (
        affects_cover and missing_call_cover(state, request.account_id, listing, request.change) > 0
    )


def _lacks_margin(case: FundsCheckInput) -> bool:
    if case.limits.account_type != _MARGIN or not case.raises:
        return False
    return case.then.equity - case.then.fees < case.initial


def _is_concentrated(case: FundsCheckInput) -> bool:
    if not case.limits.concentration_bp or not case.raises:
        return False
    allowed = case.then.equity * case.limits.concentration_bp
    return case.then.instrument_exposure * BASIS_POINTS > allowed


def _is_over_day_trades(case: FundsCheckInput) -> bool:
    if not case.limits.flags & AccountFlag.PATTERN_DAY_TRADER or not case.raises:
        return False
    if case.state.rules_version >= RULES_9 and case.ask.listing.instrument.currency != "USD":
        return False
    count = case.state.risk.day_trade_count(case.ask.account_id)
    return count >= DAY_TRADES_ALLOWED and case.then.equity < DAY_TRADER_EQUITY_MIN


_FUNDS_CHECKS: tuple[tuple[Callable[[FundsCheckInput], bool], R], ...] = (
    (_is_in_margin_call, R.ACCOUNT_IN_MARGIN_CALL),
    (_is_over_credit, R.CREDIT_LIMIT_EXCEEDED),
    (_lacks_cash, R.INSUFFICIENT_CASH),
    (_lacks_securities, R.INSUFFICIENT_POSITION),
    (_lacks_margin, R.INSUFFICIENT_MARGIN),
    (_is_concentrated, R.CONCENTRATION_EXCEEDED),
    (_is_over_day_trades, R.DAY_TRADE_LIMIT_REACHED),
)
