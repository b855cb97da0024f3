"""The users of AccessService. A broker manages the traders and investors of its own member."""

from __future__ import annotations

import secrets
import time
from collections import Counter

from msgspec.structs import replace

from exchange.api.v1 import access_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.market.instrument import NAME_PATTERN
from exchange.model.store.namespaces import INVITATIONS, USERS
from exchange.node_api.policies.credentials import log_change, reaches_customers
from exchange.node_api.policies.new_accounts import make_independent
from exchange.rpc.access.identities import Credential, Identities, User, hash_secret, manages
from exchange.rpc.access.permissions import (
    BROKER,
    INVESTOR,
    MEMBER_ROLES,
    SERVICE,
    STAFF_ROLES,
    Permission,
    allows,
    canonical_role,
    denied,
    role_of,
)
from exchange.rpc.access.principal import Principal
from exchange.rpc.call import Call
from exchange.rpc.managed_records import record_page, write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_account, named_member

DAY_S = 86_400
INVITATION_S = 3 * DAY_S
DAILY_RECORDS_BROKER, DAILY_RECORDS_OTHER = 10_000, 20
"""Users and keys that a member's user may create in a day; the record store is shared."""


def derived_id(call: Call, request_id: str) -> str:
    """22 hex digits that are the same for every retry of a request."""
    return hash_secret(f"{call.principal.rights}/{request_id or secrets.token_hex()}")[:22]


def check_name(name: str, field: str) -> None:
    """Raise ClientFault unless this can name a user or operator."""
    if not NAME_PATTERN.fullmatch(name):
        raise invalid(field, f"{name!r} must be 1 to 32 characters of A-Z a-z 0-9 . _ -")


def contains(search: str, *texts: str) -> bool:
    """Whether any text has the searched one, in any case."""
    return not search or search.strip().casefold() in "\n".join(texts).casefold()


