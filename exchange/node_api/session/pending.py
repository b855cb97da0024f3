"""A message of commands between its submission and its answer."""

from __future__ import annotations

import time
from collections.abc import Callable

from exchange.errors import ClientFault, ExchangeError, NotServing, Overloaded
from exchange.model.batches.batch import Outcome
from exchange.model.command import LOWERS_RISK
from exchange.model.wire.codec import split_commands
from exchange.rpc.access.access_log import ORIGIN, RequestOrigin
from exchange.rpc.ports import Core, Orders
from exchange.rpc.translate.order_codec import RefusedCommand, SessionMessage

RESPONSE_BYTES_MAX = 1 << 20
"""Results in one response message; clients take 4 MiB by default, one result may exceed this."""

WAITING_BYTES_MAX = 64 << 20
"""Events behind answers that wait for the client to read. An answer holds all events of its entry,
those of others too: without a bound one client that sends and does not read takes all memory."""


class HeldEvents:
    """The event bytes that the unwritten answers of one stream keep alive."""

    __slots__ = ("bytes", "log_index")

    def __init__(self) -> None:
        self.bytes = 0
        self.log_index = 0

    @property
    def is_full(self) -> bool:
        """Whether the stream must not be read until answers are written."""
        return self.bytes > WAITING_BYTES_MAX


class PendingMessage:
    """A session's message of order commands that is submitted and awaits its outcome.

    It uses a callback, because a future costs three more loop turns.

    Attributes:
        is_done: whether it can be answered.
        error: why some or all of its commands have no outcome.
    """

    __slots__ = ("_bytes", "_held", "_on_done", "_outcome", "error", "is_done", "message")

    def __init__(
        self, message: SessionMessage, held: HeldEvents, on_done: Callable[[PendingMessage], object]
    ) -> None:
        self.message = message
        self.error: ExchangeError | None = None
        self.is_done = False
        self._outcome: Outcome | None = None
        self._bytes = 0
        self._held = held
        self._on_done = on_done

    def submit(self, core: Core, member_id: int) -> None:
        """Submit its records. If the node is overloaded, submit the cancels among them alone."""
        message = self.message
        if not message.record_count:
            self.done(None)
            return
        try:
            core.submit_to(
                message.body, message.record_count, self.done, self.failed, owner=member_id
            )
        except Overloaded as error:
            cancels = _refuse(message, error, keeps_cancels=True)
            if 0 < cancels.record_count < message.record_count:
                self.message, self.error = cancels, error
                self.submit(core, member_id)
            else:
                self.failed(error)
        except (ClientFault, NotServing) as error:
            self.failed(error)

    def take(self) -> tuple[SessionMessage, Outcome | None]:
        """The message, with a fault for each command that was not admitted, and its outcome.

        Call it once. Raises NotServing and OutcomeUnknown, which end a session.
        """
        self._held.bytes -= self._bytes
        if self._outcome is None and self.error is not None:
            if not isinstance(self.error, ClientFault | Overloaded):
                raise self.error
            return _refuse(self.message, self.error, keeps_cancels=False), None
        return self.message, self._outcome

    def done(self, outcome: Outcome | None) -> None:
        """Its records, if it has any, are committed and applied."""
        self._outcome, self.is_done = outcome, True
        held = self._held
        if outcome is not None and outcome.batch.head.log_index != held.log_index:
            held.log_index = outcome.batch.head.log_index
            self._bytes = len(outcome.batch.raw)
            held.bytes += self._bytes
        self._on_done(self)

    def failed(self, error: ExchangeError) -> None:
        """It has no outcome here."""
        self.error, self.is_done = error, True
        self.message = self.message._replace(body=b"")
        self._on_done(self)


def submit_all(
    core: Core, messages: list[tuple[PendingMessage, int, RequestOrigin | None]]
) -> None:
    """Submit the messages of several callers, each with its member and origin, in this order.

    They are one submission, unless the callers could get different answers.
    """
    if len(messages) > 1:
        pendings, owners, origins = map(list, zip(*messages, strict=True))
        counts = [one.message.record_count for one in pendings]

        def done(outcome: Outcome) -> None:
            batch, first, _ = outcome
            for pending, count in zip(pendings, counts, strict=True):
                pending.done(Outcome(batch, first, count))
                first += count

        def failed(error: ExchangeError) -> None:
            for pending in pendings:
                pending.failed(error)

        bodies = [one.message.body for one in pendings]
        orders = Orders(bodies, counts, owners, origins, time.monotonic_ns())
        if all(counts) and core.submit_together(orders, done, failed):
            return
    for pending, member_id, origin in messages:
        ORIGIN.set(origin)
        pending.submit(core, member_id)


def _refuse(
    message: SessionMessage, error: ClientFault | Overloaded, *, keeps_cancels: bool
) -> SessionMessage:
    after_ms = error.retry_after_ms if isinstance(error, Overloaded) else 0
    known = {row.position: row for row in message.refused}
    records = iter(split_commands(message.body) if keeps_cancels else ())
    refused, kept = [], []
    for position in range(len(message.request_nos)):
        if position in known:
            refused.append(known[position])
        elif keeps_cancels and (record := next(records))[0] in LOWERS_RISK:
            kept.append(record[1])
        else:
            refused.append(RefusedCommand(position, error.reason, error.message, "", after_ms))
    return message._replace(body=b"".join(kept), record_count=len(kept), refused=refused)
