"""Run journal reads and register updates on background threads.

Results return as inputs of the replica. A disk fault stops the node; a register timeout is an
unknown outcome.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from replication.log_view import EntryJournal
from replication.protocol import effects as fx
from replication.protocol.replica import Replica
from replication.register import CasOutcome, ConsensusRegister, RegisterError, RegisterValue
from replication.snapshot_port import SnapshotPort
from storage.errors import CorruptionError, EntryNotFoundError
from storage.log_table import LogTable

Effects = list[fx.Effect]
Step = Callable[[Callable[[int], Effects]], None]


class BackgroundIo:
    """Runs the replica's blocking journal reads and register calls on background threads.

    Args:
        replica: the state machine; called only through `step`.
        journal: this node's log, only read here.
        snapshots: this node's snapshots, only read here.
        step: feeds the replica an input under its lock.
        fault: called with a fatal error; must stop the node.
    """

    def __init__(
        self,
        replica: Replica,
        journal: EntryJournal,
        snapshots: SnapshotPort,
        step: Step,
        fault: Callable[[BaseException], None],
    ) -> None:
        self._replica = replica
        self._journal = journal
        self._snapshots = snapshots
        self._step = step
        self._fault = fault
        self._reader = ThreadPoolExecutor(1, "log-reader")
        self._archive_reader = ThreadPoolExecutor(1, "archive-reader")  # may wait for S3
        self._asker = ThreadPoolExecutor(1, "register-caller")
        self._wanted: deque[tuple[ConsensusRegister, fx.CompareAndSet]] = deque(maxlen=1)

    def stop(self) -> None:
        """Cancel queued jobs and wait for running ones."""
        self._asker.shutdown(cancel_futures=True)
        self._reader.shutdown(cancel_futures=True)
        self._archive_reader.shutdown(cancel_futures=True)

    def change(self, register: ConsensusRegister, effect: fx.CompareAndSet) -> None:
        """Queue a compare-and-set, replacing any that has not started.

        The replica retries faster than a register without a quorum times out, so calls would
        otherwise pile up.
        """
        self._wanted.append((register, effect))
        self._asker.submit(self._guarded, self._change)

    def read_entries(self, effect: fx.ReadEntries) -> None:
        self._reader.submit(self._guarded, lambda: self._read_entries(effect))

    def read_chunk(self, effect: fx.ReadChunk) -> None:
        """Read a chunk of a snapshot for a peer."""
        self._reader.submit(self._guarded, lambda: self._read_chunk(effect))

    def read_pruned_digests(self, effect: fx.ReadPrunedDigests) -> None:
        """Read chain digests from the archive, for a comparison with a peer's log."""
        self._archive_reader.submit(self._guarded, lambda: self._read_pruned_digests(effect))

    def _guarded(self, errand: Callable[[], None]) -> None:
        try:
            errand()
        except BaseException as error:  # outermost: nobody reads the job's future
            self._fault(error)

    def _change(self) -> None:
        if not self._wanted:
            return
        register, effect = self._wanted.popleft()
        try:
            won = register.compare_and_set(effect.expected_version, effect.new)
            outcome = CasOutcome.WON if won else CasOutcome.LOST
        except RegisterError:  # it did not answer: the change may have been made, or may be yet
            outcome = CasOutcome.UNKNOWN
        token = effect.token
        self._step(lambda now_ns: self._replica.on_cas_result(now_ns, token, outcome))
        if outcome is not CasOutcome.WON:
            self.tell(register.read())

    def tell(self, value: RegisterValue) -> None:
        """Pass a register value to the replica."""
        self._step(lambda now_ns: self._replica.on_register(now_ns, value))

    def _read_entries(self, effect: fx.ReadEntries) -> None:
        entries: list[bytes] = []
        size = 0
        try:
            for _, entry in self._journal.scan(effect.first, effect.last + 1):
                size += len(entry)
                if entries and size > effect.bytes_max:
                    break
                entries.append(entry)
        except CorruptionError:
            if not self._is_repairable():
                raise
        except EntryNotFoundError:
            if effect.first >= self._journal.first_index:
                raise
            entries.clear()  # dropped as prefix meanwhile: the peer is given a snapshot
        self._step(lambda now_ns: self._replica.on_entries_read(now_ns, effect, entries))

    # A damaged record is repaired in the background, and the replica asks again at its next tick.
    def _is_repairable(self) -> bool:
        return isinstance(self._journal, LogTable) and bool(self._journal.damaged)

    def _read_chunk(self, effect: fx.ReadChunk) -> None:
        data = self._snapshots.read_chunk(effect.log_index, effect.chunk)
        self._step(lambda now_ns: self._replica.on_chunk_read(now_ns, effect, data))

    def _read_pruned_digests(self, effect: fx.ReadPrunedDigests) -> None:
        digests = self._snapshots.pruned_digests(effect.first, effect.last)
        self._step(lambda now_ns: self._replica.on_pruned_digests(now_ns, effect, digests))
