"""A promoted node that starts again: it leads unless the others may have gone on without it."""

from __future__ import annotations

from collections import deque

from msgspec import structs

from replication.identity import ClusterPlan, PeerPlan
from replication.protocol import effects as e
from replication.protocol.handshake import GENERATION_OLD, GIVEN_UP
from replication.protocol.timing import MS
from replication.register import RegisterValue
from tests.replication.lab import Lab
from tests.replication.protocol.test_no_primary_alarm import alarm_of, set_back
from tests.replication.protocol.test_promoted import leaders, promoted


def start_promoted(lab: Lab) -> None:
    """Restart d with its data, as a previously promoted node."""
    lab["d"].kind = "data"
    lab.restart("d")


def give_up(lab: Lab, generation: int) -> None:
    """Set `given_up` in the configuration of nodes that start from now on."""
    lab.plan = ClusterPlan(lab.plan.nodes, lab.plan.on_single_copy, generation)


def test_the_only_copy_leads_again_by_itself() -> None:
    """With the main site lost, the promoted node must recover from a power cut unattended."""
    lab = promoted()
    for name in ("a", "b", "d"):
        lab.kill(name)
    only = {"d": lab["d"].incarnation}
    lab.own["d"] = structs.replace(lab.own["d"], in_sync=only, single_copy_accepted=True)
    start_promoted(lab)
    lab.run(900)
    assert leaders(lab) == []  # peers have one second to object
    lab.run(200)
    assert leaders(lab) == ["d"]


def test_a_restarted_promoted_node_with_followers_waits_for_one() -> None:
    """Only they know whether an operator has given it up."""
    lab = promoted()
    for name in ("d", "a", "b"):
        lab.kill(name)
    start_promoted(lab)
    lab.run(10_000)
    assert leaders(lab) == []
    assert "none of a and b answers" in alarm_of(lab["d"])
    lab.restart("b")
    lab.run(500)
    assert leaders(lab) == ["d"]


def test_degrade_lets_a_promoted_node_restart_alone() -> None:
    lab = promoted()
    lab.kill("a")
    lab.kill("b")
    lab.run(2_000)
    assert "it waits for another node" in lab["d"].replica.status(lab.now).alarms["COPIES"]
    lab.ask("d", "degrade")
    lab.run(100)
    assert "it waits for" not in lab["d"].replica.status(lab.now).alarms["COPIES"]
    lab.kill("d")
    start_promoted(lab)
    lab.run(1_100)
    assert leaders(lab) == ["d"]


def test_a_promoted_node_restored_from_an_old_copy_raises_an_alarm() -> None:
    """The other nodes have more entries, so the cluster must continue from them."""
    lab = promoted()
    lab.write(5)
    lab.run(200)
    lab.kill("d")
    entries = lab["a"].entries()
    set_back(lab, "d", entries[:-5], len(entries) - 5)
    start_promoted(lab)
    lab.run(5_000)
    assert leaders(lab) == []
    assert "an old copy. Start it with its own; if it is lost for good, and" in alarm_of(lab["d"])


def test_a_second_promotion_leads_alone_and_supersedes_the_other_nodes() -> None:
    lab = promoted()
    for name in ("d", "a", "b"):
        lab.kill(name)
    start_promoted(lab)
    lab.run(4_000)
    d = lab["d"]
    assert not d.replica.why_not_promoted(lab.now)
    d.perform(d.replica.promote_dr(lab.now, 1))
    assert leaders(lab) == ["d"]
    assert d.replica.register.generation == lab.generation == 3
    lab.generation = 2
    lab.restart("a")
    lab.run(100)
    assert lab["a"].halted == GENERATION_OLD


def test_promotion_is_refused_during_a_pending_takeover() -> None:
    """Two changes of its own register at once: the older one could overwrite the generation."""
    lab = promoted()
    for name in ("a", "b", "d"):
        lab.kill(name)
    only = {"d": lab["d"].incarnation}
    lab.own["d"] = structs.replace(lab.own["d"], in_sync=only, single_copy_accepted=True)
    start_promoted(lab)
    d = lab["d"]
    while not lab.asked:
        lab.now += 100 * MS
        d.perform(d.replica.on_tick(lab.now))
    assert d.replica.why_not_promoted(lab.now) == "this node is just about to lead"
    lab.deliver()
    assert leaders(lab) == ["d"]


