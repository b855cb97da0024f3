"""R20.9: the accounts whose margin pools wait for a default's hand-over of perpetuals."""

from __future__ import annotations

from exchange.engine.reference.state import State
from exchange.model.enums import Side
from exchange.model.market.default_fence import DEFAULT_DUE, DEFAULT_FENCE, DefaultFence
from exchange.model.store.namespaces import CLEARING_DUE


def paused_accounts(state: State) -> frozenset[int]:
    """The accounts that the default's record names, and that existed when it was written."""
    fenced = state.fences.accounts.get(DEFAULT_FENCE)
    record = state.find_record(CLEARING_DUE, DEFAULT_DUE) if fenced else None
    return DefaultFence.of(record.value).paused & fenced if record and fenced else frozenset()


def is_paused(state: State, account_id: int) -> bool:
    return account_id in state.fences.of_account and account_id in paused_accounts(state)


def has_paused_position(state: State, instrument_id: int) -> bool:
    paused = paused_accounts(state)
    return any(state.closed_by(x, instrument_id, side) for x in paused for side in Side)
