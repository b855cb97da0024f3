"""Extends the restrictions, limits and runaway limits of a main account to its sub-accounts."""

from __future__ import annotations

import asyncio
import secrets
from copy import deepcopy
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.api.v1 import risk_service_pb2 as pb
from exchange.api.v1.runaway_service_pb2 import RunawayLimits, SetRunawayLimitsRequest
from exchange.engine.risk_pages import account_restrictions, stated_limits
from exchange.errors import ClientFault
from exchange.model.enums import KillScope
from exchange.model.store.shards import MIRROR
from exchange.model.versions.rules_version import RULES_11
from exchange.node_api.older_rules.sub_account_stops import is_inherited, mark_inherited
from exchange.rpc.access.accounts.kyc_status import find_account
from exchange.rpc.access.accounts.sub_accounts import INHERITED_LIMITS, sub_accounts
from exchange.rpc.call import Call, Handler
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.margin import describe_runaway_limits
from exchange.rpc.translate.money import cash_bound
from exchange.rpc.translate.risk import describe_limits, restriction_of


class SubAccountLimits:
    """Copies a main account's limits and restrictions to its sub-accounts, on older rules.

    Repeating a command completes what a failover has interrupted.

    A copy is marked as inherited before it is made, and ends or changes with the original. What the
    identity service sets on a new sub-account is such a copy too.
    """

    def __init__(self, core: Core) -> None:
        self._core, self._directory = core, core.directory
        self._changing = asyncio.Lock()
        self._wrappers = {
            "AddRestriction": self._restrict,
            "RemoveRestriction": self._restrict,
            "SetAccountLimits": self._limit,
            "SetRunawayLimits": self._limit_runaway,
        }

    def __call__(self, method: MethodDescriptor, handler: Handler) -> Handler:
        """Wrap the handlers that limit an account."""
        if (wrapper := self._wrappers.get(method.name)) is None:
            return handler

        async def handle(request: Any, call: Call) -> Any:
            is_covered = self._directory.rules_version >= RULES_11
            if is_covered or call.routing == MIRROR or not self._may_have_relatives(request):
                return await handler(request, call)
            async with self._changing:
                return await wrapper(handler, request, call)

        return handle

    def _may_have_relatives(self, request: Any) -> bool:
        """Other accounts' commands need not wait for each other."""
        named = _named(request)
        name = named.account or (named.member if named is request else "")
        member = self._directory.member_by_name(named.member)
        if not (name and member and self._directory.account_by_name(member.member_id, name)):
            return False
        return "." in name or bool(sub_accounts(self._directory.records, named.member, name))

    def _family(self, request: Any) -> tuple[int, dict[str, int]]:
        """The id of the account that a request names, and those of its sub-accounts by name."""
        named, directory = _named(request), self._directory
        main = find_account(directory, named.member, named.account)
        names = sub_accounts(directory.records, named.member, main.name)
        subs = (directory.account_by_name(main.member_id, name) for name in names)
        return main.account_id, {one.name: one.account_id for one in subs if one}

    async def _restrict(self, handler: Handler, request: Any, call: Call) -> Any:
        core, adds = self._core, isinstance(request, pb.AddRestrictionRequest)
        instrument = restriction_of(request.restriction, self._directory).instrument_id
        own = f"restricted/{self._family(request)[0]}/{instrument}"
        try:
            response = await handler(request, call)
        except ClientFault as refusal:
            if refusal.reason in {"ALREADY_RESTRICTED", "NOT_RESTRICTED"}:
                await self._extend_restriction(handler, request, call, instrument)
                if adds and is_inherited(core, own) and not _is_identity(call):
                    await mark_inherited(core, call, own, inherited=False)
                    return pb.AddRestrictionResponse(header=response_header(core))
            raise
        await mark_inherited(core, call, own, inherited=adds and _is_identity(call))
        await self._extend_restriction(handler, request, call, instrument)
        return response

    async def _extend_restriction(
        self, handler: Handler, request: Any, call: Call, instrument: int
    ) -> None:
        core, adds = self._core, isinstance(request, pb.AddRestrictionRequest)
        main, subs = self._family(request)

        async def is_restricted(account: int) -> bool:
            view = await core.query(
                lambda e: account_restrictions(e.risk_settings, account, instrument, 1)
            )
            return any(row.instrument_id == instrument for row in view.restrictions)

        if await is_restricted(main) != adds:
            return  # a late retry of a command that has been undone
        for name, account in subs.items():
            key = f"restricted/{account}/{instrument}"
            if await is_restricted(account) != adds and (adds or is_inherited(core, key)):
                await mark_inherited(core, call, key, inherited=True)
                await handler(_addressed(request, name), call)
                await mark_inherited(core, call, key, inherited=adds)

    async def _limit_runaway(self, handler: Handler, request: Any, call: Call) -> Any:
        response = await handler(request, call)
        core, (main, subs) = self._core, self._family(request)
        currency = request.limits.currency
        await mark_inherited(core, call, f"runaway/{main}/{currency}", inherited=_is_identity(call))
        present = {
            view.limits.target_id: describe_runaway_limits(view.limits, self._directory)
            for view in await core.query(lambda engine: engine.runaway())
            if (view.limits.scope, view.limits.currency) == (KillScope.ACCOUNT, currency)
        }
        none = RunawayLimits(member=request.limits.member, currency=currency)
        wanted = SetRunawayLimitsRequest(limits=present.get(main, none))
        for name, account in subs.items():
            key, copy = f"runaway/{account}/{currency}", _addressed(wanted, name)
            follows = is_inherited(core, key) if account in present else main in present
            if follows and copy.limits != present.get(account):
                await mark_inherited(core, call, key, inherited=True)
                await handler(copy, call)
        return response

    async def _limit(self, handler: Handler, request: Any, call: Call) -> Any:
        if _is_identity(call):  # it sets a broker's limits on each account itself
            return await handler(request, call)
        main = self._family(request)[0]
        before = await self._limits_of(main)
        response = await handler(request, call)
        after = await self._limits_of(main)
        for name, account in self._family(request)[1].items():
            own, copy = await self._limits_of(account), _addressed(request, name)
            copy.limits.CopyFrom(own)
            for fields in INHERITED_LIMITS:
                old, new, its = (_amounts(limits, fields) for limits in (before, after, own))
                is_looser = any(
                    most and not 0 < x <= most for x, most in zip(its, new, strict=True)
                )
                for field in fields if its == old or is_looser else ():
                    setattr(copy.limits, field, getattr(after, field))
            if copy.limits != own:
                await handler(copy, call)
        return response

    async def _limits_of(self, account: int) -> pb.AccountLimits:
        limits = await self._core.query(lambda engine: stated_limits(engine.risk_settings, account))
        return describe_limits(limits, self._directory)


def _is_identity(call: Call) -> bool:
    return call.principal.is_service and call.principal.gateway == "identity"


def _amounts(limits: pb.AccountLimits, fields: tuple[str, ...]) -> list[int]:
    values = {field: getattr(limits, field) for field in fields}
    return [cash_bound(x, field) if isinstance(x, str) else x for field, x in values.items()]


def _named(request: Any) -> Any:
    """The part of a request that has `member` and `account`."""
    if isinstance(request, SetRunawayLimitsRequest):
        return request.limits
    return getattr(request, "restriction", request)


def _addressed(request: Any, account: str) -> Any:
    copy = deepcopy(request)
    copy.request_id, _named(copy).account = secrets.token_hex(12), account
    return copy
