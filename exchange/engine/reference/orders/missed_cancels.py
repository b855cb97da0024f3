"""R15.4: remember mass cancels for the orders of a symbol that is between shards."""

from __future__ import annotations

from itertools import product

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.state import State
from exchange.model.command import MassCancel, OperatorCancel
from exchange.model.enums import CancelReason, OrderFlag
from exchange.model.store.shard_transfer import CANCEL_SKEW_NS
from exchange.model.versions.rules_version import RULES_11

_MEMBER, _OPERATOR = CancelReason.MASS_CANCEL, CancelReason.CANCELED_BY_OPERATOR


def note_mass_cancel(state: State, command: MassCancel | OperatorCancel) -> None:
    """Keep the time of the last one of each filter that names no instrument."""
    if command.instrument_id or state.rules_version < RULES_11:
        return
    is_own = isinstance(command, MassCancel)
    quotes_only = isinstance(command, MassCancel) and command.quotes_only > 0
    kind = (int(quotes_only), (_MEMBER if is_own else _OPERATOR).value)
    key = (command.member_id, command.account_id, command.side, *kind)
    state.risk.mass_cancels[key] = state.now_ns


def missed_cancel(state: State, order: Order, exported_ns: int) -> CancelReason | None:
    """The reason of a mass cancel that would have ended an arriving order."""
    since = max(order.entry_ts_ns, exported_ns - CANCEL_SKEW_NS)
    is_quote = int(bool(order.flags & OrderFlag.QUOTE))
    filters = (0, order.member_id), (0, order.account_id), (0, order.side), (0, is_quote)
    for reason in (_MEMBER, _OPERATOR):
        if any(state.risk.mass_cancels.get((*x, reason), 0) > since for x in product(*filters)):
            return reason
    return None
