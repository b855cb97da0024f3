"""A member that restarts may run on an old copy of its disk, which lacks its later promises."""

from __future__ import annotations

import pytest

from storage.memory import MemoryJournal
from tests.replication.lab import Lab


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

    lab.kill("b")
    lab["b"].journal, lab["b"].stored_committed, lab["b"].promised = old, copied, promised
    lab.deaf.add("b")
    lab.restart("b")
    lab.run(1_000)

    assert lab["b"].entries() == lab["a"].entries()
    assert lab["a"].replica.committed_index == 5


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
