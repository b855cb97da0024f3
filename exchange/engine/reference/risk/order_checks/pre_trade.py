"""R8: the pre-trade checks on money, positions and rates, ordered by `validation.py`.

An account without limits passes all of them. What an order would add to the open orders of its
account is an `Ask`; one that adds nothing (a replace that only reduces) is refused by none of the
checks 9 to 13. Checks:

- 3, 5: restricted list (`restrict.py`) and order rate (`rate.py`).
- 6: the account's own maximum order quantity and notional.
- 7: collar, only towards the other side: a limit that waits far away is no danger. A market order
  is checked at the far touch, and a waiting stop from its stop price.
- 9, 10: position limit on the worst case, and share of the average daily volume.
- 11: account type, margin call, credit, cash or securities, initial margin.
- 12, 13: concentration in one instrument, and the pattern day trader's minimum equity.

Two orders of an OCO on one side are asked for as they are reserved (`exposure.py`): the second adds
what it has beyond the first.

Checks 11 to 13 let pass what neither raises the worst case nor opens a position: an account can
always reduce. In a margin call it can do nothing else. The same holds while it owes in another
currency: what it has in this one it could lose to a friend.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from exchange.engine.reference.accounts.commissions import commission_reserve
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.fences.orders import awaited_by_order
from exchange.engine.reference.orders.identity import linked_order
from exchange.engine.reference.risk.account_limits.family_limits import (
    above_family_position,
    above_side_limit,
    is_above_main_qty,
    is_over_family_credit,
)
from exchange.engine.reference.risk.account_limits.limits_in_force import position_limit
from exchange.engine.reference.risk.account_limits.rate import is_rate_exceeded
from exchange.engine.reference.risk.account_limits.restrict import is_restricted
from exchange.engine.reference.risk.account_value.collateral import collateral, owes_elsewhere
from exchange.engine.reference.risk.account_value.valuation import (
    Change,
    Worth,
    appraise,
    held_qty,
    open_quantities,
    uncovered,
    unexited_qty,
)
from exchange.engine.reference.risk.kill_switches.reduce_only_accounts import would_open
from exchange.engine.reference.risk.margin_requirements.requirements import (
    UNKNOWN_VALUE,
    counts_slippage,
    share,
)
from exchange.engine.reference.risk.order_checks.doubtful_collateral import refuse_doubtful
from exchange.engine.reference.risk.order_checks.entry_bands import breaks_collar
from exchange.engine.reference.risk.order_checks.order_holds import (
    frozen_reason,
    is_frozen,
    is_held,
)
from exchange.engine.reference.risk.order_checks.pair_funds import refuse_pair_funds
from exchange.engine.reference.risk.order_checks.price_protection import judged_at, reach_of
from exchange.engine.reference.risk.order_checks.shortfall import needs_text
from exchange.engine.reference.risk.prices.asset_rates import root_of
from exchange.engine.reference.risk.prices.marks import closing_range
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import AssetClass, OrderFlag, OrdType, Phase, Side
from exchange.model.market.fences import fence_detail
from exchange.model.money.risk import BASIS_POINTS, AccountFlag, AccountLimits, AccountType
from exchange.model.orders.terms import OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.units import CASH_SCALE
from exchange.model.versions.rules_version import RULES_9, RULES_10

DAY_TRADES_ALLOWED = 3
DAY_TRADER_EQUITY_MIN = 25_000 * CASH_SCALE

_BUY = Side.BUY.value
_PEGGED = OrdType.PEGGED.value
_CONTINUOUS = Phase.CONTINUOUS.value
_CASH = AccountType.CASH.value
_MARGIN = AccountType.MARGIN.value
_FUTURE = AssetClass.FUTURE.value


class Ask(NamedTuple):
    """What an order or replace would add to the open orders of its account.

    `order_qty` is the whole order's; `change` is zero or negative where it asks for less. `price`
    is what the order is reserved at. `flags` are those of a new or replaced order, else 0.
    """

    member_id: int
    account_id: int
    listing: Listing
    order_qty: int
    change: Change
    price: int
    is_stop_loss: bool = False
    flags: int = 0

    def adds_nothing(self, state: State) -> bool:
        """Whether it adds nothing. Where slippage counts, a lower limit of a sale adds risk."""
        if self.change.side != _BUY and _counts_slippage(state, self.account_id, self.listing):
            return False
        return self.is_less

    @property
    def is_less(self) -> bool:
        """Whether it raises neither the quantity nor the value."""
        return self.change.qty <= 0 and self.change.value <= 0


class Asked(NamedTuple):
    """What a replace would make of a live order."""

    order_qty: int
    price: int
    terms: OrderTerms


def is_order_restricted(state: State, _listing: Listing, order: NewOrder) -> bool:
    """R8.3."""
    return is_restricted(state, order.member_id, order.account_id, order.instrument_id)


def is_over_account_qty(
    state: State, listing: Listing, order: NewOrder, _terms: OrderTerms
) -> bool:
    """R8.6: the account's own max order quantity."""
    limits = state.risk.account_limits.get(order.account_id)
    return limits is not None and limits.is_order_too_large(
        order.order_qty, listing.instrument.qty_decimals
    )


