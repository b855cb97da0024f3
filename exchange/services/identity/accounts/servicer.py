"""CustomerAccountService. It checks whose account it is, then acts with the service's rights."""

from __future__ import annotations

import asyncio
import re
from itertools import islice

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import customer_service_pb2 as pb
from exchange.api.v1.asset_service_pb2 import TransferLeg
from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.errors import ClientFault, invalid
from exchange.model.enums import KillScope, Standing
from exchange.model.market.instrument import Account
from exchange.model.store.namespaces import SUB_ACCOUNTS
from exchange.model.versions.rules_version import RULES_11
from exchange.rpc.access.accounts.account_stops import require_no_default, require_no_stop, stop_key
from exchange.rpc.access.accounts.kyc_status import (
    APPROVED,
    BLOCKING,
    IN_REVIEW,
    find_account,
    kyc_state,
    kyc_status,
)
from exchange.rpc.access.accounts.ported_accounts import lineage_ids
from exchange.rpc.access.accounts.sub_accounts import main_account, sub_accounts
from exchange.rpc.access.permissions import denied
from exchange.rpc.call import Call
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.rpc.translate.named import named_member
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size
from exchange.services.identity.accounts.limits import (
    FIELDS,
    set_broker_limits,
)
from exchange.services.identity.accounts.older_rules import inherit_controls, inherit_limits
from exchange.services.identity.accounts.opening import open_account, request_id
from exchange.services.identity.config import Config
from exchange.services.identity.customers.record import CustomerDirectory
from exchange.services.identity.notices.outbox import ACCOUNT, Notice, Outbox
from exchange.services.identity.schema import PROFILES
from exchange.services.identity.sessions import SignInSessions, session_user, signed_in_user
from exchange.services.identity.throttle import Throttle
from exchange.services.runtime import Context, Principal
from exchange.services.runtime.state.store import Store

PAGE_MAX = 100
NAME_CHARS_MAX = 32
CHANGES_INVESTOR, CHANGES_BROKER = 100, 10_000
"""In five minutes. The node's own rate limits do not see the caller behind the service."""


