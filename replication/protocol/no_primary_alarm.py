"""The text of the NO_PRIMARY alarm, which explains to an operator why no node leads."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from replication.identity import DR, PROMOTED
from replication.protocol.log_recovery import LogRecovery, why_unproven
from replication.protocol.node_state import NodeState

NO_PRIMARY_AFTER_NS: Final = 3_000_000_000
"""A takeover or an election is over within this, ns."""

WAY_OUT: Final = (
    "If it is lost for good, `exctl dr promote` continues with what the dr node has, and says "
    "what that lacks"
)
WAY_OUT_WITHOUT_DR: Final = (
    "If it is lost for good, stop the nodes, and restore a backup of the longest log that is left "
    "(`exctl backup create --config node.toml`, then `exctl backup restore`)"
)


def why_nobody_leads(state: NodeState, recovery: LogRecovery | None = None) -> str:
    """The alarm text of a data node that has heard no primary for PATIENCE."""
    register = state.register
    if recovery:
        reason = _why_log_incomplete(state, recovery)
        if reason:
            return f"no leader: {reason}"
    if state.is_promoted:
        return _why_promoted_node_waits(state)
    if not state.register_healthy:
        return (
            "no leader: the register has no quorum here; two of its three voters must run, with "
            "a link between them and their vote"
        )
    if state.is_in_sync and state.lacks_committed:
        return (
            f"no leader: the log here ends at entry {state.tail.last_index}, and entries up to "
            f"{state.committed_reported} were committed: this data directory is an old copy. "
            f"Start another data node that has the newer entries. {_way_out(state)}"
        )
    if state.is_clock_wrong and (state.is_in_sync or not register.version):
        return (
            "no leader: this node's clock differs from the other voters', and a wrong time would "
            "expire orders and run schedules for good. Correct the wrong clock. If this one is "
            "right, restart this node with clock.max_offset_ms = 0"
        )
    if not register.version:
        return _why_register_uninitialized(state)
    if state.is_in_sync or not register.in_sync:
        return "no leader"
    return _why_no_member_leads(state)


def why_takeover_waits(state: NodeState) -> str:
    """The alarm text of a node that delays a takeover, because it has made many in vain."""
    primary = state.register.primary
    return (
        f"no leader: the link to {primary} keeps failing, and this node could acknowledge nothing "
        f"without a second copy, so it waits before it takes over. Repair {primary} or its link. "
        f"If it is lost, `exctl cluster fence {primary} --reason lost` makes this node lead at once"
    )


def _way_out(state: NodeState) -> str:
    """What this layout can do if the only complete copy is lost."""
    has_dr_node = any(node.kind == DR for node in state.plan.nodes)
    return WAY_OUT if has_dr_node else WAY_OUT_WITHOUT_DR


def _why_no_member_leads(state: NodeState) -> str:
    """The alarm text of a node outside the in-sync set, which says what became of the members."""
    register = state.register
    incarnations = {state.me.name: state.me.incarnation}
    for name, link in state.links.items():
        if link.hello:
            incarnations[name] = link.hello.incarnation
    intact = [name for name, listed in register.in_sync.items() if incarnations.get(name) == listed]
    if any(state.plan.kind(name) == DR for name in intact):
        missing = _join_names(name for name in register.in_sync if name not in intact)
        return (
            "no leader: this node leads once it has caught up from the dr node, which is in sync. "
            f"If that takes too long, start {missing}, or run `exctl dr promote`"
        )
    if intact:
        names = _join_names(intact)
        return f"no leader: {names} has everything; its alarms and its log say why it waits"
    emptied = [name for name in register.in_sync if name in incarnations]
    if emptied:
        return (
            "no leader: what was acknowledged is complete only in the former data directory of "
            f"{_join_names(emptied)}, which came back without it: start it with that one. "
            f"{_way_out(state)}"
        )
    return (
        f"no leader: what was acknowledged is complete only on {_join_names(register.in_sync)}, "
        f"which does not answer: start it with its data. {_way_out(state)}"
    )


def _why_log_incomplete(state: NodeState, recovery: LogRecovery) -> str:
    if not state.register.version and recovery.knows_of_a_loss:
        return f"the register is new, and {why_unproven(state.tail.last_index)}"
    if not state.register.version and recovery.lacks_commits_of_dr:
        return "the dr node has the longest log: `exctl dr promote` continues with it"
    may_recover = state.register_healthy and state.is_in_sync and not state.is_clock_wrong
    if state.doubt and may_recover:
        obstacle = recovery.obstacle()
        if obstacle:
            return f"the log here may have lost entries after {state.doubt.after}, and {obstacle}"
    return ""


def _why_promoted_node_waits(state: NodeState) -> str:
    data_nodes = state.plan.data_nodes()
    if state.lacks_committed:
        return (
            f"no leader: this node was promoted, its log ends at entry {state.tail.last_index}, "
            f"and entries up to {state.committed_reported} were committed: this data directory is "
            f"an old copy. Start it with its own; {_give_up_advice(state)}"
        )
    if any(link.is_answered for link in state.links.values()):
        return "no leader"
    return (
        "no leader: this node was promoted and had other copies beside it, and none of "
        f"{_join_names(data_nodes)} answers: they may have gone on without it. It leads once one "
        "of them answers. If they are lost, or to do without them, `exctl dr promote` continues "
        "here alone"
    )


def _why_register_uninitialized(state: NodeState) -> str:
    silent = [
        name
        for name in state.required_peers()
        if name not in state.links or not state.links[name].hello
    ]
    if not silent:
        return _why_no_log_qualifies(state)
    text = f"no leader: the register is new, and begins once {_join_names(silent)} is heard"
    if state.plan.kind(silent[-1]) != DR:
        return text
    return (
        f"{text}: in generation {state.me.generation} the dr node may lead, or have the longest "
        f"log. Start it; {_give_up_advice(state)}"
    )


def _give_up_advice(state: NodeState) -> str:
    return (
        "if it is lost for good, and off (cut off alone, it takes orders all the same), write "
        f"`given_up = {state.me.generation}` under [cluster] into every node.toml and restart the "
        "nodes: they continue with the longest log that is left"
    )


def _why_no_log_qualifies(state: NodeState) -> str:
    """Why the register is still uninitialized although all required peers have sent a Hello."""
    links = [state.links[name] for name in state.required_peers()]
    hellos = [link.hello for link in links if link.hello]
    for hello in hellos:
        if hello.kind == PROMOTED:
            return (
                f"no leader: {hello.name} was promoted and is to lead; its alarms and its log say "
                "why it waits"
            )
    if not state.may_initialize_register:
        return (
            "no leader: the register is new, and what was acknowledged may be complete only on "
            f"the node that was promoted. Start it with its data; {_give_up_advice(state)}"
        )
    for hello in hellos:
        if hello.kind == DR and hello.last_index > state.tail.last_index:
            return (
                f"no leader: the dr node {hello.name} has the longest log: `exctl dr promote` "
                "continues with it"
            )
        if state.diverges_from(hello):
            return (
                f"no leader: the log of {hello.name} diverges from the one here, and the register "
                "that knew which was committed is gone. Keep the one whose last entry has the "
                "higher epoch (`exctl journal dump`): set the directory of the other one aside "
                "and start that node empty"
            )
    return "no leader"


def _join_names(names: Iterable[str]) -> str:
    return " and ".join(names)
