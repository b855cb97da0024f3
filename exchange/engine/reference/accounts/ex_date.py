"""R1.2: a split or dividend that adjusts open orders, and cancels those that it cannot adjust."""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from exchange.engine.reference.accounts.split import (
    judge_split,
    refuse_ended,
    split_holdings,
)
from exchange.engine.reference.book.band_followers import is_market_stop
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.book.stop_index import waits_for_rise
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.price_bands import convert_session, restart_band
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.risk.kill_switches.runaway_counters import (
    remove_from_runaway_pnl,
    restore_to_runaway_pnl,
)
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.order_checks.price_protection import order_protection
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.risk.prices.price_guard import convert_guard
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, OrderFlag, OrdType, Side, TimeInForce, TrailUnit
from exchange.model.event import InstrumentChanged, Restated, TermsChanged
from exchange.model.market.corporate_action import ApplyExDate, LastPriceAdjusted, SplitInstrument
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import POSITION_MAX
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.model.reject import RejectReason as R
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_10, RULES_11, RULES_12

_NEVER_ADJUSTED = (OrderFlag.DARK_BOOK | OrderFlag.QUOTE).value
_PLAIN_ONLY = (OrderFlag.ALL_OR_NONE | OrderFlag.REDUCE_ONLY).value


def _as_split(c: ApplyExDate) -> SplitInstrument:
    return SplitInstrument(c.instrument_id, c.num, c.den, c.request_id, c.operator, c.reason)


def _judge(state: State, command: ApplyExDate) -> Verdict:
    is_split = (command.num, command.den) != (1, 1)
    number = command.instrument_id
    verdict = refuse_ended(state, _as_split(command)) if is_split else refuse_listing(state, number)
    if verdict.reason:
        return verdict
    if not (command.dividend == 0 if is_split else 1 <= command.dividend <= PRICE_MAX):
        return refuse(R.INVALID_FIELD, "dividend")
    if is_split:
        return judge_split(state, _as_split(command))
    return verdict if command.reason else refuse(R.REASON_REQUIRED)


class AdjustedOrder(NamedTuple):
    """An open order's price, quantities and terms after a split or dividend has adjusted it."""

    price: int
    qty: int
    terms: OrderTerms
    filled: int = 0


def _is_adjustable(state: State, order: Order) -> bool:
    if order.time_in_force == TimeInForce.AT_THE_CLOSE or order.flags & _NEVER_ADJUSTED:
        return False
    if state.rules_version >= RULES_10:
        return order.ord_type != OrdType.PEGGED and bool(order.price or _is_stop(order))
    is_plain = order.ord_type == OrdType.LIMIT and order.terms == NO_TERMS
    is_tied = order.linked_id or order.order_id in state.brackets.exits
    return is_plain and not (is_tied or order.flags & _PLAIN_ONLY)


def _is_stop(order: Order) -> bool:
    return order.is_waiting or (order.is_suspended and order.terms.stop_price > 0)


def _qty_after(instrument: Instrument, command: ApplyExDate, qty: int) -> int:
    lot = instrument.lot_size
    return qty + qty * (command.num - command.den) // command.den // lot * lot


def _filled_after(state: State, command: ApplyExDate, order: Order) -> int:
    if state.rules_version < RULES_11:
        return order.cum_qty
    return _qty_after(state.listings[order.instrument_id].instrument, command, order.cum_qty)


