"""Read each member's execution stream once, and fan its reports out to the FIX sessions.

A feed is one execution stream of a member and shard. A session that keeps up takes its rows within
the feed's own step, and its position moves with the feed's, so a session without reports costs
nothing. A session that has to wait for something collects a backlog. If that grows too long, the
feed drops the session, which then reads what it has missed on a stream of its own.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from contextlib import aclosing
from typing import Any, NamedTuple, Protocol
from weakref import WeakValueDictionary

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import MassCancelReport
from exchange.cancellation import cancel_until_done
from exchange.client import AsyncClient, ClientError, OverloadedError, UnavailableError
from exchange.client.orders.report_tail import report_pages
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.services.fix.application.execution_reports.report_pages import (
    ReportRow,
    ReportStretch,
    stretches,
)
from exchange.services.fix.application.peer import FixLogin, FixPeer
from exchange.services.runtime import Context, Shard

RETRY_S = 0.5
BACKLOG_MAX = 4096
"""Reports that wait for one session. A single page may exceed it."""

FOR_OWNER_ONLY = frozenset({api.EXEC_TYPE_NEW, api.EXEC_TYPE_TRADE})
"""These concern no order-entry session but the one that entered the order."""
TRADE_AMENDMENTS = frozenset({api.EXEC_TYPE_TRADE_CANCEL, api.EXEC_TYPE_TRADE_CORRECT})

TakeReports = Callable[["SharedReportFeed", bytes], bool]
"""The native path: sends a feed's frame of fixed records, or returns False and changes nothing."""


class ReportReader(Protocol):
    """A FIX session as a shared report feed sees it: the receiver of execution reports.

    It checks for itself whether a report concerns it.
    """

    peer: FixPeer

    def take_now(self, shard: Shard, stretch: ReportStretch) -> bool:
        """Report a stretch at once, or return False if that needs waiting."""


class ReportReaderIndex[Key: (int, str)](dict[Key, list[ReportReader]]):
    """FIX sessions by order session id or client order id. A key nearly always has only one."""

    def add(self, key: Key, reader: ReportReader) -> None:
        """Add a session under a key, unless it is there."""
        readers = self.setdefault(key, [])
        if reader not in readers:
            readers.append(reader)

    def remove(self, key: Key, reader: ReportReader) -> None:
        """Remove a session from a key, which must have it."""
        readers = self[key]
        readers.remove(reader)
        if not readers:
            del self[key]


class MemberFeeds:
    """The execution report feeds that a member's FIX sessions share, and their routing indexes.

    Logins that are limited to an account have their own.

    Attributes:
        owners: the sessions by the ids of their order sessions at the exchange.
        askers: the sessions by the client order ids of their unanswered requests.
        copied: the member's name if these are sessions of staff.
        account: the account that the logins are limited to, if any.
    """

    def __init__(
        self,
        ctx: Context[Any],
        copied: str,
        account: str = "",
        take_reports: TakeReports | None = None,
    ) -> None:
        self.ctx = ctx
        self.take_reports = take_reports
        self.copied = copied
        self.account = account
        self.owners: ReportReaderIndex[int] = ReportReaderIndex()
        self.askers: ReportReaderIndex[str] = ReportReaderIndex()
        self._feeds: dict[tuple[Shard, str], SharedReportFeed] = {}

    def join(self, shard: Shard, reader: ReportReader, source_prefix: str) -> FeedSubscription:
        """Subscribe a session to a shard's feed, which is started if there is none.

        With a prefix, reports about orders of other sources may be left out.
        """
        feed = self._feeds.get((shard, source_prefix))
        if feed is None or feed.has_ended:
            client = reader.peer.shared(shard)
            feed = SharedReportFeed(self, shard, client, source_prefix)
            self._feeds[shard, source_prefix] = feed
        return feed.add(reader)


class _Audience(NamedTuple):
    """What decides which execution reports a FIX login may see."""

    member: str
    account: str
    copied_member: str


class MemberFeedRegistry:
    """The FIX gateway's registry of shared report feeds, for the members that have a session."""

    def __init__(self, ctx: Context[Any], take_reports: TakeReports | None = None) -> None:
        self._ctx = ctx
        self._take_reports = take_reports
        self._members: WeakValueDictionary[_Audience, MemberFeeds] = WeakValueDictionary()

    def of(self, login: FixLogin) -> MemberFeeds:
        """The feeds that a login shares with all others that may see the same reports."""
        audience = _Audience(login.principal.member, login.principal.account, login.copied_member)
        new_feeds = MemberFeeds(
            self._ctx, audience.copied_member, audience.account, self._take_reports
        )
        return self._members.setdefault(audience, new_feeds)


