"""An order session that shares its connection's channel with other callers, for gateways.

It ends with its connection and never resends. Results arrive by callback, so an order needs no task
or future. If the node does not support channels, it has a stream of its own.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from google.protobuf.message import DecodeError

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.channel.command_tracker import CommandTracker, PendingBatch
from exchange.client.errors import Fault, OverloadedError, UnavailableError
from exchange.client.orders.carriers import Carrier, OnEnd, SessionContext
from exchange.client.orders.commands import Command
from exchange.client.transport.caller import Caller
from exchange.protocols.gateway_link.commands import put_command

UNANSWERED_MAX = 4096
"""In-flight command limit per session; cancels get twice the limit."""

CLOSED = Fault("CANCELLED", "SESSION_LEFT", "the session was closed")
_CANCELS = frozenset({"cancel", "mass_cancel"})

Done = Callable[[Sequence[pb.CommandResult]], None]


class SharedSession:
    """A gateway's order session on a shared order channel, with results by callback.

    Create it with `open_shared_session`.

    Attributes:
        logon: the exchange's answer: session_id, seq and limits.
        epoch: of the primary that gave that answer; 0 = not known.
    """

    _carrier: Carrier

    def __init__(self, on_end: OnEnd) -> None:
        self.logon, self.epoch = pb.LogonAck(), 0
        self._on_end = on_end
        self._machine = CommandTracker[Done | None]()
        self._results: list[pb.CommandResult] = []

    @property
    def unanswered(self) -> int:
        """Commands that were posted and have no result yet."""
        return self._machine.unanswered

    def post(self, commands: Sequence[Command] | bytes, done: Done, count: int = 0) -> None:
        """Send commands in a later turn of the loop. `done` gets their results, in posting order.

        `commands` may be a serialized OrderSessionRequest with `count` commands.

        Raises:
            OverloadedError: too many commands are unanswered; nothing was sent.
            ClientError: the session has ended; nothing was sent.
            ValueError: there are no commands, or they are malformed.
        """
        if self._carrier.is_over:
            raise self._carrier.failure or UnavailableError(CLOSED)
        if isinstance(commands, bytes):
            items = _items_in(commands) if count else ()
        else:
            items = [pb.OrderCommand() for _ in commands]
            for item, command in zip(items, commands, strict=True):
                put_command(item, 0, command)
        if not items:
            raise ValueError("post needs commands, and their `count` if they are serialized")
        refuse_when_full(
            self.unanswered, are_cancels=all(x.WhichOneof("command") in _CANCELS for x in items)
        )
        messages = list(self._machine.split(items, self.logon))
        for message in messages:
            self._machine.add(message, done if message is messages[-1] else None)
        self._carrier.flush()

    def close(self) -> None:
        """Log off after the commands already posted. No callback is called afterwards."""
        self._carrier.leave()

    def _on_answer(self, post: PendingBatch[Done | None]) -> None:
        self._results += post.results
        if post.tag is not None:
            results, self._results = self._results, []
            post.tag(results)


async def open_shared_session(
    caller: Caller, on_end: OnEnd, *, cancel_on_disconnect: bool
) -> SharedSession:
    """Log on, waiting out a failover within the client's timeout. Raises ClientError."""
    new = SharedSession(on_end)
    session = SessionContext(
        caller, new._machine, new._on_answer, new._on_end, cancel_on_disconnect
    )
    new._carrier = await session.log_on()
    new.logon, new.epoch = new._carrier.logon, new._carrier.epoch
    return new


def refuse_when_full(unanswered: int, *, are_cancels: bool) -> None:
    """Raise OverloadedError if a gateway's session has no room for more commands."""
    if unanswered >= (1 + are_cancels) * UNANSWERED_MAX:
        text = f"{unanswered} commands of this session are unanswered; nothing was sent"
        raise OverloadedError(Fault("RESOURCE_EXHAUSTED", "QUEUE_FULL", text))


def _items_in(raw: bytes) -> Sequence[pb.OrderCommand]:
    try:
        return pb.OrderSessionRequest.FromString(raw).commands
    except DecodeError as error:
        raise ValueError(f"the commands are no OrderSessionRequest: {error}") from None
