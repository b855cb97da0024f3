"""A new API field must not reach venue files in smallest units."""

from __future__ import annotations

import pytest

from exchange.client import messages as pb
from exchange.venue.fields import keys_of


def unscaled(descriptor):
    for key, (field, kind) in keys_of(descriptor).items():
        if kind == "table":
            yield from unscaled(field.message_type)
        elif kind == "whole" and field.type in {field.TYPE_INT64, field.TYPE_UINT64}:
            yield key


@pytest.mark.parametrize(
    "message",
    [
        pb.Instrument,
        pb.TradingRules,
        pb.DarkRules,
        pb.AccountLimits,
        pb.MemberLimits,
        pb.FeeSchedule,
    ],
)
def test_every_wide_integer_has_a_known_unit(message):
    counts = ("_ppm", "_raw", "_multiplier", "face_value")
    assert [key for key in unscaled(message.DESCRIPTOR) if not key.endswith(counts)] == []
