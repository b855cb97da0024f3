"""Activation of a newer rules version by an operator."""

from __future__ import annotations

from exchange.engine.reference.book.band_followers import adopt_held_stops
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.deliverables import link_extras
from exchange.engine.reference.control.inherited_copies import adopt_sub_accounts
from exchange.engine.reference.control.instrument_changes import ALL_INSTRUMENTS, note_change
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.fences.raising import follow_fences
from exchange.engine.reference.orders.unfunded import cancel_unfunded
from exchange.engine.reference.retirement.retire import start_retiring
from exchange.engine.reference.risk.account_limits.limits_in_force import derive_all_limits
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.risk.prices.price_guard import reapply_default_protection
from exchange.engine.reference.state import State
from exchange.model.reject import RejectReason
from exchange.model.versions.rules_version import (
    NEWEST_RULES,
    RULES_9,
    RULES_10,
    RULES_11,
    RULES_12,
    ActivateRules,
    RulesActivated,
)


def _judge(state: State, command: ActivateRules) -> Verdict:
    if command.version == state.rules_version:
        return refuse(RejectReason.NO_CHANGE)
    if not state.rules_version < command.version <= NEWEST_RULES:
        return refuse(RejectReason.INVALID_FIELD, "version")
    return Verdict(target_id=command.version)


def _convert(state: State, version: int) -> None:
    previous, state.rules_version = state.rules_version, version
    if previous < RULES_9:
        start_retiring(state)
    if previous < RULES_10 <= version:
        state.expect_former_keys()
        state.link_options()
        schedule_sweep(state)


def _activate(state: State, out: Emitter, command: ActivateRules) -> None:
    previous = state.rules_version
    out.emit(RulesActivated(command.version, previous))
    _convert(state, command.version)
    reapply_default_protection(state, out)
    if command.version >= RULES_11:
        derive_all_limits(state)
    if previous < RULES_11 <= command.version:
        adopt_sub_accounts(state, out)
    if previous < RULES_12 <= command.version:
        note_change(state, out, ALL_INSTRUMENTS)
        link_extras(state)
        for listing in state.listings.values():
            adopt_held_stops(state, listing)
        follow_fences(state, out)
        cancel_unfunded(state, out, _bond_traders(state))
    state.perpetuals.touched.update(state.perpetuals.pools())  # some may need a warning


def _bond_traders(state: State) -> list[int]:
    """Their orders may date from before a buy reserved accrued interest (R14.4)."""
    bonds = [number for number, one in state.listings.items() if one.instrument.bond.coupon_ppm]
    return [order.account_id for order in state.open_orders.of_instruments(bonds)]


def start_under(state: State, command: ActivateRules) -> None:
    """Set the version of a new market, which has no change to publish."""
    if not _judge(state, command).reason:
        _convert(state, command.version)


ACTIVATION_RULES: dict[type, AdminRule] = {ActivateRules: AdminRule(_judge, _activate)}
