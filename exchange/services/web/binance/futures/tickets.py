"""The parameters of new orders, and the commands that they become."""

from __future__ import annotations

from decimal import Decimal
from typing import Any, Literal

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.enums import Side
from exchange.model.notation.decimals import field_units
from exchange.model.notation.spelling import one_of
from exchange.model.orders.position_side import closes
from exchange.services.web.binance.endpoints import Json, Moment, start_ns
from exchange.services.web.binance.errors import (
    NOT_REQUIRED,
    UNSUPPORTED_COMBINATION,
    BinanceError,
    not_served,
)
from exchange.services.web.binance.futures.order_views import (
    ALGO_TYPES,
    LIFETIMES,
    PERCENT_DECIMALS,
)
from exchange.services.web.binance.futures.position_mode import SIDE_NAMES, side_named
from exchange.services.web.binance.order_shapes import STP_MODES
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.placement import check_given
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.decoding import Amount, ClientId, Name, convert
from exchange.services.web.market.order_requests import NewOrder
from exchange.services.web.trading.tags import CLOSE_POSITION, FUTURES, Tags

CALLBACK_BP_MAX = 1000


class _Terms(OneSymbol, frozen=True):
    """The parameters that Binance's plain and conditional futures orders share.

    The response is always RESULT, which includes ACK.
    """

    side: Name
    type: Name
    position_side: Name = "BOTH"
    time_in_force: Name = ""
    quantity: Amount | None = None
    price: Amount | None = None
    reduce_only: bool | None = None
    close_position: bool = False
    working_type: Literal["MARK_PRICE", "CONTRACT_PRICE"] = "CONTRACT_PRICE"
    price_protect: bool = False
    price_match: Name = "NONE"
    new_order_resp_type: Literal["ACK", "RESULT", "FULL"] = "RESULT"
    self_trade_prevention_mode: Name = ""
    good_till_date: Moment = 0

    def _reduces(self, side: Side, held: int) -> bool:
        """In hedge mode the two sides say whether an order closes."""
        if not held:
            return self.reduce_only or self.close_position
        if self.reduce_only is not None:
            detail = "reduceOnly: is not taken in hedge mode, where side and positionSide say it"
            raise BinanceError(NOT_REQUIRED, "INVALID_FIELD", detail)
        if self.close_position and not closes(side, held):
            detail = f"closePosition: a {side.name} opens the {SIDE_NAMES[held]} position"
            raise BinanceError(UNSUPPORTED_COMBINATION, "INVALID_COMBINATION", detail)
        return closes(side, held)

    def _command(self, pair: Pair, account: str, **own: Any) -> pb.NewOrder:
        side, held = one_of(self.side, Side.__members__, "side"), side_named(self.position_side)
        if self.price_match != "NONE":
            raise not_served(f"priceMatch {self.price_match!r}")
        # GTE_GTC ends with the position, as every reduce-only order does here.
        reduces = self._reduces(Side[side], held)
        given = self.time_in_force.removeprefix("GTE_" * reduces)
        lifetime = one_of(given or "GTC", LIFETIMES, "timeInForce")
        check_given(lifetime, ("goodTillDate", self.good_till_date or None, lifetime == "GTD"))
        if own["order_type"] == "MARKET" and lifetime == "GTC":
            lifetime = "IOC"
        if mode := self.self_trade_prevention_mode:
            mode = STP_MODES[one_of(mode, STP_MODES, "selfTradePreventionMode")]
        command = NewOrder(
            symbol=pair.symbol,
            side=side,
            position_side=SIDE_NAMES[held] if held else None,
            time_in_force=lifetime.replace("GTX", "GTC"),
            price=self.price,
            post_only=lifetime == "GTX",
            reduce_only=reduces,
            self_trade_prevention=mode or None,
            **own,
        ).command(pair, account)
        if self.good_till_date:
            command.expire_time.FromNanoseconds(start_ns(self.good_till_date))
        kind = CLOSE_POSITION if self.close_position else FUTURES
        start = command.terms.activation_price
        command.tags = Tags(
            kind=kind, stp=command.stp_mode, act=start, ps=held, name=command.cl_ord_id
        ).text()
        return command


class FuturesOrderParams(_Terms, frozen=True):
    """Parameters of a new limit or market order on Binance's futures API."""

    new_client_order_id: ClientId = ""

    @classmethod
    def of(cls, fields: Json) -> FuturesOrderParams:
        """Older clients send conditional orders here, with parameters of their own."""
        if (kind := str(fields.get("type")).upper()) in ALGO_TYPES:
            raise BinanceError(
                -4120, "INVALID_FIELD", f"type: send {kind} to POST /fapi/v1/algoOrder"
            )
        return convert(fields, cls)

    def command(self, pair: Pair, account: str) -> pb.NewOrder:
        """The gRPC command."""
        kind = one_of(self.type, ("LIMIT", "MARKET"), "type")
        check_given(
            kind,
            ("closePosition", self.close_position or None, False),
            ("quantity", self.quantity, True),
            ("price", self.price, kind == "LIMIT"),
        )
        name = self.new_client_order_id
        return self._command(
            pair, account, order_type=kind, quantity=self.quantity, client_order_id=name
        )


class AlgoOrderParams(_Terms, frozen=True):
    """Parameters of a new stop, take-profit or trailing stop order on Binance's futures API."""

    algo_type: Literal["CONDITIONAL"] = "CONDITIONAL"
    client_algo_id: ClientId = ""
    trigger_price: Amount | None = None
    activate_price: Amount | None = None
    callback_rate: Amount | None = None

    def command(self, pair: Pair, account: str, quantity: Decimal | None) -> pb.NewOrder:
        """The gRPC command, for a quantity that `closePosition` may have replaced."""
        kind = one_of(self.type, ALGO_TYPES, "type")
        self._check(kind)
        pair.price_units(self.trigger_price, "triggerPrice")  # for the field's name in errors
        if (start := self.activate_price) is not None:
            check_given(kind, ("activatePrice", start, kind.startswith("TRAILING")))
            pair.price_units(start, "activatePrice")
        trail = field_units(self.callback_rate, PERCENT_DECIMALS, "callbackRate")
        if self.callback_rate is not None and not 0 < trail <= CALLBACK_BP_MAX:
            raise invalid("callbackRate", f"{self.callback_rate} is not from 0.01 to 10 percent")
        return self._command(
            pair,
            account,
            order_type=ALGO_TYPES[kind].name,
            quantity=quantity,
            client_order_id=self.client_algo_id,
            stop_price=self.trigger_price,
            activation_price=start,
            trail_basis_points=trail or None,
            trigger_on_mark=self.working_type == "MARK_PRICE",
        )

    def _check(self, kind: str) -> None:
        """With `closePosition` a quantity is ignored, since some clients always send one."""
        trails, has_limit = kind.startswith("TRAILING"), not kind.endswith("MARKET")
        if trails and self.working_type == "MARK_PRICE":
            raise not_served("a trailing stop with workingType MARK_PRICE")
        if trails or has_limit:
            check_given(kind, ("closePosition", self.close_position or None, False))
        check_given(
            kind,
            ("quantity", self.close_position or self.quantity, True),
            ("price", self.price, has_limit),
            ("triggerPrice", self.trigger_price, not trails),
            ("callbackRate", self.callback_rate, trails),
        )