def is_over_account_notional(
    state: State, listing: Listing, order: NewOrder, terms: OrderTerms
) -> bool:
    """R8.6: the account's own max order notional, at the worst price."""
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None or not limits.max_order_notional:
        return False
    price, _ = reach_of(state, listing, order, terms)
    return price * order.order_qty * listing.scale > limits.max_order_notional


def is_outside_collar(state: State, listing: Listing, order: NewOrder, terms: OrderTerms) -> bool:
    """R8.7."""
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None:
        return False
    price = order.price
    waits = terms.stop_price and state.rules_version >= RULES_10
    if not (price or waits) and listing.phase == _CONTINUOUS:
        price = listing.book.opposite(order.side).best_price()
    return breaks_collar(state, limits, order, price, terms.stop_price)


def refuse_exposure(state: State, ask: Ask, *, is_request: bool = True) -> int:
    """R8.9 to R8.13: the reason why an ask is refused, or 0.

    `is_request` is false where the engine extends an order that it has accepted.
    """
    limits = state.risk.account_limits.get(ask.account_id)
    if limits is None or ask.adds_nothing(state):
        return 0
    reason = (
        (_refuse_fenced(state, limits, ask) if is_request else 0)
        or _refuse_commission(state, limits, ask)
        or _refuse_owner(state, limits, ask)
        or _refuse_exposure(state, limits, ask)
    )
    if reason and state.rules_version >= RULES_10:
        state.risk.refused = (ask.account_id, ask.change)
    return reason


def _refuse_fenced(state: State, limits: AccountLimits, ask: Ask) -> int:
    """R20.3. Perpetuals have their own wallets, which no event touches."""
    if ask.account_id not in state.fences.of_account or ask.listing.perpetual:
        return 0
    spends_cash = limits.account_type == _CASH and ask.change.side == _BUY
    reduces = not (spends_cash or _exceeds_position(state, ask))
    event = awaited_by_order(state, ask.account_id, ask.listing, reduces=reduces)
    if not event:
        return 0
    state.perpetuals.refusal = fence_detail(event)
    return R.AWAITS_CLEARING


def _refuse_commission(state: State, limits: AccountLimits, ask: Ask) -> int:
    """R20.7. A buy that is short of cash even without commissions is left to the later checks."""
    if limits.account_type != _CASH or ask.change.side != _BUY or ask.listing.is_future:
        return 0
    currency = ask.listing.instrument.currency
    commission = commission_reserve(state, ask.account_id, currency, ask.change)
    if not commission:
        return 0
    then = appraise(state, ask.account_id, currency, ask.change)
    left = then.cash - then.reserved - then.owed
    if not 0 <= left < commission or _buys_back(state, ask):
        return 0
    figures = then.reserved + commission, then.cash - then.owed
    state.perpetuals.refusal = needs_text("buying with commission", *figures, currency)
    return R.INSUFFICIENT_CASH


