"""R15.4: a symbol arrives, in one step, from a run of records."""

from __future__ import annotations

from collections import deque

from msgspec.structs import astuple, replace

from exchange.engine.reference.accounts.cash import book_cash
from exchange.engine.reference.book.late_trades import LateMinute
from exchange.engine.reference.book.order import Order, order_from
from exchange.engine.reference.book.stop_index import TriggeredStop
from exchange.engine.reference.control import record_store
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.day_end import expire_day_orders, roll_over
from exchange.engine.reference.control.deliverables import link_extras
from exchange.engine.reference.control.halts import may_reopen, reopen
from exchange.engine.reference.control.instrument_changes import note_change
from exchange.engine.reference.control.instrument_terms import expire_instrument, schedule_expiry
from exchange.engine.reference.control.matching_state import TradingHours
from exchange.engine.reference.control.phase import close_listings
from exchange.engine.reference.control.phase_change import move
from exchange.engine.reference.control.phase_table import OPEN_PHASES
from exchange.engine.reference.control.schedule import set_step_timer
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.bracket_book import BracketExit
from exchange.engine.reference.orders.idempotency import RememberedOrder, fingerprint
from exchange.engine.reference.orders.missed_cancels import missed_cancel
from exchange.engine.reference.orders.quote_book import QuoteGuard
from exchange.engine.reference.orders.removal import cancel, cancel_all, expire
from exchange.engine.reference.orders.stops import STOPS
from exchange.engine.reference.orders.validation import PRICED, is_killed
from exchange.engine.reference.retirement.retire import retire_recent
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.prices.marks import last_or_reference_price
from exchange.engine.reference.risk.prices.price_guard import (
    apply_default_protection,
    publish_guard,
)
from exchange.engine.reference.shards.export_symbol import active_listings
from exchange.engine.reference.shards.moved_credit import above_credit_share
from exchange.engine.reference.shards.parcel import (
    NO_ANNEX,
    MovedSymbol,
    Parcel,
    ParcelAnnex,
    unpack_with_annex,
)
from exchange.engine.reference.snapshot.margin_sections import load_position_limit
from exchange.engine.reference.state import Listing, State, awaits_regular_hours, is_parked
from exchange.engine.retirement_views import RetiredId
from exchange.model import event as e
from exchange.model.command import NewOrder, NewOrderWithTerms
from exchange.model.enums import (
    CancelReason,
    HaltScope,
    InstrumentStatus,
    KillScope,
    OrderFlag,
    Phase,
    TimeInForce,
)
from exchange.model.market.auction_event import ScheduleChanged, TradingRulesChanged
from exchange.model.market.dark import DarkRulesChanged, is_dark
from exchange.model.market.matching_rules import MatchingRulesChanged
from exchange.model.money import risk_event
from exchange.model.money.margin import MarginTermsChanged
from exchange.model.money.risk import RiskReference
from exchange.model.orders.identity import former_id_key
from exchange.model.orders.quote_protection import QuoteProtectionChanged
from exchange.model.orders.terms import NO_TERMS
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import PARCELS
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, StoredRecord
from exchange.model.store.shard_transfer import CHECKS_CREDIT, SHARD_OPERATOR, ImportSymbol
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import RULES_10, RULES_12
from exchange.model.wire.records import COMMAND_KIND, COMMANDS

_ACCEPTED = e.EventKind.ACCEPTED.value
_WIDE_HALTS = HaltScope.MARKET.value | HaltScope.ASSET_CLASS.value


def _parts(state: State, command: ImportSymbol) -> list[StoredRecord]:
    first, end = (PARCELS, command.parcel + "/"), (PARCELS, command.parcel + "0")
    return [state.records[key] for key in state.records.irange(first, end, (True, False))]


def _parcel(state: State, command: ImportSymbol) -> tuple[Parcel | None, ParcelAnnex]:
    data = b"".join(part.value for part in _parts(state, command))
    return unpack_with_annex(data, state.rules_version) or (None, NO_ANNEX)


