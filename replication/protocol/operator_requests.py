"""Operator requests to the primary: transfer, fence, unfence, degrade and set_mode.

Requests run one at a time, when no register change is pending. Each gets exactly one answer, even
on timeout. Like any register change, a request can lose the race against a takeover.

The target of a planned switch may refuse temporarily, for example during a Raft election, so the
offer is repeated until the switch times out.
"""

from __future__ import annotations

from collections import deque
from typing import Final, NamedTuple

from replication.identity import DATA
from replication.protocol.effects import AnswerOperator, HoldSequencing
from replication.protocol.follower_progress import Stage
from replication.protocol.in_sync_set import SINGLE_COPY_MODES
from replication.protocol.messages import TransferOffer
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary

OWN_REQUEST: Final = -1
"""The request number of a switch that the primary began by itself. It gets no answer."""

SLOW_SWITCH_FACTOR: Final = 3
"""Multiplies the timeout of such a switch unless it is refused, as it may wait for a slow disk."""

REQUESTS_MAX: Final = 16
PROMOTED_STAYS: Final = (
    "this node was promoted and leads by a register of its own, in which no other node has a vote: "
    "fail back first (docs/reference/disaster-recovery.md)"
)


class ClusterRequest(NamedTuple):
    """An operator's queued cluster request: transfer, fence, unfence, degrade or set_mode."""

    number: int
    verb: str
    subject: str
    text: str
    since_ns: int