class AccountServicer:
    """The gRPC servicer with which customers and brokers open, limit and fund their accounts."""

    def __init__(self, ctx: Context[Config], store: Store, outbox: Outbox) -> None:
        self._ctx, self._store, self._outbox = ctx, store, outbox
        self._sessions = SignInSessions(ctx, store)
        self._changing, self._throttle = asyncio.Lock(), Throttle("changes to accounts")

    async def ListOwnAccounts(
        self, request: pb.ListOwnAccountsRequest, call: Call
    ) -> pb.ListOwnAccountsResponse:
        """A page of accounts with their balances and limits."""
        ctx, who, search = self._ctx, call.principal, request.search.strip().lower()
        size = min(page_size(request.page_size), PAGE_MAX)
        after = decode_page_token(request.page_token, search)
        await ctx.sync()
        if who.account:
            own = [find_account(ctx.directory, who.member, name) for name in self._family(who)]
            limit = 1 + ctx.config.sub_accounts_max
        else:
            own = ctx.directory.accounts(named_member(ctx.directory, who.member).member_id)
            limit = ctx.config.member_accounts_max
        found = (one for one in own if one.account_id > after and search in one.name.lower())
        page = list(islice(found, size))
        token = encode_page_token(page[-1].account_id, search) if next(found, None) else ""
        return pb.ListOwnAccountsResponse(
            accounts=[await self._message(who.member, one) for one in page],
            next_page_token=token,
            can_open=len(own) < limit,
        )

    async def OpenAccount(
        self, request: pb.OpenAccountRequest, call: Call
    ) -> pb.OpenAccountResponse:
        """Open a customer's account or a sub-account."""
        who, name = await self._admitted(call), request.name.strip()
        async with self._changing:
            if who.account:
                name = await self._open_sub_account(who, name)
            else:
                await open_account(self._ctx, who.member, name, who.user)
        self._ctx.audit("action", who, "OpenAccount", name)
        return pb.OpenAccountResponse(account=name)

    async def LimitAccount(
        self, request: pb.LimitAccountRequest, call: Call
    ) -> pb.LimitAccountResponse:
        """Set a broker's limits."""
        ctx, who = self._ctx, await self._admitted(call)
        if who.account:
            raise denied("only your broker can change the limits of your account")
        name = self._managed(who, request.account, "account")
        wanted = {field: getattr(request, field) for field in FIELDS}
        async with self._changing:
            subs = sub_accounts(ctx.records, who.member, name)
            copies = subs and await self._needs_copies()
            for account in (name, *subs) if copies else (name,):
                await set_broker_limits(ctx, who.member, account, wanted)
                ctx.audit("action", who, "LimitAccount", account)
        return pb.LimitAccountResponse()

    async def MoveCash(self, request: pb.MoveCashRequest, call: Call) -> pb.MoveCashResponse:
        """The engine refuses a debit that could not be withdrawn."""
        who, asset = await self._admitted(call), request.asset.strip().upper()
        source = self._managed(who, request.source, "source")
        target = self._managed(who, request.target, "target")
        if source == target:
            raise invalid("target", f"{target} is also the source; choose another account")
        for field, value in (("request_id", request.request_id), ("asset", asset)):
            if not value:
                raise invalid(field, "is required")
        if not (units := cash_bound(request.amount, "amount")):
            raise invalid("amount", "must be above 0")
        records = self._ctx.records
        leaves = stop_key(records, who.member, source) != stop_key(records, who.member, target)
        self._require_unblocked(who.member, source, allows_review=not leaves)
        if leaves:
            require_no_stop(records, who.member, source)
            require_no_default(records, who.member)
        legs = [
            TransferLeg(member=who.member, account=name, asset=asset, amount=cash_text(amount))
            for name, amount in ((source, -units), (target, units))
        ]
        key = request_id("move", who.user, request.request_id)
        await self._ctx.client.transfer(legs, f"transfer by {who.user}", request_id=key)
        moved = f"{cash_text(units)} {asset}"
        self._ctx.audit("action", who, "MoveCash", f"{moved} from {source} to {target}")
        for name, way in () if who.account else ((source, "out of"), (target, "into")):
            text = f"Your broker moved {moved} {way} account {name}."
            notice = Notice(ACCOUNT, "Transfer", text, id=f"{key}/{name}")
            await self._outbox.to_account(who.member, name, notice)
        return pb.MoveCashResponse()

    async def SwitchAccount(
        self, request: pb.SwitchAccountRequest, call: Call
    ) -> pb.SwitchAccountResponse:
        """Bind a new session to another of the investor's accounts."""
        user, who = signed_in_user(self._ctx, call), await self._admitted(call)
        if not who.account:
            raise denied("a broker's session reaches all accounts; name one in each request")
        name = self._managed(who, request.account, "account")
        session = await self._sessions.switch(who, user.uid, "" if name == user.account else name)
        successor = who._replace(credential=session.access_token.partition(":")[0])
        self._ctx.audit("login", successor, "SwitchAccount", name)
        return pb.SwitchAccountResponse(session=session)

    async def _admitted(self, call: Call) -> Principal:
        who = call.principal
        self._throttle.count({who.user: CHANGES_INVESTOR if who.account else CHANGES_BROKER})
        await self._ctx.sync()
        return who

    async def _needs_copies(self) -> bool:
        """From rules version 11, the engine applies a main account's controls by itself."""
        return await self._ctx.home.client.rules_version() < RULES_11

    def _family(self, who: Principal) -> list[str]:
        """An investor's accounts, the main one first. The key of a sub-account has only that."""
        user = session_user(self._ctx, who)
        main = user.account if user else who.account
        return [main, *sub_accounts(self._ctx.records, who.member, main)]

    def _managed(self, who: Principal, name: str, field: str) -> str:
        name, directory = name.strip(), self._ctx.directory
        exists = directory.account_by_name(named_member(directory, who.member).member_id, name)
        if not (name and exists) or (who.account and name not in self._family(who)):
            raise invalid(field, f"{name[:40]!r} is not one of your accounts")
        return name

    def _require_unblocked(
        self, member_name: str, name: str, *, allows_review: bool = False
    ) -> None:
        """The node does not apply KYC to a service's transfers, so it is applied here."""
        directory, records = self._ctx.directory, self._ctx.records
        member = named_member(directory, member_name)
        for each in (main_account(records, member_name, name), name):
            account = find_account(directory, member_name, each)
            is_spared = allows_review and kyc_state(records, account.account_id) == IN_REVIEW
            if (status := kyc_status(records, account.account_id)) in BLOCKING and not is_spared:
                message = f"the identity check of account {each} is {status}; it must be approved"
                raise ClientFault("KYC_REQUIRED", message)
            if (
                Standing.DISABLED in {account.standing, member.standing}
                or directory.is_killed(KillScope.ACCOUNT, account.account_id)
                or directory.is_killed(KillScope.MEMBER, member.member_id)
            ):
                raise ClientFault("FAILED_PRECONDITION", f"the venue has blocked account {each}")

    async def _open_sub_account(self, who: Principal, label: str) -> str:
        ctx, member, (main, *others) = self._ctx, who.member, self._family(who)
        name, room = f"{main}.{label}", NAME_CHARS_MAX - len(main) - 1
        if main_account(ctx.records, member, main) != main:
            raise denied("a sub-account cannot have sub-accounts")
        if not re.fullmatch(r"[A-Za-z0-9_-]+", label) or len(label) > room:
            raise invalid("name", f"{label[:40]!r} must be 1 to {room} of A-Z a-z 0-9 _ -")
        for each in (main, *others):
            self._require_unblocked(member, each)
        copies = await self._needs_copies()
        if name not in others:
            if len(others) >= (limit := ctx.config.sub_accounts_max):
                raise ClientFault("FAILED_PRECONDITION", f"this venue allows {limit} sub-accounts")
            await open_account(ctx, member, name, who.user)
            if copies:
                await inherit_limits(ctx, member, main, name)
                await inherit_controls(ctx, member, main, name)
            await ctx.client.call(SetKycStatusRequest(member=member, account=name, status=APPROVED))
            listed = msgspec.json.encode([*others, name])
            await ctx.put_record(SUB_ACCOUNTS, f"{member}/{main}", listed)
            if ctx.is_sharded:
                await ctx.client.await_copies()
            if copies:  # catch up with the changes from before the nodes had the list
                await inherit_limits(ctx, member, main, name)
        if copies:
            await inherit_controls(ctx, member, main, name)
        if (
            kyc_status(ctx.records, find_account(ctx.directory, member, main).account_id)
            in BLOCKING
        ):
            # It was blocked meanwhile. The node passes its present status on to all sub-accounts.
            await ctx.client.call(SetKycStatusRequest(member=member, account=main))
        return name

    async def _message(self, member: str, account: Account) -> pb.OwnAccount:
        (portfolio,) = await self._ctx.client.portfolios(member, account.name)
        main = main_account(self._ctx.records, member, account.name)
        limits = {field: getattr(portfolio.limits, field) for field in FIELDS}
        first = lineage_ids(self._ctx.directory, account.account_id)[0]
        profile = sa.select(PROFILES.c.account_id).filter_by(account_id=first)
        return pb.OwnAccount(
            name=account.name,
            main_account="" if main == account.name else main,
            active=self._ctx.directory.standing_of(account) == Standing.ACTIVE,
            reduce_only=portfolio.reduce_only,
            kyc_status=kyc_status(self._ctx.records, account.account_id),
            state=CustomerDirectory(self._ctx).shown_state(first),
            has_profile=bool(await self._store.rows(profile)),
            cash={balance.currency: balance.cash for balance in portfolio.balances},
            **{field: text for field, text in limits.items() if cash_bound(text, field)},
        )
