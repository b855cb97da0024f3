"""R20: when an event of clearing is due, as its records state it."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol

from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.model.money.clearing_holds import number_in
from exchange.model.store.namespaces import CLEARING_DUE, EX_DATES
from exchange.model.units import NS_PER_S

CLEARING_PREFIX = "clr-"
"""Starts the request id of each command of clearing. Such a command passes the fence."""
EXPIRY_DELAY = "expiry_delay"
"""Key in `clearing.due`: nanoseconds from an expiry to its settlement. Absent without clearing."""
INTEREST_DUE = "interest"
"""Key in `clearing.due`: when the next day of interest on loans accrues."""
PAYOFF_PREFIX = "payoff "
"""With an option's id, a key in `clearing.due`: its intrinsic value at a stated final price."""
BY_SHARD = "by_shard"
"""Key in `clearing.due`: from here on, clearing counts only the money of an event's own shard."""
NEVER = 0
"""As a due time: nothing will be due."""
FENCE_ALARM_NS = 60 * NS_PER_S


class _Record(Protocol):
    """A replicated record, of which only the value is read."""

    @property
    def value(self) -> bytes: ...


FindRecord = Callable[[str, str], _Record | None]
"""Looks up a namespace and key."""


class DueTimes(NamedTuple):
    """When an instrument's next corporate action, and its next coupon or settlement, are due."""

    action_ns: int
    payment_ns: int


def due_times(instrument: Instrument, find: FindRecord, now_ns: int) -> DueTimes:
    """The due times that are known now. A settlement is scheduled once trading has ended."""
    key = str(instrument.instrument_id)
    action = find(EX_DATES, key)
    action_ns = number_in(action.value) if action else NEVER
    if instrument.status != InstrumentStatus.ACTIVE:
        return DueTimes(action_ns, NEVER)
    if stated := find(CLEARING_DUE, key):
        return DueTimes(action_ns, number_in(stated.value))
    delay = find(CLEARING_DUE, EXPIRY_DELAY)
    if delay is None or not has_come(instrument.expiry_ts_ns, now_ns):
        return DueTimes(action_ns, NEVER)
    return DueTimes(action_ns, min(instrument.expiry_ts_ns + number_in(delay.value), 2**64 - 1))


def has_come(due_ns: int, now_ns: int) -> bool:
    """Whether a due time has been reached."""
    return NEVER < due_ns <= now_ns


def due_event(instrument: Instrument, find: FindRecord, now_ns: int) -> str:
    """The name of the event that is due on an instrument; "" if none is."""
    due = due_times(instrument, find, now_ns)
    if has_come(due.action_ns, now_ns):
        return f"the corporate action on {instrument.symbol}"
    if not has_come(due.payment_ns, now_ns):
        return ""
    has_expired = has_come(instrument.expiry_ts_ns, now_ns)
    return f"the {'expiry' if has_expired else 'coupon'} of {instrument.symbol}"


def due_interest(find: FindRecord, now_ns: int) -> str:
    """The name of the interest payment on loans if it is due; otherwise an empty text."""
    record = find(CLEARING_DUE, INTEREST_DUE)
    is_due = record is not None and has_come(number_in(record.value), now_ns)
    return "the daily interest on loans" if is_due else ""


def fence_detail(event: str) -> str:
    return f"{event} is due; try again when clearing has applied it"
