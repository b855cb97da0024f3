"""Order entry messages into commands of the log.

Names become ids, fields are checked for range, the member comes from the authenticated principal
(RULEBOOK R1.5). No rule of the market lives here: an unknown symbol or account becomes id 0 and the
engine refuses it with a report.
"""

from __future__ import annotations

from typing import Any

from exchange.api.v1 import common_pb2
from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import (
    CancelOrder,
    MassCancel,
    NewOrder,
    NewOrderList,
    NewOrderWithTerms,
    ReplaceOrder,
    ReplaceOrderWithTerms,
    order_list,
    with_terms,
)
from exchange.model.enums import (
    BookKind,
    OrderFlag,
    OrdType,
    Side,
    StpMode,
    TimeInForce,
)
from exchange.model.market.dark import is_dark
from exchange.model.orders.identity import is_session_scope
from exchange.model.orders.order_limits import LIST_SIZES
from exchange.model.orders.term_table import ALL_TERMS, Term, TermUnit
from exchange.model.orders.terms import NOTHING_CHANGED, ChangedTerms, OrderTerms
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.money import cash_bound
from exchange.rpc.translate.unknown_id import UnknownId, unknown_id

NewEntry = NewOrder | NewOrderWithTerms
ReplaceEntry = ReplaceOrder | ReplaceOrderWithTerms
OrderEntry = NewEntry | NewOrderList | CancelOrder | ReplaceEntry | MassCancel
_TERMS = {term.name: term for term in ALL_TERMS}


def new_order(message: pb.NewOrder, member_id: int, directory: Directory) -> NewEntry:
    """NewOrder into its command; ClientFault INVALID_FIELD names the first field at fault."""
    plain = _plain_order(message, member_id, directory)
    return with_terms(plain, OrderTerms(**_terms(message.terms)))


def new_order_list(
    request: pb.SubmitOrderListRequest, member_id: int, directory: Directory
) -> NewOrderList:
    """An order list into its command. How the orders must be linked is left to the engine."""
    if len(request.orders) not in LIST_SIZES:
        raise invalid("orders", f"a list has 2 or 3 orders, not {len(request.orders)}")
    if len(symbols := {order.symbol for order in request.orders}) > 1:  # no one shard has them
        raise invalid("orders", f"a list has one symbol, not {len(symbols)}")
    orders = []
    for number, order in enumerate(request.orders):
        try:
            orders.append(new_order(order, member_id, directory))
        except ClientFault as fault:
            if fault.reason != "INVALID_FIELD":
                raise
            raise invalid(f"orders[{number}]", fault.message) from None
    return order_list(orders)


def _plain_order(message: pb.NewOrder, member_id: int, directory: Directory) -> NewOrder:
    instrument = directory.instrument_by_symbol(message.symbol)
    if instrument is None:
        directory.shards.refuse_elsewhere(message.symbol)
    account = directory.account_by_name(member_id, message.account)
    expire_ts_ns = 0
    if message.HasField("expire_time"):
        expire_ts_ns = check.timestamp_ns(message.expire_time, "expire_time")
    tif = check.optional_enum_number(message.time_in_force, TimeInForce, "time_in_force")
    return NewOrder(
        member_id=member_id,
        account_id=account.account_id if account else 0,
        instrument_id=instrument.instrument_id if instrument else 0,
        side=check.enum_number(message.side, Side, "side"),
        ord_type=check.enum_number(message.ord_type, OrdType, "ord_type"),
        time_in_force=tif or TimeInForce.DAY,
        stp=check.optional_enum_number(message.stp_mode, StpMode, "stp_mode"),
        flags=_flags(message),
        order_qty=check.not_negative(message.order_qty, "order_qty"),
        price=check.not_negative(message.price, "price"),
        expire_ts_ns=expire_ts_ns,
        cl_ord_id=check.identifier(message.cl_ord_id, "cl_ord_id"),
        id_scope=id_scope(message.id_scope),
        source=check.name(message.source, "source"),
        tags=check.text(message.tags, "tags"),
    )


def id_scope(given: int) -> int:
    """The scope that a request names. An account's is named by the account."""
    if given and not is_session_scope(given):
        raise invalid("id_scope", f"{given} is neither 0 nor a session's, which start at 2^31")
    return given


def _flags(message: pb.NewOrder) -> int:
    flags = check.at_most(message.flags, check.FLAGS_MAX, "flags")
    book = check.optional_enum_number(message.book, BookKind, "book")
    if book == BookKind.LIT and is_dark(flags):
        raise invalid("book", "LIT, yet flags has DARK_BOOK")
    return flags | OrderFlag.DARK_BOOK.value if book == BookKind.DARK else flags


