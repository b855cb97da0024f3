"""Which edits of the node list a running node takes."""

from __future__ import annotations

import pytest

from replication.identity import ClusterPlan, PeerPlan
from replication.links.frames import cluster_hash
from replication.links.tls import LinkSettings
from replication.protocol.reconfiguration import why_not_changed
from replication.register import RegisterValue

NODES = {"a": ("data",), "b": ("data", 2), "w": ("arbiter",), "d": ("dr",)}
REGISTER = RegisterValue("c", version=3, primary="a", in_sync={"a": 1, "b": 1})


def plan(**edits):
    return ClusterPlan(tuple(PeerPlan(name, *row) for name, row in (NODES | edits).items() if row))


@pytest.mark.parametrize(
    "edits",
    [{"r": ("replica",)}, {"d": None, "e": ("dr",)}, {"b": ("data", 3)}, {"w": ("arbiter", 2)}],
)
def test_permitted_node_list_edits_are_accepted(edits):
    assert why_not_changed(plan(), plan(**edits), "a", REGISTER, {"d", "w"}) == ""


@pytest.mark.parametrize(
    ("edits", "why"),
    [
        ({"b": None, "c": ("data",)}, "are fixed"),
        ({"w": ("dr",)}, "are fixed"),
        ({"w": ("data",), "b": ("arbiter", 2)}, "stays a data node"),
        ({"d": ("replica",)}, "cannot change its kind"),
        ({"b": ("data", 1)}, "cannot return"),
        ({"b": ("data", 3)}, "stop it first"),
        ({"a": ("data", 2)}, "this node"),
    ],
)
def test_unsafe_node_list_edits_are_refused_with_a_reason(edits, why):
    assert why in why_not_changed(plan(), plan(**edits), "a", REGISTER, {"b"})


def test_a_node_may_learn_of_a_conversion_after_the_former_arbiter_is_in_sync():
    register = RegisterValue("c", version=9, primary="w", in_sync={"w": 1, "b": 1})
    assert why_not_changed(plan(), plan(w=("data",)), "a", register, {"b", "w"}) == ""
    assert "stop it first" in why_not_changed(plan(), plan(w=("data", 2)), "a", register, {"w"})
    assert "restart it" in why_not_changed(plan(), plan(w=("data",)), "w", REGISTER, {"a"})


def test_a_possibly_promoted_dr_node_cannot_be_removed_before_failback():
    waiting = RegisterValue("c", generation=2)
    assert "promoted" in why_not_changed(plan(), plan(d=None), "a", waiting, ())


def test_instance_one_keeps_the_original_greeting_hash():
    settings = LinkSettings("a", "c", ("127.0.0.1", 0), {}, instances={"b": 1, "w": 2})
    assert settings.pair_hash("b") == cluster_hash("c") != settings.pair_hash("w")
