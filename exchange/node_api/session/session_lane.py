"""An order session as a lane of an order channel. It is logged and answered as OrderSession is."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator

from exchange.api.v1 import order_service_pb2 as pb
from exchange.cancellation import cancel_until_done
from exchange.errors import ClientFault, ExchangeError
from exchange.node_api.session.lane import ChannelState, Lane, LanePermit
from exchange.node_api.session.logged_session import close_session, open_session
from exchange.node_api.session.pending import PendingMessage
from exchange.node_api.session.session_machine import IN_FLIGHT_MESSAGES
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.order_codec import SessionMessage


class SessionLane(Lane):
    """An order session that runs as one lane of an order channel.

    Results go out in the order of the commands. The session's end is logged behind them.
    """

    rpc = "OrderSession"

    def __init__(self, trunk: ChannelState, number: int, terms: pb.LaneOpen) -> None:
        super().__init__(trunk, number, terms)
        self._session_id = 0
        self._pending: deque[PendingMessage] = deque()
        self._closed: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self._settled = asyncio.Event()

    @property
    def is_owed(self) -> bool:
        """Whether its logon or any of its commands is unanswered."""
        return bool(self._pending) or not self._session_id

    def open(self) -> None:
        """Admit the caller and log the session."""
        super().open()
        self.find_member()
        self.cleanup.enter_context(self.trunk.calls.counted(self.call))
        self.trunk.sessions.add(self)
        self.call.shutdown.finish(self._live())

    def take(self, commands: bytes) -> None:
        """Submit commands. A caller that has lost access loses the session."""
        try:
            if not self._session_id:
                raise ClientFault("LOGON_EXPECTED", "send commands after LogonAck")
            self.authorize()
            message = self.decode(commands, self._session_id)
        except ClientFault as error:
            self.fail(error)
            return
        self.trunk.unsubmitted.append((self.expect(message), self.member_id, self.origin))

    def expect(self, message: SessionMessage) -> PendingMessage:
        """Answer a message after the earlier ones."""
        pending = PendingMessage(message, self.trunk.held, self._on_done)
        self._pending.append(pending)
        self.owe(len(message.request_nos) or 1)
        return pending

    def rights(self) -> LanePermit | None:
        """The session's rights; None once it has ended."""
        self.recheck()
        if self._closed.done() or not self._session_id:
            return None
        return LanePermit(self.member_id, self._session_id, omits_reports=self.terms.omit_reports)

    def close(self, reason: str) -> None:
        """Take no more commands, and log the end once the earlier ones are done."""
        super().close(reason)
        self.trunk.sessions.discard(self)
        if not self._closed.done():
            self._closed.set_result(reason)

    async def _live(self) -> None:
        core, cancels = self.trunk.core, self.terms.session.cancel_on_disconnect
        try:
            self._session_id, outcome = await open_session(
                core, self.member_id, cancel_on_disconnect=cancels
            )
        except ExchangeError as error:
            self.fail(error)
            return
        most = self.trunk.commands_max
        ack = pb.LogonAck(
            session_id=self._session_id,
            commands_max=most,
            in_flight_max=IN_FLIGHT_MESSAGES * most,
            seq=outcome.batch.head.last_seq,
        )
        header = response_header(core, outcome.batch.head.log_index)
        logon = pb.OrderSessionResponse(header=header, logon=ack).SerializeToString()
        self.trunk.put(lambda: (pb.LaneResponse(lane=self.number, message=logon),))
        self.owe(0)
        killed = asyncio.create_task(core.session_closed(self._session_id))
        await asyncio.wait((killed, self._closed), return_when=asyncio.FIRST_COMPLETED)
        if not self._closed.done():
            self.fail(killed.result(), "node is stopping")
        cancel_until_done(killed)
        while not all(pending.is_done for pending in self._pending):
            self._settled.clear()
            await self._settled.wait()
        await close_session(core, self.call.shutdown, self._session_id, self._closed.result())

    def _on_done(self, _: PendingMessage) -> None:
        self.trunk.put(self._answers)
        self._settled.set()

    def _answers(self) -> Iterator[pb.LaneResponse]:
        while self._pending and self._pending[0].is_done:
            pending = self._pending.popleft()
            self.owe(-(len(pending.message.request_nos) or 1))
            try:
                message, outcome = pending.take()
            except ExchangeError as error:  # at once: a later result would be taken for this one's
                self.close("connection lost")
                yield pb.LaneResponse(lane=self.number, status=self.trunk.status(error))
                continue
            for part in self.results(message, outcome):
                yield pb.LaneResponse(lane=self.number, message=part)
