"""Trades are known again until the day ends (R9.4), each told once and in order (I9)."""

from __future__ import annotations

import pytest

from exchange.errors import InvariantViolation
from exchange.ledger.reported_trades import KEPT, TradeFingerprints


def prints(*numbers: int) -> bytes:
    return b"".join(number.to_bytes(8, "little") for number in numbers)


def test_they_begin_with_the_first_that_is_told_and_follow_each_other() -> None:
    told = TradeFingerprints()
    assert not told.knows(0)
    told.add(7, prints(70, 80))
    told.add(9, prints(90))
    assert [told.knows(number) for number in (6, 7, 9, 10)] == [False, True, True, False]
    for wrong in (9, 11):
        with pytest.raises(InvariantViolation, match="ledger_trade_told_once"):
            told.add(wrong, prints(1))


def test_a_revision_holds_against_what_the_trade_is_by_now() -> None:
    told = TradeFingerprints()
    told.add(7, prints(70, 80))
    assert not told.revise(8, 70, 81)
    assert told.revise(8, 80, 81)
    assert not told.revise(8, 80, 82)
    assert told.revise(8, 81, 82)
    assert told.revise(7, 70, 71)


def test_old_trades_are_forgotten_but_not_where_they_go_on() -> None:
    told = TradeFingerprints()
    told.add(7, prints(70, 80))
    told.add(9, bytes(16 * KEPT))
    assert not told.knows(8)
    with pytest.raises(InvariantViolation, match="next_trade_id"):
        told.add(8, prints(1))
    told.add(9 + 2 * KEPT, prints(90))
    assert told.revise(9 + 2 * KEPT, 90, 1)
