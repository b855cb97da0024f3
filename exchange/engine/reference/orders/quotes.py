"""R3.8: a quote replaces the previous one, and market-maker protection pulls them all."""

from __future__ import annotations

from exchange.engine.reference.book.executable_qty import is_in_reach
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.timers import TIMER_MAX_NS, later
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.identity import key_of
from exchange.engine.reference.orders.quote_book import QuoteGuard
from exchange.engine.reference.orders.removal import cancel
from exchange.engine.reference.orders.validation import Sender, refuse_sender
from exchange.engine.reference.state import State
from exchange.model.command import NewOrder
from exchange.model.enums import CancelReason, OrderFlag, OrdStatus, Side
from exchange.model.event import Canceled
from exchange.model.orders.quote_protection import QuoteProtectionChanged, SetQuoteProtection
from exchange.model.reject import RejectReason as R


def withdraw_replaced_quotes(state: State, quote: NewOrder, session_id: int) -> list[Canceled]:
    """End the account's quote on this side, and the opposite one if the new price crosses it.

    This precedes validation, so their funds are free and a rejected quote leaves no stale price.
    The caller publishes the events after the acknowledgement.
    """
    sender = Sender(quote.member_id, quote.account_id, session_id, quote.instrument_id)
    if refuse_sender(state, sender) or state.knows_id(*key_of(quote)):
        return []
    events = []
    for side in Side:
        old = state.quotes.open.get((quote.account_id, quote.instrument_id, side))
        if old and (side == quote.side or is_in_reach(side, old.price, quote.price)):
            qty = state.leave(old, OrdStatus.CANCELED.value)
            events.append(Canceled(CancelReason.QUOTE_REPLACED.value, qty, old.state(), ""))
    return events


def pull_tripped_quotes(state: State, out: Emitter) -> None:
    """Freeze the accounts whose protection tripped, and cancel their quotes."""
    for account_id in sorted(state.quotes.tripped):
        protection = state.quotes.guards[account_id].protection
        until_ns = later(state.now_ns, protection.freeze_ns or TIMER_MAX_NS)
        state.quotes.guards[account_id] = QuoteGuard(protection, frozen_until_ns=until_ns)
        out.emit(QuoteProtectionChanged(until_ns, protection))
        for order in state.open_orders.select(account_id=account_id):
            if order.flags & OrderFlag.QUOTE:
                cancel(state, out, order, CancelReason.QUOTE_PROTECTION)
    state.quotes.tripped.clear()


def _judge(state: State, command: SetQuoteProtection) -> Verdict:
    given = command.protection
    if given.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    if not given.window_ns and (given.max_trades or given.max_qty or given.max_net_qty):
        return refuse(R.INVALID_FIELD, "window_ns")
    return Verdict(target_id=given.account_id)


def _set(state: State, out: Emitter, command: SetQuoteProtection) -> None:
    state.quotes.guards[command.protection.account_id] = QuoteGuard(command.protection)
    out.emit(QuoteProtectionChanged(0, command.protection))


QUOTE_RULES: dict[type, AdminRule] = {SetQuoteProtection: AdminRule(_judge, _set)}
