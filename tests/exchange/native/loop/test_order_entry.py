"""How a primary's loop fills its entries: Python's queue, sessions' turns, rates and timers."""

from __future__ import annotations

import time
from bisect import bisect_left

import pytest

from exchange.model.command import CancelOrder, NewOrder
from exchange.model.enums import OrdType, Side, TimeInForce
from exchange.model.units import NS_PER_S
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.node.market.member_rates import RateMeters
from exchange.rpc.access.access_log import ROW
from exchange.sequencer.latency import BOUNDS_NS, STAGES
from tests.exchange.native.loop.login import Login
from tests.exchange.native.loop.primary import Primary, new_market
from tests.exchange.native.loop.sockets import KIB, needs_loop
from tests.ouch_rig import cancel, enter, frame, replace
from tests.waiting import until

pytestmark = needs_loop
COMMAND = CancelOrder(1, 0, "request", "unknown")
HEARTBEAT = frame(b"", b"R")
HOUR_S = 3600
HOUR_NS = HOUR_S * NS_PER_S
COMMAND_BYTES_MAX = 96
"""The room that an entry must have for each OUCH command."""


def orders(name, count):
    return [enter(f"{name}{number}") for number in range(count)]


def test_submissions_share_an_entry_in_the_format_of_the_codec(stack):
    primary, record = Primary(stack), encode_command(COMMAND)
    first = primary.in_flight
    primary.loop.submit(record * 2, 2)
    primary.step(COMMAND)

    epoch, ts_ns = primary.copy.engine.epoch + 1, primary.copy.now_ns
    assert primary.append.entries == [
        encode_entry(first.log_index + 1, epoch, ts_ns, 3, record * 3)
    ]


@pytest.mark.parametrize("limit", ["entry_commands", "entry_bytes"])
def test_pythons_backlog_leaves_the_sessions_half_of_each_entry(stack, limit):
    record = encode_command(COMMAND)
    primary = Primary(stack, **{limit: 12 if limit == "entry_commands" else 12 * len(record)})
    alice = Login(primary)
    for _ in range(5):
        primary.loop.submit(record * 2, 2)
    assert alice.try_lend(enter("a"))

    assert primary.advance() == [record] * 6 + alice.records(enter("a"))
    assert primary.advance() == [record] * 4
    assert primary.progress().ended == ""


def test_large_submissions_and_sessions_take_turns(stack):
    primary, record = Primary(stack, entry_commands=4, session_commands=1), encode_command(COMMAND)
    alice = Login(primary)
    for count in (1, 4, 3, 3):
        primary.loop.submit(record * count, count)
    assert alice.try_lend(enter("a") + enter("b"))
    a, b = alice.records(enter("a"), enter("b"))

    entries = [primary.advance() for _ in range(5)]
    assert entries == [[record, a], [record] * 4, [b], [record] * 3, [record] * 3]


def test_a_batch_of_4096_commands_is_one_entry(stack):
    primary = Primary(stack, entry_commands=4096)

    assert primary.step(*[COMMAND] * 4096) == [encode_command(COMMAND)] * 4096
    assert primary.step() == []


def test_python_continues_with_a_submission_that_no_lap_of_the_log_could_hold(stack):
    primary = Primary(stack, entry_bytes=4096 * KIB)
    primary.loop.submit(bytes(4096 * KIB), 1)
    primary.commit()

    assert primary.thread.result() == []
    assert primary.progress().ended == "large batches"
    assert primary.loop.remainder() == (1, primary.copy.now_ns, None, b"")


def test_sessions_take_turns_of_a_limited_length(stack):
    primary = Primary(stack, session_commands=2, entry_commands=3)
    alice, bob = Login(primary), Login(primary, "bob")
    for login in (alice, bob):
        assert login.try_lend(b"".join(orders("o", 4)))
    a, b = alice.records(*orders("o", 4)), bob.records(*orders("o", 4))

    assert primary.advance() == [a[0], a[1], b[0]]
    assert primary.advance() == [a[2], a[3], b[1]]
    assert primary.advance() == [b[2], b[3]]


def test_a_session_keeps_its_turn_when_the_entry_is_full(stack):
    primary = Primary(stack, entry_commands=2)
    alice, bob = Login(primary), Login(primary, "bob")
    assert alice.try_lend(b"".join(orders("o", 3)))
    assert bob.try_lend(enter("b"))

    assert primary.advance() == alice.records(*orders("o", 2))
    assert primary.advance() == bob.records(enter("b")) + alice.records(enter("o2"))
    assert primary.page().returned == []


@pytest.mark.parametrize(("missing", "count"), [(0, 3), (1, 2)])
def test_a_session_gets_the_bytes_that_pythons_commands_leave(stack, missing, count):
    used = len(encode_command(COMMAND))
    primary = Primary(stack, entry_bytes=used + 3 * COMMAND_BYTES_MAX - missing)
    alice = Login(primary)
    assert alice.try_lend(b"".join(orders("o", 4)))

    assert primary.step(COMMAND)[1:] == alice.records(*orders("o", count))


