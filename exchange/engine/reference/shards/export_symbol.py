"""R15.3: a symbol leaves the shard, in one step, into a run of records."""

from __future__ import annotations

from collections.abc import Iterator
from copy import copy
from itertools import islice

from msgspec.structs import astuple, replace

from exchange.engine.reference.accounts.cash import book_cash
from exchange.engine.reference.book.order import IdKey, Order
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.ex_date_hold import ex_date_of
from exchange.engine.reference.control.matching_state import PriceDiscovery, TopOrder, TradingHours
from exchange.engine.reference.control.phase_change import move
from exchange.engine.reference.control.phase_table import CALL_PHASES
from exchange.engine.reference.control.price_bands import restart_band
from exchange.engine.reference.control.record_store import judge_put, write_record
from exchange.engine.reference.control.schedule import drop_schedule
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.control.session_state import SessionState
from exchange.engine.reference.control.timers import TimerKind
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.idempotency import NAMING
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.risk.account_value.collateral import value_collateral
from exchange.engine.reference.risk.account_value.valuation import AccountValuation, value_account
from exchange.engine.reference.risk.kill_switches.runaway_counters import remove_from_runaway_pnl
from exchange.engine.reference.risk.margin_calls.sweep_timer import expire_supplied, schedule_sweep
from exchange.engine.reference.risk.order_checks.order_holds import has_holds_in
from exchange.engine.reference.risk.prices.asset_rates import rate_depends_on
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.risk.prices.marks import last_or_reference_price
from exchange.engine.reference.risk.prices.price_guard import lapsed_guard, restart_guard
from exchange.engine.reference.risk.risk_state import PositionCost
from exchange.engine.reference.shards import parcel as p
from exchange.engine.reference.shards.backing import backing
from exchange.engine.reference.shards.moved_credit import moved_credit
from exchange.engine.reference.snapshot.margin_sections import position_limits
from exchange.engine.reference.snapshot.retirement_sections import PairRow
from exchange.engine.reference.snapshot.rows import QueueRow, TriggeredRow
from exchange.engine.reference.snapshot.session_sections import LateMinuteRow, TrailRow
from exchange.engine.reference.state import Listing, State, is_in_closing_call
from exchange.model.enums import BreakerScope, CancelReason, InstrumentStatus, KillScope, Phase
from exchange.model.event import InstrumentChanged
from exchange.model.market.auction_event import ScheduleChanged
from exchange.model.market.matching_rules import MatchingRules
from exchange.model.money.margin import MarginTerms
from exchange.model.money.risk import POSITION_MAX, AccountType, RiskReference
from exchange.model.money.risk_event import (
    PositionAdjusted,
    RestrictionChanged,
    RiskReferenceChanged,
)
from exchange.model.money.valuation import ValuationChanged
from exchange.model.orders.identity import id_key
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import PARCELS
from exchange.model.store.record_store import ANY_VERSION, VALUE_BYTES_MAX, PutRecord
from exchange.model.store.shard_transfer import (
    MOVED_IDS_MAX,
    MOVED_ORDERS_MAX,
    SHARD_OPERATOR,
    ExportSymbol,
)
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import RULES_10, RULES_11


def active_listings(state: State) -> list[Listing]:
    """The instruments that are neither retired nor moved."""
    return [x for x in state.listings.values() if x.instrument.status == InstrumentStatus.ACTIVE]


def _open_orders(state: State, command: ExportSymbol) -> list[Order]:
    return state.open_orders.select(instrument_id=command.instrument_id)


def _session_orders(state: State, command: ExportSymbol) -> list[Order]:
    """The cancel-on-disconnect orders. The other shard would not learn of a lost session."""
    cancels = {one.session_id for one in state.sessions.values() if one.cancel_on_disconnect}
    return [order for order in _open_orders(state, command) if order.session_id in cancels]


def _judge(state: State, command: ExportSymbol) -> Verdict:
    verdict = judge_put(state, command.write)
    if not verdict.reason:
        verdict = refuse_listing(state, command.instrument_id)
    if verdict.reason:
        return verdict
    if state.listings[command.instrument_id].perpetual:
        return refuse(R.CANNOT_MOVE, "a perpetual stays with its wallets and insurance fund")
    if has_holds_in(state, command.instrument_id):
        return refuse(R.CANNOT_MOVE, "an order is at another venue; try again when it is booked")
    obstacle = next(_obstacles(state, command), "")
    return refuse(R.CANNOT_MOVE, obstacle) if obstacle else verdict


