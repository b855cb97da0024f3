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
def test_accepted(edits):
    assert why_not_changed(plan(), plan(**edits), "a", REGISTER, {"d", "w"}) == ""


@pytest.mark.parametrize(
    ("edits", "why"),
    [
        ({"b": None, "c": ("data",)}, "are fixed"),
        ({"w": ("data",)}, "are fixed"),
        ({"d": ("replica",)}, "cannot change its kind"),
        ({"b": ("data", 1)}, "cannot return"),
        ({"b": ("data", 3)}, "stop it first"),
        ({"a": ("data", 2)}, "this node"),
    ],
)
def test_refused(edits, why):
    assert why in why_not_changed(plan(), plan(**edits), "a", REGISTER, {"b"})


def test_a_site_that_may_be_promoted_stays_until_the_voters_lead_again():
    waiting = RegisterValue("c", generation=2)
    assert "promoted" in why_not_changed(plan(), plan(d=None), "a", waiting, ())


def test_first_instances_greet_as_the_first_release_did():
    settings = LinkSettings("a", "c", ("127.0.0.1", 0), {}, instances={"b": 1, "w": 2})
    assert settings.pair_hash("b") == cluster_hash("c") != settings.pair_hash("w")