def test_python_gets_a_session_for_whose_commands_no_entry_has_room(stack):
    primary = Primary(stack, entry_bytes=COMMAND_BYTES_MAX - 1)
    alice = Login(primary)
    assert alice.try_lend(enter("a"))

    assert primary.step() == []
    assert primary.page().returned == [(1, alice.id, 0)]


def test_a_session_is_not_read_while_its_input_waits(stack):
    primary = Primary(stack, session_commands=1)
    alice = Login(primary).lend()
    alice.send(enter("a") + enter("b") + enter("c"))
    primary.step()
    alice.send(enter("d"))
    assert primary.step() == alice.records(enter("b"))
    primary.loop.recall(alice.id)

    assert alice.session.take_back()[0] == enter("c")
    assert alice.wire.read() == (enter("d"), True)
    assert primary.step() == []


def test_a_member_over_its_rate_waits_in_the_loop_and_another_does_not(stack):
    primary = Primary(stack, command_s=HOUR_S, burst_s=2.5 * HOUR_S)
    alice, bob = Login(primary).lend(), Login(primary, "bob").lend()
    for name, count in (("a", 2), ("b", 1)):
        alice.send(b"".join(orders(name, count)))
        assert primary.step() == alice.records(*orders(name, count))
    alice.send(enter("over"))
    bob.send(enter("first"))

    assert primary.step() == bob.records(enter("first"))
    assert primary.page().returned == []
    assert primary.context.take_throttled() == [alice.member_id]
    assert round(primary.context.charge(alice.member_id, time.monotonic(), 0) / HOUR_S) == 3


def test_a_member_over_its_rate_can_cancel_as_much_again(stack):
    primary = Primary(stack, command_s=HOUR_S, burst_s=1.25 * HOUR_S)
    alice = Login(primary).lend()
    for packets in (orders("o", 2), [cancel("o0")]):
        alice.send(b"".join(packets))
        assert primary.step() == alice.records(*packets)
    alice.send(cancel("o1"))

    assert primary.step() == []


def test_a_throttled_session_goes_on_by_itself(stack):
    primary = Primary(stack, command_s=0.01, burst_s=0.001, session_commands=1)
    alice = Login(primary).lend()
    for packet in orders("o", 4):
        alice.send(packet)

        assert primary.advance() == alice.records(packet)


def test_while_orders_are_held_back_cancels_and_pythons_commands_pass(stack):
    primary = Primary(stack)
    alice, bob = Login(primary).lend(), Login(primary, "bob").lend()
    primary.loop.hold_orders_back(True)
    held = [enter("a"), cancel("a")]
    alice.send(HEARTBEAT + cancel("x") + held[0])
    bob.send(replace("y", "z", 1, 1_0000))
    assert primary.step(COMMAND) == [encode_command(COMMAND), *alice.records(cancel("x"))]
    alice.send(held[1])
    assert primary.step() == []
    primary.loop.recall(bob.id)
    primary.loop.hold_orders_back(False)

    assert primary.advance() + primary.advance() == alice.records(*held)
    assert [session_id for _, session_id, _ in primary.page().returned] == [bob.id]


def test_the_rate_meters_equal_pythons(stack):
    native, python = Primary(stack).context, RateMeters()
    charges = [
        (1, 10, 2),
        (1, 11, 0.5),
        (-1, 11, 4),
        (1, 12, 0),
        (1, 20, 0),
        (1, 12, 0),
        (1, 20, 1),
    ]

    for meter, now_s, cost_s in [*charges, (1, 20, 0), (-1, 12, 0)]:
        assert native.charge(meter, now_s, cost_s) == python.charge(meter, now_s, cost_s)


def latencies(primary):
    """Bucket counts, sum, minimum and maximum, by stage or member id."""
    rows = primary.context.take_latencies()
    return {STAGES[key] if key < 0 else key: rest for key, *rest in rows}


