"""The parameters of a new order, the command that they become, and the checks before it is sent."""

from __future__ import annotations

import asyncio
from typing import Annotated, Literal

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.enums import Side
from exchange.model.notation.decimals import INT64_MAX, field_units, parse_units
from exchange.model.notation.spelling import one_of
from exchange.model.orders.order_limits import TRANCHES_MAX, WHOLE_BP
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX, notional
from exchange.services.web.binance.endpoints import Caller
from exchange.services.web.binance.errors import NOT_REQUIRED, UNSUPPORTED_COMBINATION, Refusal
from exchange.services.web.binance.order_shapes import ORDER_TYPES, STP_MODES
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.binance.tags import Tags
from exchange.services.web.decoding import Amount, ClientId, Name
from exchange.services.web.market.order_requests import Count, NewOrder
from exchange.services.web.problems import Problem

LIFETIMES = ("GTC", "IOC", "FOK")
IF_TOUCHED = (api.ORD_TYPE_MARKET_IF_TOUCHED, api.ORD_TYPE_LIMIT_IF_TOUCHED)


class Placement(OneSymbol, frozen=True):
    """A new order. The response is always FULL, which includes the other two."""

    side: Name
    type: Name
    time_in_force: Name = ""
    quantity: Amount | None = None
    quote_order_qty: Amount | None = None
    price: Amount | None = None
    stop_price: Amount | None = None
    trailing_delta: Count | None = None
    iceberg_qty: Amount | None = None
    new_client_order_id: ClientId = ""
    strategy_id: Annotated[int, msgspec.Meta(ge=-INT64_MAX, le=INT64_MAX)] | None = None
    strategy_type: Annotated[int, msgspec.Meta(ge=1_000_000, lt=1 << 31)] | None = None
    new_order_resp_type: Literal["ACK", "RESULT", "FULL"] = "FULL"
    self_trade_prevention_mode: Name = ""

    @property
    def kind(self) -> str:
        """The type in Binance's spelling."""
        return one_of(self.type, ORDER_TYPES, "type")

    @property
    def tags(self) -> Tags:
        """What stays with the order."""
        return Tags(self.strategy_id, self.strategy_type)

    def command(self, pair: Pair, account: str) -> pb.NewOrder:
        """The gRPC command."""
        kind, lifetime = self.kind, self.time_in_force or "GTC"
        side = one_of(self.side, Side.__members__, "side")
        if pair.style.is_strict:
            lifetime = one_of(lifetime, LIFETIMES, "timeInForce")
        self._check_terms(kind, is_strict=pair.style.is_strict)
        # Read here too, so that errors have Binance's names of the fields.
        pair.quantity_units(self.iceberg_qty or None, "icebergQty")
        if (amount := self.quote_order_qty) is not None and (
            field_units(amount, CASH_DECIMALS, "quoteOrderQty", NOTIONAL_MAX) <= 0
        ):
            raise invalid("quoteOrderQty", f"{amount} must be greater than 0")
        own_type, mode = ORDER_TYPES[kind], self.self_trade_prevention_mode
        command = NewOrder(
            symbol=pair.symbol,
            side=side,
            order_type=f"TRAILING_{own_type}" if self.trailing_delta else own_type,
            time_in_force="IOC" if kind == "MARKET" and lifetime == "GTC" else lifetime,
            quantity=self.quantity,
            cash_amount=self.quote_order_qty,
            price=self.price,
            stop_price=self.stop_price,
            trail_basis_points=self.trailing_delta,
            display_quantity=self.iceberg_qty or None,
            client_order_id=self.new_client_order_id,
            post_only=kind == "LIMIT_MAKER",
            self_trade_prevention=STP_MODES[one_of(mode, STP_MODES, "selfTradePreventionMode")]
            if mode
            else None,
        ).command(pair, account)
        if self.strategy_id is not None or self.strategy_type is not None:
            command.tags = self.tags.text()
        return command

    def _check_terms(self, kind: str, *, is_strict: bool) -> None:
        """Each type needs some parameters and excludes others."""
        has_limit, has_trigger = "LIMIT" in kind, kind.startswith(("STOP", "TAKE"))
        is_for_amount = kind == "MARKET" and self.quote_order_qty is not None
        terms: list[tuple[str, object, bool]] = [
            ("quoteOrderQty", self.quote_order_qty, is_for_amount),
            ("quantity", self.quantity, not is_for_amount),
            ("price", self.price, has_limit),
        ]
        if is_strict:
            terms.append(("timeInForce", self.time_in_force or None, kind.endswith("LIMIT")))
        if not (has_trigger and self.trailing_delta):
            terms.append(("stopPrice", self.stop_price, has_trigger))
            terms.append(("trailingDelta", self.trailing_delta or None, False))
        elif self.stop_price is not None or kind.startswith("TAKE"):
            detail = "trailingDelta: only a stop-loss without stopPrice trails, from its entry on"
            raise Refusal(UNSUPPORTED_COMBINATION, "INVALID_FIELD", detail)
        check_given(kind, *terms)


