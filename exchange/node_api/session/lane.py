"""What the lanes of an order channel have in common: the caller, and the way to the writer."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from typing import NamedTuple, Protocol

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault, ExchangeError, invalid
from exchange.model.batches.batch import Outcome
from exchange.node_api.policies.shard_guard import refuse_stale_directory
from exchange.node_api.session.pending import RESPONSE_BYTES_MAX, HeldEvents, PendingMessage
from exchange.node_api.session.submission_batcher import SubmissionBatcher
from exchange.rpc.access.access_log import ORIGIN, RequestOrigin
from exchange.rpc.access.principal import member_id_of
from exchange.rpc.call import Call, NestedCalls
from exchange.rpc.ports import Core
from exchange.rpc.translate.order_codec import OrderCodec, SessionMessage

TRUST_S = 0.1
"""How long a check of credentials holds while no record changes. Keys also expire by time."""

Answers = Callable[[], Iterable[pb.LaneResponse]]


class LanePermit(NamedTuple):
    """The member, session and account as which the native loop enters a lane's commands.

    `account_id` confines it to an account.
    """

    member_id: int
    session_id: int = 0
    account_id: int = 0
    omits_reports: bool = False


class Link(Protocol):
    """A channel's gateway link; `node_api/gateway_link/connection.py` explains the methods."""

    on_news: Callable[[list[int]], None]

    async def read(self) -> list[bytes]: ...
    def write(self, response: bytes) -> None: ...
    async def drain(self) -> None: ...
    def permit(self, lane: Lane) -> None: ...
    def offer_again(self) -> None: ...
    def revoke(self, lane: int) -> None: ...
    def follow(self, lane: int, member_id: int, source_prefix: str) -> Callable[[], None]: ...
    def send_positions(self) -> None: ...
    def owed_lanes(self) -> set[int]: ...
    def stop(self) -> bool: ...
    def close(self) -> None: ...


class ChannelState:
    """The state that all lanes (callers) of one order channel share on the node.

    Attributes:
        ready: answers that can be written, in order. They are encoded only then.
        progress: wakes the writer.
        unanswered: commands that were taken and whose answers are not yet written.
        unsubmitted: of the message that is being read, with each lane's member and origin.
        commands_left: how many more the message that is being read may hold.
        link: carries the channel's messages, once the gateway has connected it.
        idle: lanes that may get a permit on the link, once what is ready has been written.
    """

    def __init__(
        self, core: Core, codec: OrderCodec, calls: NestedCalls, commands_max: int
    ) -> None:
        self.core, self.codec, self.calls = core, codec, calls
        self.commands_max = self.commands_left = commands_max
        self.lanes: dict[int, Lane] = {}
        self.sessions: set[Lane] = set()
        self.streams: set[Lane] = set()
        self.tails: set[Lane] = set()
        self.link: Link | None = None
        self.idle: set[Lane] = set()
        self.ready: deque[Answers] = deque()
        self.progress = asyncio.Event()
        self.held = HeldEvents()
        self.unsubmitted: list[tuple[PendingMessage, int, RequestOrigin | None]] = []
        self.unanswered = 0
        self.header = SubmissionBatcher(core).header

    def put(self, answers: Answers) -> None:
        """Have something written with the next message."""
        self.ready.append(answers)
        self.progress.set()

    def status(self, error: Exception) -> pb.LaneStatus:
        """The status that a call would end with."""
        told = self.calls.status(error)
        return pb.LaneStatus(code=told.code.value[0], message=told.message, details=told.details)


