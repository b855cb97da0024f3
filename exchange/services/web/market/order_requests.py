"""Order requests in displayed units, and the commands that they become."""

from __future__ import annotations

from datetime import datetime
from itertools import compress
from operator import attrgetter
from typing import Annotated, Any, ClassVar

import msgspec

from exchange.api.v1 import common_pb2
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import new_id
from exchange.errors import invalid
from exchange.model.enums import OrdType, PegType, Side, StpMode, TimeInForce
from exchange.model.notation.decimals import field_units
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX
from exchange.rpc.translate.money import cash_text
from exchange.services.web.decoding import Amount, ClientId, Id, Name, Params, choose, one_of
from exchange.services.web.market.account_views import FLAGS, LifetimeName, SideName, TypeName
from exchange.services.web.market.units import Market, datetime_ns

Count = Annotated[int, msgspec.Meta(ge=0, le=(1 << 31) - 1)]


class Amendable(Params, frozen=True, kw_only=True):
    """The fields that both a new order and an amendment take."""

    quantity: Amount | None = None
    price: Amount | None = None
    client_order_id: ClientId | None = None
    stop_price: Amount | None = None
    trail_amount: Amount | None = None
    trail_basis_points: Count | None = None
    peg_offset: Amount | None = None
    peg_limit: Amount | None = None
    display_quantity: Amount | None = None

    def term_units(self, market: Market) -> dict[str, Any]:
        """The terms, by their protobuf names."""
        if self.trail_amount is not None and self.trail_basis_points is not None:
            raise invalid("trailAmount", "give either it or trailBasisPoints")
        return {
            "stop_price": market.price_units(self.stop_price, "stopPrice"),
            "trail": self.trail_basis_points or market.step_units(self.trail_amount, "trailAmount"),
            "peg_offset": None
            if self.peg_offset is None
            else market.step_units(self.peg_offset, "pegOffset"),
            "peg_limit": market.price_units(self.peg_limit, "pegLimit"),
            "display_qty": market.quantity_units(self.display_quantity, "displayQuantity"),
        }


class NewOrder(Amendable, frozen=True):
    """A new order. The default type is LIMIT, so a forgotten price is never a market order."""

    EXAMPLE: ClassVar[object] = {"symbol": "ABC", "side": "BUY", "quantity": "10", "price": "99.5"}

    symbol: Name
    side: SideName
    order_type: TypeName = "LIMIT"
    time_in_force: LifetimeName = "DAY"
    account: Name = ""
    expires_at: Annotated[datetime, msgspec.Meta(tz=True)] | None = None
    peg: Annotated[str, one_of(PegType)] | None = None
    min_quantity: Amount | None = None
    oco_client_order_id: ClientId = ""
    parent_client_order_id: ClientId = ""
    cash_amount: Amount | None = None
    self_trade_prevention: Annotated[str, one_of(StpMode)] | None = None
    self_trade_group: Count = 0
    post_only: bool = False
    post_only_reprice: bool = False
    hidden: bool = False
    all_or_none: bool = False
    reduce_only: bool = False
    dark: bool = False
    short_sell: bool = False
    short_exempt: bool = False
    trigger_on_mark: bool = False
    trigger_on_index: bool = False

    def command(self, market: Market, account: str) -> pb.NewOrder:
        """The gRPC command. Which fields go together is left to the engine."""
        if (self.quantity is None) == (self.cash_amount is None):
            raise invalid("quantity", "give either it or, for a market order, cashAmount")
        order = pb.NewOrder(
            cl_ord_id=self.client_order_id or new_id(),
            symbol=market.symbol,
            account=account,
            side=choose(Side, self.side, "side"),
            ord_type=choose(OrdType, self.order_type, "orderType"),
            time_in_force=choose(TimeInForce, self.time_in_force, "timeInForce"),
            stp_mode=choose(StpMode, self.self_trade_prevention, "selfTradePrevention"),
            order_qty=market.quantity_units(self.quantity, "quantity"),
            price=market.price_units(self.price, "price"),
            flags=sum(compress(FLAGS.values(), _flags_of(self))) | market.order_flags,
            terms=None if _terms_of(self) == _NO_TERMS else self._terms(market),
        )
        if self.expires_at:
            order.expire_time.FromNanoseconds(datetime_ns(self.expires_at, "expiresAt"))
        return order

    def _terms(self, market: Market) -> common_pb2.OrderTerms | None:
        terms = self.term_units(market) | {
            "peg": choose(PegType, self.peg, "peg"),
            "min_qty": market.quantity_units(self.min_quantity, "minQuantity"),
            "stp_group": self.self_trade_group,
            "oco_cl_ord_id": self.oco_client_order_id,
            "parent_cl_ord_id": self.parent_client_order_id,
        }
        if self.cash_amount is not None:
            terms["cash_qty"] = cash_text(
                field_units(self.cash_amount, CASH_DECIMALS, "cashAmount", NOTIONAL_MAX)
            )
        if terms["trail"]:
            terms["trail_unit"] = _trail_unit(self)
        return common_pb2.OrderTerms(**terms) if any(terms.values()) else None


_PLAIN_FIELDS = {
    "symbol",
    "side",
    "order_type",
    "time_in_force",
    "quantity",
    "price",
    "account",
    "client_order_id",
    *FLAGS,
}
_flags_of = attrgetter(*FLAGS)
_terms_of = attrgetter(*(name for name in NewOrder.__struct_fields__ if name not in _PLAIN_FIELDS))
_NO_TERMS = _terms_of(NewOrder("", ""))


class Amendment(Amendable, frozen=True):
    """New values of an order. `quantity` is the new total, `clientOrderId` its new id."""

    order_id: Id

    def command(self, market: Market, order: common_pb2.Order) -> pb.ReplaceOrder:
        """The gRPC command that changes `order`."""
        terms = self.term_units(market)
        price = market.price_units(self.price, "price")
        if not (any(terms.values()) or price) and self.quantity is None and self.peg_offset is None:
            raise invalid("body", "give a new quantity, price or term")
        if terms["trail"] and order.terms.trail and order.terms.trail_unit != _trail_unit(self):
            raise invalid("trailAmount", "a trail keeps its unit: an amount or basis points")
        return pb.ReplaceOrder(
            cl_ord_id=self.client_order_id or new_id(),
            order_id=self.order_id,
            order_qty=market.quantity_units(self.quantity, "quantity"),
            price=price,
            terms=common_pb2.ChangedTerms(**terms, price_scaled=not market.scale.is_default),
        )


def _trail_unit(request: Amendable) -> int:
    return (
        common_pb2.TRAIL_UNIT_BASIS_POINTS
        if request.trail_basis_points
        else common_pb2.TRAIL_UNIT_PRICE
    )
