"""Joins a customer's accounts, users and state. A customer's id is that of its first main account.

The rows of a ported customer stay under that id, and govern its present account.
"""

from __future__ import annotations

from typing import Any

from exchange.errors import ClientFault, invalid
from exchange.model.enums import Standing
from exchange.model.store.namespaces import GATES, USERS
from exchange.rpc.access.accounts.kyc_status import (
    APPROVED,
    IN_REVIEW,
    RESTRICTED,
    KycRecord,
    find_account,
    kyc_state,
    kyc_status,
)
from exchange.rpc.access.accounts.ported_accounts import lineage_ids
from exchange.rpc.access.accounts.sub_accounts import main_account, sub_accounts
from exchange.rpc.access.identities import User
from exchange.rpc.access.principal import readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.translate.named import named_account
from exchange.services.runtime import Context
from exchange.services.runtime.lookups import account_names


class CustomerDirectory:
    """Looks up customers with their accounts, users and state in the replicated records."""

    def __init__(self, ctx: Context[Any]) -> None:
        self._ctx = ctx

    async def requested(self, request: Any, call: Call) -> int:
        """The customer that a request names by member and account. Raises ClientFault."""
        await self._ctx.sync()
        member_id = readable_member_id(call.principal, request.member, self._ctx.directory)
        if not member_id:
            raise invalid("member", "is required")
        account = named_account(self._ctx.directory, member_id, request.account)
        if not (
            call.principal.operator or self.lineage(account.account_id)[-1] == account.account_id
        ):
            raise ClientFault("NOT_YOURS", f"account {account.name} has moved to another member")
        return self.holder(account.account_id)

    def holder(self, account_id: int) -> int:
        """The customer of any account."""
        return self.named(*account_names(self._ctx.directory, account_id))

    def named(self, member: str, account: str) -> int:
        """As `holder`, by name. Raises ClientFault."""
        main = main_account(self._ctx.records, member, account)
        return self.lineage(find_account(self._ctx.directory, member, main).account_id)[0]

    def of_user(self, user: User) -> int:
        """The customer of an investor; 0 for any other user."""
        return self.named(user.member, user.account) if user.account else 0

    def lineage(self, customer: int) -> list[int]:
        """Its main accounts, from the first to the present one."""
        return lineage_ids(self._ctx.directory, customer)

    def names(self, customer: int) -> dict[str, Any]:
        """`member` and `account` at present; empty if the log has lost it."""
        member, account = account_names(self._ctx.directory, self.lineage(customer)[-1])
        return {"member": member, "account": account} if member else {}

    def label(self, customer: int) -> str:
        """MEMBER/ACCOUNT."""
        return "/".join(self.names(customer).values())

    def accounts(self, customer: int) -> list[str]:
        """The main account, then its sub-accounts."""
        member, main = self.names(customer).values()
        return [main, *sub_accounts(self._ctx.records, member, main)]

    def users(self, customer: int) -> dict[str, User]:
        """Its investors, by name."""
        records, member = self._ctx.records, self.names(customer)["member"]
        return {
            name: user
            for account in self.accounts(customer)
            for name in records.keys_with(USERS, member=member, account=account)
            if (user := records.decoded(USERS, name, User))
        }

    def status(self, customer: int) -> str:
        """Its KYC status."""
        return kyc_status(self._ctx.records, self.lineage(customer)[-1])

    def state(self, customer: int) -> str:
        """Its place in the lifecycle."""
        return kyc_state(self._ctx.records, self.lineage(customer)[-1])

    def was_admitted(self, customer: int) -> bool:
        """Whether it could trade at some time, and has not been closed since."""
        gate = self._ctx.records.decoded(GATES, str(self.lineage(customer)[-1]), KycRecord)
        return self.state(customer) == APPROVED or bool(
            gate and gate.state in {IN_REVIEW, RESTRICTED}
        )

    def require_state_not(self, customer: int, *ended: str) -> None:
        """Raise ClientFault if it is in one of some states."""
        if (state := self.state(customer)) in ended:
            raise ClientFault("FAILED_PRECONDITION", f"account {self.label(customer)} is {state}")

    def shown_state(self, customer: int) -> str:
        """As `state`, but an account that is disabled for another reason is restricted too."""
        state = self.state(customer)
        account = self._ctx.directory.account(self.lineage(customer)[-1])
        is_disabled = account is not None and account.standing == Standing.DISABLED
        return RESTRICTED if is_disabled and state in {APPROVED, IN_REVIEW} else state
