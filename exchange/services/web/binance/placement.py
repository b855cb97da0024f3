"""The parameters of a new order, and the command that they become."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec.structs import replace

from exchange.errors import invalid
from exchange.model.enums import Side
from exchange.model.notation.decimals import INT64_MAX, field_units
from exchange.model.notation.spelling import one_of
from exchange.model.units import CASH_DECIMALS, NOTIONAL_MAX
from exchange.protocols.gateway_link.conversions import AnyOrder
from exchange.services.web.binance.errors import NOT_REQUIRED, UNSUPPORTED_COMBINATION, BinanceError
from exchange.services.web.binance.order_shapes import ORDER_TYPES, STP_MODES
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.selection import OneSymbol
from exchange.services.web.decoding import Amount, ClientId, Count, Name
from exchange.services.web.market.order_requests import NewOrder
from exchange.services.web.trading.tags import Tags

LIFETIMES = ("GTC", "IOC", "FOK")


class SpotOrderParams(OneSymbol, frozen=True):
    """Parameters of a new order on Binance's spot API.

    The response is always FULL, which includes the other two.
    """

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

    def command(self, pair: Pair, account: str) -> AnyOrder:
        """The command, as a record if possible."""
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
        start = self.stop_price if self.trailing_delta else None
        if self.trailing_delta:
            pair.price_units(start, "stopPrice")  # for the field's name in errors
            own_type = "TRAILING_STOP_LIMIT" if "LIMIT" in kind else "TRAILING_STOP"
        command = NewOrder(
            symbol=pair.symbol,
            side=side,
            order_type=own_type,
            time_in_force="IOC" if kind == "MARKET" and lifetime == "GTC" else lifetime,
            quantity=self.quantity,
            cash_amount=self.quote_order_qty,
            price=self.price,
            stop_price=None if self.trailing_delta else self.stop_price,
            activation_price=start,
            trail_basis_points=self.trailing_delta,
            display_quantity=self.iceberg_qty or None,
            client_order_id=self.new_client_order_id,
            post_only=kind == "LIMIT_MAKER",
            self_trade_prevention=STP_MODES[one_of(mode, STP_MODES, "selfTradePreventionMode")]
            if mode
            else None,
        ).compact_command(pair, account)
        if self.trailing_delta and kind.startswith("TAKE"):
            units = pair.price_units(start, "stopPrice")
            command.tags = replace(self.tags, act=units, take=1).text()
        elif self.strategy_id is not None or self.strategy_type is not None:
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
        elif self.stop_price is not None and kind.startswith("STOP"):
            detail = (
                "trailingDelta: a stop-loss trails from its entry on, so leave stopPrice out; "
                "a take-profit order can start to trail at a stopPrice"
            )
            raise BinanceError(UNSUPPORTED_COMBINATION, "INVALID_FIELD", detail)
        check_given(kind, *terms)


def check_given(kind: str, *terms: tuple[str, object, bool]) -> None:
    """Each term is a parameter's name, its value, and whether this kind of order has it."""
    for field, value, is_needed in terms:
        if is_needed and value is None:
            raise invalid(field, f"is required for {kind}")
        if value is not None and not is_needed:
            detail = f"{field}: this {kind} order takes none; leave it out"
            raise BinanceError(NOT_REQUIRED, "INVALID_FIELD", detail)
