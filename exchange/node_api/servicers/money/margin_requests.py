"""Submit an account's change of leverage or margin, for its owner or for staff (R18.5)."""

from __future__ import annotations

import time
from hashlib import sha256
from math import ceil
from typing import Any

from exchange.errors import ClientFault, Overloaded, invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import Standing
from exchange.model.market.instrument import Account
from exchange.model.money.perpetual import MoveMargin, SetLeverage, SetPositionMode
from exchange.model.wire.codec import encode_command
from exchange.node_api.servicers.admin_submitter import Acknowledgement, AdminFields, AdminSubmitter
from exchange.rpc.access.principal import EVERY_MEMBER, readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import AdminOutcome, read_outcome
from exchange.rpc.translate.field_checks import identifier
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_account

CHANGES_PER_S, BURST = 2, 100
"""Of one account. The engine remembers each request id, so these cost more than orders."""


def account_of(request: Any, call: Call, directory: Directory) -> Account:
    """The account that a request names, if the caller may reach it."""
    member_id = readable_member_id(call.principal, request.member, directory)
    if member_id == EVERY_MEMBER:
        raise invalid("member", "an operator names the owner of the account")
    return named_account(directory, member_id, request.account)


class AccountRate:
    """A rate limit per account on one kind of request."""

    def __init__(self, what: str, per_s: int) -> None:
        self._what, self._per_s = what, per_s
        self._paid_until_s: dict[int, float] = {}

    def take(self, account_id: int) -> None:
        """Count a request, or raise Overloaded."""
        now_s = time.monotonic()
        until_s = max(self._paid_until_s.get(account_id, now_s), now_s) + 1 / self._per_s
        if (wait_s := until_s - now_s - BURST / self._per_s) > 0:
            raise Overloaded(
                "RATE_EXCEEDED",
                f"an account may send {self._per_s} {self._what} a second, in bursts of {BURST}; "
                "nothing was done, try again shortly",
                retry_after_ms=ceil(wait_s * 1000),
            )
        self._paid_until_s[account_id] = until_s


class MarginRequests:
    """Signs and submits an account's own requests about perpetuals."""

    def __init__(self, core: Core) -> None:
        self._core, self._desk = core, AdminSubmitter(core)
        self._rate = AccountRate("changes of leverage or margin", CHANGES_PER_S)

    def signature(self, request: Any, call: Call, account: Account) -> AdminFields:
        """The engine keeps these ids among the operators', so each account gets its own."""
        if not (identifier(request.request_id, "request_id") or request.validate_only):
            raise invalid("request_id", "is required")
        who = call.principal
        scoped = f"margin {account.account_id} {bool(who.operator)} {request.request_id}"
        return AdminFields(request_id=sha256(scoped.encode()).hexdigest()[:32], operator=who.name)

    async def submit[A: Acknowledgement](
        self,
        command: SetLeverage | MoveMargin | SetPositionMode,
        response: type[A],
        call: Call,
        account: Account,
        *,
        validate_only: bool,
    ) -> tuple[A, AdminOutcome]:
        """Raises ClientFault if the command is refused."""
        is_staff = bool(call.principal.operator)
        if not (is_staff or (isinstance(command, MoveMargin) and command.amount > 0)):
            self._refuse_disabled(account)
        if is_staff or validate_only:
            return await self._desk.carry_out(command, response, validate_only=validate_only)
        core = self._core
        core.refuse_commands()
        self._rate.take(account.account_id)
        own = account.account_id if call.principal.account and account.independent else 0
        told = await core.submit(encode_command(command), 1, owner=account.member_id, account=own)
        answer, outcome = response(), read_outcome(told, core.directory)
        answer.poss_dup = outcome.poss_dup
        answer.header.CopyFrom(response_header(core, told.batch.head.log_index))
        return answer, outcome

    def _refuse_disabled(self, account: Account) -> None:
        member = self._core.directory.member(account.member_id)
        accounts = (
            ("ACCOUNT_DISABLED", x) for x in (account, self._core.directory.main_account(account))
        )
        for reason, one in (("MEMBER_DISABLED", member), *accounts):
            if one and one.standing != Standing.ACTIVE:
                raise ClientFault(reason, f"{one.name} is disabled and can only add margin")
