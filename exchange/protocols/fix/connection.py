"""The asyncio shell around a session: socket, timer, flow control, and commit before send."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Protocol, cast

from exchange.protocols.fix.codec import (
    MESSAGE_BYTES_MAX,
    FixDecoder,
    FixMessage,
    GarbledError,
    TooLargeError,
)
from exchange.protocols.fix.journal import commit_each
from exchange.protocols.fix.session import ACTIVE, CLOSED, FixSession

log = logging.getLogger("lockstep.fix")

TICK_S = 0.25
LOGON_BYTES_MAX = 4096
STALLED_S_MAX = 30
"""A counterparty that reads nothing for this long is disconnected."""
CLOSE_S_MAX = 2
GARBLED_MAX = 1000
MESSAGES_PER_TURN = 64
"""Of one connection. The rest waits for the next turn of the loop, so a flood starves nobody."""

Commit = Callable[[Sequence[Any]], Mapping[Any, Exception]]
"""Commits journals, and returns the errors of those that failed."""


class Application(Protocol):
    """The handler of the application messages of one logged-on FIX session."""

    def on_message(self, message: FixMessage) -> None:
        """Take the next application message or Reject (3)."""

    async def run(self) -> None:
        """Work until the connection's `closed` is set."""


class FastPath(Protocol):
    """Native code that takes a FIX session's ordinary messages in place of its state machine."""

    @property
    def take(self) -> Callable[[str, int], int]:
        """Takes the message at a position of a text, and returns its size; or 0 to leave it."""

    @property
    def take_alone(self) -> Callable[[bytes], bool]:
        """Takes and acts on bytes that are one message, if that need not wait for a commit."""

    def pass_on(self) -> None:
        """Act on the messages of `take` after the next commit."""


class GroupCommitter:
    """Group commit for FIX connections: it commits their journals together, then writes."""

    def __init__(self, commit: Commit = commit_each) -> None:
        self._commit = commit
        self._due: dict[FixConnection, None] = {}

    def add(self, connection: FixConnection) -> None:
        """Flush a connection in the next turn of the loop, or with others in the one after."""
        if not self._due:
            connection.loop.call_soon(self._gather, connection.loop)
        self._due[connection] = None

    def flush(self, connections: Sequence[FixConnection]) -> None:
        failed = self._commit([each.session.journal for each in connections])
        stored = [each for each in connections if each.write(failed.get(each.session.journal))]
        for each in stored:  # last, because these calls may produce output that is not stored
            each.run_after_commit()

    def _gather(self, loop: asyncio.AbstractEventLoop) -> None:
        """If several sessions are busy, one more poll of the sockets about doubles the batch."""
        if len(self._due) > 1:
            loop.call_soon(self._flush_due)
        else:
            self._flush_due()

    def _flush_due(self) -> None:
        due, self._due = self._due, {}
        self.flush(list(due))


