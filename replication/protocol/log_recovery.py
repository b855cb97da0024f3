"""Log recovery (rule 18): while nobody leads, a data node fetches entries it may have lost.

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
from replication.protocol.effects import ReadEntries, WriteEntries
from replication.protocol.follower import Follower
from replication.protocol.log_stream import APPEND_BYTES
from replication.protocol.messages import Fetch, Fetched, Hello
from replication.protocol.node_state import NodeState
from storage.format import next_chain_digest
from storage.tail_doubt import TailDoubt

ACCEPT_LOSS = "stop the damaged node and run `exctl journal accept-loss`"


def why_unproven(index: int) -> str:
    """The operator's text for a possible loss after `index` that no copy can rule out."""
    return f"no copy proves what was acknowledged after entry {index}. To go on, {ACCEPT_LOSS}"


class FetchResponder:
    """Serves this node's log entries to a peer that recovers its log while nobody leads."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state = state
        self._follower = follower
        self._fetches_being_read: dict[
            str, Fetch
        ] = {}  # by peer, while the shell reads the journal

    def on_fetch(self, peer: str, fetch: Fetch) -> None:
        """Report this log, with the entries that continue the peer's if it wants them."""
        state = self._state
        tail = state.tail
        is_leaderless = state.now_ns - self._follower.heard_ns > state.timing.grace
        if fetch.promise > state.promised and is_leaderless:
            state.promise(fetch.promise)
            self._follower.drop_sync()
        first = fetch.last_index + 1
        continues_peer_log = (
            first <= tail.last_index and tail.digest(fetch.last_index) == fetch.last_digest
        )
        if not (fetch.wants_entries and continues_peer_log):
            self._send_report(peer, fetch, [])
        elif first >= tail.first_in_memory:
            records = tail.entries(first, tail.last_index, APPEND_BYTES)
            self._send_report(peer, fetch, [record.entry for record in records])
        else:
            self._fetches_being_read[peer] = fetch
            link = state.links[peer].generation
            last = tail.first_in_memory - 1
            state.out.append(ReadEntries(peer, link, first, last, APPEND_BYTES))

    def on_entries_read(self, read: ReadEntries, entries: list[bytes]) -> None:
        """Answer a Fetch with the entries that the shell has read from the journal."""
        fetch = self._fetches_being_read.pop(read.peer, None)
        if fetch and fetch.last_index + 1 == read.first:
            self._send_report(read.peer, fetch, entries)

    def _send_report(self, peer: str, fetch: Fetch, entries: list[bytes]) -> None:
        state = self._state
        tail = state.tail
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


