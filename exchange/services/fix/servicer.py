"""The gRPC FixService behind `exctl fix`, with which operators administer FIX sessions."""

from __future__ import annotations

from itertools import islice
from typing import Any

from exchange.api.v1 import fix_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.protocols.fix.acceptor import COMP_ID
from exchange.protocols.fix.codec import SOH
from exchange.rpc.call import Call
from exchange.services.fix.gateway import FixGateway
from exchange.services.fix.store import NUMBERS_SET

LOG_ENTRIES_MAX = 10_000
LOG_BYTES_MAX = 3_000_000
REASON_MAX = 200


class FixServicer:
    """gRPC servicer that lists, resets and disconnects FIX sessions, and reads their logs."""

    def __init__(self, gateway: FixGateway) -> None:
        self._store = gateway.store
        self._checkpoints = gateway.checkpoints
        self._acceptor = gateway.acceptor
        self._lost_orders = gateway.lost_orders

    async def ListFixSessions(
        self, request: pb.ListFixSessionsRequest, call: Call
    ) -> pb.ListFixSessionsResponse:
        return pb.ListFixSessionsResponse(sessions=map(self._shown, self._store.sessions()))

    async def ResetFixSession(
        self, request: pb.ResetFixSessionRequest, call: Call
    ) -> pb.ResetFixSessionResponse:
        """Set sequence numbers, or forget the session."""
        name = request.comp_id
        while await self._acceptor.disconnect(name, "the operator is resetting the session"):
            pass  # a client may log on again at once
        row = self._row(name)
        if request.forget:
            self._store.delete(name)
            await self._checkpoints(row.member, name).forget()
            return pb.ResetFixSessionResponse()
        journal = self._lost_orders.open(name)
        next_in, next_out = request.next_in or journal.next_in, request.next_out or journal.next_out
        if not (request.next_in or request.next_out):
            journal.reset()
        elif next_out < journal.next_out:
            journal.reset(next_in, next_out)
        else:
            journal.set_next_in(next_in)
            journal.next_out = next_out
            journal.accept_numbers()
        journal.notes(NUMBERS_SET).put(0, 1)
        journal.log("event", f"sequence numbers set by {call.principal.name}")
        journal.commit()
        return pb.ResetFixSessionResponse(session=self._shown(self._row(name)))

    async def DisconnectFixSession(
        self, request: pb.DisconnectFixSessionRequest, call: Call
    ) -> pb.DisconnectFixSessionResponse:
        """Log a session out."""
        self._row(request.comp_id)
        if len(request.reason) > REASON_MAX:
            text = f"reason has {len(request.reason)} characters; the limit is {REASON_MAX}"
            raise ClientFault("INVALID_FIELD", text, field="reason")
        text = request.reason or "disconnected by the operator"
        was_connected = await self._acceptor.disconnect(request.comp_id, text)
        return pb.DisconnectFixSessionResponse(was_connected=was_connected)

    async def GetFixLog(self, request: pb.GetFixLogRequest, call: Call) -> pb.GetFixLogResponse:
        """The newest log entries."""
        self._row(request.comp_id)
        if request.limit > LOG_ENTRIES_MAX:
            text = f"limit is {request.limit}; use at most {LOG_ENTRIES_MAX}"
            raise ClientFault("INVALID_FIELD", text, field="limit")
        entries, size = [], 0
        for ns, direction, text in islice(self._store.log(request.comp_id), request.limit or 100):
            parts = (part.encode("unicode_escape").decode() for part in text.split(SOH))
            shown = "|".join(part.replace("|", r"\x7c") for part in parts)
            size += len(shown)
            if size > LOG_BYTES_MAX:
                break
            entries.append(pb.FixLogEntry(direction=direction, text=shown))
            entries[-1].time.FromNanoseconds(ns)
        return pb.GetFixLogResponse(entries=reversed(entries))

    def _row(self, name: str) -> Any:
        row = self._store.session(name) if COMP_ID.fullmatch(name) else None
        if row is None:
            text = f"no FIX session {name[:64]!r}; `exctl fix sessions` lists them"
            raise ClientFault("NOT_FOUND", text, field="comp_id")
        return row

    def _shown(self, row: Any) -> pb.FixSession:
        connection = self._acceptor.connections.get(row.comp_id)
        return pb.FixSession(
            comp_id=row.comp_id,
            member=row.member,
            begin_string=row.begin_string,
            connected=connection is not None,
            address=connection.peer if connection else "",
            next_in=row.next_in,
            next_out=row.next_out,
        )
