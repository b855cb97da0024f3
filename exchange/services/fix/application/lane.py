"""Send one FIX session's commands to one shard, in order, over an order session.

The order sessions of all FIX sessions share one link to the shard.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import ClientError, UnavailableError
from exchange.client.channel.command_tracker import CommandTracker, PendingBatch
from exchange.client.orders.carriers import Carrier, SessionContext
from exchange.client.shards.moved_symbols import is_misrouted
from exchange.protocols.fix.codec import FixMessage
from exchange.protocols.gateway_link.commands import AnyCommand
from exchange.protocols.gateway_link.reports import PlainResult
from exchange.services.fix.application.executions import Executions
from exchange.services.fix.application.mass_cancel_parts import Part
from exchange.services.fix.application.member_reports import RETRY_S
from exchange.services.fix.application.peer import Peer
from exchange.services.fix.application.values import STALE, RefusalError
from exchange.services.runtime import Shard

Entry = tuple[FixMessage, AnyCommand]


class Lane:
    """`refuse` rejects a request, and `reroute` queues a command again by its symbol."""

    def __init__(
        self,
        peer: Peer,
        shard: Shard,
        executions: Executions,
        refuse: Callable[[FixMessage, RefusalError], None],
        reroute: Callable[[Entry, str], object],
    ) -> None:
        self._peer, self._shard, self._executions = peer, shard, executions
        self._refuse, self._reroute = refuse, reroute
        self._waiting = executions.waiting
        self._age_max_s = peer.config.order_age_max_s
        self._unanswered = peer.journal.unanswered
        self._machine = CommandTracker[Entry]()
        self._unsent, self._sent = self._machine.unsent, self._machine.sent
        self._misrouted: list[Entry] = []
        self._repeats: list[tuple[Entry, pb.CommandResult]] = []
        self._repeating, self._rerouting = asyncio.Lock(), asyncio.Lock()
        self._wake = asyncio.Event()
        self._carrier: Carrier | None = None
        self._has_results = False
        self._has_waited = False  # a resent request may be older than the first in the queue
        executions.queued[shard] = lambda: {post.tag[1].cl_ord_id for post in self._unsent}

    def put(self, entry: Entry) -> int:
        """Queue a command, or reject it if the shard is down. Returns how many are queued."""
        if self._shard.is_down:
            self._fail(entry, f"not entered: {self._shard.outage().message}")
        else:
            self._machine.add(self._machine.encode(entry[1]), entry)
            if self._carrier is None:
                self._wake.set()
            else:
                self._peer.connection.after_commit(self._send)
        return len(self._unsent)

    async def run(self) -> None:
        """Keep an order session open from the first request on."""
        while True:
            while not (self._unsent or self._sent):
                self._wake.clear()
                await self._wake.wait()
            try:
                await self._run_session()
            except ClientError as error:
                self._note_break(error)
                if not isinstance(error, UnavailableError) or self._shard.is_down:
                    for post in self._machine.drop():
                        self._fail(post.tag, str(error))
                self._drop_stale()
                await asyncio.sleep(RETRY_S)

    async def _run_session(self) -> None:
        """Return when an order session has ended. Raises ClientError if none can be opened."""
        peer, ends = self._peer, asyncio.Queue[ClientError]()
        await self._executions.naming.register(self._shard)
        carrier = await SessionContext(
            *(peer.shared(self._shard), self._machine, self._on_answer, ends.put_nowait),
            cancel_on_disconnect=peer.login.cancel_on_disconnect,
            omit_reports=True,
        ).log_on()
        self._has_results = False
        try:
            self._executions.own(carrier.logon)
            await self._resolve_doubt(carrier.epoch)
            self._has_waited = True
            self._carrier = carrier
            peer.connection.after_commit(self._send)
            self._note_break(await ends.get())
        except ClientError as error:
            self._note_break(error)
        finally:
            self._carrier = None
            carrier.leave()
        if not self._has_results:  # it may end again at once
            await asyncio.sleep(RETRY_S / 10)

    def _note_break(self, error: ClientError) -> None:
        self._peer.journal.log("event", f"order entry interrupted: {error}")

    async def _resolve_doubt(self, epoch: int) -> None:
        # The new logon is in the log behind everything that the old order session entered.
        if self._sent or not self._executions.knows_forks(self._shard, epoch):
            await self._shard.sync()
        if self._sent or self._executions.forks_ahead(self._shard):
            await self._executions.read(self._shard)
            self._machine.requeue()
            self._drop_answered()

    def _send(self) -> None:
        """Post what is queued. Its requests and the order session's id have been committed."""
        self._drop_stale()
        if self._carrier is not None:
            self._carrier.flush()

    def _on_answer(self, post: PendingBatch[Entry]) -> None:
        self._has_results = True
        entry, (result,) = post.tag, post.results
        if type(result) is PlainResult:
            return
        if self._peer.ctx.is_sharded and is_misrouted(result):
            self._misrouted.append(entry)
            if len(self._misrouted) == 1:
                self._peer.spawn(self._follow_move())
        elif result.HasField("fault"):
            self._fail(entry, f"{result.fault.reason}: {result.fault.message}")
        elif (reports[0] if (reports := result.reports) else result.mass_cancel_report).poss_dup:
            self._repeats.append((entry, result))
            if len(self._repeats) == 1:
                self._peer.spawn(self._answer_repeats())

    async def _follow_move(self) -> None:
        """Send commands again that met a stale directory or a symbol in transit."""
        entries, self._misrouted = self._misrouted, []
        async with self._rerouting:
            await asyncio.sleep(RETRY_S / 10)
            await self._peer.ctx.sync()
            for entry in filter(self._is_waiting, entries):
                order = self._executions.live.get(entry[0].get(41, ""))
                named = getattr(entry[1], "symbol", "") or entry[0].get(55, "")
                symbol = order.symbol if order else named
                if symbol and self._unanswered.get(entry[0].raw, 0) > time.time() - self._age_max_s:
                    self._reroute(entry, symbol)
                else:
                    self._fail(entry, "not entered: the symbol is moving to another shard")

    async def _answer_repeats(self) -> None:
        """Answer from the results, because the stream omits repeats of long-finished orders."""
        repeats, self._repeats = self._repeats, []
        async with self._repeating:
            if any(self._is_waiting(entry) for entry, _ in repeats):
                await self._executions.read(self._shard)
            for entry, result in repeats:
                if self._is_waiting(entry):
                    await self._executions.take_repeat(self._shard, result)

    def _is_waiting(self, entry: Entry) -> bool:
        key = entry[1].cl_ord_id
        return self._waiting.get(key) is entry[0] and not self._executions.parts.has(
            key, self._shard
        )

    def _fail(self, entry: Entry, text: str, reason: int = 0) -> None:
        key, executions = entry[1].cl_ord_id, self._executions
        whole = self._is_waiting(entry) and executions.conclude(
            key, self._shard, Part(problem=text)
        )
        if whole and executions.answer(key, whole.problem):
            self._refuse(entry[0], RefusalError(whole.problem, reason))
        self._executions.answered.set()

    def _drop_stale(self) -> None:
        """Reject requests that have waited too long. The cancel of one order is never stale."""
        limit, arrived, unsent = time.time() - self._age_max_s, self._unanswered, self._unsent
        if unsent and (self._has_waited or arrived.get(unsent[0].tag[0].raw, 0) < limit):
            self._has_waited = False
            text = f"not entered: the request did not reach the exchange in {self._age_max_s:g} s"
            for entry in [post.tag for post in unsent]:
                if entry[0][35] != "F" and arrived.get(entry[0].raw, 0) < limit:
                    self._fail(entry, text, STALE)
            self._drop_answered()

    def _drop_answered(self) -> None:
        self._machine.drop(lambda entry: not self._is_waiting(entry))
