"""What all order sessions of a node do once per loop turn or entry, instead of each for itself."""

from __future__ import annotations

import asyncio

from exchange.api.v1 import order_service_pb2 as pb
from exchange.node_api.session.pending import PendingMessage, submit_all
from exchange.rpc.access.access_log import ORIGIN, RequestOrigin
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header

COMMANDS_MAX = 256
"""Of the messages that are submitted together."""


class SubmissionBatcher:
    """Submits the commands of all order sessions together, once per event loop turn.

    It also shares one response header per entry. Event loop thread only.
    """

    def __init__(self, core: Core) -> None:
        self._core = core
        self._messages: list[tuple[PendingMessage, int, RequestOrigin | None]] = []
        self._count = 0
        self._header = 0, b""

    def submit(self, pending: PendingMessage, member_id: int) -> None:
        """Submit a message with the others of this turn, in the order of the calls."""
        origin, count = ORIGIN.get(), pending.message.record_count
        if self._count + count > COMMANDS_MAX:
            self._flush()
            ORIGIN.set(origin)
            pending.submit(self._core, member_id)
            return
        if not self._messages:
            asyncio.get_running_loop().call_soon(self._flush)
        self._messages.append((pending, member_id, origin))
        self._count += count

    def header(self, log_index: int) -> bytes:
        """An OrderSessionResponse with only the header of an entry; 0 = of the present."""
        if not log_index or log_index != self._header[0]:
            header = response_header(self._core, log_index)
            self._header = log_index, pb.OrderSessionResponse(header=header).SerializeToString()
        return self._header[1]

    def _flush(self) -> None:
        messages, self._messages, self._count = self._messages, [], 0
        try:
            submit_all(self._core, messages)
        except Exception as error:  # outermost: a node that loses admitted commands must stop
            self._core.fail(error)
