"""Copy the events that a node skipped by a snapshot from its peers, newest first.

The node joins by the newest snapshot, so it is a full copy of the log as soon as possible. The
older events follow in the background. They are copied and not replayed, because peers keep events
from before their oldest snapshot.

All progress is in the event store, whose history stays contiguous and grows backwards. So a restart
continues where it was, and any peer can supply the next page. The transport is a callable.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from replication.repair.copies import Ask, EventPage, EventsPart, EventsWanted, RepairRequest


class CopyError(Exception):
    """A peer could not supply a page of events."""


class _Survey(NamedTuple):
    """What each peer has last said, if anything, and whether all answered the last question.

    It is replaced whole, because other threads read it.
    """

    ranges: dict[str, EventsPart | None]
    have_all_answered: bool


class EventCopier:
    """Finds the peers with a longer event history, and fetches the events that this node lacks.

    One thread at a time may call `fetch`; any may call the rest. `first_seq` is always the oldest
    event that this node has, or its next one.

    Readers wait for a peer's older events without a time limit, because one that is sent past an
    event never gets it. A peer that has never answered, or whose release serves no events, may have
    all. They wait for that one only until this node has as much as a peer that lacks nothing, since
    retention has pruned what is older.

    Attributes:
        problems: why the last `fetch` got nothing from a peer that has the events, by peer.
    """

    def __init__(self, peers: list[str]) -> None:
        self.problems: dict[str, str] = {}
        self._peers = _Survey(dict.fromkeys(peers), have_all_answered=not peers)

    def longer_peers(self, first_seq: int) -> list[str]:
        """The peers that have said that they hold older events."""
        return list(_beginning_before(first_seq, self._peers.ranges))

    def unknown_peers(self) -> list[str]:
        """The peers that have never answered."""
        return [name for name, held in self._peers.ranges.items() if held is None]

    def possibly_longer_peers(self, first_seq: int) -> list[str]:
        """The peers that hold older events, or may."""
        return [*self.longer_peers(first_seq), *self.unknown_peers()]

    def awaited_peers(self, first_seq: int) -> dict[str, int]:
        """The peers whose older events readers should wait for, each with its oldest event."""
        ranges = self._peers.ranges
        longer = _beginning_before(first_seq, ranges)
        awaited = {name: held.first_seq for name, held in longer.items()}
        known = filter(None, ranges.values())
        if not any(held.is_whole and held.first_seq >= first_seq for held in known):
            awaited |= dict.fromkeys(self.unknown_peers(), 1)
        return awaited

    def expected_from(self, first_seq: int) -> int:
        """The oldest event for which a reader should wait; `first_seq` if there is none."""
        return min([first_seq, *self.awaited_peers(first_seq).values()])

    def is_complete(self, first_seq: int) -> bool:
        """Whether there is nothing left to copy."""
        ranges, have_all_answered = self._peers
        has_whole_peer = any(held and held.is_whole for held in ranges.values())
        return (has_whole_peer or have_all_answered) and not self.awaited_peers(first_seq)

    def fetch(self, first_seq: int, peers: Mapping[str, Ask]) -> EventPage | None:
        """The events just before `first_seq`, from the first of `peers` that can supply them."""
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
        answers = {}
        for name, ask in peers.items():
            reply = ask(RepairRequest([], events=EventsWanted()))
            # Release 0.5.0 takes it for a request of its snapshots, and names no events.
            if reply and reply.events and not reply.events.problem:
                answers[name] = reply.events
        ranges = {name: answers.get(name) or self._peers.ranges.get(name) for name in peers}
        self._peers = _Survey(ranges, have_all_answered=answers.keys() == peers.keys())
        return _beginning_before(first_seq, answers)


def _beginning_before(
    first_seq: int, ranges: Mapping[str, EventsPart | None]
) -> dict[str, EventsPart]:
    return {name: held for name, held in ranges.items() if held and 0 < held.first_seq < first_seq}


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
