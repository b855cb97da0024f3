"""Role transitions, and dispatch of messages by sender and epoch."""

from __future__ import annotations

from replication.identity import DR, PROMOTED, REPLICA
from replication.log_view import FENCED, JOINING, PRIMARY, STANDBY, STOPPED
from replication.protocol import history_rank
from replication.protocol import messages as m
from replication.protocol.digest_comparison import DigestComparer
from replication.protocol.disaster_recovery import PROMOTION_EPOCHS, LagMeter
from replication.protocol.effects import CloseLink, RoleChanged
from replication.protocol.epoch_fencing import Standing, standing
from replication.protocol.follower import Follower
from replication.protocol.handshake import (
    CODES,
    GENERATION_OLD,
    GIVEN_UP,
    HelloRefusal,
    build_hello,
    check_hello,
    given_up,
)
from replication.protocol.health import HealthMonitor
from replication.protocol.in_sync_set import InSyncSetManager
from replication.protocol.log_recovery import FetchResponder
from replication.protocol.log_stream import SnapshotDescriptor
from replication.protocol.node_state import LinkHandshake, NodeState
from replication.protocol.operator_requests import ClusterRequestQueue
from replication.protocol.primary import Primary
from replication.protocol.snapshot_download import SnapshotDownloader
from replication.protocol.takeover import Takeover
from replication.register import RegisterValue

OLD_GENERATION = (
    "the cluster is in generation {0}: DR was promoted. This node belongs to an older one and "
    "refuses to serve. Set its data directory aside (it shows what was lost), write `generation "
    "= {0}` into its node.toml and start it: it copies everything from the primary. Only to go "
    "on with the old data instead, and to lose all that the promoted node acknowledged, stop "
    "that one, write `given_up = {0}` under [cluster] into every node.toml, and remove "
    "SUPERSEDED here"
)

GIVEN_UP_HERE = (
    "{0} and others went on without this node, which was promoted and began generation {1}. Its "
    "directory has what only this node acknowledged: keep it. To have the node back as a copy, set "
    "the directory aside, write the `generation` of {0} into its node.toml and start it"
)


