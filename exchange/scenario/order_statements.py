"""Members' scenario statements: new, replace, cancel, mass_cancel, repeat.

Statements of members to commands of the model, sent under the member's session. It resolves names
to ids as a gateway does (an unknown symbol becomes UNKNOWN_ID, for the engine to refuse), and
checks nothing that the rulebook checks: a wrong tick or a missing price goes to the engine.
"""

from __future__ import annotations

from typing import NamedTuple

from msgspec import structs

from exchange.model.command import (
    UNKNOWN_ID,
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
from exchange.model.enums import OrdType, Side, StpMode, TimeInForce
from exchange.model.event import Event
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.terms import NOTHING_CHANGED
from exchange.scenario.decimals import nanoseconds, to_integer, to_price
from exchange.scenario.faults import NotSupportedFault, StatementFault
from exchange.scenario.instrument_fields import number_of
from exchange.scenario.names import OrderNames
from exchange.scenario.parties import ScenarioParties
from exchange.scenario.statement import LineTokens
from exchange.scenario.terms import FLAG_WORDS, changed_terms, order_terms
from exchange.scenario.venue import Venue

_REPLACE_NOT_YET = ("min_qty",)


_PlainCommand = NewOrder | ReplaceOrder | CancelOrder | MassCancel
_MemberCommand = _PlainCommand | NewOrderList | NewOrderWithTerms | ReplaceOrderWithTerms


class _SentCommand(NamedTuple):
    """A member's command as a scenario sent it, kept so that it can be retried."""

    member: str
    command: _MemberCommand


class OrderStatements:
    """Executes a scenario's order statements: new, replace, cancel and mass cancel."""

    def __init__(self, venue: Venue, names: OrderNames, parties: ScenarioParties) -> None:
        self._venue = venue
        self._names = names
        self._parties = parties
        self._sent: dict[tuple[str, str], _SentCommand] = {}
        self._last: _SentCommand | None = None
        self.unsent: list[NewOrder | NewOrderWithTerms] = []  # of a list that is not complete

    def new(self, words: LineTokens) -> list[Event]:
        """`new MEMBER CL_ORD_ID SYMBOL SIDE QTY [@ PRICE | market] ...`."""
        member, name, symbol, side, qty = words.args[:5]
        price = "".join(words.args[5:])
        keys = words.keys
        member_id = self._parties.member_id(member)
        instrument = self._venue.instrument(symbol)
        scale = PriceScale.of(instrument)
        flags = scale.order_flags
        for flag in words.flags:
            flags |= FLAG_WORDS.get(flag, 0)
        expire_ts_ns = self._expiry(words)
        tif = keys.get("tif", "gtd" if expire_ts_ns else "day")
        decimals = instrument.qty_decimals if instrument else 0
        plain = NewOrder(
            member_id=member_id,
            account_id=self._parties.account_id(member, keys.get("account", member)),
            instrument_id=instrument.instrument_id if instrument else UNKNOWN_ID,
            side=number_of(Side, side, "side"),
            ord_type=_ord_type(words),
            time_in_force=number_of(TimeInForce, tif, "time in force"),
            stp=number_of(StpMode, keys["stp"], "STP mode") if "stp" in keys else 0,
            flags=flags,
            order_qty=to_integer(qty, decimals),
            price=to_price(price, scale) if price else 0,
            expire_ts_ns=expire_ts_ns,
            cl_ord_id=self._names.take(member_id, name),
        )
        linked = self._names.current(member_id, keys["oco"]) if "oco" in keys else ""
        parent = self._names.current(member_id, keys["parent"]) if "parent" in keys else ""
        terms = order_terms(keys, decimals, scale, linked, parent)
        self.unsent.append(with_terms(plain, terms))
        if "more" in words.flags:
            return []
        orders, self.unsent = self.unsent, []
        return self._send(member, plain, order_list(orders) if orders[1:] else orders[0])

    def replace(self, words: LineTokens) -> list[Event]:
        """`replace MEMBER CL_ORD_ID [qty=] [price=] [new=] [stop=] [trail=] ...`."""
        for key in _REPLACE_NOT_YET:
            if key in words.keys:
                raise NotSupportedFault(f"replace with {key!r}")
        member, name = words.args
        member_id = self._parties.member_id(member)
        orig = self._names.current(member_id, name)
        order = self._venue.engine.order_by_cl_ord_id(member_id, orig)
        view = self._venue.engine.instrument(order.order.instrument_id) if order else None
        decimals = view.instrument.qty_decimals if view else 0
        scale = PriceScale.of(view and view.instrument)
        keys = words.keys
        plain = ReplaceOrder(
            member_id=member_id,
            order_id=0,
            order_qty=to_integer(keys["qty"], decimals) if "qty" in keys else 0,
            price=to_price(keys["price"], scale) if "price" in keys else 0,
            cl_ord_id=self._request_id(member_id, name, words),
            orig_cl_ord_id=orig,
        )
        tif = keys.get("tif", "gtd" if "expire" in keys else "")
        terms = structs.replace(
            changed_terms(keys, decimals, scale),
            ord_type=_ord_type(words) if "type" in keys else 0,
            time_in_force=number_of(TimeInForce, tif, "time in force") if tif else 0,
            expire_ts_ns=self._expiry(words),
        )
        command = plain if terms == NOTHING_CHANGED else ReplaceOrderWithTerms(plain, terms)
        return self._send(member, plain, command)

    def cancel(self, words: LineTokens) -> list[Event]:
        """`cancel MEMBER CL_ORD_ID [new=]`."""
        member, name = words.args
        member_id = self._parties.member_id(member)
        orig = self._names.current(member_id, name)
        request_id = self._request_id(member_id, name, words)
        return self._send(member, CancelOrder(member_id, 0, request_id, orig))

    def mass_cancel(self, words: LineTokens) -> list[Event]:
        """`mass_cancel MEMBER [symbol=] [side=] [account=] [new=]`."""
        (member,) = words.args
        keys = words.keys
        member_id = self._parties.member_id(member)
        account_id = 0
        if "account" in keys:
            account_id = self._parties.account_id(member, keys["account"])
        instrument_id = 0
        if "symbol" in keys:
            instrument = self._venue.instrument(keys["symbol"])
            instrument_id = instrument.instrument_id if instrument else UNKNOWN_ID
        command = MassCancel(
            member_id=member_id,
            account_id=account_id,
            instrument_id=instrument_id,
            side=number_of(Side, keys["side"], "side") if "side" in keys else 0,
            cl_ord_id=self._request_id(member_id, "mass_cancel", words),
            quotes_only=int("quotes" in words.flags),
        )
        return self._send(member, command)

    def repeat(self, words: LineTokens) -> list[Event]:
        """`repeat [MEMBER CL_ORD_ID]`: the same content again, over the session of now (R10.1)."""
        if not words.args:
            sent = self._last
        elif len(words.args) == len(("MEMBER", "CL_ORD_ID")):
            sent = self._sent.get((words.args[0], words.args[1]))
        else:
            raise StatementFault("expected: repeat, or repeat MEMBER CL_ORD_ID")
        if sent is None:
            raise StatementFault("no member's command of that name was sent before")
        return self._venue.apply(sent.command, self._parties.session_id(sent.member))

    def _send(
        self, member: str, plain: _PlainCommand, command: _MemberCommand | None = None
    ) -> list[Event]:
        """Send a command; `plain` is the part of it that has its cl_ord_id."""
        sending = command or plain
        session_id = self._parties.session_id(member)
        self._last = _SentCommand(member, sending)
        self._sent.setdefault((member, plain.cl_ord_id), self._last)
        return self._venue.apply(sending, session_id)

    def _expiry(self, words: LineTokens) -> int:
        given = words.keys.get("expire")
        return 0 if given is None else self._venue.now_ns + nanoseconds(given)

    def _request_id(self, member_id: int, name: str, words: LineTokens) -> str:
        """The cl_ord_id of a request about an order: `new=`, or a fresh one."""
        if "new" in words.keys:
            return self._names.take(member_id, words.keys["new"])
        return self._names.fresh(member_id, name)


def _ord_type(words: LineTokens) -> int:
    """`type=`, else what is written: a market order is one that says so, the rest are limits."""
    if "type" in words.keys:
        ord_type = number_of(OrdType, words.keys["type"], "order type")
        if "market" in words.flags and ord_type != OrdType.MARKET:
            raise StatementFault("'market' and another type; write one of them")
        return ord_type
    return (OrdType.MARKET if "market" in words.flags else OrdType.LIMIT).value
