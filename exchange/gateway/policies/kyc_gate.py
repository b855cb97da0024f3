"""Enforces KYC status. A blocked account is disabled in the engine and cannot withdraw."""

from __future__ import annotations

import asyncio
import secrets
from functools import partial
from typing import Any

from google.protobuf.descriptor import MethodDescriptor

from exchange.api.v1 import policy_service_pb2 as pb
from exchange.api.v1.admin_service_pb2 import UpdateAccountRequest, UpdateAccountResponse
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.gateway.policies.new_accounts import is_cash_only, set_cash_only
from exchange.model.enums import Standing
from exchange.model.market.instrument import Account
from exchange.model.store.namespaces import GATES, POLICIES
from exchange.rpc.access.kyc_status import (
    APPROVED,
    BLOCKING,
    POLICY_KEY,
    SUSPENDED,
    Gate,
    checked_status,
    find_account,
    kyc_status,
)
from exchange.rpc.access.sub_accounts import sub_accounts
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import describe
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.money import cash_amount


class KycGate:
    """The policy, and the servicer of AccountGateService."""

    _update_account: Handler

    def __init__(self, core: Core) -> None:
        self._core = core
        self._directory = core.directory
        self._changing = asyncio.Lock()

    def __call__(self, method: MethodDescriptor, handler: Handler) -> Handler:
        """Wrap the handlers that create or enable an account, or take assets out of one."""
        effect = describe(method).rules.kyc
        if not effect:
            return handler
        if effect == "update":
            self._update_account = handler
        handlers: dict[str, Handler] = {
            "create": partial(self._create, handler),
            "update": self._update,
            "move": partial(self._move, handler),
        }
        return handlers[effect]

    async def SetKycPolicy(
        self, request: pb.SetKycPolicyRequest, call: Call
    ) -> pb.SetKycPolicyResponse:
        """Start or stop requiring a review of new accounts."""
        first = self._directory.records.decoded_or(POLICIES, POLICY_KEY, int, 0)
        first = first or max(self._directory.account_ids(0), default=0) + 1
        await write_record(self._core, call, POLICIES, POLICY_KEY, first if request.required else 0)
        return pb.SetKycPolicyResponse(header=response_header(self._core))

    async def SetAccountPolicy(
        self, request: pb.SetAccountPolicyRequest, call: Call
    ) -> pb.SetAccountPolicyResponse:
        """Start or stop making new accounts cash accounts."""
        await set_cash_only(self._core, call, cash_only=request.cash_only)
        return pb.SetAccountPolicyResponse(header=response_header(self._core))

    async def GetAccountPolicy(
        self, request: pb.GetAccountPolicyRequest, call: Call
    ) -> pb.GetAccountPolicyResponse:
        """Whether new accounts are cash accounts."""
        cash_only = bool(is_cash_only(self._directory))
        return pb.GetAccountPolicyResponse(header=response_header(self._core), cash_only=cash_only)

    async def SetKycStatus(
        self, request: pb.SetKycStatusRequest, call: Call
    ) -> pb.SetKycStatusResponse:
        """Set a status, also of sub-accounts. A retry completes what a failover interrupted."""
        member, records = request.member, self._directory.records
        async with self._changing:
            self._core.refuse_commands()
            account = find_account(self._directory, member, request.account)
            status = checked_status(request.status or kyc_status(records, account.account_id))
            await self._set_status(member, account.name, status, call)
            for name in sub_accounts(records, member, account.name):
                await self._set_status(member, name, status, call)
        return pb.SetKycStatusResponse(header=response_header(self._core))

    async def _set_status(self, member: str, name: str, status: str, call: Call) -> None:
        account = find_account(self._directory, member, name)
        key, is_active = str(account.account_id), account.standing == Standing.ACTIVE
        gate = self._directory.records.decoded_or(GATES, key, Gate, Gate(SUSPENDED))
        reopens = gate is not None and gate.reopens
        if status == APPROVED:
            if reopens and not is_active:
                await self._set_standing(member, account, Standing.ACTIVE, call)
            await write_record(self._core, call, GATES, key, Gate(status))
        else:
            await write_record(self._core, call, GATES, key, Gate(status, reopens or is_active))
            if is_active:
                await self._set_standing(member, account, Standing.DISABLED, call)

    async def _set_standing(self, member: str, account: Account, to: Standing, call: Call) -> None:
        key = secrets.token_hex(12)
        request = UpdateAccountRequest(
            request_id=key, member=member, account=account.name, standing=api_enum(to)
        )
        await self._update_account(request, call)

    async def _create(self, handler: Handler, request: Any, call: Call) -> Any:
        self._directory.records.decoded(POLICIES, POLICY_KEY, int)  # refuses if it is unreadable
        response = await handler(request, call)
        member = getattr(request, "member", request.name)
        if self._blocking_status(member, request.name):
            await self.SetKycStatus(
                pb.SetKycStatusRequest(member=member, account=request.name), call
            )
            if hasattr(response, "account"):
                response.account.standing = Standing.DISABLED
        return response

    async def _update(self, request: UpdateAccountRequest, call: Call) -> Any:
        if not request.standing:
            return await self._update_account(request, call)
        async with self._changing:
            disables = int(request.standing) == Standing.DISABLED
            try:
                status = self._blocking_status(request.member, request.account)
            except UnreadableRecord:
                if not disables:
                    raise
                # Replace an unreadable status: a repair could bring back its `reopens`.
                key = str(find_account(self._directory, request.member, request.account).account_id)
                status = SUSPENDED if self._directory.records.version(GATES, key) else ""
            if status:
                if not disables:
                    raise _blocked(request, status, "be enabled")
                account = find_account(self._directory, request.member, request.account)
                await write_record(self._core, call, GATES, str(account.account_id), Gate(status))
                sets_more = request.HasField("reduce_only")
                if account.standing == Standing.DISABLED and not sets_more:  # else NO_CHANGE
                    response = UpdateAccountResponse(header=response_header(self._core))
                    shown = response.account
                    shown.account_id, shown.standing = account.account_id, request.standing
                    shown.member, shown.name = request.member, account.name
                    return response
            return await self._update_account(request, call)

    async def _move(self, handler: Handler, request: Any, call: Call) -> Any:
        # Settlement and corporate actions go on for a blocked account.
        for leg in () if call.principal.is_service else getattr(request, "legs", [request]):
            try:
                status = self._blocking_status(leg.member, leg.account)
            except UnreadableRecord:
                if _withdraws(leg):
                    raise
            else:
                if status and _withdraws(leg):
                    raise _blocked(leg, status, "withdraw")
        return await handler(request, call)

    def _blocking_status(self, member_name: str, name: str) -> str:
        member = self._directory.member_by_name(member_name)
        account = self._directory.account_by_name(member.member_id, name) if member else None
        status = kyc_status(self._directory.records, account.account_id) if account else ""
        return status if status in BLOCKING else ""


def _withdraws(leg: Any) -> bool:
    return min(cash_amount(getattr(leg, "amount", ""), "amount"), int(getattr(leg, "qty", 0))) < 0


def _blocked(named: Any, status: str, action: str) -> ClientFault:
    return ClientFault(
        "KYC_REQUIRED",
        f"account {named.account or named.member} of {named.member} cannot {action} while its KYC "
        f"status is {status}; compliance can change it with `exctl kyc decide`",
    )
