"""A cancelled long-running task ends, whatever fails at that moment."""

from __future__ import annotations

import asyncio
import itertools
from contextlib import suppress

import pytest

from exchange import cancellation
from exchange.cancellation import TaskGroup, cancel_until_done, leaving_no_tasks
from exchange.client.errors import Fault, UnavailableError
from exchange.services.algos.making.live import LiveMaker
from exchange.services.runtime import Service
from tests.service_rig import venue
from tests.waiting import eventually


@pytest.fixture
def quick_repeats(monkeypatch):
    monkeypatch.setattr(cancellation, "CLEANUP_S", 0.01)


async def pass_turns(count):
    for _ in range(count):
        await asyncio.sleep(0)


async def fail_after(turns):
    await pass_turns(turns)
    raise ConnectionResetError


async def fail_in_cleanup():
    try:
        await asyncio.Future()
    finally:
        raise ConnectionResetError


async def lose_two_cancellations():
    for _ in range(2):
        with suppress(ConnectionResetError):
            await fail_in_cleanup()
    await asyncio.Future()


@pytest.mark.parametrize(
    "body", [asyncio.Future, fail_in_cleanup, lambda: fail_after(2), lambda: pass_turns(0)]
)
async def test_one_cancellation_at_any_turn_ends_a_retry_loop_around_a_group(body):
    async def retry(failure_turn):
        for _ in range(20):
            with suppress(ExceptionGroup):
                async with TaskGroup() as group:
                    group.create_task(fail_after(failure_turn))
                    group.create_task(fail_in_cleanup())
                    await body()

    for failure_turn, cancel_turn in itertools.product(range(4), range(16)):
        task = asyncio.create_task(retry(failure_turn))
        await pass_turns(cancel_turn)
        task.cancel()
        await asyncio.wait([task])
        assert task.cancelled(), (failure_turn, cancel_turn)


@pytest.mark.parametrize("body", [asyncio.Future, lose_two_cancellations, lambda: pass_turns(0)])
async def test_a_failed_child_ends_the_group_and_leaves_the_parent_uncancelled(body, quick_repeats):
    with pytest.RaisesGroup(ConnectionResetError):
        async with TaskGroup() as group:
            group.create_task(fail_after(1))
            sibling = group.create_task(lose_two_cancellations())
            await body()

    assert sibling.cancelled()
    assert asyncio.current_task().cancelling() == 0


async def test_a_group_waits_for_late_children_and_then_takes_no_more():
    async def start_sibling():
        return group.create_task(pass_turns(5))

    async with TaskGroup() as group:
        child = group.create_task(start_sibling())

    assert child.result().result() is None
    with pytest.raises(RuntimeError, match="has ended"):
        group.create_task(pass_turns(1))


async def test_an_error_that_a_timeout_overrides_is_logged(caplog):
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0), TaskGroup() as group:
            group.create_task(fail_in_cleanup())

    assert "failed while stopping: ConnectionResetError" in caplog.text


async def test_a_lost_cancellation_is_repeated_and_logged(quick_repeats, caplog):
    task = asyncio.create_task(lose_two_cancellations())
    await pass_turns(1)

    assert cancel_until_done(task)
    await asyncio.wait([task])

    assert not cancel_until_done(task)
    assert "lose_two_cancellations" in caplog.text


def test_a_program_ends_although_a_background_task_loses_cancellations(quick_repeats):
    async def main():
        task = asyncio.create_task(lose_two_cancellations())
        await pass_turns(1)
        return task

    assert asyncio.run(leaving_no_tasks(main())).cancelled()


async def test_a_service_stops_although_it_loses_cancellations(tmp_path, quick_repeats):
    tasks = []

    async def run(ctx):
        tasks.append(asyncio.current_task())
        ctx.ready()
        await lose_two_cancellations()

    async with venue(tmp_path, stubborn=Service(run)) as rig:
        rig.cleanup.callback(cancel_until_done, tasks[0])  # so that a failure does not hang
        stopping = asyncio.create_task(rig.stop("stubborn"))
        await eventually(stopping.done)


async def test_a_maker_ends_when_it_is_cancelled_just_after_a_client_error(tmp_path):
    async def run_maker(client, failing):
        async def refresh():
            failing.set()
            raise UnavailableError(Fault("UNAVAILABLE", "STOPPING", "this node is stopping"))

        await LiveMaker(client, [], print).run(refresh, 1)

    async with venue(tmp_path) as rig:
        for turns in range(12):
            failing = asyncio.Event()
            task = asyncio.create_task(run_maker(rig.client("mm1"), failing))
            await failing.wait()
            failing.clear()
            await pass_turns(turns)
            task.cancel()
            retried = asyncio.create_task(failing.wait())
            await asyncio.wait([task, retried], return_when=asyncio.FIRST_COMPLETED)
            retried.cancel()
            assert task.cancelled(), turns
