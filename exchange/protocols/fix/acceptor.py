"""Accept connections, bound those that have not logged on, and run one application each."""

from __future__ import annotations

import asyncio
import logging
import re
import socket
import ssl
import time
from collections import Counter
from collections.abc import Callable
from typing import Protocol

from exchange.cancellation import cancel_until_done
from exchange.protocols.fix import codec
from exchange.protocols.fix.codec import FIX42, FIX44, FIXT11, FixMessage
from exchange.protocols.fix.connection import Application, Commit, FixConnection, GroupCommitter
from exchange.protocols.fix.journal import Journal, commit_each
from exchange.protocols.fix.session import (
    LOGON_TIMEOUT_S,
    LOGOUT_TIMEOUT_S,
    FixSession,
    SessionId,
    check_sending_time,
)
from exchange.protocols.fix.validation import STRICT, SessionRejectError, TagTolerance, validate

log = logging.getLogger("lockstep.fix")

COMP_ID = re.compile(r"[!-~](?:[ -~]{0,62}[!-~])?")
PENDING_MAX = 256
"""Connections before logon. One more evicts the oldest of the address that has most."""


class LogonRefusedError(Exception):
    """A FIX Logon is refused. The peer gets a Logout with this text, unless it is `silent`."""

    def __init__(self, text: str, *, silent: bool = False) -> None:
        super().__init__(text)
        self.silent = silent


class AcceptorHost[User](Protocol):
    """What a FIX acceptor needs from its owner: authentication, journal and application.

    The first two methods may raise LogonRefusedError.
    """

    async def authenticate(self, logon: FixMessage, connection: FixConnection) -> User:
        """Say who logs on. Change nothing: the session may be in use."""

    def journal(self, user: User, logon: FixMessage) -> Journal:
        """Open the session's journal."""

    def application(
        self, user: User, session: FixSession, connection: FixConnection
    ) -> Application:
        """Make the application. It may send once its `run` is called."""


