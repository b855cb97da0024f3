"""The retry policy, without I/O.

Only reads and commands with an idempotency key are retried (R10), and never invalid requests.

| status                                     | repeated | then may have taken effect |
|--------------------------------------------|----------|----------------------------|
| UNAVAILABLE STOPPING, NOT_LEADER, JOINING, |          |                            |
|   SHARD_UNAVAILABLE, EVENTS_BEING_COPIED,  |          |                            |
|   NODE_FENCED, NO_LEASE, SINGLE_COPY_PAUSED | yes      | no: it was not admitted    |
| RESOURCE_EXHAUSTED                         | yes      | no: it was not admitted    |
| UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED  | yes      | yes                        |
| INTERNAL, UNKNOWN of the transport         | yes      | yes                        |
| INTERNAL of the exchange                   | no       | yes                        |
| DISK_NEARLY_FULL, message too large,       |          |                            |
|   NODE_HAS_NO_MARKET                       | no       | no                         |
| everything else                            | no       | no                         |

After an attempt with an unknown outcome, only an answer based on the log settles it.
"""

from __future__ import annotations

import random

from exchange.client.errors import (
    ClientBusyError,
    ClientError,
    Fault,
    OutcomeUnknownError,
    UnavailableError,
    error_of,
)
from exchange.client.transport.backoff import Backoff

BACKOFF_S_FIRST = 0.02
BACKOFF_S_MAX = 1.0
SWITCH_BACKOFF_S_MAX = 0.08
"""Backoff cap during a leader change, which takes tenths of a second; refusals are cheap."""
ANSWER_S_MAX = 0.25
ANSWER_SHARE = 0.1
"""Of the time that is left at the first refusal, this share is kept for the last response."""

SWITCH_REASONS = frozenset({"NOT_LEADER", "NO_LEASE", "JOINING"})
AMBIGUOUS_CODES = frozenset({"UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED"})
TRANSPORT_CODES = frozenset({"INTERNAL", "UNKNOWN"})
NOT_ADMITTED_REASONS = frozenset(
    {
        "STOPPING",
        "QUEUE_FULL",
        "RATE_EXCEEDED",
        "TOO_MANY_CALLS",
        "EVENT_INDEX_BEHIND",
        "EVENTS_BEING_COPIED",
        "NOT_LEADER",
        "JOINING",
        "NODE_FENCED",
        "NO_LEASE",
        "SINGLE_COPY_PAUSED",
        "SHARD_UNAVAILABLE",
    }
)
HOPELESS_REASONS = frozenset(
    {"NOTHING_TO_SNAPSHOT", "NODE_HAS_NO_MARKET", "ORDERS_INCOMPLETE", "COLD_STORAGE_UNAVAILABLE"}
)
"""Reasons not worth retrying: nothing took effect and the node's answer will not change."""

DECIDED_CODES = frozenset(
    {"INVALID_ARGUMENT", "NOT_FOUND", "ALREADY_EXISTS", "FAILED_PRECONDITION", "OUT_OF_RANGE"}
)
"""Definitive statuses, which depend only on the log and the request, not on caller or load."""


def is_ambiguous(fault: Fault) -> bool:
    """Return whether a command may have taken effect despite this fault."""
    if fault.reason in NOT_ADMITTED_REASONS | HOPELESS_REASONS:
        return False
    transport = fault.code in TRANSPORT_CODES and not fault.is_of_exchange
    return fault.code in AMBIGUOUS_CODES or transport


class RetryState:
    """The retry state of one client call: its deadline, back-off and last error.

    Args:
        key: idempotency key of a command; "" for a read.
        deadline: time at which to give up, on the clock that `wait_s` is asked with, seconds.
        chance: source of jitter, so that clients do not all retry at once.
    """

    def __init__(self, key: str, deadline: float, chance: random.Random | None = None) -> None:
        self.key = key
        self.deadline = deadline
        self.sent = 0
        self.may_have_taken_effect = False
        self._answer_s = 0.0
        self._chance = chance or random.Random()
        self._backoff = Backoff(BACKOFF_S_FIRST, BACKOFF_S_MAX)

    @property
    def send_by(self) -> float:
        """The latest start of another attempt.

        An attempt that the deadline cuts off would turn a clear refusal into an unknown outcome.
        """
        return self.deadline - (0 if self.may_have_taken_effect else self._answer_s)

    def wait_s(self, fault: Fault, now: float) -> float:
        """Seconds to wait before the next attempt.

        Raises ClientError if there is to be none: OutcomeUnknownError where a command may have
        taken effect, else the error of the status.
        """
        ambiguous = is_ambiguous(fault)
        if not ambiguous and fault.reason not in NOT_ADMITTED_REASONS:
            raise self._final(fault)
        self.may_have_taken_effect |= ambiguous
        most = SWITCH_BACKOFF_S_MAX if fault.reason in SWITCH_REASONS else BACKOFF_S_MAX
        backoff_s = min(self._backoff.next_s(), most)
        wait = max(backoff_s * self._chance.uniform(0.5, 1.0), fault.retry_after_s)
        left_s = max(self.deadline - now, 0)
        self._answer_s = self._answer_s or min(ANSWER_SHARE * left_s, ANSWER_S_MAX)
        if now + wait >= self.send_by:
            raise self.give_up(fault)
        return wait

    def give_up(self, fault: Fault, *, was_busy: bool = False) -> ClientError:
        """Return the error to raise when retrying stops; `was_busy` if too busy to connect."""
        if self.key and self.may_have_taken_effect:
            return OutcomeUnknownError(fault, self.key, self.sent)
        if was_busy:
            return ClientBusyError(fault)
        if fault.code in TRANSPORT_CODES | AMBIGUOUS_CODES:
            return UnavailableError(fault)
        return error_of(fault)

    def _final(self, fault: Fault) -> ClientError:
        failed = fault.code in TRANSPORT_CODES
        in_doubt = self.may_have_taken_effect and fault.code not in DECIDED_CODES
        if self.key and (failed or in_doubt):
            return OutcomeUnknownError(fault, self.key, self.sent)
        return error_of(fault)