def cancel_order(message: pb.CancelOrder, member_id: int, directory: Directory) -> CancelOrder:
    """CancelOrder into its command; one of order_id and orig_cl_ord_id must name the order."""
    _check_names_an_order(message)
    return CancelOrder(
        member_id=member_id,
        order_id=message.order_id,
        **_target(message, member_id, directory),
    )


def replace_order(message: pb.ReplaceOrder, member_id: int, directory: Directory) -> ReplaceEntry:
    """ReplaceOrder into its command; one of order_id and orig_cl_ord_id must name the order."""
    _check_names_an_order(message)
    terms = ChangedTerms(**_terms(message.terms))
    plain = ReplaceOrder(
        member_id=member_id,
        order_id=message.order_id,
        order_qty=check.not_negative(message.order_qty, "order_qty"),
        price=check.not_negative(message.price, "price"),
        **_target(message, member_id, directory),
    )
    return plain if terms == NOTHING_CHANGED else ReplaceOrderWithTerms(plain, terms)


def mass_cancel(message: pb.MassCancel, member_id: int, directory: Directory) -> MassCancel:
    """MassCancel into its command; a filter that names nothing known is an `UnknownId`."""
    return MassCancel(
        member_id=member_id,
        account_id=account_filter(message.account, member_id, directory),
        instrument_id=instrument_filter(message.symbol, directory),
        side=check.optional_enum_number(message.side, Side, "side"),
        quotes_only=int(message.quotes_only),
        id_scope=id_scope(message.id_scope),
        cl_ord_id=check.identifier(message.cl_ord_id, "cl_ord_id"),
    )


def order_command(message: pb.OrderCommand, member_id: int, directory: Directory) -> OrderEntry:
    """A session's command, whichever it is; ClientFault if it is none."""
    kind = message.WhichOneof("command")
    if kind == "submit":
        return new_order(message.submit, member_id, directory)
    if kind == "cancel":
        return cancel_order(message.cancel, member_id, directory)
    if kind == "replace":
        return replace_order(message.replace, member_id, directory)
    if kind == "mass_cancel":
        return mass_cancel(message.mass_cancel, member_id, directory)
    raise invalid("command", "one of submit, cancel, replace, mass_cancel is required")


def instrument_filter(symbol: str, directory: Directory) -> int:
    """0 = not given, an `UnknownId` = given but not known."""
    if not symbol:
        return 0
    instrument = directory.instrument_by_symbol(symbol)
    if instrument is None:
        directory.shards.refuse_elsewhere(symbol)
    return instrument.instrument_id if instrument else unknown_id("instrument", symbol)


def account_filter(account: str, member_id: int, directory: Directory) -> int:
    """0 = not given, an `UnknownId` = given but not an account of the member, or that one."""
    if not account:
        return 0
    if isinstance(member_id, UnknownId):
        return member_id
    known = directory.account_by_name(member_id, account)
    return known.account_id if known else unknown_id("account", account)


def _target(
    message: pb.CancelOrder | pb.ReplaceOrder, member_id: int, directory: Directory
) -> dict[str, Any]:
    return {
        "cl_ord_id": check.identifier(message.cl_ord_id, "cl_ord_id"),
        "orig_cl_ord_id": check.identifier(message.orig_cl_ord_id, "orig_cl_ord_id"),
        "id_scope": id_scope(message.id_scope),
        "account_id": account_filter(message.account, member_id, directory),
        "instrument_id": instrument_filter(message.symbol, directory),
        "side": check.optional_enum_number(message.side, Side, "side"),
    }


def _check_names_an_order(message: pb.CancelOrder | pb.ReplaceOrder) -> None:
    if not message.order_id and not message.orig_cl_ord_id:
        raise invalid("orig_cl_ord_id", "order_id or orig_cl_ord_id must name the order")


def _terms(message: common_pb2.OrderTerms | common_pb2.ChangedTerms) -> dict[str, Any]:
    given = {}
    for field, value in message.ListFields():
        given[field.name] = _checked(_TERMS[field.name], value, f"terms.{field.name}")
        if field.has_presence:
            given[f"{field.name}_given"] = 1
    return given


def _checked(term: Term, value: Any, field: str) -> int | str:
    match term.unit:
        case TermUnit.ID:
            return check.identifier(value, field)
        case TermUnit.CHOICE:
            return check.enum_number(value, term.choices, field)
        case TermUnit.CASH:
            value = cash_bound(value, field)
        case TermUnit.PRICE | TermUnit.TRAIL | TermUnit.QUANTITY:
            check.not_negative(value, field)
    return check.at_most(int(value), term.maximum or value, field)
