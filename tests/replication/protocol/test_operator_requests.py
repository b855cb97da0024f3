"""What operators ask: planned switch, fencing, one copy, modes, DR."""

from __future__ import annotations

import pytest

from replication.protocol import effects as e
from replication.protocol.messages import TransferOffer
from replication.protocol.timing import MS
from replication.register import RegisterValue
from tests.replication.lab import Lab


def pair(mode: str = "continue", dr: tuple[str, ...] = ()) -> Lab:
    return Lab("a", "b", mode=mode, dr=dr).settle()


def test_a_planned_switch_loses_nothing_and_keeps_two_copies() -> None:
    lab = pair()
    entries = lab.write(5)
    began = lab.now
    lab.ask("a", "transfer", "b")
    assert [told.on for told in lab["a"].told if isinstance(told, e.HoldSequencing)] == [
        True,
        False,
    ]
    assert lab.now == began, "nothing waits for a tick"
    assert lab.primary().name == "b"
    assert lab.register.in_sync == {"a": 1, "b": 2}
    lab.run(100)
    assert lab["a"].answers()[-1].ok
    assert lab["a"].drafting
    assert lab["a"].replica.role.role == "standby"
    entries += lab.write(3)
    lab.run(100)
    assert lab["a"].entries() == lab["b"].entries() == entries


def test_a_switch_completes_as_soon_as_entries_in_flight_commit() -> None:
    lab = pair()
    lab.write(1)
    lab["b"].disk_stuck = True
    lab.write(1)
    lab.ask("a", "transfer", "b")
    assert lab["a"].is_holding()
    assert not lab["a"].replica.is_offered
    lab["b"].disk_stuck = False
    lab["b"].flush()
    lab.deliver()
    assert lab.primary().name == "b"
    assert lab["b"].entries() == lab["a"].entries()


def test_the_old_primary_follows_its_successor_before_the_register_update_arrives() -> None:
    lab = pair()
    lab.write(3)
    lab.deaf = {"a"}
    lab.ask("a", "transfer", "b")
    assert lab.primary().name == "b"
    assert lab["a"].replica.role.primary == "b"
    index = lab["b"].propose(b"first of the epoch")
    lab.deliver()
    assert lab["b"].replica.committed_index == index


@pytest.mark.parametrize(
    ("target", "why"),
    [("a", "not another member"), ("x", "not another member"), ("d", "not another member")],
)
def test_a_switch_to_a_node_that_is_not_a_standby_is_refused(target: str, why: str) -> None:
    lab = pair(dr=("d",))
    lab.ask("a", "transfer", target)
    (answer,) = lab["a"].answers()
    assert not answer.ok
    assert why in answer.text
    assert lab["a"].drafting


def test_a_switch_that_does_not_happen_is_given_up_and_the_primary_goes_on() -> None:
    lab = pair()
    lab.write(2)
    lab["b"].disk_stuck = True
    lab.write(1)
    lab.ask("a", "transfer", "b")
    lab.run(1_100)
    assert not lab["a"].answers()[-1].ok
    assert lab["a"].drafting
    assert lab.primary().name == "a"


def test_a_standby_that_cannot_take_over_for_a_moment_is_asked_again() -> None:
    """Found by `make chaos`: a paused voter came back and the register elected its leader anew."""
    lab = pair()
    lab.write(2)
    lab["b"].perform(lab["b"].replica.on_register_health(lab.now, healthy=False))
    lab.ask("a", "transfer", "b")
    assert lab.primary().name == "a"
    assert lab["a"].answers() == []
    lab["b"].perform(lab["b"].replica.on_register_health(lab.now, healthy=True))
    lab.run(50)
    assert lab.primary().name == "b"
    assert lab["a"].answers()[-1].ok


def test_a_switch_that_is_always_refused_fails_with_a_definite_outcome() -> None:
    lab = pair()
    lab["b"].perform(lab["b"].replica.on_register_health(lab.now, healthy=False))
    lab.ask("a", "transfer", "b")
    lab.run(1_100)
    answer = lab["a"].answers()[-1]
    assert (answer.ok, answer.is_open) == (False, False)
    assert "the register does not answer here" in answer.text
    assert lab["a"].drafting