class LogRecovery:
    """Fetches possibly lost log entries from peers, so that this node may lead (rule 18)."""

    def __init__(self, state: NodeState, follower: Follower) -> None:
        self._state = state
        self._follower = follower
        self._reports: dict[str, Fetched] = {}  # the last one of each peer
        self._asked_ns: int | None = None  # None while a primary is heard
        self._rounds = 0  # how often the peers were asked

    @property
    def applies(self) -> bool:
        """Whether this node must recover its log before it can lead."""
        state = self._state
        if state.is_in_sync:
            return state.doubt is not None
        return any(state.plan.kind(name) == DR for name in state.register.in_sync)

    def stop(self) -> None:
        """Stop recovering, because a primary is heard or this node attempts a takeover."""
        self._asked_ns = None
        self._rounds = 0
        self._reports.clear()

    def on_tick(self) -> None:
        """Send each peer a Fetch, once per retry interval. Call when a takeover is due."""
        state = self._state
        if self._asked_ns is None or state.now_ns - self._asked_ns >= state.timing.retry:
            self._asked_ns = state.now_ns
            self._rounds += 1
            for peer in state.links:
                if state.understands(peer, Fetch):
                    state.send(peer, self._build_fetch(peer))

    def on_fetched(self, peer: str, report: Fetched) -> None:
        """Record a peer's report, and use it to extend or truncate this log."""
        state = self._state
        tail = state.tail
        if self._asked_ns is None or state.change.pending is not None:
            return
        self._reports[peer] = report
        if not self.applies or peer not in self._sources():
            return
        asked = report.asked
        if (asked.last_index, asked.last_digest) != (tail.last_index, tail.last_digest):
            return  # This log has changed since the request.
        has_log_changed = self._append_fetched(report)
        if not has_log_changed:
            has_log_changed = self._truncate_for_spare(report)
        if has_log_changed or self._build_fetch(peer) != asked:
            self._asked_ns = state.now_ns - state.timing.retry  # Ask again at the next tick.

    @property
    def promised(self) -> int:
        """The highest epoch that a peer has promised."""
        return max((report.promised for report in self._current_reports().values()), default=0)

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
        """Whether a copy had more entries than this one, and no operator accepted the loss.

        A new register is not initialized while this holds.
        """
        last_index = self._state.tail.last_index
        is_short = any(doubt.reaches_beyond(last_index) for doubt in self._doubts())
        return is_short and not self.accepts_loss and not self._has_nobody_led

    @property
    def lacks_commits_of_dr(self) -> bool:
        """Whether a DR node knows of commits beyond the log of every data node.

        A new register of the first generation does not wait for the DR node, but is not initialized
        while this holds.
        """
        state = self._state
        hellos = [link.hello for link in state.links.values() if link.hello]
        peer_log_ends = [hello.last_index for hello in hellos if hello.kind == DATA]
        longest_log_end = max([state.tail.last_index, *peer_log_ends])
        dr_committed = max((hello.committed for hello in hellos if hello.kind == DR), default=0)
        return state.me.generation == 1 and dr_committed > longest_log_end

    def has_heard(self, name: str) -> bool:
        """Whether a linked peer has reported, or never will."""
        state = self._state
        hello = state.links[name].hello
        leads = hello is not None and hello.is_primary
        return leads or name in self._current_reports() or not state.understands(name, Fetch)

    def obstacle(self) -> str:
        """Why this node may not take over yet; "" if it may."""
        state = self._state
        reason = self._why_unvouched()
        if reason:
            return reason
        committed = state.committed_reported
        if self.accepts_loss:
            # The accepted loss covers commits that only the register remembers.
            hellos = [link.hello for link in state.links.values() if link.hello]
            committed = max((hello.committed for hello in hellos), default=0)
        if committed > state.tail.last_index:
            return (
                f"it lacks the committed entries up to {committed}: let a node that has them lead"
            )
        if not state.tail.is_settled:
            return "it is flushing the entries it fetched"
        return ""

    def _why_unvouched(self) -> str:
        """Why the peers' reports do not yet show that this log is complete; "" if they do."""
        witnesses = self._witnesses()
        if self.accepts_loss:
            is_fetching = self._rounds <= 1 or any(map(_continues_log, self._sources().values()))
            return "it first takes what the peers that answer have" if is_fetching else ""
        if witnesses:
            if any(map(self._is_proven_by, witnesses.values())):
                return ""
            return f"it has not caught up with {', '.join(witnesses)}"
        if self._state.is_in_sync:
            return self._obstacle_without_witness()
        return "no spare with a whole log answers"

    @property
    def _has_nobody_led(self) -> bool:
        """Whether the cluster is new. A node stores a promise before it takes its first entry."""
        state = self._state
        if state.tail.last_index or any(doubt.durable_to for doubt in self._doubts()):
            return False
        return not (state.promised or self.promised)

    def _doubts(self) -> list[TailDoubt]:
        """The doubts of this node and of the peers that have reported."""
        doubts = [self._state.doubt]
        doubts += [report.doubt for report in self._current_reports().values()]
        return [doubt for doubt in doubts if doubt]

    def _obstacle_without_witness(self) -> str:
        """Why an in-sync node with a doubt and no witness may not lead; "" if it may."""
        state = self._state
        reports = self._current_reports()
        unheard = self._unheard_copies()
        for name in unheard:
            if state.understands(name, Hello) and not state.understands(name, Fetch):
                return f"{name} has other entries: upgrade it, so that it can send them"
        if unheard:
            return f"it waits to hear {', '.join(unheard)}. If that is lost for good, {ACCEPT_LOSS}"
        longer = self._longer_copies()
        if longer:
            return f"it has not been able to take the later entries of {', '.join(longer)}"
        covered_peers = [name for name, report in reports.items() if self._holds_log_of(report)]
        trusted_index = max(self._doubt_after, self._follower.committed_known)
        member_doubts = [state.doubt]
        for name in covered_peers:
            trusted_index = max(trusted_index, self._trusted_index(name))
            if self._is_member(name):
                member_doubts.append(reports[name].doubt)
        # A commit needs every member, so one member that cannot have had more is proof enough.
        may_lack_commits = all(
            doubt.reaches_beyond(trusted_index) for doubt in member_doubts if doubt
        )
        if may_lack_commits or state.committed_reported > trusted_index:
            return why_unproven(trusted_index)
        return ""

    def _unheard_copies(self) -> list[str]:
        """The nodes whose reports are still needed."""
        state = self._state
        if state.is_promoted:  # Its former peers may never return.
            names = list(state.register.in_sync)
        else:
            names = [node.name for node in state.plan.nodes if node.kind in {DATA, DR}]
        excused = {state.me.name, *state.register.fenced, *self._current_reports()}
        return [
            name for name in names if name not in excused and not self._is_older_peer_covered(name)
        ]

    def _is_older_peer_covered(self, name: str) -> bool:
        """Whether this log contains that of a peer whose release answers no Fetch.

        The peer's Hello says where its log ends.
        """
        state = self._state
        hello = state.links[name].hello if name in state.links else None
        if hello is None or state.understands(name, Fetch):
            return False
        return state.tail.digest(hello.last_index) == hello.last_digest

    def _current_reports(self) -> dict[str, Fetched]:
        """The reports that still count: the register is unchanged, and neither side restarted."""
        state = self._state
        boot_ids = {name: link.hello.boot_id for name, link in state.links.items() if link.hello}
        return {
            name: report
            for name, report in self._reports.items()
            if report.asked.boot_id == state.me.boot_id
            and report.asked.register_version == state.register.version
            and report.boot_id == boot_ids.get(name)
        }

    def _is_member(self, name: str) -> bool:
        hello = self._state.links[name].hello
        return hello is not None and self._state.register.in_sync.get(name) == hello.incarnation

    def _witnesses(self) -> dict[str, Fetched]:
        state = self._state
        return {
            name: report
            for name, report in self._current_reports().items()
            if self._is_member(name)
            and report.doubt is None
            and report.last_index >= state.committed_reported
            and (state.is_in_sync or state.plan.kind(name) == DR)
        }

    def _sources(self) -> dict[str, Fetched]:
        """The peers to fetch entries from: the witnesses, or else the most trusted longer copy.

        Other copies may hold entries of a deposed primary, so they are the last resort.
        """
        has_heard_all = self._state.is_in_sync and (self.accepts_loss or not self._unheard_copies())
        witnesses = self._witnesses()
        if witnesses or not has_heard_all:
            return witnesses
        longer = self._longer_copies()
        if not longer:
            return {}
        most_trusted = max(longer, key=self._trusted_index)
        return {most_trusted: longer[most_trusted]}

    def _longer_copies(self) -> dict[str, Fetched]:
        """The copies that may continue this log where it was cut, with entries that it lacks."""
        own_digest_at_doubt = self._state.tail.digest(self._doubt_after)
        return {
            name: report
            for name, report in self._current_reports().items()
            if report.last_index > self._doubt_after
            and report.digest_at_doubt in {own_digest_at_doubt, None}
            and not self._holds_log_of(report)
            and not self._is_refuted(report)
        }

    def _is_refuted(self, report: Fetched) -> bool:
        """Whether a copy differs from this log at an entry that another knows to be committed."""
        if report.digest is None:
            index = report.last_index
            digest = report.last_digest
        else:
            index = report.asked.last_index + len(report.entries)
            digest = report.digest
        commit_indexes = [
            other.committed
            for other in self._current_reports().values()
            if self._holds_log_of(other)
        ]
        return index <= max(commit_indexes, default=0) and self._state.tail.digest(index) != digest

    def _trusted_index(self, name: str) -> int:
        """The index up to which a peer's entries cannot be those of a deposed primary."""
        report = self._reports[name]
        intact_index = 0
        if report.doubt and self._is_member(name):
            intact_index = min(report.doubt.after, report.last_index)
        return max(report.committed, intact_index)

    def _holds_log_of(self, report: Fetched) -> bool:
        return self._state.tail.digest(report.last_index) == report.last_digest

    def _is_proven_by(self, witness: Fetched) -> bool:
        """Whether this log holds a witness's, and the old primary can commit nothing beyond it."""
        state = self._state
        is_old_primary_fenced = state.is_in_sync or witness.promised > state.register.epoch
        return is_old_primary_fenced and self._holds_log_of(witness)

    @property
    def _doubt_after(self) -> int:
        """The entry after which this log may have lost some, but no pruned one."""
        doubt = self._state.doubt
        intact_index = doubt.after if doubt else 0
        return max(intact_index, self._state.tail.base_index)

    def _build_fetch(self, peer: str) -> Fetch:
        state = self._state
        tail = state.tail
        source = self._sources().get(peer)
        needs_promise = source is not None and not state.is_in_sync and self._holds_log_of(source)
        return Fetch(
            boot_id=state.me.boot_id,
            register_version=state.register.version,
            last_index=tail.last_index,
            last_digest=tail.last_digest,
            doubt_after=self._doubt_after,
            wants_entries=source is not None and tail.is_settled,
            promise=state.register.epoch + 1 if needs_promise else 0,
        )

    def _append_fetched(self, report: Fetched) -> bool:
        """Append a report's entries if they continue this log, and return whether they did."""
        state = self._state
        tail = state.tail
        digest = reduce(next_chain_digest, report.entries, tail.last_digest)
        if not report.entries or digest != report.digest:
            return False
        self._follower.drop_sync()
        entries = list(enumerate(report.entries, tail.last_index + 1))
        for index, entry in entries:
            tail.push(index, entry)
        state.out.append(WriteEntries(entries, self._follower.committed_known))
        return True

    def _truncate_for_spare(self, spare: Fetched) -> bool:
        """Truncate from the last entry that both logs have, if it differs; True if truncated.

        A former primary's last entries may differ from the spare's. They were never committed,
        unless this node has followed a newer primary than its register shows.
        """
        state = self._state
        tail = state.tail
        if state.is_in_sync or state.promised > state.register.epoch or spare.entries:
            return False
        index = min(tail.last_index, spare.last_index)
        spare_digest = spare.last_digest if index == spare.last_index else spare.digest
        own_digest = tail.digest(index)
        if not own_digest or spare_digest is None or spare_digest == own_digest:
            return False
        if index <= self._follower.committed_known:
            return False
        self._follower.drop_sync()
        return self._follower.cut(index - 1)


def _continues_log(report: Fetched) -> bool:
    """Whether the peer's log contains the log that the request described."""
    return bool(report.entries) or report.digest == report.asked.last_digest
