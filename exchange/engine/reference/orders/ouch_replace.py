"""R4.4: where a Replace of OUCH differs from other replaces, under `nasdaq_replace`.

It is an engine rule because the check and the cancel must be one command.
"""

from __future__ import annotations

from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.cancel import refuse_target, reject_request
from exchange.engine.reference.orders.identity import key_of
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.risk.edition import has_trading_edition
from exchange.engine.reference.risk.kill_switches.runaway_counters import count_rejection
from exchange.engine.reference.state import State
from exchange.model.command import ReplaceOrder
from exchange.model.enums import CancelReason
from exchange.model.reject import RejectReason as R
from exchange.model.venue.editions import NASDAQ_REPLACE_EDITIONS
from exchange.model.versions.rules_version import RULES_13

_TOKEN_MAX = 14
_INVALID_DETAILS = frozenset(
    {
        R.TIME_IN_FORCE_NOT_SUPPORTED,
        R.INVALID_QUANTITY,
        R.QUANTITY_NOT_A_LOT_MULTIPLE,
        R.PRICE_REQUIRED,
        R.PRICE_NOT_ALLOWED,
        R.INVALID_PRICE,
        R.PRICE_NOT_A_TICK_MULTIPLE,
        R.INVALID_EXPIRE_TIME,
        R.INVALID_COMBINATION,
        R.POST_ONLY_WOULD_TAKE,
        R.BELOW_MIN_ORDER_QTY,
        R.ABOVE_MAX_ORDER_QTY,
        R.ABOVE_MAX_ORDER_NOTIONAL,
        R.PRICE_OUT_OF_BAND,
        R.PRICE_OUTSIDE_COLLAR,
        R.BELOW_MIN_ORDER_NOTIONAL,
    }
)


def is_ouch_replace(state: State, command: ReplaceOrder) -> bool:
    """Whether the new id is `ouch:USERNAME:TOKEN`. That of a Cancel or Modify is longer."""
    protocol, _, rest = command.cl_ord_id.partition(":")
    is_token = protocol == "ouch" and 0 < len(rest.partition(":")[2]) <= _TOKEN_MAX
    return is_token and has_trading_edition(state, NASDAQ_REPLACE_EDITIONS)


def reject_replace(
    state: State,
    out: Emitter,
    command: ReplaceOrder,
    origin: Origin,
    refusal: tuple[int, Order | None],
) -> None:
    """Answer a replace of any protocol that cannot be carried out."""
    reason, order = refusal
    if not is_ouch_replace(state, command):
        reject_request(state, out, command, origin, refusal)
    elif (missed := refuse_target(state, command, order)) or order is None:
        is_gone = missed in {R.UNKNOWN_ORDER, R.TOO_LATE}
        reject_request(state, out, command, origin, (missed, order), uses_id=not is_gone)
    elif state.knows_id(*key_of(command)):
        if state.rules_version >= RULES_13:
            state.perpetuals.refusal = ""  # it belongs to the other reason
        reject_request(state, out, command, origin, (R.DUPLICATE_CL_ORD_ID, order))
    elif reason in _INVALID_DETAILS:
        state.perpetuals.refusal = ""  # no rejection reports this detail
        count_rejection(state, command.member_id, order.account_id, reason)
        cancel(state, out, order, CancelReason.REQUESTED)
    else:
        reject_request(state, out, command, origin, refusal)
