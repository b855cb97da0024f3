"""Run parent orders against the live cluster.

Each parent is a replicated record, written with compare-and-set under the lease before any of its
children is sent. Whoever takes over therefore knows of every child that may exist.
"""

from __future__ import annotations

import asyncio
import time
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from fractions import Fraction
from functools import partial
from weakref import WeakValueDictionary

import msgspec

from exchange.client import NotFoundError, SeqNotAvailableError, new_id
from exchange.feeds.refdata.records import decode_record
from exchange.model import event as e
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import KillScope
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.market.instrument import Instrument
from exchange.model.store.namespaces import PARENTS
from exchange.model.units import NS_PER_S
from exchange.services.algos.archive import AlgoArchive
from exchange.services.algos.config import Config
from exchange.services.algos.execution.costs import HORIZONS_S
from exchange.services.algos.execution.parent import ChildOrder, Parent
from exchange.services.algos.execution.router import LIT, MarketView
from exchange.services.algos.venues.broker import ChildOrderExecutor
from exchange.services.algos.venues.holds import AccountHolds
from exchange.services.algos.venues.markets import RoutedMarkets
from exchange.services.algos.venues.retries import persist
from exchange.services.runtime import Context, Principal, Shard
from exchange.services.runtime.cluster.reference_data import QUIET_MS
from exchange.services.runtime.cluster.venue_directory import local_id

FINISHED_KEPT = 2000
STEPS_AT_ONCE = 24
"""Under load, parents queue before they read the market, so slices merge instead of going stale."""
WITHDRAWAL_S = 3.0
AWAY_SELL_TICKS_MIN = 10
"""Nearer to the lowest price, the stop that reserves an away sale could trigger."""


class ParentRecord(msgspec.Struct):
    """The stored record of a parent (algo) order: its state, owner and terms as typed.

    It also has the event after which the order arrived.

    Attributes:
        source: the session that sent it; "" if unknown.
        trading_day: the last day for which its request id is taken; 0 = for ever.
        request_key: the same for all parents that have had its request id.
    """

    parent: Parent
    owner: Principal
    account: str
    instrument_id: int
    given: dict[str, str]
    digest: str
    seq: int
    amendments: list[str] = msgspec.field(default_factory=list)
    source: str = ""
    trading_day: int = 0
    request_key: str = ""


@dataclass
class ActiveParent:
    """A parent order that this process is working: its record, stored version and wake-up."""

    ticket: ParentRecord
    version: int = 0
    stored_revision: int = -1
    changed_at: float = field(default_factory=time.monotonic)
    wake: asyncio.Event = field(default_factory=asyncio.Event)
    stored: asyncio.Condition = field(default_factory=asyncio.Condition)
    splits: list[Fraction] = field(default_factory=list)