class UserServicer:
    """The gRPC methods of AccessService that create, update, invite and list users."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._identities = Identities(core.directory.records)
        self._day, self._created = 0, Counter[str]()

    async def GetCaller(self, request: pb.GetCallerRequest, call: Call) -> pb.GetCallerResponse:
        """The caller's role and permissions."""
        principal = call.principal
        return pb.GetCallerResponse(
            header=response_header(self._core),
            name=principal.name,
            role=role_of(principal),
            member=principal.member,
            account=principal.account,
            permissions=[one for one in Permission if allows(principal, one)],
        )

    async def CreateUser(self, request: pb.CreateUserRequest, call: Call) -> pb.CreateUserResponse:
        self._core.refuse_commands()
        name, given = request.user.name, request.user
        check_name(name, "name")
        uid = derived_id(call, request.request_id)
        user = User(uid, given.role, given.member, given.account, given.disabled)
        user = self._validated(user, call.principal, call.principal.member)
        existing = self._identities.user(name)
        if existing is None:
            self._count_creation(call.principal)
            if not call.principal.is_service and reaches_customers(self._core.directory, user):
                await self._log_access(name, user, call)
            await self._attach(user, call)
            await write_record(self._core, call, USERS, name, user)
        elif existing != user:
            raise ClientFault("ALREADY_EXISTS", f"there is already a user named {name!r}")
        return pb.CreateUserResponse(header=response_header(self._core), user=_message(name, user))

    async def UpdateUser(self, request: pb.UpdateUserRequest, call: Call) -> pb.UpdateUserResponse:
        """Change a role, or disable or enable a user."""
        name = request.name
        user = old = self._managed(name, call.principal)
        if request.role:
            user = replace(old, role=request.role, member=request.member, account=request.account)
            user = self._validated(user, call.principal, old.member)
            await self._attach(user, call)
        elif request.member or request.account:
            raise invalid("role", "is required to change the member or account")
        if request.HasField("disabled"):
            user = replace(user, disabled=request.disabled)
        if user != old:
            if request.role or not user.disabled:
                await self._log_access(name, user, call)
            await write_record(self._core, call, USERS, name, user)
        return pb.UpdateUserResponse(header=response_header(self._core), user=_message(name, user))

    async def DeleteUser(self, request: pb.DeleteUserRequest, call: Call) -> pb.DeleteUserResponse:
        self._managed(request.name, call.principal)
        await write_record(self._core, call, USERS, request.name, None)
        return pb.DeleteUserResponse(header=response_header(self._core))

    async def ListUsers(self, request: pb.ListUsersRequest, call: Call) -> pb.ListUsersResponse:
        """Users by name."""
        member = request.member if call.principal.operator else call.principal.member

        def row(name: str) -> pb.User | None:
            user = self._identities.user(name)
            if user is None or member not in {"", user.member}:
                return None
            is_wanted = contains(request.search, name, user.role, user.member, user.account)
            return _message(name, user) if is_wanted else None

        users, token = await record_page(self._core, USERS, request, row)
        header = response_header(self._core)
        return pb.ListUsersResponse(header=header, users=users, next_page_token=token)

    async def InviteUser(self, request: pb.InviteUserRequest, call: Call) -> pb.InviteUserResponse:
        """Issue an invitation, which replaces any earlier one."""
        name, secret, now = request.user, secrets.token_hex(32), time.time()
        caller, user = call.principal, self._managed(name, call.principal)
        made = Credential(
            hash_secret(secret),
            now,
            operator="" if caller.is_service or caller.role == SERVICE else caller.operator,
            user=name,
            uid=user.uid,
            expires=now + INVITATION_S,
        )
        await log_change(
            self._core, call, user, "An invitation to your account was issued", "login"
        )
        await write_record(self._core, call, INVITATIONS, name, made)
        return pb.InviteUserResponse(
            header=response_header(self._core), invitation=f"{name}:{secret}"
        )

    async def _log_access(self, name: str, user: User, call: Call) -> None:
        before = self._identities.user(name)
        is_enabled = before is not None and before == replace(user, disabled=True)
        news = (
            f"Your login {name} was enabled again"
            if is_enabled
            else f"User {name} got access to your account"
        )
        await log_change(self._core, call, user, news, "login")
        if self._identities.user(name) != before:
            raise ClientFault("VERSION_MISMATCH", f"user {name} was changed meanwhile; try again")

    async def _attach(self, user: User, call: Call) -> None:
        if user.account:
            directory = self._core.directory
            member_id = named_member(directory, user.member).member_id
            await make_independent(
                self._core, call, named_account(directory, member_id, user.account)
            )

    def _count_creation(self, principal: Principal) -> None:
        if principal.operator:
            return
        if (today := int(time.time()) // DAY_S) != self._day:
            self._day, self._created = today, Counter()
        limit = DAILY_RECORDS_BROKER if principal.role == BROKER else DAILY_RECORDS_OTHER
        if self._created[principal.name] >= limit:
            raise ClientFault("FAILED_PRECONDITION", f"at most {limit} new keys and users a day")
        self._created[principal.name] += 1

    def _managed(self, name: str, principal: Principal) -> User:
        self._core.refuse_commands()
        user = self._identities.user(name)
        if user is None or not manages(principal, user):
            raise ClientFault(
                "NOT_FOUND", f"you manage no user named {name!r}; see `exctl user list`"
            )
        return user

    def _validated(self, user: User, principal: Principal, default_member: str) -> User:
        role = canonical_role(user.role)
        if role not in (roles := (*STAFF_ROLES, *MEMBER_ROLES)):
            raise invalid("role", f"{user.role!r} is not one of {', '.join(roles)}")
        if role in STAFF_ROLES and user.member:
            raise invalid("member", f"role {role} belongs to the venue; leave the member out")
        if role != INVESTOR and user.account:
            raise invalid("account", "only an investor is limited to one account")
        member = (user.member or default_member) if role in MEMBER_ROLES else ""
        account = (user.account or member) if role == INVESTOR else ""
        user = replace(user, role=role, member=member, account=account)
        if not manages(principal, user):
            raise denied("a broker manages only the traders and investors of its own member")
        if role in MEMBER_ROLES:
            if not member:
                raise invalid("member", f"role {role} needs a member")
            member_id = named_member(self._core.directory, member).member_id
            if account:
                named_account(self._core.directory, member_id, account)
        return user


def _message(name: str, user: User) -> pb.User:
    return pb.User(
        name=name, role=user.role, member=user.member, account=user.account, disabled=user.disabled
    )