def _refuse_owner(state: State, limits: AccountLimits, ask: Ask) -> int:
    """Checks of accounts that are frozen (R16.10), reduce-only (R9.6) or in a family (R8.14)."""
    account_id, listing, change = ask.account_id, ask.listing, ask.change
    if is_frozen(state, account_id):
        return frozen_reason(limits, change.side)
    more = max(change.qty, 0) * (1 if change.side == _BUY else -1)
    if ask.flags & OrderFlag.REDUCE_ONLY:
        if account_id in state.risk.reducing:  # its other orders make room after this command
            state.moved.add((account_id, change.instrument_id))
    elif detail := would_open(state, account_id, listing, more):
        state.perpetuals.refusal = detail
        return R.ACCOUNT_REDUCE_ONLY
    if more and is_above_main_qty(state, account_id, listing, ask.order_qty):
        return R.ABOVE_MAX_ORDER_QTY
    asked = state, account_id, listing, more
    if detail := above_family_position(*asked) or above_side_limit(*asked):
        state.perpetuals.refusal = detail
        return R.POSITION_LIMIT_EXCEEDED
    is_over = is_over_family_credit(state, account_id, listing, change)
    return R.CREDIT_LIMIT_EXCEEDED if is_over else 0


def _refuse_exposure(state: State, limits: AccountLimits, ask: Ask) -> int:
    for fails, refusal in _POSITION_LADDER:
        if fails(state, limits, ask):
            return refusal
    if ask.listing.perpetual:
        return 0
    if reason := refuse_doubtful(state, limits, ask.change, ask.order_qty):
        return reason
    if ask.listing.instrument.base_asset:
        return refuse_pair_funds(state, limits, ask.change)
    currency = ask.listing.instrument.currency
    now = appraise(state, ask.account_id, currency)
    then = appraise(state, ask.account_id, currency, ask.change)
    raises = then.worst > now.worst or _opens(state, ask)
    initial = 0
    if limits.account_type == _MARGIN:
        is_dearer = _initial_of(then, limits) > _initial_of(now, limits)
        raises = raises or (is_dearer and not ask.is_stop_loss)
        whole = collateral(state, ask.account_id, currency, ask.change)
        initial = whole.initial(limits)
        then = then._replace(
            equity=whole.equity, worst=whole.worst, worst_of_one=whole.worst_of_one, fees=whole.fees
        )
    case = Case(state, limits, ask, then, raises, initial)
    for is_refused, refusal in _MONEY_LADDER:
        if is_refused(case):
            return refusal
    return 0


def _initial_of(worth: Worth, limits: AccountLimits) -> int:
    return share(worth.worst - worth.own.worst, limits.margins_bp()[0]) + worth.own.initial


def _is_stop_loss(listing: Listing, side: int, price: int, stop_price: int) -> bool:
    """A stop to buy an option trades near its stop price, so today's mark says nothing of it."""
    is_near = price <= stop_price + closing_range(listing, stop_price)
    return bool(listing.underlying and stop_price) and side == _BUY and is_near


def _counts_slippage(state: State, account_id: int, listing: Listing) -> bool:
    return account_id in state.risk.margin_accounts and counts_slippage(listing)


