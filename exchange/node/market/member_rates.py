"""Per-member command rate limit, applied before the log.

Unlike R8.5 it counts everything sent, so a runaway client cannot fill the log or memory.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from math import ceil

from exchange.errors import Overloaded
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import CommandKind
from exchange.model.wire.codec import RECORD_HEAD_SIZE

log = logging.getLogger("lockstep.node")

BURST_S = 1.0
"""So many seconds of the rate may come at once."""

WARN_AGAIN_S = 60.0
"""Between warnings about one member."""

MS_PER_S = 1000

_LIST = bytes([CommandKind.NEW_ORDER_LIST])


def metered(body: bytes, count: int) -> int:
    """How many commands these count as. A list comes alone, and each of its orders counts."""
    return body[RECORD_HEAD_SIZE] if body[2:3] == _LIST else count


class RateMeters:
    """The state of the node's command rate limiter, by member or independent account.

    Each meter is the time until which the allowance is spent.
    """

    def __init__(self) -> None:
        self._paid_until_s: dict[int, float] = {}

    def charge(self, meter: int, now_s: float, cost_s: float) -> float:
        """Add a cost; return how far the meter was ahead of the time."""
        paid_until_s = max(self._paid_until_s.get(meter, now_s), now_s)
        if cost_s:
            self._paid_until_s[meter] = paid_until_s + cost_s
        return paid_until_s - now_s


class MemberRates:
    """Limits each member's commands per second, before they reach the log. Not thread-safe.

    Args:
        rate: commands a second of one member; 0 = any number.
        directory: their names, for the operator who reads the log.
        charge: the native loop's twin of `RateMeters.charge`, if the node has one.
    """

    def __init__(
        self,
        rate: int,
        directory: Directory,
        charge: Callable[[int, float, float], float] | None = None,
    ) -> None:
        self._rate = rate
        self._directory = directory
        self._warn_at_s: dict[int, float] = {}
        self._charge = charge or RateMeters().charge

    def take(
        self,
        member_id: int,
        count: int,
        now_s: float,
        lowers_risk: Callable[[], bool],
        account_id: int = 0,
    ) -> None:
        """Count commands that come together.

        Those that only lower risk have as much room again, so that whoever is stopped here can
        still cancel.

        Args:
            member_id: whose they are; 0 = an operator's or the exchange's own, which are free.
            count: how many.
            now_s: on a clock that never falls, seconds.
            lowers_risk: asked only at the bound.
            account_id: an independent account that sends them itself, and has its own meter.

        Raises:
            Overloaded: the member is above its rate; nothing was counted.
        """
        if not self._rate or not member_id:
            return
        meter = -account_id or member_id
        ahead_s = self._charge(meter, now_s, 0.0)
        room_s = 2 * BURST_S if ahead_s >= BURST_S and lowers_risk() else BURST_S
        if ahead_s >= room_s:
            self.warn(member_id, now_s)
            raise Overloaded(
                "RATE_EXCEEDED",
                f"the {'account' if account_id else 'member'} sends more than {self._rate} "
                "commands a second, the most that this "
                "node takes of one (limits.member_rate); nothing was done, try again shortly",
                retry_after_ms=ceil((ahead_s - room_s) * MS_PER_S) + 1,
            )
        self._charge(meter, now_s, count / self._rate)

    def take_all(self, member_ids: Sequence[int], counts: Sequence[int], now_s: float) -> bool:
        """Count the commands of several members; False, and nothing counted, if one is above."""
        if not self._rate:
            return True
        costs_s: dict[int, float] = {}
        for member_id, count in zip(member_ids, counts, strict=True):
            cost_s = costs_s.get(member_id, 0.0)
            if self._charge(member_id, now_s, 0.0) + cost_s >= BURST_S:
                return False
            costs_s[member_id] = cost_s + count / self._rate
        for member_id, cost_s in costs_s.items():
            self._charge(member_id, now_s, cost_s)
        return True

    def warn(self, member_id: int, now_s: float) -> None:
        """Log that a member is above its rate, at most once a minute."""
        if now_s < self._warn_at_s.get(member_id, now_s):
            return
        self._warn_at_s[member_id] = now_s + WARN_AGAIN_S
        member = self._directory.member(member_id)
        log.warning(
            "member %s sends more than %s commands a second; some are delayed or refused "
            "(`exctl kill engage --member` stops it)",
            member.name if member else member_id,
            self._rate,
        )
