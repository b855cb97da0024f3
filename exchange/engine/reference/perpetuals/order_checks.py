"""R18.6: whether an account can afford an order in a perpetual, and up to which price."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.book.executable_qty import price_taken
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.fences.paused_pools import is_paused
from exchange.engine.reference.orders.position_sides import has_wrong_side
from exchange.engine.reference.orders.reduce_only import trim
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.perpetuals.books import PerpetualPosition
from exchange.engine.reference.perpetuals.pools import (
    available,
    commitments_of,
    fee_for,
    initial_of,
    orders_of,
    other_side,
    position_of,
    positions_in,
    qty_of,
    sign_of,
    worst_of,
    worth_of,
)
from exchange.engine.reference.risk.edition import has_trading_edition
from exchange.engine.reference.risk.order_checks.rejection_details import (
    cash_text,
    needs_text,
    price_text,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.command import NewOrder
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Phase, TimeInForce
from exchange.model.event import Restated
from exchange.model.market.default_fence import DEFAULT_EVENT
from exchange.model.market.fences import fence_detail
from exchange.model.money.perpetual import OPEN_ORDERS_MAX, RATE_SCALE, SPLIT_MAINTENANCE_PERCENT
from exchange.model.money.risk import POSITION_MAX
from exchange.model.notation.decimals import decimal_text
from exchange.model.orders.terms import OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.units import PRICE_MAX, TEXT_MAX
from exchange.model.venue.editions import UNSPLIT_TIERS_EDITIONS
from exchange.model.versions.rules_version import RULES_11

STALE_DETAIL = "positions can only be reduced until the index price is current"


class Ticket(NamedTuple):
    """A proposed order in a perpetual, as the margin check takes it.

    Attributes:
        price: what its margin is computed at; 0 = the mark.
        tried: a price at which it must be able to execute; 0 = none.
        replaces: the id of the resting order that it stands for.
    """

    qty: int
    price: int
    tried: int = 0
    replaces: int = 0


class Allowance(NamedTuple):
    """The margin check's result for an order in a perpetual: a refusal, or its furthest price.

    `reach` is how far through the mark it can execute.
    """

    reason: int
    detail: str
    reach: int = 0


def refuse_perpetual_order(state: State, order: NewOrder, terms: OrderTerms) -> int:
    """The reason why a new order is refused, or 0. An exit is checked when it starts to work."""
    if has_wrong_side(state, order, terms):  # a plain order has skipped the checks of terms
        return R.POSITION_SIDE_MISMATCH
    orders = state.open_orders.select(
        account_id=order.account_id, instrument_id=order.instrument_id
    )
    if (
        order.flags & (OrderFlag.ALL_OR_NONE | OrderFlag.DARK_BOOK)
        or order.ord_type == OrdType.PEGGED
        or order.time_in_force == TimeInForce.AT_THE_CLOSE
    ):
        state.perpetuals.refusal = (
            "a perpetual takes no pegged, all-or-none, at-the-close or dark order"
        )
        return R.INVALID_COMBINATION
    if len(orders) >= OPEN_ORDERS_MAX and not order.flags & OrderFlag.REDUCE_ONLY:
        state.perpetuals.refusal = f"{OPEN_ORDERS_MAX} orders are open in the perpetual; cancel one"
        return R.LIMIT_REACHED
    if terms.parent_cl_ord_id:
        return 0
    return refuse_ticket(state, order, Ticket(order.order_qty, order.price), terms.stop_price)


def refuse_ticket(state: State, order: NewOrder | Order, ticket: Ticket, stop_price: int) -> int:
    """The reason why a new or replaced order is refused, or 0. A stop's price is checked later."""
    if is_paused(state, order.account_id):
        state.perpetuals.refusal = fence_detail(DEFAULT_EVENT)
        return R.AWAITS_CLEARING
    listing = state.listings[order.instrument_id]
    if stop_price:
        ticket = ticket._replace(price=ticket.price or stop_price)
    elif ticket.price or listing.phase == Phase.CONTINUOUS:
        tried = ticket.price or listing.book.opposite(order.side).best_price()
        ticket = ticket._replace(tried=tried)
    reason, detail, _ = _allowance(state, order, ticket)
    if not (reason or stop_price) and (detail := _above_cap(state, order, ticket)):
        reason = R.POSITION_LIMIT_EXCEEDED
    state.perpetuals.refusal = detail
    return reason


