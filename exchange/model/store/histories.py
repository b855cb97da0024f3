"""Histories: the fork that a restore or a DR promotion makes in the log (R17).

At a fork, event sequence numbers, order ids and trade ids jump above all that the lost tail can
have used. A sequence number therefore names its history, and one in the gap is of a lost tail.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

BASE_SINCE_NS: Final = 1_767_225_600_000_000_000
"""2026-01-01, from which the first number of a new history grows with log time."""

BASE_STEP_NS: Final = 4_000
"""It grows by 250,000 a second, so even a second restore of one backup starts above the first."""

BASE_MAX: Final = 15 << 44
"""Reached in 2059. It leaves a sixteenth of a shard's 2^48 numbers."""

JUMP: Final = 1 << 32
"""Added to a counter that is ahead of the clock, or when the time is out of range."""


class Fork(msgspec.Struct, frozen=True, gc=False):
    """The point at which a restore or DR promotion forked the log into a new history.

    Attributes:
        fork_seq, fork_index, fork_ts_ns: the last event and entry that were kept, and its time.
        first_seq: the first event of the new history.
        last_order_id, last_trade_id: the last ones that were kept.
        first_id: the first order id and trade id of the new history.
        halted: 1 if it started under a market-wide halt.
        given_up: the newest generation whose promoted node had been given up; 0 = none.
    """

    fork_seq: int
    fork_index: int
    fork_ts_ns: int
    first_seq: int
    last_order_id: int
    last_trade_id: int
    first_id: int
    halted: int = 0
    given_up: int = 0


class StartHistory(msgspec.Struct, frozen=True, gc=False):
    """Command to fork the log into a new history after a restore or DR promotion.

    The node sends it as the first command of an entry. The fields are as in `Fork`.
    """

    halted: int = 0
    given_up: int = 0


class HistoryStarted(msgspec.Struct, frozen=True, gc=False):
    """Event: the log has forked after a restore or DR promotion.

    It is the first event of the new history, and the only one that follows a gap.
    """

    fork: Fork


def next_base(last: int, now_ns: int) -> int:
    """The first number of a new history, for a counter that stands at `last`."""
    by_time = (now_ns - BASE_SINCE_NS) // BASE_STEP_NS
    return by_time if last + 1 < by_time <= BASE_MAX else last + JUMP


def fork_of(known: Iterable[Fork], seq: int) -> Fork | None:
    """The fork at which an event was lost; None if it was not."""
    return next((fork for fork in known if fork.fork_seq < seq < fork.first_seq - 1), None)


def distance(known: Iterable[Fork], after: int, through: int) -> int:
    """How many events follow `after`, up to and including `through`."""
    gaps = (min(fork.first_seq - 1, through) - max(fork.fork_seq, after) for fork in known)
    return max(through - after - sum(gap for gap in gaps if gap > 0), 0)