class RoleDispatcher:
    """Dispatches replication messages to a node's roles, and switches between those roles.

    `primary` and `membership` exist only while this node leads.
    """

    def __init__(self, state: NodeState, digests: DigestComparer, snapshot_gap: int) -> None:
        self.state = state
        self.follower = Follower(state)
        self.takeover = Takeover(state, self.follower)
        self.intake = SnapshotDownloader(state, self.follower)
        self.donor = FetchResponder(state, self.follower)
        self.digests = digests
        self.requests = ClusterRequestQueue(state)
        self.health = HealthMonitor(state)
        self.lag = LagMeter(state)
        self.primary: Primary | None = None
        self.membership: InSyncSetManager | None = None
        self.snapshot: SnapshotDescriptor | None = None
        self.snapshot_gap = snapshot_gap
        self.role = RoleChanged("", 0, "")
        self.heard_primary_ns: int | None = None
        self.boots: dict[str, int] = {}  # each peer's current boot id
        self.old_boots: dict[str, set[int]] = {}  # each peer's earlier boot ids

    def on_message(self, peer: str, link: int, envelope: m.Envelope) -> None:
        """Dispatch a message from the live link of `peer` by its type and epoch."""
        state = self.state
        body = envelope.body
        if type(body) is m.Hello:
            self._on_hello(peer, link, envelope, body)
        elif type(body) is m.Refused:
            self._on_refused(peer, envelope, body)
        elif envelope.cluster != state.cluster_hash:
            self._refuse(peer, link, "WRONG_CLUSTER", f"{peer} belongs to another cluster")
        elif state.links[peer].hello is not None and envelope.generation == state.me.generation:
            state.last_heard[peer] = state.now_ns
            if state.alarms:
                state.alarm(f"REFUSED_BY_{peer}", "")
            if type(body) in m.FROM_PRIMARY:
                is_admitted = self._admit_primary(peer, envelope)
                if is_admitted:
                    self._on_primary_message(body)
            elif isinstance(body, (m.Fetch, m.Fetched)):
                self._on_recovery_message(peer, body)
            elif type(body) is m.LongerHistories:
                history_rank.on_announcement(state, peer, body)
            elif (
                self.primary is not None
                and envelope.epoch == state.epoch
                and envelope.primary == state.me.name
            ):
                self._on_follower_message(peer, body)
            elif type(body) is m.Health:
                self.health.on_standby_report()

    def role_now(self) -> RoleChanged:
        """Derive this node's current role from its state."""
        state = self.state
        if state.is_halted:
            return RoleChanged(STOPPED, state.epoch, state.primary)
        if self.primary is not None:
            return RoleChanged(PRIMARY, self.primary.leadership_epoch, state.me.name)
        if state.me.name in state.register.fenced:
            return RoleChanged(FENCED, state.epoch, state.primary)
        if state.me.kind in {DR, REPLICA}:
            return RoleChanged(state.me.kind, state.epoch, state.primary)
        return RoleChanged(STANDBY if state.is_in_sync else JOINING, state.epoch, state.primary)

    def flushed(self) -> None:
        """Commit or acknowledge, after more of the log was flushed."""
        if self.primary is not None:
            self.primary.advance()
        else:
            self.follower.on_durable()

    def say_hello(self, peer: str, *, wants_reply: bool, why: str) -> None:
        """Send a peer this node's identity and log position."""
        state = self.state
        leads = self.primary is not None
        state.send(peer, build_hello(state, wants_reply=wants_reply, leads=leads, why=why))

    def link_lost(self, peer: str) -> None:
        """Forget a peer's link, and notify the roles that used it."""
        state = self.state
        del state.links[peer]
        if self.primary is not None:
            self.primary.on_link_down(peer)
        elif peer == state.primary:
            self.follower.drop_sync()
            self.intake.link_lost()
            self.takeover.on_link_down(peer)

    def _refuse(self, peer: str, link: int, code: str, text: str) -> None:
        state = self.state
        state.send(peer, m.Refused(code, text, state.promised))
        state.alarm(f"{code}_{peer}", text)
        state.links[peer] = LinkHandshake(
            generation=link,
            up_ns=state.now_ns,
            hello=None,
            hello_sent_ns=state.now_ns,
            refused=f"{code}: {text}",
        )
        if self.primary is not None:
            self.primary.on_link_down(peer)

    def check_handshakes(self) -> None:
        """Repeat Hellos that got no answer, and close the links of refused peers."""
        state = self.state
        timing = state.timing
        # The delay lets the refusal reach the peer. A promoted node waits longer, because the other
        # site's reply may cross a WAN.
        close_delay_ns = timing.retry if state.is_promoted else timing.heartbeat
        for peer, link in list(state.links.items()):
            waited_ns = state.now_ns - link.hello_sent_ns
            if link.refused:
                if waited_ns > close_delay_ns:
                    state.out.append(CloseLink(peer, link.generation, link.refused))
                    # If the link stays open, greet again: the peer may be acceptable by then.
                    state.links[peer] = link._replace(hello_sent_ns=state.now_ns, refused="")
            elif self._awaits_hello(link) and waited_ns > 2 * timing.retry:
                state.links[peer] = link._replace(hello_sent_ns=state.now_ns)
                self.say_hello(peer, wants_reply=True, why="no hello came")

    def _awaits_hello(self, link: LinkHandshake) -> bool:
        # A promoted node needs a reply to its own Hello before it leads again (rule 13).
        needs_reply = self.state.is_promoted and self.primary is None
        return link.hello is None or (needs_reply and not link.is_answered)

    def _handle_generation_conflict(
        self, peer: str, link: int, envelope: m.Envelope, hello: m.Hello
    ) -> bool:
        """Refuse the peer or halt if a DR promotion separates the two; False if none does."""
        state = self.state
        own_generation = state.me.generation
        if envelope.cluster != state.cluster_hash or hello.name != peer:
            return False
        refusal = given_up(state, peer, envelope, hello)
        if refusal is not None:
            self._refuse(peer, link, refusal.code, refusal.text)
            return True
        if envelope.generation > own_generation:
            state.halt(GENERATION_OLD, OLD_GENERATION.format(envelope.generation))
            return True
        if (
            envelope.generation == own_generation
            and state.is_promoted
            and self._peer_outranks(hello)
        ):
            state.halt(GIVEN_UP, GIVEN_UP_HERE.format(peer, own_generation))
            return True
        return False

    def _peer_outranks(self, hello: m.Hello) -> bool:
        """Whether this promoted node must stop because of a peer in its generation."""
        promised = self.state.promised
        if hello.kind == PROMOTED:
            # Of two nodes that were promoted into one generation, only one may stop.
            peer_rank = (hello.is_primary, hello.promised)
            own_rank = (self.primary is not None, promised)
            return peer_rank > own_rank
        return hello.is_primary or hello.promised > promised

    def _on_hello(self, peer: str, link: int, envelope: m.Envelope, hello: m.Hello) -> None:
        state = self.state
        # Generation conflicts take precedence over every other reason to refuse a peer.
        is_handled = self._handle_generation_conflict(peer, link, envelope, hello)
        if is_handled:
            return
        refusal = check_hello(state, peer, envelope, hello)
        if refusal is None:
            refusal = self._check_duplicate_name(peer, hello)
        if refusal is not None:
            self._refuse(peer, link, refusal.code, refusal.text)
            return
        live_link = state.links[peer]
        # A peer sends its first Hello unasked, so only a later one can be a reply.
        is_reply = live_link.hello is not None and not hello.wants_reply
        is_answered = live_link.is_answered or is_reply
        state.links[peer] = live_link._replace(hello=hello, is_answered=is_answered)
        for code in CODES:
            state.alarm(f"{code}_{peer}", "")
        state.last_heard[peer] = state.now_ns
        state.committed_reported = max(state.committed_reported, hello.committed)
        # Adopt the new epoch before replying. A reply in the old one would be refused and cost a
        # retry.
        is_admitted = False
        if hello.is_primary:
            is_admitted = self._admit_primary(peer, envelope)
        if hello.wants_reply and not state.is_halted:
            self.say_hello(peer, wants_reply=False, why="")
        if is_admitted:
            self._on_primary_message(hello)
        elif not hello.is_primary and self.primary is not None:
            self.primary.on_hello(peer, hello)

    def _check_duplicate_name(self, peer: str, hello: m.Hello) -> HelloRefusal | None:
        """Record a peer's boot id, and refuse the peer if it had that id before.

        Two processes under one name look like restarts that alternate between two boot ids.
        """
        old_boot_ids = self.old_boots.setdefault(peer, set())
        if hello.boot_id in old_boot_ids:
            return HelloRefusal(
                "SAME_NAME", f"two nodes call themselves {peer!r}: stop one of them"
            )
        previous_boot_id = self.boots.get(peer, hello.boot_id)
        if previous_boot_id != hello.boot_id:
            old_boot_ids.add(previous_boot_id)
        self.boots[peer] = hello.boot_id
        return None

    def _on_refused(self, peer: str, envelope: m.Envelope, refused: m.Refused) -> None:
        state = self.state
        if refused.code == "STALE_EPOCH":
            if self.primary is not None:
                self.primary.on_refused_epoch(refused.promised)
            return
        is_of_cluster = envelope.cluster == state.cluster_hash
        if refused.code == GIVEN_UP and is_of_cluster and state.is_promoted:
            state.halt(GIVEN_UP, GIVEN_UP_HERE.format(peer, state.me.generation))
            return
        state.alarm(f"REFUSED_BY_{peer}", f"{refused.code}: {refused.text}")

    def _admit_primary(self, peer: str, envelope: m.Envelope) -> bool:
        """Check the epoch of a primary's message (rule 4), and return whether to handle it.

        This node follows a newer primary, refuses a stale one, and halts on two in one epoch.
        """
        state = self.state
        if envelope.primary != peer:
            return False
        verdict = standing(state, peer, envelope)
        if verdict is Standing.STALE:
            state.send(peer, m.Refused("STALE_EPOCH", "", max(state.promised, state.epoch)))
            self.takeover.on_stale_primary()
            return False
        if verdict is Standing.CONFLICT:
            state.halt(
                "TWO_PRIMARIES",
                f"{peer} and {state.primary} both lead in epoch {envelope.epoch}",
            )
            return False
        if verdict is Standing.NEWER:
            self._follow(peer, envelope.epoch)
        self.takeover.on_primary_heard()
        self.heard_primary_ns = state.now_ns
        return True

    def _follow(self, primary: str, epoch: int) -> None:
        state = self.state
        is_new_primary = primary != state.primary or self.primary is not None
        self._stop_leading(primary)
        state.promise(epoch)
        self.follower.follow(primary, epoch)
        if is_new_primary:
            self.intake.link_lost()
            self.takeover.on_other_primary()

    def _on_primary_message(self, body: m.Body) -> None:
        state = self.state
        follower = self.follower
        match body:
            case m.Append():
                state.committed_reported = max(state.committed_reported, body.committed)
                follower.on_append(body)
            case m.Heartbeat():
                state.committed_reported = max(state.committed_reported, body.committed)
                follower.on_heartbeat(body, is_taking_snapshot=self.intake.is_active)
            case m.Hello():
                follower.on_hello(body.last_index)
            case m.Probe():
                follower.on_probe(body)
            case m.Sync():
                if not self.intake.is_installing:
                    self.intake.abandon()
                    follower.on_sync(body)
                    self._report_digest()
            case m.SnapshotOffer():
                self.intake.on_offer(body)
            case m.SnapshotChunk():
                self.intake.on_chunk(body)
            case m.DigestVerdict():
                self.digests.on_verdict(body)
            case m.MayRestart():
                self.health.on_may_restart()
            case m.TransferOffer():
                if not self.intake.is_installing:
                    self.takeover.on_offer(body)
            case _:
                state.halt("UNKNOWN_MESSAGE", f"{type(body).__name__} from a primary")

    def _on_recovery_message(self, peer: str, body: m.Fetch | m.Fetched) -> None:
        if self.primary is not None or self.intake.is_active:
            return
        if isinstance(body, m.Fetch):
            self.donor.on_fetch(peer, body)
        else:
            self.takeover.recovery.on_fetched(peer, body)

    def _on_follower_message(self, peer: str, body: m.Body) -> None:
        primary = self.primary
        if primary is None:
            return
        match body:
            case m.Ack():
                primary.on_ack(peer, body)
            case m.ProbeReply():
                primary.on_probe_reply(peer, body)
            case m.SnapshotPull():
                primary.on_pull(peer, body)
            case m.DigestReport():
                self.digests.on_report(peer, body)
            case m.Health():
                self.health.on_report(peer, body)
            case m.TransferRefused():
                self.requests.on_offer_refused(peer, body.text)
            case _:
                self.state.halt("UNKNOWN_MESSAGE", f"{type(body).__name__} from a follower")

    def _report_digest(self) -> None:
        report = self.digests.newest()
        if report is not None and self.follower.sync_id:
            self.state.send(self.state.primary, report)

    def register_changed(self, value: RegisterValue) -> None:
        """Handle a newer register value: take over, keep leading, step down or follow."""
        state = self.state
        old = state.register
        state.register = value
        if old.version and value.epoch - old.epoch >= PROMOTION_EPOCHS:
            # An operator accepted a loss, so earlier reports of commits no longer bind.
            state.committed_reported = 0
        state.committed_reported = max(state.committed_reported, value.committed)
        own_change = None
        has_won = False
        settlement = state.change.settle(value)
        if settlement is not None:
            own_change, has_won = settlement
        description = own_change.what if own_change is not None else ""
        names_this_node = value.primary == state.me.name
        # Another candidate won the very epoch that this node had proposed.
        lost_takeover = description == "takeover" and value.epoch == state.epoch and not has_won
        if names_this_node and has_won and self.primary is None:
            self.begin_to_lead()
        elif self.primary is not None and self.membership is not None:
            if names_this_node and (has_won or value.epoch == state.epoch):
                self.membership.on_register_changed(old, description)
            else:
                self._follow_register(value)
        elif value.epoch > state.epoch or (lost_takeover and not state.primary):
            self._follow_register(value)
        if own_change is not None:
            self.requests.on_change_settled(own_change.new.version, won=has_won)

    def _follow_register(self, value: RegisterValue) -> None:
        # A node leads only through a change that it proposed since its start (rule 3). Any other
        # value that names it leaves the cluster without a primary.
        primary = value.primary if value.primary != self.state.me.name else ""
        self._follow(primary, value.epoch)

    def begin_to_lead(self) -> None:
        """Become primary, after a register change that this process itself proposed."""
        state = self.state
        state.primary = state.me.name
        state.epoch = state.register.epoch
        state.alarm("NO_PRIMARY", "")
        state.clear_doubt()
        self.takeover.on_lead()
        self.follower.drop_sync()
        self.primary = Primary(state, self.health)
        self.primary.stream.snapshot = self.snapshot
        self.primary.stream.snapshot_gap = self.snapshot_gap
        self.membership = InSyncSetManager(state, self.primary)
        self.role = self.role_now()
        state.out.append(self.role)  # The shell must learn of the role before any commit.
        self.membership.on_register_changed(state.register, "took over")
        self.primary.begin()

    def _stop_leading(self, successor: str) -> None:
        if self.primary is not None:
            self.state.clear_primary_alarms()
            self.primary = None
            self.membership = None
            self.health.forget_peers()
            self.follower.on_deposed()
            self.requests.on_deposed(successor)
