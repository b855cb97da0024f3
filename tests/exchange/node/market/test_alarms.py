"""The log of a node tells when an alarm began and when it was over."""

from __future__ import annotations

import pytest

from exchange.node.market.alarms import Alarms


def test_the_log_has_the_begin_and_the_end_of_an_alarm_once(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """A node says every second how its disk is; its log says what changed."""
    alarms = Alarms()
    for text in ("", "no room", "no room", "", ""):
        alarms.set("disk", text)
    alarms.set("COPIES", "one copy")
    assert caplog.messages == [
        "alarm disk: no room",
        "alarm disk is over",
        "alarm COPIES: one copy",
    ]
    assert alarms.texts == ("one copy",)
