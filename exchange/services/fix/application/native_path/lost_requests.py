"""Send a request before it is stored, and recover it from the counterparty's resend after a crash.

With `overlap_commit`, an ordinary request is stored by the session's next commit, at the latest the
one that holds its report. A commit is atomic, so after a crash the store has either the request, or
neither it, its sequence number, nor a stream position past its answer.

The next logon then has a gap, and asks for a resend. It reads no reports until that has come, and
treats the resent requests like stored ones: those that the stream answers are not sent again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from itertools import takewhile

from exchange.protocols.fix.codec import FixMessage
from exchange.services.fix.application.peer import FixPeer

UNSTORED_MAX = 64
"""Requests of a session that may be sent ahead of the store. Further ones wait for a commit."""
RESEND_WAIT_S = 10.0
"""Reports wait this long for the resend. A later one is answered like any duplicate."""
LOOK_S = 0.01

TOPIC = "overlap"
"""The topic of a note that the session's last connection may have sent requests ahead."""


class LostRequests:
    """Decides when a FIX session may send requests ahead of its store, and finds them again.

    Create it before the Logon is received.
    """

    def __init__(self, peer: FixPeer) -> None:
        self._peer, self._journal = peer, peer.journal
        self._notes = peer.journal.notes(TOPIC)
        self._window_end = peer.journal.next_in + UNSTORED_MAX
        self._is_recovered = self.overlaps = False

    async def wait_for_resend(self) -> bool:
        """Wait for what a crash may have lost. Returns False if the connection ends before that."""
        connection = self._peer.connection
        with suppress(TimeoutError):
            async with asyncio.timeout(RESEND_WAIT_S):
                while self._is_missing_requests():
                    if connection.closed.is_set():
                        return False
                    await asyncio.sleep(LOOK_S)
        return True

    def _is_missing_requests(self) -> bool:
        may_be_lost = bool(self._notes) and self._journal.next_in < self._window_end
        return may_be_lost and self._peer.session.has_gap

    def in_doubt(self, queue: Iterable[FixMessage]) -> list[FixMessage]:
        """The requests at the front of the queue that may have reached the exchange already."""
        return list(takewhile(self._was_sent_ahead, queue)) if self._notes else []

    def _was_sent_ahead(self, message: FixMessage) -> bool:
        is_resent_request = message[35] in {"D", "F", "G"} and message.get(43) == "Y"
        return is_resent_request and int(message[34]) < self._window_end

    def begin(self, *, overlaps: bool) -> None:
        """End the recovery. The note is committed before the first order session sends anything."""
        self._is_recovered, self.overlaps = True, overlaps
        if overlaps != bool(self._notes):
            self._notes.put(0, 1 if overlaps else None)

    def may_overlap(self) -> bool:
        """Whether the requests that have been received may be sent before they are stored."""
        journal = self._journal
        is_in_window = journal.next_in <= journal.stored_next_in + UNSTORED_MAX
        return self.overlaps and is_in_window and journal.is_owned

    def end(self) -> None:
        """Drop the note, with the commit that stores the last requests."""
        if self._is_recovered:
            self.begin(overlaps=False)
