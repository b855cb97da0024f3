"""One node's protocol state without a cluster, to test a role at exact times and log positions.

A node's name decides its kind and its incarnation. The timing is the default one. Unless a test
says otherwise, a leads in epoch 3, a and b are in sync, and every log has five entries.
"""

from __future__ import annotations

from functools import reduce

from msgspec.structs import replace

from replication.identity import SCHEMA_VERSION, ClusterPlan, PeerPlan, ReplicaIdentity
from replication.protocol import messages as m
from replication.protocol.effects import SendMessage
from replication.protocol.node_state import LinkHandshake, NodeState, StoredReplicaState, never
from replication.protocol.primary import Primary
from replication.protocol.timing import MS, ReplicationTiming
from replication.register import RegisterValue
from storage.format import GENESIS_DIGEST, next_chain_digest
from storage.memory import MemoryJournal

START = 1_000_000 * MS
KINDS = dict.fromkeys("abc", "data") | {"d": "dr", "e": "dr", "r": "replica", "x": "arbiter"}
OTHER_DIGEST = b"?" * 16


def entry(index):
    """Ten bytes."""
    return b"entry %4d" % index


def digest_at(index):
    return reduce(next_chain_digest, map(entry, range(1, index + 1)), GENESIS_DIGEST)


def members(names):
    return {name: ord(name) for name in names}


def journal_of(entries, pruned=0):
    journal = MemoryJournal()
    journal.append([(index, entry(index)) for index in range(1, entries + 1)])
    journal.delete_prefix(pruned + 1)
    return journal


def plan_of(nodes):
    return ClusterPlan(tuple(PeerPlan(name, KINDS[name]) for name in nodes))


def identity_of(name, generation=1):
    return ReplicaIdentity("c1", generation, name, KINDS[name], ord(name), 1, "1.0.0")


def register_of(in_sync="ab", **fields):
    return replace(RegisterValue("c1", 1, 7, 3, "a", members(in_sync)), **fields)


def node_state(name="a", *, nodes="abd", entries=5, pruned=0, committed=0, **register):
    value = register_of(**register)
    state = NodeState(
        identity_of(name, value.generation),
        plan_of(nodes),
        journal_of(entries, pruned),
        StoredReplicaState(value.epoch, committed),
        timing=ReplicationTiming(),
        now_ns=START,
        chance=never,
    )
    state.register = value
    state.register_known = state.register_healthy = True
    state.primary, state.epoch = value.primary, value.epoch
    return state


def hello_of(name, last=5, **fields):
    hello = m.Hello(
        SCHEMA_VERSION, "1.0.0", name, KINDS[name], ord(name), boot_id=1, promised=0,
        is_primary=False, base_index=0, last_index=last, last_digest=digest_at(last), committed=0,
        wants_reply=False, why="",
    )  # fmt: skip
    return replace(hello, **fields)


def connect(state, name, last=5, **fields):
    """Add a link on which the peer has sent its Hello, and return that."""
    hello = hello_of(name, last, **fields)
    state.links[name] = LinkHandshake(1, state.now_ns, hello, state.now_ns)
    return hello


def lead(state, health=None, **log_ends):
    """A primary whose followers are streaming, with logs that end at the given entries."""
    state.boots_at_takeover = dict.fromkeys(KINDS, 1)
    primary = Primary(state, health)
    for name, last in log_ends.items():
        primary.on_hello(name, connect(state, name, last))
        ack(state, primary, name, last)
    state.out.clear()
    return primary


def ack(state, primary, name, index):
    """A follower has flushed up to `index`, and answers a heartbeat that was sent just now."""
    sync_id = primary.peers[name].sync_id
    primary.on_ack(name, m.Ack(sync_id, index, state.tail.digest(index), state.now_ns, 0))


def append(state, count=1, *, flush=True):
    for _ in range(count):
        index = state.tail.last_index + 1
        state.tail.push(index, entry(index))
    if flush:
        state.tail.flushed(state.tail.last_index, state.tail.last_digest)


def at(state, ms, ns=0):
    """Set the clock to this long after the start."""
    state.now_ns = START + ms * MS + ns


def take(state, kind=object):
    """The pending effects of one kind. All effects are discarded."""
    effects, state.out = state.out, []
    return [effect for effect in effects if isinstance(effect, kind)]


def sent(state, kind=m.Message):
    """The peer and body of each pending message of one kind. All effects are discarded."""
    messages = [(effect.peer, effect.envelope.body) for effect in take(state, SendMessage)]
    return [(peer, body) for peer, body in messages if isinstance(body, kind)]


def receivers(state, kind):
    return "".join(peer for peer, _ in sent(state, kind))


def proposed(state):
    """The register value that the node has proposed, or None."""
    return state.change.pending and state.change.pending.new
