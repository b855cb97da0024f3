"""The speed bump and the batch window, on a simulated clock."""

from __future__ import annotations

from collections import Counter

from exchange.model.command import CancelOrder, MassCancel
from exchange.model.wire.codec import encode_command
from exchange.sequencer.delay_line import DelayLine, SpeedBumpSettings
from exchange.sequencer.sequencer import QueueLimits, Sequencer
from exchange.sequencer.submission import Submission
from tests.recorder import buy


def sent(*commands, owner=1, at_ns=0):
    body = b"".join(map(encode_command, commands))
    return Submission(body, len(commands), print, print, owner, at_ns)


def order(name, owner=1, at_ns=0):
    return sent(buy(owner, name, 1, 1), owner=owner, at_ns=at_ns)


def line_with(**settings):
    line = DelayLine()
    line.settings = SpeedBumpSettings(**settings)
    return line


def test_the_bump_keeps_arrival_order_also_when_it_is_turned_off():
    line, orders = line_with(speed_bump_us=350), [order("a"), order("b", 2, 5), order("c", 1, 9)]
    assert all(map(line.hold, orders[:2]))
    assert not line.hold(order("operator", 0))
    line.settings = SpeedBumpSettings()
    assert line.hold(orders[2])
    assert [line.release(ns) for ns in (349_999, 350_000, 350_005)] == [[], orders[:1], orders[1:]]
    assert not line.hold(order("d"))


def test_an_exempt_cancel_overtakes_everything_but_its_own_order():
    line, everything = (
        line_with(speed_bump_us=350, exempt_cancels=True),
        MassCancel(1, 0, 0, 0, "m"),
    )
    line.hold(order("theirs", 2))
    assert not line.hold(sent(everything))
    line.hold(order("held"))
    assert not line.hold(sent(CancelOrder(1, 0, "c", "resting")))
    assert line.hold(sent(CancelOrder(1, 0, "c", "held")))
    assert line.hold(sent(everything))
    assert line.hold(sent(CancelOrder(1, 0, "c", "resting"), buy(1, "hidden", 1, 1)))
    line.release(350_000)
    assert not line.hold(sent(CancelOrder(1, 0, "c", "held")))
    assert line_with(speed_bump_us=1).hold(sent(everything))


def test_neither_speed_nor_volume_gives_priority_in_a_batch_window():
    firsts, ends, flood = Counter(), set(), [order(str(n), 1, n) for n in range(9)]
    for _ in range(1000):
        line = line_with(batch_window_us=1000)
        assert all(map(line.hold, [*flood, order("late", 2, 499_000)]))
        ends.add(line.due_ns)
        released = line.release(1_000_000)
        assert [one for one in released if one.owner == 1] == flood
        firsts[released[0].owner] += 1
    assert 380 < firsts[2] < 620
    assert 500_000 <= min(ends) < 600_000
    assert 900_000 < max(ends) <= 1_000_000


def test_held_orders_are_given_back_when_leadership_ends():
    sequencer = Sequencer(next_index=1, last_ts_ns=0, epoch=1, bounds=QueueLimits())
    sequencer.delays.settings = SpeedBumpSettings(350)
    sequencer.admit(order("a"))
    assert (sequencer.draft(1, None), sequencer.pending_commands) == (None, 1)
    assert (sequencer.drop(), sequencer.pending_commands) == ([order("a")], 0)
