"""The buckets under which the trail's index lists a block."""

from __future__ import annotations

from array import array

import pytest

from exchange.services.audit import trail


@pytest.mark.parametrize("fold", [trail.FOLD, None], ids=["native", "python"])
@pytest.mark.parametrize(
    ("ids", "buckets"),
    [
        ([], set()),
        ([0, 0], set()),
        ([1, 0, 63, 64, 5, 2**64 - 1, 127], {0, 1, 2**58 - 1}),
    ],
)
def test_each_id_but_zero_has_its_bucket(monkeypatch, fold, ids, buckets):
    monkeypatch.setattr(trail, "FOLD", fold)
    assert set(trail._buckets(memoryview(array("Q", ids)), 6)) == buckets  # noqa: SLF001
