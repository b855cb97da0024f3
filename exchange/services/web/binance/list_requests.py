"""The parameters of order lists, as the orders that they stand for."""

from __future__ import annotations

from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.enums import OrderFlag, Side
from exchange.protocols.gateway_link.conversions import order_message
from exchange.services.web.binance.endpoints import Json
from exchange.services.web.binance.errors import UNSUPPORTED_COMBINATION, BinanceError
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.placement import SpotOrderParams
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.decoding import ClientId, Name, convert
from exchange.services.web.problems import Problem
from exchange.services.web.trading.checks import check_filters

RENAMED = {"clientOrderId": "newClientOrderId"}
MISPLACED = {
    (Side.BUY, "LIMIT"): -1165,
    (Side.SELL, "LIMIT"): -1166,
    (Side.BUY, "STOP"): -1196,
    (Side.SELL, "STOP"): -1197,
    (Side.BUY, "TAKE"): -1198,
    (Side.SELL, "TAKE"): -1199,
}


class ListParams(OneSymbol, frozen=True):
    """The parameters of a Binance order list that belong to none of its single orders."""

    list_client_order_id: ClientId = ""
    new_order_resp_type: Name = "FULL"
    self_trade_prevention_mode: Name = ""


class ListLeg(NamedTuple):
    """One order of a Binance order list, such as OCO.

    `parent` and `other` are the numbers of the legs that it is linked to.
    """

    params: SpotOrderParams
    command: pb.NewOrder
    parent: int | None = None
    other: int | None = None


class ListRequest:
    """Splits the fields of a Binance OCO, OTO or OTOCO request into its orders, by prefix.

    The caller checks the static band, which depends on the trading status.
    """

    def __init__(self, fields: Json, pair: Pair, account: str) -> None:
        self._fields, self._pair, self._account = dict(fields), pair, account
        names = ListParams.__struct_encode_fields__
        self._shared = {name: self._fields.pop(name) for name in names if name in fields}
        self.name = convert(self._shared, ListParams).list_client_order_id
        self._shared.pop("listClientOrderId", None)

    def oco(self) -> list[ListLeg]:
        """A stop-loss, then the order that takes the profit."""
        stop, profit = self._either("above", "below", self._pop("side", "quantity"))
        return self._complete(stop, profit._replace(other=0))

    def former_oco(self) -> list[ListLeg]:
        """The legs of an OCO list, from the older parameters of `order/oco`."""
        shared, stop = self._pop("side", "quantity"), self._pop("stopPrice", "trailingDelta")
        limit = self._pop("stopLimitPrice", "stopLimitTimeInForce")
        stop |= {name[9].lower() + name[10:]: value for name, value in limit.items()}
        stop["type"] = "STOP_LOSS_LIMIT" if "price" in stop else "STOP_LOSS"
        loss = self._leg("stop", shared | stop)
        profit = self._leg("limit", shared | self._pop("price") | {"type": "LIMIT_MAKER"})
        _check_prices(loss, profit)
        return self._complete(loss, profit._replace(other=0))

    def oto(self) -> list[ListLeg]:
        """An entry and its exit."""
        entry = self._entry()
        return self._complete(entry, _exit(entry, self._leg("pending", {})))

    def otoco(self) -> list[ListLeg]:
        """An entry, its stop-loss, and the exit that takes the profit."""
        entry, shared = self._entry(), self._pop("pendingSide", "pendingQuantity")
        shared = {name.removeprefix("pending").lower(): value for name, value in shared.items()}
        stop, profit = self._either("pendingAbove", "pendingBelow", shared)
        return self._complete(entry, _exit(entry, stop), _exit(entry, profit)._replace(other=1))

    def _pop(self, *names: str) -> Json:
        return {name: self._fields.pop(name) for name in names if name in self._fields}

    def _complete(self, *legs: ListLeg) -> list[ListLeg]:
        for name in self._fields:
            raise invalid(name[:40], "unknown field; no order of this list has it")
        names = [leg.command.cl_ord_id for leg in legs]
        if len(set(names)) < len(names):
            raise Problem(409, "DUPLICATE_CL_ORD_ID", "each order of a list needs its own id")
        return list(legs)

    def _leg(self, prefix: str, given: Json) -> ListLeg:
        own = self._pop(*(name for name in self._fields if name.startswith(prefix)))
        fields = self._shared | given
        for name, value in own.items():
            short = name[len(prefix) : len(prefix) + 1].lower() + name[len(prefix) + 1 :]
            fields[RENAMED.get(short, short)] = value
        try:
            params = convert(fields, SpotOrderParams)
            command = order_message(params.command(self._pair, self._account))
        except ClientFault as fault:
            field, _, problem = fault.message.partition(": ")
            if field in self._shared or field in given or field in {"side", "quantity"}:
                raise
            raise invalid(prefix + field[:1].upper() + field[1:], problem) from None
        check_filters(self._pair, command, has_band=False)
        return ListLeg(params, command)

    def _entry(self) -> ListLeg:
        entry = self._leg("working", {})
        if entry.command.ord_type != api.ORD_TYPE_LIMIT:
            raise invalid("workingType", f"{entry.params.kind} is not LIMIT or LIMIT_MAKER")
        return entry

    def _either(self, above: str, below: str, shared: Json) -> tuple[ListLeg, ListLeg]:
        """The stop-loss and the other order of an OCO."""
        legs = {prefix: self._leg(prefix, shared) for prefix in (above, below)}
        side = Side(legs[above].command.side)
        loss, profit = (below, above) if side == Side.SELL else (above, below)
        if all(leg.params.kind == "LIMIT_MAKER" for leg in legs.values()):
            raise BinanceError(-1168, "INVALID_FIELD", "one order of an OCO must be a stop-loss")
        for prefix, leg in legs.items():
            kind = leg.params.kind
            if kind in {"LIMIT", "MARKET"}:
                raise BinanceError(
                    -1158, "INVALID_FIELD", f"{prefix}Type: an OCO has no {kind} order"
                )
            family = kind.partition("_")[0]
            if (family == "STOP") != (prefix == loss):
                detail = f"{prefix}Type: in a {side.name} OCO, {kind} belongs on the other side"
                raise BinanceError(MISPLACED[side, family], "INVALID_FIELD", detail)
        _check_prices(legs[loss], legs[profit])
        return legs[loss], legs[profit]


def _check_prices(loss: ListLeg, profit: ListLeg) -> None:
    stop, terms = loss.command.terms.stop_price, profit.command.terms
    target = terms.activation_price if terms.trail else terms.stop_price or profit.command.price
    if (
        stop
        and target
        and (target <= stop if loss.command.side == api.SIDE_SELL else target >= stop)
    ):
        raise Problem(422, "OCO_PRICES", "the upper order's price must be above the lower one's")


def _exit(entry: ListLeg, leg: ListLeg) -> ListLeg:
    """A pending order is the exit of a bracket (R3.7), which cannot be post-only."""
    order = leg.command
    fits = (
        order.side != entry.command.side
        and 0 < order.order_qty <= entry.command.order_qty
        and (order.ord_type == api.ORD_TYPE_LIMIT or order.terms.stop_price)
        and leg.params.time_in_force.upper() in {"", "GTC"}
        and not order.terms.display_qty
    )
    if not fits:
        detail = (
            "a pending order closes the working one: the other side, at most its quantity, "
            "GTC, with a price or stopPrice, and no iceberg"
        )
        raise BinanceError(UNSUPPORTED_COMBINATION, "INVALID_BRACKET", detail)
    order.flags &= ~OrderFlag.POST_ONLY.value
    return leg._replace(parent=0)