def refuse_new(state: State, listing: Listing, order: NewOrder, terms: OrderTerms) -> int:
    """R8.9 to R8.13 for a new order, a trailing stop with its first stop price: reason or 0."""
    if order.account_id not in state.risk.account_limits or terms.parent_cl_ord_id:
        return 0
    worst, qty = reach_of(state, listing, order, terms).worst, order.order_qty
    if order.price and _counts_slippage(state, order.account_id, listing):
        worst = order.price
    twin = None
    if worst and (other := linked_order(state, order, terms.oco_cl_ord_id)):
        twin = other if other.side == order.side else None
    added = added_exposure((qty, worst * qty), (0, 0), twin)
    value = added[1] * listing.scale if worst else UNKNOWN_VALUE
    change = within_position(
        state, order, twin, Change(order.instrument_id, order.side, added[0], value, 1)
    )
    is_stop_loss = _is_stop_loss(listing, order.side, order.price, terms.stop_price)
    ask = Ask(
        order.member_id, order.account_id, listing, qty, change, worst, is_stop_loss, order.flags
    )
    return refuse_exposure(state, ask)


def refuse_replace(
    state: State, order: Order, asked: Asked, session_id: int, converted: NewOrder | None = None
) -> int:
    """R8.3, 5, 6, 7 and 9 to 13 for what a replace makes of a live order: the reason or 0.

    What only reduces (less quantity at the same price and terms) passes. `converted` is the order
    with its new type or time in force, if it gets one.
    """
    order_qty, price, terms = asked
    listing = state.listings[order.instrument_id]
    if is_held(state, order):
        return R.RESTRICTED
    keeps = price == order.price and terms == order.terms and not converted
    if keeps and order_qty <= order.order_qty:
        return 0
    if is_restricted(state, order.member_id, order.account_id, order.instrument_id):
        return R.RESTRICTED
    if is_rate_exceeded(state, order.account_id, session_id):
        return R.ORDER_RATE_EXCEEDED
    limits = state.risk.account_limits.get(order.account_id)
    if limits is None:
        return 0
    if order_qty > order.order_qty and limits.is_order_too_large(
        order_qty, listing.instrument.qty_decimals
    ):
        return R.ABOVE_MAX_ORDER_QTY
    is_priced = price and order.ord_type != _PEGGED
    if is_priced:
        worst = judged_at(listing, order.side, price)
    else:
        worst = reach_of(state, listing, converted or order, terms).worst
    if 0 < limits.max_order_notional < worst * order_qty * listing.scale and (
        worst * order_qty > order.reserved_price() * order.order_qty
    ):
        return R.ABOVE_MAX_ORDER_NOTIONAL
    stop_price = terms.stop_price if order.is_waiting or order.is_suspended else 0
    moves = price != order.price or terms.stop_price != order.terms.stop_price
    if moves and breaks_collar(state, limits, order, price, stop_price):
        return R.PRICE_OUTSIDE_COLLAR
    if order.is_suspended:
        return 0
    if is_priced and _counts_slippage(state, order.account_id, listing):
        worst = price
    qty = max(order_qty - order.cum_qty, 0)
    former = (order.leaves_qty, order.open_value())
    twin = state.twin_of(order)
    added = added_exposure((qty, worst * qty), former, twin)
    value = UNKNOWN_VALUE if added[0] > 0 and not worst else added[1] * listing.scale
    change = within_position(
        state, order, twin, Change(order.instrument_id, order.side, added[0], value)
    )
    is_stop_loss = _is_stop_loss(listing, order.side, price, terms.stop_price)
    ask = Ask(
        order.member_id,
        order.account_id,
        listing,
        order_qty,
        change,
        worst,
        is_stop_loss,
        order.flags,
    )
    return refuse_exposure(state, ask)


def refuse_more(state: State, order: NewOrder | Order, more: tuple[int, int], price: int) -> int:
    """R8.9 to R8.13 for more quantity and value (in price units), up to a price."""
    listing, (qty, value) = state.listings[order.instrument_id], more
    is_new = isinstance(order, NewOrder) or order.is_suspended
    change = Change(order.instrument_id, order.side, qty, value * listing.scale, int(is_new))
    stop_price = order.terms.stop_price if isinstance(order, Order) else 0
    is_stop_loss = _is_stop_loss(listing, order.side, order.price, stop_price)
    ask = Ask(order.member_id, order.account_id, listing, qty, change, price, is_stop_loss)
    detail = state.perpetuals.refusal
    reason = refuse_exposure(state, ask, is_request=False)
    state.perpetuals.refusal = detail  # no rejection reports this one
    return reason