class Acceptor[User]:
    """A FIX acceptor: it takes connections, checks Logons and runs an application for each.

    `tolerance` gives that of a counterparty's CompID.

    Attributes:
        connections: the running sessions by the counterparty's CompID.
    """

    def __init__(
        self,
        comp_id: str,
        host: AcceptorHost[User],
        *,
        tls: ssl.SSLContext | None = None,
        clock: Callable[[], float] = time.time,
        commit: Commit = commit_each,
        tolerance: Callable[[str], TagTolerance] = lambda _: STRICT,
    ) -> None:
        self._tolerance = tolerance
        self.connections: dict[str, FixConnection] = {}
        self._comp_id = comp_id
        self._host = host
        self._tls = tls
        self._clock = clock
        self._flusher = GroupCommitter(commit)
        self._tasks: dict[FixConnection, asyncio.Task[None]] = {}
        self._pending: dict[FixConnection, str] = {}

    async def serve(self, listener: socket.socket) -> None:
        """Accept on a listening socket until cancelled, then log every session out."""
        listener.setblocking(False)  # noqa: FBT003 - positional only
        try:
            while True:
                try:
                    accepted, address = await asyncio.get_running_loop().sock_accept(listener)
                except OSError as error:
                    log.warning("cannot accept a FIX connection: %s", error)
                    await asyncio.sleep(0.5)
                    continue
                if len(self._pending) >= PENDING_MAX:
                    self._evict()
                connection = FixConnection(self._flusher)
                self._pending[connection] = address[0]
                self._tasks[connection] = asyncio.create_task(self._run(connection, accepted))
                await asyncio.sleep(0)  # the task takes over the socket
        finally:
            await self._stop()

    async def disconnect(self, comp_id: str, text: str) -> bool:
        """Log a session out and wait for its end. False if it was not connected."""
        connection = self.connections.get(comp_id)
        if connection is not None:
            connection.session.logout(text)
            await asyncio.wait([self._tasks[connection]])
        return connection is not None

    def _evict(self) -> None:
        ((busiest, _),) = Counter(self._pending.values()).most_common(1)
        oldest = next(each for each, address in self._pending.items() if address == busiest)
        del self._pending[oldest]
        cancel_until_done(self._tasks[oldest])

    async def _stop(self) -> None:
        for connection in self._pending:
            cancel_until_done(self._tasks[connection])
        for connection in self.connections.values():
            connection.session.logout("the gateway is stopping")
        if tasks := list(self._tasks.values()):
            await asyncio.wait(tasks, timeout=LOGOUT_TIMEOUT_S + 1)
            for task in tasks:
                cancel_until_done(task)
            await asyncio.wait(tasks)

    async def _run(self, connection: FixConnection, accepted: socket.socket) -> None:
        address = self._pending[connection]
        try:
            async with asyncio.timeout(LOGON_TIMEOUT_S):
                accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                accepted.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                await asyncio.get_running_loop().connect_accepted_socket(
                    lambda: connection, accepted, ssl=self._tls
                )
                if not (first := await connection.first):
                    return  # a health check
                logon = self._checked(first)
                user, journal = await self._admit(logon, connection)
            del self._pending[connection]
            identity = SessionId(logon[8], self._comp_id, logon[49])
            session = FixSession(identity, journal, self._clock)
            session.tolerance = self._tolerance(identity.remote)
            await self._run_session(user, session, connection)
        except (LogonRefusedError, SessionRejectError, OSError) as error:
            log.warning("FIX logon from %s refused: %s", address, str(error) or repr(error))
        except Exception:  # outermost: one session's fault must not end the others
            log.exception("FIX connection from %s failed", address)
        finally:
            self._pending.pop(connection, None)
            del self._tasks[connection]
            if hasattr(connection, "transport"):
                connection.close()

    def _checked(self, first: FixMessage | str) -> FixMessage:
        if isinstance(first, str):
            raise LogonRefusedError(first)
        if first[35] != "A" or first[8] not in {FIX42, FIX44, FIXT11}:
            raise LogonRefusedError(f"the first message must be a {FIX42}, 4.4 or {FIXT11} Logon")
        validate(first, self._tolerance(first.get(49, "")))
        check_sending_time(first, self._clock())
        if first[56] != self._comp_id:
            raise LogonRefusedError(f"TargetCompID is {first[56][:64]!r}; use {self._comp_id}")
        if not COMP_ID.fullmatch(first[49]):
            raise LogonRefusedError("SenderCompID must be 1 to 64 printable ASCII characters")
        return first

    async def _admit(self, logon: FixMessage, connection: FixConnection) -> tuple[User, Journal]:
        try:
            user = await self._host.authenticate(logon, connection)
            while (previous := self.connections.get(logon[49])) is not None:
                if not previous.transport.is_closing():
                    raise LogonRefusedError(f"{logon[49]} is already logged on", silent=True)
                await asyncio.wait([self._tasks[previous]])
            return user, self._host.journal(user, logon)
        except LogonRefusedError as error:
            if not error.silent and not connection.transport.is_closing():
                # Outside the session's sequence, which only its owner may change.
                now = codec.timestamp(self._clock())
                logout = codec.fields(
                    (35, 5), (34, 1), (49, self._comp_id), (52, now), (56, logon[49]), (58, error)
                )
                connection.transport.write(codec.to_wire(codec.frame(logon[8], logout)))
            raise

    async def _run_session(
        self, user: User, session: FixSession, connection: FixConnection
    ) -> None:
        application = self._host.application(user, session, connection)
        session.on_message = application.on_message
        session.journal.log("event", f"connected from {connection.peer}")
        self.connections[session.identity.remote] = connection
        try:
            connection.attach(session)
            await application.run()
        finally:
            session.abort("the gateway ended the session; log on again")
            connection.flush()
            del self.connections[session.identity.remote]
