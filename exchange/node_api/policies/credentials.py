"""The node's part of the rule in `exchange/rpc/access/credential_rule.py`."""

from __future__ import annotations

import time
from typing import Any

from msgspec.structs import replace

from exchange.api.v1 import access_service_pb2 as pb
from exchange.feeds.refdata.directory import Directory
from exchange.model.store.namespaces import CREDENTIAL_CHANGES
from exchange.rpc.access.credential_rule import (
    CredentialChange,
    change_key,
    is_in_force,
    last_change,
)
from exchange.rpc.access.identities import Identities, User
from exchange.rpc.access.permissions import OPERATOR, TRADER, canonical_role
from exchange.rpc.call import Call
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core

_NOBODY = User("", "")


def credential_owner(identities: Identities, request: Any) -> tuple[str, User]:
    """The user name, if any, and the rights that a request of AccessService gives access to."""
    if isinstance(request, pb.CreateUserRequest):
        new = request.user
        return new.name, User("", canonical_role(new.role), new.member, new.account)
    if isinstance(request, pb.UpdateUserRequest):
        user = identities.user(request.name) or _NOBODY
        if request.role:
            role = canonical_role(request.role)
            user = User("", role, request.member or user.member, request.account)
        return request.name, user
    named = identities.credential(request.key) if hasattr(request, "key") else request
    if name := getattr(named, "user", ""):
        return name, identities.user(name) or _NOBODY
    role = OPERATOR if getattr(named, "operator", "") else TRADER
    return "", User("", role, getattr(named, "member", ""))


def reaches_customers(directory: Directory, user: User) -> bool:
    """Whether a user can trade an independent account."""
    if (member := directory.member_by_name(user.member)) is None:
        return False
    accounts = map(directory.account, directory.account_ids(member.member_id))
    own = [directory.account_by_name(member.member_id, user.account)]
    return any(one and one.independent for one in (own if user.account else accounts))


async def log_change(core: Core, call: Call, user: User, news: str, held_for: str) -> None:
    """Have a change mailed to an investor's account. With `held_for`, it holds withdrawals."""
    if user.account and is_in_force(core.directory):
        records, actor = core.directory.records, call.principal.name
        key = change_key(records, user.member, user.account)
        change = CredentialChange(time.time(), held_for, news, actor)
        if not held_for:
            change = replace(last_change(records, key), news=news, actor=actor)
        await write_record(core, call, CREDENTIAL_CHANGES, key, change)
