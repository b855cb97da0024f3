"""Read each member's reports once, and hand each to the sessions that it may concern.

A feed is one execution stream of a member and shard. A session that keeps up takes its rows within
the feed's own step, and its position moves with the feed's, so a session without reports costs
nothing. A session that has to wait for something collects a backlog. If that grows too long, the
feed drops the session, which then reads what it has missed on a stream of its own.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import aclosing
from typing import Any, Protocol, TypeVar
from weakref import WeakValueDictionary

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import MassCancelReport
from exchange.cancellation import cancel_until_done
from exchange.client import AsyncClient, ClientError, OverloadedError, UnavailableError
from exchange.client.orders.report_tail import report_pages
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.services.fix.application.peer import Login, Peer
from exchange.services.fix.application.report_pages import Row, Stretch, stretches
from exchange.services.runtime import Context, Shard

RETRY_S = 0.5
BACKLOG_MAX = 4096
"""Reports that wait for one session. A single page may exceed it."""

_OF_ENTERING_SESSION = frozenset({api.EXEC_TYPE_NEW, api.EXEC_TYPE_TRADE})
_AMENDING = frozenset({api.EXEC_TYPE_TRADE_CANCEL, api.EXEC_TYPE_TRADE_CORRECT})

Key = TypeVar("Key", int, str)


class Reader(Protocol):
    """The reports of one session. It checks for itself whether a row concerns it."""

    peer: Peer

    def take_now(self, shard: Shard, stretch: Stretch) -> bool:
        """Report a stretch, unless that needs waiting."""


class Index(dict[Key, list[Reader]]):
    """Sessions by a key, which is nearly always that of only one."""

    def add(self, key: Key, reader: Reader) -> None:
        """Add an entry, unless it exists."""
        readers = self.setdefault(key, [])
        if reader not in readers:
            readers.append(reader)

    def remove(self, key: Key, reader: Reader) -> None:
        """Remove an entry that exists."""
        readers = self[key]
        readers.remove(reader)
        if not readers:
            del self[key]


class Member:
    """What the sessions of a member share. Logins that are limited to an account have their own.

    Attributes:
        owners: the sessions by the ids of their order sessions at the exchange.
        askers: the sessions by the client order ids of their unanswered requests.
        copied: the member's name if these are sessions of staff.
        account: the one that the logins are limited to.
    """

    def __init__(self, ctx: Context[Any], copied: str, account: str = "") -> None:
        self.ctx, self.copied, self.account = ctx, copied, account
        self.owners: Index[int] = Index()
        self.askers: Index[str] = Index()
        self._feeds: dict[tuple[Shard, str], Feed] = {}

    def join(self, shard: Shard, reader: Reader, source_prefix: str) -> Follower:
        """Follow a shard. With a prefix, reports about orders of other sources may be left out."""
        feed = self._feeds.get((shard, source_prefix))
        if feed is None or feed.has_ended:
            client = reader.peer.shared(shard)
            feed = self._feeds[shard, source_prefix] = Feed(self, shard, client, source_prefix)
        return feed.add(reader)


class MemberReports:
    """The members that have a session."""

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx
        self._members: WeakValueDictionary[tuple[str, str, str], Member] = WeakValueDictionary()

    def of(self, login: Login) -> Member:
        """What is shared by all who may see the same reports as a login."""
        key = login.principal.member, login.principal.account, login.copied_member
        new = Member(self._ctx, login.copied_member, login.principal.account)
        return self._members.setdefault(key, new)


class Follower:
    """One session at one feed.

    Attributes:
        backlog: what the session has yet to take. It starts after the feed's position at joining.
        is_dropped: the feed adds nothing more.
    """

    def __init__(self, feed: Feed, reader: Reader) -> None:
        self.feed, self.reader = feed, reader
        self.backlog: deque[Stretch] = deque()
        self.is_dropped = False
        self._journal = reader.peer.journal
        self._weight = 0
        self._is_in_step = False
        self._wake = asyncio.Event()

    def put(self, stretch: Stretch) -> None:
        """Hand over reports, before the feed's position moves past them."""
        if self._is_in_step:
            try:
                if self.reader.take_now(self.feed.shard, stretch):
                    return
            except Exception as error:  # outermost: ends this session, and no other
                self.reader.peer.fail(error)
                self.drop()
                return
            self._fall_behind()
        if self._weight >= BACKLOG_MAX:
            self.drop()
        else:
            self.backlog.append(stretch)
            self._weight += len(stretch.rows) or 1

    async def next(self) -> Stretch | None:
        """The next stretch of the backlog, after all earlier ones were taken; None if dropped."""
        while not (self.backlog or self.is_dropped):
            self._is_in_step = True
            self._journal.follow(self.feed.shard.number, self.feed)
            self._wake.clear()
            await self._wake.wait()
        if self.is_dropped:
            return None
        stretch = self.backlog.popleft()
        self._weight -= len(stretch.rows) or 1
        return stretch

    def drop(self) -> None:
        """Leave the feed. The session's position stays where it is."""
        if not self.is_dropped:
            self.is_dropped = True
            self.backlog.clear()
            self._fall_behind()
            self.feed.remove(self)

    def _fall_behind(self) -> None:
        self._is_in_step = False
        self._journal.follow(self.feed.shard.number, None)
        self._wake.set()