def _judge(state: State, command: ImportSymbol) -> Verdict:
    verdict = record_store.judge_put(state, command.write)
    if verdict.reason:
        return verdict
    parcel, annex = _parcel(state, command)
    if parcel is None:
        return refuse(R.INVALID_FIELD, "parcel")
    if (command.halts | command.resumes) & ~_WIDE_HALTS:
        return refuse(R.INVALID_FIELD, "halts")
    symbol = parcel.head[0].instrument.symbol
    number = state.instrument_ids.get(symbol, 0)
    if number and state.listings[number].instrument.status != InstrumentStatus.MOVED:
        return refuse(R.SYMBOL_EXISTS, symbol)
    for row in parcel.accounts:
        account = state.accounts.get(row.account_id)
        if account is None or account.member_id != row.member_id:
            return refuse(R.UNKNOWN_ACCOUNT, str(row.account_id))
    finished = {key for _, key in state.recent}
    for order in (row.order for row in parcel.orders):
        key = (order.member_id, order.cl_ord_id, order.id_scope)
        if key in state.remembered_orders and key not in finished:
            member = state.members[order.member_id].name
            return refuse(R.CANNOT_MOVE, f"member {member} uses cl_ord_id {key[1]} on both shards")
    credit = annex.credit if command.cancels & CHECKS_CREDIT else ()
    if detail := above_credit_share(state, parcel.head[0].instrument, credit):
        return refuse(R.CANNOT_MOVE, detail)
    return Verdict(target_id=number or state.last_instrument_id + 1)


def _import(state: State, out: Emitter, command: ImportSymbol) -> None:
    parcel, annex = _parcel(state, command)
    if parcel is None:
        return
    head, others = parcel.head[0], active_listings(state)
    listing = _list(state, out, head)
    _take_settings(state, out, listing, parcel, command)
    _take_terms(state, out, listing, parcel)
    _take_session(state, out, listing, parcel, command)
    for valuation in parcel.valuations:
        number = listing.instrument.instrument_id
        publish_guard(state, out, listing, replace(valuation, instrument_id=number))
    apply_default_protection(state, out, listing)
    _take_annex(state, listing, annex)
    set_step_timer(state, listing)
    _take_accounts(state, out, listing, parcel, command)
    retire_recent(state, len(state.recent))
    orders = _take_orders(state, out, listing, parcel)
    _take_places(state, out, listing, parcel, orders)
    _take_used_ids(state, parcel)
    for row in parcel.earlier_ids:
        state.names.add_earlier(orders[row.key].order_id, row.value)
    if state.rules_version >= RULES_12:
        cancels = bool(command.cancels & ~CHECKS_CREDIT)
    else:
        cancels = bool(command.cancels) and listing.phase == Phase.HALTED
    if cancels:
        cancel_all(state, out, list(orders.values()), CancelReason.CANCEL_ON_TRADING_HALT)
    _catch_up(state, out, listing, head, others)
    if head.holds & command.resumes and may_reopen(listing):
        reopen(state, out, listing, (command.operator, command.reason))
    for part in _parts(state, command):
        record_store.delete_record(
            state, out, DeleteRecord(ANY_VERSION, PARCELS, part.key, "", command.operator)
        )
    record_store.write_record(state, out, command.write)
    schedule_sweep(state)


def _list(state: State, out: Emitter, head: MovedSymbol) -> Listing:
    listing = state.listings.get(state.instrument_ids.get(head.instrument.symbol, 0))
    is_new = listing is None
    if listing is None:
        number = state.last_instrument_id = state.last_instrument_id + 1
        listing = state.add_listing(
            replace(head.instrument, instrument_id=number, converted_at_trade_id=0)
        )
    former = listing.instrument
    converts = former.base_asset != head.instrument.base_asset
    listing.instrument = replace(
        head.instrument,
        instrument_id=former.instrument_id,
        converted_at_trade_id=state.last_trade_id if converts else former.converted_at_trade_id,
    )
    state.asset_links = None
    link_extras(state)
    schedule_expiry(state, listing.instrument)
    out.emit(e.InstrumentChanged(int(is_new), listing.instrument))
    note_change(state, out, listing.instrument.instrument_id)
    return listing


