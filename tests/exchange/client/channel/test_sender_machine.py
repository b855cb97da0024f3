"""The senders' state machine, without I/O."""

from __future__ import annotations

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.channel.command_tracker import MESSAGE_BYTES_SPARE, CommandTracker
from exchange.protocols.gateway_link.commands import PlainCancel

ROOMY = pb.LogonAck(commands_max=3, message_bytes_max=1 << 20)


def machine_with(*commands):
    machine = CommandTracker()
    for command in commands:
        machine.add(machine.encode(command), command.cl_ord_id)
    return machine


def sent(machine, bytes_max=1 << 20):
    requests = [
        pb.OrderSessionRequest.FromString(x.request()) for x in machine.messages(3, bytes_max)
    ]
    return [
        " ".join(f"{x.cancel.cl_ord_id}{x.request_no}" for x in one.commands) for one in requests
    ]


def test_neighbours_of_one_form_share_a_message_within_its_limits():
    machine = machine_with(
        *map(PlainCancel, "abcd"), pb.CancelOrder(cl_ord_id="e"), PlainCancel("\0")
    )
    assert sent(machine) == ["a1 b2 c3", "d4", "e5 \x006"]
    assert sent(machine_with(*map(PlainCancel, "ab")), MESSAGE_BYTES_SPARE) == ["a1", "b2"]


def test_what_was_in_flight_goes_first_with_its_numbers_and_is_in_doubt():
    machine = machine_with(*map(PlainCancel, "abcd"))
    sent(machine)
    assert [post.tag for post in machine.answer(["A"])] == ["a"]
    machine.add(machine.encode(PlainCancel("e")), "e")
    machine.requeue()
    assert [post.is_in_doubt for post in machine.unsent] == [True, True, True, False]
    assert [post.tag for post in machine.drop("c".__eq__)] == ["c"]
    assert (sent(machine), machine.unanswered) == (["b2", "d4 e5"], 3)


def test_a_post_that_was_half_answered_is_answered_whole_again():
    machine = CommandTracker()
    for message in machine.split((pb.CancelOrder(cl_ord_id=name) for name in "abcd"), ROOMY):
        machine.add(message, None)
    first = sent(machine)
    assert not machine.answer(["lost", "lost"])
    machine.requeue()
    assert sent(machine) == first == ["a1 b2 c3", "d4"]
    assert not machine.answer(["A"])
    assert [post.results for post in machine.answer([*"BCD"])] == [[*"ABC"], ["D"]]
    assert not machine.unanswered