def admit_incoming(state: State, out: Emitter, listing: Listing, order: Order) -> bool:
    """Bound the price of an incoming order by what its account can pay; False = it is canceled."""
    books, sign, tick = state.perpetuals, sign_of(order.side), listing.instrument.tick_size
    books.keep(position_of(state, order))
    trim(state, out, order.account_id, order.instrument_id)
    if not order.leaves_qty:
        return False
    # A stop does not need margin for the take-profit that its execution cancels.
    twin = (
        state.twin_of(order) if order.terms.stop_price and state.rules_version >= RULES_11 else None
    )
    ticket = Ticket(order.leaves_qty, order.price, replaces=twin.order_id if twin else 0)
    reason, _, reach = _allowance(state, order, ticket)
    if not reason and _above_cap(state, order, ticket):
        reason = R.POSITION_LIMIT_EXCEEDED
    bound = price_through(listing, sign, reach)
    if not reason and not order.price:
        order.cap_price = sign * min(sign * (order.cap_price or bound), sign * bound)
    elif not reason and sign * order.price > sign * bound:
        price = listing.instrument.on_tick_table(sign * (sign * bound // tick) * tick, order.side)
        if 1 <= price <= PRICE_MAX:
            order.price = price
            state.reserve(order)
            out.emit(Restated(CancelReason.BAND_REPRICED.value, order.state()))
        else:
            reason = R.INVALID_PRICE
    if reason:
        cancel(state, out, order, CancelReason.UNFUNDED)
    return not reason


def furthest_price(state: State, listing: Listing, order: Order) -> int:
    """The worst price that band and margin allow a resting order now; 0 = it is refused."""
    ticket = Ticket(order.leaves_qty, 0, replaces=order.order_id)
    reason, _, reach = _allowance(state, order, ticket)
    return 0 if reason else price_through(listing, sign_of(order.side), reach)


def price_through(listing: Listing, sign: int, reach: int) -> int:
    """The price that is `reach` worse than the mark for a buyer (1) or seller (-1)."""
    return max(1, min(listing.contract.mark + sign * reach, PRICE_MAX))


def above_tier(state: State, position: PerpetualPosition, value: int) -> str:
    """Why a value is too large for the position's leverage, or "".

    Both sides of a hedge count together, and a family counts as one.
    """
    listing = state.listings[position.instrument_id]
    cap = listing.contract.terms.notional_cap(position.leverage)
    others, value = sum(_of_relatives(state, position)), value + _of_other_side(state, position)
    if value + others <= cap or not value:
        return ""
    whose = " with those of the owner's other accounts" if others else ""
    return (
        f"leverage {position.leverage} allows {cash_text(cap)} {listing.instrument.currency}, "
        f"position and orders come to {cash_text(value + others)}{whose}"
    )[:TEXT_MAX]


def _of_other_side(state: State, position: PerpetualPosition) -> int:
    """The value that the other side of a hedge can reach."""
    return worst_of(orders_of(state, other_side(state, position))) if position.side else 0


def _of_relatives(state: State, position: PerpetualPosition) -> list[int]:
    """The value that each position of the family's other accounts can reach."""
    return [
        worst_of(orders_of(state, one))
        for other in state.relatives(position.account_id)
        for one in positions_in(state, other, position.instrument_id)
    ]


def splits_tiers(state: State, position: PerpetualPosition, value: int) -> str:
    """Why one owner's pools would need much less maintenance margin than a single one, or ""."""
    others = _of_relatives(state, position) if value else []
    if not (any(others) and has_trading_edition(state, UNSPLIT_TIERS_EDITIONS)):
        others = []
    if not (others or (value and position.side and position.is_isolated)):
        return ""
    listing = state.listings[position.instrument_id]
    maintenance = listing.contract.terms.maintenance
    values = [x for x in (value, _of_other_side(state, position), *others) if x]
    apart, together = sum(map(maintenance, values)), maintenance(sum(values))
    if apart * 100 >= together * SPLIT_MAINTENANCE_PERCENT:
        return ""
    who, fix = ("the owner's accounts", "one account") if others else ("both sides", "cross margin")
    return (
        f"{who} would keep {cash_text(apart)} {listing.instrument.currency} of "
        f"maintenance margin, not {cash_text(together)}; use {fix}"
    )[:TEXT_MAX]


def _above_cap(state: State, order: NewOrder | Order, ticket: Ticket) -> str:
    """Why an order could take the open interest beyond its cap, or "".

    A trade raises it only if both sides open, so makers can go on quoting to those who close.
    """
    listing = state.listings[order.instrument_id]
    contract, cap = listing.contract, listing.contract.terms.open_interest_cap
    if not cap or order.flags & OrderFlag.REDUCE_ONLY:
        return ""
    position = position_of(state, order)
    opened = ticket.qty - max(-sign_of(order.side) * qty_of(state, position), 0)
    if listing.phase != Phase.CONTINUOUS:  # the whole side may execute at once
        if ticket.qty + orders_of(state, position, ticket.replaces)[sign_of(order.side)].qty <= 0:
            return ""
        side = listing.book.side(order.side)
        opened += sum(x.leaves_qty for x in side.market.values())
        opened += sum(level.auction_qty for level in side.best_first())
    elif not price_taken(state, listing, order.side, ticket.price, ticket.qty):
        return ""
    value = (contract.open_interest + opened) * contract.mark * listing.scale
    if opened <= 0 or value <= cap:
        return ""
    return (
        f"open interest is capped at {cash_text(cap)} {listing.instrument.currency}, "
        f"and could reach {cash_text(value)} with this order"
    )


def _allowance(state: State, order: NewOrder | Order, ticket: Ticket) -> Allowance:
    listing, sign = state.listings[order.instrument_id], sign_of(order.side)
    position = position_of(state, order)
    mark, closable = listing.contract.mark, -sign * qty_of(state, position)
    price, size = ticket.price or mark, ticket.qty * listing.scale
    sides = orders_of(state, position, ticket.replaces)
    before = worst_of(sides)
    sides[sign].qty += ticket.qty
    sides[sign].value += price * size
    after = worst_of(sides)
    reduces = order.flags & OrderFlag.REDUCE_ONLY or (ticket.qty <= closable and after == before)
    is_stale = not listing.supplied.until_ts_ns or worth_of(state, position.wallet).is_stale
    if is_stale and not reduces:
        return Allowance(R.NO_INDEX_PRICE, STALE_DETAIL)
    through = max(sign * (ticket.tried - mark), 0) if ticket.tried else 0
    reach = mark * listing.contract.terms.price_band // RATE_SCALE
    if through > reach:
        return Allowance(
            R.PRICE_OUT_OF_BAND, _ends_at(_band_text(state, listing), listing, sign, reach)
        )
    if closable > 0 and (reduces or position.is_isolated):
        closing = ticket._replace(qty=min(ticket.qty, closable), price=price)
        reach = min(reach, _closing_reach(state, position, closing))
        if ticket.tried and sign * (ticket.tried - mark) > reach:
            return Allowance(
                R.INSUFFICIENT_MARGIN, _ends_at("the position's margin", listing, sign, reach)
            )
    if reduces:
        return Allowance(0, "", reach)
    currency, worth = listing.instrument.currency, worth_of(state, position.pool)
    if worth.surplus < 0:
        detail = needs_text("maintenance margin", worth.maintenance, worth.equity, currency)
        return Allowance(R.ACCOUNT_IN_MARGIN_CALL, detail)
    worst = sides[sign].worst
    detail = above_tier(state, position, worst) or splits_tiers(state, position, worst)
    if detail or sides[sign].qty > POSITION_MAX:
        return Allowance(R.POSITION_LIMIT_EXCEEDED, detail)
    needed = initial_of(position, after) - initial_of(position, before)
    needed += fee_for(state, position, price, ticket.qty)
    spare = available(state, position.wallet, ticket.replaces)
    if needed + through * size > spare:
        detail = needs_text("the order", needed + through * size, spare, currency)
        return Allowance(R.INSUFFICIENT_MARGIN, detail + " in the perpetuals wallet")
    return Allowance(0, "", min(reach, (spare - needed) // size))


def _closing_reach(state: State, position: PerpetualPosition, ticket: Ticket) -> int:
    listing, worth = state.listings[position.instrument_id], worth_of(state, position.pool)
    if worth.equity + worth.doubt < 0 and state.rules_version >= RULES_11:
        return worth.distance(
            worth.equity, listing.contract.mark
        )  # only a liquidation uses the fund
    free = worth.equity - commitments_of(state, position.pool, worth, ticket.replaces).cost
    size, fee = ticket.qty * listing.scale, fee_for(state, position, ticket.price, ticket.qty)
    reach = max(worth.distance(free, listing.contract.mark), (free - worth.maintenance) // size)
    return max(reach + -fee // size, 0)


def _band_text(state: State, listing: Listing) -> str:
    if state.rules_version < RULES_11:
        return "the band around the mark"
    source = "index" if listing.supplied.until_ts_ns else "stale index"
    mark = price_text(listing, listing.contract.mark)
    return f"the band around the mark ({mark}, from the {source})"


def _ends_at(what: str, listing: Listing, sign: int, reach: int) -> str:
    price = decimal_text(price_through(listing, sign, reach), listing.instrument.price_decimals)
    return f"{what} allows no price {'above' if sign > 0 else 'below'} {price}"
