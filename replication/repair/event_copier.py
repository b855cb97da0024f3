"""Copy the events that a node skipped by a snapshot from its peers, newest first.

The node joins by the newest snapshot, so it is a full copy of the log as soon as possible. The
older events follow in the background. They are copied and not replayed, because peers keep events
from before their oldest snapshot.

All progress is in the event store, whose history stays contiguous and grows backwards. So a restart
continues where it was, and any peer can supply the next page. The transport is a callable.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

import msgspec

from replication.repair.copies import Ask, EventPage, EventsPart, EventsWanted, RepairRequest


class CopyError(Exception):
    """A peer could not supply a page of events."""


class EventCopier:
    """Finds the peers with a longer event history, and fetches the events that this node lacks.

    One thread at a time may call `fetch`; any may call the rest. `first_seq` is always the oldest
    event that this node has, or its next one. A peer that has not answered yet may have all events,
    and so may one whose release does not serve them.

    Attributes:
        is_complete: in the last `fetch`, every peer said that it has no older events.
        problems: why the last `fetch` got nothing from a peer that has the events, by peer.
    """

    def __init__(self, peers: list[str]) -> None:
        self.is_complete = False
        self.problems: dict[str, str] = {}
        self._first_seqs: dict[str, int] = {}  # as last heard; 0 = it has none
        self._peers = peers

    def longer_peers(self, first_seq: int) -> list[str]:
        """The peers that have said that they hold older events."""
        return [name for name, seq in self._first_seqs.items() if 0 < seq < first_seq]

    def unknown_peers(self) -> list[str]:
        """The peers that have not answered, or run a release that does not serve events."""
        first_seqs = self._first_seqs
        return [name for name in self._peers if name not in first_seqs]

    def possibly_longer_peers(self, first_seq: int) -> list[str]:
        """The peers that hold older events, or may."""
        return [*self.longer_peers(first_seq), *self.unknown_peers()]

    def expected_from(self, first_seq: int, given_up: Collection[str] = ()) -> int:
        """The oldest event for which a reader should wait; `first_seq` if there is none.

        There is no time limit, because a reader that is sent past an event never gets it. Only an
        operator gives a peer's events up.
        """
        first_seqs = self._first_seqs
        awaited = (name for name in self._peers if name not in given_up)
        return min([first_seq, *(first_seqs.get(name, 1) or first_seq for name in awaited)])

    def fetch(self, first_seq: int, peers: Mapping[str, Ask]) -> EventPage | None:
        """The events just before `first_seq`, from the first of `peers` that can supply them."""
        self._peers = list(peers)
        sources = self._survey(first_seq, peers)
        problems = {
            name: "it is down" if name not in sources else "it is catching up"
            for name in self.longer_peers(first_seq)
        }
        page = None
        for name, held in sources.items():
            if held.last_seq >= first_seq - 1:
                try:
                    page = _download(peers[name], first_seq)
                    break
                except CopyError as error:
                    problems[name] = str(error)
        self.problems = {} if page else problems
        return page

    def _survey(self, first_seq: int, peers: Mapping[str, Ask]) -> dict[str, EventsPart]:
        """Ask every peer for its range, and return those that begin earlier."""
        first_seqs = {name: seq for name, seq in self._first_seqs.items() if name in peers}
        sources = {}
        answer_count = 0
        for name, ask in peers.items():
            reply = ask(RepairRequest([], events=EventsWanted()))
            # Release 0.5.0 takes it for a request of its snapshots, and names no events.
            if reply is None or reply.events is None or reply.events.problem:
                continue
            answer_count += 1
            first_seqs[name] = reply.events.first_seq
            if 0 < reply.events.first_seq < first_seq:
                sources[name] = reply.events
        self._first_seqs = first_seqs  # replaced whole, because other threads read it
        self.is_complete = answer_count == len(peers) and not sources
        return sources


def _download(ask: Ask, before: int) -> EventPage:
    content = bytearray()
    while True:
        reply = ask(RepairRequest([], events=EventsWanted(before, len(content))))
        if reply is None or (part := reply.events) is None:
            raise CopyError("it is down")
        if not part.data:
            raise CopyError(part.problem)
        content += part.data
        if len(content) >= part.size:
            try:
                return msgspec.msgpack.decode(content, type=EventPage)
            except msgspec.DecodeError as error:
                raise CopyError(f"it sent no page of events: {error}") from error