def _take_settings(
    state: State, out: Emitter, listing: Listing, parcel: Parcel, command: ImportSymbol
) -> None:
    head, risk, number = parcel.head[0], state.risk, listing.instrument.instrument_id
    listing.session.rules = replace(head.rules, instrument_id=number)
    out.emit(TradingRulesChanged(listing.session.rules))
    if (dark_rules := replace(head.dark_rules, instrument_id=number)) != listing.dark.rules:
        listing.dark.rules = dark_rules
        listing.dark.touch()
        out.emit(DarkRulesChanged(dark_rules))
    if head.adv_qty:
        risk.adv_qty[number] = head.adv_qty
        out.emit(risk_event.RiskReferenceChanged(RiskReference(number, head.adv_qty)))
    for fees in (replace(row, instrument_id=number) for row in parcel.fees):
        risk.fees[number, fees.tier] = fees
        out.emit(risk_event.FeeScheduleChanged(fees))
    for row in (replace(row, instrument_id=number) for row in parcel.restrictions):
        risk.restrictions.add(row)
        out.emit(risk_event.RestrictionChanged(1, row, command.operator, command.reason))
    for protection in parcel.protections:
        if protection.account_id not in state.quotes.guards:
            state.quotes.guards[protection.account_id] = QuoteGuard(protection)
            out.emit(QuoteProtectionChanged(0, protection))


def _take_terms(state: State, out: Emitter, listing: Listing, parcel: Parcel) -> None:
    number = listing.instrument.instrument_id
    for terms in parcel.margins:
        group_id = terms.spread_group_id and number
        listing.margin = replace(terms, instrument_id=number, spread_group_id=group_id)
        out.emit(MarginTermsChanged(listing.margin))
    for rules in parcel.matching:
        listing.matching.rules = replace(rules, instrument_id=number)
        out.emit(MatchingRulesChanged(listing.matching.rules))
    for row in (replace(row, instrument_id=number) for row in parcel.position_limits):
        limits = state.risk.account_limits.get(row.account_id)
        if limits and limits.max_position:
            load_position_limit(state, row)
            out.emit(row)


def _take_session(
    state: State,
    out: Emitter,
    listing: Listing,
    parcel: Parcel,
    command: ImportSymbol,
) -> None:
    head, session = parcel.head[0], listing.session
    others = [x for x in active_listings(state) if x is not listing]
    phase, halted_from, halts = head.phase, head.halted_from, command.halts
    if others and all(x.session.holds & HaltScope.MARKET for x in others):
        halts |= HaltScope.MARKET.value
    session.holds = head.holds & ~command.resumes | halts
    if halts and phase in OPEN_PHASES:
        phase, halted_from = Phase.HALTED, phase
    if phase != Phase.CLOSED:
        move(state, out, listing, Phase(phase), (command.operator, command.reason))
    session.halted_from, session.levels_tripped = halted_from, head.levels_tripped
    session.is_barred, session.has_traded = bool(head.is_barred), bool(head.has_traded)
    session.auction_close, session.dynamic_base = head.auction_close, head.dynamic_base
    listing.last_price, listing.last_qty = head.last_price, head.last_qty
    listing.peg_reference = (head.peg_bid, head.peg_ask)
    session.trail = deque((row.ts_ns, row.price) for row in parcel.trail)
    session.late = deque(
        LateMinute(row.minute, state.last_trade_id + 1, row.qty, row.value_high << 128 | row.value)
        for row in parcel.late
    )
    if parcel.schedule and not state.risk.is_emergency:
        session.schedule, first = deque(parcel.schedule), parcel.schedule[0]
        number = listing.instrument.instrument_id
        out.emit(ScheduleChanged(number, len(parcel.schedule), first.ts_ns, first.phase))


