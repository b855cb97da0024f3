"""The `Core` protocol: what the node's API needs from its market, on the event loop thread."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple, Protocol

from exchange.engine.capture import Captured
from exchange.engine.port import Engine
from exchange.errors import ExchangeError, NotServing
from exchange.feeds.projections import Projections
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.statistics import Statistics
from exchange.ledger.ledger import Ledger
from exchange.model.batches.batch import EventBatch, Outcome
from exchange.sequencer.latency import Latencies


class NodeStatus(NamedTuple):
    """One node at a glance (`exctl status`). Sequence numbers are log indexes."""

    name: str
    role: str
    endpoint: str
    pid: int
    healthy: bool
    epoch: int
    durable_seq: int
    applied_seq: int
    digest: str
    lag_ms: float
    started_at_ns: int
    trading_day: int
    open_orders: int
    pending_commands: int
    subscribers: int
    disk_free_bytes: int
    alarms: tuple[str, ...]
    version: str
    engine: str
    codec: str
    durability: str
    kind: str = ""
    in_sync: bool = False
    committed_seq: int = 0
    lag_entries: int = 0
    lag_bytes: int = 0
    memory_bytes: int = 0
    generation: int = 0
    may_serve: bool = False
    connected: bool = True
    queued_bytes: int = 0
    rules_version: int = 0
    newest_rules_version: int = 0
    memory_needed_bytes: int = 0
    memory_limit_bytes: int = 0
    clock_error_ns: int | None = None
    tls: bool = False
    encrypted: bool = False
    overrides: tuple[tuple[str, bool], ...] = ()
    order_path: str = ""
    order_path_reason: str = ""
    disk_days_left: float = math.inf
    backup_s: int = 0


class HostFacts(NamedTuple):
    """What `exctl doctor` needs to know of a node's machine, and where the backups are."""

    host: str = ""
    serves_metrics: bool = False
    lacks_native_engine: bool = False
    backup_places: tuple[tuple[str, int], ...] = ()


class EventRange(NamedTuple):
    """What a node has of a range of its event history (`CompareDigests`).

    Attributes:
        oldest_seq, newest_seq: that are kept at all; 0 = none.
        digest: xxh3_128 over log index and events of each entry whose first event is in the range.
        entry_count: how many those are.
        first_log_index, last_log_index: of those; 0 = none.
        events: of the only entry, where they were asked for.
    """

    oldest_seq: int
    newest_seq: int
    digest: bytes
    entry_count: int
    first_log_index: int
    last_log_index: int
    events: bytes = b""


class SnapshotResult(NamedTuple):
    """A snapshot that is durable: at which entry, how big, its state digest."""

    log_index: int
    size_bytes: int
    state_digest: bytes


class DigestResult(NamedTuple):
    """Digests of the state after `log_index`: of the state, and running over all events."""

    log_index: int
    state_digest: bytes
    events_digest: bytes


class Deposition(NamedTuple):
    """A change of primary: `node` lost the lead to `successor`, which began `epoch`.

    Attributes:
        time_ns: of the successor's first log entry, in Unix time; 0 = not known.
        is_planned: whether it was a planned hand-over; None = not known.
    """

    node: str
    epoch: int
    successor: str
    time_ns: int = 0
    is_planned: bool | None = None


async def no_deposition() -> Deposition | None:
    """`StatusCore.last_deposition` of a node that runs alone."""
    return None


class StatusCore(Protocol):
    """A node with or without a market, as ClusterService sees it. Event loop thread only."""

    @property
    def cluster_id(self) -> str:
        """Identity of the cluster, in every response header."""

    @property
    def node_name(self) -> str:
        """Name of this node, in every response header."""

    @property
    def epoch(self) -> int:
        """Current leadership."""

    def epoch_of(self, log_index: int) -> int:
        """Leadership that answered the command of an entry; the current one may be another."""

    @property
    def age_ns(self) -> int:
        """How long ago what is applied here was known to be the newest; 0 on a primary."""

    @property
    def applied_index(self) -> int:
        """Log index of the newest entry whose events were delivered here."""

    @property
    def last_seq(self) -> int:
        """Newest event sequence number delivered here; 0 before the first."""

    @property
    def first_seq(self) -> int:
        """Oldest event sequence number that is kept here; 0 before the first."""

    async def query[T](self, read: Callable[[Engine], T]) -> T:
        """Run `read` on the engine between two entries, off the event loop thread."""

    def resumed_ns(self) -> int:
        """When this node last ran again after a suspension, in Unix time; 0 if it had none."""

    def host_facts(self) -> HostFacts:
        """For this node's own row."""

    def last_deposition(self) -> Awaitable[Deposition | None]:
        """The last change of primary that this node knows of."""

    def scrubbed_s(self) -> float:
        """When the last scrub of this node's data ended, in Unix time; 0 if none has."""

    def alarm_names(self) -> tuple[str, ...]:
        """The names of this node's alarms, in the order of the texts in its status."""

    def status(self) -> list[NodeStatus]:
        """This node and those it knows."""

    async def digest(self) -> DigestResult:
        """Digests after the newest applied entry; costs time in the size of the state."""

    async def state(self) -> Captured:
        """The state after the newest applied entry, to be released; costs as `digest`."""

    async def events_range(self, start_seq: int, end_seq: int) -> EventRange:
        """What is kept of the events start_seq..end_seq, as it was published."""

    def refuse_reads(self) -> None:
        """Raise NotServing when what could be read here may be overtaken without a sign."""

    def fail(self, error: BaseException) -> None:
        """Stop the node: an invariant was seen broken while a call was answered."""

    async def create_snapshot(self) -> SnapshotResult:
        """Take and store a snapshot now."""


