"""Keep a data node whose clock is wrong from leading."""

from __future__ import annotations

import logging
from collections.abc import Sequence

from exchange.node.cluster.clock_vote import ClockVerdict
from replication.protocol.hand_over import PATIENCE_NS, REST_NS, Trouble
from replication.protocol.timing import NS_PER_S
from replication.replicator import Replicator

# Released names. The protocol's hand-over rule holds the values.
log = logging.getLogger("lockstep.node")
PATIENCE_S = PATIENCE_NS[Trouble.CLOCK] / NS_PER_S
AGAIN_S = REST_NS / NS_PER_S


class ClockGuard:
    """Reports to the replication protocol whether this node's clock allows it to lead.

    Passes changed verdicts to the protocol. That chooses a successor, so `others` is unused.
    """

    def __init__(self, replicator: Replicator, others: Sequence[str] = ()) -> None:
        self._replicator = replicator
        self._told: tuple[bool, bool, bool] | None = None

    def report(self, verdict: ClockVerdict, is_early: bool) -> None:  # noqa: FBT001 - a callback
        """Take the newest verdict."""
        if self._told != (told := (verdict.may_lead, verdict.is_outvoted, is_early)):
            self._told = told
            self._replicator.set_clock(
                is_wrong=not verdict.may_lead,
                is_unchecked=is_early,
                is_outvoted=verdict.is_outvoted,
            )
