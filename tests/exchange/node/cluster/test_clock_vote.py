"""Which clock is the outlier, and that it does not lead."""

from __future__ import annotations

import asyncio
import time
from types import SimpleNamespace

import pytest

from chaos.rig.cluster import Cluster
from exchange.config.node_config import ClockConfig
from exchange.node.cluster import clock_watch
from exchange.node.cluster.clock_vote import ClockReading, better, judge
from exchange.sequencer.clock import FOLLOW_NS, SystemClock
from tests.replication.lab import Lab
from tests.replication.protocol.test_no_primary_alarm import alarm_of
from tests.waiting import TIMEOUT_S, eventually

S, DAYS_S = 10**9, 3 * 86_400


@pytest.mark.parametrize(
    ("own", "others", "alarm", "may_lead"),
    [
        (0, [], False, True),
        (2, [0, 0], False, True),
        (0, [0, 900], False, True),
        (3, [0, 0], True, False),
        (-3, [0, 0], True, False),
        (900, [0], True, False),
        (0, [900], True, True),
        (0, [-900, 900], True, True),
        (900, [-900, 0], True, False),
    ],
)
def test_the_majority_decides_and_without_one_the_fastest_clock_waits(own, others, alarm, may_lead):
    peers = {f"n{number}": ClockReading(other * S) for number, other in enumerate(others)}
    verdict = judge(ClockReading(own * S), peers, 2 * S)
    assert (bool(verdict.difference), verdict.may_lead) == (alarm, may_lead)


def test_a_slow_answer_neither_makes_nor_hides_an_outlier():
    assert judge(ClockReading(0), {"a": ClockReading(5 * S, error_ns=5 * S)}, 2 * S).may_lead
    exact = ClockReading(3 * S, error_ns=1000)
    assert better(exact, ClockReading(2 * S, error_ns=2 * S, taken_ns=S)) == exact
    changed = ClockReading(0, error_ns=S, taken_ns=S)
    assert better(exact, changed) == changed


async def test_a_step_is_followed_only_if_the_others_confirm_it(monkeypatch):
    now = SimpleNamespace(steady=0, offset=DAYS_S * S)
    clock, alarms = SystemClock(lambda: now.steady + now.offset, lambda: now.steady), {}
    monkeypatch.setattr(clock_watch, "monotonic_ns", lambda: now.steady)
    monkeypatch.setattr(clock_watch, "PERIOD_S", 0)
    config = SimpleNamespace(
        node_name="n1", cluster=SimpleNamespace(voters=("n1", "a", "b")), clock=ClockConfig()
    )
    links = SimpleNamespace(start=lambda _: None, send=lambda *_: True)
    endpoint = SimpleNamespace(links=lambda *_: links, linked=set)
    watch = clock_watch.ClockWatch(config, endpoint, clock, alarms.__setitem__)
    running = asyncio.create_task(watch.run())

    async def market_offset_after(duration_ns, others_step_ns=0):
        for _ in range(4):
            now.steady += duration_ns // 4
            for peer in "ab":
                answer = clock_watch.FRAME.pack(
                    clock_watch.ANSWER, now.steady, now.steady, others_step_ns
                )
                watch.on_frame(peer, 1, answer)
            for _ in range(3):
                await asyncio.sleep(0)
        return clock.now_ns() - now.steady

    assert await market_offset_after(0) == DAYS_S * S
    assert "ahead of a" in alarms["clock-offset"]
    now.offset = 0
    assert (await market_offset_after(0), alarms["clock-offset"]) == (0, "")
    now.offset = 60 * S
    assert await market_offset_after(2 * FOLLOW_NS) == 0
    assert await market_offset_after(2 * FOLLOW_NS, others_step_ns=60 * S) == 60 * S
    running.cancel()


@pytest.mark.parametrize("is_wrong", [True, False])
def test_no_takeover_with_a_wrong_or_unchecked_clock(is_wrong):
    lab = Lab("a", "b").settle()
    lab.write(5)
    lab["b"].replica.on_clock(0, is_wrong=is_wrong, is_unchecked=not is_wrong)
    lab.kill("a")
    lab.run(4_000)
    assert "primary" not in lab["b"].roles()
    assert ("clock differs" in alarm_of(lab["b"])) == is_wrong
    lab["b"].replica.on_clock(0, is_wrong=False, is_unchecked=False)
    lab.run(500)
    assert lab.primary().name == "b"


@pytest.mark.parametrize(("is_wrong", "leader"), [(True, "a"), (False, "b")])
def test_a_planned_switch_waits_until_the_clock_has_been_compared(is_wrong, leader):
    lab = Lab("a", "b").settle()
    lab.write(5)
    lab["b"].replica.on_clock(0, is_wrong=False, is_unchecked=True)
    lab.ask("a", "transfer", "b")
    lab.run(300)
    assert lab.primary().name == "a"
    lab["b"].replica.on_clock(0, is_wrong=is_wrong, is_unchecked=False)
    lab.run(1_000)
    assert lab.primary().name == leader
    assert lab["a"].answers()[-1].ok is not is_wrong


@pytest.mark.slow
async def test_a_node_with_a_wrong_clock_neither_takes_nor_keeps_the_lead(tmp_path):
    async def alarms(name):
        node = (await cluster.look()).nodes.get(name)
        return " ".join(node.alarms) if node else ""

    async def shows(name, text):
        return text in await alarms(name)

    async def leads(name):
        return (await cluster.look()).primary == name

    with Cluster(tmp_path) as cluster:
        cluster.start()
        old = (await cluster.wait_whole()).primary
        (fast,) = set(cluster.data_names) - {old}
        cluster.processes[fast].kill()
        cluster.processes[fast].bend_clock(DAYS_S)
        cluster.start()
        await eventually(lambda: shows(fast, "This node does not take the lead"))
        await cluster.wait_whole()

        cluster.processes[old].kill()
        await eventually(lambda: shows(fast, "no leader: this node's clock differs"))
        cluster.processes[fast].bend_clock(0)
        await eventually(lambda: leads(fast))
        async with cluster.operator(TIMEOUT_S) as operator:
            await operator.create_member("late")
            async with operator.events(0) as pages:
                last_seq = (await operator.status()).last_seq
                while (position := (await anext(pages)).position).seq < last_seq:
                    continue
        assert position.ts_ns <= time.time_ns()

        cluster.start()
        primary = (await cluster.wait_whole()).primary
        (standby,) = set(cluster.data_names) - {primary}
        cluster.processes[primary].bend_clock(-DAYS_S)
        await eventually(lambda: leads(standby))
        assert "behind" in await alarms(primary)
        await cluster.close()