class FeedSubscription:
    """One FIX session's subscription to a shared report feed, with its backlog.

    Attributes:
        backlog: what the session has yet to take. It starts after the feed's position at joining.
        is_dropped: the feed adds nothing more.
    """

    def __init__(self, feed: SharedReportFeed, reader: ReportReader) -> None:
        self.feed = feed
        self.reader = reader
        self.backlog: deque[ReportStretch] = deque()
        self.is_dropped = False
        self._journal = reader.peer.journal
        self._backlog_size = 0
        self._is_caught_up = False
        self._wake = asyncio.Event()

    def put(self, stretch: ReportStretch) -> None:
        """Hand over reports, before the feed's position moves past them."""
        if self._is_caught_up:
            try:
                if self.reader.take_now(self.feed.shard, stretch):
                    return
            except Exception as error:  # outermost: ends this session, and no other
                self.reader.peer.fail(error)
                self.drop()
                return
            self._fall_behind()
        if self._backlog_size >= BACKLOG_MAX:
            self.drop()
        else:
            self.backlog.append(stretch)
            self._backlog_size += len(stretch.rows) or 1

    async def next(self) -> ReportStretch | None:
        """The next stretch of the backlog, after all earlier ones were taken; None if dropped."""
        while not (self.backlog or self.is_dropped):
            self._is_caught_up = True
            self._journal.follow(self.feed.shard.number, self.feed)
            self._wake.clear()
            await self._wake.wait()
        if self.is_dropped:
            return None
        stretch = self.backlog.popleft()
        self._backlog_size -= len(stretch.rows) or 1
        return stretch

    def drop(self) -> None:
        """Leave the feed. The session's position stays where it is."""
        if not self.is_dropped:
            self.is_dropped = True
            self.backlog.clear()
            self._fall_behind()
            self.feed.remove(self)

    def _fall_behind(self) -> None:
        self._is_caught_up = False
        self._journal.follow(self.feed.shard.number, None)
        self._wake.set()


