"""Which leadership an answer belongs to."""

from __future__ import annotations

import pytest

from exchange.node.market.leadership import Leadership
from replication.local_log import LocalLog
from replication.log_view import RoleView
from storage.memory import MemoryJournal


def test_streams_outlive_the_lease_unless_the_node_is_cut_off(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The standby died: all who followed the market had to begin anew, at the same node."""
    leadership = Leadership(LocalLog(MemoryJournal(), epoch=8, node_name="n1"), lambda _: "")
    monkeypatch.setattr(LocalLog, "may_serve", False)
    assert (leadership.may_read, leadership.may_tell) == (False, True)
    monkeypatch.setattr(LocalLog, "is_cut_off", True)
    assert not leadership.may_tell


async def test_an_answer_names_the_epoch_that_gave_it_also_when_it_leaves_in_the_next_one() -> None:
    # Else two nodes seem to acknowledge in one epoch after a planned switch (invariant I4).
    leadership = Leadership(LocalLog(MemoryJournal(), epoch=8, node_name="n1"), lambda _: "")
    assert leadership.epoch_of(5) == 8
    leadership.follow(RoleView("standby", 8, "n1"), applied_index=5)
    leadership.follow(RoleView("standby", 9, "n2"), applied_index=5)
    leadership.follow(RoleView("primary", 10, "n1", 10), applied_index=7)
    assert [leadership.epoch_of(index) for index in (4, 5, 6, 7, 8)] == [8, 8, 9, 9, 10]
