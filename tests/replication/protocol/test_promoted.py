"""A promoted dr node leads by a register of its own; the old site comes back beside it."""

from __future__ import annotations

from msgspec import structs

from replication.identity import ClusterPlan
from replication.protocol import effects as e
from replication.register import RegisterValue
from tests.replication.lab import Lab
from tests.replication.protocol.test_no_primary_alarm import alarm_of


def promoted() -> Lab:
    """The dr node d leads generation 2; a and b came back to it as new copies."""
    lab = Lab("a", "b", dr=("d",)).settle()
    lab.write(5)
    lab.run(100)
    lab.kill("a")
    lab.kill("b")
    lab.run(3_500)
    d = lab["d"]
    d.perform(d.replica.promote_dr(lab.now, 1))
    (began,) = [one.value for one in d.told if isinstance(one, e.NewGeneration)]
    lab.own["d"] = began
    lab.tell_register(d)
    lab.register = RegisterValue("c1", generation=2)
    for name in ("a", "b"):
        lab.restart(name, wiped=True)
    lab.run(1_000)
    assert lab.own["d"].in_sync.keys() == {"a", "b", "d"}
    return lab


def leaders(lab: Lab) -> list[str]:
    """Names of all that lead."""
    up = {name: one for name, one in lab.nodes.items() if one.is_up and not one.halted}
    return [name for name, one in up.items() if one.replica.role.role == "primary"]


def test_a_promoted_node_that_starts_again_is_followed_again() -> None:
    """It restarts as a data node, while the others still list it as their DR node."""
    lab = promoted()
    lab.kill("d")
    lab["d"].kind = "data"
    lab.restart("d")
    lab.run(3_000)
    assert leaders(lab) == ["d"]
    entries = lab.write(3)
    lab.run(1_000)
    assert lab.own["d"].in_sync.keys() == {"a", "b", "d"}
    assert lab["a"].entries()[-3:] == entries


def test_a_promoted_node_asks_nodes_that_are_fenced_too() -> None:
    """Seed 930001378: an operator had fenced the old site, and after a restart nobody led."""
    lab = promoted()
    for name in ("a", "b"):
        lab.ask("d", "fence", name)
        lab.run(1_000)
    assert lab.own["d"].fenced.keys() == {"a", "b"}
    lab.kill("d")
    lab["d"].kind = "data"
    lab.restart("d")
    lab.run(3_000)
    assert leaders(lab) == ["d"]
    assert "REFUSED_BY_d" in lab["a"].replica.status(lab.now).alarms, "it is fenced all the same"
    lab.ask("d", "unfence", "a")
    lab.run(500)
    lab.link_all()
    lab.run(2_000)
    assert lab.own["d"].in_sync.keys() == {"a", "d"}


def test_nobody_leads_beside_a_promoted_node_that_is_cut_off() -> None:
    """The voters' register is new and names no primary, so they wait for the promoted node."""
    lab = promoted()
    lab.cut("a", "d")
    lab.cut("b", "d")
    lab.kill("a")
    lab["a"].start()
    lab.tell_register(lab["a"])
    lab.link("a", "b")
    lab.run(10_000)
    assert leaders(lab) == ["d"]
    assert "begins once d is heard" in alarm_of(lab["a"])
    assert "write `given_up = 2` under [cluster]" in alarm_of(lab["a"])
    lab.link_all()
    lab.run(1_000)
    assert leaders(lab) == ["d"]
    assert not alarm_of(lab["a"])
    assert not lab["d"].halted


def test_after_failing_back_the_register_begins_with_the_node_that_led() -> None:
    """The kinds of d and b were exchanged; b, the new dr node, is heard before anybody leads."""
    lab = Lab("a", "d", dr=("b",), generation=2)
    lab.kill("b")
    lab["d"].journal.append([(1, b"from before")])
    lab["d"].began_generation = True
    for name in ("a", "d"):
        lab.kill(name)
        lab.restart(name)
    lab.run(5_000)
    assert leaders(lab) == []
    lab.restart("b")
    lab.run(1_000)
    assert leaders(lab) == ["d"]


def parted() -> Lab:
    """The promoted node is lost for good. Its epoch 1002 committed on b; a was away by then."""
    lab = Lab("a", "b", generation=2)
    lab.plan = ClusterPlan(lab.plan.nodes, given_up=2)
    for name, entries in (("a", [b"1", b"x2", b"x3"]), ("b", [b"1", b"y2"])):
        lab.kill(name)
        lab[name].journal.append(list(enumerate(entries, 1)))
        lab[name].promised = 1_002 if name == "b" else 1_001
    return lab


def test_a_new_register_does_not_choose_between_divergent_logs() -> None:
    """The longer log may end with uncommitted entries, so an operator must decide."""
    lab = parted()
    lab.restart("a")
    lab.restart("b")
    lab.run(5_000)
    assert leaders(lab) == []
    assert "the log of b diverges from the one here" in alarm_of(lab["a"])
    lab.kill("a")
    lab.restart("a", wiped=True)
    lab.run(1_000)
    assert leaders(lab) == ["b"]
    assert lab["a"].entries()[:2] == [b"1", b"y2"]


def test_a_new_register_begins_above_every_epoch_that_was_promised() -> None:
    """The lost node may have led in one of those epochs."""
    lab = parted()
    lab["b"].journal = lab["a"].journal.__class__()
    lab["b"].journal.append([(1, b"1")])
    lab.restart("a")
    lab.restart("b")
    lab.run(1_000)
    assert leaders(lab) == ["a"]
    assert lab["a"].replica.role.epoch == 1_003


def test_the_alarm_names_a_promoted_node_that_is_waiting_to_lead() -> None:
    """The other nodes point the operator to its alarms, which give the reason."""
    lab = promoted()
    lab.kill("d")
    lab["d"].kind = "data"
    lab.own["d"] = structs.replace(lab.own["d"], fenced={"d": "by hand"})
    lab.restart("d")
    lab.run(5_000)
    assert leaders(lab) == []
    assert "d was promoted and is to lead" in alarm_of(lab["a"])


def test_a_promoted_node_refuses_a_planned_switch_at_once() -> None:
    """Regression: it held all orders for a second, then reported the target as not in sync."""
    lab = promoted()
    d = lab["d"]
    d.told.clear()
    lab.ask("d", "transfer", "a")
    (answer,) = d.answers()
    assert not answer.ok
    assert "fail back first" in answer.text
    assert not any(isinstance(one, e.HoldSequencing) for one in d.told)


def test_promotion_is_refused_until_a_snapshot_install_finishes() -> None:
    """Regression: the new generation started on a log that the install then replaced."""
    lab = Lab("a", "b", dr=("d",)).settle()
    lab.write(40)
    lab["a"].offer_snapshot(30)
    lab.kill("d")
    lab.restart("d", wiped=True)
    d = lab["d"]
    d.disk_stuck = True
    lab.run(500)
    assert any(isinstance(one, e.InstallSnapshot) for one in d.held)
    lab.kill("a")
    lab.kill("b")
    lab.run(3_500)
    assert "a snapshot is being installed" in d.replica.why_not_promoted(lab.now)
    d.perform(d.replica.promote_dr(lab.now, 1))
    assert not d.answers()[-1].ok
    d.disk_stuck = False
    d.flush()
    d.perform(d.replica.promote_dr(lab.now, 2))
    assert (leaders(lab), d.replica.register.committed) == (["d"], 30)