@pytest.mark.parametrize("slow_ms", range(100, 400, 30))
def test_the_primary_does_not_outbid_a_successor_whose_write_is_slow(slow_ms: int) -> None:
    lab = pair()
    lab.write(2)
    lab.register_up = False
    lab.ask("a", "transfer", "b")
    lab.run(slow_ms)  # b refuses a's heartbeats, since it has promised a higher epoch
    lab.register_up = True
    lab.run(700)
    assert lab.primary().name == "b"
    assert lab["a"].answers()[-1].ok


def test_a_switch_without_a_register_reply_has_an_unknown_outcome() -> None:
    lab = pair()
    lab.write(2)
    lab.register_up = False
    lab.ask("a", "transfer", "b")
    lab.run(1_100)
    answer = lab["a"].answers()[-1]
    assert (answer.ok, answer.is_open) == (False, True)


def test_no_reads_are_served_while_a_switch_is_under_way() -> None:
    lab = pair()
    lab.write(1)
    assert lab["a"].replica.may_serve(lab.now)
    lab["b"].disk_stuck = True
    lab.write(1)
    lab.ask("a", "transfer", "b")
    assert not lab["a"].replica.may_serve(lab.now)


def test_a_fenced_standby_stays_out_until_it_is_unfenced() -> None:
    lab = pair()
    lab.ask("a", "fence", "b")
    lab.run(200)
    assert lab.register.in_sync == {"a": 1}
    assert lab["b"].replica.role.role == "fenced"
    lab.kill("a")
    lab.run(3_000)
    assert lab.register.primary == "a"
    lab.restart("a")
    lab.run(500)
    lab.ask("a", "unfence", "b")
    lab.link_all()
    lab.run(1_000)
    assert lab.register.in_sync == {"a": 1, "b": 2}


def test_a_primary_does_not_fence_itself() -> None:
    lab = pair()
    lab.ask("a", "fence", "a")
    assert not lab["a"].answers()[-1].ok
    assert lab.register.fenced == {}


def test_a_node_that_led_before_its_restart_does_not_fence_itself() -> None:
    """Simulator seed 36."""
    lab = pair()
    lab.kill("b")
    lab.run(1_500)
    lab.kill("a")
    lab.restart("a")
    lab.ask("a", "fence", "a")
    lab.run(500)
    assert lab.register.fenced == {}
    assert lab.register.primary == "a"


def test_a_standby_takes_over_and_fences_a_primary_in_one_change() -> None:
    lab = pair()
    lab.write(3)
    lab.ask("b", "fence", "a")
    lab.run(200)
    assert lab.register.primary == "b"
    assert lab.register.fenced == {"a": "by hand"}
    assert lab["b"].answers()[-1].ok
    assert lab["a"].replica.role.role == "fenced"


def test_with_pause_one_copy_acknowledges_only_when_an_operator_accepts_it() -> None:
    """Rule 8."""
    lab = pair(mode="pause")
    lab.write(2)
    lab.kill("b")
    lab["a"].propose(b"waits")
    lab.run(3_000)
    assert lab["a"].replica.committed_index == 2
    assert lab.register.in_sync == {"a": 1, "b": 2}
    assert "cluster degrade" in lab["a"].replica.pause
    lab.ask("a", "degrade")
    lab.run(100)
    assert not lab["a"].replica.pause
    assert lab["a"].replica.committed_index == 3
    assert lab.register.single_copy_accepted
    lab.restart("b")
    lab.run(500)
    assert lab.register.in_sync == {"a": 1, "b": 2}
    assert not lab.register.single_copy_accepted


def test_with_pause_a_fence_begins_the_pause_at_once_although_the_lease_holds() -> None:
    lab = pair(mode="pause")
    lab.write(1)
    lab.ask("a", "fence", "b")
    assert lab["a"].replica.may_serve(lab.now)
    assert "nothing is acknowledged" in lab["a"].replica.pause
    lab.ask("a", "unfence", "b")
    lab.run(500)
    assert not lab["a"].replica.pause


def test_a_primary_without_a_register_quorum_reports_no_pause() -> None:
    lab = pair(mode="pause")
    lab.write(1)
    lab.register_up = False
    lab.cut("a", "b")
    lab.tell_register(lab["a"])
    lab.run(2_000)
    assert "COPIES" in lab["a"].replica.status(lab.now).alarms
    assert not lab["a"].replica.pause


