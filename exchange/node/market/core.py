"""The running market: submit commands, deliver outcomes and update feeds.

Joins sequencer, engine and feeds on two threads, and is what the API calls `Core`.

    API (event loop thread)                committer thread
      submit ─────────────────▶ queue ───▶ log.append ─▶ committed ─▶ engine.apply
      Outcome ◀── deliver: directory, books, history, executions, trades ◀──┘

On a follower the entries come from the log alone; the rest is the same. Under a grant they come
from the native loop's ring (`native_path.py`).

`deliver` runs on the event loop thread, in log order: names, then answers, then
everything else that is folded from events (`deferred_feeds.py`), at the latest when somebody looks
at it, so that whoever gets an answer finds its effect in every query.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

from exchange.engine.capture import Captured, SnapshotBytes
from exchange.engine.port import Engine
from exchange.errors import ClientFault, ExchangeError, NotLeader, NotServing
from exchange.feeds.index.event_index import EventIndex
from exchange.feeds.index.history_range import RangeDigest, range_digest
from exchange.feeds.projections import Projections
from exchange.feeds.readers.subscription import HistoryGone
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.feeds.statistics import Statistics
from exchange.ledger.ledger import Ledger
from exchange.model.batches.batch import EventBatch, Outcome
from exchange.model.batches.event_scan import kinds_of
from exchange.model.command import Command, EpochStarted, Halt
from exchange.model.event import TradingDayChanged
from exchange.model.money.risk_event import EmergencyClosed
from exchange.model.store.histories import Fork
from exchange.model.store.namespaces import SELF
from exchange.model.store.record_store import ANY_VERSION, PutRecord, RecordChanged
from exchange.model.store.shards import HALTED_KEY
from exchange.model.versions.rules_version import RULES_9, RULES_10
from exchange.model.wire.codec import decode_entry_head, encode_command
from exchange.node.market.active_rules import ActiveRules
from exchange.node.market.alarms import FAIRNESS, Alarms
from exchange.node.market.answers import OutcomeDispatcher
from exchange.node.market.busy_poll import BusyPoll
from exchange.node.market.deferred_feeds import DeferredFeeds, DeferredTotals, Run, runs_of
from exchange.node.market.entry_traces import EntryTraces
from exchange.node.market.gates import AdmissionGates
from exchange.node.market.history_claims import HistoryClaims
from exchange.node.market.inbox import CallbackQueue
from exchange.node.market.leadership import Leadership
from exchange.node.market.member_rates import MemberRates, metered
from exchange.node.market.memory_gate import MemoryGate
from exchange.node.market.native_path import (
    PAGE_S,
    SUBSCRIBED_PAGE_S,
    CoreCalls,
    MarketSettings,
    NativePath,
)
from exchange.node.market.session_ends import SessionEnds
from exchange.node.market.snapshot_pace import SnapshotPace
from exchange.node.market.snapshot_taker import SnapshotTaker
from exchange.node.market.unanswered import fail_all, failure_of, nothing, success_of
from exchange.node_api.ouch.connection import RUN
from exchange.node_api.servicers.cluster.latency_servicer import fairness_of
from exchange.rpc.access.access_log import with_origin, with_origins
from exchange.rpc.ports import (
    Deposition,
    DigestResult,
    EventRange,
    HostFacts,
    NodeStatus,
    Orders,
    SnapshotResult,
    no_deposition,
)
from exchange.sequencer.applier import AppliedEntry
from exchange.sequencer.committer import Committer, CommitterCallbacks
from exchange.sequencer.latency import Latencies
from exchange.sequencer.ports import PRIMARY, Clock, LogView, ReplicatedLog
from exchange.sequencer.sequencer import QueueLimits, Sequencer
from exchange.sequencer.submission import Submission, lowers_risk

FirstCommands = Callable[[EpochStarted, int, int, list[Fork] | None], list[Command]]
"""As `ForkDecision.first_commands`."""

_EMERGENCY = kinds_of(EmergencyClosed)
_RECORD = kinds_of(RecordChanged)
_DAY_END = kinds_of(TradingDayChanged)

CLOCK_CORRECTION_NS = 5_000_000_000
"""A clock that is set back by less is waited for without a word."""


class NodeIdentity(NamedTuple):
    """A node's cluster id and name; `endpoint_of` gives HOST:PORT of a node's API by its name."""

    cluster_id: str
    node_name: str
    endpoint_of: Callable[[str], str] = lambda _: ""


class MarketComponents(NamedTuple):
    """The components from which a node's market is built: engine, log, stores and limits.

    The engine stands at what is known to be committed.

    `member_rate`: commands a second that one member may send; 0 = any number.
    `why_python_only`: "" = the native path serves whenever it can.
    """

    engine: Engine
    log: ReplicatedLog
    clock: Clock
    history: EventIndex[Any]
    bounds: QueueLimits
    alarms: Alarms
    member_rate: int = 0
    rules: ActiveRules | None = None
    busy_poll_us: int = 0
    first_commands: FirstCommands = lambda started, *_: [started]
    why_python_only: str = "it was not asked for"
    commands_per_turn: int = RUN


class MarketCore:
    """The running market of one node: sequencer, engine and feeds, as its API's `Core`.

    Args:
        store_snapshot: stores (log_index, next_event_seq, payload) and returns the result; runs on
            a thread of its own.
        on_fault: called once, on any thread, when the node must stop.
        describe: makes this node's status from the figures that the core knows.
        pace: when a snapshot is taken without being asked for.

    Attributes:
        directory: names and ids, as of `applied_index`.
        applied_index: log index of the newest entry whose events were delivered.
        events_digest: running digest over all events up to there.
        leadership: what this node may answer now.
        on_batch: gets every batch in log order, before answers and feeds.
        is_batch_awaited: whether an OUCH session waits for its reports from `on_batch`.
        native: the native path, if this node has one.
        commands_by_path: those that this node has sequenced, under "native" and "python".
    """

    resumed_ns: Callable[[], int] = int  # after its last suspension; the host sets it

    host_facts: Callable[[], HostFacts] = HostFacts

    on_failed_child: Callable[[str, int], None] = staticmethod(lambda *_: None)

    last_deposition: Callable[[], Awaitable[Deposition | None]] = staticmethod(no_deposition)

    def __init__(
        self,
        identity: NodeIdentity,
        parts: MarketComponents,
        *,
        store_snapshot: Callable[[int, int, SnapshotBytes], SnapshotResult],
        on_fault: Callable[[BaseException], None],
        describe: Callable[[MarketCore], list[NodeStatus]],
        pace: SnapshotPace,
    ) -> None:
        self.cluster_id = identity.cluster_id
        self.node_name = identity.node_name
        self.engine_name = parts.engine.name
        self._history = parts.history
        self._on_fault = on_fault
        self._describe = describe
        self._pace = pace
        self.scrubbed_s: Callable[[], float] = float  # when the last scrub ended; 0 = none has
        self._snapshots = SnapshotTaker(
            query=self.query,
            settle=self._settle,
            store=store_snapshot,
            pace=pace,
            alarm=partial(parts.alarms.set, "snapshot"),
            on_fault=on_fault,
        )
        self.alarms = parts.alarms
        self.memory = MemoryGate(self._review)
        self.rules = parts.rules or ActiveRules(parts.engine.rules_version)
        self._feeds = Projections(parts.engine, parts.history)
        self.directory = self._feeds.directory
        self._ledger = Ledger()
        self._ledger.load(parts.engine)
        self.applied_index = parts.engine.applied_index
        self._last_seq = parts.engine.next_event_seq - 1
        self.events_digest = parts.engine.events_digest()
        self._log, self._first_commands = parts.log, parts.first_commands
        self._engine = parts.engine
        self.leadership = Leadership(parts.log, identity.endpoint_of)
        self._sessions = SessionEnds()
        self._loop = asyncio.get_running_loop()
        self._late = DeferredFeeds(self._fold, on_fault)
        self._answers = OutcomeDispatcher(lambda: self.feeds.retired, on_fault)
        self._queries = ThreadPoolExecutor(2, "query")
        self._clock = parts.clock
        self._sequencer = sequencer = Sequencer(
            next_index=parts.engine.applied_index + 1,
            last_ts_ns=parts.engine.now_ns,
            epoch=parts.log.view.epoch,
            bounds=parts.bounds,
        )
        self._latencies = Latencies()
        self._statistics = Statistics()
        self._statistics.load(parts.engine)
        self._totals = DeferredTotals(self._ledger, self._statistics, self._latencies, on_fault)
        self.traces: EntryTraces | None = None
        self.on_batch: Callable[[EventBatch], None] | None = None
        self._busy_poll = BusyPoll(parts.busy_poll_us) if parts.busy_poll_us else None
        self._inbox = CallbackQueue()
        self._set_up_admission(parts)
        self._follow_fairness()
        self._committer = Committer(
            sequencer=sequencer,
            log=parts.log,
            engine=parts.engine,
            clock=parts.clock,
            to=CommitterCallbacks(self._hand_over, self._abandon, self._follow, on_fault),
            first_of_epoch=self._first_of_epoch,
            native=self.native,
        )

    def _set_up_admission(self, parts: MarketComponents) -> None:
        self._gates = AdmissionGates(
            leadership=self.leadership,
            memory=self.memory,
            alarms=self.alarms,
            directory=self.directory,
            history=parts.history,
            delays=self._sequencer.delays,
            is_traced=lambda: self.traces is not None,
        )
        self.claims = HistoryClaims(self, parts.log)
        self.commands_by_path = {"native": 0, "python": 0}
        self._native_ts_ns = 0
        self._readers_review: asyncio.TimerHandle | None = None
        self.is_batch_awaited: Callable[[], bool] = lambda: False
        self._why_python_only = parts.why_python_only
        self.native = native = None if parts.why_python_only else self._native_path(parts)
        charge = native.market.charge if native else None
        self._rates = MemberRates(parts.member_rate, self.directory, charge)
        self.alarms.on_raised = self._review

    def _native_path(self, parts: MarketComponents) -> NativePath:
        bounds, rate = parts.bounds, parts.member_rate
        settings = MarketSettings(
            bounds.entry_commands,
            bounds.entry_bytes,
            rate and 1 / rate,
            parts.commands_per_turn,
        )
        calls = CoreCalls(
            deliver=self._deliver_native,
            closed_gate=self._gates.closed_to_loop,
            has_subscribers=self._is_order_flow_awaited,
            look_again=self._consider_grant,
            on_fault=self._on_fault,
        )
        native = NativePath(parts.engine, settings, self._inbox, calls, parts.busy_poll_us)
        native.is_overloaded = lambda: self._history.is_behind
        native.on_throttled = lambda member_id: self._rates.warn(member_id, self._loop.time())
        return native

    @property
    def why_python_path(self) -> str:
        """Why the Python path serves now; "" while the native one does."""
        if self._why_python_only or (self._log.is_granted and not self._log.why_no_grant):
            return self._why_python_only
        why = self._committer.why_no_grant() if self.role == PRIMARY else self._log.why_no_grant
        return why or "entries are in flight"

    @property
    def epoch(self) -> int:
        """Current leadership."""
        return self._log.view.epoch

    def epoch_of(self, log_index: int) -> int:
        """Leadership that answered the command of an entry."""
        return self.leadership.epoch_of(log_index)

    @property
    def role(self) -> str:
        """primary, standby, dr, joining, fenced or stopped."""
        return self._log.view.role

    @property
    def age_ns(self) -> int:
        """How long ago what is applied here was known to be the newest, nanoseconds."""
        return self._log.age_ns

    @property
    def stands_still_until_ns(self) -> int:
        """Unix time at which the market's time stands; 0 while it runs.

        It does where this node leads and its clock is behind by more than a correction.
        """
        last_ns = max(self._sequencer.last_ts_ns, self._native_ts_ns)
        is_behind = last_ns - self._clock.now_ns() > CLOCK_CORRECTION_NS
        return last_ns if is_behind and self.leadership.view.role == PRIMARY else 0

    @property
    def last_seq(self) -> int:
        """Newest event sequence number delivered; the feeds have told all up to it."""
        self._late.settle()
        return self._last_seq

    @property
    def first_seq(self) -> int:
        """Oldest event sequence number that streams can start at; 0 before the first event."""
        return self._history.first_seq if self._last_seq else 0

    @property
    def ledger(self) -> Ledger:
        """Balances by double entry."""
        self._late.settle()
        self._totals.settle()
        return self._ledger

    @property
    def latencies(self) -> Latencies:
        """The latencies of orders, and the stalls of the native loop."""
        self._late.settle()
        self._totals.settle()
        if self.native is not None:
            self._latencies.merge(self.native.market.take_latencies())
            self._latencies.merge_stalls(self.native.market.take_stalls())
        return self._latencies

    @property
    def feeds(self) -> Projections:
        """All that is made from events to be seen, as of `last_seq`."""
        self._late.settle()
        return self._feeds

    @property
    def statistics(self) -> Statistics:
        """Counts of events, as of `last_seq`."""
        self._late.settle()
        self._totals.settle()
        return self._statistics

    @property
    def snapshots(self) -> SnapshotTaker:
        """What takes and stores this market's snapshots."""
        return self._snapshots

    @property
    def snapshot_index(self) -> int:
        """Log index of this node's newest snapshot; 0 if it has none."""
        return self._snapshots.newest_index

    @property
    def pending_commands(self) -> int:
        """Commands admitted and not yet answered."""
        return self._committer.pending_commands

    def start(self) -> None:
        """Begin to take commands."""
        self._history.start()
        self._committer.start()

    async def stop(self) -> None:
        """Take no more commands, answer those admitted, end the feeds, store what waits."""
        await asyncio.to_thread(self._committer.stop)
        await asyncio.sleep(0)  # what the committer handed over last is delivered now
        self.alarms.on_raised = None
        if self.native is not None:
            self.native.close()
        await self._answers.finish()
        await self.claims.stop()
        self.feeds.close()
        self._totals.settle()
        await self._snapshots.stop()
        await self._history.stop()
        self._queries.shutdown()

    async def submit(self, body: bytes, count: int, *, owner: int = 0, account: int = 0) -> Outcome:
        """Put `count` command records into one entry and wait for what becomes of them.

        Raises as `submit_to`. The commands take effect even if the caller is cancelled.
        """
        future: asyncio.Future[Outcome] = self._loop.create_future()
        self.submit_to(
            body, count, success_of(future), failure_of(future), owner=owner, account=account
        )
        return await future

    def submit_to(
        self,
        body: bytes,
        count: int,
        done: Callable[[Outcome], None],
        failed: Callable[[ExchangeError], None],
        *,
        owner: int = 0,
        account: int = 0,
    ) -> None:
        """Put `count` command records into one entry; one of the two is told what became of them.

        It is called once, on the event loop thread, unless this raises:

        Raises:
            ClientFault: more than fits one entry.
            Overloaded: a bound is reached, the member sends too much, or an alarm forbids new
                commands; nothing was admitted.
            NotLeader: another node takes commands.
            NotServing: the node is stopping, or does not hear from the others.
        """
        now_ns = time.monotonic_ns()
        self._gates.admit(owner, body, count)
        self.rules.admit(body)
        weight = metered(body, count)
        self._rates.take(owner, weight, self._loop.time(), lambda: lowers_risk(body), account)
        submission = Submission(body, count, with_origin(done, count), failed, owner, now_ns)
        self._queue(submission)
        if self.traces is not None and submission.is_order_entry:
            self.traces.admitted(submission, self.directory)

    def submit_together(
        self,
        orders: Orders,
        done: Callable[[Outcome], None],
        failed: Callable[[ExchangeError], None],
    ) -> bool:
        """As `submit_to` for the orders of several callers, with one admission for all.

        False, and nothing is done, where callers could get different answers: submit each alone.
        """
        body, count = b"".join(orders.bodies), sum(orders.counts)
        if self._gates.closed() or not self._sequencer.is_roomy(count, len(body)):
            return False
        try:
            self.rules.admit(body)
            if not self._rates.take_all(orders.owners, orders.counts, self._loop.time()):
                return False
            done = with_origins(done, orders.origins, orders.counts)
            parts = orders.owners, orders.counts
            one = Submission(body, count, done, failed, 0, orders.arrived_ns, parts)
            self._queue(one)
        except ClientFault, NotServing:
            return False
        return True

    def _queue(self, submission: Submission) -> None:
        self._committer.submit(submission)
        if self._busy_poll:
            self._busy_poll.extend(submission.arrived_ns)

    def catch_up(self) -> None:
        """Deliver what the native loop has answered, so that its clients read their writes."""
        if self.native is not None:
            self.native.catch_up()
        if self._readers_review is None:  # the call may become a subscription
            self._readers_review = self._loop.call_later(SUBSCRIBED_PAGE_S, self._review_readers)

    def _review_readers(self) -> None:
        self._readers_review = None
        self._log.is_read = self._has_live_readers()
        if self.native is not None:
            self.native.on_subscriber()

    def _is_order_flow_awaited(self) -> bool:
        if self.is_batch_awaited():
            return True
        return self._feeds.allowed_delay_s(only_order_flow=True) < PAGE_S

    def _has_live_readers(self) -> bool:
        links = self.native and self.native.links
        if links and links.event_link_count:
            return True
        return self._feeds.allowed_delay_s(only_order_flow=False) < PAGE_S

    async def query[T](self, read: Callable[[Engine], T]) -> T:
        """Run `read` on the engine between two entries, on a thread of its own."""
        found = await self._loop.run_in_executor(self._queries, self._committer.query, read)
        # A query that ends quickly does not suspend its caller.
        await asyncio.sleep(0)  # the entries that it has seen are delivered now
        self.catch_up()
        return found

    def status(self) -> list[NodeStatus]:
        return self._describe(self)

    async def digest(self) -> DigestResult:
        """Digests after the newest applied entry."""
        return await self._snapshots.digest()

    async def state(self) -> Captured:
        """The state after the newest entry applied."""
        return await self._snapshots.captured()

    async def events_range(self, start_seq: int, end_seq: int) -> EventRange:
        """What the event index holds of start_seq..end_seq."""
        await self._settle()
        found: RangeDigest | None = None
        while found is None:
            start_seq = max(start_seq, self._history.first_seq)
            with suppress(HistoryGone):  # pruned meanwhile: digest what is left
                found = await self._loop.run_in_executor(
                    self._queries, range_digest, self._history.read_from, start_seq, end_seq
                )
        newest = self._history.last_seq
        oldest = self._history.first_seq if newest else 0
        return EventRange(oldest, newest, *found)

    async def create_snapshot(self) -> SnapshotResult:
        """Take and store a snapshot; one at a time, whoever asks meanwhile gets the same."""
        return await self._snapshots.create()

    def refuse_commands(self) -> None:
        """Raise NotServing unless this node takes commands now."""
        self.leadership.refuse_commands()

    def alarm_names(self) -> tuple[str, ...]:
        """The names of this node's alarms, in the order of the texts in its status."""
        return self.alarms.names

    def mirror_alarm(self) -> str:
        """Why this shard still waits for what it missed during an outage, or ""."""
        return self._gates.copy.alarm()

    def refuse_reads(self) -> None:
        """Raise NotServing when what could be read here may be overtaken without a sign."""
        self.leadership.refuse_reads()

    @property
    def may_tell(self) -> bool:
        """False once another node may lead without this one hearing of it."""
        return self.leadership.may_tell

    async def until_leased(self) -> None:
        """Return once commands are taken here, or it is no use to wait for that."""
        await self.leadership.until_leased()

    async def leadership_lost(self) -> NotServing:
        """Return, once this node does not lead any more, the error that ends its sessions."""
        return await self.leadership.until_lost()

    async def session_closed(self, session_id: int) -> NotServing:
        """Return, once the exchange has closed a session, the error that ends its stream."""
        return await self._sessions.until_closed(session_id)

    def fail(self, error: BaseException) -> None:
        """Stop the node (fail-stop)."""
        self._on_fault(error)

    def _review(self) -> None:
        if self.native is not None:
            self.native.review()

    def _consider_grant(self) -> None:
        if self.role == PRIMARY and not self._committer.why_no_grant():
            self._committer.look_again()

    def _deliver_native(self, run: list[AppliedEntry]) -> None:
        self._native_ts_ns = run[-1].draft.ts_ns
        self.commands_by_path["native"] += sum(applied.draft.command_count for applied in run)
        self._log.catch_up()
        self._committer.count(run)
        self._deliver(run)

    # One of the committer's threads at a time.
    def _hand_over(self, entries: list[AppliedEntry]) -> None:
        for applied in entries:
            if len(applied.batch.raw) >= DeferredTotals.BYTES:
                _ = applied.batch.overview  # here its bytes are cached, and the event loop goes on
            if applied.draft.submissions:
                self.commands_by_path["python"] += applied.draft.command_count
        self._inbox.put(self._deliver, entries)

    def _abandon(self, submissions: list[Submission], error: ExchangeError) -> None:
        if isinstance(error, NotLeader):
            error = self.leadership.named(error)
        self._inbox.put(partial(fail_all, submissions), error)

    def _follow(self, view: LogView) -> None:
        self._inbox.put(lambda new: self.leadership.follow(new, self.applied_index), view)

    def _first_of_epoch(self, epoch: int) -> Submission:
        started, last = EpochStarted(epoch=epoch, node=self.node_name), self._log.last_index
        commands: list[Command] = [started]
        if not last:
            commands += self.rules.opening()
        else:
            is_kept = last >= self._log.first_index
            logged = (
                decode_entry_head(self._log.read(last)).epoch if is_kept else self._engine.epoch
            )
            rules = self._engine.rules_version
            forks = None if self._history.unreadable_forks else self._history.forks
            commands = self._first_commands(started, logged, rules, forks)
            if self.directory.shards.own and any(isinstance(one, Halt) for one in commands):
                now = b"%d" % time.time_ns()
                commands.append(PutRecord(ANY_VERSION, SELF, HALTED_KEY, now, f"halt-{epoch}", ""))
            silence_ns = self._clock.now_ns() - self._engine.now_ns
            commands += self._gates.copy.commands_after(silence_ns, epoch)
        records = [encode_command(command) for command in commands]
        return Submission(
            b"".join(records), len(records), lambda _: self.leadership.opened(epoch), nothing
        )

    def _deliver(self, entries: list[AppliedEntry]) -> None:
        try:
            for run in runs_of(entries):
                self._deliver_run(run)
        except BaseException as error:  # outermost: an answer that fails is a node that must stop
            self._on_fault(error)

    def _deliver_run(self, run: Run) -> None:
        applied = run[-1]
        self.rules.follow(applied.rules_version)
        self.directory.rules_version = applied.rules_version  # no event has the first one
        self.directory.on_batch(applied.batch)
        self._sessions.on_batch(applied.batch)
        self.applied_index = applied.batch.head.log_index
        self._last_seq = applied.batch.head.last_seq
        self.events_digest = applied.events_digest
        if applied.batch.kinds & _RECORD.mask:
            self._follow_fairness()
            if self._gates.copy.follow():
                self._review()
        if self.on_batch:
            for one in run:
                self.on_batch(one.batch)
        if self.native and self.native.links:
            self.native.links.on_batches([one.batch for one in run])
        self._answers.answer(applied)
        applied.draft.times.answered = time.monotonic_ns()
        self._late.put(run)

    def _follow_fairness(self) -> None:
        try:
            settings = fairness_of(self.directory.records)
        except UnreadableRecord as error:
            self.alarms.set(FAIRNESS, f"orders are refused until `exctl fairness set`: {error}")
            return
        self.alarms.set(FAIRNESS, "")
        if settings != self._sequencer.delays.settings:
            self._sequencer.delays.settings = settings
            self._review()
            self.latencies.restart_members()

    def _fold(self, run: Run) -> None:
        applied = run[-1]
        self._totals.put(run)
        if self.traces is not None:
            self.traces.answered(applied.draft)
        self._history.groups_keys = applied.rules_version >= RULES_10
        if len(run) == 1:
            self._feeds.on_batch(applied.batch)
        else:
            self._feeds.on_order_flow([one.batch for one in run])
        if not applied.draft.submissions and applied.draft.log_index == self.applied_index:
            self._log.is_read = self._has_live_readers()  # only followers go by it
        if self._history.is_behind:
            self._review()
            self._loop.create_task(self._release_later(run), name="release")
        else:
            self._committer.release(*run)
        if self._pace.is_due_after(
            sum(one.draft.command_count for one in run),
            sum(len(one.draft.entry) for one in run),
            entries=len(run),
            ends_day=bool(applied.batch.kinds & _DAY_END.mask),
            retires=applied.rules_version >= RULES_9,
        ):
            self._loop.create_task(
                self._snapshots.create_when_due(may_hold=False), name="snapshot-due"
            )
        if applied.batch.kinds & _EMERGENCY.mask:  # R9.3
            self._loop.create_task(
                self._snapshots.create_when_due(may_hold=True), name="state-dump"
            )

    # The disk of the event index is slow: whoever fills it waits, a follower too.
    async def _release_later(self, run: Run) -> None:
        await self._history.settle()
        self._committer.release(*run)
        self._review()

    async def _settle(self) -> None:
        self._late.settle()
        await self._history.settle()
