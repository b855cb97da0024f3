"""R15.1, R15.2: a shard's range of ids, and funds that leave or arrive together with a record."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.reference.accounts.cash import book_cash
from exchange.engine.reference.accounts.uncleared import refuse_uncleared
from exchange.engine.reference.accounts.withdrawable import free_cash
from exchange.engine.reference.control.admin import AdminRule, Verdict, refuse
from exchange.engine.reference.control.record_store import judge_put, next_version, write_record
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.retirement.retire import start_retiring
from exchange.engine.reference.risk.margin_calls.sweep_timer import schedule_sweep
from exchange.engine.reference.state import State
from exchange.model.market.instrument import CURRENCY_PATTERN
from exchange.model.reject import RejectReason as R
from exchange.model.store.shard_transfer import (
    ID_BITS,
    SESSION_BITS,
    SHARD_OPERATOR,
    SHARDS_MAX,
    MoveFunds,
    SetShardNumber,
)
from exchange.model.units import NOTIONAL_MAX, TEXT_MAX

_VERSION_DIGITS = 20


def _judge_number(state: State, command: SetShardNumber) -> Verdict:
    if command.number >= SHARDS_MAX:
        return refuse(R.INVALID_FIELD, "number")
    if state.last_order_id and state.last_order_id >> ID_BITS != command.number:
        return refuse(R.INVALID_FIELD, "number: the market has another number or has had orders")
    return Verdict(target_id=command.number)


def _set_number(state: State, _out: Emitter, command: SetShardNumber) -> None:
    if not state.last_order_id:
        state.last_order_id = state.last_trade_id = command.number << ID_BITS
        state.last_session_id |= command.number << SESSION_BITS
        state.trade_marks.clear()
        start_retiring(state)


def _judge_funds(state: State, command: MoveFunds) -> Verdict:
    if command.account_id not in state.accounts:
        return refuse(R.UNKNOWN_ACCOUNT)
    if not CURRENCY_PATTERN.fullmatch(command.currency):
        return refuse(R.INVALID_FIELD, "asset")
    if not 1 <= abs(command.amount) <= NOTIONAL_MAX:
        return refuse(R.INVALID_FIELD, "amount")
    if len(command.write.key.encode()) > TEXT_MAX - _VERSION_DIGITS:
        return refuse(R.INVALID_FIELD, "key")
    if -command.amount > free_cash(state, command.account_id, command.currency):
        return refuse(R.INSUFFICIENT_BALANCE, command.currency)
    verdict = refuse_uncleared(state, command.account_id, command.currency, -command.amount)
    return verdict if verdict.reason else judge_put(state, command.write)


def _move_funds(state: State, out: Emitter, command: MoveFunds) -> None:
    money, write = (command.currency, command.amount), command.write
    book_cash(state, out, command.account_id, money, (SHARD_OPERATOR, command.reason))
    if command.amount < 0:
        write = replace(write, key=f"{write.key}{next_version(state, out):0{_VERSION_DIGITS}}")
    write_record(state, out, write)
    schedule_sweep(state)


FUNDS_RULES: dict[type, AdminRule] = {
    SetShardNumber: AdminRule(_judge_number, _set_number),
    MoveFunds: AdminRule(_judge_funds, _move_funds),
}