def test_degrade_is_refused_once_the_second_copy_is_back() -> None:
    """Rule 8: the operator asked during a partition, and it healed before that was carried out."""
    lab = pair(mode="pause")
    lab.write(1)
    lab.register_up = False
    lab.cut("a", "b")
    for name in "ab":
        lab.tell_register(lab[name])
    lab.run(1_500)
    lab.ask("a", "degrade")
    lab.link_all()  # the link first, the register a moment later
    lab.run(500)
    lab.register_up = True
    for name in "ab":
        lab.tell_register(lab[name])
    lab.run(500)
    assert lab["a"].answers()[-1].text == "nothing waits for another copy"
    assert set(lab.register.in_sync) == {"a", "b"}
    lab.kill("b")  # days later
    lab.run(3_000)
    before = lab["a"].replica.committed_index
    lab["a"].propose(b"on one copy")
    lab.run(100)
    assert lab["a"].replica.committed_index == before


def test_with_pause_a_standby_that_took_over_waits_for_a_second_copy() -> None:
    lab = pair(mode="pause")
    lab.write(2)
    lab.kill("a")
    lab.run(500)
    assert lab.primary().name == "b"
    lab["b"].propose(b"waits")
    lab.run(2_000)
    assert lab["b"].replica.committed_index < 3
    lab.restart("a")
    lab.run(500)
    assert lab["b"].replica.committed_index == 3


def test_with_spare_commits_resume_once_dr_replaces_the_standby() -> None:
    """Rule 8."""
    lab = pair(mode="spare", dr=("d",))
    lab.write(2)
    lab.kill("b")
    lab["a"].propose(b"waits")
    lab.run(2_000)
    assert lab.register.in_sync == {"a": 1, "d": 3}
    assert lab["a"].replica.committed_index == 3
    assert lab["d"].entries()[-1] == b"waits"
    lab.restart("b")
    lab.run(500)
    assert lab.register.in_sync == {"a": 1, "b": 2}


def test_commits_go_on_after_the_spare_reconnects() -> None:
    lab = pair(mode="spare", dr=("d",))
    lab.write(2)
    lab.kill("b")
    lab.run(2_000)
    lab.cut("a", "d")
    lab.link("a", "d")
    lab.write(1)
    lab.run(10_000)
    assert lab["a"].replica.committed_index == 3


def test_a_mode_is_set_by_the_register() -> None:
    lab = pair()
    lab.ask("a", "set_mode", "pause")
    lab.ask("a", "set_mode", "whatever")
    lab.run(50)
    assert lab.register.on_single_copy == "pause"
    assert [answer.ok for answer in lab["a"].answers()] == [True, False]
    changes = [x for x in lab["a"].told if isinstance(x, e.MembershipChanged)]
    assert changes[-1].what == "operator: set_mode pause"


def test_a_fence_that_timed_out_does_not_take_effect_later() -> None:
    lab = pair()
    lab.kill("b")
    lab.run(1_500)
    lab.restart("b")
    lab["b"].disk_stuck = True  # it catches up slowly: linked, and not in sync
    lab.write(1)
    lab.ask("b", "fence", "a")
    lab.run(6_000)
    answer = lab["b"].answers()[-1]
    assert (answer.ok, answer.is_open) == (False, False)
    lab["b"].disk_stuck = False
    lab["b"].flush()
    lab.run(1_000)
    assert set(lab.register.in_sync) == {"a", "b"}
    assert (lab.register.primary, lab.register.fenced) == ("a", {})


def test_a_request_to_a_node_that_does_not_lead_is_refused() -> None:
    lab = pair()
    lab.ask("b", "degrade")
    assert [answer.ok for answer in lab["b"].answers()] == [False]


def test_dr_follows_with_committed_entries_only() -> None:
    """Rule 7."""
    lab = pair(dr=("d",))
    lab.write(3)
    lab["b"].disk_stuck = True
    lab["a"].propose(b"not committed")
    lab.run(200)
    assert lab["d"].journal.last_index == 3
    assert lab["d"].replica.role.role == "dr"
    lag = lab["a"].replica.status(lab.now).peers[1].lag
    assert lag == (0, 0, 0)