class ParentOrderRunner:
    """Runs all live parent (algo) orders, and keeps the recently finished ones.

    Create it while holding the lease.
    """

    def __init__(self, ctx: Context[Config], markets: RoutedMarkets, archive: AlgoArchive) -> None:
        self._ctx, self.markets, self.archive = ctx, markets, archive
        self.jobs: dict[str, ActiveParent] = {}
        self._finished: deque[str] = deque()
        self._marking_until: dict[int, float] = {}
        self._turns = asyncio.Semaphore(STEPS_AT_ONCE)
        self._caught_up: dict[Shard, asyncio.Event] = {}
        self._accounts: WeakValueDictionary[tuple[str, str], AccountHolds] = WeakValueDictionary()
        found = [
            ActiveParent(decode_record(PARENTS, key, row.value, ParentRecord), row.version)
            for key, row in ctx.records.items(PARENTS)
        ]
        for job in sorted(found, key=lambda job: job.ticket.seq):
            parent = job.ticket.parent
            job.stored_revision, parent.is_interrupted, parent.next_ns = parent.revision, True, 0
            self.start(job)

    def start(self, job: ActiveParent) -> None:
        """Take on a new or recovered parent."""
        parent = job.ticket.parent
        self.jobs[parent.id] = job
        if parent.is_done:
            self._finished.append(parent.id)
            return
        if (shard := self.shard(job.ticket)) not in self._caught_up:
            self._caught_up[shard] = asyncio.Event()
            self._ctx.spawn(self._watch(shard, job.ticket.seq))
        self._ctx.spawn(self._run(job))

    def shard(self, ticket: ParentRecord) -> Shard:
        """Where a parent arrived. Its `seq` is of that shard."""
        number = local_id(ticket.instrument_id)[0]
        return next(shard for shard in self._ctx.shards if shard.number == number)

    def instrument(self, ticket: ParentRecord) -> Instrument:
        """A ticket's instrument as it is now."""
        found = self._ctx.directory.instrument(ticket.instrument_id)
        if found is None:
            raise LookupError(f"parent {ticket.parent.id} names an unknown instrument")
        return found

    async def commit(self, job: ActiveParent) -> None:
        """Wait until a change is replicated, and briefly for the children that it withdraws."""
        parent = job.ticket.parent
        revision = parent.revision
        job.changed_at = time.monotonic()
        job.wake.set()
        async with job.stored:
            await job.stored.wait_for(lambda: job.stored_revision >= revision)
            with suppress(TimeoutError):  # the answer then shows the quantity still working
                async with asyncio.timeout(WITHDRAWAL_S):
                    await job.stored.wait_for(
                        lambda: (
                            parent.state != "canceling"
                            and not any(child.withdraw for child in parent.children.values())
                        )
                    )

    async def _run(self, job: ActiveParent) -> None:
        ticket, parent = job.ticket, job.ticket.parent
        feed, seen = self.markets.feeds[ticket.instrument_id], None
        shard = self.shard(ticket)
        await shard.loaded()
        if job.version:  # recovered: a split or kill switch during the outage comes first
            await self._caught_up[shard].wait()
            is_rewound = any(job.version < fork.first_seq for fork in self._ctx.home.forks)
            if is_rewound or any(ticket.seq < fork.first_seq for fork in shard.forks):
                _cancel(job, ticket.seq + 1, "the venue was restored to an earlier state")
        for child in parent.children.values():
            self._ctx.spawn(self._work(job, child, is_new=False))
        while not parent.is_done:
            job.wake.clear()
            children = []
            if self._ctx.shard_of(self.instrument(ticket).symbol) is not shard:
                _cancel(job, ticket.seq + 1, "the symbol has moved to another shard")
            async with self._turns:
                if time.time_ns() >= parent.next_ns:
                    view = await self._view(job)
                    if seen:
                        parent.market_qty += feed.qty - seen[0]
                        parent.market_value += feed.value - seen[1]
                    seen = (feed.qty, feed.value) if seen or view.books else None
                    children = parent.step(time.time_ns(), view)
                if parent.revision != job.stored_revision:
                    await self._store(job)
            for child in children:
                self._ctx.spawn(self._work(job, child, is_new=True))
            with suppress(TimeoutError):
                async with asyncio.timeout((parent.next_ns - time.time_ns()) / NS_PER_S):
                    await job.wake.wait()
        self._finished.append(parent.id)
        while len(self._finished) > FINISHED_KEPT:
            await persist(self._ctx, "records", partial(self._forget, self._finished.popleft()))

    async def _view(self, job: ActiveParent) -> MarketView:
        """A view that already shows the parent's own fills."""
        ticket, after = job.ticket, None
        view = MarketView(self.instrument(ticket))
        while after != job.changed_at:
            after = job.changed_at
            view = await self.markets.view(self.instrument(ticket), ticket.owner.member, after)
        floor = AWAY_SELL_TICKS_MIN * view.instrument.tick_size
        if ticket.parent.terms.sign < 0 and any(
            b.bids and b.bids[0][0] < floor for b in view.books
        ):
            books = [book for book in view.books if book.venue == LIT]
            return view._replace(books=books, dropped=["outside venues: price too low"])
        return view

    async def _store(self, job: ActiveParent) -> None:
        parent = job.ticket.parent
        if parent.is_done:
            await self.archive.put("parents", parent.id, parent.start_ns, job.ticket)
        revision, value = parent.revision, msgspec.json.encode(job.ticket)
        put = partial(
            self._ctx.client.put_record, expected_version=job.version, request_id=new_id()
        )
        job.version = await persist(self._ctx, "records", partial(put, PARENTS, parent.id, value))
        async with job.stored:
            job.stored_revision = revision
            job.stored.notify_all()

    async def _forget(self, parent_id: str) -> None:
        with suppress(NotFoundError):  # an earlier attempt got through
            await self._ctx.client.delete_record(PARENTS, parent_id)
        del self.jobs[parent_id]

    async def _work(self, job: ActiveParent, child: ChildOrder, *, is_new: bool) -> None:
        ticket, instrument = job.ticket, self.instrument(job.ticket)
        names, shard = (ticket.owner.member, ticket.account), self.shard(ticket)
        account = self._accounts.setdefault(names, AccountHolds(*names))
        broker = ChildOrderExecutor(
            self._ctx,
            self.markets,
            ticket.owner,
            account,
            instrument,
            shard=shard,
            splits=job.splits,
        )
        # A child that waited out a failover was routed on quotes that are stale by now.
        age_ms = (time.time_ns() - child.sent_ns) / 1e6
        is_stale = bool(self.markets.away) and age_ms > 2 * self._ctx.config.stale_ms
        async for outcome in broker.work(child, is_new=is_new and not is_stale):
            if outcome == child.outcome:
                continue
            now = time.time_ns()
            if outcome.filled > child.outcome.filled:
                child.filled_ns = now
                if ticket.instrument_id not in self._marking_until:
                    self._ctx.spawn(self._mark(instrument))
                self._marking_until[ticket.instrument_id] = time.time() + max(HORIZONS_S) + 1
            if outcome.is_final:
                done = msgspec.structs.replace(child, outcome=outcome)
                await self.archive.put(
                    f"children/{ticket.parent.id}", child.id, child.sent_ns, done
                )
            ticket.parent.report(child, outcome, now)
            job.changed_at = time.monotonic()
            job.wake.set()

    async def _mark(self, instrument: Instrument) -> None:
        """Record the midpoint each second for as long as mark-outs need it."""
        key = instrument.instrument_id
        while time.time() < self._marking_until[key]:
            await asyncio.sleep(1 - time.time() % 1)
            view = await self.markets.view(self._ctx.directory.instrument(key) or instrument)
            if not view.closed and (midpoint := view.midpoint()):
                second = round(time.time())
                await self.archive.put(
                    f"midpoints/{key}", second, second * NS_PER_S, (second, midpoint)
                )
        del self._marking_until[key]

    async def _watch(self, shard: Shard, after: int) -> None:
        """Cancel parents at a kill switch, split or customer's mass cancel, even a missed one."""
        kinds = kinds_of(e.KillSwitchChanged, e.MassCanceled, InstrumentSplit)
        present = (await persist(self._ctx, "events", shard.client.status)).last_seq
        if fork := shard.fork_of(after):
            after = fork.fork_seq
        while True:
            try:
                async for page in shard.events(
                    after, kinds=kinds, linger_ms=100, quiet_ms=QUIET_MS
                ):
                    for batch in page.batches:
                        for record in batch.of_kinds(kinds):
                            self._on_event(shard, batch.head.last_seq, record.event)
                    if page.position.seq >= present:
                        self._caught_up[shard].set()
            except SeqNotAvailableError:
                after = (await shard.snapshot())[1].seq
                for job in self._jobs_of(shard):
                    _cancel(job, after, "the events since its arrival are no longer kept")

    def independent_id(self, member: str, account: str) -> int:
        """The id of an account if it is independent, else 0."""
        owner = self._ctx.directory.member_by_name(member)
        found = owner and self._ctx.directory.account_by_name(owner.member_id, account)
        return found.account_id if found and found.independent else 0

    def _jobs_of(self, shard: Shard) -> list[ActiveParent]:
        return [job for job in self.jobs.values() if self.shard(job.ticket) is shard]

    def _on_event(self, shard: Shard, seq: int, event: object) -> None:
        if isinstance(event, InstrumentSplit):
            for job in self._jobs_of(shard):
                if local_id(job.ticket.instrument_id)[1] == event.instrument_id:
                    _cancel(job, seq, "the instrument was split")
                    if job.ticket.seq < seq:
                        job.splits.append(Fraction(event.num, event.den))
        elif isinstance(event, e.MassCanceled) and event.account_id and not event.side:
            for job in self._jobs_of(shard):
                ticket = job.ticket
                is_own = (
                    self.independent_id(ticket.owner.member, ticket.account) == event.account_id
                )
                if is_own and event.instrument_id in {0, local_id(ticket.instrument_id)[1]}:
                    _cancel(job, seq, "all orders of the account were canceled")
        elif isinstance(event, e.KillSwitchChanged) and event.engaged:
            directory = self._ctx.directory
            for job in self._jobs_of(shard):
                member = directory.member_by_name(job.ticket.owner.member)
                member_id = member.member_id if member else 0
                account = directory.account_by_name(member_id, job.ticket.account)
                targets: dict[int, int] = {
                    KillScope.MARKET: event.target_id,
                    KillScope.INSTRUMENT: local_id(job.ticket.instrument_id)[1],
                    KillScope.MEMBER: member_id,
                    KillScope.ACCOUNT: account.account_id if account else 0,
                }
                if targets.get(event.scope) == event.target_id:
                    _cancel(job, seq, "a kill switch was engaged")


def _cancel(job: ActiveParent, seq: int, why: str) -> None:
    if job.ticket.seq < seq and not job.ticket.parent.is_done:
        job.ticket.parent.cancel(why)
        job.wake.set()