def test_a_node_that_was_given_up_learns_it_and_stops() -> None:
    """Regression: it led again alongside the others, so two primaries acknowledged orders."""
    lab = promoted()
    for name in ("d", "a", "b"):
        lab.kill(name)
    give_up(lab, 2)
    lab.restart("a")
    lab.restart("b")
    lab.run(1_000)
    (leader,) = leaders(lab)
    give_up(lab, 0)
    start_promoted(lab)
    lab.run(2_000)
    assert lab["d"].halted == GIVEN_UP
    assert "primary" not in lab["d"].roles()[-2:]
    assert leaders(lab) == [leader]


def test_a_partitioned_node_that_was_given_up_halts_on_reconnecting() -> None:
    lab = promoted()
    lab.cut("a", "d")
    lab.cut("b", "d")
    give_up(lab, 2)
    for name in ("a", "b"):
        lab.kill(name)
        lab[name].start()
        lab.tell_register(lab[name])
    lab.link("a", "b")
    lab.run(2_000)
    assert len(leaders(lab)) == 2
    lab.link_all()
    lab.run(10)
    assert lab["d"].halted == GIVEN_UP
    assert not lab["a"].halted + lab["b"].halted


def test_a_wiped_promoted_node_does_not_let_others_lead_without_given_up() -> None:
    """Regression: the others resumed without the orders that only its lost disk held."""
    lab = promoted()
    lab.kill("a")
    lab.kill("b")
    lab.run(2_000)
    lab.write(5)
    assert lab.own["d"].in_sync.keys() == {"d"}
    lab.kill("d")
    del lab.own["d"]
    for name in ("a", "b"):
        lab.restart(name)
    lab.restart("d", wiped=True)
    lab.run(5_000)
    assert leaders(lab) == []
    assert "write `given_up = 2`" in alarm_of(lab["a"])
    give_up(lab, 2)
    for name in ("a", "b"):
        lab.kill(name)
        lab.restart(name)
    lab.run(1_500)
    assert leaders(lab) == ["a"]


def test_given_up_lets_the_old_generation_continue() -> None:
    """Regression: starting an abandoned promoted node halted all the other nodes."""
    lab = promoted()
    for name in ("d", "a", "b"):
        lab.kill(name)
    lab.generation, lab.register = 1, RegisterValue("c1")
    give_up(lab, 2)
    lab.restart("a", wiped=True)
    lab.restart("b", wiped=True)
    lab.run(1_000)
    (leader,) = leaders(lab)
    lab.generation = 2
    give_up(lab, 0)
    start_promoted(lab)
    lab.run(1_000)
    assert lab["d"].halted == GIVEN_UP
    assert leaders(lab) == [leader]


def test_a_promoted_node_keeps_a_refused_link_open_for_a_slow_reply() -> None:
    """Regression: it closed the link after 50 ms, before a reply could cross a WAN."""
    lab = promoted()
    lab.kill("a")
    lab.generation, lab.closes_links = 1, False
    give_up(lab, 2)
    d = lab["d"]
    d.told.clear()
    lab.restart("a", wiped=True)
    lab.queue = deque(frame for frame in lab.queue if frame[1] == "d")  # what a answers is late
    lab.deliver()
    lab["a"].is_up = False
    lab.run(200)
    assert "GENERATION_OLD_a" in d.replica.status(lab.now).alarms
    assert not any(isinstance(one, e.CloseLink) for one in d.told)


def test_promotion_skips_a_generation_that_was_given_up() -> None:
    """The node that takes the place of the lost one is promoted in its turn, years later."""
    lab = Lab("a", "b", dr=("d",))
    give_up(lab, 2)
    lab.kill("a")
    lab.kill("b")
    lab.restart("d")
    lab.run(4_000)
    lab["d"].perform(lab["d"].replica.promote_dr(lab.now, 1))
    assert lab.generation == 3


def test_only_one_of_two_nodes_promoted_into_the_same_generation_survives() -> None:
    """The site was lost, then the dr node, and a data node took its place; both came back."""
    lab = promoted()
    for name in ("d", "a", "b"):
        lab.kill(name)
    lab.own["d"] = structs.replace(lab.own["d"], single_copy_accepted=True)
    epoch = lab["d"].promised + 1_000
    lab.own["a"] = structs.replace(lab.own["d"], in_sync={"a": lab["a"].incarnation}, epoch=epoch)
    usual = lab.plan
    lab.plan = ClusterPlan((PeerPlan("a", "dr"), PeerPlan("b", "data"), PeerPlan("d", "data")))
    lab.restart("a")
    lab.run(1_500)
    lab.plan = usual
    start_promoted(lab)
    lab.cut("a", "d")
    lab.run(1_500)
    assert leaders(lab) == ["a", "d"]
    lab.link_all()
    lab.run(100)
    assert leaders(lab) == ["a"]
    assert lab["d"].halted == GIVEN_UP
