"""Opens customers' accounts. A retry completes what a failover has interrupted."""

from __future__ import annotations

from exchange.api.v1.access_service_pb2 import CreateUserRequest
from exchange.api.v1.access_service_pb2 import User as NewUser
from exchange.api.v1.policy_service_pb2 import GetAccountPolicyRequest, SetKycStatusRequest
from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH
from exchange.client.errors import ignoring
from exchange.errors import ClientFault
from exchange.model.store.namespaces import USERS
from exchange.model.venue.venue_settings import TEMPLATE_ACCOUNT
from exchange.rpc.access.accounts.kyc_status import PENDING, find_account
from exchange.rpc.access.identities import Identities, User, hash_secret
from exchange.rpc.access.permissions import INVESTOR
from exchange.rpc.translate.named import named_member
from exchange.services.identity.accounts.older_rules import inherit_controls
from exchange.services.identity.config import Config, SignUpConfig
from exchange.services.runtime import Context


def request_id(*cause: str) -> str:
    """A request id that is equal for every retry of a step."""
    return hash_secret(" ".join(cause))[:32]


async def open_account(ctx: Context[Config], member: str, name: str, opener: str) -> None:
    """Open an independent cash account. Raises ClientFault or ClientError."""
    await _require_room(ctx, member)
    key = request_id("open", member, name, opener)
    await ctx.client.create_account(member, name, independent=True, request_id=key)
    await ctx.sync()


async def sign_up_rules(ctx: Context[Config]) -> SignUpConfig:
    """The settings of sign-up. Raises ClientFault, with an alarm if it is on but cannot work."""
    closed = "this venue takes no sign-ups at present; ask it or a broker for an invitation"
    if (rules := ctx.config.sign_up) is None:
        raise ClientFault("FAILED_PRECONDITION", closed)
    await ctx.sync()
    try:
        await _require_room(ctx, rules.member)
        if rules.template not in {"", TEMPLATE_ACCOUNT}:
            find_account(ctx.directory, rules.member, rules.template)
    except ClientFault as fault:
        ctx.alarm("sign-up", f"sign-ups are refused: {fault.message}")
        raise ClientFault("FAILED_PRECONDITION", closed) from fault
    ctx.alarm("sign-up", "")
    return rules


async def admit_customer(ctx: Context[Config], name: str) -> User:
    """Create the account and the investor of a sign-up, both under its random name."""
    rules = await sign_up_rules(ctx)
    member = named_member(ctx.directory, rules.member)
    if ctx.directory.account_by_name(member.member_id, name) is None:
        await open_account(ctx, member.name, name, name)
    if not ctx.records.version(USERS, name):
        if rules.template and ctx.directory.account_by_name(member.member_id, rules.template):
            await _copy_template(ctx, member.name, rules.template, name)
        if rules.kyc:
            await ctx.client.call(
                SetKycStatusRequest(member=member.name, account=name, status=PENDING)
            )
        new = NewUser(name=name, role=INVESTOR, member=member.name, account=name)
        await ctx.client.call(CreateUserRequest(request_id=request_id("user", name), user=new))
        await ctx.sync()
    user = Identities(ctx.records).user(name)
    if user is None or (user.role, user.member, user.account) != (INVESTOR, member.name, name):
        raise ClientFault("FAILED_PRECONDITION", f"the name {name} is taken; sign up again")
    return user


async def _copy_template(ctx: Context[Config], member: str, template: str, name: str) -> None:
    limits = (await ctx.home.client.portfolios(member, template))[0].limits
    limits.account, limits.account_type = name, limits.account_type or ACCOUNT_TYPE_CASH
    with ignoring("NO_CHANGE"):
        await ctx.client.set_account_limits(member, name, limits)
    await inherit_controls(ctx, member, template, name)


async def _require_room(ctx: Context[Config], member: str) -> None:
    limit = ctx.config.member_accounts_max
    if len(ctx.directory.account_ids(named_member(ctx.directory, member).member_id)) >= limit:
        message = f"{member} has {limit} accounts; the venue can raise identity.member_accounts_max"
        raise ClientFault("FAILED_PRECONDITION", message)
    if not (await ctx.client.call(GetAccountPolicyRequest())).cash_only:
        raise ClientFault(
            "FAILED_PRECONDITION",
            "a new account could trade without cash here; the venue must first run "
            "`exctl account require-cash`",
        )
