"""The replication handshake: build a Hello, and accept or refuse a peer's.

Refusing a peer does not stop this node.
"""

from __future__ import annotations

from typing import NamedTuple

from replication.identity import DR, PROMOTED, SCHEMA_VERSION, compatible, newest_rules
from replication.protocol.messages import Envelope, Hello
from replication.protocol.node_state import NodeState

GENERATION_OLD = "GENERATION_OLD"
"""Also the halt code of a node that sees a newer generation. It must not restart itself."""

GIVEN_UP = "GENERATION_GIVEN_UP"
"""Refusal and halt code for a promoted node that the cluster has continued without."""

CODES = (
    "WRONG_CLUSTER",
    "SCHEMA_VERSION",
    "SOFTWARE_VERSION",
    "ENGINE_VERSION",
    "NAME_MISMATCH",
    "SAME_NAME",
    "UNKNOWN_NODE",
    "KIND_MISMATCH",
    GENERATION_OLD,
    GIVEN_UP,
    "FENCED",
)
"""Every code of a refusal; an alarm of that name ends when the peer is accepted again."""


class HelloRefusal(NamedTuple):
    """The code and text with which a peer's replication Hello is refused."""

    code: str
    text: str


def build_hello(state: NodeState, *, wants_reply: bool, leads: bool, why: str) -> Hello:
    """Build a Hello with this node's identity and log position."""
    me = state.me
    tail = state.tail
    return Hello(
        schema=SCHEMA_VERSION,
        software=me.software,
        name=me.name,
        kind=PROMOTED if state.is_promoted else me.kind,
        incarnation=me.incarnation,
        boot_id=me.boot_id,
        promised=state.promised,
        is_primary=leads,
        base_index=tail.base_index,
        last_index=tail.last_index,
        last_digest=tail.last_digest,
        committed=state.committed,
        wants_reply=wants_reply,
        why=why,
        engine_version=me.engine_version,
    )


def given_up(state: NodeState, peer: str, envelope: Envelope, hello: Hello) -> HelloRefusal | None:
    """Refuse an abandoned promoted node or a follower of it; None for any other peer.

    A promotion is abandoned if `given_up` covers its generation, or if the voters have initialized
    their register in it, which they never do alongside a promoted node.
    """
    generation = envelope.generation
    own_generation = state.me.generation
    only_peer_is_promoted = hello.kind == PROMOTED and not state.is_promoted
    is_given_up_by_operator = generation <= state.plan.given_up and (
        only_peer_is_promoted or generation > own_generation
    )
    is_superseded_by_register = (
        only_peer_is_promoted and generation == own_generation and state.register.version
    )
    if not (is_given_up_by_operator or is_superseded_by_register):
        return None
    return HelloRefusal(
        GIVEN_UP,
        f"{peer} belongs to generation {generation}, which a promotion began: the cluster went on "
        "without the node that was promoted",
    )


def check_hello(
    state: NodeState, peer: str, envelope: Envelope, hello: Hello
) -> HelloRefusal | None:
    """Validate a peer's Hello; return the reason to refuse it, or None to accept it."""
    me = state.me
    if envelope.cluster != me.cluster_hash:
        return HelloRefusal(
            "WRONG_CLUSTER",
            f"{peer} belongs to a different cluster than {me.cluster_id!r}: check cluster_id and "
            "the data directory of both",
        )
    if hello.schema != SCHEMA_VERSION:
        return HelloRefusal(
            "SCHEMA_VERSION",
            f"{peer} speaks schema {hello.schema}, this node {SCHEMA_VERSION}: run the same "
            "release on both",
        )
    if not compatible(me.software, hello.software):
        return HelloRefusal(
            "SOFTWARE_VERSION",
            f"{peer} runs {hello.software}, this node {me.software}: different major versions do "
            "not replicate; upgrade the older node",
        )
    peer_newest_rules = newest_rules(hello.software, hello.engine_version)
    own_newest_rules = newest_rules(me.software, me.engine_version)
    if max(hello.engine_version, me.engine_version) > min(peer_newest_rules, own_newest_rules):
        return HelloRefusal(
            "ENGINE_VERSION",
            f"{peer} has the rules of engine version {hello.engine_version}, this node those of "
            f"{me.engine_version}: they would make different states of one log. Run the same "
            "release on both",
        )
    if hello.name != peer:
        return HelloRefusal(
            "NAME_MISMATCH",
            f"the certificate says {peer!r}, the node calls itself {hello.name!r}: use the "
            "identity that was made for this node",
        )
    if peer == me.name:
        return HelloRefusal("SAME_NAME", f"another node calls itself {peer!r} like this one")
    listed_kind = state.plan.kind(peer)
    claimed_kind = DR if hello.kind == PROMOTED else hello.kind
    if listed_kind != claimed_kind:
        return HelloRefusal(
            "KIND_MISMATCH" if listed_kind else "UNKNOWN_NODE",
            f"{peer} calls itself a {hello.kind} node; [[cluster.nodes]] here says {listed_kind!r}",
        )
    if envelope.generation < me.generation:
        return HelloRefusal(
            GENERATION_OLD,
            f"{peer} belongs to generation {envelope.generation}, the cluster to {me.generation}: "
            "DR was promoted meanwhile. Set its data directory aside, write `generation = "
            f"{me.generation}` into its node.toml and start it: it catches up as a new copy",
        )
    # A promoted node that is waiting to lead again needs answers from fenced peers too.
    waits_to_lead_again = state.is_promoted and state.primary != me.name
    if peer in state.register.fenced and not waits_to_lead_again:
        reason = state.register.fenced[peer]
        remedy = f"`exctl cluster unfence {peer}` admits it"
        return HelloRefusal("FENCED", f"{peer} is fenced ({reason}); {remedy}")
    return None
