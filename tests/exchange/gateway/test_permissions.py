"""Who may call what: every RPC there is, and what a member finds out about another's orders."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any

from google.protobuf.message_factory import GetMessageClass
from grpc import aio

from exchange.api.v1 import cluster_service_pb2
from exchange.api.v1 import order_service_pb2 as pb
from exchange.config.node_config import AuthConfig
from exchange.gateway.server import MARKET_MODULES
from tests.exchange.gateway.venue import M1, M2, Venue, refusal

PUBLIC = {"MarketDataService", "ReferenceDataService"}
PUBLIC_CALLS = {"GetStatus", "GetDarkBook", "SubscribeIndications"}
OF_MEMBERS = {"OrderService", "LedgerService"}
MEMBER = (("authorization", "Bearer of m1"),)


async def told(call: Any, request: Any) -> str:
    """The reason why a call is refused; "" if it is answered, or fails for what it says."""
    try:
        if isinstance(call, aio.StreamStreamCall):
            await call.write(request)
        if isinstance(call, aio.UnaryUnaryCall):
            await call
        else:
            await call.read()
            call.cancel()
    except aio.AioRpcError as error:
        reason = refusal(error).reason
        return reason if reason in {"NOT_AUTHENTICATED", "OPERATOR_REQUIRED"} else ""
    return ""


async def test_every_call_asks_who_calls(tmp_path: Path) -> None:
    """A new RPC that forgets to ask is found here."""
    tokens = tmp_path / "tokens.toml"
    digest = hashlib.sha256(b"of m1").hexdigest()
    tokens.write_text(f'[[token]]\nname = "m1"\nrole = "member"\nsha256 = "{digest}"\n')
    kinds = {
        (False, False): "unary_unary",
        (False, True): "unary_stream",
        (True, True): "stream_stream",
    }
    auth = AuthConfig(mode="token", token_file=str(tokens))
    async with Venue(auth=auth, stock=False) as venue:
        for module in (*MARKET_MODULES, cluster_service_pb2):
            for service in module.DESCRIPTOR.services_by_name.values():
                for method in service.methods:
                    is_public = service.name in PUBLIC or method.name in PUBLIC_CALLS
                    is_members = service.name in OF_MEMBERS or method.name == "GetPortfolio"
                    request = GetMessageClass(method.input_type)()
                    open_call = getattr(
                        venue.channel, kinds[method.client_streaming, method.server_streaming]
                    )(
                        f"/{service.full_name}/{method.name}",
                        request_serializer=type(request).SerializeToString,
                    )

                    def call(
                        metadata: Any, open_call: Any = open_call, request: Any = request
                    ) -> Any:
                        if isinstance(open_call, aio.StreamStreamMultiCallable):
                            return open_call(metadata=metadata)
                        return open_call(request, metadata=metadata)

                    by_nobody = await told(call(()), request)
                    by_member = await told(call(MEMBER), request)
                    expected = ("", "") if is_public else ("NOT_AUTHENTICATED", "OPERATOR_REQUIRED")
                    if is_members:
                        expected = ("NOT_AUTHENTICATED", "")
                    assert (by_nobody, by_member) == expected, method.full_name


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
