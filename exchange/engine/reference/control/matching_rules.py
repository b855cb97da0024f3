"""R4.10, R6.7, R7.6: an operator sets matching rules, and runs an IPO."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.auctions.call_end import move_on
from exchange.engine.reference.auctions.calls import begin_call
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.matching_state import TopOrder
from exchange.engine.reference.control.phase_change import stop_call_timers
from exchange.engine.reference.control.price_bands import restart_band
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.marks import last_or_reference_price
from exchange.engine.reference.risk.prices.price_guard import restart_guard
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Allocation, Phase
from exchange.model.event import InstrumentChanged
from exchange.model.market.matching_rules import (
    IpoChanged,
    MatchingRulesChanged,
    SetIpo,
    SetMatchingRules,
)
from exchange.model.reject import RejectReason as R
from exchange.model.versions.rules_version import RULES_12

_BEFORE_TRADING = frozenset({Phase.CLOSED, Phase.PRE_OPEN, Phase.OPENING_AUCTION})


def _judge_rules(state: State, command: SetMatchingRules) -> Verdict:
    rules = command.rules
    verdict = refuse_listing(state, rules.instrument_id)
    if verdict.reason:
        return verdict
    listing = state.listings[rules.instrument_id]
    if fault := rules.fault():
        return refuse(R.INVALID_FIELD, fault)
    if rules.lead_member_id and rules.lead_member_id not in state.members:
        return refuse(R.UNKNOWN_MEMBER)
    allocates = rules.top_order or rules.lead_bp or rules.min_allocation_qty
    if allocates and listing.instrument.allocation != Allocation.PRO_RATA:
        return refuse(R.INVALID_FIELD, "allocation")
    return refuse(R.NO_CHANGE) if rules == listing.matching.rules else verdict


def _set_rules(state: State, out: Emitter, command: SetMatchingRules) -> None:
    listing = state.listings[command.rules.instrument_id]
    matching = listing.matching
    matching.rules, matching.top_bid, matching.top_ask = command.rules, TopOrder(), TopOrder()
    restart_band(listing)
    out.emit(MatchingRulesChanged(command.rules))


def _judge_ipo(state: State, command: SetIpo) -> Verdict:
    verdict = refuse_listing(state, command.instrument_id)
    if verdict.reason:
        return verdict
    listing = state.listings[command.instrument_id]
    if command.collecting > 1:
        return refuse(R.INVALID_FIELD, "collecting")
    if command.collecting == listing.matching.is_ipo:
        return refuse(R.NO_CHANGE)
    is_held = listing.session.holds or listing.session.is_barred
    has_begun = listing.last_price or listing.phase not in _BEFORE_TRADING
    if command.collecting and (is_held or has_begun or listing.is_expired(state.now_ns)):
        return refuse(R.WRONG_PHASE, listing.instrument.symbol)
    return verdict


def _set_ipo(state: State, out: Emitter, command: SetIpo) -> None:
    listing = state.listings[command.instrument_id]
    listing.matching.is_ipo = command.collecting
    out.emit(IpoChanged(command.instrument_id, command.collecting))
    listing.discovery.is_unbanded = int(state.rules_version >= RULES_12)
    if command.collecting:
        stop_call_timers(state, listing)
        begin_call(state, out, listing, Phase.OPENING_AUCTION, (command.operator, "IPO"))
    elif listing.phase == Phase.OPENING_AUCTION:
        move_on(state, out, listing, Phase.CONTINUOUS, (command.operator, "IPO released"))
        restart_guard(state, out, listing, last_or_reference_price(listing))
        _take_first_price(out, listing)
    listing.discovery.is_unbanded &= command.collecting


def _take_first_price(out: Emitter, listing: Listing) -> None:
    """The static band lies around the IPO's first price, not its offer price."""
    if listing.discovery.is_unbanded and listing.instrument.static_band_bp and listing.last_price:
        listing.instrument = replace(listing.instrument, reference_price=listing.last_price)
        out.emit(InstrumentChanged(0, listing.instrument))


MATCHING_RULES: dict[type, AdminRule] = {
    SetMatchingRules: AdminRule(_judge_rules, _set_rules),
    SetIpo: AdminRule(_judge_ipo, _set_ipo),
}
