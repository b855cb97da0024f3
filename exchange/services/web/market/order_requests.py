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
from exchange.model.enums import OrdType, Side, StpMode, TimeInForce
from exchange.model.notation.decimals import field_units
from exchange.model.orders.term_table import NAMED_TERMS, Term, TermUnit
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX
from exchange.protocols.gateway_link.commands import PlainOrder, PlainReplace
from exchange.protocols.gateway_link.conversions import AnyOrder, compact_replace, order_message
from exchange.rpc.translate.money import cash_text
from exchange.services.web.decoding import Id, Name, choose, one_of
from exchange.services.web.market.account_views import FLAGS, LifetimeName, SideName, TypeName
from exchange.services.web.market.generated import Amendable, NewTerms
from exchange.services.web.market.units import Market, datetime_ns


def amendable_term_units(request: Amendable, market: Market) -> dict[str, Any]:
    """The terms that an amendment can change, including those that are not given."""
    given = _term_units(request, market)
    absent = {"stop_price": 0, "trail": 0, "peg_offset": None, "peg_limit": 0, "display_qty": 0}
    return {name: given.get(name, value) for name, value in absent.items()}


def _term_units(request: Amendable, market: Market) -> dict[str, Any]:
    """The terms that are given, by their protobuf names."""
    if request.trail_amount is not None and request.trail_basis_points is not None:
        raise invalid("trailAmount", "give either it or trailBasisPoints")
    terms = {"trail": request.trail_basis_points or 0}
    for term in NAMED_TERMS:
        if (value := getattr(request, term.rest, None)) is not None:
            terms[term.name] = units = _api_value(term, value, market)
            if term.maximum and term.unit is not TermUnit.CASH and units > term.maximum:
                most = term.shown(term.maximum, market.scale, market.qty_decimals)
                raise invalid(_FIELD_NAMES[term.rest], f"{value} is above {most}")
    return terms


def _api_value(term: Term, value: Any, market: Market) -> Any:
    field = _FIELD_NAMES[term.rest]
    match term.unit:
        case TermUnit.PRICE:
            return market.price_units(value, field)
        case TermUnit.TRAIL | TermUnit.OFFSET:
            return market.step_units(value, field)
        case TermUnit.QUANTITY:
            return market.quantity_units(value, field)
        case TermUnit.CASH:
            return cash_text(field_units(value, CASH_DECIMALS, field, NOTIONAL_MAX))
        case TermUnit.CHOICE:
            return choose(term.choices, value, field)
    return value


class NewOrder(NewTerms, frozen=True):
    """A new order. The default type is LIMIT, so a forgotten price is never a market order."""

    EXAMPLE: ClassVar[object] = {"symbol": "ABC", "side": "BUY", "quantity": "10", "price": "99.5"}

    symbol: Name
    side: SideName
    order_type: TypeName = "LIMIT"
    time_in_force: LifetimeName = "DAY"
    account: Name = ""
    expires_at: Annotated[datetime, msgspec.Meta(tz=True)] | None = None
    self_trade_prevention: Annotated[str, one_of(StpMode)] | None = None

    def command(self, market: Market, account: str) -> pb.NewOrder:
        """`compact_command` as a message, to which terms can be added."""
        return order_message(self.compact_command(market, account))

    def compact_command(self, market: Market, account: str) -> AnyOrder:
        """A record if possible. Which fields go together is left to the engine."""
        if (self.quantity is None) == (self.cash_amount is None):
            raise invalid("quantity", "give either it or, for a market order, cashAmount")
        plain = PlainOrder(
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
        )
        terms = None if _terms_of(self) == _NO_TERMS else self._terms(market)
        if terms is None and not self.expires_at:
            return plain
        order = plain.message()
        if terms is not None:
            order.terms.CopyFrom(terms)
        if self.expires_at:
            order.expire_time.FromNanoseconds(datetime_ns(self.expires_at, "expiresAt"))
        return order

    def _terms(self, market: Market) -> common_pb2.OrderTerms | None:
        terms = _term_units(self, market)
        if terms["trail"]:
            terms["trail_unit"] = _trail_unit(self)
        return common_pb2.OrderTerms(**terms) if any(terms.values()) else None


_FIELD_NAMES = dict(zip(NewOrder.__struct_fields__, NewOrder.__struct_encode_fields__, strict=True))
_flags_of = attrgetter(*FLAGS)
_terms_of = attrgetter("trail_basis_points", *(term.rest for term in NAMED_TERMS))
_NO_TERMS = _terms_of(NewOrder("", ""))


class Amendment(Amendable, frozen=True):
    """New values of an order. `quantity` is the new total, `clientOrderId` its new id."""

    order_id: Id
    order_type: TypeName | None = None
    time_in_force: LifetimeName | None = None
    expires_at: Annotated[datetime, msgspec.Meta(tz=True)] | None = None

    def command(self, market: Market, order: common_pb2.Order) -> PlainReplace | pb.ReplaceOrder:
        """The command that changes `order`."""
        terms = _term_units(self, market)
        terms["ord_type"] = choose(OrdType, self.order_type, "orderType")
        terms["time_in_force"] = choose(TimeInForce, self.time_in_force, "timeInForce")
        if self.expires_at:
            terms["expire_ts_ns"] = max(datetime_ns(self.expires_at, "expiresAt"), 1)  # 0 keeps
        price = market.price_units(self.price, "price")
        if not (common_pb2.ChangedTerms(**terms).ByteSize() or price) and self.quantity is None:
            raise invalid("body", "give a new quantity, price, type, time in force or term")
        if terms["trail"] and order.terms.trail and order.terms.trail_unit != _trail_unit(self):
            raise invalid("trailAmount", "a trail keeps its unit: an amount or basis points")
        command = pb.ReplaceOrder(
            cl_ord_id=self.client_order_id or new_id(),
            order_id=self.order_id,
            order_qty=market.quantity_units(self.quantity, "quantity"),
            price=price,
            terms=common_pb2.ChangedTerms(**terms, price_scaled=not market.scale.is_default),
        )
        return compact_replace(command)


def _trail_unit(request: Amendable) -> int:
    return (
        common_pb2.TRAIL_UNIT_BASIS_POINTS
        if request.trail_basis_points
        else common_pb2.TRAIL_UNIT_PRICE
    )
