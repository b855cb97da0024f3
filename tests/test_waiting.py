"""The wait helpers return what they waited for, or say what did not happen."""

from __future__ import annotations

import asyncio

import pytest

from tests.waiting import eventually, until


async def test_the_first_true_result_is_returned():
    results = iter([0, None, "a", [], "b", "", "c"])
    assert until(lambda: next(results)) == "a"
    assert await eventually(lambda: next(results)) == "b"
    assert await eventually(lambda: asyncio.sleep(0, next(results))) == "c"


async def test_a_failure_names_the_condition_its_last_result_and_the_state():
    def fills():
        return []

    message = r"waited 0.01 s for fills at .*test_waiting.py:\d+; last result: \[\]\nhalted"
    with pytest.raises(AssertionError, match=message):
        until(fills, "halted", seconds=0.01)
    with pytest.raises(AssertionError, match=message):
        await eventually(fills, lambda: "halted", seconds=0.01)


async def test_a_condition_that_hangs_fails_at_the_deadline():
    with pytest.raises(AssertionError, match="did not return"):
        await eventually(asyncio.Event().wait, seconds=0.01)


async def test_a_timeout_of_the_condition_itself_is_passed_on():
    with pytest.raises(TimeoutError):
        await eventually(lambda: asyncio.wait_for(asyncio.Event().wait(), 0))
