"""The arbiter's `StatusCore`: it reports status and refuses the rest (NODE_HAS_NO_MARKET)."""

from __future__ import annotations

from collections.abc import Callable
from typing import NoReturn

from exchange.engine.capture import Captured
from exchange.engine.port import Engine
from exchange.errors import NotServing
from exchange.rpc.ports import (
    Deposition,
    DigestResult,
    EventRange,
    HostFacts,
    NodeStatus,
    SnapshotResult,
)


class ArbiterCore:
    """What an arbiter's API serves from: it reports status, and has no market.

    It implements `exchange.rpc.ports.StatusCore`.

    Args:
        cluster_id: identity of the cluster.
        node_name: of this node.
        rows: its status, itself first.
        fail: stops the node.
        alarm_names: the names of the alarms in its own row.
        deposition: the last change of primary in its register.
    """

    def __init__(
        self,
        cluster_id: str,
        node_name: str,
        rows: Callable[[], list[NodeStatus]],
        fail: Callable[[BaseException], None],
        alarm_names: Callable[[], tuple[str, ...]] = tuple,
        *,
        deposition: Callable[[], Deposition | None] = lambda: None,
    ) -> None:
        self.alarm_names = alarm_names
        self.host_facts: Callable[[], HostFacts] = HostFacts
        self.primary_endpoint: Callable[[], str] = str
        self._identity = (cluster_id, node_name)
        self._rows = rows
        self._fail = fail
        self._deposition = deposition

    @property
    def cluster_id(self) -> str:
        return self._identity[0]

    @property
    def node_name(self) -> str:
        return self._identity[1]

    @property
    def applied_index(self) -> int:
        """0: nothing is applied here."""
        return 0

    @property
    def last_seq(self) -> int:
        """0: there are no events here."""
        return 0

    def resumed_ns(self) -> int:
        """0: an arbiter has no log that could have gone back."""
        return 0

    async def last_deposition(self) -> Deposition | None:
        """The last change of primary, without its time, which only the log has."""
        return self._deposition()

    def scrubbed_s(self) -> float:
        """0: an arbiter has no log to scrub."""
        return 0.0

    @property
    def first_seq(self) -> int:
        """0: there are no events here."""
        return 0

    @property
    def age_ns(self) -> int:
        """0: nothing is read here that could be old."""
        return 0

    @property
    def epoch(self) -> int:
        """Newest leadership that the register knows here."""
        rows = self._rows()
        return rows[0].epoch if rows else 0

    def epoch_of(self, log_index: int) -> int:
        """The newest: no command is answered here."""
        return self.epoch

    def status(self) -> list[NodeStatus]:
        return self._rows()

    def fail(self, error: BaseException) -> None:
        """Stop the node."""
        self._fail(error)

    def refuse_reads(self) -> None:
        """There is nothing to read."""
        self._refuse()

    async def query[T](self, read: Callable[[Engine], T]) -> T:
        """Refused."""
        self._refuse()

    async def digest(self) -> DigestResult:
        """Refused."""
        self._refuse()

    async def state(self) -> Captured:
        """Refused."""
        self._refuse()

    async def events_range(self, start_seq: int, end_seq: int) -> EventRange:
        """Refused."""
        self._refuse()

    async def create_snapshot(self) -> SnapshotResult:
        """Refused."""
        self._refuse()

    def _refuse(self) -> NoReturn:
        endpoint = self.primary_endpoint()
        other = f"the primary at {endpoint}" if endpoint else "another node"
        raise NotServing(
            "NODE_HAS_NO_MARKET", f"this node is an arbiter: it keeps no order log; ask {other}"
        )
