"""Answers to commands that touch thousands of orders: bounded, and they say what they leave out."""

from __future__ import annotations

from typing import Any

from exchange.api.v1 import common_pb2
from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.admin_service_pb2 import EngageKillSwitchRequest, KillTarget
from exchange.node_api.session.pending import RESPONSE_BYTES_MAX
from exchange.rpc.translate.order_codec import REPORTS_MAX
from tests.exchange.node_api.venue import M1, M2, OPERATOR, PX, Venue, limit

MORE = 200
CLIENT_BYTES_MAX = 4 << 20
"""What gRPC clients take in one message unless they are told otherwise."""


async def enter_orders(venue: Venue, metadata: Any = M1) -> int:
    """Sell orders of one unit each, more than an answer tells; how many."""
    count = REPORTS_MAX + MORE
    call = venue.orders.OrderSession(metadata=metadata)
    await call.write(pb.OrderSessionRequest(logon=pb.Logon()))
    await call.read()
    for first in range(0, count, 1000):
        commands = [
            pb.OrderCommand(submit=limit(f"a{number}", "sell", 1, 10))
            for number in range(first, min(count, first + 1000))
        ]
        await call.write(pb.OrderSessionRequest(commands=commands))
    answered = 0
    while answered < count:
        answered += len((await call.read()).results)
    await call.done_writing()
    return count


async def test_a_large_mass_cancel_is_answered_with_its_count(venue: Venue) -> None:
    """The first reports are in the answer, all of them on the stream of executions."""
    count = await enter_orders(venue)
    stream = venue.orders.SubscribeExecutions(pb.SubscribeExecutionsRequest(), metadata=M1)
    await stream.read()
    request = pb.MassCancelOrdersRequest(mass_cancel=pb.MassCancel(cl_ord_id="mc"))

    response = await venue.orders.MassCancelOrders(request, metadata=M1)

    assert response.report.canceled_count == count
    assert len(response.reports) == REPORTS_MAX
    assert response.omitted_count == MORE
    told = 0
    while told < count:
        told += len((await stream.read()).reports)
    assert told == count


async def test_an_order_that_sweeps_the_book_tells_how_it_ended(venue: Venue) -> None:
    """Whatever is left out, the last report is the order's newest."""
    count = await enter_orders(venue, M2)
    request = pb.SubmitOrderRequest(order=limit("b", "buy", count + 5, 10))

    response = await venue.orders.SubmitOrder(request, metadata=M1)

    assert response.reports[0].exec_type == common_pb2.EXEC_TYPE_NEW
    assert len(response.reports) == REPORTS_MAX
    assert response.omitted_count == 1 + count - REPORTS_MAX
    assert (response.reports[-1].cum_qty, response.reports[-1].leaves_qty) == (count, 5)


async def test_an_operator_is_told_how_many_orders_a_kill_switch_canceled(venue: Venue) -> None:
    count = await enter_orders(venue)
    request = EngageKillSwitchRequest(
        request_id="k",
        reason="test",
        target=KillTarget(scope=common_pb2.KILL_SCOPE_MEMBER, member="m1"),
    )

    assert (await venue.admin.EngageKillSwitch(request, metadata=OPERATOR)).canceled_count == count


def test_the_largest_answer_fits_what_clients_take() -> None:
    """Every field at its largest, beside as many other results as there may be."""
    report = pb.ExecutionReport(
        cl_ord_id="x" * 36,
        orig_cl_ord_id="x" * 36,
        symbol="X" * 16,
        account="x" * 32,
        text="x" * 90,
    )
    for field in report.DESCRIPTOR.fields:
        if field.type == field.TYPE_INT64:
            setattr(report, field.name, 9_000_000_000 * PX // 10)
        elif field.type == field.TYPE_UINT64:
            setattr(report, field.name, 1 << 48)
    report.cum_notional = str(1 << 100)
    report.transact_time.seconds = report.expire_time.seconds = 1 << 33
    report.transact_time.nanos = report.expire_time.nanos = PX - 1

    assert REPORTS_MAX * report.ByteSize() + RESPONSE_BYTES_MAX < CLIENT_BYTES_MAX
