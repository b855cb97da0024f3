"""OrderService: order entry one by one, and the order session."""

from __future__ import annotations

from collections.abc import AsyncIterator
from functools import partial
from typing import NamedTuple

from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.common_pb2 import REJECT_REASON_ORDER_LIST_REJECTED, ResponseHeader
from exchange.model.command import MassCancel
from exchange.model.enums import OrderFlag
from exchange.model.wire.codec import encode_command
from exchange.node_api.servicers.admin_submitter import AdminSubmitter
from exchange.node_api.servicers.orders.order_queries import OrderQueries
from exchange.node_api.session.order_channel import Offer, OrderChannel
from exchange.node_api.session.order_session import OrderSession
from exchange.node_api.session.pending import RESPONSE_BYTES_MAX
from exchange.node_api.session.session_machine import SessionMachine
from exchange.node_api.session.submission_batcher import SubmissionBatcher
from exchange.node_api.session.tail_lane import followed_member_id
from exchange.rpc.access.principal import member_id_of, witness_name
from exchange.rpc.call import Call
from exchange.rpc.market_data.excerpt_stream import ExcerptStream
from exchange.rpc.ports import Core
from exchange.rpc.translate.field_checks import required_message
from exchange.rpc.translate.former_terms import marking
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import refuse_scaled
from exchange.rpc.translate.order_codec import OrderCodec, SessionMessage
from exchange.rpc.translate.orders import (
    OrderEntry,
    cancel_order,
    mass_cancel,
    new_order,
    new_order_list,
    replace_order,
)
from exchange.rpc.translate.quotes import mass_quote, quote_protection

NO_SESSION = 0
QUOTE_REPORTS_MAX = 8192


class SessionBounds(NamedTuple):
    """The limits on commands and bytes per message of every order session."""

    commands_max: int
    message_bytes_max: int