class Lane:
    """One caller's logical stream within an order channel, on the node's side.

    `rpc` is the RPC whose permission it needs.
    """

    rpc = ""
    call: Call

    def __init__(self, trunk: ChannelState, number: int, terms: pb.LaneOpen) -> None:
        self.trunk, self.number, self.terms = trunk, number, terms
        self.member_id = self.unanswered = 0
        self.origin: RequestOrigin | None = None
        self.cleanup = ExitStack()
        self._checked_changes, self._checked_until = -1, 0.0

    @property
    def is_owed(self) -> bool:
        """Whether its client waits for answers without a deadline of its own."""
        return False

    def open(self) -> None:
        """Admit the caller. Raises ExchangeError."""
        self.authorize()
        self.trunk.lanes[self.number] = self

    def take(self, commands: bytes) -> None:
        """Carry out a serialized OrderSessionRequest."""
        self.fail(invalid("commands", "a stream's lane takes none"))

    def owe(self, count: int) -> None:
        """Count commands that were taken or, with a negative count, are being answered."""
        self.unanswered += count
        self.trunk.unanswered += count
        if not self.unanswered and self.trunk.link:
            self.trunk.idle.add(self)

    def expect(self, message: SessionMessage) -> PendingMessage:
        """Answer a message of commands once it has an outcome."""
        raise NotImplementedError

    def adopt(self, request_nos: list[int]) -> PendingMessage:
        """Answer commands that the native loop accepted but cannot answer itself."""
        return self.expect(
            SessionMessage(None, request_nos, b"", len(request_nos), [], frozenset())
        )

    def rights(self) -> LanePermit | None:
        """Check the caller; None if Python must see its commands."""
        return None

    def grant(self, credit: int) -> None:
        """Let a stream send more bytes."""

    def close(self, reason: str) -> None:
        """Take no more requests. Safe to call twice."""
        if self.trunk.lanes.get(self.number) is self:
            del self.trunk.lanes[self.number]
            if self.trunk.link:
                self.trunk.link.revoke(self.number)
        self.cleanup.close()

    def fail(self, error: Exception, reason: str = "stream broke a rule") -> None:
        """End the lane with a status."""
        ORIGIN.set(self.origin)
        last = pb.LaneResponse(lane=self.number, status=self.trunk.status(error))
        self.trunk.put(lambda: (last,))
        self.close(reason)

    def authorize(self) -> None:
        """Check the caller's credentials and permission, and set ORIGIN. Raises ClientFault."""
        changes, now = self.trunk.core.directory.records.changes, time.monotonic()
        if changes == self._checked_changes and now < self._checked_until:
            ORIGIN.set(self.origin)
            return
        try:
            call = self.trunk.calls.admit(self.rpc, self.terms.delegation, self.terms.routing)
        finally:
            self.origin = ORIGIN.get()
        if self._checked_changes >= 0 and call.principal != self.call.principal:
            self.changed_hands()
        self.call, self._checked_changes, self._checked_until = call, changes, now + TRUST_S

    def changed_hands(self) -> None:
        """The credentials now belong to someone else, or carry other rights."""
        raise ClientFault("INVALID_TOKEN", "the caller's rights have changed; connect again")

    def recheck(self) -> None:
        """End the lane if its caller has lost access."""
        if self.trunk.lanes.get(self.number) is self:
            try:
                self.authorize()
            except ExchangeError as error:
                self.fail(error, "connection lost")

    def find_member(self) -> None:
        """Set `member_id`, and refuse a caller that knows too few shards. Raises ClientFault."""
        directory = self.trunk.core.directory
        if directory.shards.own:
            refuse_stale_directory(directory.shards, self.call.routing)
        self.member_id = self.member_id or member_id_of(self.call.principal, directory)

    def decode(self, commands: bytes, session_id: int) -> SessionMessage:
        """Decode commands within what the channel's message may still hold. Raises ClientFault."""
        trunk = self.trunk
        message = trunk.codec.decode(
            commands,
            self.member_id,
            session_id,
            trunk.core.directory,
            commands_max=trunk.commands_left,
        )
        if message.logon is not None:
            raise ClientFault("LOGON_REPEATED", "a lane logs on in its `open`")
        trunk.commands_left -= len(message.request_nos)
        return message

    def results(self, message: SessionMessage, outcome: Outcome | None) -> Iterator[bytes]:
        """The results of a message, as serialized OrderSessionResponses."""
        trunk = self.trunk
        header = trunk.header(outcome.batch.head.log_index if outcome else 0)
        for part in trunk.codec.encode(
            message, outcome, self.member_id, trunk.core.directory, bytes_max=RESPONSE_BYTES_MAX
        ):
            yield header + part