def _obstacles(state: State, command: ExportSymbol) -> Iterator[str]:
    number, listing = command.instrument_id, state.listings[command.instrument_id]
    if listing.phase in CALL_PHASES or is_in_closing_call(listing) or listing.session.reopen_ns:
        yield "an auction or a circuit breaker halt is running; wait for its end"
    if listing.session.rules.breaker_scope == BreakerScope.MARKET:
        yield "it is the index of this shard's circuit breaker"
    if (KillScope.INSTRUMENT.value, number) in state.kill_switches:
        yield "its kill switch is engaged; release it"
    for other in active_listings(state):
        underlying_id = other.instrument.option.underlying_id
        if underlying_id and (
            other is listing or underlying_id == number or other in listing.extra_of
        ):
            yield f"option {other.instrument.symbol} must stay with its underlying"
        if other is not listing and other.margin.spread_group_id == number:
            yield f"future {other.instrument.symbol} is in its spread group; take that out"
    if listing.margin.spread_group_id not in {0, number}:
        yield "it is in a spread group; take it out"
    if state.risk.margin_accounts and far_lending_price(state, listing):
        yield "its lending price lags a large move; approve that by setting its reference price"
    if listing.matching.is_ipo:
        yield "its IPO is not released"
    if ex_date_of(state, listing):
        yield "it has a corporate action ahead; move it after the ex-date, or cancel the action"
    orders = _open_orders(state, command)
    if len(orders) > MOVED_ORDERS_MAX:
        yield f"it has more than {MOVED_ORDERS_MAX} open orders"
    if not command.cancel_session_orders:
        for order in _session_orders(state, command):
            member = state.members[order.member_id].name
            yield f"member {member} has orders that cancel on disconnect; allow canceling them"
    trading = {order.account_id for order in orders}
    for account_id, account in sorted(state.accounts.items()):
        if fault := _account_fault(state, listing, account_id, has_orders=account_id in trading):
            yield f"account {state.members[account.member_id].name}/{account.name} {fault}"


def _account_fault(state: State, listing: Listing, account_id: int, *, has_orders: bool) -> str:
    instrument, limits = listing.instrument, state.risk.account_limits.get(account_id)
    position = state.position(account_id, instrument.instrument_id)
    if abs(position) > POSITION_MAX:
        return "has too large a position"
    if limits is None or not limits.account_type:
        return ""
    if limits.account_type == AccountType.CASH:
        owes = state.risk.balance(account_id, instrument.currency) < 0
        return "is in debt; fund it" if owes and (position or has_orders) else ""
    if instrument.base_asset:
        assets = state.risk.cash.get(account_id, ())
        needs_pair = has_orders or any(rate_depends_on(state, asset, listing) for asset in assets)
        return "needs the pair for its margin" if needs_pair else ""
    if not (position or has_orders):
        return ""
    is_short = value_collateral(state, account_id, instrument.currency).spare(limits) < 0
    return "is below its initial margin; fund it" if is_short else ""


def _export(state: State, out: Emitter, command: ExportSymbol) -> None:
    number, listing = command.instrument_id, state.listings[command.instrument_id]
    cancel_all(state, out, _session_orders(state, command), CancelReason.CANCEL_ON_DISCONNECT)
    remove_from_runaway_pnl(state, listing)
    orders = _open_orders(state, command)
    parcel, annex = _parcel_of(state, listing, orders), _annex_of(listing)
    holders = {
        account_id
        for account_id, held in state.risk.holdings.items()
        if state.position(account_id, number) or held.get(number, PositionCost()) != PositionCost()
    }
    involved = holders | {order.account_id for order in orders}
    assets = (listing.instrument.currency, listing.instrument.base_asset)
    before = {
        one: [value_account(state, one, asset) for asset in assets if asset] for one in involved
    }
    cancel_all(state, out, orders, CancelReason.MOVED)
    for order in orders:  # a retry is then rejected with SYMBOL_MOVED, and sent to the new shard
        key = order.id_key
        state.remembered_orders[key] = replace(state.remembered_orders[key], fingerprint=0)
    takes_base = assets[1] and not any(
        assets[1] in {x.instrument.base_asset, x.instrument.currency}
        for x in active_listings(state)
        if x is not listing
    )
    credit = []
    for account_id in sorted(state.accounts):
        worths = before.get(account_id, [])
        row = _take_account(state, out, command, account_id, worths, takes_base=bool(takes_base))
        if worths or row.base:
            parcel.accounts.append(row)
        if figures := moved_credit(state, listing, row, worths):
            credit.append(figures)
        if worths and (guard := state.quotes.guards.get(account_id)):
            parcel.protections.append(guard.protection)
    for restriction in parcel.restrictions:  # one that is lifted over there must not come back
        state.risk.restrictions.remove(restriction)
        out.emit(RestrictionChanged(0, restriction, command.operator, command.reason))
    if state.risk.adv_qty.pop(number, 0):
        out.emit(RiskReferenceChanged(RiskReference(number, 0)))
    _drop_terms(state, out, listing, parcel)
    _close(state, out, listing, command)
    data = p.pack(parcel, state.rules_version, annex._replace(credit=credit))
    for part, at in enumerate(range(0, len(data), VALUE_BYTES_MAX)):
        name, value = f"{command.parcel}/{part:06}", data[at : at + VALUE_BYTES_MAX]
        write_record(state, out, PutRecord(ANY_VERSION, PARCELS, name, value, "", command.operator))
    write_record(state, out, command.write)


