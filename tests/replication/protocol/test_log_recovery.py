"""Rule 18: a node that may lack committed entries completes its log before it leads."""

from __future__ import annotations

import pytest

from exchange.model.command import EpochStarted, Halt
from exchange.model.store.histories import StartHistory
from exchange.model.versions.rules_version import RULES_10
from exchange.node.data.forking import ForkDecision
from replication.protocol.disaster_recovery import PROMOTION_EPOCHS
from replication.register import RegisterValue
from storage.memory import MemoryJournal
from storage.tail_doubt import TailDoubt
from tests.replication.lab import Lab


def lose_tail(node, doubt):
    kept = list(node.journal.scan(1, doubt.after + 1))
    node.journal, node.doubt = MemoryJournal(), doubt
    node.journal.append(kept)
    node.stored_committed = min(node.stored_committed, doubt.after)


def why_not(lab, name):
    lab.run(4_000)
    return lab[name].replica.status(lab.now).alarms["NO_PRIMARY"]


def depose_with_a_tail(lab):
    """Node a keeps five entries that nobody else has, and b commits three others."""
    entries = lab.write(10)
    lab.kill("a")
    lab["a"].journal.append([(index, b"never committed") for index in range(11, 16)])
    lab.run(2_000)
    entries += lab.write(3)
    lab.run(200)
    lab.kill("b")
    return entries


def test_two_torn_logs_wait_for_the_last_copy_and_take_its_entries():
    lab = Lab("a", "b", dr=("d",)).settle()
    entries = lab.write(10)
    lab.run(200)
    for name in "abd":
        lab.kill(name)
    for name, after in (("a", 7), ("b", 5)):
        lose_tail(lab[name], TailDoubt(after))
        lab.restart(name)
    assert "waits to hear d" in why_not(lab, "a")
    lab.restart("d")
    lab.run(3_000)
    assert lab.primary().entries() == entries
    assert lab["a"].doubt is lab["b"].doubt is None


@pytest.mark.parametrize("dr", [(), ("d",)])
def test_entries_of_a_deposed_primary_make_up_for_no_loss(dr):
    lab = Lab("a", "b", dr=dr).settle()
    entries = depose_with_a_tail(lab)
    lose_tail(lab["b"], TailDoubt(10, durable_to=13))
    lab.restart("a"), lab.restart("b")
    if dr:
        lab.run(3_000)
        assert lab.primary().entries() == entries
    else:
        assert "no copy proves what was acknowledged after entry 10" in why_not(lab, "b")


def test_a_former_primary_drops_its_tail_and_leads_with_the_log_of_the_spare():
    lab = Lab("a", "b", mode="spare", dr=("d",)).settle()
    entries = depose_with_a_tail(lab)
    lab.restart("a")
    lab.run(3_000)
    assert lab.primary().entries() == entries
    assert lab.register.in_sync.keys() == {"a", "d"}


def test_a_spare_that_hears_the_primary_promises_nothing():
    lab = Lab("a", "b", mode="spare", dr=("d",)).settle()
    lab.kill("b")
    lab.run(2_000)
    before = lab.register
    lab.restart("b")
    lab.cut("a", "b")
    lab.run(5_000)
    assert (lab.register, lab["d"].promised) == (before, before.epoch)


@pytest.mark.parametrize("returns", [True, False])
def test_an_accepted_loss_starts_a_history_only_if_no_whole_copy_returns(returns):
    lab = Lab("a", "b").settle()
    entries = lab.write(10)
    lab.kill("a"), lab.kill("b")
    lose_tail(lab["a"], TailDoubt(7, is_unbounded=True, is_accepted=True))
    for name in "ab" if returns else "a":
        lab.restart(name)
    lab.run(3_000)
    assert lab.primary().entries() == (entries if returns else entries[:7])
    assert (lab.register.epoch < PROMOTION_EPOCHS) == returns


def test_an_accepted_loss_spares_what_a_reachable_copy_has():
    lab = Lab("a", "b", dr=("d",)).settle()
    entries = lab.write(10)
    lab.run(200)
    lab.kill("a"), lab.kill("b")
    lose_tail(lab["a"], TailDoubt(2, is_unbounded=True, is_accepted=True))
    lab.restart("a")
    lab.run(3_000)
    assert lab.primary().entries() == entries


def test_an_accepted_loss_covers_commits_that_only_the_register_remembers():
    lab = Lab("a", "b").settle()
    entries = lab.write(10)
    lab.ask("a", "set_mode", "continue")
    assert lab.register.committed == 10
    lab.kill("a"), lab.kill("b")
    for name in "ab":
        lose_tail(lab[name], TailDoubt(4, is_unbounded=True, is_accepted=name == "a"))
        lab.restart(name)
    lab.run(3_000)
    entries[4:] = lab.write(1)
    lab.kill("a")
    lab.run(3_000)
    assert lab.primary().entries() == entries


def test_a_new_register_waits_while_a_shorter_copy_knows_of_a_loss():
    lab = Lab("a", "b").settle()
    entries = lab.write(6)
    lab.kill("b")
    lab.run(2_000)
    lab.write(4)
    lab.kill("a")
    lab.register = RegisterValue("c1")
    lose_tail(lab["a"], TailDoubt(4, durable_to=10))
    lab.restart("a"), lab.restart("b")
    assert "no copy proves what was acknowledged after entry 6" in why_not(lab, "b")
    lab.kill("a")
    lab["a"].doubt = TailDoubt(4, durable_to=10, is_accepted=True)
    lab.restart("a")
    lab.run(3_000)
    assert lab.primary().entries() == entries
    started = EpochStarted(lab.register.epoch, lab.register.primary)
    first_entry = ForkDecision().first_commands(started, 2, RULES_10, [])
    assert list(map(type, first_entry)) == [StartHistory, EpochStarted, Halt]


def test_damage_before_the_first_leader_stops_nothing():
    lab = Lab("a", "b").settle()
    lab.kill("a"), lab.kill("b")
    lab.register = RegisterValue("c1")
    for name in "ab":
        lose_tail(lab[name], TailDoubt(0, is_unbounded=True))
        lab[name].promised = 0
        lab.restart(name)
    lab.run(3_000)
    assert lab.write(1) == lab.primary().entries()


def test_a_member_with_only_a_torn_write_makes_up_for_a_damaged_one():
    lab = Lab("a", "b").settle()
    entries = lab.write(10)
    lab.kill("a"), lab.kill("b")
    lose_tail(lab["a"], TailDoubt(4, is_unbounded=True))
    lose_tail(lab["b"], TailDoubt(10))
    lab.restart("a"), lab.restart("b")
    lab.run(3_000)
    assert lab.primary().entries() == entries


def test_a_new_register_does_not_pass_over_commits_that_the_dr_node_has():
    lab = Lab("a", "b", dr=("d",)).settle()
    lab.write(10)
    lab.run(200)
    lab.kill("a"), lab.kill("b")
    lab.register = RegisterValue("c1")
    for name in "ab":
        lose_tail(lab[name], TailDoubt(9))
        lab.restart(name)
    assert "exctl dr promote" in why_not(lab, "a")
