"""Two of three nodes lead after any failover, and a cluster that went back in time is noticed."""

from __future__ import annotations

from pathlib import Path

import pytest

from replication.protocol.effects import HaltNode, InstallSnapshot, ReadPrunedDigests
from replication.protocol.log_stream import SnapshotDescriptor
from replication.raft.state import RegisterCommand, RegisterState, pack_change
from replication.register import RegisterValue
from storage.segment import read_segment
from tests.replication.lab import Lab


def alarms(lab, name):
    return lab[name].replica.status(lab.now).alarms


def run_until_a_takeover(lab):
    """Return the register value that the next takeover wrote."""
    epoch = lab.register.epoch
    for _ in range(500):
        lab.run(10)
        if lab.register.epoch > epoch:
            return next(value for value in lab.history if value.epoch > epoch)
    raise AssertionError("nobody takes over")


@pytest.mark.parametrize(
    ("nodes", "mode", "down", "in_sync"),
    [
        ("abc", "pause", "", "bc"),
        ("abc", "pause", "c", "ba"),
        ("abc", "continue", "", "bc"),
        ("abc", "continue", "c", "b"),
        ("ab", "pause", "", "ba"),
        ("ab", "spare", "", "ba"),
        ("ab", "continue", "", "b"),
    ],
)
def test_a_failover_lists_one_node_only_if_one_copy_is_enough(nodes, mode, down, in_sync):
    lab = Lab(*nodes, mode=mode).settle()
    for name in (*down, "a"):
        lab.kill(name)
    assert "".join(run_until_a_takeover(lab).in_sync) == in_sync


@pytest.mark.promise("handbook/alerts.md", "Any two of three nodes elect a primary")
def test_the_old_primary_leads_again_when_its_successor_dies_on_taking_over():
    lab = Lab("a", "b", "c", mode="pause").settle()
    lab.kill("c")
    lab.run(500)
    entries = lab.write(3)
    lab.kill("a")
    run_until_a_takeover(lab)
    lab.kill("b")
    lab.restart("a")
    lab.restart("c")
    lab.run(1_500)
    entries += lab.write(1)
    assert (lab["c"].entries(), lab["a"].replica.committed_index) == (entries, 4)


@pytest.mark.parametrize("is_commit_known", [True, False])
def test_an_entry_that_the_old_primary_has_lost_survives_on_its_successor(is_commit_known):
    """Without a later heartbeat, nobody can know whether the old primary had flushed the entry."""
    lab = Lab("a", "b", "c", mode="pause").settle()
    lab.write(2)
    lab.run(200)
    lab.kill("c")
    lab.run(500)
    (lost,) = lab.write(1)
    if is_commit_known:
        lab.run(200)
    lab.kill("a")
    run_until_a_takeover(lab)
    lab.kill("b")
    lab["a"].journal.truncate_suffix(3, lab.quarantine / "a", "its disk has gone back")
    lab["a"].stored_committed = 2
    lab.restart("a")
    lab.restart("c")
    lab.run(3_000)
    assert (lab.register.primary == "a") != is_commit_known
    lab.restart("b")
    lab.run(3_000)
    files = Path(lab.directory.name, "b").glob("*.quarantine")
    quarantined = [entry for file in files for _, entry in read_segment(file).entries]
    assert lost in (lab["a"].entries() if is_commit_known else quarantined)


def test_the_spare_replaces_a_dead_primary_without_waiting_for_it():
    lab = Lab("a", "b", mode="spare", dr=("d",)).settle()
    lab.kill("a")
    run_until_a_takeover(lab)
    lab.run(30)
    assert set(lab.register.in_sync) == {"b", "d"}


def test_two_members_that_cannot_reach_each_other_depose_each_other_ever_less_often():
    lab = Lab("a", "b", mode="pause").settle()
    lab.cut("a", "b")
    lab.run(30_000)
    assert lab.register.epoch < 12
    lab.link_all()
    lab.run(300)
    lab.write(1)
    assert lab.primary().replica.committed_index == 1


def test_a_flapping_link_between_the_last_two_copies_stops_causing_takeovers():
    lab = Lab("a", "b", mode="pause").settle()
    epochs = []
    for _ in range(20):
        lab.cut("a", "b")
        lab.run(800)
        lab.link_all()
        lab.run(300)
        epochs.append(lab.register.epoch)
    assert epochs[0] < epochs[-5] == epochs[-1]


def test_a_survivor_that_waits_after_many_futile_takeovers_says_so_and_obeys_a_fence():
    lab = Lab("a", "b", mode="pause").settle()
    for _ in range(12):
        lab.cut("a", "b")
        lab.run(6_000)
        lab.link_all()
        lab.run(300)
    dead = lab.primary().name
    survivor = "ab".replace(dead, "")
    lab.kill(dead)
    lab.run(3_100)
    assert f"exctl cluster fence {dead}" in alarms(lab, survivor)["NO_PRIMARY"]
    lab.ask(survivor, "fence", dead)
    lab.run(20)
    assert lab.primary().name == survivor


