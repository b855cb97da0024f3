"""When the next node of a cluster may be stopped, as `exctl cluster wait` judges it."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cli.commands.operations.status import register_cells
from exchange.client import ClientError, Fault
from exchange.client.cluster_view import ClusterView
from exchange.client.messages import GetStatusResponse, NodeStatus, Register


def whole() -> GetStatusResponse:
    """What the primary n1 tells of a cluster whose certificates end soon."""
    register = Register(version=5, primary="n1", in_sync={"n1": 1, "n2": 2}, healthy=True)
    nodes = [
        NodeStatus(name="n1", kind="data", may_serve=True, alarms=["certificates end"]),
        NodeStatus(name="n2", kind="data", connected=True, healthy=False),
        NodeStatus(name="arbiter", kind="arbiter", connected=True),
        NodeStatus(name="dr", kind="dr", connected=True),
    ]
    return GetStatusResponse(register=register, nodes=nodes)


def leave_sync(told: GetStatusResponse) -> None:
    del told.register.in_sync["n2"]


def fence(told: GetStatusResponse) -> None:
    leave_sync(told)
    told.register.fenced["n2"] = "upgrade"


def cut_dr(told: GetStatusResponse) -> None:
    told.nodes[3].connected = False


def lose_lease(told: GetStatusResponse) -> None:
    told.nodes[0].may_serve = False
    told.nodes[0].role = "primary"


@pytest.mark.parametrize(
    ("change", "lacking"),
    [
        (lambda _: None, []),
        (fence, []),
        (leave_sync, ["n2 is not in sync"]),
        (cut_dr, ["dr has no link to n1"]),
        (lose_lease, ["n1 leads, and takes no orders"]),
    ],
)
def test_only_what_the_loss_of_a_node_would_meet_counts(
    change: Callable[[GetStatusResponse], None], lacking: list[str]
) -> None:
    """A rolling restart for new certificates must not wait for the alarm that it ends."""
    told = whole()
    change(told)
    assert ClusterView([told], {}).lacking == lacking


def test_a_node_that_does_not_answer_is_waited_for() -> None:
    """The primary may not have missed it yet."""
    silent = {"127.0.0.1:1": ClientError(Fault("UNAVAILABLE", "NOT_REACHED", "no answer"))}
    assert ClusterView([whole()], silent).lacking == ["127.0.0.1:1 does not answer"]


def test_copies_of_a_promoted_node_are_called_what_its_register_says() -> None:
    """They have a register of their own, which is empty."""
    alone = GetStatusResponse(
        register=Register(healthy=True), nodes=[NodeStatus(name="n2", kind="data", role="joining")]
    )
    told = whole()
    assert [
        (n.role, n.in_sync) for n in ClusterView([alone, told], {}).nodes if n.name == "n2"
    ] == [("standby", True)]
    leave_sync(told)
    assert [n.role for n in ClusterView([alone, told], {}).nodes if n.name == "n2"] == ["joining"]
    assert alone.nodes[0].role == "joining"


def test_two_nodes_that_lead_in_two_generations_are_an_alarm_on_both() -> None:
    """A dr node was promoted while the old site was only cut off."""
    old, promoted = whole(), whole()
    promoted.register.generation = 2
    promoted.register.version = 1
    promoted.nodes[0].MergeFrom(NodeStatus(name="dr", kind="dr", generation=2, healthy=True))
    view = ClusterView([old, promoted], {})

    assert view.register == promoted.register
    alarms = {node.name: node.alarms[-1] for node in view.nodes if node.alarms}
    assert alarms["n1"].startswith("dr leads too")
    assert alarms["dr"].startswith("n1 leads too")
    assert not view.is_healthy


def test_one_node_speaks_for_the_cluster() -> None:
    """`exctl version` told of the arbiter, which has no engine."""
    arbiter, standby, primary = (
        GetStatusResponse(nodes=[node])
        for node in (
            NodeStatus(name="arbiter"),
            NodeStatus(name="n2", engine="native"),
            NodeStatus(name="n1", engine="native", may_serve=True),
        )
    )
    view = ClusterView([arbiter, standby, primary], {})

    assert view.foremost == primary.nodes[0]
    assert ClusterView([arbiter, standby], {}).foremost == standby.nodes[0]
    assert ClusterView([], {}).foremost is None


@pytest.mark.parametrize(
    ("asked", "why"), [("n1", "does not lead now"), ("n2", "is not among the nodes that answered")]
)
def test_the_last_primary_is_not_said_to_lead(asked: str, why: str) -> None:
    register = whole().register
    told = GetStatusResponse(register=register, nodes=[NodeStatus(name=asked, role="standby")])
    view = ClusterView([told], {})
    assert view.lacking == [f"the last known primary, n1, {why}"]
    assert (
        register_cells(register, view.primary_doubt)["primary"] == f"(last known: n1, which {why})"
    )
