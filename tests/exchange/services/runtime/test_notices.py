"""Notices to operators, merged between hosts through the database's copy."""

from __future__ import annotations

from exchange.services.runtime.state.rewinding import OperatorNotices


def test_a_withdrawn_notice_stays_away_until_it_is_given_again(tmp_path):
    here, there = OperatorNotices(tmp_path / "here"), OperatorNotices(tmp_path / "there")
    here.add("old session")
    here.add("restored")
    shared = there.merge(here.merge(b""))
    here.remove("old session")
    restarted = OperatorNotices(tmp_path / "here")
    shared = there.merge(restarted.merge(shared))
    assert restarted.current() == there.current() == ["restored"]
    there.add("old session")
    restarted.merge(there.merge(shared))
    assert restarted.current() == ["restored", "old session"]
