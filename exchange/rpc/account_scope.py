"""Confines an investor to one account. An RPC that cannot be confined is refused."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import aclosing
from functools import partial
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.directory import Directory
from exchange.rpc.access.accounts.sub_accounts import sub_account_hint
from exchange.rpc.access.permissions import Permission, denied
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import describe

SCOPED = frozenset(
    {
        Permission.ACCOUNT_READ,
        Permission.TRADE,
        Permission.MARGIN,
        Permission.KYC_SUBMIT,
        Permission.PAYMENTS,
    }
)


class AccountScope:
    """The request policy that confines an investor to its own account.

    It fills in a request's `account` field, or does what `scope` names.

    Only a node, which takes order commands, needs to give it the directory.
    """

    _get_order: Handler

    def __init__(self, directory: Directory | None = None) -> None:
        self._directory = directory

    def __call__(self, method: MethodDescriptor, handler: Handler) -> Handler:
        """Wrap a handler. Callers who are not bound to an account pass straight through."""
        rules = describe(method).rules
        if rules.permission not in SCOPED:
            return handler
        if rules.scope == "own_order":
            self._get_order = handler
        scopes: dict[str, Handler] = {
            "": partial(_pinned, handler),
            "checked": handler,
            "own_order": self._own_order,
            "order_command": partial(self._command, handler),
            "order_list": partial(_order_list, handler),
            "executions": partial(_executions, handler),
            "ledger_entries": partial(_ledger_entries, handler),
        }
        scoped = scopes[rules.scope]
        return lambda request, call: (scoped if call.principal.account else handler)(request, call)

    async def _own_order(self, request: pb.GetOrderRequest, call: Call) -> Any:
        _pin(request, call)
        try:
            return await self._get_order(request, call)
        except ClientFault as fault:
            if fault.reason != "UNKNOWN_ORDER":
                raise
        name = request.order_id or request.cl_ord_id
        raise ClientFault("UNKNOWN_ORDER", f"this account has no order {name!r}")

    async def _command(self, handler: Handler, request: Any, call: Call) -> Any:
        field = request.DESCRIPTOR.fields[0].name
        command, names = getattr(request, field), []
        _refuse_session_fields(command)
        if isinstance(command, pb.CancelOrder | pb.ReplaceOrder):
            if command.account or self._is_independent(call):
                _pin(command, call)  # the engine then finds only this account's orders
            names = [command.orig_cl_ord_id]
            if command.order_id:
                await self._own_order(pb.GetOrderRequest(order_id=command.order_id), call)
        elif request.HasField(field):
            _pin(command, call)
        if isinstance(command, pb.NewOrder):  # links to other orders: OCO, bracket parent
            terms = command.terms.ListFields()
            names = [value for term, value in terms if term.name.endswith("cl_ord_id")]
        for name in filter(None, names):
            await self._own_order(pb.GetOrderRequest(cl_ord_id=name), call)
        response = await handler(request, call)
        if response.reports and not keep_accounts(response.reports, {"", call.principal.account}):
            raise ClientFault("ALREADY_EXISTS", f"cl_ord_id {command.cl_ord_id!r} is in use")
        return response

    def _is_independent(self, call: Call) -> bool:
        directory, who = self._directory, call.principal
        member = directory and directory.member_by_name(who.member)
        account = directory and member and directory.account_by_name(member.member_id, who.account)
        return bool(account and account.independent)


def _refuse_session_fields(command: Any) -> None:
    for name in ("id_scope", "source"):
        if getattr(command, name, None):
            raise invalid(name, "belongs to the member's sessions; leave it out")


async def _order_list(handler: Handler, request: pb.SubmitOrderListRequest, call: Call) -> Any:
    """The engine lets the orders of a list name only each other."""
    for order in request.orders:
        _refuse_session_fields(order)
        _pin(order, call)
    response = await handler(request, call)
    keep_accounts(response.reports, {"", call.principal.account})
    return response


def _pin(message: Any, call: Call) -> None:
    own = call.principal.account
    if not hasattr(message, "account"):
        raise denied(f"this call covers the whole member, and you are limited to account {own!r}")
    if message.account not in {"", own}:
        hint = sub_account_hint(own, message.account)
        raise ClientFault("NOT_YOURS", f"you are limited to account {own!r}{hint}")
    message.account = own


def _pinned(handler: Handler, request: Any, call: Call) -> Any:
    _pin(request, call)
    return handler(request, call)


def keep_accounts(rows: Any, accounts: set[str]) -> bool:
    """Drop the rows of other accounts; whether any are left."""
    for index in reversed(range(len(rows))):
        if rows[index].account not in accounts:
            del rows[index]
    return bool(rows)


async def _executions(handler: Handler, request: Any, call: Call) -> AsyncIterator[Any]:
    async with aclosing(handler(request, call)) as messages:
        async for raw in messages:
            message = pb.SubscribeExecutionsResponse.FromString(raw)
            keep_accounts(message.reports, {call.principal.account})
            keep_accounts(message.mass_cancel_reports, {call.principal.account})
            yield message


async def _ledger_entries(handler: Handler, request: Any, call: Call) -> Any:
    response = await _pinned(handler, request, call)
    for entry in response.entries:
        keep_accounts(entry.postings, {"", call.principal.account})
    return response
