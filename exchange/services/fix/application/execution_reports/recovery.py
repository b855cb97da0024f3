"""Recover a FIX session from the log, if the store has lost it or has an older state of it.

Which orders are the session's: those with its `source`, and those of the order sessions in its
checkpoints. The session adopts their order sessions, so the shared feed and the native path route
later reports as usual. It finds them among the member's open orders, and in the replay.

The replay runs from the checkpoint, or from the older store's position, to the present. The client
may have had those reports, so they carry PossResend (97), and a News comes before the first. An
interrupted replay goes on at the next logon. Requests that only the lost store had stay unanswered,
unless they were accepted or were rejected orders. Parent orders have records of their own.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.client import OverloadedError, UnavailableError
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.fix.application.checkpoints import SessionCheckpoints, may_lack_traces
from exchange.services.fix.application.execution_reports import recovery_news
from exchange.services.fix.application.execution_reports.report_writer import ExecutionReportWriter
from exchange.services.fix.application.execution_reports.shared_feeds import RETRY_S
from exchange.services.fix.application.peer import FixPeer, newest_seq
from exchange.services.fix.application.translation.order_ids import OrderIdScheme, fix_order_id
from exchange.services.fix.store import NEW_SESSION, RECOVER, UNRECOVERED
from exchange.services.runtime import Shard

NOTICE = (
    "FIX sessions were recovered from the log, because this gateway's store lacked them or was "
    "behind. Their clients get repeated reports with PossResend, after a News; see `exctl fix log`"
)


class Replay(NamedTuple):
    """The last recovery of a FIX session on one shard.

    Attributes:
        start_seq, end_seq: the reports after the first and up to the second event are repeats.
        is_partial: the session may have orders that nothing ties to it.
        is_announced: the client has had the News of the repeats.
        is_warned: it has had the News about such orders.
    """

    start_seq: int
    end_seq: int
    is_partial: bool
    is_announced: bool = False
    is_warned: bool = False


class SessionRecovery:
    """Finds out at a logon whether a FIX session must be recovered, and marks its replay.

    `own` adds an order session to the FIX session. `recover_parents` is called within the recovery
    of the home shard, and `on_recovered` after the commit of each.
    """

    def __init__(
        self,
        peer: FixPeer,
        naming: OrderIdScheme,
        reporter: ExecutionReportWriter,
        own: Callable[[int], None],
    ) -> None:
        login = peer.login
        journal = peer.journal
        self._peer = peer
        self._naming = naming
        self._reporter = reporter
        self._own = own
        self._member = login.principal.member or login.copied_member
        self.checkpoints = SessionCheckpoints(
            peer.ctx, journal.store.id, self._member, journal.comp_id
        )
        self.replays = journal.notes("replays")  # by shard number
        self.replays.update({number: Replay(*value) for number, value in self.replays.items()})
        self._causes = journal.notes(UNRECOVERED)
        marks = journal.notes(RECOVER)
        if marks:
            for shard in peer.ctx.shards:
                self._causes.put(shard.number, self._causes.get(shard.number, marks[0]))
            marks.put(0, None)
        self._checked: set[Shard] = set()
        self._locks: defaultdict[Shard, asyncio.Lock] = defaultdict(asyncio.Lock)
        self.recover_parents: Callable[[], object] = lambda: None
        self.on_recovered: Callable[[Shard], object] = lambda _: None

    async def check(self, shard: Shard) -> None:
        """Recover the session on a shard if it needs that, once. This waits through an outage."""
        while shard not in self._checked:
            try:
                async with self._locks[shard]:
                    if shard not in self._checked:
                        await self._check(shard)
            except UnavailableError, OverloadedError:
                await asyncio.sleep(RETRY_S)

    def is_replaying(self, shard: Shard) -> bool:
        """Whether a replay has yet to end."""
        replay = self.replays.get(shard.number)
        return replay is not None and self._peer.journal.position(shard.number) < replay.end_seq

    def is_partial(self, shard: Shard) -> bool:
        """Whether the session may have orders on a shard that nothing ties to it."""
        replay = self.replays.get(shard.number)
        return replay is not None and replay.is_partial

    def has_source_of(self, report: AnyReport) -> bool:
        """Whether the session was ever recovered, and a report's order names it."""
        return bool(self.replays) and report.source == self._naming.source

    def adopt(self, shard: Shard, reports: Iterable[AnyReport]) -> None:
        """Take the session's order sessions from a page of the replay, before it is reported."""
        end_seq = self.replays[shard.number].end_seq
        for report in reports:
            if report.exec_id <= end_seq and not report.poss_dup and not self._adopt(report):
                self._warn_if_untied(shard, report)

    def is_repeat(self, shard: Shard, exec_id: int) -> bool:
        """Whether a report belongs to the replay."""
        replay = self.replays.get(shard.number)
        return replay is not None and exec_id - shard.id_base <= replay.end_seq

    def announce(self, shard: Shard) -> None:
        """Send the News of a replay, once."""
        replay = self.replays[shard.number]
        if not replay.is_announced:
            self.replays.put(shard.number, replay._replace(is_announced=True))
            first_seq = replay.start_seq + 1
            last_seq = replay.end_seq
            recovery_news.repeated(
                self._peer, shard, first_seq, last_seq, is_partial=replay.is_partial
            )

    def end_at(self, shard: Shard, seq: int) -> None:
        """Shorten a replay, because the log has gone back and issues later numbers again."""
        replay = self.replays.get(shard.number)
        if replay is not None and seq < replay.end_seq:
            self.replays.put(shard.number, replay._replace(end_seq=seq))

    async def _check(self, shard: Shard) -> None:
        peer = self._peer
        await shard.loaded()
        if shard.number in self._causes or self._is_due(shard):
            await shard.sync()
        if not self._is_due(shard):
            self._finish(shard)
            return
        orders = []
        if not peer.login.drop_copy:
            orders = await shard.client.list_orders(member=self._member, live_only=True)
        # An order that the list lacks has ended by this event, so the replay has it.
        end_seq = await newest_seq(shard.client, self._member)
        await peer.stop_if_over()
        self._recover(shard, orders, end_seq)
        if shard is peer.ctx.home:
            self.recover_parents()
        self._finish(shard)
        peer.journal.commit()
        self.on_recovered(shard)
        peer.ctx.spawn(peer.ctx.notice(NOTICE))

    def _finish(self, shard: Shard) -> None:
        self._checked.add(shard)
        if shard.number in self._causes:
            self._causes.put(shard.number, None)

    def _is_due(self, shard: Shard) -> bool:
        peer = self._peer
        cause = self._causes.get(shard.number)
        if cause is None:
            return self.checkpoints.is_ahead_of(peer.journal, shard)
        # A shard that has been checked may have a checkpoint from this very session.
        unchecked = (one for one in peer.ctx.shards if one.number in self._causes)
        if cause != NEW_SESSION or self.replays or any(map(self.checkpoints.trace, unchecked)):
            return True
        # Earlier releases left a trace only of sessions that had orders with their own id scope.
        has_left_no_trace = peer.login.drop_copy or not self._naming.scope
        return has_left_no_trace and may_lack_traces(peer.ctx, peer.journal.store)

    def _recover(self, shard: Shard, open_orders: list[api.Order], end_seq: int) -> None:
        """This must not await, so that all its changes reach the same commit."""
        peer = self._peer
        journal = self._peer.journal
        trace = self.checkpoints.trace(shard)
        is_new = self._causes.get(shard.number) == NEW_SESSION
        start_seq = journal.position(shard.number) or end_seq
        if is_new and trace and trace.start_seq is not None:
            start_seq = min(start_seq, trace.start_seq)
        journal.advance(shard.number, start_seq)
        is_partial = not (trace and trace.checkpoint) or trace.checkpoint.is_partial
        self.replays.put(shard.number, Replay(start_seq, end_seq, is_partial))
        where = f" of shard {shard.name}" if shard.name else ""
        journal.log("event", f"recovered from the log{where}, after event {start_seq}")
        if is_new and (trace is None or trace.start_seq is None):
            recovery_news.start_unknown(peer, shard, start_seq)
        elif is_new:
            self.announce(shard)
        for other in self.checkpoints.traces():  # An order keeps its order session when it moves.
            for session_id in other.checkpoint.order_sessions if other.checkpoint else ():
                self._own(session_id)
                self._naming.note_other_form(has_source=False)
        for order in open_orders:
            if self._adopt(order):
                if order.HasField("terms") and not self._reporter.has_terms(fix_order_id(order)):
                    self._reporter.note_terms(order)
            elif is_new:
                self._warn_if_untied(shard, order)

    def _adopt(self, order: AnyReport | api.Order) -> bool:
        """Own an order's order session if its source is this session. Returns whether it is own."""
        if order.session_id and order.source == self._naming.source:
            self._own(order.session_id)
            self._naming.note_other_form(has_source=True, scope=order.id_scope)
        return order.session_id in self._peer.journal.order_sessions

    def _warn_if_untied(self, shard: Shard, order: AnyReport | api.Order) -> None:
        replay = self.replays[shard.number]
        may_be_own = order.session_id and not order.source and not self._peer.login.drop_copy
        if may_be_own and replay.is_partial and not replay.is_warned:
            self.replays.put(shard.number, replay._replace(is_warned=True))
            recovery_news.orders_unknown(self._peer, shard)
