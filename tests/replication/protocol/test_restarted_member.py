"""A member that restarts may run on an old copy of its disk, which lacks its later promises."""

from __future__ import annotations

import pytest

from storage.memory import MemoryJournal
from tests.replication.lab import Lab


def restore(lab, name, journal, promised):
    """Restart a node on an old disk, without news from the register."""
    node = lab[name]
    lab.kill(name)
    node.journal, node.stored_committed, node.promised = journal, journal.last_index, promised
    lab.deaf.add(name)
    lab.restart(name)


@pytest.mark.parametrize("copied", [3, 5])
def test_an_old_copy_does_not_let_a_deposed_primary_commit(copied):
    lab = Lab("a", "b").settle()
    old, promised = MemoryJournal(), lab["b"].promised
    old.append(list(enumerate(lab.write(5)[:copied], 1)))
    lab.deaf.add("a")
    lab.cut("a", "b")
    lab["a"].propose(b"in flight at the cut")
    lab.run(300)
    assert lab.register.primary == "b"
    lab["b"].propose(b"acknowledged by the successor")
    assert lab["b"].replica.committed_index == 6

    restore(lab, "b", old, promised)
    lab.run(1_000)

    assert lab["b"].entries() == lab["a"].entries()
    assert lab["a"].replica.committed_index == 5
    assert not lab["a"].replica.may_serve(lab.now)


@pytest.mark.parametrize("mode", ["continue", "pause", "spare"])
def test_a_restart_costs_one_register_change_and_a_new_link_none(mode):
    lab = Lab("a", "b", mode=mode).settle()
    version = lab.register.version
    lab.cut("a", "b")
    lab.link("a", "b")
    lab.write(1)
    assert (lab["a"].replica.committed_index, lab.register.version) == (1, version)

    lab.kill("b")
    lab.restart("b")
    lab.write(1)
    lab.run(20)

    assert (lab["a"].replica.committed_index, lab.register.version) == (2, version + 1)
    assert lab.register.in_sync.keys() == {"a", "b"}


def test_a_restart_counts_from_the_takeover_not_from_the_news_of_it(monkeypatch):
    lab = Lab("a", "b").settle()
    old, promised, won = MemoryJournal(), lab["a"].promised, []
    old.append(list(enumerate(lab.write(5), 1)))

    def without_an_answer_to_b(node, effect):
        if node.name != "b":
            Lab.compare_and_set(lab, node, effect)
        elif not won:
            won.append(effect.new)
            lab.register = effect.new
            lab.tell_register(lab["a"])

    monkeypatch.setattr(lab, "compare_and_set", without_an_answer_to_b)
    lab.deaf.add("b")
    lab.ask("a", "transfer", "b")
    lab.cut("a", "b")
    lab.run(300)
    lab["a"].propose(b"acknowledged after a took the lead back")
    assert lab["a"].replica.committed_index == 6
    restore(lab, "a", old, promised)
    lab.deliver()

    lab["b"].perform(lab["b"].replica.on_register(lab.now, won[0]))
    lab.deliver()
    lab["b"].propose(b"another sixth entry")
    lab.run(100)

    assert lab["b"].replica.committed_index < 6


@pytest.mark.parametrize("in_flight", [0, 1])
def test_a_primary_without_the_register_hands_over_to_a_restarted_standby(in_flight):
    lab = Lab("a", "b").settle()
    lab.write(5)
    lab.kill("b")
    lab.write(in_flight)
    lab.deaf.add("a")
    lab["a"].perform(lab["a"].replica.on_register_health(lab.now, healthy=False))
    lab.restart("b")
    lab.run(3_000)

    assert lab.primary().name == "b"
    assert lab["b"].replica.committed_index == 5 + in_flight
