"""R20.8: the fence around the accounts whose money a default is about to move."""

from __future__ import annotations

from exchange.engine.reference.perpetuals.review import start_round
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.state import State
from exchange.model.market.default_fence import DEFAULT_DUE, DEFAULT_FENCE, DefaultFence
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.model.versions.rules_version import RULES_12


def follow_default_record(state: State) -> None:
    """Its record was written or deleted."""
    if state.rules_version < RULES_12:
        return
    fences = state.fences
    if DEFAULT_FENCE in fences.accounts:
        fences.lift(DEFAULT_FENCE)
        schedule_sweep(state)
        start_round(state)
    if record := state.find_record(CLEARING_DUE, DEFAULT_DUE):
        named = DefaultFence.of(record.value)
        single = named.accounts | named.paused
        fences.put_up(DEFAULT_FENCE)
        for account in state.accounts.values():
            if account.member_id in named.members or account.account_id in single:
                fences.enclose(DEFAULT_FENCE, account.account_id)
