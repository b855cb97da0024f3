"""What a node tells when it is asked to switch, or of the dr node in its place."""

from __future__ import annotations

from concurrent.futures import Future
from types import SimpleNamespace
from unittest import mock

import pytest

from exchange.node.cluster import operator_actions
from exchange.node.cluster.operator_actions import OperatorActions, dr_of_peer
from replication.protocol.disaster_recovery import ReplicationLag
from replication.protocol.replica_status import PeerStatus
from replication.register import RegisterValue

BEHIND = ReplicationLag(entries=5, size=700, ns=1_000_000)


@pytest.mark.parametrize(
    ("linked", "lag", "told"),
    [
        (True, BEHIND, "at most 5 entries"),
        (True, None, "not known to this node: ask the primary or the dr node"),
        (False, None, "not known while the dr node is not connected: ask the dr node itself"),
    ],
    ids=["primary", "standby", "not connected"],
)
def test_the_loss_is_told_or_who_knows_it(
    linked: bool, lag: ReplicationLag | None, told: str
) -> None:
    peer = PeerStatus("dr", "dr", linked, "", 90, 89, lag, 40_000_000, in_sync=False)

    assert dr_of_peer(peer, "127.0.0.1:4", 95, 1).loss_bound == told


async def test_a_switch_is_answered_with_the_register_after_it() -> None:
    """The new primary is heard of before the register has brought the change here."""
    before = RegisterValue("c", version=7, epoch=3, primary="n1", in_sync={"n1": 1, "n2": 1})
    after = RegisterValue("c", version=8, epoch=4, primary="n2", in_sync={"n1": 1, "n2": 1})
    done: Future[tuple[bool, str]] = Future()
    done.set_result((True, "n2 leads"))
    replicator = mock.Mock(pause="", ask=mock.Mock(return_value=done))
    looks = [before, before, before, after]
    replicator.status = lambda: SimpleNamespace(register=looks.pop(0) if looks[1:] else looks[0])
    nodes = SimpleNamespace(data_names=("n1", "n2"), api_of=lambda name: name)
    with mock.patch.object(operator_actions, "cluster_of", return_value=nodes):
        desk = OperatorActions(mock.Mock(node_name="n1"), replicator, mock.Mock(), mock.Mock())
    told = await desk.transfer("n2", "drill", validate_only=False)

    assert (told.primary, told.epoch) == ("n2", 4)
