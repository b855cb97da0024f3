"""Operator requests to the primary: transfer, fence, unfence, degrade and set_mode.

Requests run one at a time, when no register change is pending. Each gets exactly one Answer, even
on timeout. Like any register change, a request can lose the race against a takeover.

The target of a planned switch may refuse temporarily, for example during a Raft election, so the
offer is repeated until the switch times out.
"""

from __future__ import annotations

from collections import deque
from typing import Final, NamedTuple

from replication.protocol.effects import Answer, Hold
from replication.protocol.membership import SINGLE_COPY_MODES
from replication.protocol.messages import TransferOffer
from replication.protocol.node_state import NodeState
from replication.protocol.primary import Primary
from replication.protocol.progress import Stage

OWN_REQUEST: Final = -1
"""The number of a switch that the primary began by itself, for which nobody awaits an Answer."""

SLOW_SWITCH_FACTOR: Final = 3
"""Such a switch gets this many times as long unless refused, since it may wait for a slow disk."""

REQUESTS_MAX: Final = 16
PROMOTED_STAYS: Final = (
    "this node was promoted and leads by a register of its own, in which no other node has a vote: "
    "fail back first (docs/venue/disaster-recovery.md)"
)


class Request(NamedTuple):
    """One request; `verb` is transfer, fence, unfence, degrade or set_mode."""

    number: int
    verb: str
    subject: str
    text: str
    since_ns: int