def test_dr_is_promoted_into_a_new_generation_that_older_nodes_refuse() -> None:
    """Rule 9."""
    lab = pair(dr=("d",))
    lab.write(4)
    lab.run(100)
    d = lab["d"]
    assert "a is alive" in d.replica.why_not_promoted(lab.now)
    d.perform(d.replica.promote_dr(lab.now, 1))
    assert not d.answers()[-1].ok
    lab.kill("a")
    lab.kill("b")
    lab.run(3_500)
    bound = d.replica.loss_bound(lab.now)
    assert bound.entries == 0
    assert bound.heard
    assert bound.silent_ns >= 3_000 * MS
    assert not d.replica.why_not_promoted(lab.now)
    d.perform(d.replica.promote_dr(lab.now, 2))
    assert d.answers()[-1].ok
    assert d.replica.role.role == "primary"
    assert d.replica.role.epoch > 1_000
    lab.generation = 1
    lab.restart("a")
    lab.run(100)
    assert lab["a"].halted == "GENERATION_OLD"


def test_a_node_comes_back_into_the_new_generation_as_a_new_copy() -> None:
    """Fail-back: its old data moved away, it catches up like any newcomer."""
    lab = pair(dr=("d",))
    entries = lab.write(4)
    lab.run(100)
    lab.kill("a")
    lab.kill("b")
    lab.run(3_500)
    d = lab["d"]
    d.perform(d.replica.promote_dr(lab.now, 1))
    lab.own["d"] = d.replica.register
    lab.register = RegisterValue("c1", generation=2)
    lab.restart("b", wiped=True)
    d.perform(d.replica.on_register_health(lab.now, healthy=True))
    lab.run(500)
    assert lab.own["d"].in_sync == {"d": 3, "b": 102}
    assert lab.own["d"].generation == 2
    assert lab["b"].entries() == entries


def test_fencing_a_former_primary_does_not_depose_its_successor() -> None:
    """Regression: the request was reported as failed, then deposed the new primary anyway."""
    lab = Lab("a", "b", "c").settle()
    lab.deaf.add("b")
    lab["b"].perform(lab["b"].replica.on_register_health(lab.now, healthy=False))
    lab.ask("b", "fence", "a")
    lab.kill("a")
    lab.run(1_500)
    assert lab.primary().name == "c"
    lab.deaf.clear()
    lab.tell_register(lab["b"])
    lab.run(1_000)
    assert (lab.primary().name, lab["b"].answers()[-1].ok) == ("c", False)


def test_the_link_loss_that_made_a_primary_does_not_undo_its_later_switch() -> None:
    lab = Lab("a", "b").settle()
    lab.kill("a")
    lab.run(500)
    lab.restart("a")
    lab.run(2000)
    assert lab.primary().name == "b"
    lab.write(1)
    send = lab.send  # b learns of the switch from the register, and ticks before it hears a
    lab.send = lambda name, one: None if one.envelope.primary == name == "a" else send(name, one)

    lab.ask("b", "transfer", "a")
    lab.run(100)

    assert lab.register.primary == "a"


def test_a_lost_link_to_the_former_primary_does_not_count_against_its_successor():
    lab = Lab("a", "b", "c").settle()
    lab.write(1)
    send = lab.send  # c learns of the switch from the register alone

    def lose_the_link_at_the_offer(name, one):
        if isinstance(one.envelope.body, TransferOffer):
            lab.cut("a", "c")
        if (name, one.peer) != ("b", "c"):
            send(name, one)

    lab.send = lose_the_link_at_the_offer
    lab.ask("a", "transfer", "b")
    lab.run(350)

    assert lab.register.primary == "b"


def test_the_loser_of_a_race_with_a_planned_switch_gives_the_winner_time():
    lab = Lab("a", "b", "c").settle()
    lab.write(1)
    send, decide, proposals = lab.send, lab.compare_and_set, []
    lab.send = lambda name, one: None if (name, one.peer) == ("b", "c") else send(name, one)
    lab.compare_and_set = lambda *proposal: proposals.append(proposal)
    lab.ask("a", "transfer", "b")
    lab.run(20)
    lab.cut("a", "c")
    lab.run(300)
    racing = [one for one in proposals if one[0].name != "a"]
    assert [node.name for node, _ in racing] == ["b", "c"]

    lab.compare_and_set, lab.deaf = decide, {"c"}
    for proposal in racing:
        decide(*proposal)
    lab.deaf = set()
    lab.tell_register(lab["c"])
    lab.run(100)

    assert lab.register.primary == "b"
