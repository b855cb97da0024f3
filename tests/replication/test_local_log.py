"""The log of a node that runs alone."""

from __future__ import annotations

import math
from unittest import mock

from replication.local_log import LocalLog
from storage.memory import MemoryJournal


def test_an_entry_is_applied_before_it_is_noted_as_durable() -> None:
    """The client waits for the apply, but not for the durability marker."""
    journal = MemoryJournal()
    log = LocalLog(journal, epoch=1, node_name="n1")
    with mock.patch.object(journal, "note_durable") as note:
        assert log.append([(1, b"entry")])
        note.assert_not_called()
        log.applied(1, b"")
        note.assert_called_once_with()


def test_a_single_node_serves_until_it_stops():
    log = LocalLog(MemoryJournal(), epoch=3, node_name="n1")
    log.listen(changed := mock.Mock())
    assert (log.may_serve, log.lease_s, log.why_no_grant, log.age_ns) == (True, math.inf, "", 0)
    assert (log.is_cut_off, log.is_held, log.is_read, log.is_granted) == (False,) * 4
    assert log.append([(1, b"one"), (2, b"two")])
    log.delete_prefix(2)
    assert (log.first_index, log.why_no_grant, log.grant(mock.Mock())) == (2, "", None)
    log.stop()
    assert (log.may_serve, log.lease_s, log.why_no_grant) == (False, 0, "stopping")
    assert (log.append([(3, b"three")]), log.last_index, changed.call_count) == (False, 2, 1)
