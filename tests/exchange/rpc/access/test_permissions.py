"""What a member finds out about another's orders."""

from __future__ import annotations

from typing import Any

import pytest
from grpc import aio

from exchange.api.v1 import order_service_pb2 as pb
from tests.exchange.node_api.venue import M1, M2, Venue, refusal


@pytest.mark.promise("venue/security.md", "A member cannot see or change another's order")
async def test_another_members_order_is_as_none(venue: Venue) -> None:
    """Whatever m2 tries, an order of m1 is answered as one that does not exist."""
    (entered,) = await venue.submit("secret", "buy", 5, 10)

    async def tried(order_id: int, cl_ord_id: str, key: str) -> list[str]:
        cancel = pb.CancelOrder(cl_ord_id=f"{key}1", order_id=order_id)
        by_name = pb.CancelOrder(cl_ord_id=f"{key}2", orig_cl_ord_id=cl_ord_id)
        replace = pb.ReplaceOrder(cl_ord_id=f"{key}3", order_id=order_id, order_qty=9)
        answers: list[Any] = [
            await venue.orders.CancelOrder(pb.CancelOrderRequest(cancel=cancel), metadata=M2),
            await venue.orders.CancelOrder(pb.CancelOrderRequest(cancel=by_name), metadata=M2),
            await venue.orders.ReplaceOrder(pb.ReplaceOrderRequest(replace=replace), metadata=M2),
        ]
        found = []
        for answer in answers:
            (report,) = answer.reports
            for field in ("exec_id", "log_index", "transact_time", "cl_ord_id", "orig_cl_ord_id"):
                report.ClearField(field)
            found.append(str(report))
        for request in (
            pb.GetOrderRequest(order_id=order_id),
            pb.GetOrderRequest(cl_ord_id=cl_ord_id),
        ):
            try:
                await venue.orders.GetOrder(request, metadata=M2)
            except aio.AioRpcError as error:
                named = refusal(error).message
                found.append(named.replace(str(order_id), "").replace(cl_ord_id, ""))
        return found

    theirs = await tried(entered.order_id, "secret", "a")
    assert theirs == await tried(999, "nosuch", "b")
    assert len(theirs) == 5
    mass = pb.MassCancelOrdersRequest(mass_cancel=pb.MassCancel(cl_ord_id="c", account="m1"))
    assert not (await venue.orders.MassCancelOrders(mass, metadata=M2)).report.canceled_count
    mine = await venue.orders.GetOrder(pb.GetOrderRequest(cl_ord_id="secret"), metadata=M1)
    assert mine.order.leaves_qty == 5
    # Its cl_ord_id is free for others.
    (report,) = await venue.submit("secret", "buy", 1, 9, M2)
    assert report.reject_reason == 0