class FixConnection(asyncio.Protocol):
    """The asyncio socket of one FIX session. Until `attach`, it reads only the first message.

    Attributes:
        first: the first message, or why there is none; empty if nothing was sent.
        writable: set while the counterparty keeps up. Bulk senders wait for it.
        logged_on: set once the Logons have been exchanged.
        closed: set once the socket is closed.
        fast_path: is offered each message first.
    """

    transport: asyncio.Transport
    session: FixSession

    def __init__(self, flusher: GroupCommitter | None = None) -> None:
        self.loop = asyncio.get_running_loop()
        self._flusher = flusher or GroupCommitter()
        self._after_commit: dict[Callable[[], None], None] = {}
        self.first: asyncio.Future[FixMessage | str] = self.loop.create_future()
        self.writable = asyncio.Event()
        self.logged_on = asyncio.Event()
        self.closed = asyncio.Event()
        self.writable.set()
        self.peer = ""
        self.fast_path: FastPath | None = None
        self._is_commit_deferred = self._is_drained = False
        self._decoder = FixDecoder(LOGON_BYTES_MAX)
        self._is_attached = self._is_held = self._is_behind = self._is_receive_due = False
        self._stalled_at = 0.0
        self._garbled = self._bytes_before_logon = 0

    def attach(self, session: FixSession) -> None:
        """Run a session on this socket, starting with what has been received."""
        self.session = session
        session.on_output = partial(self._flusher.add, self)
        self._is_attached = True
        self._decoder.bytes_max = MESSAGE_BYTES_MAX
        if self.closed.is_set():
            session.close("connection closed")
        elif self.first.done() and isinstance(first := self.first.result(), FixMessage):
            session.receive(first)
        self.data_received(b"")
        self._set_reading()
        self.loop.call_later(TICK_S, self._tick)

    def hold(self, *, held: bool) -> None:
        """Stop reading while the application is behind, or go on."""
        if held != self._is_held:
            self._is_held = held
            if self._is_behind and not held:
                self._receive_soon()
            self._set_reading()

    def close(self) -> None:
        """Close the socket after a short chance to write what is buffered."""
        if not self.transport.is_closing():
            self.transport.close()
            self.loop.call_later(CLOSE_S_MAX, self._abort)

    def flush(self) -> None:
        """Commit the journal, then write."""
        self._flusher.flush([self])

    def after_commit(self, callback: Callable[[], None]) -> None:
        """Call something once, when what the journal holds now has been committed."""
        self._after_commit[callback] = None
        self._flusher.add(self)

    def write(self, commit_error: Exception | None) -> bool:
        """Send what the flusher has just committed. False if the journal has failed."""
        session, error = self.session, commit_error
        data = b""
        if error is None and self._can_write():
            try:
                if data := session.data_to_send():
                    self.transport.write(data)
            except Exception as unreadable:  # outermost: a resend reads the journal
                error = unreadable
        if error is not None:  # nothing may be sent that was not stored
            name = session.identity.remote
            log.error("FIX session %s cannot use its journal", name, exc_info=error)
            self._abort()
        elif data and session.backlog and self._can_write():
            self._flush_soon()
        elif session.state is CLOSED:
            self.close()
        return error is None

    def run_after_commit(self) -> None:
        """Make the calls that waited for the flusher's commit."""
        self._is_commit_deferred = False
        if self._after_commit:
            callbacks, self._after_commit = self._after_commit, {}
            try:
                for callback in callbacks:
                    callback()
            except Exception:  # outermost: one session's fault must not stop the others
                log.exception("FIX session %s failed", self.session.identity.remote)
                self._abort()

    def _can_write(self) -> bool:
        return self.writable.is_set() and not self.transport.is_closing()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Note the socket."""
        self.transport = cast("asyncio.Transport", transport)
        self.peer = ":".join(map(str, (transport.get_extra_info("peername") or ())[:2]))

    def data_received(self, data: bytes) -> None:
        """Pass complete messages to the session."""
        fast_path = self.fast_path
        if self._is_drained and fast_path is not None and fast_path.take_alone(data):
            self._is_commit_deferred = True  # until there is output, or the next tick
            return
        self._decoder.feed(data)
        if not self._is_attached:
            self._bytes_before_logon += len(data)
            self._read_first()
            return
        if not self._is_behind:
            self._receive()

    def _receive(self) -> None:
        session, fast_path = self.session, self.fast_path
        is_behind = has_taken = False
        for _ in range(MESSAGES_PER_TURN):
            if session.state is CLOSED:
                break
            if self._is_held:
                is_behind = True
                break
            if fast_path is not None and self._decoder.offer(fast_path.take):
                has_taken = True
                continue
            try:
                message = self._decoder.next_message()
            except GarbledError as error:
                session.journal.log("event", f"ignored a garbled message: {error}")
                self._garbled += 1
                if self._garbled > GARBLED_MAX:
                    session.abort(f"more than {GARBLED_MAX} garbled messages")
            except TooLargeError as error:
                session.abort(str(error))
            else:
                if message is None:
                    break
                session.receive(message)
        else:
            is_behind = True
        if fast_path and has_taken:
            fast_path.pass_on()
        if session.state is ACTIVE:
            self.logged_on.set()
        self._flusher.add(self)
        self._is_drained = not is_behind and self._decoder.is_empty
        if is_behind and not self._is_held:
            self._receive_soon()
        if is_behind != self._is_behind:
            self._is_behind = is_behind
            self._set_reading()

    def _receive_soon(self) -> None:
        if not self._is_receive_due:
            self._is_receive_due = True
            self.loop.call_soon(self._receive_rest)

    def _receive_rest(self) -> None:
        self._is_receive_due = False
        try:
            self._receive()
        except Exception:  # outermost: as the transport treats an error of `data_received`
            log.exception("FIX session %s failed", self.session.identity.remote)
            self._abort()

    def connection_lost(self, exc: Exception | None) -> None:
        """End the session and wake all who wait."""
        self.closed.set()
        self.writable.set()
        if not self.first.done():
            self.first.set_result("closed before Logon" if self._bytes_before_logon else "")
        if self._is_attached:
            self.session.close(f"connection lost: {exc}" if exc else "connection closed")

    def pause_writing(self) -> None:
        """Stop producing, and stop reading requests whose answers would pile up."""
        self._stalled_at = self.loop.time()
        self.writable.clear()
        self._set_reading()

    def resume_writing(self) -> None:
        self.writable.set()
        self._set_reading()
        self._flush_soon()

    def _read_first(self) -> None:
        if not self.first.done():
            try:
                if (message := self._decoder.next_message()) is not None:
                    self.first.set_result(message)
                elif self._bytes_before_logon > 2 * LOGON_BYTES_MAX:
                    self.first.set_result("the first bytes are not a FIX message")
            except (GarbledError, TooLargeError) as error:
                self.first.set_result(str(error))
        if self.first.done():
            self.transport.pause_reading()

    @property
    def _is_reading(self) -> bool:
        return self.writable.is_set() and not (self._is_held or self._is_behind)

    def _set_reading(self) -> None:
        if self.transport.is_closing():
            return
        if self._is_reading:
            self.transport.resume_reading()
        else:
            self.transport.pause_reading()

    def _flush_soon(self) -> None:
        self._flusher.add(self)

    def _abort(self) -> None:
        if not self.closed.is_set():
            self.transport.abort()

    def _tick(self) -> None:
        if self.closed.is_set():
            return
        if not self.writable.is_set() and self.loop.time() - self._stalled_at > STALLED_S_MAX:
            self.session.close(f"the counterparty read nothing for {STALLED_S_MAX} s")
        if self._is_commit_deferred:
            self._flush_soon()
        self.session.tick(is_reading=self._is_reading)
        self.loop.call_later(TICK_S, self._tick)
