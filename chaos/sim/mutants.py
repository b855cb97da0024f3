"""Known bugs, put back on purpose: the checkers must find each (invariant I14).

A mutant patches the code under test or the simulated shell for one run, or edits the source of
the native log machine.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, reduce
from typing import TYPE_CHECKING, Any, NamedTuple
from unittest.mock import patch

from msgspec import structs

from chaos.sim.edited_machine import Edit, edited_machine
from chaos.sim.shape import DAMAGE_SEEDS, PROMOTION_SEEDS, REPORT_SEEDS
from chaos.sim.world import World
from exchange.engine.build import AUTO, build_engine
from exchange.engine.port import Engine
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.engine import ReferenceEngine
from exchange.engine.reference.orders import cancel, new_order, replace
from exchange.feeds.index.event_index import EventIndex
from exchange.model.wire.codec import CommandRecord
from exchange.native.loop import LOOP
from replication.protocol import roles
from replication.protocol.effects import Committed
from replication.protocol.epoch_fencing import Standing
from replication.protocol.follower import Follower
from replication.protocol.follower_progress import FollowerProgress
from replication.protocol.in_sync_set import InSyncSetManager
from replication.protocol.log_recovery import LogRecovery
from replication.protocol.log_stream import LogStream
from replication.protocol.messages import Append, Envelope, Hello
from replication.protocol.native_grant import GrantManager
from replication.protocol.node_state import NodeState, never
from replication.protocol.primary import Primary
from replication.protocol.replica import Replica
from replication.protocol.takeover import Takeover
from replication.repair import copies
from replication.repair.directory import DirectoryRepair
from replication.repair.event_copier import EventCopier
from storage import journal, wal_scan
from storage.format import next_chain_digest

if TYPE_CHECKING:
    from chaos.sim.node import SimNode

Patch = tuple[object, str, Any]


class Mutant(NamedTuple):
    """One bug.

    Attributes:
        name: as the command line has it.
        what: in words.
        patches: (where, attribute, replacement), in force during a run.
        prepare: damages a simulated node.
        make_engine: another engine.
        provoked_by: the fault that brings it out; injected more often.
        first_seed: of those that can show it.
    """

    name: str
    what: str
    patches: tuple[Patch, ...] = ()
    damage: Callable[[SimNode], None] | None = None
    make_engine: Callable[[World], Engine] | None = None
    provoked_by: str = ""
    first_seed: int = 0

    @contextmanager
    def installed(self) -> Iterator[None]:
        """The bug is there, inside."""
        with ExitStack() as stack:
            for where, attribute, replacement in self.patches:
                stack.enter_context(patch.object(where, attribute, replacement))
            yield

    @property
    def needs_grants(self) -> bool:
        """Whether only a native run can show it. No other sends a follower wrong frames."""
        patched = {where for where, _, _ in self.patches}
        return self.name in MACHINE_EDITS or bool(patched & {GrantManager, Follower})

    def machine(self) -> type[LOOP.ReplicationMachine]:
        """The class of the native log machine."""
        edit = MACHINE_EDITS.get(self.name)
        return edited_machine(edit) if edit else LOOP.ReplicationMachine

    def prepare(self, node: SimNode) -> None:
        """Damage a node before it starts."""
        if self.damage is not None:
            self.damage(node)

    def engine(self, world: World, node: str) -> Engine:
        """A new engine for a node.

        One node has the reference engine, the others the one that is built here: they give the same
        bytes, so that a seed is the same everywhere, and every digest compares the two. Patches are
        of the reference engine's code.
        """
        if self.make_engine is not None:
            return self.make_engine(world)
        return ReferenceEngine() if self.patches or node == REFERENCE_NODE else _built_here()()


REFERENCE_NODE = "b"


@cache
def _built_here() -> type[Engine]:
    return type(build_engine(AUTO))


NO_MUTANT = Mutant("none", "the code as it is")


def _no_fsync(node: SimNode) -> None:
    node.syncs = False
    node.disk.syncs = False


def _promise_in_memory(node: SimNode) -> None:
    node.promise_is_durable = False


def _truncating_start(node: SimNode) -> None:
    node.truncates_at_start = True


def _commit_when_flushed_here(self: Primary) -> None:
    state = self._state
    if state.tail.durable_index > state.committed:
        state.committed = state.tail.durable_index
        state.out.append(Committed(state.committed))


def _every_epoch_is_welcome(state: NodeState, peer: str, _envelope: Envelope) -> Standing:
    return Standing.CURRENT if state.primary == peer else Standing.NEWER


_on_hello = Primary.on_hello


def _no_higher_epoch(self: Primary, name: str, hello: Hello) -> None:
    _on_hello(self, name, structs.replace(hello, promised=0))


def _agree_on_what_is_committed(self: LogStream, peer: FollowerProgress, hello: Hello) -> None:
    peer.hello = hello
    peer.match = 0
    self._sync_at(peer, min(hello.committed, self._state.tail.last_index))


_propose = InSyncSetManager._propose  # noqa: SLF001 - the bug lives inside


def _shrink_at_once(self: InSyncSetManager, what: str, in_sync: dict[str, int]) -> None:
    state = self._state
    shrinks = len(in_sync) < len(state.register.in_sync)
    _propose(self, what, in_sync)
    if shrinks and state.change.pending is not None:
        state.register = structs.replace(state.register, in_sync=in_sync)
        self._primary.advance()


def _one_below_the_join_index(self: Primary) -> int:
    return max(self._state.committed, self.inherited_index) - 1


_on_append = Follower.on_append


def _trust_the_entries(self: Follower, message: Append) -> None:
    digest = reduce(next_chain_digest, message.entries, message.prev_digest)
    _on_append(self, structs.replace(message, last_digest=digest))


def _only_data_nodes_are_heard(self: NodeState) -> list[str]:
    return [name for name in self.plan.data_nodes() if name != self.me.name]


class _StutteringEngine(ReferenceEngine):
    """Carries out a command a second time, now and then, on this node only."""

    def __init__(self, world: World) -> None:
        super().__init__()
        self._world = world

    def _run(self, out: Emitter, record: CommandRecord) -> None:
        super()._run(out, record)
        if self._world.odds(1):
            super()._run(out, record)


def _never_a_repeat(*_arguments: object) -> bool:
    return False


_NO_MEMORY = tuple(
    (module, "answer_repeat", _never_a_repeat) for module in (new_order, cancel, replace)
)

_review, _why_not = GrantManager.review, GrantManager.why_not


# Several recalls guard a promise and a proposal, and any one of them is enough. These two mutants
# drop them all, until the register answers.
def _no_recall_within(where: type, method: str) -> tuple[Patch, ...]:
    original = getattr(where, method)

    def unguarded(self: Any, *arguments: Any) -> None:
        with patch.object(self._state, "recall", never):
            original(self, *arguments)

    def why_not(self: GrantManager) -> str:
        why = _why_not(self)
        is_pending = self.is_granted and self._state.change.pending is not None
        return "" if is_pending or why == "a node is joining" else why

    return (where, method, unguarded), (GrantManager, "why_not", why_not)


def _only_the_lease_is_renewed(self: GrantManager) -> None:
    _review(self)
    if self._machine and not self._roles.primary:
        self._machine.renew(0, 0, 0)


MACHINE_EDITS: dict[str, Edit] = {
    "native-early-ack": ("flushed_by_all = std::min(flushed_by_all, peer.match_index);", ";"),
    "native-one-ack-is-enough": (
        "std::min(flushed_by_all, peer.match_index)",
        "std::min(flushed_by_all, peers_[0].match_index)",
    ),
    "native-commit-before-flush": (
        "flushed_by_all = durable_index_;",
        "flushed_by_all = last_index_;",
    ),
    "native-ack-before-flush": (
        "primary.is_heard = true;",
        "primary.is_heard = true; flushed(last_index_, last_digest_);",
    ),
    "native-follower-commits-all": ("std::min(message->committed, last_index_)", "last_index_"),
    "native-no-epoch-check": ("!frame.starts_with(envelope_)", "frame.size() < envelope_.size()"),
    "native-no-end": ("if (is_active()) end_reason_ =", "if (false) end_reason_ ="),
    "native-flush-after-end": ("if (!is_active()) return;", ""),
    "native-frame-after-end": ("if (!is_active()) return false;", ""),
    "native-no-ack-digest": ("ack->durable_digest != expected_digest.view()", "false"),
    "native-no-previous-digest": ("message->prev_digest != last_digest_.view()", "false"),
    "native-no-append-digest": ("digests.back().view() != message->last_digest", "false"),
    "native-no-ack-sync-id": ("ack->sync_id != follower.sync_id", "false"),
    "native-no-append-sync-id": ("message->sync_id != primary.sync_id", "false"),
}

MUTANTS: dict[str, Mutant] = {
    mutant.name: mutant
    for mutant in (
        Mutant(
            "no-fsync",
            "what is not flushed is reported as flushed",
            damage=_no_fsync,
            provoked_by="power loss of all",
        ),
        Mutant(
            "early-ack",
            "acknowledged when flushed on the primary alone",
            ((Primary, "advance", _commit_when_flushed_here),),
        ),
        Mutant(
            "truncate-by-commit",
            "a node that starts drops what it does not know as committed",
            damage=_truncating_start,
        ),
        Mutant(
            "no-epoch-check",
            "messages of any epoch are obeyed",
            (
                (roles, "standing", _every_epoch_is_welcome),
                (Primary, "on_hello", _no_higher_epoch),
            ),
            provoked_by="deposed in the dark",
        ),
        Mutant("no-dedup", "a repeated cl_ord_id is a new order", _NO_MEMORY),
        Mutant(
            "double-apply",
            "one node carries out a command twice",
            make_engine=_StutteringEngine,
        ),
        Mutant(
            "truncate-matching",
            "a follower's tail is dropped although it matches, and sent again (E3)",
            ((LogStream, "begin", _agree_on_what_is_committed),),
        ),
        Mutant(
            "promise-in-memory",
            "the promise to refuse older epochs is not stored",
            damage=_promise_in_memory,
            provoked_by="deposed in the dark",
        ),
        Mutant(
            "old-copy-leads",
            "a node whose log ends before what was committed may lead",
            ((NodeState, "lacks_committed", property(lambda _: False)),),
            provoked_by="old copy",
        ),
        Mutant(
            "shrink-at-once",
            "a member is left out before the register has committed it",
            ((InSyncSetManager, "_propose", _shrink_at_once),),
            provoked_by="split pair",
        ),
        Mutant(
            "joiner-lacks-one",
            "a node joins the in-sync set without the last committed entry",
            ((Primary, "join_index", property(_one_below_the_join_index)),),
        ),
        Mutant(
            "no-append-digest",
            "a follower stores entries that do not give the digest they came with",
            ((Follower, "on_append", _trust_the_entries),),
        ),
        Mutant(
            "beside-a-promoted-one",
            "a new register begins without the dr node that was promoted",
            ((NodeState, "required_peers", _only_data_nodes_are_heard),),
            first_seed=PROMOTION_SEEDS,
        ),
        Mutant(
            "leads-unasked",
            "a promoted node that starts again leads although the others may be without it",
            ((Takeover, "_has_peer_consent", property(lambda _: True)),),
            first_seed=PROMOTION_SEEDS,
        ),
        Mutant(
            "damage-is-the-end",
            "the first unreadable frame of the write-ahead log is taken for its end",
            (
                (wal_scan, "_durable", lambda *_: {}),
                (wal_scan, "_is_end_damaged", lambda *_: False),
                (journal, "add_doubt", lambda *_: None),
            ),
            first_seed=DAMAGE_SEEDS.start,
        ),
        Mutant(
            "leads-in-doubt",
            "a node that cannot prove its tail whole leads without hearing another copy",
            ((LogRecovery, "obstacle", lambda _: ""),),
            first_seed=DAMAGE_SEEDS.start,
        ),
        Mutant(
            "old-damage-stays",
            "an entry before the snapshot is neither repaired nor skipped for a follower",
            ((copies, "patch_verified", lambda *_: 0), (Replica, "skip_damaged", lambda *_: None)),
            first_seed=DAMAGE_SEEDS.start,
        ),
        Mutant(
            "no-mutual-repair",
            "a node that cannot start serves no copies",
            ((DirectoryRepair, "serve", lambda *_: None),),
            first_seed=DAMAGE_SEEDS.start,
        ),
        Mutant(
            "history-from-snapshot",
            "a node that joins by a snapshot has events only from there on",
            (
                (EventCopier, "fetch", lambda *_: None),
                (EventCopier, "expected_from", lambda _, first_seq: first_seq),
            ),
            first_seed=REPORT_SEEDS.start,
        ),
        Mutant(
            "gone-while-copied",
            "a primary calls events gone that it is still copying",
            ((EventIndex, "expected_first_seq", EventIndex.first_seq),),
            first_seed=REPORT_SEEDS.start + 50,  # Few seeds read during a copy.
        ),
        Mutant(
            "grant-outlasts-promise",
            "a standby's machine goes on acknowledging after the promise of a takeover",
            _no_recall_within(Takeover, "_propose_takeover"),
        ),
        Mutant(
            "grant-outlasts-proposal",
            "a primary's machine goes on committing without a joiner that was proposed",
            _no_recall_within(InSyncSetManager, "_propose_join"),
        ),
        Mutant(
            "grant-not-renewed",
            "a standby's machine does not learn what its Acks repeat",
            ((GrantManager, "review", _only_the_lease_is_renewed),),
        ),
        *(Mutant(name, f"{new!r} for {old!r}") for name, (old, new) in MACHINE_EDITS.items()),
    )
}