def check_given(kind: str, *terms: tuple[str, object, bool]) -> None:
    """Each term is a parameter's name, its value, and whether this kind of order has it."""
    for field, value, is_needed in terms:
        if is_needed and value is None:
            raise invalid(field, f"is required for {kind}")
        if value is not None and not is_needed:
            detail = f"{field}: this {kind} order takes none; leave it out"
            raise Refusal(NOT_REQUIRED, "INVALID_FIELD", detail)


def check_filters(pair: Pair, order: pb.NewOrder) -> None:
    """Apply the instrument's filters where the engine's own check would come too late.

    The value of a market order with a quantity depends on the book, and is left to the engine.
    """
    row, terms, qty = pair.instrument, order.terms, order.order_qty
    for price in filter(None, (order.price, terms.stop_price)):
        if price % (tick := row.tick_at(price)):
            detail = f"{pair.price(price)} is not a multiple of the tick {pair.step(tick)}"
            raise Problem(422, "PRICE_NOT_A_TICK_MULTIPLE", detail)
    if order.price and not (band := row.band()).holds(order.price):
        detail = f"the price must be from {pair.price(band.low)} to {pair.price(band.high)}"
        raise Problem(422, "PRICE_OUT_OF_BAND", detail)
    for size in filter(None, (qty, terms.display_qty)):
        if size % row.lot_size:
            detail = f"{pair.quantity(size)} is not a multiple of {pair.quantity(row.lot_size)}"
            raise Problem(422, "QUANTITY_NOT_A_LOT_MULTIPLE", detail)
    if qty and not row.min_order_qty <= qty <= row.max_order_qty:
        least, most = map(pair.quantity, (row.min_order_qty, row.max_order_qty))
        reason = "BELOW_MIN_ORDER_QTY" if qty < row.min_order_qty else "ABOVE_MAX_ORDER_QTY"
        raise Problem(422, reason, f"the quantity must be from {least} to {most}")
    price = order.price or terms.stop_price
    value = parse_units(terms.cash_qty or "0", CASH_DECIMALS, most=None)
    is_small = 0 < (value or price * qty * row.cash_scale) < row.min_order_notional
    if is_small and not order.flags & api.ORDER_FLAG_REDUCE_ONLY:
        detail = f"the order must be worth at least {pair.min_notional} {row.currency}"
        raise Problem(422, "BELOW_MIN_ORDER_NOTIONAL", detail)
    if 0 < row.max_order_notional < notional(price, qty, row.contract_multiplier):
        raise Problem(422, "ABOVE_MAX_ORDER_NOTIONAL", "the order is worth more than maxNotional")
    if terms.display_qty and not terms.display_qty <= qty <= terms.display_qty * TRANCHES_MAX:
        detail = f"icebergQty must divide the quantity into 1 to {TRANCHES_MAX} parts"
        raise Problem(422, "INVALID_DISPLAY_QTY", detail)
    if terms.trail >= WHOLE_BP:
        raise Problem(422, "INVALID_TRAIL", f"trailingDelta must be below {WHOLE_BP}")


async def check_trigger(
    call: Caller, pair: Pair, order: pb.NewOrder, entry: pb.NewOrder | None = None
) -> None:
    """Refuse a stop that the market has passed, which the engine would release at once.

    The engine compares it with the last price, moved into the spread if it lies outside. For the
    exit of an `entry`, the market is where that will first trade.
    """
    if not order.terms.stop_price:
        return
    client = call.ctx.client
    row, book = await asyncio.gather(
        client.get_instrument(pair.symbol), client.order_book(pair.symbol, depth=1)
    )
    last = row.last_px or row.reference_price
    if entry:
        best, others = (min, book.asks) if entry.side == api.SIDE_BUY else (max, book.bids)
        starts = [entry.terms.stop_price] if entry.terms.stop_price else [x.price for x in others]
        last = best(filter(None, [entry.price, *starts]), default=last)
    if not last:
        return
    mark = last
    if not entry and book.bids and book.asks and book.bids[0].price < book.asks[0].price:
        mark = min(max(last, book.bids[0].price), book.asks[0].price)
    require_untriggered(
        pair, order, (last, mark), "the working order's fill" if entry else "the market"
    )


def require_untriggered(
    pair: Pair, order: pb.NewOrder, prices: tuple[int, ...], where: str
) -> None:
    """Refuse a stop that one of these prices has reached."""
    stop, field = order.terms.stop_price, "triggerPrice" if pair.style.is_futures else "stopPrice"
    waits_for_rise = (order.side == api.SIDE_BUY) != (order.ord_type in IF_TOUCHED)
    price = max(prices) if waits_for_rise else min(prices)
    if price >= stop if waits_for_rise else price <= stop:
        side = "above" if waits_for_rise else "below"
        detail = f"{field} {pair.price(stop)} must be {side} {where} at {pair.price(price)}"
        raise Problem(422, "WOULD_TRIGGER", detail)
