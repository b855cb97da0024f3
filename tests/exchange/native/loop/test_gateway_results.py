"""The results of a gateway's commands: their two formats, and the entries that Python answers."""

from __future__ import annotations

import pytest
from msgspec import structs

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model import command as c
from exchange.model import event as e
from exchange.model.enums import StpMode
from exchange.model.orders.retirement import RetiredRetry
from exchange.model.reject import TEXT, RejectReason
from exchange.model.wire.codec import COMMAND_NO_TIMER, encode_batch, encode_event
from exchange.protocols.gateway_link.commands import PlainCancel, PlainReplace
from exchange.protocols.gateway_link.frames import MESSAGE, RECORDS
from exchange.protocols.gateway_link.reports import read_results
from exchange.rpc.access.access_log import ROW
from tests.exchange.native.loop.batches import padded
from tests.exchange.native.loop.gateways import (
    ALICE,
    BOB,
    DOLLAR,
    FIRST_NO,
    KEY,
    LANE,
    OTHER_LANE,
    SELL,
    linked,
    message,
    order,
    order_state,
    records,
)
from tests.exchange.native.loop.primary import new_market
from tests.exchange.native.loop.sockets import MIB, needs_loop

pytestmark = needs_loop


def answered(primary, link, data):
    link.send(data)
    primary.step()
    primary.step()
    return link.frames()


def trading_market():
    market = new_market()
    market.set_fees(maker_ppm=1000, taker_ppm=2000)
    market.submit("bob", "ABC", "sell", 1, 100)
    market.submit("bob", "ABC", "buy", 1, 99)
    return market


def test_fixed_results_have_the_same_reports_as_a_message(stack):
    commands = [
        order("a", qty=3, source="fix", tags="1=2"),
        PlainReplace("b", "a", order_qty=2),
        PlainCancel("c", "b"),
        order("d", SELL, price=99 * DOLLAR),
        order("e", price=98 * DOLLAR),
        order("f", SELL, price=98 * DOLLAR),  # self-trade prevention cancels it
    ]
    primary, link = linked(stack, trading_market())
    [(*fixed_head, fixed)] = answered(primary, link, records(*commands))
    primary, link = linked(stack, trading_market())
    [(*head, content)] = answered(primary, link, message(*commands))
    response = pb.OrderSessionResponse.FromString(content)

    assert (fixed_head, head) == ([RECORDS, LANE, FIRST_NO], [MESSAGE, LANE, 0])
    assert [one.request_no for one in response.results] == [*range(FIRST_NO, FIRST_NO + 6)]
    assert [len(one.reports) for one in response.results] == [2, 1, 1, 2, 1, 2]
    assert [[x.message() for x in one.reports] for one in read_results(fixed)] == [
        list(one.reports) for one in response.results
    ]


def test_a_rejection_turns_the_frames_results_into_a_message(stack):
    primary, link = linked(stack)
    data = records(order("first"), lane=OTHER_LANE) + records(order("a", price=1), order("b"))
    _, (kind, _, _, content) = answered(primary, link, data)
    response, head = pb.OrderSessionResponse.FromString(content), primary.in_flight

    header = response.header
    assert (kind, header.cluster_id, header.node) == (MESSAGE, "cluster", "n1")
    assert (header.log_index, header.epoch) == (head.log_index - 1, head.epoch)
    [rejected], [accepted] = (one.reports for one in response.results)
    assert (rejected.exec_type, accepted.cl_ord_id) == (api.EXEC_TYPE_REJECTED, "b")
    assert rejected.text.startswith(f"{TEXT[rejected.reject_reason]}: 0.01 USD (on the wire")
    assert rejected.log_index == header.log_index


def test_a_caller_with_a_tail_gets_reports_only_for_a_duplicate(stack):
    primary, link = linked(stack)
    link.permit(ALICE, omits_reports=True)

    [(kind, _, number, content)] = answered(primary, link, message(order("a"), order("b", price=1)))
    assert (kind, number, content) == (RECORDS, FIRST_NO, bytes(4))
    [(kind, _, _, content)] = answered(primary, link, records(order("a"), order("c")))
    assert kind == MESSAGE
    assert pb.OrderSessionResponse.FromString(content).results[0].reports[0].poss_dup


@pytest.mark.parametrize("price", [100, 99])
def test_a_confined_caller_sees_no_report_of_another_account(stack, price):
    market = new_market()
    market.submit("alice", "ABC", "sell", 1, 100, account="other")
    own, trades = market.account_id("alice", "own"), price == 100
    new = order("a", price=price * DOLLAR, stp_mode=StpMode.ALLOW)
    primary, link = linked(stack, market.fork())
    link.permit(ALICE, account_id=own)
    [(_, _, _, content)] = answered(primary, link, records(new))
    assert [one.account for one in read_results(content)[0].reports] == ["own"] * (1 + trades)

    primary, link = linked(stack, market)
    link.permit(ALICE, account_id=own)
    commands = order("b", price=1), new
    assert len(answered(primary, link, message(*commands))) == (not trades)
    left = link.gateways.answer(primary.page().batches[-1])
    assert left == [(KEY, 0, [FIRST_NO, FIRST_NO + 1])] * trades


