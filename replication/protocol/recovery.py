"""Rule 18: while nobody leads, a data node that may lack committed entries completes its log.

It may lead once its log holds that of a *witness*: an in-sync member whose own log is not in doubt.

- An in-sync node whose tail is in doubt can do without a witness if it has heard every other copy,
  holds all that they have after its last readable entry, and one in-sync member cannot have had
  more: a commit needs them all. A copy outside the set may end in entries of a deposed primary, so
  only what it knows to be committed makes up for a known loss.
- A node outside the in-sync set needs a spare as its witness. Commits did not wait for this node,
  so the spare's promise must fence the old primary.

Reports count only for the register version under which they were asked for. The takeover is a
compare-and-set on that version, so it fails if the witness had left the set.
"""

from __future__ import annotations

from functools import reduce

from replication.identity import DATA, DR
from replication.protocol.effects import Append, ReadEntries
from replication.protocol.follower import Follower
from replication.protocol.log_stream import APPEND_BYTES
from replication.protocol.messages import Fetch, Fetched, Hello
from replication.protocol.node_state import NodeState
from storage.format import next_chain_digest
from storage.tail_doubt import TailDoubt

ACCEPT_LOSS = "stop the damaged node and run `exctl journal accept-loss`"


def why_unproven(index: int) -> str:
    """The obstacle when there is evidence of a loss after an entry."""
    return f"no copy proves what was acknowledged after entry {index}. To go on, {ACCEPT_LOSS}"


class Donor:
    """Answers Fetch on a node that does not lead."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state, self._follower = state, follower
        self._reading: dict[str, Fetch] = {}

    def on_fetch(self, peer: str, fetch: Fetch) -> None:
        """Report this log, with the entries that continue the peer's if it wants them."""
        state, tail = self._state, self._state.tail
        is_leaderless = state.now_ns - self._follower.heard_ns > state.timing.grace
        if fetch.promise > state.promised and is_leaderless:
            state.promise(fetch.promise)
            self._follower.leave()
        first = fetch.last_index + 1
        continues = first <= tail.last_index and tail.digest(first - 1) == fetch.last_digest
        if not (fetch.wants_entries and continues):
            self._report(peer, fetch, [])
        elif first >= tail.first_in_memory:
            recent = tail.entries(first, tail.last_index, APPEND_BYTES)
            self._report(peer, fetch, [one.entry for one in recent])
        else:
            self._reading[peer] = fetch
            link, last = state.links[peer].generation, tail.first_in_memory - 1
            state.out.append(ReadEntries(peer, link, first, last, APPEND_BYTES))

    def on_entries_read(self, read: ReadEntries, entries: list[bytes]) -> None:
        """Send what the shell has read."""
        fetch = self._reading.pop(read.peer, None)
        if fetch and fetch.last_index + 1 == read.first:
            self._report(read.peer, fetch, entries)

    def _report(self, peer: str, fetch: Fetch, entries: list[bytes]) -> None:
        state, tail = self._state, self._state.tail
        report = Fetched(
            asked=fetch,
            entries=entries,
            digest=tail.digest(fetch.last_index + len(entries)),
            digest_at_doubt=tail.digest(fetch.doubt_after),
            last_index=tail.last_index,
            last_digest=tail.last_digest,
            committed=self._follower.committed_known,
            doubt=state.doubt,
            promised=state.promised,
            boot_id=state.me.boot_id,
        )
        state.send(peer, report)


