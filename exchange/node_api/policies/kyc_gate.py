"""Enforces KYC status. A blocked account cannot withdraw, and is disabled or reduce-only."""

from __future__ import annotations

import asyncio
import secrets
from functools import partial
from typing import Any

from google.protobuf.descriptor import MethodDescriptor
from msgspec.structs import replace

from exchange.api.v1 import policy_service_pb2 as pb
from exchange.api.v1.admin_service_pb2 import UpdateAccountRequest, UpdateAccountResponse
from exchange.errors import ClientFault
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.enums import Standing
from exchange.model.market.instrument import Account
from exchange.model.notation.spelling import one_of
from exchange.model.store.namespaces import GATES, POLICIES
from exchange.model.venue.editions import default_of
from exchange.model.versions.rules_version import RULES_11
from exchange.node_api.policies.new_accounts import is_cash_only, set_cash_only
from exchange.rpc.access.accounts.kyc_status import (
    APPROVED,
    BLOCKING,
    CLOSED,
    ERASED,
    IN_REVIEW,
    POLICY_KEY,
    REJECTED,
    RESTRICTED,
    STORED_STATES,
    SUSPENDED,
    KycRecord,
    checked_status,
    find_account,
    kyc_status,
)
from exchange.rpc.access.accounts.sub_accounts import sub_accounts
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import describe
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.money import cash_amount


class KycGate:
    """Enforces customers' KYC status on their accounts' trading and withdrawals.

    It is both the policy and the servicer of AccountGateService.
    """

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
            state = request.state and one_of(request.state, STORED_STATES, "state")
            state = state if request.status else self._gate(account).state
            for name in (account.name, *sub_accounts(records, member, account.name)):
                await self._set_status(member, name, KycRecord(status, state=state), call)
        return pb.SetKycStatusResponse(header=response_header(self._core))

    async def _set_status(self, member: str, name: str, new: KycRecord, call: Call) -> None:
        """The record names a restriction from before it is set until after it is lifted."""
        account = find_account(self._directory, member, name)
        old, is_active = self._gate(account), account.standing == Standing.ACTIVE
        write = partial(write_record, self._core, call, GATES, str(account.account_id))
        change = partial(self._change, member, name, call)
        reopen = partial(change, standing=api_enum(Standing.ACTIVE))
        if new.status == APPROVED:
            if old.reduces and account.reduce_only:
                await change(reduce_only=False)
            if old.reopens and not is_active:
                await reopen()
            await write(KycRecord(APPROVED))
        elif new.state == IN_REVIEW and self._can_reduce():
            reduces = old.reduces or not account.reduce_only
            await write(replace(new, reopens=old.reopens, reduces=reduces))
            if not account.reduce_only:
                await change(reduce_only=True)
            if old.reopens and not is_active:
                await reopen()
        else:
            await write(replace(new, reopens=old.reopens or is_active, reduces=old.reduces))
            if is_active:
                await change(standing=api_enum(Standing.DISABLED))

    def _can_reduce(self) -> bool:
        return self._directory.rules_version >= RULES_11

    def _gate(self, account: Account) -> KycRecord:
        """An absent or unreadable record has no state, and nothing to lift."""
        gate = self._directory.records.decoded_or(GATES, str(account.account_id), KycRecord, None)
        return gate or KycRecord(SUSPENDED)

    async def _change(self, member: str, name: str, call: Call, **fields: Any) -> None:
        key = secrets.token_hex(12)
        request = UpdateAccountRequest(request_id=key, member=member, account=name, **fields)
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
        """A restriction that an operator repeats becomes theirs, so an approval leaves it."""
        disables = int(request.standing) == Standing.DISABLED
        enables = bool(request.standing) and not disables
        lifts = request.HasField("reduce_only") and not request.reduce_only
        if not (request.standing or request.HasField("reduce_only")):
            return await self._update_account(request, call)
        async with self._changing:
            try:
                status = self._blocking_status(request.member, request.account)
            except UnreadableRecord:
                if enables or lifts:
                    raise
                # Replace an unreadable status: a repair could bring back its `reopens`.
                key = str(find_account(self._directory, request.member, request.account).account_id)
                status = SUSPENDED if self._directory.records.version(GATES, key) else ""
            if not status:
                return await self._update_account(request, call)
            account = find_account(self._directory, request.member, request.account)
            gate = replace(self._gate(account), status=status)
            if enables and not (gate.state == IN_REVIEW and account.reduce_only):
                raise _blocked(request, status, "be enabled")
            if lifts and gate.state == IN_REVIEW:
                raise _blocked(request, status, "open positions")
            reduces = gate.reduces and not request.reduce_only
            gate = replace(gate, reopens=gate.reopens and not disables, reduces=reduces)
            await write_record(self._core, call, GATES, str(account.account_id), gate)
            if enables or lifts or request.independent or _restricts(request, account):
                return await self._update_account(request, call)
            response = UpdateAccountResponse(header=response_header(self._core))  # not NO_CHANGE
            shown = response.account
            shown.account_id, shown.standing = account.account_id, api_enum(account.standing)
            shown.member, shown.name = request.member, account.name
            shown.reduce_only = bool(account.reduce_only)
            return response

    async def _move(self, handler: Handler, request: Any, call: Call) -> Any:
        # Settlement and corporate actions go on for a blocked account.
        for leg in () if call.principal.is_service else getattr(request, "legs", [request]):
            try:
                status = self._blocking_status(leg.member, leg.account)
            except UnreadableRecord:
                if _withdraws(leg):
                    raise
            else:
                if status and _withdraws(leg) and not self._is_leaving(leg):
                    raise _blocked(leg, status, "withdraw")
        return await handler(request, call)

    def _is_leaving(self, named: Any) -> bool:
        """Staff return the money of somebody who is not going to be approved."""
        gate = self._gate(find_account(self._directory, named.member, named.account))
        if gate.status == REJECTED and gate.state != RESTRICTED:
            return bool(default_of(self._directory.edition, "customer_lifecycle"))
        return gate.state in {CLOSED, ERASED}

    def _blocking_status(self, member_name: str, name: str) -> str:
        member = self._directory.member_by_name(member_name)
        account = self._directory.account_by_name(member.member_id, name) if member else None
        status = kyc_status(self._directory.records, account.account_id) if account else ""
        return status if status in BLOCKING else ""


def _restricts(request: UpdateAccountRequest, account: Account) -> bool:
    is_other = int(request.standing) not in {0, account.standing}
    return is_other or (request.reduce_only and not account.reduce_only)


def _withdraws(leg: Any) -> bool:
    return min(cash_amount(getattr(leg, "amount", ""), "amount"), int(getattr(leg, "qty", 0))) < 0


def _blocked(named: Any, status: str, action: str) -> ClientFault:
    return ClientFault(
        "KYC_REQUIRED",
        f"account {named.account or named.member} of {named.member} cannot {action} while its KYC "
        f"status is {status}; compliance can change it with `exctl kyc decide`",
    )