class OrderServicer(OrderQueries):
    """The gRPC servicer for order entry: submit, cancel, replace, quotes and sessions."""

    def __init__(
        self,
        core: Core,
        codec: OrderCodec,
        bounds: SessionBounds,
        *,
        heartbeat_s: float,
        offer: Offer | None = None,
    ) -> None:
        super().__init__(core)
        self._executions = ExcerptStream(
            core,
            pb.SubscribeExecutionsResponse,
            marking(codec.executions, pb.SubscribeExecutionsResponse),
            codec.events_per_message,
            heartbeat_s,
        )
        self._codec = codec
        self._bounds = bounds
        self._offer, self._gathering = offer, SubmissionBatcher(core)

    async def SubmitOrder(
        self, request: pb.SubmitOrderRequest, call: Call
    ) -> pb.SubmitOrderResponse:
        member_id = member_id_of(call.principal, self._core.directory)
        required_message(request, "order")
        if not request.order.flags & OrderFlag.PRICE_SCALED.value:
            refuse_scaled(self._core.directory, request.order.symbol)
        # The native codec translates faster; Python words what it refuses.
        raw = pb.OrderSessionRequest(commands=[{"submit": request.order}]).SerializeToString()
        message = self._codec.decode(raw, member_id, NO_SESSION, self._core.directory)
        if message.refused:
            message = _message_of([new_order(request.order, member_id, self._core.directory)])
        header, (result,) = await self._answer(message, member_id, call)
        return pb.SubmitOrderResponse(
            header=header, reports=result.reports, omitted_count=result.omitted_count
        )

    async def SubmitOrderList(
        self, request: pb.SubmitOrderListRequest, call: Call
    ) -> pb.SubmitOrderListResponse:
        """Enter all orders of a list, or none."""
        directory = self._core.directory
        member_id = member_id_of(call.principal, directory)
        command = new_order_list(request, member_id, directory)
        if not all(order.flags & OrderFlag.PRICE_SCALED.value for order in request.orders):
            refuse_scaled(directory, request.orders[0].symbol)
        header, result = await self._carry_out(command, member_id, call)
        # The engine answers a retry in the list's order; the order at fault goes first again.
        result.reports.sort(key=lambda row: row.reject_reason == REJECT_REASON_ORDER_LIST_REJECTED)
        return pb.SubmitOrderListResponse(
            header=header, reports=result.reports, omitted_count=result.omitted_count
        )

    async def CancelOrder(
        self, request: pb.CancelOrderRequest, call: Call
    ) -> pb.CancelOrderResponse:
        member_id = member_id_of(call.principal, self._core.directory)
        required_message(request, "cancel")
        command = cancel_order(request.cancel, member_id, self._core.directory)
        header, result = await self._carry_out(command, member_id, call)
        return pb.CancelOrderResponse(
            header=header, reports=result.reports, omitted_count=result.omitted_count
        )

    async def ReplaceOrder(
        self, request: pb.ReplaceOrderRequest, call: Call
    ) -> pb.ReplaceOrderResponse:
        member_id = member_id_of(call.principal, self._core.directory)
        required_message(request, "replace")
        command = replace_order(request.replace, member_id, self._core.directory)
        header, result = await self._carry_out(command, member_id, call)
        return pb.ReplaceOrderResponse(
            header=header, reports=result.reports, omitted_count=result.omitted_count
        )

    async def MassCancelOrders(
        self, request: pb.MassCancelOrdersRequest, call: Call
    ) -> pb.MassCancelOrdersResponse:
        """Cancel all own open orders that pass the filters."""
        directory = self._core.directory
        member_id = member_id_of(call.principal, directory)
        required_message(request, "mass_cancel")
        command = mass_cancel(request.mass_cancel, member_id, directory)
        header, result = await self._carry_out(command, member_id, call)
        return pb.MassCancelOrdersResponse(
            header=header,
            report=result.mass_cancel_report,
            reports=result.reports,
            omitted_count=result.omitted_count,
        )

    async def MassQuote(self, request: pb.MassQuoteRequest, call: Call) -> pb.MassQuoteResponse:
        """Replace quotes in many instruments."""
        directory = self._core.directory
        member_id = member_id_of(call.principal, directory)
        commands = mass_quote(request, member_id, directory, self._bounds.commands_max)
        header, results = await self._answer(_message_of(commands), member_id, call)
        # Keep the response within a client's message limit; the stream has every report.
        share = QUOTE_REPORTS_MAX // len(results)
        for result in results:
            result.omitted_count += len(result.reports[share:])
            del result.reports[share:]
        return pb.MassQuoteResponse(header=header, results=results)

    async def SetQuoteProtection(
        self, request: pb.SetQuoteProtectionRequest, call: Call
    ) -> pb.SetQuoteProtectionResponse:
        """Set the protection of an own account."""
        directory = self._core.directory
        command = quote_protection(request, member_id_of(call.principal, directory), directory)
        return await AdminSubmitter(self._core).answer(command, pb.SetQuoteProtectionResponse)

    def OrderSession(self, messages: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        """Order entry with many commands a message; bytes in, bytes out."""
        member_id = member_id_of(call.principal, self._core.directory)
        machine = SessionMachine(
            commands_max=self._bounds.commands_max,
            message_bytes_max=self._bounds.message_bytes_max,
        )
        return OrderSession(
            self._core, self._codec, machine, call, member_id, gathering=self._gathering
        ).run(messages)

    def OrderChannel(self, messages: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        """The orders, sessions and streams of many callers; bytes in, bytes out."""
        limits = pb.ChannelLimits(**self._bounds._asdict())
        return OrderChannel(self._core, self._codec, limits, call, self._offer).run(messages)

    def SubscribeExecutions(
        self, request: pb.SubscribeExecutionsRequest, call: Call
    ) -> AsyncIterator[bytes]:
        """Reports of one member in order of exec_id; SLOW_READER or SEQ_NOT_AVAILABLE end it."""
        core = self._core
        member_id = followed_member_id(request, call, core)
        account_id = self._account_id(member_id, call.principal.account)
        if request.start_seq - 1 > core.last_seq:
            core.claims.check_position(witness_name(call.principal), request.start_seq - 1)
        subscribe = partial(
            core.feeds.executions.subscribe,
            member_id,
            account_id=account_id,
            source_prefix=request.source_prefix,
        )
        return self._executions.tell(subscribe, request.start_seq, call)

    # The codec writes the answer, as that of a session of one command: it bounds the reports, and
    # a mass cancel may cause a hundred thousand.
    async def _carry_out(
        self, command: OrderEntry, member_id: int, call: Call
    ) -> tuple[ResponseHeader, pb.CommandResult]:
        header, (result,) = await self._answer(_message_of([command]), member_id, call)
        return header, result

    async def _answer(
        self, message: SessionMessage, member_id: int, call: Call
    ) -> tuple[ResponseHeader, list[pb.CommandResult]]:
        name = call.principal.account
        own = self._core.directory.account_by_name(member_id, name) if name else None
        outcome = await self._core.submit(
            message.body,
            message.record_count,
            owner=member_id,
            account=own.account_id if own and own.independent else 0,
        )
        parts = self._codec.encode(
            message, outcome, member_id, self._core.directory, bytes_max=RESPONSE_BYTES_MAX
        )
        results = [
            one for part in parts for one in pb.OrderSessionResponse.FromString(part).results
        ]
        return response_header(self._core, outcome.batch.head.log_index), results


def _message_of(commands: list[OrderEntry]) -> SessionMessage:
    body, count = b"".join(encode_command(one, NO_SESSION) for one in commands), len(commands)
    mass_cancels = frozenset(n for n, one in enumerate(commands) if isinstance(one, MassCancel))
    return SessionMessage(None, list(range(count)), body, count, [], mass_cancels)