class Orders(NamedTuple):
    """A batch of order commands from several callers, in columns; `arrived_ns` is monotonic."""

    bodies: list[bytes]
    counts: list[int]
    owners: list[int]
    origins: list[Any]  # `access_log.RequestOrigin`, which is above this module
    arrived_ns: int


class LentSession(Protocol):
    """An OUCH connection as the native path sees it; see `node_api/ouch/loan.py`."""

    session_id: int
    session: Any
    wire: Any
    origin: Any

    def sent(self, packets: int) -> None:
        """The loop has sent sequenced packets."""

    def returned(self) -> None:
        """Python reads and reports again, from the next entry on."""

    def settled(self, error: ExchangeError | None) -> None:
        """The last commands that the loop submitted are answered, or never will be."""


class Links(Protocol):
    """The gateway links as the native path sees them; see `node_api/gateway_link/hub.py`."""

    @property
    def count(self) -> int:
        """How many are connected."""

    @property
    def event_link_count(self) -> int:
        """How many more carry events."""

    def read_by(self, loop: Any) -> None:
        """Leave their input to the loop of a grant, or with None take it back."""

    def on_batches(self, batches: Sequence[EventBatch]) -> None:
        """Takes every entry in log order, once the directory has it."""

    def abandon(self, error: ExchangeError) -> None:
        """The entry that a grant left in flight has no outcome here."""


class Borrower(Protocol):
    """The native path as OUCH connections and gateway links see it."""

    def serve(self, links: Links | None) -> None:
        """Read and answer these links under every grant. Call it once, and with None at the end."""

    @property
    def is_serving(self) -> bool:
        """Whether sessions can be lent."""

    def catch_up(self) -> None:
        """Deliver all that the loop has answered."""

    def lend(self, one: LentSession) -> bool:
        """Hand over a session that has nothing in flight, just after `catch_up`."""

    def recall(self, one: LentSession) -> None:
        """Have a session returned soon, if it is lent."""


class Claims(Protocol):
    """Takes the positions of clients that are ahead of this node; see `history_claims.py`."""

    def report(self, client: str, claim: str) -> None:
        """A client has seen something of this history that the log does not have."""

    def check_position(self, client: str, seq: int) -> None:
        """A client has seen an event that this node does not have, or not yet."""


class Core(StatusCore, Protocol):
    """A node's market as its API uses it: submit commands, query, and read feeds.

    All calls are made on the event loop thread.
    """

    on_batch: Callable[[EventBatch], None] | None
    is_batch_awaited: Callable[[], bool]
    on_failed_child: Callable[[str, int], None]

    @property
    def latencies(self) -> Latencies:
        """What this node has measured as primary."""

    @property
    def statistics(self) -> Statistics:
        """Counts of events."""

    @property
    def directory(self) -> Directory:
        """Names and ids, as of `applied_index`."""

    @property
    def ledger(self) -> Ledger:
        """Balances by double entry."""

    @property
    def feeds(self) -> Projections:
        """Books, trades, executions: all that is made from events to be seen."""

    @property
    def claims(self) -> Claims:
        """Raises an alarm if the cluster has gone back in time."""

    @property
    def snapshot_index(self) -> int:
        """Log index of this node's newest snapshot; 0 if it has none."""

    @property
    def role(self) -> str:
        """primary, standby, dr, joining, fenced or stopped."""

    def refuse_commands(self) -> None:
        """Raise NotServing unless this node takes commands now."""

    async def submit(self, body: bytes, count: int, *, owner: int = 0, account: int = 0) -> Outcome:
        """Put `count` command records (concatenated in `body`) into one entry; wait for it.

        `owner` is the member whose share of the queue they take; 0 = they are no member's.
        `account` is an independent one whose own rate they count against, in place of the member's.

        Raises:
            Overloaded: a bound is reached, or the disk is nearly full; nothing was admitted.
            NotServing: this node takes no commands now.
            OutcomeUnknown: the node stopped between the log and the answer.
        """

    def submit_to(
        self,
        body: bytes,
        count: int,
        done: Callable[[Outcome], None],
        failed: Callable[[ExchangeError], None],
        *,
        owner: int = 0,
    ) -> None:
        """As `submit`, but calls either `done` or `failed`, once, on the event loop thread."""

    def submit_together(
        self,
        orders: Orders,
        done: Callable[[Outcome], None],
        failed: Callable[[ExchangeError], None],
    ) -> bool:
        """As `submit_to` for several callers. False: nothing was done; submit each alone."""

    def catch_up(self) -> None:
        """Deliver what the native loop has answered, so that its clients read their writes."""

    @property
    def native(self) -> Borrower | None:
        """The native path, if this node has one."""

    @property
    def may_tell(self) -> bool:
        """False once another node may lead without this one hearing of it."""

    async def until_leased(self) -> None:
        """Return once commands are taken here, or it is no use to wait for that."""

    async def leadership_lost(self) -> NotServing:
        """Return, once this node does not lead any more, the error that ends its sessions."""

    async def session_closed(self, session_id: int) -> NotServing:
        """Return, once the exchange has closed a session, the error that ends its stream."""