class Recovery:
    """Completes this node's log from its peers."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state, self._follower = state, follower
        self._reports: dict[str, Fetched] = {}
        self._asked_ns: int | None = None  # None while a primary is heard
        self._rounds = 0

    @property
    def applies(self) -> bool:
        """Whether this node can lead only by this rule."""
        state = self._state
        if state.is_in_sync:
            return state.doubt is not None
        return any(state.plan.kind(name) == DR for name in state.register.in_sync)

    def stop(self) -> None:
        """A primary is heard, or this node tries to become one."""
        self._asked_ns, self._rounds = None, 0
        self._reports.clear()

    def on_tick(self) -> None:
        """Ask the peers, once a takeover would be due."""
        state = self._state
        if self._asked_ns is None or state.now_ns - self._asked_ns >= state.timing.retry:
            self._asked_ns, self._rounds = state.now_ns, self._rounds + 1
            for peer in state.links:
                if state.understands(peer, Fetch):
                    state.send(peer, self._fetch(peer))

    def on_fetched(self, peer: str, report: Fetched) -> None:
        """Take a peer's report, and its entries."""
        state, tail = self._state, self._state.tail
        if self._asked_ns is None or state.change.pending is not None:
            return
        self._reports[peer] = report
        asked_at = report.asked.last_index, report.asked.last_digest
        if (
            not self.applies
            or peer not in self._sources()
            or asked_at != (tail.last_index, tail.last_digest)
        ):
            return
        if self._append(report) or self._cut(report) or self._fetch(peer) != report.asked:
            self._asked_ns = state.now_ns - state.timing.retry  # go on at the next tick

    @property
    def promised(self) -> int:
        """The highest epoch that a peer has promised."""
        return max((report.promised for report in self._current().values()), default=0)

    @property
    def accepts_loss(self) -> bool:
        """Whether an operator has accepted the loss, and no witness can make up for it."""
        state = self._state
        if not state.register.version:
            return any(doubt.is_accepted for doubt in self._doubts())
        is_accepted = state.doubt is not None and state.doubt.is_accepted
        return is_accepted and state.is_in_sync and not self._witnesses()

    @property
    def knows_of_a_loss(self) -> bool:
        """For a new register: whether any copy had more than this one, and nobody gave that up."""
        last_index = self._state.tail.last_index
        is_short = any(doubt.reaches_beyond(last_index) for doubt in self._doubts())
        return is_short and not self.accepts_loss and not self._has_nobody_led

    @property
    def lacks_commits_of_dr(self) -> bool:
        """For a new register, which before a promotion does not wait for DR, but heeds it."""
        state = self._state
        hellos = [link.hello for link in state.links.values() if link.hello]
        lengths = [state.tail.last_index, *(one.last_index for one in hellos if one.kind == DATA)]
        committed = (one.committed for one in hellos if one.kind == DR)
        return state.me.generation == 1 and max(committed, default=0) > max(lengths)

    def has_heard(self, name: str) -> bool:
        """Whether a linked peer has reported, or never will."""
        state = self._state
        hello = state.links[name].hello
        leads = hello is not None and hello.is_primary
        return leads or name in self._current() or not state.understands(name, Fetch)

    def obstacle(self) -> str:
        """Why this node may not take over yet; "" if it may."""
        state = self._state
        witnesses = self._witnesses()
        if self.accepts_loss:
            is_taking = self._rounds <= 1 or any(map(_continues, self._sources().values()))
            why = "it first takes what the peers that answer have" if is_taking else ""
        elif not witnesses:
            why = self._why_not_alone() if state.is_in_sync else "no spare with a whole log answers"
        elif any(map(self._vouches, witnesses.values())):
            why = ""
        else:
            why = f"it has not caught up with {', '.join(witnesses)}"
        committed = state.committed_told
        if self.accepts_loss:  # which covers what only the register remembers
            hellos = (link.hello for link in state.links.values())
            committed = max((hello.committed for hello in hellos if hello), default=0)
        if not why and committed > state.tail.last_index:
            return (
                f"it lacks the committed entries up to {committed}: let a node that has them lead"
            )
        return why or ("" if state.tail.is_settled else "it is flushing the entries it fetched")

    # A node stores a promise before it takes its first entry.
    @property
    def _has_nobody_led(self) -> bool:
        state = self._state
        is_empty = not state.tail.last_index and not any(one.durable_to for one in self._doubts())
        return is_empty and not (state.promised or self.promised)

    def _doubts(self) -> list[TailDoubt]:
        found = [self._state.doubt, *(report.doubt for report in self._current().values())]
        return list(filter(None, found))

    def _why_not_alone(self) -> str:
        state, reports = self._state, self._current()
        silent = self._silent()
        for name in silent:
            if state.understands(name, Hello) and not state.understands(name, Fetch):
                return f"{name} has other entries: upgrade it, so that it can send them"
        if silent:
            return f"it waits to hear {', '.join(silent)}. If that is lost for good, {ACCEPT_LOSS}"
        if longer := self._longer():
            return f"it has not been able to take the later entries of {', '.join(longer)}"
        held = [name for name, report in reports.items() if self._holds(report)]
        sure_to = max(self._doubt_after, self._follower.committed_known, *map(self._sure_to, held))
        doubts = [state.doubt, *(reports[name].doubt for name in held if self._is_member(name))]
        is_short = all(doubt.reaches_beyond(sure_to) for doubt in filter(None, doubts))
        return why_unproven(sure_to) if is_short or state.committed_told > sure_to else ""

    # The copies that must still be heard. A promoted node's former peers may never return.
    def _silent(self) -> list[str]:
        state = self._state
        names = [node.name for node in state.plan.nodes if node.kind in {DATA, DR}]
        if state.is_promoted:
            names = list(state.register.in_sync)
        excused = {state.me.name, *state.register.fenced, *self._current()}
        return [name for name in names if name not in excused and not self._has_no_more(name)]

    # An older release answers no Fetch, but its Hello says where its log ends.
    def _has_no_more(self, name: str) -> bool:
        state = self._state
        hello = state.links[name].hello if name in state.links else None
        if hello is None or state.understands(name, Fetch):
            return False
        return state.tail.digest(hello.last_index) == hello.last_digest

    def _current(self) -> dict[str, Fetched]:
        state = self._state
        boots = {name: link.hello.boot_id for name, link in state.links.items() if link.hello}
        asked = state.me.boot_id, state.register.version
        return {
            name: report
            for name, report in self._reports.items()
            if (report.asked.boot_id, report.asked.register_version) == asked
            and report.boot_id == boots.get(name)
        }

    def _is_member(self, name: str) -> bool:
        hello = self._state.links[name].hello
        return hello is not None and self._state.register.in_sync.get(name) == hello.incarnation

    def _witnesses(self) -> dict[str, Fetched]:
        state = self._state
        return {
            name: report
            for name, report in self._current().items()
            if self._is_member(name)
            and report.doubt is None
            and report.last_index >= state.committed_told
            and (state.is_in_sync or state.plan.kind(name) == DR)
        }

    # Other copies may hold entries of a deposed primary, so they are the last resort.
    def _sources(self) -> dict[str, Fetched]:
        has_heard_all = self._state.is_in_sync and (self.accepts_loss or not self._silent())
        if (witnesses := self._witnesses()) or not has_heard_all:
            return witnesses
        longer = self._longer()
        best = max(longer, key=self._sure_to, default="")
        return {best: longer[best]} if best else {}

    # The copies that may continue this log where it was cut, with entries that it lacks.
    def _longer(self) -> dict[str, Fetched]:
        common = self._state.tail.digest(self._doubt_after)
        return {
            name: report
            for name, report in self._current().items()
            if report.last_index > self._doubt_after
            and report.digest_at_doubt in {common, None}
            and not self._holds(report)
            and not self._is_refuted(report)
        }

    # Whether a copy differs from this log within the entries that another knows to be committed.
    def _is_refuted(self, report: Fetched) -> bool:
        index, digest = report.last_index, report.last_digest
        if report.digest is not None:
            index, digest = report.asked.last_index + len(report.entries), report.digest
        held = [one.committed for one in self._current().values() if self._holds(one)]
        return index <= max(held, default=0) and self._state.tail.digest(index) != digest

    # Up to which entry a copy cannot be that of a deposed primary.
    def _sure_to(self, name: str) -> int:
        report = self._reports[name]
        own_end = report.doubt.after if report.doubt and self._is_member(name) else 0
        return max(report.committed, min(own_end, report.last_index))

    def _holds(self, report: Fetched) -> bool:
        return self._state.tail.digest(report.last_index) == report.last_digest

    def _vouches(self, witness: Fetched) -> bool:
        state = self._state
        is_fenced = state.is_in_sync or witness.promised > state.register.epoch
        return is_fenced and self._holds(witness)

    @property
    def _doubt_after(self) -> int:
        doubt = self._state.doubt
        return max(doubt.after if doubt else 0, self._state.tail.base_index)

    def _fetch(self, peer: str) -> Fetch:
        state, tail = self._state, self._state.tail
        source = self._sources().get(peer)
        needs_promise = source is not None and not state.is_in_sync and self._holds(source)
        return Fetch(
            boot_id=state.me.boot_id,
            register_version=state.register.version,
            last_index=tail.last_index,
            last_digest=tail.last_digest,
            doubt_after=self._doubt_after,
            wants_entries=source is not None and tail.is_settled,
            promise=state.register.epoch + 1 if needs_promise else 0,
        )

    def _append(self, report: Fetched) -> bool:
        state, tail = self._state, self._state.tail
        digest = reduce(next_chain_digest, report.entries, tail.last_digest)
        if not report.entries or digest != report.digest:
            return False
        self._follower.leave()
        entries = list(enumerate(report.entries, tail.last_index + 1))
        for index, entry in entries:
            tail.push(index, entry)
        state.out.append(Append(entries, self._follower.committed_known))
        return True

    # A former primary's last entries may differ from the spare's. They were never committed, unless
    # this node has followed a newer primary than its register shows.
    def _cut(self, spare: Fetched) -> bool:
        state, tail = self._state, self._state.tail
        if state.is_in_sync or state.promised > state.register.epoch or spare.entries:
            return False
        index = min(tail.last_index, spare.last_index)
        theirs = spare.last_digest if index == spare.last_index else spare.digest
        own = tail.digest(index)
        if not own or theirs in {None, own} or index <= self._follower.committed_known:
            return False
        self._follower.leave()
        return self._follower.cut(index - 1)


def _continues(report: Fetched) -> bool:
    return bool(report.entries) or report.digest == report.asked.last_digest