def _take_annex(state: State, listing: Listing, annex: ParcelAnnex) -> None:
    number = listing.instrument.instrument_id
    for hours in annex.hours:
        first_id = state.last_trade_id + 1 if hours.extended_from else 0
        planned = () if state.risk.is_emergency else hours.planned
        listing.hours = TradingHours(number, first_id, hours.current, planned)
    for discovery in annex.discovery:
        listing.discovery = replace(discovery, instrument_id=number)


def _take_accounts(
    state: State, out: Emitter, listing: Listing, parcel: Parcel, command: ImportSymbol
) -> None:
    instrument, why = listing.instrument, (SHARD_OPERATOR, command.reason)
    for row in parcel.accounts:
        key = (row.account_id, instrument.instrument_id)
        if row.qty or row.cost or row.realised or row.opened_qty:
            held = state.risk.holding(*key)
            held.cost += row.cost
            held.realised += row.realised
            held.opened_qty += row.opened_qty
        if row.qty:
            state.move_position(*key, row.qty)
            figures = (row.qty, last_or_reference_price(listing), state.position(*key))
            out.emit(risk_event.PositionAdjusted(*key, *figures, *why))
        for money in ((instrument.currency, row.cash), (instrument.base_asset, row.base)):
            if money[1]:
                book_cash(state, out, row.account_id, money, why)


def _take_orders(state: State, out: Emitter, listing: Listing, parcel: Parcel) -> dict[int, Order]:
    """Accept the orders under new ids, in the order of their old ones; the result is by old id."""
    orders = {}
    for row in parcel.orders:
        state.last_order_id += 1
        order = orders[row.order.order_id] = order_from(row.order, row.entry_ts_ns, state.now_ns)
        if state.rules_version >= RULES_10:
            order.first_order_id = row.order.identity
        order.order_id, order.instrument_id = state.last_order_id, listing.instrument.instrument_id
        order.terms = row.terms if row.terms != NO_TERMS else NO_TERMS
        order.shown_qty, order.is_waiting = row.shown_qty, bool(row.is_waiting)
        order.worst_price, order.cap_price = row.worst_price, row.cap_price
        state.add_order(order)
        for key in state.stored_keys(order.id_key):
            state.retired.hide(order.member_id, key)
        known = RememberedOrder(
            _fingerprint(listing, order), _ACCEPTED, 0, order.order_id, "", state.now_ns
        )
        state.put_id(order.id_key, known)
        state.keep(order)
        state.watch(order)
        if 0 < row.linked_id < row.order.order_id:
            other = orders[row.linked_id]
            state.link(order, other)
        out.emit(e.Accepted(order.state()))
        if order.terms is not NO_TERMS:
            out.emit(e.TermsChanged(order.state(), order.terms))
        out.emit(e.Restated(CancelReason.MOVED.value, order.state()))
        if order.ord_type in STOPS and not (order.is_waiting or order.is_suspended):
            out.emit(e.Triggered(order.terms.stop_price, order.state()))
    return orders


def _fingerprint(listing: Listing, x: Order) -> int:
    """The fingerprint of the command that most likely entered the order.

    Any other command with its id counts as a duplicate.
    """
    stp = 0 if x.stp == listing.instrument.stp_default else x.stp
    plain = NewOrder(
        *(x.member_id, x.account_id, x.instrument_id, x.side, x.ord_type, x.time_in_force, stp),
        *(
            x.flags,
            x.order_qty,
            x.price if x.ord_type in PRICED else 0,
            x.expire_ts_ns,
            x.cl_ord_id,
        ),
        *(0 if x.id_scope == x.account_id else x.id_scope, x.source, x.tags),
    )
    command = plain if x.terms is NO_TERMS else NewOrderWithTerms(plain, x.terms)
    kind = COMMAND_KIND[type(command)]
    return fingerprint(kind, COMMANDS[kind].encode(command))


