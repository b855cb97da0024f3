"""The rate of a member: a burst, the rate, and room for cancels beyond it."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from exchange.errors import Overloaded
from exchange.feeds.refdata.directory import Directory
from exchange.node.market.member_rates import MemberRates

RATE = 100


def taken(rates: MemberRates, now_s: float, *, member_id: int = 1, cancels: bool = False) -> int:
    """How many commands are taken, one by one, before the first refusal."""
    for count in range(10 * RATE):
        try:
            rates.take(member_id, 1, now_s, lambda: cancels)
        except Overloaded:
            return count
    return 10 * RATE


@pytest.mark.parametrize(("cancels", "wait_s"), [(False, 2), (True, 1)])
def test_a_refusal_says_when_to_come_back(*, cancels: bool, wait_s: int) -> None:
    rates = MemberRates(RATE, Directory())
    rates.take(1, 3 * RATE, 50.0, lambda: False)
    with pytest.raises(Overloaded, match="more than 100 commands a second") as refusal:
        rates.take(1, 1, 50.0, lambda: cancels)
    assert (refusal.value.reason, refusal.value.retry_after_ms) == (
        "RATE_EXCEEDED",
        1000 * wait_s + 1,
    )
    rates.take(1, 1, 50.001 + wait_s, lambda: cancels)


def test_a_burst_then_the_rate_then_cancels_only() -> None:
    rates = MemberRates(RATE, Directory())
    assert taken(rates, 50.0) == pytest.approx(RATE, abs=1)
    assert taken(rates, 50.0) == 0
    assert taken(rates, 50.0, member_id=2) == pytest.approx(RATE, abs=1)
    assert taken(rates, 50.5) == pytest.approx(RATE / 2, abs=1)
    assert taken(rates, 50.5, cancels=True) == pytest.approx(RATE, abs=1)
    assert taken(rates, 50.5, cancels=True) == 0
    assert taken(rates, 99.0) == pytest.approx(RATE, abs=1)


def test_operators_and_a_rate_of_0_have_no_bound() -> None:
    assert taken(MemberRates(RATE, Directory()), 1.0, member_id=0) == 10 * RATE
    assert taken(MemberRates(0, Directory()), 1.0) == 10 * RATE


@given(st.lists(st.tuples(st.floats(0, 0.2), st.integers(1, 3 * RATE)), max_size=200))
def test_whatever_comes_the_rate_holds(messages: list[tuple[float, int]]) -> None:
    rates = MemberRates(RATE, Directory())
    now_s = total = last = 0.0
    for pause_s, count in messages:
        now_s += pause_s
        try:
            rates.take(1, count, now_s, lambda: False)
        except Overloaded:
            continue
        total += count
        last = count
        assert total <= RATE * (now_s + 1) + last + 1e-6