class OperatorRequests:
    """Carries out requests on the node that leads."""

    def __init__(self, state: NodeState) -> None:
        self._state = state
        self._waiting: deque[Request] = deque()
        self._version = 0  # register version that the current request proposed
        self._refusal = ""
        self.is_offered = False
        self.transfer_to = ""

    @property
    def is_idle(self) -> bool:
        """No request waits or is under way."""
        return not self._waiting

    def ask(self, request: Request) -> None:
        """Queue a request, or refuse it if REQUESTS_MAX are waiting."""
        if len(self._waiting) >= REQUESTS_MAX:
            self.answer(request.number, ok=False, text="too many requests wait")
        else:
            self._waiting.append(request)

    def hand_over(self, target: str) -> None:
        """Begin a planned switch that no operator asked for."""
        self.ask(Request(OWN_REQUEST, "transfer", target, "", self._state.now_ns))

    def on_tick(self, primary: Primary | None) -> None:
        """Carry out the first request, or refuse it when its time is over."""
        if not self._waiting:
            return
        state = self._state
        request = self._waiting[0]
        waited = state.now_ns - request.since_ns
        if request.verb == "transfer":
            self._transfer(request, primary)
        elif request.verb == "fence" and request.subject in state.register.fenced:
            self._done(ok=True, text=f"{request.subject} is fenced")
        elif request.verb == "fence" and request.subject == state.register.primary != state.me.name:
            # A node in sync takes over and fences the one that led, in one change.
            if waited > state.timing.request:
                is_open = state.change.pending is not None
                text = "this node could not take over in time" + ", and may still do" * is_open
                self._done(ok=False, text=text, is_open=is_open)
        elif primary is None:
            self._done(ok=False, text="this node does not lead")
        elif waited > state.timing.request:
            text = "the register did not answer in time"
            if self._version:
                text += "; the outcome is open"
            self._done(ok=False, text=text, is_open=bool(self._version))
        elif not self._version and state.change.pending is None and state.register_healthy:
            self._propose(request, primary)

    def progressed(self, primary: Primary | None) -> None:
        """Offer a pending switch once replication allows; after a refusal, wait for a tick."""
        if self.transfer_to and primary is not None and not self._refusal:
            self._offer(primary)

    def settled(self, version: int, *, won: bool) -> None:
        """Handle the outcome of a register change: answer if it won, else allow a retry."""
        if self._waiting and version == self._version:
            self._version = 0
            if won:
                self._done(ok=True, text=f"register version {version}")

    def refused(self, peer: str, text: str) -> None:
        """Record the target's refusal of a planned switch, so that the offer is retried."""
        if self._waiting and peer == self.transfer_to:
            self._refusal = f": {text}"
            self.is_offered = False

    def deposed(self, primary: str) -> None:
        """Finish a planned switch on losing leadership; it succeeded if its target leads."""
        if self._waiting and self._waiting[0].verb == "transfer" and self.transfer_to:
            ok = primary == self.transfer_to
            self._done(ok=ok, text=f"{primary or 'another node'} leads")

    def _propose(self, request: Request, primary: Primary) -> None:
        state = self._state
        register = state.register
        what = f"operator: {request.verb} {request.subject}".rstrip()
        if request.verb == "fence":
            if request.subject == state.me.name:
                self._done(ok=False, text="this node leads: transfer to another one first")
                return
            fenced = {**register.fenced, request.subject: request.text}
            in_sync = {n: inc for n, inc in register.in_sync.items() if n != request.subject}
            state.propose(what, fenced=fenced, in_sync=in_sync)
        elif request.verb == "unfence":
            fenced = {n: why for n, why in register.fenced.items() if n != request.subject}
            state.propose(what, fenced=fenced)
        elif request.verb == "degrade":
            left = self._answering(primary)
            if len(left) > 1:  # a peer is back; the permission would wrongly cover a later loss
                self._done(ok=False, text="nothing waits for another copy")
                return
            state.propose(what, in_sync=left, single_copy_accepted=True)
        elif request.subject in SINGLE_COPY_MODES:
            state.propose(what, on_single_copy=request.subject)
        else:
            self._done(ok=False, text=f"on_single_copy is one of {', '.join(SINGLE_COPY_MODES)}")
            return
        self._version = register.version + 1

    def _answering(self, primary: Primary) -> dict[str, int]:
        state = self._state
        in_sync = state.register.in_sync
        return {n: i for n, i in in_sync.items() if n == state.me.name or not primary.is_silent(n)}

    def _transfer(self, request: Request, primary: Primary | None) -> None:
        state = self._state
        target = request.subject
        is_patient = request.number == OWN_REQUEST and not self._refusal
        patience = state.timing.transfer * (SLOW_SWITCH_FACTOR if is_patient else 1)
        if primary is None:
            self._done(ok=False, text="this node does not lead")
        elif state.is_promoted:
            self._done(ok=False, text=PROMOTED_STAYS)
        elif not self.transfer_to:
            peer = primary.peers.get(target)
            if target not in state.register.in_sync or target == state.me.name:
                self._done(ok=False, text=f"{target} is not another member of the in-sync set")
            elif state.plan.kind(target) != "data" or peer is None:
                self._done(ok=False, text=f"{target} is not a linked data node")
            else:
                self.transfer_to = target
                state.out.append(Hold(on=True))
                self._offer(primary)
        elif state.now_ns - request.since_ns > patience:
            text = f"{target} did not take over in time; this node goes on{self._refusal}"
            self._done(ok=False, text=text, is_open=self.is_offered)
        else:
            self._offer(primary)

    # Offer only when the target holds the whole log and all of it is committed. An entry drafted
    # after the offer would exist only on this node.
    def _offer(self, primary: Primary) -> None:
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

    def _done(self, *, ok: bool, text: str, is_open: bool = False) -> None:
        request = self._waiting.popleft()
        if self.transfer_to:
            self.transfer_to = ""
            self._state.out.append(Hold(on=False))
        self.is_offered = False
        self._refusal = ""
        self._version = 0
        self.answer(request.number, ok=ok, text=text, is_open=is_open)

    def answer(self, number: int, *, ok: bool, text: str, is_open: bool = False) -> None:
        """Answer a request."""
        if number != OWN_REQUEST:
            self._state.out.append(Answer(number, ok, text, is_open))