class SharedReportFeed:
    """One execution stream of a member and shard, whose reports go to several FIX sessions.

    It has the rights of the session that started it, and ends with its last subscription. If the
    exchange refuses it, for example after a revocation or a restore, it drops all subscriptions.
    Each session then gets its own answer with its own rights.

    Attributes:
        seq: every report up to this event has been handed over. It never goes back: a read resumes
            after it, also after frames that the native path took, and a node whose log is shorter
            refuses that read, which ends the feed. So does a page from before it.
        epoch: the shard's `forks` include all up to this primary's.
        started: set once `seq` is known, or the feed has ended.
    """

    def __init__(self, member: MemberFeeds, shard: Shard, client: AsyncClient, prefix: str) -> None:
        self.shard = shard
        self.seq = 0
        self.has_ended = False
        self.started = asyncio.Event()
        self._member = member
        self._client = client
        self._source_prefix = prefix
        self._subscriptions: dict[ReportReader, FeedSubscription] = {}
        self._drop_copies: list[ReportReader] = []
        self.epoch = -1
        self._task = member.ctx.spawn(self._run())

    def add(self, reader: ReportReader) -> FeedSubscription:
        """Collect a session's reports from now on."""
        subscription = FeedSubscription(self, reader)
        self._subscriptions[reader] = subscription
        if reader.peer.login.drop_copy:
            self._drop_copies.append(reader)
        return subscription

    def remove(self, follower: FeedSubscription) -> None:
        """Remove a subscription that has been dropped, and end the feed if it was the last."""
        del self._subscriptions[follower.reader]
        if follower.reader.peer.login.drop_copy:
            self._drop_copies.remove(follower.reader)
        if not self._subscriptions:
            self.has_ended = True
            self.started.set()
            cancel_until_done(self._task)

    async def _run(self) -> None:
        try:
            while True:
                try:
                    await self._read()
                except UnavailableError, OverloadedError:
                    await asyncio.sleep(RETRY_S / 10)
        except ClientError as error:
            self._member.ctx.log.info("a shared stream of reports has ended: %s", error)
        finally:
            self._end()

    def _end(self) -> None:
        for subscription in list(self._subscriptions.values()):
            subscription.drop()

    async def _read(self) -> None:
        shard = self.shard
        ctx = self._member.ctx
        client = self._client
        member = self._member.copied
        prefix = self._source_prefix
        start_seq = self.seq + 1 if self.started.is_set() else 0  # 0 starts at the present.
        pages = (
            client.execution_pages(start_seq, member=member, shared=True, source_prefix=prefix)
            if self._member.account
            else report_pages(
                client,
                start_seq,
                member=member,
                source_prefix=prefix,
                take_records=self._take_records,
            )
        )
        async with aclosing(pages):
            async for page in pages:
                if self.epoch != page.header.epoch:  # A fork starts with a new primary.
                    await shard.sync()
                    self.epoch = page.header.epoch
                for stretch in stretches(shard, page):
                    routed = self._route(stretch.rows)
                    symbols = {row.symbol for rows in routed.values() for row in rows}
                    instruments = map(ctx.directory.instrument_by_symbol, filter(None, symbols))
                    if not all(instruments):
                        await ctx.sync()
                        routed = self._route(stretch.rows)  # Sessions may have joined meanwhile.
                    self._hand_over(stretch, routed)
                self.started.set()

    def _take_records(self, epoch: int, seq: int, records: bytes) -> bool:
        """Offer the next frame to the native path. Returns False if `_read` must take it."""
        take_reports, forks = self._member.take_reports, self.shard.forks
        if take_reports is None or self._drop_copies or epoch != self.epoch or seq < self.seq:
            return False
        if forks and forks[-1].first_seq > self.seq:
            return False
        try:
            if not take_reports(self, records):
                return False
        except Exception as error:  # outermost: ends this feed's sessions, and not the shared link
            self._abandon(error)
        else:
            self.seq = seq
        return True

    def _abandon(self, error: Exception) -> None:
        """End the feed's sessions without a commit, because a frame may be half reported.

        As after a crash, each goes on from its last commit at its next logon.
        """
        for subscription in list(self._subscriptions.values()):
            peer = subscription.reader.peer
            peer.journal.abandon(error)
            subscription.drop()
            peer.fail(error)

    def _route(self, rows: list[ReportRow]) -> dict[ReportReader, list[ReportRow]]:
        """Sort reports by the sessions that they may concern. Drop copies get all of them."""
        owners = self._member.owners
        askers = self._member.askers
        routed: dict[ReportReader, list[ReportRow]] = {}
        for row in rows:
            if isinstance(row, MassCancelReport):
                readers = askers.get(row.cl_ord_id, [])
            elif row.source in FORCED_SOURCES:
                readers = list(self._subscriptions)
            elif (exec_type := row.exec_type) in FOR_OWNER_ONLY and not row.poss_dup:
                readers = owners.get(row.session_id, [])
            elif (
                exec_type in TRADE_AMENDMENTS
                or row.cancel_reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY
            ):
                # This adjusts the order's status, which any of the sessions may be asked for.
                readers = list(self._subscriptions)
            else:
                readers = owners.get(row.session_id, [])
                requesters = askers.get(row.cl_ord_id)
                if requesters and requesters != readers:
                    readers = list(dict.fromkeys(readers + requesters))
            for reader in readers:
                routed.setdefault(reader, []).append(row)
        if rows:
            for reader in self._drop_copies:
                routed[reader] = rows
        return routed

    def _hand_over(
        self, stretch: ReportStretch, routed: dict[ReportReader, list[ReportRow]]
    ) -> None:
        _, seq, epoch, arrival_ns = stretch
        if seq < self.seq:
            # The sessions' positions follow this one, so they would get reports twice. Each finds
            # out on a stream of its own whether the log has gone back.
            text = "a shared stream of reports went back from event %d to %d, and has ended"
            self._member.ctx.log.warning(text, self.seq, seq)
            self._end()
            return
        forks = self.shard.forks
        if forks and any(self.seq < fork.first_seq <= seq for fork in forks):
            # Every session must announce a fork, even one without reports in this stretch.
            routed = {reader: routed.get(reader, []) for reader in self._subscriptions}
        for reader, rows in routed.items():
            subscription = self._subscriptions.get(reader)
            if subscription:
                subscription.put(ReportStretch(rows, seq, epoch, arrival_ns))
        self.seq = seq