def _price_after(
    instrument: Instrument, command: ApplyExDate, price: int, side: int, less: int
) -> int:
    """Rounded down for a buy and after a dividend; otherwise up."""
    tick, num, den = instrument.tick_size, command.num, command.den
    if side == Side.BUY or less:
        return instrument.on_tick_table(max(price * den // num - less, 0) // tick * tick, Side.BUY)
    return instrument.on_tick_table(-(-price * den // (num * tick)) * tick, Side.SELL)


def _adjusted(state: State, command: ApplyExDate, order: Order) -> AdjustedOrder | None:
    """What becomes of an order; None if it is canceled."""
    instrument, terms = state.listings[order.instrument_id].instrument, order.terms
    least = min(instrument.tick_size, 10**instrument.price_decimals // 100)
    if state.rules_version >= RULES_10 and 0 < command.dividend < least:
        return AdjustedOrder(order.price, order.leaves_qty, terms, order.cum_qty)
    is_split, is_option = command.num > command.den, instrument.option.underlying_id
    if command.num < command.den or (is_split and (instrument.price_offset or is_option)):
        return None
    if not _is_adjustable(state, order):
        return None
    # The dividend comes off orders that wait for the price to fall: it will, by that much.
    falls = not waits_for_rise(order) if _is_stop(order) else order.side == Side.BUY
    less = command.dividend if falls else 0
    price = order.price and _price_after(instrument, command, order.price, order.side, less)
    qty = _qty_after(instrument, command, order.leaves_qty)
    if order.price and not 1 <= price <= order.price:
        return None
    if _is_stop(order):
        side = Side.BUY if falls else Side.SELL
        terms = replace(
            terms, stop_price=_price_after(instrument, command, terms.stop_price, side, less)
        )
        if start := terms.activation_price:
            start = _price_after(instrument, command, start, side, less)
            terms = replace(
                terms, activation_price=min(max(start, instrument.tick_size), PRICE_MAX)
            )
        if not 1 <= terms.stop_price <= PRICE_MAX:
            return None
        if terms.trail_unit == TrailUnit.PRICE:
            step = command.num * instrument.tick_size
            terms = replace(
                terms, trail=-(-terms.trail * command.den // step) * instrument.tick_size
            )
    if terms.display_qty:
        terms = replace(
            terms,
            display_qty=min(
                _qty_after(instrument, command, terms.display_qty), instrument.qty_ceiling
            ),
        )
    filled = _filled_after(state, command, order)
    return (
        AdjustedOrder(price, qty, terms, filled) if filled + qty <= instrument.qty_ceiling else None
    )


def _ended(state: State, command: ApplyExDate) -> list[Order]:
    orders = state.open_orders.select(instrument_id=command.instrument_id)
    return [order for order in orders if _adjusted(state, command, order) is None]


def _apply(state: State, out: Emitter, command: ApplyExDate) -> None:
    cancel_all(state, out, _ended(state, command), CancelReason.CORPORATE_ACTION)
    if not command.dividend:
        split_holdings(state, out, _as_split(command))
    listing = state.listings[command.instrument_id]
    is_doubtful = listing.guard.valuation.is_stale or far_lending_price(state, listing)
    is_priced = listing.session.has_traded or is_doubtful
    if command.dividend and is_priced and state.rules_version >= RULES_10:
        _lower_prices(state, out, listing, command.dividend)
    orders = [state.orders[one] for one in listing.book.queued_ids()]
    # Bids first, so that the book never crosses; best price first, so that priority is kept.
    orders.sort(key=lambda order: -order.price if order.side == Side.BUY else order.price)
    orders += [
        x for x in state.open_orders.select(instrument_id=command.instrument_id) if not x.is_resting
    ]
    is_rules_11 = state.rules_version >= RULES_11
    for order in orders:
        if row := state.brackets.row_of(order):
            instrument = listing.instrument
            row.due_qty = min(_qty_after(instrument, command, row.due_qty), POSITION_MAX)
            if row.limit_qty > order.cum_qty:
                more = _qty_after(instrument, command, row.limit_qty - order.cum_qty)
                row.limit_qty = min(_filled_after(state, command, order) + more, POSITION_MAX)
        adjusted = _adjusted(state, command, order)
        converts = adjusted and order.cum_qty and not command.dividend and is_rules_11
        if adjusted and converts:  # the average price stays exact, however the quantity is rounded
            value = order.cum_notional * adjusted.filled * command.den
            order.cum_notional = value // (order.cum_qty * command.num)
        if adjusted and (
            converts or adjusted != (order.price, order.leaves_qty, order.terms, order.cum_qty)
        ):
            _restate(state, out, listing, order, adjusted)


def _lower_prices(state: State, out: Emitter, listing: Listing, dividend: int) -> None:
    """Today's prices included the dividend, which now counts as an obligation (R16.6)."""

    def lowered(price: int) -> int:
        return price and max(price - dividend, listing.instrument.tick_size)

    aside = remove_from_runaway_pnl(state, listing)
    if listing.session.has_traded:
        listing.session.dynamic_base = listing.last_price
        listing.last_price = lowered(listing.last_price)
        out.emit(LastPriceAdjusted(listing.instrument.instrument_id, listing.last_price))
        convert_session(state, listing, lowered)
    # Clearing sends no reference price for a doubtful price, because it would be trusted.
    price = lowered(listing.guard.valuation.price)
    if is_stale := listing.guard.valuation.is_stale:
        _set_reference(out, listing, price)
    convert_guard(state, out, listing, price, lowered)
    if price and not is_stale and far_lending_price(state, listing):
        _set_reference(out, listing, price)
    restore_to_runaway_pnl(listing, aside)
    restart_band(listing)
    schedule_sweep(state)


def _set_reference(out: Emitter, listing: Listing, price: int) -> None:
    tick = listing.instrument.tick_size
    listing.instrument = replace(listing.instrument, reference_price=price // tick * tick)
    out.emit(InstrumentChanged(0, listing.instrument))


def _restate(state: State, out: Emitter, listing: Listing, order: Order, to: AdjustedOrder) -> None:
    was_resting, has_new_terms = order.is_resting, to.terms != order.terms
    was_watched = order.is_waiting and not listing.stops.is_triggered(order)
    if was_resting or was_watched:
        state.withdraw(order)
    order.price, order.leaves_qty, order.terms, order.cum_qty = to
    order.order_qty = order.cum_qty + order.leaves_qty
    order.last_ts_ns = state.now_ns
    if not order.price:
        order.worst_price, order.cap_price = order_protection(state, listing, order, order.terms)
    elif state.rules_version >= RULES_12 and not is_market_stop(order):
        order.cap_price = 0  # the limit that it followed the band to is in former units
    out.emit(Restated(CancelReason.CORPORATE_ACTION.value, order.state()))
    if has_new_terms:
        out.emit(TermsChanged(order.state(), order.terms))
    if was_resting:
        state.rest(order)
        return
    state.reserve(order)
    if was_watched:
        listing.stops.add(order, listing.instrument.tick_size)


EX_DATE_RULES: dict[type, AdminRule] = {ApplyExDate: AdminRule(_judge, _apply, _ended)}
