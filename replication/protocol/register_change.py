"""Track a node's single in-flight compare-and-set until its outcome is known.

The outcome is known only when the register is seen above the expected version. A timeout is retried
with the same value, which is safe because at most one change per version wins. Until then the
proposer must assume that the change may still win (rule 2).
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from replication.protocol.effects import CompareAndSet
from replication.register import RegisterValue


class PendingRegisterChange(NamedTuple):
    """A proposed change of the consensus register whose outcome is not known yet.

    `what` describes it, and `asked_ns` is the time of the last attempt.
    """

    token: int
    new: RegisterValue
    what: str
    asked_ns: int
    is_unknown: bool


class RegisterProposer:
    """Issues a node's compare-and-sets on the consensus register, one at a time, with retries."""

    def __init__(self) -> None:
        self._last_token = 0
        self.pending: PendingRegisterChange | None = None

    def propose(
        self, old: RegisterValue, now_ns: int, what: str, **fields: object
    ) -> CompareAndSet:
        """Propose `old` with `fields` changed as the next version. Nothing may be pending."""
        if self.pending is not None:
            raise ValueError(f"{what}: {self.pending.what} is still under way")
        new = msgspec.structs.replace(old, version=old.version + 1, **fields)
        self._last_token += 1
        self.pending = PendingRegisterChange(self._last_token, new, what, now_ns, is_unknown=False)
        return CompareAndSet(self._last_token, old.version, new)

    def record_outcome(self, token: int, *, is_unknown: bool) -> None:
        """Record an inconclusive result: LOST waits for the new value, UNKNOWN is retried."""
        if self.pending is not None and self.pending.token == token and is_unknown:
            self.pending = self.pending._replace(is_unknown=True)

    def retry_if_due(self, now_ns: int, retry_ns: int) -> CompareAndSet | None:
        """Repeat the pending change if its outcome is unknown or its answer is long overdue."""
        pending = self.pending
        if pending is None:
            return None
        delay_ns = retry_ns if pending.is_unknown else 4 * retry_ns
        if now_ns - pending.asked_ns < delay_ns:
            return None
        self._last_token += 1
        self.pending = pending._replace(token=self._last_token, asked_ns=now_ns, is_unknown=False)
        expected_version = pending.new.version - 1
        return CompareAndSet(self._last_token, expected_version, pending.new)

    def is_pending_token(self, token: int) -> bool:
        return self.pending is not None and self.pending.token == token

    def settle(self, value: RegisterValue) -> tuple[PendingRegisterChange, bool] | None:
        """Return the pending change and whether it won, if `value` decides it."""
        pending = self.pending
        if pending is None or value.version < pending.new.version:
            return None
        self.pending = None
        has_won = value == pending.new
        return pending, has_won
