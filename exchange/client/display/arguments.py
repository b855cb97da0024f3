"""Make the ints among a call's arguments count displayed units."""

from __future__ import annotations

import dataclasses
import functools
import inspect
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from exchange.api.v1.order_service_pb2 import NewOrder, ReplaceOrder
from exchange.client.calls.quote import Quote
from exchange.client.calls.reference_data import ReferenceDataCalls
from exchange.client.decimals import price_units, quantity_units
from exchange.client.displayed import Displayed, displayed_number
from exchange.client.orders.terms import Terms
from exchange.model.notation.decimals import parse_decimal
from exchange.model.orders.term_table import TermUnit

_signature = functools.cache(inspect.signature)
_TERMS = [one.name for one in dataclasses.fields(Terms) if str(one.type).startswith("Number")]
_ORDER_METHODS = frozenset({"submit_order", "replace_order", "prepare_order", "prepare_replace"})


def bound_arguments(
    method: Callable[..., Any], args: tuple[Any, ...], options: dict[str, Any]
) -> inspect.BoundArguments:
    """The arguments for a client in API units. Raises TypeError."""
    signature = _signature(method)
    bound = signature.bind(*args, **options)
    for name, value in bound.arguments.items():
        parameter = signature.parameters[name]
        kind = str(parameter.annotation)
        if kind.startswith(("Iterable[", "Sequence[")) and "[str]" not in kind:
            bound.arguments[name] = list(map(raw_argument, value))
        elif not kind.startswith("Number"):
            bound.arguments[name] = raw_argument(value)
        elif value != parameter.default:  # a default of 0 means "unchanged"
            bound.arguments[name] = displayed_number(value, name)
    return bound


def raw_argument(value: Any) -> Any:
    """An argument other than a number. Raises TypeError for an order in API units."""
    match value:
        case Displayed():
            return value.raw
        case NewOrder() | ReplaceOrder():
            raise TypeError(
                f'{value.cl_ord_id!r} was built in API units, but the client has units="display"; '
                "build it with client.prepare_order or client.prepare_replace"
            )
        case Terms():
            numbers = {name: displayed_number(getattr(value, name), name) for name in _TERMS}
            return dataclasses.replace(value, **numbers)
        case Quote():
            return value._replace(bid=_side(value.bid), ask=_side(value.ask))
    return value


def _side(side: Any) -> Any:
    return side and (displayed_number(side[0], "quantity"), displayed_number(side[1], "price"))


async def refuse_negative(client: Any, method: str, given: Mapping[str, Any]) -> None:
    """Raise ValueError for a negative number that the exchange would refuse in API units."""
    symbol, terms = given.get("symbol"), given.get("terms")
    prices, positive = [(symbol, given.get("price"))], []
    if method in _ORDER_METHODS:
        positive.append(("quantity", given.get("qty")))
        if terms:
            prices += [(symbol, price) for price in terms.numbers(TermUnit.PRICE)]
            positive += [("trail", terms.trail), *(("quantity", x) for x in terms.quantities())]
    for quote in given.get("quotes", ()):
        for qty, price in filter(None, (quote.bid, quote.ask)):
            prices.append((quote.symbol, price))
            positive.append(("quantity", qty))
    for what, value in positive:
        if _is_negative(value):
            raise ValueError(f"{what} {value} is negative")
    for named, price in prices:
        if _is_negative(price):
            symbol = named or await _symbol_of(client, given)
            if not (await client.price_scale(symbol)).offset:
                raise ValueError(f"price {price} is negative, which {symbol} does not allow")


def _is_negative(value: Any) -> bool:
    with suppress(ValueError):  # the conversion reports it
        return "-" in str(value) and parse_decimal(str(value)) < 0
    return False


async def _symbol_of(client: Any, given: Mapping[str, Any]) -> str:
    """The instrument of the trade or order that a call names."""
    if "trade_id" in given:
        return str((await client.instrument_of_trade(given["trade_id"])).symbol)
    which = {name: given[name] for name in ("order_id", "account", "symbol") if name in given}
    return str((await client.get_order(given.get("orig_cl_ord_id", ""), **which)).symbol)


async def counted_options(
    client: ReferenceDataCalls, method: str, args: tuple[Any, ...], options: dict[str, Any]
) -> dict[str, Any]:
    """Convert the keyword arguments that a client in API units takes only as integers."""
    options = dict(options)
    if method == "apply_ex_date" and options.get("dividend"):
        scale = await client.price_scale(args[0] if args else options["symbol"])
        dividend = displayed_number(options["dividend"], "dividend")
        options["dividend"] = price_units(dividend, scale.steps)
    if method == "set_quote_protection":
        symbol = options.pop("units_of", "")
        for name in filter(options.get, ("max_qty", "max_net_qty")):
            if not symbol:
                raise ValueError(f"{name} {options[name]} spans instruments; add units_of=SYMBOL")
            qty = displayed_number(options[name], name)
            options[name] = quantity_units(qty, await client.qty_decimals(symbol))
    return options