@pytest.mark.parametrize("mode", ["pause", "spare", "continue"])
@pytest.mark.parametrize("nodes", ["ab", "abc"])
def test_the_register_tells_a_planned_switch_from_a_failover(nodes, mode):
    lab = Lab(*nodes, mode=mode).settle()
    for old, new in ("ab", "ba"):
        lab.ask(old, "transfer", new)
        lab.run(300)
    lab.kill("a")
    lab.run(500)
    register = RegisterState(RegisterValue("c1"))
    changes = {}
    for value in lab.history:
        register.apply(
            pack_change(RegisterCommand("a", 1, value.version, value.version - 1, value))
        )
        if change := register.last_primary_change:
            changes[change.epoch] = change.is_planned
    assert list(changes.values()) == [True, True, False]


@pytest.mark.parametrize("dr", [(), ("d",)])
def test_the_alarm_advises_a_promotion_only_where_there_is_a_dr_node(dr):
    lab = Lab("a", "b", "c", mode="pause", dr=dr).settle()
    lab.kill("c")
    lab.run(500)
    lab.write(1)
    for name in "ab":
        lab.kill(name)
    lab.restart("c")
    lab.run(4_000)
    text = alarms(lab, "c")["NO_PRIMARY"]
    assert ("dr promote" in text, "restore a backup" in text) == (bool(dr), not dr)


def two_go_back(written_since):
    """Nodes a and b return as they were after 5 of 25 entries, and lead without c."""
    lab = Lab("a", "b", "c", mode="pause").settle()
    lab.write(25)
    lab.run(200)
    lab.write(1)
    for name in "abc":
        lab.kill(name)
    for name in "ab":
        lab[name].journal.truncate_suffix(6, lab.quarantine / name, "a disk snapshot")
        lab[name].stored_committed = 5
        lab.restart(name)
    lab.run(2_000)
    for number in range(written_since):
        lab.primary().propose(b"another entry %d" % number)
        lab.deliver()
    return lab


@pytest.mark.promise("reference/backup.md", "A node with a longer history keeps it")
@pytest.mark.parametrize(("written_since", "pruned"), [(0, 0), (3, 0), (40, 0), (40, 20), (40, 39)])
def test_a_peer_with_a_longer_history_raises_an_alarm_and_keeps_its_log(written_since, pruned):
    lab = two_go_back(written_since)
    primary = lab.primary()
    if pruned:
        facts = SnapshotDescriptor(40, primary.journal.chain_digest(40), 1, b"manifest")
        primary.prune(pruned + 1)
        primary.perform(primary.replica.on_snapshot(lab.now, facts))
    lab.restart("c")
    lab.run(100)
    (halt,) = [one for one in lab["c"].told if isinstance(one, HaltNode)]
    assert "Keep this data directory" in halt.text
    assert len(lab["c"].entries()) == 26
    lab.kill("c")
    lab.run(10_000)
    assert "keep the data directory of c" in alarms(lab, primary.name)["LONGER_HISTORY_c"]
    lab.restart("c", wiped=True)
    lab.run(300)
    assert alarms(lab, primary.name) == {}


def away_beyond_retention():
    """Node c stops after 6 entries, and the others write 40 more and prune them."""
    lab = Lab("a", "b", "c", mode="pause").settle()
    lab.write(5)
    lab.run(200)
    lab.write(1)
    lab.kill("c")
    lab.run(2_000)
    lab.write(40)
    lab.primary().offer_snapshot(40)
    return lab


def installed_after(node):
    return [one.common for one in node.told if isinstance(one, InstallSnapshot)]


def test_a_peer_that_was_only_away_is_compared_with_the_archive_and_rejoins():
    lab = away_beyond_retention()
    lab.restart("c")
    lab.run(5_000)
    assert (installed_after(lab["c"]), alarms(lab, lab.primary().name)) == ([6], {})
    assert "c" in lab.register.in_sync


@pytest.mark.parametrize(("archive", "wait_ms"), [({}, 0), (None, 30_000)], ids=["gone", "hangs"])
def test_a_peer_that_cannot_be_compared_rejoins_and_is_asked_to_keep_its_log(archive, wait_ms):
    lab = away_beyond_retention()
    primary = lab.primary()
    primary.archived_digests = archive
    lab.restart("c")
    if wait_ms:
        lab.run(wait_ms - 1_000)
        assert installed_after(lab["c"]) == []
    lab.run(3_000)
    assert installed_after(lab["c"]) == [-1]
    assert sum(isinstance(one, ReadPrunedDigests) for one in primary.told) == 1
