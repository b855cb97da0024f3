"""OrderService's unary calls. Commands are retried under the same id (R10)."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Sequence
from decimal import Decimal
from typing import Any, cast

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.calls.generated import PlainCalls
from exchange.client.decimals import Number, check_number, quantity_units
from exchange.client.errors import RefusedError
from exchange.client.orders import commands
from exchange.client.orders.carriers import OnEnd
from exchange.client.orders.outcome import MassCancelOutcome, OrderOutcome
from exchange.client.orders.session import OrderSession
from exchange.client.orders.shared_session import SharedSession, open_shared_session
from exchange.client.orders.shared_stream import SharedStream
from exchange.client.orders.terms import Terms
from exchange.client.shards.session import RoutedSession
from exchange.client.shards.streams import routed_messages
from exchange.client.transport.streams import Call, ResumingStream
from exchange.model.enums import BookKind, OrderFlag, OrdType, Side, StpMode, TimeInForce
from exchange.model.notation.price_scale import DEFAULT_SCALE, PriceScale


class OrderCalls(PlainCalls):
    """The client's methods to submit, cancel and replace orders, one a call (OrderService)."""

    async def submit_order(
        self,
        symbol: str,
        side: Side | str | int,
        qty: Number,
        price: Number | None = None,
        *,
        cl_ord_id: str | None = None,
        tif: TimeInForce | str | int = TimeInForce.DAY,
        account: str = "",
        post_only: bool = False,
        flags: OrderFlag | int = 0,
        stp_mode: StpMode | str | int | None = None,
        expire_ns: int = 0,
        ord_type: OrdType | str | int | None = None,
        book: BookKind | str | int | None = None,
        terms: Terms | None = None,
        scale: PriceScale | None = None,
    ) -> OrderOutcome:
        """Submit an order and return its outcome, or rejection, once it is durable and applied.

        Enum arguments also accept the member's name or API number.

        Args:
            symbol: instrument.
            side: a Side, "buy" or "sell".
            qty: int = smallest units; str or Decimal = as the instrument shows quantities.
            price: limit; int = units of 1e-9, str or Decimal = quote currency; None or "market"
                = a market order.
            cl_ord_id: idempotency key, 1 to 36 printable ASCII characters; None = a fresh UUID.
            tif: time in force, such as "day", "gtc" or "ioc".
            account: "" = the member's first account.
            post_only: shorthand for the flag.
            flags: sum of OrderFlag.
            stp_mode: None = the instrument's default.
            expire_ns: for GTD, nanoseconds since the Unix epoch; 0 = none.
            ord_type: such as "stop"; None = LIMIT with a price, MARKET without.
            book: "dark", or None for the lit book. A dark order without a price takes any midpoint.
            terms: stop, trail, peg, tranche and so on.
            scale: of the instrument. None = looked up, unless a price is an int: that means units
                of 1e-9, which an instrument with another scale rejects.

        Raises:
            OutcomeUnknownError: sent, not answered in time; repeat with the same cl_ord_id.
            ClientError: the order was not admitted.
            TypeError, ValueError: an argument is a float, or is not a valid number or enum name.
        """
        decimals = await self.qty_decimals(symbol) if terms and terms.needs_scale() else 0
        units = await self._base_units(symbol, qty)

        def order(scale: PriceScale) -> pb.NewOrder:
            return commands.new_order(
                symbol,
                side,
                units,
                price,
                cl_ord_id=cl_ord_id,
                tif=tif,
                account=account,
                post_only=post_only,
                flags=flags,
                stp_mode=stp_mode,
                expire_ns=expire_ns,
                ord_type=ord_type,
                book=book,
                terms=terms.order_terms(decimals, scale) if terms else None,
                scale=scale,
            )

        if scale is not None or not _are_displayed(price, terms):
            outcome = await self.send(order(scale or DEFAULT_SCALE))
        else:
            outcome = await self._send_scaled(symbol, order)
        if self._units_check.is_on:  # afterwards, so that the lookup delays and reorders no order
            await self._check_units(symbol, qty, *(terms.quantities() if terms else ()))
        return outcome

    async def submit_order_list(self, orders: Sequence[pb.NewOrder]) -> OrderOutcome:
        """Submit an OCO pair, or an entry and its exits: all or none (RULEBOOK R3.10).

        Build them with `prepare_order`, linked by the terms `oco` and `parent`. The outcome is
        that of the first order, or of the one at fault, and has the reports of all. Needs rules
        version 11. Raises as `submit_order`.
        """
        request, key = (
            pb.SubmitOrderListRequest(orders=orders),
            orders[0].cl_ord_id if orders else "",
        )
        answer, attempts = await self._command(self._orders.SubmitOrderList, request, key)
        return _outcome(answer.reports[0].cl_ord_id, answer, attempts)

    async def _send_scaled(
        self, symbol: str, order: Callable[[PriceScale], pb.NewOrder]
    ) -> OrderOutcome:
        if symbol not in self._scales and (plain := _if_default_fits(order)):
            # Most instruments have the default scale, so the first order saves the lookup.
            try:
                return await self.send(plain)
            except RefusedError as refused:
                if refused.reason != "PRICE_SCALE_REQUIRED":
                    raise
        return await self.send(order(await self.price_scale(symbol)))

    async def cancel_order(
        self,
        orig_cl_ord_id: str = "",
        *,
        order_id: int = 0,
        cl_ord_id: str | None = None,
        account: str = "",
        symbol: str = "",
    ) -> OrderOutcome:
        """Cancel an order by client order id or `order_id`. Raises as `submit_order`.

        `account` picks the order where independent accounts use the same id, and `symbol` where
        orders on several shards do (rules version 10).
        """
        return await self.send(
            commands.cancel_order(
                orig_cl_ord_id,
                order_id=order_id,
                cl_ord_id=cl_ord_id,
                account=account,
                symbol=symbol,
            )
        )

    async def replace_order(
        self,
        orig_cl_ord_id: str = "",
        *,
        order_id: int = 0,
        qty: Number = 0,
        price: Number = 0,
        cl_ord_id: str | None = None,
        terms: Terms | None = None,
        scale: PriceScale | None = None,
        account: str = "",
        ord_type: OrdType | str | int | None = None,
        tif: TimeInForce | str | int | None = None,
        expire_ns: int = 0,
        symbol: str = "",
    ) -> OrderOutcome:
        """Amend an order's total quantity, price or terms (RULEBOOK R4.4); 0 = unchanged.

        `ord_type`, `tif` and `expire_ns` are as in `submit_order`, and need rules version 11.
        The order's instrument is looked up first for a decimal quantity, and for a decimal price
        once this client has met a scaled instrument. For the rest, see cancel_order.
        """
        check_number(qty, "quantity")
        decimals, given = 0, (qty, *(terms.quantities() if terms else ()))
        finds_scale = scale is None and _are_displayed(price, terms)
        may_be_scaled = finds_scale and not all(x.is_default for x in self._scales.values())
        if may_be_scaled or not isinstance(qty, int) or (terms and terms.needs_scale()):
            order = await self.get_order(
                orig_cl_ord_id, order_id=order_id, account=account, symbol=symbol
            )
            scale = await self.price_scale(order.symbol) if finds_scale else scale
            decimals = await self.qty_decimals(order.symbol)
            qty = await self._base_units(order.symbol, qty)
        scale = scale or DEFAULT_SCALE
        outcome = await self.send(
            commands.replace_order(
                orig_cl_ord_id,
                order_id=order_id,
                qty=qty,
                price=price,
                cl_ord_id=cl_ord_id,
                terms=terms.changed_terms(decimals, scale) if terms else None,
                account=account,
                scale=scale,
                ord_type=ord_type,
                tif=tif,
                expire_ns=expire_ns,
                symbol=symbol,
            )
        )
        if self._units_check.is_on and outcome.reports:
            await self._check_units(outcome.reports[0].symbol, *given)
        return outcome

    async def prepare_order(
        self,
        /,
        symbol: str,
        side: Side | str | int,
        qty: Number,
        price: Number | None = None,
        *,
        terms: Terms | None = None,
        **options: Any,
    ) -> pb.NewOrder:
        """Build an order for a session or `send`, with the arguments of `submit_order`."""
        decimals, scale = await self.qty_decimals(symbol), await self.price_scale(symbol)
        units = quantity_units(qty, decimals)
        built = terms.order_terms(decimals, scale) if terms else None
        await self._check_units(symbol, qty)
        return commands.new_order(symbol, side, units, price, terms=built, scale=scale, **options)

    async def prepare_replace(
        self,
        /,
        symbol: str,
        orig_cl_ord_id: str = "",
        *,
        qty: Number = 0,
        price: Number = 0,
        terms: Terms | None = None,
        **options: Any,
    ) -> pb.ReplaceOrder:
        """Build a replace for a session or `send`, with the arguments of `replace_order`.

        The exchange rejects it if the order is not in `symbol`. Needs rules version 10.
        """
        decimals, scale = await self.qty_decimals(symbol), await self.price_scale(symbol)
        command = commands.replace_order(
            orig_cl_ord_id,
            qty=quantity_units(qty, decimals),
            price=price,
            terms=terms.changed_terms(decimals, scale) if terms else None,
            scale=scale,
            **options,
        )
        command.symbol = symbol
        await self._check_units(symbol, qty)
        return command

    async def mass_cancel(
        self,
        *,
        symbol: str = "",
        account: str = "",
        side: Side | str | int | None = None,
        cl_ord_id: str | None = None,
        quotes_only: bool = False,
    ) -> MassCancelOutcome:
        """Cancel the member's open orders that match the filters. Raises as `submit_order`."""
        command = commands.mass_cancel(
            symbol=symbol, account=account, side=side, cl_ord_id=cl_ord_id, quotes_only=quotes_only
        )
        request = pb.MassCancelOrdersRequest(mass_cancel=command)
        # A retry's response lacks the cancel count, and with one endpoint it gains nothing.
        attempt_s = 0.0 if self.has_choice else self.timeout_s
        answer, attempts = await self._command(
            self._orders.MassCancelOrders, request, command.cl_ord_id, attempt_s=attempt_s
        )
        return MassCancelOutcome(
            command.cl_ord_id,
            answer.report,
            tuple(answer.reports),
            answer.header,
            attempts,
            answer.omitted_count,
        )

    async def send(self, command: pb.NewOrder | pb.CancelOrder | pb.ReplaceOrder) -> OrderOutcome:
        """Send a prebuilt new order, cancel or replace. Raises as `submit_order`."""
        key = command.cl_ord_id
        if isinstance(command, pb.NewOrder):
            order = pb.SubmitOrderRequest(order=command)
            entered, attempts = await self._command(self._orders.SubmitOrder, order, key)
            return _outcome(key, entered, attempts)
        if isinstance(command, pb.CancelOrder):
            cancel = pb.CancelOrderRequest(cancel=command)
            canceled, attempts = await self._command(self._orders.CancelOrder, cancel, key)
            return _outcome(key, canceled, attempts)
        replace = pb.ReplaceOrderRequest(replace=command)
        replaced, attempts = await self._command(self._orders.ReplaceOrder, replace, key)
        return _outcome(key, replaced, attempts)

    def executions(
        self, start_seq: int = 0, *, member: str = ""
    ) -> ResumingStream[pb.ExecutionReport | pb.MassCancelReport]:
        """Stream the member's execution reports in `exec_id` order, without gaps or duplicates.

        Resumes after lost connections and exchange restarts.

        Args:
            start_seq: first sequence number wanted, inclusive; 0 = what happens once the stream has
                begun, see `ResumingStream`.
            member: whose reports to stream; only an operator may set it.
        """
        return ResumingStream(self.execution_pages(start_seq, member=member), _in_order, start_seq)

    def execution_pages(
        self, start_seq: int = 0, *, member: str = "", shared: bool = False, source_prefix: str = ""
    ) -> AsyncGenerator[pb.SubscribeExecutionsResponse]:
        """Stream execution reports as whole messages with their `seq`. Close it with `aclose`.

        `shared` reads them as `open_shared` does. With a `source_prefix`, the exchange may omit
        reports about orders whose `source` does not start with it.
        """

        def open_stream(
            via: OrderCalls, seq: int, _: object
        ) -> Call[pb.SubscribeExecutionsResponse]:
            request = pb.SubscribeExecutionsRequest(
                start_seq=seq, member=member, source_prefix=source_prefix
            )
            if shared:
                return via.open_shared(request)
            return via._orders.SubscribeExecutions(request, metadata=via._metadata)

        return routed_messages(self, open_stream, (), start_seq, is_history=True)

    def order_session(
        self, *, cancel_on_disconnect: bool = False, reconnect: bool = True
    ) -> OrderSession:
        """Return a session for batched commands: `async with client.order_session() as session`.

        Args:
            cancel_on_disconnect: the exchange cancels the orders of the session when it ends,
                however it ends; commands are then not repeated on another connection.
            reconnect: False ends the session with its connection, for callers that decide
                themselves what to send again.
        """
        return RoutedSession(self, cancel_on_disconnect=cancel_on_disconnect, reconnect=reconnect)

    async def shared_session(
        self, *, on_end: OnEnd, cancel_on_disconnect: bool = False
    ) -> SharedSession:
        """For gateways: an order session on one shard that shares a stream with all others.

        `on_end` is called once if it ends other than by `close`. Raises ClientError.
        """
        return await open_shared_session(self, on_end, cancel_on_disconnect=cancel_on_disconnect)

    def open_shared(self, request: object) -> Call[Any]:
        """For gateways: open a server stream multiplexed on the primary's order channel."""
        return cast("Call[Any]", SharedStream(self, request))

    async def _base_units(self, symbol: str, qty: Number) -> int:
        check_number(qty, "quantity")
        if isinstance(qty, int):
            return qty
        return quantity_units(qty, await self.qty_decimals(symbol))


def _if_default_fits(build: Callable[[PriceScale], pb.NewOrder]) -> pb.NewOrder | None:
    try:
        return build(DEFAULT_SCALE)
    except ValueError as error:
        if str(error).startswith("price"):
            return None
        raise


def _are_displayed(price: Number | None, terms: Terms | None) -> bool:
    prices = (price, *(terms.prices() if terms else ()))
    return all(isinstance(each, str | Decimal) for each in prices if each)


def _outcome(
    cl_ord_id: str,
    answer: pb.SubmitOrderResponse
    | pb.SubmitOrderListResponse
    | pb.CancelOrderResponse
    | pb.ReplaceOrderResponse,
    attempts: int,
) -> OrderOutcome:
    return OrderOutcome(
        cl_ord_id, tuple(answer.reports), answer.header, attempts, answer.omitted_count
    )


# Merge a message's execution reports and mass cancel reports by exec_id.
def _in_order(
    message: pb.SubscribeExecutionsResponse,
) -> list[pb.ExecutionReport | pb.MassCancelReport]:
    if not message.mass_cancel_reports:
        return list(message.reports)
    return sorted([*message.reports, *message.mass_cancel_reports], key=lambda row: row.exec_id)
