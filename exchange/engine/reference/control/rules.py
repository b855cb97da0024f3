"""R6, R7: the trading rules of an instrument, and the value of an index, set by an operator.

What the rules mean is in `bands.py`, `breaker.py` and `calls.py`. New rules hold from the next
command on; a call or halt that runs keeps its length.
"""

from __future__ import annotations

from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.bands import keep_reference
from exchange.engine.reference.control.breaker import is_off_hours, watch_decline
from exchange.engine.reference.control.phase_table import OPEN_PHASES
from exchange.engine.reference.control.scope import refuse_listing
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.risk.prices.marks import last_or_reference_price
from exchange.engine.reference.risk.prices.price_guard import follow_external_price
from exchange.engine.reference.state import State
from exchange.model.enums import BreakerScope, Phase
from exchange.model.market.auction_command import SetIndex, SetTradingRules
from exchange.model.market.auction_event import IndexChanged, TradingRulesChanged
from exchange.model.reject import RejectReason as R
from exchange.model.units import PRICE_MAX
from exchange.model.versions.rules_version import RULES_12


def _judge_rules(state: State, command: SetTradingRules) -> Verdict:
    rules = command.rules
    verdict = refuse_listing(state, rules.instrument_id)
    if verdict.reason:
        return verdict
    fault = rules.fault()
    if fault:
        return refuse(R.INVALID_FIELD, fault)
    if rules == state.listings[rules.instrument_id].session.rules:
        return refuse(R.NO_CHANGE)
    return verdict


def _set_rules(state: State, out: Emitter, command: SetTradingRules) -> None:
    listing = state.listings[command.rules.instrument_id]
    keep_reference(state, listing)
    session = listing.session
    session.rules = command.rules
    if not session.rules.dynamic_band_bp:
        session.trail.clear()
    out.emit(TradingRulesChanged(session.rules))


def _judge_index(state: State, command: SetIndex) -> Verdict:
    """An index is an instrument whose breaker watches the whole market and which has no orders."""
    verdict = refuse_listing(state, command.instrument_id)
    if verdict.reason:
        return verdict
    listing = state.listings[command.instrument_id]
    if listing.session.rules.breaker_scope != BreakerScope.MARKET:
        return refuse(R.INVALID_FIELD, "instrument_id")
    if not 1 <= command.price <= PRICE_MAX or command.price % listing.instrument.tick_size:
        return refuse(R.INVALID_FIELD, "price")
    return verdict


def _set_index(state: State, out: Emitter, command: SetIndex) -> None:
    listing = state.listings[command.instrument_id]
    session = listing.session
    if is_off_hours(state, listing):  # the last regular value stays the close
        session.auction_close = session.auction_close or last_or_reference_price(listing)
    elif state.rules_version >= RULES_12 and listing.phase in OPEN_PHASES | {Phase.HALTED}:
        session.auction_close = 0
    listing.last_price = command.price
    listing.session.has_traded = True
    listing.session.late.clear()
    out.emit(IndexChanged(command.instrument_id, command.price))
    follow_external_price(state, out, listing, command.price)
    watch_decline(state, out, listing, command.price)


RULES_RULES: dict[type, AdminRule] = {
    SetTradingRules: AdminRule(_judge_rules, _set_rules),
    SetIndex: AdminRule(_judge_index, _set_index),
}
