"""OrderStatusRequest and OrderMassStatusRequest."""

from __future__ import annotations

from exchange.api.v1.common_pb2 import REJECT_REASON_UNKNOWN_ORDER
from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest
from exchange.client import ClientError, NotFoundError
from exchange.model.enums import CancelReason
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.services.fix.application import commands
from exchange.services.fix.application.order_entry import OrderEntry
from exchange.services.fix.application.peer import Desk, Peer
from exchange.services.fix.application.rejects import gateway_id, no_order
from exchange.services.fix.application.values import SIDES, RefusalError, choice, scales
from exchange.services.runtime import Permission
from exchange.services.runtime.peers.order_history import OrderHistory, displayed

REPORTS_AT_ONCE = 200


class OrderStatus(Desk):
    """Reports on any of the member's orders, however they were entered."""

    permissions = dict.fromkeys(("H", "AF"), Permission.MEMBER_READ)

    def __init__(self, peer: Peer, orders: OrderEntry) -> None:
        super().__init__(peer)
        self._orders = orders
        self._reporter = orders.executions.reporter

    async def handle(self, message: FixMessage) -> None:
        """Answer with one ExecutionReport per order."""
        await self._orders.executions.catch_up(self.peer.ctx.shards)  # missed reports come first
        if message[35] == "AF":
            await self._mass_status(message)
            return
        try:
            await self._status(message)
        except (RefusalError, NotFoundError) as error:
            self._none(message, str(error), (790, message.get(790)))
        except ClientError as error:
            if error.reason != "AMBIGUOUS_CL_ORD_ID":
                raise
            self._none(message, str(error), (790, message.get(790)))

    async def _status(self, message: FixMessage) -> None:
        cl_ord_id, order_id = commands.target(message, 11)
        await self._orders.settle()
        query = self._orders.naming.lookup(cl_ord_id, order_id, message)
        request = GetOrderRecordRequest(
            cl_ord_id=cl_ord_id, order_id=order_id, id_scope=query.id_scope, account=query.account
        )
        history = OrderHistory(self.peer.ctx, self.peer.client)
        record = await history.order_in(self._orders.naming.symbol(message), request)
        order, units = record.order, None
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
        by_symbol = choice({"1": True, "7": False, "8": False}, 585, message[585])
        symbol = (await peer.instrument(message)).symbol if by_symbol else ""
        side = choice(SIDES, 54, code) if (code := message.get(54)) else None
        await self._orders.settle()
        orders = await peer.client.list_orders(
            symbol=symbol, live_only=True, account=message.get(1, "")
        )
        orders = [order for order in orders if side in {None, order.side}]
        await peer.know({order.symbol for order in orders})
        common = (584, message[584]), (911, len(orders))
        if not orders:
            self._none(message, "no open orders", *common, (912, "Y"))
        for number, order in enumerate(orders, 1):
            self._reporter.status(order, *common, (912, "Y" if number == len(orders) else "N"))
            if number % REPORTS_AT_ONCE == 0:
                await peer.pace()

    def _none(self, message: FixMessage, text: str, *extra: Field) -> None:
        body = no_order(self.peer, message, "I", REJECT_REASON_UNKNOWN_ORDER, text)
        self.peer.reply(message, "8", (17, gateway_id()), *extra, *body)