def within_position(
    state: State, order: NewOrder | Order, twin: Order | None, change: Change
) -> Change:
    """A reduce-only order adds only what other such orders leave of the position.

    In hedge mode it adds nothing, as `open_quantities` does not count it.
    """
    flags = order.flags & twin.flags if twin else order.flags
    if state.rules_version < RULES_9 or not flags & OrderFlag.REDUCE_ONLY:
        return change
    if state.is_hedged(order.account_id, order.instrument_id):
        return change._replace(qty=0)
    left = unexited_qty(state, order.account_id, order.instrument_id)
    return change._replace(qty=min(change.qty, left) - min(left, 0))


def admit(state: State, listing: Listing, order: Order, command: NewOrder) -> None:
    """Reserve for an accepted order (R8.11)."""
    if not order.price:
        order.worst_price, order.cap_price = reach_of(state, listing, command)
    state.reserve(order)


def added_exposure(
    now: tuple[int, int], former: tuple[int, int], twin: Order | None
) -> tuple[int, int]:
    """What an order adds, (quantity, notional in price units), that goes from one to the other."""
    qty, value = (twin.leaves_qty, twin.open_value()) if twin is not None else (0, 0)
    return (
        max(now[0], qty) - max(former[0], qty),
        max(now[1], value) - max(former[1], value),
    )


class Case(NamedTuple):
    """What the money rungs look at: the account as it would be with the ask.

    `raises`: whether the ask raises the worst case or the margin, or opens a position.
    `initial`: the initial margin of a margin account.
    """

    state: State
    limits: AccountLimits
    ask: Ask
    then: Worth
    raises: bool
    initial: int


def _is_position_too_large(state: State, limits: AccountLimits, ask: Ask) -> bool:
    if not limits.max_position or ask.change.qty <= 0:
        return False
    account_id, instrument_id = ask.account_id, ask.change.instrument_id
    position = held_qty(state, account_id, ask.listing)
    buy_qty, sell_qty = open_quantities(state, account_id, instrument_id)
    if ask.change.side == _BUY:
        worst = position + buy_qty + ask.change.qty
    else:
        worst = sell_qty + ask.change.qty - position
    return worst > position_limit(state, limits, ask.listing)


def _is_impact_too_large(state: State, limits: AccountLimits, ask: Ask) -> bool:
    adv_qty = state.risk.adv_qty.get(ask.change.instrument_id, 0)
    if not adv_qty or not limits.adv_bp or ask.change.qty <= 0:
        return False
    return ask.order_qty * BASIS_POINTS > adv_qty * limits.adv_bp


def _is_type_not_allowed(state: State, limits: AccountLimits, ask: Ask) -> bool:
    is_dated = _is_future(ask) and not ask.listing.perpetual
    return limits.account_type == _CASH and is_dated and _opens(state, ask)


def _is_future(ask: Ask) -> bool:
    return ask.listing.instrument.asset_class == _FUTURE


def _opens(state: State, ask: Ask) -> bool:
    """Whether it adds quantity that, with the open orders of its side, closes no position."""
    return ask.change.qty > 0 and _exceeds_position(state, ask)


def _exceeds_position(state: State, ask: Ask) -> bool:
    account_id, (instrument_id, side, qty, *_) = ask.account_id, ask.change
    position = held_qty(state, account_id, ask.listing)
    buy_qty, sell_qty = open_quantities(state, account_id, instrument_id)
    if side == _BUY:
        return buy_qty + qty > -position
    return sell_qty + qty > position


_POSITION_LADDER: tuple[tuple[Callable[[State, AccountLimits, Ask], bool], R], ...] = (
    (_is_position_too_large, R.POSITION_LIMIT_EXCEEDED),
    (_is_impact_too_large, R.MARKET_IMPACT_TOO_LARGE),
    (_is_type_not_allowed, R.ACCOUNT_TYPE_NOT_ALLOWED),
)