def test_an_entrys_stages_add_up_to_the_latency_of_its_orders(stack):
    primary = Primary(stack)
    alice = Login(primary).lend()
    primary.set_time(primary.copy.now_ns + HOUR_NS)
    before_ns = time.monotonic_ns()
    alice.send(b"".join(orders("o", 3)))
    primary.step(COMMAND)
    head = primary.in_flight
    primary.step()
    page, found = primary.page(), latencies(primary)

    times = page.entries[-1][0][-1]
    assert [before_ns, *times] == sorted([before_ns, *times])
    assert set(found) == {*STAGES, alice.member_id}
    for counts, sum_ns, min_ns, max_ns in found.values():
        assert (len(counts), counts[bisect_left(BOUNDS_NS, min_ns)]) == (len(BOUNDS_NS) + 1, 3)
        assert (sum(counts), sum_ns, max_ns) == (3, 3 * min_ns, min_ns)
    queue, log, replicate, match, reply, total = (found[stage][-1] for stage in STAGES)
    assert [log, replicate, match] == [times[at + 1] - times[at] for at in range(3)]
    assert queue + log + replicate + match + reply == total <= time.monotonic_ns() - before_ns
    assert found[alice.member_id] == found["queue"]
    row = head.log_index, head.ts_ns, head.ts_ns - queue, alice.id, 1, 3
    assert list(ROW.iter_unpack(page.access_rows)) == [row]


def test_a_histogram_has_all_orders_since_it_was_taken_and_none_of_pythons(stack):
    primary = Primary(stack)
    alice = Login(primary).lend()
    primary.step(COMMAND)
    primary.step()
    assert latencies(primary) == {}
    for token in "ab":
        alice.send(enter(token))
        primary.step()
    primary.step()

    for counts, sum_ns, min_ns, max_ns in latencies(primary).values():
        assert (sum(counts), sum_ns, min(min_ns, max_ns)) == (2, min_ns + max_ns, min_ns)
    assert latencies(primary) == {}


def test_log_time_follows_the_clock_but_never_falls(stack):
    primary = Primary(stack)
    later_ns = primary.copy.now_ns + HOUR_NS
    primary.set_time(later_ns)
    primary.step()
    ts_ns = primary.in_flight.ts_ns
    assert later_ns <= ts_ns < later_ns + HOUR_NS

    for unix_ns in (later_ns - HOUR_NS, -HOUR_NS):
        primary.set_time(unix_ns)
        primary.step()
        assert primary.in_flight.ts_ns == ts_ns


def test_a_timer_that_falls_due_gets_an_empty_entry(stack):
    market = new_market()
    due_ns = market.now_ns + HOUR_NS
    market.submit("alice", "ABC", "buy", 1, 90, "gtd", expire_ns=due_ns)
    primary = Primary(stack, market)
    primary.set_time(due_ns)

    assert primary.advance() == []
    assert primary.in_flight.ts_ns >= due_ns


def test_the_loop_learns_of_a_timer_from_the_entry_that_sets_it(stack):
    primary = Primary(stack)
    due_ns, market = primary.copy.now_ns + HOUR_NS, primary.copy
    ids = market.member_id("alice"), market.account_id("alice"), 1
    terms = Side.BUY, OrdType.LIMIT, TimeInForce.GTD, 0, 0, 1, 90 * 10**9
    primary.step(NewOrder(*ids, *terms, due_ns, "timed"))
    primary.set_time(due_ns)

    assert primary.advance() == []


def test_input_without_a_command_makes_no_entry(stack):
    primary = Primary(stack)
    alice = Login(primary).lend()
    alice.send(enter("for Python", stock="XYZ"))
    primary.commit()
    until(lambda: primary.page().returned)
    primary.loop.submit(encode_command(COMMAND), 1)

    assert primary.proposed() == [encode_command(COMMAND)]


def test_a_primary_without_a_lease_proposes_nothing(stack):
    primary = Primary(stack)
    primary.loop.renew(0, 0, 0)
    primary.loop.submit(b"", 0)
    primary.commit()

    assert primary.thread.result() == []
    assert (primary.progress().ended, primary.follower.drain()) == ("no lease", b"")
    assert primary.loop.remainder() == (1, primary.copy.now_ns, None, b"")


def test_python_continues_with_the_entry_that_a_grant_leaves_in_flight(stack):
    primary = Primary(stack)
    alice = Login(primary).lend()
    alice.send(b"".join(orders("o", 2)))
    primary.step(COMMAND)
    primary.loop.end("recalled")
    primary.thread.result()
    submissions, ts_ns, draft, rows = primary.loop.remainder()

    head = primary.in_flight
    assert (submissions, ts_ns) == (3, head.ts_ns)
    assert draft[:5] == (head.log_index, head.ts_ns, *primary.append.entries, 3, 1)
    assert [row[3:] for row in ROW.iter_unpack(rows)] == [(alice.id, 1, 2)]
    assert primary.page().returned == [(1, alice.id, 2)]
    assert not alice.try_lend()


def test_an_entry_that_the_engine_refuses_ends_the_grant_with_a_fault(stack):
    primary = Primary(stack)
    alice = Login(primary).lend()
    primary.loop.submit(encode_command(COMMAND), 2)
    primary.advance()
    primary.commit()

    with pytest.raises(RuntimeError, match="the engine did not apply entry"):
        primary.thread.result()
    assert (primary.progress().ended, primary.page().returned) == ("a fault", [(1, alice.id, 0)])
