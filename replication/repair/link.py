"""Carry repair requests over links of their own, which a node under repair also has."""

from __future__ import annotations

import logging
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Final

import msgspec

from replication.links.frames import FrameError
from replication.links.port import Links
from replication.repair.copies import Ask, RepairReply, RepairRequest

log = logging.getLogger("lockstep.node")

REPAIR_PURPOSE: Final = "repair"
ANSWER_TIMEOUT_S: Final = 5.0

_decoder = msgspec.msgpack.Decoder(tuple[int, RepairRequest | RepairReply])


class RepairLink:
    """Sends and answers requests for copies of damaged log entries, over the repair links.

    It is a `LinkHandler`, and serves peers on their link threads. One thread at a time may ask.
    """

    def __init__(self, links: Links, serve: Callable[[str, RepairRequest], RepairReply]) -> None:
        self._links = links
        self._serve = serve
        self._number = 0
        self._awaited: dict[str, tuple[int, Future[RepairReply | None]]] = {}

    def peers(self) -> dict[str, Ask]:
        """A way to ask each peer, linked or not."""
        return {name: partial(self._ask, name) for name in self._links.peers()}

    def on_up(self, peer: str, generation: int) -> None:
        """Nothing to do: the next request uses the link."""

    def on_frame(self, peer: str, generation: int, frame: bytes) -> None:
        """Answer a request, or deliver an answer."""
        try:
            number, body = _decoder.decode(frame)
        except msgspec.DecodeError as error:
            raise FrameError(f"not a repair message: {error}") from error
        if isinstance(body, RepairRequest):
            self._links.send(peer, msgspec.msgpack.encode((number, self._serve(peer, body))))
        else:
            self._deliver(peer, number, body)

    def on_down(self, peer: str, generation: int, why: str) -> None:
        """Fail the request that waits for this peer."""
        self._deliver(peer, self._number, None)

    def _deliver(self, peer: str, number: int, have: RepairReply | None) -> None:
        awaited, answer = self._awaited.get(peer, (0, None))
        if answer and awaited == number and not answer.done():
            answer.set_result(have)

    def _ask(self, peer: str, want: RepairRequest) -> RepairReply | None:
        self._number += 1
        answer: Future[RepairReply | None] = Future()
        self._awaited[peer] = self._number, answer
        try:
            is_sent = self._links.send(peer, msgspec.msgpack.encode((self._number, want)))
            return answer.result(ANSWER_TIMEOUT_S) if is_sent else None
        except TimeoutError:
            log.warning("%s did not answer a request for copies of entries", peer)
            return None
        finally:
            del self._awaited[peer]
