"""The commands of one caller, on their way into the log."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec

from exchange.errors import ExchangeError
from exchange.model.batches.batch import Outcome
from exchange.model.command import LOWERS_RISK, CommandKind
from exchange.model.wire.codec import command_kinds

_ORDER_KINDS = frozenset(
    {*range(CommandKind.REPLACE_ORDER_WITH_TERMS + 1), CommandKind.NEW_ORDER_LIST.value}
)


class Submission(msgspec.Struct, frozen=True):
    """Command records of one caller that go into one entry together.

    Exactly one callback runs, on the delivering thread: `done` with the outcome, or `failed` if the
    outcome is unknown (OutcomeUnknown) or nothing was written (NotServing).

    `owner` is the member whose queue share is charged; 0 = an operator or the exchange itself.
    `arrived_ns` is monotonic. `parts` has the members and command counts of several callers whose
    orders are submitted together, while the queue is too short for their shares to matter.
    """

    body: bytes
    command_count: int
    done: Callable[[Outcome], None]
    failed: Callable[[ExchangeError], None]
    owner: int = 0
    arrived_ns: int = 0
    parts: tuple[Sequence[int], Sequence[int]] | None = None

    @property
    def is_order_entry(self) -> bool:
        """Whether it holds a member's orders, replaces or cancels."""
        return bool((self.owner or self.parts) and self.body) and self.body[2] in _ORDER_KINDS


def lowers_risk(body: bytes) -> bool:
    """Whether these are only cancels, halts and the like."""
    return command_kinds(body) <= LOWERS_RISK