def _is_in_margin_call(case: Case) -> bool:
    if not case.raises:
        return False
    key = (case.ask.account_id, root_of(case.state, case.ask.listing.instrument.currency))
    is_margin = case.limits.account_type == _MARGIN
    return key in case.state.risk.calls or (is_margin and owes_elsewhere(case.state, *key))


def _is_over_credit(case: Case) -> bool:
    # Losses are on credit too: else a friend could win the limit again and again.
    used = case.then.worst + max(-case.then.equity, 0)
    return case.raises and 0 < case.limits.credit_limit < used


def _is_cash_short(case: Case) -> bool:
    ask, then = case.ask, case.then
    if case.limits.account_type != _CASH or _is_future(ask):
        return False
    is_put = bool(ask.listing.underlying) and not ask.listing.is_call
    if ask.change.side != _BUY:
        if not (is_put and _opens(case.state, ask)):
            return False
    elif ask.change.value <= 0:
        return False
    elif _buys_back(case.state, ask):
        if not is_put:
            return then.reserved > then.cash
        # The cash that secures a put can buy it back, for at most its strike.
        strike = ask.listing.instrument.option.strike_price
        return ask.price > strike or then.reserved - then.secured > then.cash
    # Money for securities that a bust left it owing buys those, and nothing else.
    currency = ask.listing.instrument.currency
    is_owed = owes_elsewhere(case.state, ask.account_id, currency)
    return is_owed or then.reserved + then.owed > then.cash


def _buys_back(state: State, ask: Ask) -> bool:
    account_id, instrument_id = ask.account_id, ask.change.instrument_id
    open_qty = state.risk.exposures.of(account_id, instrument_id).buy_qty + ask.change.qty
    return open_qty <= -state.position(account_id, instrument_id)


def _is_position_short(case: Case) -> bool:
    if case.limits.account_type != _CASH or case.ask.change.side == _BUY:
        return False
    state, ask, listing = case.state, case.ask, case.ask.listing
    opens = _opens(state, ask)
    if opens and not listing.underlying:
        return True
    needs_cover = opens and listing.is_call if listing.underlying else ask.change.qty > 0
    has_options = bool(listing.underlying or listing.options)
    return needs_cover and has_options and uncovered(state, ask.account_id, listing, ask.change) > 0


def _is_margin_short(case: Case) -> bool:
    if case.limits.account_type != _MARGIN or not case.raises:
        return False
    return case.then.equity - case.then.fees < case.initial


def _is_concentrated(case: Case) -> bool:
    if not case.limits.concentration_bp or not case.raises:
        return False
    allowed = case.then.equity * case.limits.concentration_bp
    return case.then.worst_of_one * BASIS_POINTS > allowed


def _is_day_trader_short(case: Case) -> bool:
    if not case.limits.flags & AccountFlag.PATTERN_DAY_TRADER or not case.raises:
        return False
    if case.state.rules_version >= RULES_9 and case.ask.listing.instrument.currency != "USD":
        return False
    count = case.state.risk.day_trade_count(case.ask.account_id)
    return count >= DAY_TRADES_ALLOWED and case.then.equity < DAY_TRADER_EQUITY_MIN


_MONEY_LADDER: tuple[tuple[Callable[[Case], bool], R], ...] = (
    (_is_in_margin_call, R.ACCOUNT_IN_MARGIN_CALL),
    (_is_over_credit, R.CREDIT_LIMIT_EXCEEDED),
    (_is_cash_short, R.INSUFFICIENT_CASH),
    (_is_position_short, R.INSUFFICIENT_POSITION),
    (_is_margin_short, R.INSUFFICIENT_MARGIN),
    (_is_concentrated, R.CONCENTRATION_EXCEEDED),
    (_is_day_trader_short, R.DAY_TRADE_LIMIT_REACHED),
)
