"""Role transitions, and dispatch of messages by sender and epoch."""

from __future__ import annotations

from replication.identity import DR, PROMOTED, REPLICA
from replication.log_view import FENCED, JOINING, PRIMARY, STANDBY, STOPPED
from replication.protocol import messages as m
from replication.protocol.digest_watch import DigestWatch
from replication.protocol.effects import CloseLink, Role
from replication.protocol.fencing import Standing, standing
from replication.protocol.follower import Follower
from replication.protocol.greeting import CODES, GENERATION_OLD, GIVEN_UP, given_up, hello_of, judge
from replication.protocol.health import HealthWatch
from replication.protocol.log_stream import SnapshotFacts
from replication.protocol.membership import Membership
from replication.protocol.node_state import Link, NodeState
from replication.protocol.operator_requests import OperatorRequests
from replication.protocol.primary import Primary
from replication.protocol.recovery import Donor
from replication.protocol.remote_copy import PROMOTION_EPOCHS, LagMeter
from replication.protocol.snapshot_intake import SnapshotIntake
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


class Roles:
    """The machines of all roles; `primary` and `membership` exist while this node leads."""

    def __init__(self, state: NodeState, digests: DigestWatch, snapshot_gap: int) -> None:
        self.state = state
        self.follower = Follower(state)
        self.takeover = Takeover(state, self.follower)
        self.intake = SnapshotIntake(state, self.follower)
        self.donor = Donor(state, self.follower)
        self.digests = digests
        self.requests = OperatorRequests(state)
        self.health = HealthWatch(state)
        self.lag = LagMeter(state)
        self.primary: Primary | None = None
        self.membership: Membership | None = None
        self.snapshot: SnapshotFacts | None = None
        self.snapshot_gap = snapshot_gap
        self.role = Role("", 0, "")
        self.heard_primary_ns: int | None = None
        self.boots: dict[str, int] = {}
        self.old_boots: dict[str, set[int]] = {}

    def on_message(self, peer: str, link: int, envelope: m.Envelope) -> None:
        """A message came on the present link of `peer`."""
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
                if self._admit(peer, envelope):
                    self._obey(body)
            elif isinstance(body, (m.Fetch, m.Fetched)):
                self._recover(peer, body)
            elif self.primary is not None and (
                (envelope.epoch, envelope.primary) == (state.epoch, state.me.name)
            ):
                self._lead(peer, body)

    def role_now(self) -> Role:
        """Derive this node's current role from its state."""
        state = self.state
        if state.is_halted:
            return Role(STOPPED, state.epoch, state.primary)
        if self.primary is not None:
            return Role(PRIMARY, self.primary.leadership_epoch, state.me.name)
        if state.me.name in state.register.fenced:
            return Role(FENCED, state.epoch, state.primary)
        if state.me.kind in {DR, REPLICA}:
            return Role(state.me.kind, state.epoch, state.primary)
        return Role(STANDBY if state.is_in_sync else JOINING, state.epoch, state.primary)

    def flushed(self) -> None:
        """More of the log is flushed."""
        if self.primary is not None:
            self.primary.advance()
        else:
            self.follower.on_durable()

    def say_hello(self, peer: str, *, wants_reply: bool, why: str) -> None:
        """Send a peer this node's identity and log position."""
        state = self.state
        leads = self.primary is not None
        state.send(peer, hello_of(state, wants_reply=wants_reply, leads=leads, why=why))

    def link_lost(self, peer: str) -> None:
        """The link to a peer is gone."""
        state = self.state
        del state.links[peer]
        if self.primary is not None:
            self.primary.on_link_down(peer)
        elif peer == state.primary:
            self.follower.leave()
            self.intake.link_lost()
            self.takeover.on_link_down(peer)

    def _refuse(self, peer: str, link: int, code: str, text: str) -> None:
        state = self.state
        state.send(peer, m.Refused(code, text, state.promised))
        state.alarm(f"{code}_{peer}", text)
        refused = Link(link, state.now_ns, None, state.now_ns, f"{code}: {text}")
        state.links[peer] = refused
        if self.primary is not None:
            self.primary.on_link_down(peer)

    def greet(self) -> None:
        """Say Hello again where none came back; close the links of those who were refused."""
        state = self.state
        timing = state.timing
        # A promoted node waits longer, because the other site's reply may cross a WAN.
        patience = timing.retry if state.is_promoted else timing.heartbeat
        for peer, link in list(state.links.items()):
            waited = state.now_ns - link.hello_sent_ns
            if link.refused and waited > patience:
                state.out.append(CloseLink(peer, link.generation, link.refused))
                # If the link stays open, greet again: the peer may be acceptable by then.
                state.links[peer] = link._replace(hello_sent_ns=state.now_ns, refused="")
            elif self._lacks_word(link) and not link.refused and waited > 2 * timing.retry:
                state.links[peer] = link._replace(hello_sent_ns=state.now_ns)
                self.say_hello(peer, wants_reply=True, why="no hello came")

    def _lacks_word(self, link: Link) -> bool:
        is_waiting = self.state.is_promoted and self.primary is None
        return link.hello is None or (is_waiting and not link.is_answered)

    # Generation conflicts take precedence over every other reason to refuse a peer.
    def _is_of_another_generation(
        self, peer: str, link: int, envelope: m.Envelope, hello: m.Hello
    ) -> bool:
        state = self.state
        mine = state.me.generation
        if envelope.cluster != state.cluster_hash or hello.name != peer:
            return False
        refusal = given_up(state, peer, envelope, hello)
        if refusal is not None:
            self._refuse(peer, link, *refusal)
        elif envelope.generation > mine:
            state.halt(GENERATION_OLD, OLD_GENERATION.format(envelope.generation))
        elif envelope.generation == mine and state.is_promoted and self._others_lead(hello):
            state.halt(GIVEN_UP, GIVEN_UP_HERE.format(peer, mine))
        else:
            return False
        return True

    # Of two nodes that were promoted into one generation only one gives way.
    def _others_lead(self, hello: m.Hello) -> bool:
        promised = self.state.promised
        if hello.kind == PROMOTED:
            return (hello.is_primary, hello.promised) > (self.primary is not None, promised)
        return hello.is_primary or hello.promised > promised

    def _on_hello(self, peer: str, link: int, envelope: m.Envelope, hello: m.Hello) -> None:
        state = self.state
        if self._is_of_another_generation(peer, link, envelope, hello):
            return
        refusal = judge(state, peer, envelope, hello) or self._second_node(peer, hello)
        if refusal is not None:
            self._refuse(peer, link, *refusal)
            return
        known = state.links[peer]
        is_answered = known.is_answered or (known.hello is not None and not hello.wants_reply)
        state.links[peer] = known._replace(hello=hello, is_answered=is_answered)
        for code in CODES:
            state.alarm(f"{code}_{peer}", "")
        state.last_heard[peer] = state.now_ns
        state.committed_told = max(state.committed_told, hello.committed)
        # Adopt the new epoch before replying. A reply in the old one would be refused and cost a
        # retry.
        obeys = hello.is_primary and self._admit(peer, envelope)
        if hello.wants_reply and not state.is_halted:
            self.say_hello(peer, wants_reply=False, why="")
        if obeys:
            self._obey(hello)
        elif not hello.is_primary and self.primary is not None:
            self.primary.on_hello(peer, hello)

    # Two processes under one name look like restarts that alternate: a boot id comes back.
    def _second_node(self, peer: str, hello: m.Hello) -> tuple[str, str] | None:
        old = self.old_boots.setdefault(peer, set())
        if hello.boot_id in old:
            return "SAME_NAME", f"two nodes call themselves {peer!r}: stop one of them"
        before = self.boots.get(peer, hello.boot_id)
        if before != hello.boot_id:
            old.add(before)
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

    # Whether to obey a message that only a primary sends; follows a newer one, refuses a stale one.
    def _admit(self, peer: str, envelope: m.Envelope) -> bool:
        state = self.state
        if envelope.primary != peer:
            return False
        verdict = standing(state, peer, envelope)
        if verdict is Standing.STALE:
            state.send(peer, m.Refused("STALE_EPOCH", "", max(state.promised, state.epoch)))
            self.takeover.heard_stale()
            return False
        if verdict is Standing.CONFLICT:
            state.halt(
                "TWO_PRIMARIES",
                f"{peer} and {state.primary} both lead in epoch {envelope.epoch}",
            )
            return False
        if verdict is Standing.NEWER:
            self._follow(peer, envelope.epoch)
        self.takeover.heard()
        self.heard_primary_ns = state.now_ns
        return True

    def _follow(self, primary: str, epoch: int) -> None:
        state = self.state
        met = primary != state.primary or self.primary is not None
        self._stop_leading(primary)
        state.promise(epoch)
        self.follower.follow(primary, epoch)
        if met:
            self.intake.link_lost()
            self.takeover.on_other_primary()

    def _obey(self, body: m.Body) -> None:
        follower, state = self.follower, self.state
        match body:
            case m.Append():
                state.committed_told = max(state.committed_told, body.committed)
                follower.on_append(body)
            case m.Heartbeat():
                state.committed_told = max(state.committed_told, body.committed)
                taking = self.intake.is_active
                follower.on_heartbeat(body, is_taking_snapshot=taking)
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

    def _recover(self, peer: str, body: m.Fetch | m.Fetched) -> None:
        if self.primary is not None or self.intake.is_active:
            return
        if isinstance(body, m.Fetch):
            self.donor.on_fetch(peer, body)
        else:
            self.takeover.recovery.on_fetched(peer, body)

    def _lead(self, peer: str, body: m.Body) -> None:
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
                self.requests.refused(peer, body.text)
            case _:
                self.state.halt("UNKNOWN_MESSAGE", f"{type(body).__name__} from a follower")

    def _report_digest(self) -> None:
        report = self.digests.newest()
        if report is not None and self.follower.sync_id:
            self.state.send(self.state.primary, report)

    def register_changed(self, value: RegisterValue) -> None:
        """Handle a newer register value: take over, keep leading, step down or follow."""
        state = self.state
        old, state.register = state.register, value
        if old.version and value.epoch - old.epoch >= PROMOTION_EPOCHS:  # a loss was accepted
            state.committed_told = 0
        state.committed_told = max(state.committed_told, value.committed)
        settled = state.change.settle(value)
        what, won = ("", False) if settled is None else (settled[0].what, settled[1])
        is_outrun = what == "takeover" and value.epoch == state.epoch and not won
        if value.primary == state.me.name and won and self.primary is None:
            self.begin_to_lead()
        elif self.primary is not None and self.membership is not None:
            if value.primary == state.me.name and (won or value.epoch == state.epoch):
                self.membership.changed(old, what)
            else:
                self._give_way(value)
        elif value.epoch > state.epoch or (is_outrun and not state.primary):
            self._give_way(value)
        if settled is not None:
            self.requests.settled(settled[0].new.version, won=won)

    def _give_way(self, value: RegisterValue) -> None:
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
        self.follower.leave()
        self.primary = Primary(state, self.health)
        self.primary.stream.snapshot = self.snapshot
        self.primary.stream.snapshot_gap = self.snapshot_gap
        self.membership = Membership(state, self.primary)
        self.role = self.role_now()
        state.out.append(self.role)  # before anything that this leadership commits
        self.membership.changed(state.register, "took over")
        self.primary.begin()

    def _stop_leading(self, successor: str) -> None:
        if self.primary is not None:
            self.state.end_alarms_of_a_primary()
            self.primary = None
            self.membership = None
            self.health.forget_peers()
            self.follower.deposed()
            self.requests.deposed(successor)
