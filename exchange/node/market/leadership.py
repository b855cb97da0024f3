"""The event loop's view of whether this node may lead or serve reads.

The log's view as the API meets it. The committer reports every change in log order, so that a
session is dropped after the last answer of its leadership, never before. No protocol: who leads is
decided in `replication`. Event loop thread only.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from exchange.errors import NotLeader, NotServing
from exchange.sequencer.ports import OUT_OF_SERVICE, PRIMARY, LogView, ReplicatedLog

EPOCHS_KEPT = 64
"""Former epochs that are remembered: an answer is on its way for a moment only."""

LEASE_LOOK_S = 0.05
LEASE_BACK_S = 2.0
"""Above the second after which a silent member is left out, with time for the register."""

CUT_OFF_S = 0.25
"""How long a leader waits for its lease where another node may lead without its knowing."""


class Leadership:
    """The event loop's view of whether this node leads and may take commands or reads.

    Args:
        log: of this node.
        endpoint_of: HOST:PORT of a node's API by its name, "" when unknown.
    """

    def __init__(self, log: ReplicatedLog, endpoint_of: Callable[[str], str]) -> None:
        self._log = log
        self._endpoint_of = endpoint_of
        self._view = log.view
        self._open_since = 0
        self._former: deque[tuple[int, int]] = deque(maxlen=EPOCHS_KEPT)  # (last entry, epoch)
        self._changed = asyncio.Event()

    @property
    def changed(self) -> asyncio.Event:
        """Set at the next change of view or opening; ask again for the one after."""
        return self._changed

    @property
    def view(self) -> LogView:
        """Role, epoch and primary, as far as they have reached the event loop."""
        return self._view

    @property
    def is_open(self) -> bool:
        """Whether this node leads and the first entry of its leadership is committed."""
        return self._view.role == PRIMARY and self._open_since == self._view.since

    @property
    def may_trade(self) -> bool:
        """Whether commands are taken here now."""
        return self.is_open and self._log.may_serve and not self._log.pause

    @property
    def answers_commands(self) -> bool:
        """Whether commands are to come here: taken, or refused with what the cluster waits for."""
        return self.may_trade or (self._log.view.role == PRIMARY and bool(self._log.pause))

    @property
    def may_read(self) -> bool:
        """Whether what is read here means something: a leader without lease may be deposed."""
        view = self._log.view
        if view.role == PRIMARY:
            return self._log.may_serve
        return view.role not in OUT_OF_SERVICE

    @property
    def may_tell(self) -> bool:
        """Whether streams that are open may go on.

        They tell only what is committed. Without a lease that may be no news any more, but where
        another node leads this one hears of it at once and follows, unless it is cut off.
        """
        return self.may_read or (self._log.view.role == PRIMARY and not self._log.is_cut_off)

    @property
    def lease_s(self) -> float:
        """How long `may_trade` and `may_read` of a leader hold by themselves; 0 = they do not."""
        return self._log.lease_s

    def epoch_of(self, log_index: int) -> int:
        """The epoch in which the command of an entry was answered, also once another one began."""
        for last, epoch in self._former:
            if log_index <= last:
                return epoch
        return self._view.epoch

    def follow(self, view: LogView, applied_index: int) -> None:
        """The committer has seen a new view; what it answered before ends with `applied_index`."""
        if view.epoch != self._view.epoch:
            self._former.append((applied_index, self._view.epoch))
        self._view = view
        self._tell()

    def opened(self, since: int) -> None:
        """The first entry of the leadership that began in epoch `since` is committed and told."""
        self._open_since = since
        self._tell()

    def refuses_commands(self) -> bool:
        """Whether `refuse_commands` would raise. Any thread."""
        return self._log.view.role != PRIMARY or bool(self._log.pause) or not self._log.may_serve

    def refuse_commands(self) -> None:
        """Raise NotLeader, or NotServing in a pause or without a lease; else do nothing."""
        view = self._log.view
        if view.role != PRIMARY:
            raise NotLeader(view.primary, self._endpoint_of(view.primary), view.epoch)
        if self._log.pause:
            raise NotServing("SINGLE_COPY_PAUSED", self._log.pause)
        if not self._log.may_serve:
            raise NotServing(
                "NO_LEASE",
                "the primary has lost contact with its peers and accepts no commands; retry "
                "shortly",
            )

    def refuse_reads(self) -> None:
        """Raise NotServing when what could be read here may be overtaken without a sign."""
        if self.may_read:
            return
        role = self._log.view.role
        if role == PRIMARY and self._log.pause:  # without lease too: this says what to do about it
            raise NotServing("SINGLE_COPY_PAUSED", self._log.pause)
        if role == PRIMARY:
            raise NotServing(
                "NO_LEASE", "this node has lost contact with its peers; ask another one"
            )
        raise NotServing(
            "NODE_FENCED", f"this node is {role}: it answers no reads; ask another one"
        )

    def named(self, error: NotLeader) -> NotLeader:
        """Add the leader's address to a NotLeader error."""
        return NotLeader(error.leader_id, self._endpoint_of(error.leader_id), error.epoch)

    async def until_leased(self) -> None:
        """Return once commands are taken here, or it is no use to wait for that.

        A leader has no lease for a moment whenever another node is lost: until the register has
        left it out, or has elected a leader again. If somebody else leads instead, this node
        hears of it, unless it is cut off itself.
        """
        log, loop = self._log, asyncio.get_running_loop()
        began_s = loop.time()
        while log.view.role == PRIMARY and not log.may_serve and not log.pause:
            patience_s = CUT_OFF_S if log.is_cut_off else LEASE_BACK_S
            if loop.time() - began_s > patience_s:
                return  # whoever sends a command now is told why none is taken
            await asyncio.sleep(LEASE_LOOK_S)  # nobody tells that a lease came back

    async def until_open(self) -> None:
        """Return once this node leads and its first entry is committed."""
        while not self.is_open:
            await self._changed.wait()

    async def until_lost(self) -> NotLeader:
        """Return, once the leadership of this moment is over, who leads then."""
        since = self._view.since
        while self._view.role == PRIMARY and self._view.since == since:
            await self._changed.wait()
        view = self._view
        return NotLeader(view.primary, self._endpoint_of(view.primary), view.epoch)

    def _tell(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