def _take_places(
    state: State, out: Emitter, listing: Listing, parcel: Parcel, orders: dict[int, Order]
) -> None:
    """Fill queues, stops and brackets. `Requeued` corrects the queues that acceptance implies."""
    previous, is_behind = None, False
    for order in (orders[row.order_id] for row in parcel.places):
        if is_dark(order.flags):
            listing.dark.add(order)
        elif is_parked(listing, order):
            listing.book.park(order)
            if awaits_regular_hours(listing, order, order.terms):
                out.emit(e.Requeued(order.instrument_id, order.order_id, 1))
        else:
            listing.book.put(order)
        if order.flags & OrderFlag.ALL_OR_NONE:
            listing.whole(order.side).add((order.price, order.order_id))
        if order.is_dark() or not order.price or is_parked(listing, order):
            continue
        if previous is None or (previous.side, previous.price) != (order.side, order.price):
            previous, is_behind = order, False
        is_behind |= order.order_id < previous.order_id or order.shown_qty > 0
        if is_behind:
            out.emit(e.Requeued(order.instrument_id, order.order_id, 0, order.shown_qty))
        previous = order
    for stop in parcel.triggered:
        order = orders[stop.order_id]
        listing.stops.add_triggered(
            order, TriggeredStop(stop.passed, order.order_id, stop.trigger_price)
        )
    for order in orders.values():
        if order.is_waiting and order.order_id not in listing.stops.orders:
            listing.stops.add(order, listing.instrument.tick_size)
    ids = {old_id: order.order_id for old_id, order in orders.items()}
    for row in parcel.exits:
        if row.parent_id not in ids:  # a finished entry: its exits are still filed under its id
            ids[row.parent_id] = state.last_order_id = state.last_order_id + 1
        new_ids = (ids[row.parent_id], ids[row.order_id], ids.get(row.sibling_id, 0))
        state.brackets.add(orders[row.order_id], BracketExit(*new_ids, row.due_qty, row.limit_qty))
        state.brackets.note(orders[row.order_id])


def _take_used_ids(state: State, parcel: Parcel) -> None:
    hashes = (state.stored_key, lambda key: former_id_key(*key))
    known = {(key[0], hashed(key)) for key in state.remembered_orders for hashed in hashes}
    for member_id, key in map(astuple, parcel.used_ids):
        is_known = (member_id, key) in known or state.retired.find_key(member_id, key)
        if member_id in state.members and not is_known:
            record = RetiredId(key, 0, _ACCEPTED, 0, 0, 0)
            state.retired.add(member_id, state.now_ns // NS_PER_S, record)
    if parcel.used_ids:
        state.expect_former_keys()


def _catch_up(
    state: State, out: Emitter, listing: Listing, head: MovedSymbol, others: list[Listing]
) -> None:
    """Apply what happened here while the symbol was in transit."""
    number = listing.instrument.instrument_id
    for order in state.open_orders.select(instrument_id=number):
        scopes = (
            *((KillScope.MARKET.value, 0), (KillScope.INSTRUMENT.value, number)),
            *(
                (KillScope.MEMBER.value, order.member_id),
                (KillScope.ACCOUNT.value, order.account_id),
            ),
        )
        if is_killed(state, scopes):
            cancel(state, out, order, CancelReason.KILL_SWITCH)
        elif reason := missed_cancel(state, order, head.exported_ns):
            cancel(state, out, order, reason)
        elif order.time_in_force == TimeInForce.GTD and order.expire_ts_ns <= state.now_ns:
            expire(state, out, order, CancelReason.GOOD_TILL_DATE)
    is_new_day = state.day_start_ns > head.exported_ns
    is_closed = is_new_day and others and all(x.phase == Phase.CLOSED for x in others)
    if listing.is_expired(state.now_ns):
        expire_instrument(state, out, number)
    elif listing.phase != Phase.CLOSED and (is_closed or state.risk.is_emergency):
        close_listings(state, out, [listing], ("", "closed while it moved"))
    if is_new_day:
        expire_day_orders(state, out, [listing])
        roll_over(state, out, listing)


IMPORT_RULES: dict[type, AdminRule] = {ImportSymbol: AdminRule(_judge, _import)}
