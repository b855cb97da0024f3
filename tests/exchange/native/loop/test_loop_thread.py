"""The loop's thread: it sleeps when it can do nothing, and others go on while it is blocked."""

from __future__ import annotations

import signal
import threading
import time
from contextlib import nullcontext

import pytest

from exchange.model.command import CancelOrder
from exchange.model.wire.codec import encode_command
from exchange.node.market import native_path
from exchange.sequencer.latency import STALL_CAUSES, STALL_NS
from replication.protocol import messages as m
from tests.exchange.native.loop.follower import Follower
from tests.exchange.native.loop.gateways import linked, order, records
from tests.exchange.native.loop.login import Login
from tests.exchange.native.loop.primary import SYNC_ID, Primary, link_frame
from tests.exchange.native.loop.sockets import needs_loop
from tests.exchange.native.loop.threads import NativeThread
from tests.ouch_rig import enter
from tests.waiting import until

pytestmark = needs_loop
RECORD = encode_command(CancelOrder(1, 0, "request", "unknown"))


def answer_last_entry(primary):
    primary.page()
    primary.commit()
    until(lambda: primary.page().entries)


def test_an_idle_follower_sleeps(stack):
    follower = Follower(stack).run()
    follower.replicate(b"entry")

    until(follower.thread.is_asleep)


def test_a_signal_does_not_end_the_grant(stack):
    follower, caught = Follower(stack).run(), []
    former = signal.signal(signal.SIGUSR1, lambda number, _: caught.append(number))
    stack.callback(signal.signal, signal.SIGUSR1, former)
    until(follower.thread.is_asleep)
    follower.thread.send_signal(signal.SIGUSR1)
    until(lambda: caught)
    follower.replicate(b"entry")

    assert follower.progress().ended == ""


def test_an_idle_primary_sleeps_although_pythons_session_has_input(stack):
    primary, _ = linked(stack)
    alice = Login(primary).lend()
    primary.loop.recall(alice.id)
    alice.send(enter("a"))
    answer_last_entry(primary)
    until(primary.thread.is_asleep)
    primary.loop.look_again()

    until(primary.thread.is_asleep)


@pytest.mark.parametrize("obstacle", ["an entry in flight", "a full ring"])
def test_a_primary_sleeps_while_waiting_commands_cannot_enter_the_log(stack, monkeypatch, obstacle):
    monkeypatch.setattr(native_path, "RING_ENTRIES", 256)
    primary, link = linked(stack, entry_commands=2)
    alice, bob = Login(primary).lend(), Login(primary, "bob")
    for _ in range(254 if obstacle == "a full ring" else 0):
        primary.step()
    link.send(records(order("a")) + records(order("b")))
    primary.step()
    alice.send(enter("c"))
    assert bob.try_lend(enter("d"))
    if obstacle == "a full ring":
        primary.commit()
        until(link.frames)

    until(primary.thread.is_asleep)


def test_a_primary_sleeps_while_it_holds_a_session_back(stack):
    primary = Primary(stack)
    alice = Login(primary).lend()
    primary.loop.hold_orders_back(True)
    alice.send(enter("a"))
    primary.step()
    alice.send(enter("b"))
    answer_last_entry(primary)

    until(primary.thread.is_asleep)


def test_python_gets_the_gateways_commands_while_orders_are_held_back(stack):
    primary, link = linked(stack)
    primary.loop.hold_orders_back(True)
    link.send(records(order("a")))

    assert primary.step() == []
    assert len(link.gateways.take_passed(link.id)) == 1


def stalls(primary):
    """The longest stall by cause."""
    return {STALL_CAUSES[cause]: max_ns for cause, *_, max_ns in primary.context.take_stalls()}


@pytest.mark.parametrize("cause", ["follower", "query", "ring"])
def test_a_wait_is_recorded_under_its_cause(stack, monkeypatch, cause):
    monkeypatch.setattr(native_path, "RING_ENTRIES", 1 if cause == "ring" else 256)
    primary = Primary(stack)
    with primary.context if cause == "query" else nullcontext():
        if cause != "follower":
            primary.commit()
            until(lambda: primary.progress().committed == primary.in_flight.log_index)
        until(primary.thread.is_asleep)
        time.sleep(0.02)
    primary.loop.end("the wait is over")
    primary.thread.result()

    assert stalls(primary)[cause] > 10 * STALL_NS


def test_a_wait_that_other_input_interrupts_is_not_split(stack):
    primary = Primary(stack)
    for _ in range(200):
        primary.loop.look_again()
        until(primary.thread.is_asleep)
        time.sleep(0.0002)
    primary.step()

    assert stalls(primary)["follower"] > 10 * STALL_NS


def test_an_idle_loop_has_no_stall_but_for_a_core(stack):
    primary = Primary(stack)
    answer_last_entry(primary)
    until(primary.thread.is_asleep)
    stalls(primary)
    time.sleep(0.02)
    primary.loop.submit(RECORD, 1)
    primary.proposed()

    assert not {"follower", "ring", "checkpoint"} & set(stalls(primary))


def hear_heartbeat_answer(primary, echo_ns):
    append = primary.append
    ack = SYNC_ID, append.prev_index + 1, append.last_digest, echo_ns, 0
    primary.follower.send(link_frame(m.Ack(*ack)))
    until(lambda: primary.progress().heard == [ack])


def test_no_entry_is_applied_during_a_query_but_the_links_are_read(stack):
    primary = Primary(stack)
    with primary.context:
        primary.commit()
        until(lambda: primary.progress().committed == primary.in_flight.log_index)
        hear_heartbeat_answer(primary, 1)
        assert not primary.page().entries

    until(lambda: primary.page().entries)


def test_a_query_waits_for_the_engines_lock(stack):
    context, order_of_use, has_begun = Primary(stack).context, [], threading.Event()

    def query():
        has_begun.set()
        with context:
            order_of_use.append("second")

    with context:
        second = NativeThread(stack, query, lambda: None)
        until(lambda: order_of_use or (has_begun.is_set() and second.is_asleep()))
        order_of_use.append("first")
    second.result()

    assert order_of_use == ["first", "second"]


def test_no_entry_is_drafted_during_a_query(stack):
    primary = Primary(stack)
    answer_last_entry(primary)
    with primary.context:
        primary.loop.submit(RECORD, 1)
        for echo_ns in (1, 2):
            hear_heartbeat_answer(primary, echo_ns)
        assert primary.follower.drain() == b""

    assert primary.proposed() == [RECORD]