def _parcel_of(state: State, listing: Listing, orders: list[Order]) -> p.Parcel:
    session, risk, number = listing.session, state.risk, listing.instrument.instrument_id
    head = p.MovedSymbol(
        exported_ns=state.now_ns,
        phase=listing.phase,
        halted_from=session.halted_from,
        holds=session.holds,
        is_barred=int(session.is_barred),
        levels_tripped=session.levels_tripped,
        has_traded=int(session.has_traded),
        auction_close=session.auction_close,
        dynamic_base=session.dynamic_base,
        last_price=listing.last_price,
        last_qty=listing.last_qty,
        peg_bid=listing.peg_reference[0],
        peg_ask=listing.peg_reference[1],
        adv_qty=risk.adv_qty.get(number, 0),
        rules=session.rules,
        dark_rules=listing.dark.rules,
        instrument=listing.instrument,
    )
    places = [*listing.book.queued_ids(), *(order.order_id for order in listing.dark.by_place())]
    open_ids = {order.order_id for order in orders}
    exits = (row for _, rows in sorted(state.brackets.exits.items()) for row in rows)
    valuation, mark = listing.guard.valuation, listing.supplied.mark.mark_price
    if mark and state.rules_version >= RULES_11:
        valuation = lapsed_guard(listing, mark)
    return p.Parcel(
        head=[head],
        trail=[TrailRow(number, *trade) for trade in session.trail],
        late=[
            LateMinuteRow(number, row.minute, 0, row.qty, *reversed(divmod(row.value, 1 << 128)))
            for row in session.late
        ],
        schedule=list(session.schedule),
        fees=[row for key, row in sorted(risk.fees.items()) if key[0] == number],
        restrictions=sorted(x for x in risk.restrictions if x.instrument_id == number),
        protections=[],
        accounts=[],
        orders=[
            p.MovedOrder(
                *(x.entry_ts_ns, x.state(), x.shown_qty, x.linked_id, int(x.is_waiting)),
                *(x.worst_price, x.cap_price, x.terms),
            )
            for x in orders
        ],
        places=[QueueRow(order_id) for order_id in places],
        triggered=[TriggeredRow(x[1], x[0], x[2]) for x in listing.stops.triggered],
        exits=[row for row in exits if row.order_id in open_ids],
        used_ids=_used_ids(state, number),
        margins=[listing.margin] * listing.has_margin_terms,
        matching=[listing.matching.rules] * (listing.matching.rules != MatchingRules(number)),
        position_limits=[x for x in position_limits(state) if x.instrument_id == number],
        earlier_ids=_earlier_ids(state, orders) if state.rules_version >= RULES_10 else [],
        valuations=[x for x in [valuation] if x != ValuationChanged(number)],
    )


def _annex_of(listing: Listing) -> p.ParcelAnnex:
    number = listing.instrument.instrument_id
    hours = copy(listing.hours)
    discovery = replace(listing.discovery, follow_ns=0, called_id=0, is_unbanded=0)
    return p.ParcelAnnex(
        [hours] if hours != TradingHours(number) else [],
        [discovery] if discovery != PriceDiscovery(number) else [],
    )


def _earlier_ids(state: State, orders: list[Order]) -> list[PairRow]:
    """Order id and `id_key` of the ids that open orders no longer go by."""
    current = {order.order_id: order.id_key for order in orders}
    found = [(one, key) for one in current for key in state.names.earlier.get(one, ())]
    for key, known in state.remembered_orders.items():
        if known.outcome in NAMING and current.get(known.order_id, key) != key:
            found.append((known.order_id, id_key(*key)))
    since = state.now_ns // NS_PER_S - state.id_window.horizon_s
    for run in (run for runs in state.retired.runs.values() for run in runs if run.second >= since):
        found += [(x.ref, x.key) for x in run.records if x.outcome in NAMING and x.ref in current]
    return [PairRow(*pair) for pair in sorted(set(found))]