@pytest.mark.parametrize("name", ["account", "instrument"])
def test_python_answers_an_entry_with_a_new_name_and_the_loop_then_catches_up(stack, name):
    primary, link = linked(stack)
    listed = structs.replace(primary.copy.instrument("ABC"), instrument_id=0, symbol="XYZ")
    command = {
        "account": c.CreateAccount(ALICE, "new", "request", "test"),
        "instrument": c.CreateInstrument(listed, "request", "test"),
    }[name]
    link.send(records(order("a")))
    primary.step(command)
    index = primary.in_flight.log_index
    link.send(later := records(order("b"), lane=OTHER_LANE))
    assert primary.step() == []
    assert (link.frames(), link.passed()) == ([], [later])
    batch = primary.page().batches[-1]
    primary.step()
    assert link.gateways.answered_index() == index - 1

    assert link.gateways.answer(batch) == []
    assert [one[:3] for one in link.frames()] == [(RECORDS, LANE, FIRST_NO)]
    primary.step()
    assert link.gateways.answer(batch) == []
    assert link.gateways.answered_index() == index + 2


def in_flight(stack):
    """Three frames on three lanes, with one command each."""
    primary, link = linked(stack)
    for lane in (1, 2, 3):
        link.permit(ALICE, lane, key=lane)
        link.send(records(order(str(lane)), lane=lane))
    primary.step()
    return primary.in_flight, link


def batch_of(head, events, size=0):
    encoded = [encode_event(event, number) for number, event in events]
    return encode_batch(head.log_index, head.ts_ns, 1, padded(encoded, size) if size else encoded)


ACCEPTED = e.Accepted(order_state())
MOVED = RejectReason.SYMBOL_MOVED


@pytest.mark.parametrize(
    ("event", "needs_python"),
    [
        (RetiredRetry(1, 0, order_state(), "2", ""), True),
        (e.Rejected(MOVED, order_state()), True),
        (e.CancelRejected(MOVED, 0, 0, ALICE, 1, 0, "2", ""), True),
        (e.CancelRejected(RejectReason.TOO_LATE, 0, 0, ALICE, 1, 0, "2", ""), False),
    ],
)
def test_python_answers_a_frame_that_needs_more_than_its_events_and_all_later_ones(
    stack, event, needs_python
):
    head, link = in_flight(stack)
    events = [(COMMAND_NO_TIMER, ACCEPTED), (0, ACCEPTED), (1, event), (2, ACCEPTED)]
    left = link.gateways.answer(batch_of(head, events))
    frames = link.frames()

    assert left == [(2, 1, [FIRST_NO]), (3, 2, [FIRST_NO])] * needs_python
    assert [lane for _, lane, *_ in frames] == ([1] if needs_python else [1, 2, 3])
    assert [one.exec_id for one in read_results(frames[0][3])[0].reports] == [2]


def test_another_members_event_does_not_change_the_format_of_a_result(stack):
    head, link = in_flight(stack)
    events = [(0, ACCEPTED), (0, e.Expired(1, 1, order_state(member_id=BOB)))]
    link.gateways.answer(batch_of(head, events))

    assert link.frames()[0][0] == RECORDS


@pytest.mark.parametrize("excess", [0, 1])
def test_python_answers_a_batch_of_more_than_2_mib(stack, excess):
    head, link = in_flight(stack)
    left = link.gateways.answer(batch_of(head, [(0, ACCEPTED)], 2 * MIB + excess))

    assert (len(left), len(link.frames())) == ((3, 0) if excess else (0, 3))


@pytest.mark.parametrize("field", ["log_index", "ts_ns"])
def test_another_primarys_entry_answers_no_frame(stack, field):
    head, link = in_flight(stack)
    other = head._replace(**{field: getattr(head, field) + 1})

    assert link.gateways.answer(batch_of(other, [(0, ACCEPTED)])) == []
    assert link.frames() == []
    assert link.gateways.abandon() == [(lane, lane - 1, [FIRST_NO]) for lane in (1, 2, 3)]
    assert link.gateways.abandon() == []


def test_a_lane_loses_its_permit_with_a_frame_that_is_abandoned(stack):
    primary, link = linked(stack)
    link.send(records(order("a")))
    primary.step()
    assert link.gateways.abandon() == [(KEY, 0, [FIRST_NO])]
    link.send(records(order("b")))

    assert (primary.step(), link.frames(), link.passed()) == ([], [], [records(order("b"))])


def test_python_is_notified_when_the_last_frame_of_a_stopped_link_is_answered(stack):
    primary, link = linked(stack)
    link.send(records(order("a")))
    primary.step()
    link.gateways.stop(link.id)
    assert link.gateways.take_notifications() == []
    primary.step()

    assert (link.gateways.take_notifications(), len(link.frames())) == ([(link.id, [], False)], 1)


def test_the_frame_of_a_removed_link_still_reaches_the_access_log(stack):
    primary, link = linked(stack)
    link.send(records(order("a")))
    primary.step()
    link.gateways.remove(link.id)
    primary.step()
    rows, keys_in_flight = link.gateways.take_access_rows()

    assert ([row[3] for row in ROW.iter_unpack(rows)], keys_in_flight) == ([KEY], [])
    assert link.frames() == []
