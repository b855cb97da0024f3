"""Leaderless nodes explain why and what to do; a log restored from an old copy never leads."""

from __future__ import annotations

import pytest

from replication.protocol import effects as e
from replication.protocol.timing import MS, ReplicationTiming
from storage.memory import MemoryJournal
from tests.replication.lab import Lab, Node


def alarm_of(node: Node) -> str:
    """The current text of the NO_PRIMARY alarm, or ""."""
    told = [
        one.text for one in node.told if isinstance(one, e.SetAlarm) and one.name == "NO_PRIMARY"
    ]
    return told[-1] if told else ""


def alone() -> Lab:
    """The primary a has entries that b, which is down, has not."""
    lab = Lab("a", "b", dr=("d",)).settle()
    lab.write(5)
    lab.kill("b")
    lab.run(2_000)
    lab.write(5)
    lab.run(100)
    return lab


def test_the_alarm_names_the_only_complete_copy_until_a_primary_returns() -> None:
    lab = alone()
    lab.kill("a")
    lab.restart("b")
    lab.run(2_000)
    assert alarm_of(lab["b"]) == ""
    lab.run(2_000)
    assert "complete only on a, which does not answer" in alarm_of(lab["b"])
    lab.restart("a")
    lab.run(2_000)
    assert lab.primary().name == "a"
    assert alarm_of(lab["b"]) == ""


def test_the_alarm_names_a_primary_that_returned_without_its_data() -> None:
    """Regression: with all nodes up and connected, `exctl status` gave no reason."""
    lab = alone()
    lab.kill("a")
    lab.restart("b")
    lab.restart("a", wiped=True)
    lab.run(4_000)
    for name in ("a", "b"):
        assert "former data directory of a" in alarm_of(lab[name])


def test_the_alarm_advises_promotion_when_dr_has_every_entry() -> None:
    """With `spare` it took the place of the standby before the primary died."""
    lab = Lab("a", "b", mode="spare", dr=("d",)).settle()
    lab.write(5)
    lab.kill("b")
    lab.run(2_000)
    assert lab.register.in_sync.keys() == {"a", "d"}
    lab.write(5)
    lab.kill("a")
    lab["d"].offer_snapshot(8)  # it has pruned what b needs
    lab.restart("b")
    lab.run(4_000)
    assert "exctl dr promote" in alarm_of(lab["b"])


def test_an_old_copy_that_is_listed_in_sync_does_not_take_over() -> None:
    """With `pause` the register lists a standby that is down, and what its directory held."""
    lab = Lab("a", "b", mode="pause", dr=("d",)).settle()
    entries = lab.write(5)
    old = MemoryJournal()
    old.append(list(enumerate(entries, 1)))
    lab.write(5)
    lab.run(200)
    lab.kill("b")
    lab.kill("a")
    assert lab.register.in_sync.keys() == {"a", "b"}
    lab["b"].journal, lab["b"].stored_committed = old, 5
    lab.restart("b")
    lab.run(4_000)
    assert lab["b"].replica.role.role == "standby"
    assert "this data directory is an old copy" in alarm_of(lab["b"])
    lab.restart("a")
    lab.run(3_000)
    assert lab["b"].entries() == lab["a"].entries()
    lab.kill("a")
    lab.run(3_000)
    assert lab.primary().name == "b"


def test_the_register_exposes_a_restored_disk_when_no_peer_is_left() -> None:
    """Regression: a was lost, b led from a restored disk, and a day of orders disappeared."""
    lab = Lab("a", "b", timing=ReplicationTiming(commit_note=1_000 * MS)).settle()
    backup = lab.write(5)
    lab.run(100)
    changes = [one for one in lab["a"].told if isinstance(one, e.MembershipChanged)]
    lab.write(5)
    lab.run(1_000)
    assert lab.register.committed == 10
    assert changes == [one for one in lab["a"].told if isinstance(one, e.MembershipChanged)]
    lab.kill("b")
    lab.kill("a")
    set_back(lab, "b", backup, 5)
    lab.restart("b")
    lab.run(4_000)
    assert lab["b"].replica.role.role == "standby"
    assert "ends at entry 5, and entries up to 10 were committed" in alarm_of(lab["b"])
    lab.restart("a")
    lab.run(3_000)
    assert lab.primary().name == "a"
    assert lab["b"].entries() == lab["a"].entries()


def test_an_unchanged_commit_index_is_not_written_to_the_register() -> None:
    lab = Lab("a", "b", timing=ReplicationTiming(commit_note=1_000 * MS)).settle()
    lab.write(5)
    lab.run(1_100)
    version = lab.register.version
    lab.run(5_000)
    assert lab.register.version == version


def test_promotion_resets_the_commit_index_to_that_of_the_dr_node() -> None:
    """With a higher commit index in its register, it could never lead after a restart."""
    lab = Lab("a", "b", dr=("d",), timing=ReplicationTiming(commit_note=1_000 * MS)).settle()
    lab.write(5)
    lab.run(100)
    lab.cut("a", "d", seen=False)
    lab.write(5)
    lab.run(1_500)
    lab.kill("a")
    lab.kill("b")
    lab.run(11_000)
    lab["d"].perform(lab["d"].replica.promote_dr(lab.now, 1))
    (began,) = [one.value for one in lab["d"].told if isinstance(one, e.NewGeneration)]
    assert began.committed == 5


def set_back(lab: Lab, name: str, entries: list[bytes], committed: int) -> None:
    """Roll a node's log back to `entries`, as after lost flushes or a restore."""
    lab[name].journal = MemoryJournal()
    lab[name].journal.append(list(enumerate(entries, 1)))
    lab[name].stored_committed = committed


@pytest.mark.parametrize("order", ["ab", "ba"])
def test_after_a_power_loss_the_longest_log_leads(order: str) -> None:
    """Regression: the last primary led, truncating acknowledged entries that its disk lost."""
    lab = Lab("a", "b").settle()
    entries = lab.write(10)
    lab.run(200)
    lab.kill("a")
    lab.kill("b")
    set_back(lab, "a", entries[:7], 7)
    lab["b"].stored_committed = 7  # the commit of the last ones had not reached it
    for name in order:
        lab.restart(name)
        lab.run(300)
    lab.run(3_000)
    assert lab.primary().name == "b"
    assert lab["a"].entries()[:10] == lab["b"].entries()[:10] == entries


def test_after_a_loss_of_power_the_spare_is_heard_before_the_primary_leads() -> None:
    lab = Lab("a", "b", mode="spare", dr=("d",)).settle()
    lab.kill("b")
    lab.run(2_000)
    entries = lab.write(10)
    lab.run(200)
    lab.kill("a")
    lab.kill("d")
    set_back(lab, "a", entries[:7], 7)
    lab.restart("a")
    lab.run(300)
    lab.restart("d")
    lab.run(5_000)
    assert lab["a"].replica.role.role == "standby"
    assert lab["d"].entries() == entries
    assert "this data directory is an old copy" in alarm_of(lab["a"])


def test_restart_needs_no_grace_period_when_all_in_sync_nodes_are_up() -> None:
    lab = Lab("a", "b").settle()
    lab.write(10)
    lab.run(200)
    lab.kill("a")
    lab.kill("b")
    lab.restart("b")
    lab.restart("a")
    lab.run(100)
    assert lab.primary().name == "a"
    lab.kill("a")
    lab.run(2_000)
    lab.write(5)
    lab.kill("b")
    lab.restart("b")  # alone in sync
    lab.run(50)
    assert lab.primary().name == "b"
