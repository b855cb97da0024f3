"""The check of an OUCH stream can fail."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from chaos.checks.facts import ReportFacts
from chaos.checks.ouch_stream import ReceivedMessages, check_stream
from exchange.model.enums import ExecType


@pytest.mark.parametrize(
    ("runs", "log", "is_pruned", "broken"),
    [
        ("abc", "abcd", False, []),
        ("abc", "ab", False, ["I1"]),
        ("abb", "abc", False, ["I2"]),
        ("ac", "abc", True, ["I8"]),
        ("bc", "abc", True, ["I8"]),
        ("aba", "aba", False, ["I2"]),
        ("b", "b", False, ["I1"]),
        ("a cd", "abcd", False, ["I8"]),
        ("a cd", "abcd", True, []),
        ("a bd", "abcd", True, ["I8"]),
        ("a x", "abcd", True, ["I1"]),
    ],
)
def test_lost_doubled_and_skipped_messages_are_found(runs, log, is_pruned, broken):
    messages = [[SimpleNamespace(kind="J", token=token) for token in run] for run in runs.split()]
    facts = [ReportFacts(1, 1, ExecType.REJECTED, 1, f"ouch:user:{token}") for token in log]
    found = check_stream(ReceivedMessages(messages, entered=["a"]), facts, is_pruned=is_pruned)
    assert [one.invariant for one in found] == broken
