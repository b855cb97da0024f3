"""Extends the kill switch and the standing of a main account to its sub-accounts."""

from __future__ import annotations

import asyncio
import secrets
from copy import deepcopy
from functools import partial
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.api.v1.admin_service_pb2 import UpdateAccountRequest
from exchange.errors import ClientFault
from exchange.model.enums import KillScope, Standing
from exchange.model.store.namespaces import GATES, INHERITED
from exchange.model.versions.rules_version import RULES_11
from exchange.rpc.access.accounts.kyc_status import SUSPENDED, KycRecord, find_account
from exchange.rpc.access.accounts.sub_accounts import main_account, sub_accounts
from exchange.rpc.call import Call, Handler
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core

KILLED, DISABLED = "killed", "disabled"

_ALREADY_SO = frozenset({"ALREADY_ENGAGED", "NOT_ENGAGED", "NO_CHANGE"})


class SubAccountStops:
    """Extends a main account's kill switch and standing to its sub-accounts, on older rules.

    Repeating a command completes what a failover has interrupted.
    """

    def __init__(self, core: Core) -> None:
        self._core, self._directory = core, core.directory
        self._changing = asyncio.Lock()

    def __call__(self, method: MethodDescriptor, handler: Handler) -> Handler:
        """Wrap the handlers that stop an account or let it go on."""
        if method.name in {"EngageKillSwitch", "ReleaseKillSwitch", "UpdateAccount"}:
            return partial(self._handle, method.name, handler)
        return handler

    async def _handle(self, rpc: str, handler: Handler, request: Any, call: Call) -> Any:
        if rpc == "UpdateAccount":
            kind, applies = DISABLED, bool(request.standing)
            stops = request.standing == Standing.DISABLED
        else:
            kind, applies = KILLED, request.target.scope == KillScope.ACCOUNT
            stops = rpc == "EngageKillSwitch"
        if not applies or self._directory.rules_version >= RULES_11:
            return await handler(request, call)
        async with self._changing:
            try:
                response = await handler(request, call)
            except ClientFault as refusal:
                if refusal.reason in _ALREADY_SO:
                    await self._extend(kind, handler, request, call, stops=stops)
                raise
            if canceled := await self._extend(kind, handler, request, call, stops=stops):
                response.canceled_count += canceled
            return response

    async def _extend(
        self, kind: str, handler: Handler, request: Any, call: Call, *, stops: bool
    ) -> int:
        """Repeat a command for the sub-accounts. Returns how many orders that canceled."""
        named, records = getattr(request, "target", request), self._directory.records
        member, is_real = named.member, not getattr(request, "validate_only", False)
        name, canceled = find_account(self._directory, member, named.account).name, 0
        if is_real and self._is_stopped(kind, member, name) != stops:
            return 0  # a late retry of a command that has been undone
        if is_real and main_account(records, member, name) != name:
            await mark_inherited(self._core, call, f"{kind}/{member}/{name}", inherited=False)
        for sub in sub_accounts(records, member, name):
            key = f"{kind}/{member}/{sub}"
            differs = self._is_stopped(kind, member, sub) != stops
            if differs and (stops or is_inherited(self._core, key)):
                response = await handler(_addressed(request, sub), call)
                canceled += getattr(response, "canceled_count", 0)
                if is_real:
                    await mark_inherited(self._core, call, key, inherited=stops)
        return canceled

    def _is_stopped(self, kind: str, member: str, name: str) -> bool:
        """A block by KYC alone does not count, since an approval ends it."""
        account = find_account(self._directory, member, name)
        if kind == KILLED:
            return self._directory.is_killed(KillScope.ACCOUNT, account.account_id)
        gate = self._directory.records.decoded_or(
            GATES, str(account.account_id), KycRecord, KycRecord(SUSPENDED)
        )
        return account.standing == Standing.DISABLED and not (gate and gate.reopens)


def is_inherited(core: Core, key: str) -> bool:
    """Whether a control of a sub-account came from its main account."""
    return bool(core.directory.records.decoded(INHERITED, key, bool))


async def mark_inherited(core: Core, call: Call, key: str, *, inherited: bool) -> None:
    """Record where a control of a sub-account came from."""
    # An unreadable mark is replaced, or it would keep a stop from the remaining sub-accounts.
    if bool(core.directory.records.decoded_or(INHERITED, key, bool, not inherited)) != inherited:
        await write_record(core, call, INHERITED, key, inherited)


def _addressed(request: Any, account: str) -> Any:
    copy = deepcopy(request)
    copy.request_id = secrets.token_hex(12)
    if isinstance(copy, UpdateAccountRequest):
        copy.account = account
        copy.ClearField("independent")
    else:
        copy.target.account = account
    return copy
