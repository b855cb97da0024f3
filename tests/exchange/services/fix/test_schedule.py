"""Session schedules."""

from __future__ import annotations

from datetime import datetime

import pytest

from exchange.services.fix.schedule import FixSessionSchedule


@pytest.mark.parametrize(
    ("text", "now", "hours"),
    [
        ("8:00 - 17:30", "2026-03-07T08:00Z", 9.5),
        ("08:00-17:30 utc", "2026-03-07T17:30Z", None),
        ("00:00-24:00", "2026-03-07T23:59Z", 24),
        ("mon-FRIDAY 22:00-06:00", "2026-03-07T05:00Z", 8),
        ("Mon-Fri 22:00-06:00", "2026-03-07T23:00Z", None),
        ("Sun 17:00-Fri 17:00 America/New_York", "2026-03-06T21:59Z", 120),
        ("Sun 17:00-Fri 17:00 America/New_York", "2026-03-06T22:00Z", None),
        ("17:00-17:00 America/New_York", "2026-03-08T12:00Z", 23),
    ],
)
def test_windows(text, now, hours):
    window = FixSessionSchedule(text).window(datetime.fromisoformat(now).timestamp())
    assert (window and (window[1] - window[0]) / 3600) == hours


@pytest.mark.parametrize(
    ("text", "word"), [("25:00-26:00", "25:00"), ("Xy 1:00-2:00", "Xy"), ("1:00-2:00 Mars", "Mars")]
)
def test_errors_name_the_value(text, word):
    with pytest.raises(ValueError, match=word):
        FixSessionSchedule(text)