class Feed:
    """One stream, with the rights of the session that started it. It ends with its last follower.

    If the exchange refuses it, for example after a revocation or a restore, it drops all followers.
    Each then gets its own answer with its own rights.

    Attributes:
        seq: every report up to this event has been handed over.
        epoch: the shard's `forks` include all up to this primary's.
        started: set once `seq` is known, or the feed has ended.
    """

    def __init__(self, member: Member, shard: Shard, client: AsyncClient, prefix: str) -> None:
        self.shard, self.seq, self.has_ended = shard, 0, False
        self.started = asyncio.Event()
        self._member, self._client, self._prefix = member, client, prefix
        self._followers: dict[Reader, Follower] = {}
        self._copies: list[Reader] = []
        self.epoch = -1
        self._task = member.ctx.spawn(self._run())

    def add(self, reader: Reader) -> Follower:
        """Collect a session's reports from now on."""
        follower = self._followers[reader] = Follower(self, reader)
        if reader.peer.login.drop_copy:
            self._copies.append(reader)
        return follower

    def remove(self, follower: Follower) -> None:
        """Used by the follower's `drop`."""
        del self._followers[follower.reader]
        if follower.reader.peer.login.drop_copy:
            self._copies.remove(follower.reader)
        if not self._followers:
            self.has_ended = True
            self.started.set()
            cancel_until_done(self._task)

    async def _run(self) -> None:
        try:
            while True:
                try:
                    await self._read()
                except (UnavailableError, OverloadedError):
                    await asyncio.sleep(RETRY_S / 10)
        except ClientError as error:
            self._member.ctx.log.info("a shared stream of reports has ended: %s", error)
        finally:
            for follower in list(self._followers.values()):
                follower.drop()

    async def _read(self) -> None:
        shard, ctx = self.shard, self._member.ctx
        start = self.seq + 1 if self.started.is_set() else 0
        client, member, prefix = self._client, self._member.copied, self._prefix
        pages = (
            client.execution_pages(start, member=member, shared=True, source_prefix=prefix)
            if self._member.account
            else report_pages(client, start, member=member, source_prefix=prefix)
        )
        async with aclosing(pages):
            async for page in pages:
                if self.epoch != page.header.epoch:  # a fork starts with a new leader
                    await shard.sync()
                    self.epoch = page.header.epoch
                for stretch in stretches(shard, page):
                    routed = self._route(stretch.rows)
                    symbols = {row.symbol for rows in routed.values() for row in rows}
                    if not all(map(ctx.directory.instrument_by_symbol, filter(None, symbols))):
                        await ctx.sync()
                        routed = self._route(stretch.rows)
                    self._hand_over(stretch, routed)
                self.started.set()

    def _route(self, rows: list[Row]) -> dict[Reader, list[Row]]:
        owners, askers = self._member.owners, self._member.askers
        routed: dict[Reader, list[Row]] = {}
        for row in rows:
            if isinstance(row, MassCancelReport):
                readers = askers.get(row.cl_ord_id, [])
            elif row.source in FORCED_SOURCES:
                readers = list(self._followers)
            elif (kind := row.exec_type) in _OF_ENTERING_SESSION and not row.poss_dup:
                readers = owners.get(row.session_id, [])
            elif kind in _AMENDING or row.cancel_reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY:
                readers = list(self._followers)  # it changes the status that any of them reports
            else:
                readers = owners.get(row.session_id, [])
                if (asking := askers.get(row.cl_ord_id)) and asking != readers:
                    readers = list(dict.fromkeys(readers + asking))
            for reader in readers:
                routed.setdefault(reader, []).append(row)
        if rows:
            for reader in self._copies:
                routed[reader] = rows
        return routed

    def _hand_over(self, stretch: Stretch, routed: dict[Reader, list[Row]]) -> None:
        _, seq, epoch, arrival_ns = stretch
        forks = self.shard.forks
        if forks and any(self.seq < fork.first_seq <= seq for fork in forks):
            routed = {reader: routed.get(reader, []) for reader in self._followers}
        for reader, rows in routed.items():
            if follower := self._followers.get(reader):
                follower.put(Stretch(rows, seq, epoch, arrival_ns))
        self.seq = seq
