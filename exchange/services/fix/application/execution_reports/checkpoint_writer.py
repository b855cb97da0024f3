"""Keep a logged-on FIX session's checkpoints in the log up to date.

FIX does not acknowledge reports, so a checkpoint stays behind on purpose. It takes a position only
after the connection has lasted another PERIOD_S, has no unsent output and has brought a further
message, or after the client's Logout. A checkpoint that is too old only makes a replay longer.
"""

from __future__ import annotations

import asyncio

import msgspec

from exchange.services.fix.application.checkpoints import Checkpoint
from exchange.services.fix.application.execution_reports.recovery import SessionRecovery
from exchange.services.fix.application.execution_reports.shared_feeds import RETRY_S
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.application.translation.order_ids import OrderIdScheme
from exchange.services.runtime import Shard

PERIOD_S = 60.0
IDLE_STEP_EVENTS = 100_000
"""For a session without reports. Checkpoints are events too, and must not cause each other."""
LOGOUT_STEP_EVENTS = 1000


class CheckpointWriter:
    """Writes the checkpoints of one FIX connection.

    A session gets its first one before its first order, or at the logon if it is a drop copy. That
    write is retried until it succeeds. One that only moves the position waits for the next period.
    """

    def __init__(self, peer: FixPeer, naming: OrderIdScheme, recovery: SessionRecovery) -> None:
        self._peer = peer
        self._naming = naming
        self._recovery = recovery
        self._checkpoints = recovery.checkpoints
        self._written: dict[Shard, tuple[Checkpoint, int]] = {}  # with the version that it replaced
        self._candidates: dict[Shard, int] = {}
        self._locks = {shard: asyncio.Lock() for shard in peer.ctx.shards}
        self._is_wanted = asyncio.Event()
        if peer.login.drop_copy:
            self._is_wanted.set()
        recovery.on_recovered = lambda _: self._is_wanted.set()

    async def run(self, shard: Shard) -> None:
        """Write a shard's checkpoints until cancelled."""
        journal = self._peer.journal
        await self._start(shard)
        self._peer.spawn(self._write_when_wanted(shard))
        kept_count = None
        while True:
            had_reports = kept_count != self._peer.session.kept_count
            kept_count = self._peer.session.kept_count
            await asyncio.sleep(PERIOD_S)
            await self._hear_from_client()
            step = 1 if had_reports else IDLE_STEP_EVENTS
            if not await self._write(shard, step):
                kept_count = None
            self._candidates[shard] = journal.position(shard.number)

    async def register(self, shard: Shard) -> None:
        """Create the record that the session's id scope needs on a shard. Raises ClientError."""
        await self._start(shard)
        async with self._locks[shard]:
            if self._naming.scope and not (self._checkpoints.version(shard) or self._last(shard)):
                checkpoint = self._make(shard, step=None)
                await self._naming.register(shard, msgspec.json.encode(checkpoint))
                self._written[shard] = checkpoint, 0

    async def cover(self, shard: Shard) -> bool:
        """Have the log tie new orders to this FIX session. Returns whether it does.

        Until then no order may be entered: a gateway with a new disk would not know of it.
        """
        await self._start(shard)
        is_written = await self._write(shard)
        self._is_wanted.set()  # Its orders may move to any shard.
        return is_written or bool(
            self._checkpoints.trace(shard) and not self._naming.may_lack_sources
        )

    def on_logout(self) -> None:
        """Count the client's Logout as its receipt of what was reported a period ago, or before."""
        for shard in self._candidates:
            if self._last(shard):
                self._peer.ctx.spawn(self._write(shard, LOGOUT_STEP_EVENTS))

    async def _start(self, shard: Shard) -> None:
        await self._recovery.check(shard)
        self._candidates.setdefault(shard, self._peer.journal.position(shard.number))

    async def _write_when_wanted(self, shard: Shard) -> None:
        await self._is_wanted.wait()
        while not await self._write(shard):  # noqa: ASYNC110 - nothing says when a write would pass
            await asyncio.sleep(RETRY_S)

    async def _hear_from_client(self) -> None:
        peer = self._peer
        next_in = peer.journal.next_in
        while (  # noqa: ASYNC110 - an event would cost every message time
            peer.journal.stored_next_in <= next_in
            or peer.session.backlog
            or peer.connection.transport.get_write_buffer_size()
        ):
            await asyncio.sleep(PERIOD_S / 20)

    def _last(self, shard: Shard) -> Checkpoint | None:
        """This store's checkpoint in the log, which the directory may not show yet."""
        checkpoint, replaced_version = self._written.get(shard, (None, -1))
        if replaced_version == self._checkpoints.version(shard):
            return checkpoint
        return self._checkpoints.own(shard)

    def _make(self, shard: Shard, step: int | None) -> Checkpoint:
        """The checkpoint that is due. Its position moves on only by at least `step` events."""
        journal = self._peer.journal
        position = journal.position(shard.number)  # After a restore it is below the others.
        seq = min(self._candidates[shard] or position, position)
        last = self._last(shard)
        if last and (step is None or seq < last.seq + step or shard.fork_of(seq)):
            seq = min(last.seq, position)
        unsourced = journal.order_sessions if self._naming.may_lack_sources else ()
        is_partial = self._recovery.is_partial(shard)
        return self._checkpoints.make(shard, seq, unsourced, is_partial=is_partial)

    async def _write(self, shard: Shard, step: int | None = None) -> bool:
        """Write the checkpoint if it has changed. Returns False if that failed."""
        async with self._locks[shard]:
            checkpoint = self._make(shard, step)
            version = self._checkpoints.version(shard)
            if checkpoint == self._last(shard):
                return True
            if not checkpoint.seq:  # The session has yet to reach this shard.
                return False
            is_written = await self._checkpoints.write(shard, checkpoint)
            if is_written:
                self._written[shard] = checkpoint, version
            return is_written
