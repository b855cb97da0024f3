"""Answer OrderStatusRequest (H) and OrderMassStatusRequest (AF)."""

from __future__ import annotations

from exchange.api.v1.common_pb2 import REJECT_REASON_UNKNOWN_ORDER
from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest
from exchange.client import ClientError, NotFoundError
from exchange.model.enums import CancelReason
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.services.fix.application.execution_reports.rejects import (
    missing_order_fields,
    new_report_id,
)
from exchange.services.fix.application.fields.values import SIDES, RefusalError, choice, scales
from exchange.services.fix.application.orders.order_entry import FixOrderEntry
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.fix.application.translation import commands
from exchange.services.runtime import Permission
from exchange.services.runtime.peers.order_history import OrderHistory, displayed

REPORTS_AT_ONCE = 200


class OrderStatusHandler(FixRequestHandler):
    """Answers FIX order status requests for any of the member's orders, however entered."""

    permissions = dict.fromkeys(("H", "AF"), Permission.MEMBER_READ)

    def __init__(self, peer: FixPeer, orders: FixOrderEntry) -> None:
        super().__init__(peer)
        self._orders = orders
        self._reporter = orders.executions.reporter

    async def handle(self, message: FixMessage) -> None:
        """Answer with one ExecutionReport per order."""
        # Reports that the session has missed are sent before the status.
        await self._orders.executions.catch_up(self.peer.ctx.shards)
        if message[35] == "AF":
            await self._mass_status(message)
            return
        try:
            await self._status(message)
        except (RefusalError, NotFoundError) as error:
            self._report_no_order(message, str(error), (790, message.get(790)))
        except ClientError as error:
            if error.reason != "AMBIGUOUS_CL_ORD_ID":
                raise
            self._report_no_order(message, str(error), (790, message.get(790)))

    async def _status(self, message: FixMessage) -> None:
        cl_ord_id, order_id = commands.target_order_ids(message, 11)
        await self._orders.settle()
        query = self._orders.naming.lookup(cl_ord_id, order_id, message)
        request = GetOrderRecordRequest(
            cl_ord_id=cl_ord_id, order_id=order_id, id_scope=query.id_scope, account=query.account
        )
        history = OrderHistory(self.peer.ctx, self.peer.client)
        record = await history.order_in(self._orders.naming.symbol(message), request)
        order = record.order
        units = None
        if record.HasField("display"):
            units = scales(displayed(order.symbol, record.display))
        else:
            await self.peer.know([order.symbol])
        reason = record.text
        if record.cancel_reason and not order.leaves_qty and order.cum_qty < order.order_qty:
            reason = CancelReason(record.cancel_reason).name
        self._reporter.status(order, (790, message.get(790)), (58, reason or None), units=units)

    async def _mass_status(self, message: FixMessage) -> None:
        peer = self.peer
        # MassStatusReqType (585) asks for one security, all orders, or a party's orders.
        by_symbol = choice({"1": True, "7": False, "8": False}, 585, message[585])
        symbol = ""
        if by_symbol:
            instrument = await peer.instrument(message)
            symbol = instrument.symbol
        side_code = message.get(54)
        side = choice(SIDES, 54, side_code) if side_code else None
        await self._orders.settle()
        orders = await peer.client.list_orders(
            symbol=symbol, live_only=True, account=message.get(1, "")
        )
        orders = [order for order in orders if side in {None, order.side}]
        await peer.know({order.symbol for order in orders})
        request_id = (584, message[584])  # MassStatusReqID
        report_count = (911, len(orders))  # TotNumReports
        if not orders:
            self._report_no_order(message, "no open orders", request_id, report_count, (912, "Y"))
        for number, order in enumerate(orders, 1):
            last_flag = (912, "Y" if number == len(orders) else "N")  # LastRptRequested
            self._reporter.status(order, request_id, report_count, last_flag)
            if number % REPORTS_AT_ONCE == 0:
                await peer.pace()

    def _report_no_order(self, message: FixMessage, text: str, *extra: Field) -> None:
        body = missing_order_fields(self.peer, message, "I", REJECT_REASON_UNKNOWN_ORDER, text)
        self.peer.reply(message, "8", (17, new_report_id()), *extra, *body)