def _used_ids(state: State, instrument_id: int) -> list[p.UsedId]:
    """Ids that a retry could double, but for those that open orders go by."""

    def is_ours(member_id: int, order_id: int) -> bool:
        order = state.orders.get(order_id) or state.retired.order(member_id, order_id)
        return bool(order and order.instrument_id == instrument_id)

    def is_current(order_id: int, key: IdKey) -> bool:
        order = state.open_orders.by_id.get(order_id)
        return bool(order and order.id_key == key)

    def retired(horizon_s: int) -> Iterator[p.UsedId]:
        for member_id, runs in state.retired.runs.items():
            for run in runs:
                for one in run.records if run.second + horizon_s >= second else ():
                    # Without an order id it came with some symbol, and so goes with any.
                    if one.outcome in NAMING and (not one.ref or is_ours(member_id, one.ref)):
                        yield p.UsedId(member_id, one.key)

    second, horizon_s = state.now_ns // NS_PER_S, state.id_window.horizon_s
    while horizon_s and next(islice(retired(horizon_s), MOVED_IDS_MAX, None), None):
        horizon_s //= 2
    recent = (
        p.UsedId(key[0], state.stored_key(key))
        for key, known in state.remembered_orders.items()
        if known.outcome in NAMING
        and is_ours(key[0], known.order_id)
        and not is_current(known.order_id, key)
    )
    return sorted({*recent, *retired(horizon_s)})


def _take_account(
    state: State,
    out: Emitter,
    command: ExportSymbol,
    account_id: int,
    before: list[AccountValuation],
    *,
    takes_base: bool,
) -> p.MovedAccount:
    """Take out a holding, and the funds that it and the canceled orders needed."""
    listing, key = state.listings[command.instrument_id], (account_id, command.instrument_id)
    instrument, why = listing.instrument, (SHARD_OPERATOR, command.reason)
    held = state.risk.holdings.get(account_id, {}).get(command.instrument_id, PositionCost())
    qty, figures = state.position(*key), astuple(held)
    held.cost = held.realised = held.opened_qty = 0
    if qty:
        state.move_position(*key, -qty)
        out.emit(PositionAdjusted(*key, -qty, last_or_reference_price(listing), 0, *why))
    assets, amounts = (instrument.currency, instrument.base_asset), [0, 0]
    is_long = qty >= 0
    for at, worth in enumerate(before):
        amounts[at] = backing(state, account_id, assets[at], worth, is_long=is_long)
    if takes_base:
        hold = state.withdrawal_holds.get((account_id, assets[1]), 0)
        amounts[1] = max(amounts[1], state.risk.balance(account_id, assets[1]) - hold)
    for asset, amount in zip(assets, amounts, strict=True):
        if amount:
            book_cash(state, out, account_id, (asset, -amount), why)
    member_id = state.accounts[account_id].member_id
    return p.MovedAccount(account_id, member_id, qty, *figures, *amounts)


def _drop_terms(state: State, out: Emitter, listing: Listing, parcel: p.Parcel) -> None:
    number = listing.instrument.instrument_id
    expire_supplied(state, out, number)
    listing.margin, matching = MarginTerms(number), listing.matching
    matching.rules, matching.top_bid, matching.top_ask = (
        MatchingRules(number),
        TopOrder(),
        TopOrder(),
    )
    restart_band(listing)
    for row in parcel.position_limits:
        del state.risk.position_limits[row.account_id][number]
        if not state.risk.position_limits[row.account_id]:
            del state.risk.position_limits[row.account_id]


def _close(state: State, out: Emitter, listing: Listing, command: ExportSymbol) -> None:
    number = command.instrument_id
    if listing.session.schedule:
        out.emit(ScheduleChanged(number, 0, 0, 0))
    drop_schedule(state, listing)
    state.timers.discard(listing.discovery.follow_ns, TimerKind.FOLLOW_BAND, number)
    listing.hours, listing.discovery = TradingHours(number), PriceDiscovery(number)
    if listing.phase != Phase.CLOSED:
        move(state, out, listing, Phase.CLOSED, (command.operator, command.reason))
    rules, listing.session = listing.session.rules, SessionState(number)
    listing.session.rules = rules
    state.timers.discard(listing.instrument.expiry_ts_ns, TimerKind.EXPIRY, number)
    listing.instrument = replace(listing.instrument, status=InstrumentStatus.MOVED.value)
    state.asset_links = None
    state.risk.finish_trades(number)
    out.emit(InstrumentChanged(0, listing.instrument))
    restart_guard(state, out, listing, 0)
    schedule_sweep(state)


EXPORT_RULES: dict[type, AdminRule] = {ExportSymbol: AdminRule(_judge, _export, _open_orders)}