class ClusterRequestQueue:
    """Queues and carries out operators' cluster requests, such as a planned switch or fence."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._waiting: deque[ClusterRequest] = deque()
        self._proposed_version = 0  # register version that the current request proposed
        self._refusal_suffix = ""  # the target's last refusal, as it is appended to the answer
        self.is_offered = False  # a TransferOffer is outstanding
        self.transfer_to = ""  # the target of the planned switch that is under way

    @property
    def is_idle(self) -> bool:
        """Whether no request is queued or under way."""
        return not self._waiting

    def ask(self, request: ClusterRequest) -> None:
        """Queue a request, or refuse it if REQUESTS_MAX are waiting."""
        if len(self._waiting) >= REQUESTS_MAX:
            self.answer(request.number, ok=False, text="too many requests wait")
        else:
            self._waiting.append(request)

    def hand_over(self, target: str) -> None:
        """Begin a planned switch that no operator asked for."""
        self.ask(ClusterRequest(OWN_REQUEST, "transfer", target, "", self._state.now_ns))

    def on_tick(self, primary: Primary | None) -> None:
        """Advance the oldest request, or fail it once it has timed out."""
        if not self._waiting:
            return
        state = self._state
        request = self._waiting[0]
        has_timed_out = state.now_ns - request.since_ns > state.timing.request
        names_other_primary = (
            request.subject == state.register.primary and request.subject != state.me.name
        )
        if request.verb == "transfer":
            self._advance_transfer(request, primary)
        elif request.verb == "fence" and request.subject in state.register.fenced:
            self._finish(ok=True, text=f"{request.subject} is fenced")
        elif request.verb == "fence" and names_other_primary:
            # `Takeover.force` makes this node take over and fence the primary in one change, so
            # only the timeout is handled here.
            if has_timed_out:
                is_open = state.change.pending is not None
                text = "this node could not take over in time"
                if is_open:
                    text += ", and may still do"
                self._finish(ok=False, text=text, is_open=is_open)
        elif primary is None:
            self._finish(ok=False, text="this node does not lead")
        elif has_timed_out:
            is_open = bool(self._proposed_version)
            text = "the register did not answer in time"
            if is_open:
                text += "; the outcome is open"
            self._finish(ok=False, text=text, is_open=is_open)
        elif not self._proposed_version and state.change.pending is None and state.register_healthy:
            self._propose(request, primary)

    def on_progress(self, primary: Primary | None) -> None:
        """Offer a pending switch once replication allows; after a refusal, wait for a tick."""
        if self.transfer_to and primary is not None and not self._refusal_suffix:
            self._offer_lead(primary)

    def on_change_settled(self, version: int, *, won: bool) -> None:
        """Handle the outcome of a register change: answer if it won, else allow a retry."""
        if self._waiting and version == self._proposed_version:
            self._proposed_version = 0
            if won:
                self._finish(ok=True, text=f"register version {version}")

    def on_offer_refused(self, peer: str, text: str) -> None:
        """Record the target's refusal of a planned switch, so that the offer is retried."""
        if self._waiting and peer == self.transfer_to:
            self._refusal_suffix = f": {text}"
            self.is_offered = False

    def on_deposed(self, primary: str) -> None:
        """Finish a planned switch on losing leadership; it succeeded if its target leads."""
        if self._waiting and self._waiting[0].verb == "transfer" and self.transfer_to:
            target_leads = primary == self.transfer_to
            self._finish(ok=target_leads, text=f"{primary or 'another node'} leads")

    def _propose(self, request: ClusterRequest, primary: Primary) -> None:
        """Propose the register change that a request asks for, or refuse the request."""
        state = self._state
        register = state.register
        subject = request.subject
        description = f"operator: {request.verb} {subject}".rstrip()
        if request.verb == "fence":
            if subject == state.me.name:
                self._finish(ok=False, text="this node leads: transfer to another one first")
                return
            fenced = {**register.fenced, subject: request.text}
            in_sync = dict(register.in_sync)
            in_sync.pop(subject, None)
            state.propose(description, fenced=fenced, in_sync=in_sync)
        elif request.verb == "unfence":
            fenced = dict(register.fenced)
            fenced.pop(subject, None)
            primary.members.pardon(subject)
            state.propose(description, fenced=fenced)
        elif request.verb == "degrade":
            remaining = self._members_not_silent(primary)
            if len(remaining) > 1:  # A peer is back, so the permission would cover a later loss.
                self._finish(ok=False, text="nothing waits for another copy")
                return
            state.propose(description, in_sync=remaining, single_copy_accepted=True)
        elif subject in SINGLE_COPY_MODES:
            state.propose(description, on_single_copy=subject)
        else:
            self._finish(ok=False, text=f"on_single_copy is one of {', '.join(SINGLE_COPY_MODES)}")
            return
        self._proposed_version = register.version + 1

    def _members_not_silent(self, primary: Primary) -> dict[str, int]:
        state = self._state
        return {
            name: incarnation
            for name, incarnation in state.register.in_sync.items()
            if name == state.me.name or not primary.is_silent(name)
        }

    def _advance_transfer(self, request: ClusterRequest, primary: Primary | None) -> None:
        state = self._state
        target = request.subject
        timeout_ns = state.timing.transfer
        if request.number == OWN_REQUEST and not self._refusal_suffix:
            timeout_ns *= SLOW_SWITCH_FACTOR
        if primary is None:
            self._finish(ok=False, text="this node does not lead")
        elif state.is_promoted:
            self._finish(ok=False, text=PROMOTED_STAYS)
        elif not self.transfer_to:
            self._begin_transfer(target, primary)
        elif state.now_ns - request.since_ns > timeout_ns:
            text = f"{target} did not take over in time; this node goes on{self._refusal_suffix}"
            self._finish(ok=False, text=text, is_open=self.is_offered)
        else:
            self._offer_lead(primary)

    def _begin_transfer(self, target: str, primary: Primary) -> None:
        """Check the target of a planned switch, and suspend sequencing."""
        state = self._state
        if target not in state.register.in_sync or target == state.me.name:
            self._finish(ok=False, text=f"{target} is not another member of the in-sync set")
        elif state.plan.kind(target) != DATA or target not in primary.peers:
            self._finish(ok=False, text=f"{target} is not a linked data node")
        else:
            self.transfer_to = target
            state.out.append(HoldSequencing(on=True))
            self._offer_lead(primary)

    def _offer_lead(self, primary: Primary) -> None:
        """Offer the lead once the target holds the whole log and all of it is committed.

        An entry drafted after the offer would exist only on this node.
        """
        state = self._state
        tail = state.tail
        target = self.transfer_to
        peer = primary.peers.get(target)
        if self.is_offered or state.change.pending is not None:
            return
        if peer is None or peer.stage is not Stage.STREAMING:
            return
        if primary.match_of(target) == tail.last_index == state.committed:
            self.is_offered = True
            offer = TransferOffer(tail.last_index, tail.last_digest, keeps_me=True)
            state.send(target, offer)

    def _finish(self, *, ok: bool, text: str, is_open: bool = False) -> None:
        request = self._waiting.popleft()
        if self.transfer_to:
            self.transfer_to = ""
            self._state.out.append(HoldSequencing(on=False))
        self.is_offered = False
        self._refusal_suffix = ""
        self._proposed_version = 0
        self.answer(request.number, ok=ok, text=text, is_open=is_open)

    def answer(self, number: int, *, ok: bool, text: str, is_open: bool = False) -> None:
        """Emit the answer to a request, unless the primary itself made the request."""
        if number != OWN_REQUEST:
            self._state.out.append(AnswerOperator(number, ok, text, is_open))
