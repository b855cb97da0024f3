"""Requests that wait for a second approver, as replicated records. Nodes and services hold them.

    pending -> rejected | expired | approved -> done | failed

Approving carries the request out in the requester's name. One that returns a secret or carries a
file or personal data is instead repeated by the requester, so that none of these reaches the log.
"""

from __future__ import annotations

import copy
import hashlib
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

import msgspec
from msgspec.structs import replace

from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import APPROVALS, POLICIES
from exchange.rpc.access.credential_rule import is_in_force
from exchange.rpc.access.identities import Identities, hash_secret
from exchange.rpc.access.permissions import SERVICE, Permission
from exchange.rpc.access.principal import Principal
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import rpc_named

POLICY_KEY = "approvals"
LIFETIME_S = 24 * 3600
REQUEST_BYTES_MAX = 10_000
CLEARING, TERMS = "clearing", "terms"
FIRST_KINDS = ["busts", "cash", "roles"]
"""What release 0.2.0 stored for `all`."""


class HeldRequest(msgspec.Struct, frozen=True):
    """A sensitive request that waits for a second approver, or has had that decision.

    `summary` is set if the sentence for the approver needs more than the request and the directory.
    """

    action: str
    request: bytes
    requester: Principal
    uid: str
    created: float
    expires: float
    state: str = "pending"
    decider: str = ""
    result: str = ""
    summary: str = ""

    @property
    def current_state(self) -> str:
        """The state, taking expiry into account."""
        is_open = self.state == "pending" or (self.state == "approved" and is_repeated(self.action))
        return "expired" if is_open and time.time() > self.expires else self.state

    def decoded(self) -> Any:
        """The request message."""
        return rpc_named(self.action).request_class.FromString(self.request)

    def closed(self, key: str) -> ClientFault:
        """The error for a step that comes too late."""
        return ClientFault(
            "CONFLICT", f"request {key}: {self.current_state}. {self.result}".strip()
        )


def is_repeated(action: str) -> bool:
    """Whether the requester must send it again after the approval."""
    return rpc_named(action).rules.approval_case in {"secret", "file", "private"}


def permission_to_decide(action: str) -> Permission:
    """What an approver needs besides APPROVE: the right to make the request for somebody else."""
    rules = rpc_named(action).rules
    return (
        Permission.USER_ADMIN if rules.approval_case == "secret" else Permission(rules.permission)
    )


def covered(kinds: Iterable[str]) -> set[str]:
    """The kinds that wait under a policy. A former `all` covers clearing's payments too."""
    given = set(kinds)
    return given | {CLEARING} if given.issuperset(FIRST_KINDS) else given


def is_staff_request(request: Any, caller: Principal) -> bool:
    """Whether staff ask for a change."""
    is_dry_run = getattr(request, "validate_only", False)
    return bool(caller.operator) and not (caller.is_service or is_dry_run)


def waits(records: Records, kind: str, caller: Principal) -> bool:
    """Whether the policy holds a kind of request. One that cannot be read holds every kind."""
    if caller.role == SERVICE and kind in {CLEARING, TERMS}:  # a price feed or depository link
        return False
    return kind in covered(records.decoded_or(POLICIES, POLICY_KEY, list[str], [kind]) or [])


def credential_waits(directory: Directory, kind: str, caller: Principal) -> bool:
    """Whether staff need a second person to change a customer's credentials.

    A user does under the policy or the edition. An operator's token, which programs use and which
    can act as a service anyway, does only under both.
    """
    demands = waits(directory.records, kind, caller), is_in_force(directory)
    return caller.role != SERVICE and (any(demands) if caller.user else all(demands))


async def hold(
    records: Records,
    action: str,
    request: Any,
    caller: Principal,
    *,
    summarize: Callable[[Any], Awaitable[str]],
    write: Callable[[str, HeldRequest], Awaitable[object]],
    fingerprint: Callable[[bytes], str] | None = None,
) -> None:
    """Raise APPROVAL_REQUIRED, unless the request is approved and was to be repeated.

    With `fingerprint`, only that digest of the request is stored.
    """
    stored, repeats = copy.deepcopy(request), is_repeated(action)
    if repeats:
        stored.request_id = ""
    elif not request.request_id:
        raise invalid("request_id", "is required")
    if rpc_named(action).rules.approval_case == "file":
        stored.content = hashlib.sha256(request.content).hexdigest().encode()
    elif fingerprint:
        if hasattr(stored, "code"):  # the repeat comes with a new authenticator code
            stored.code = ""
        digest = fingerprint(stored.SerializeToString(deterministic=True))
        stored = type(request)(request_id=digest)
    raw = stored.SerializeToString(deterministic=True)
    if len(raw) > REQUEST_BYTES_MAX:
        raise invalid("request", f"only {REQUEST_BYTES_MAX} bytes can wait for approval; split it")
    key = hash_secret(f"{caller.name}/{action}/{raw.hex()}")[:20]
    summary = await summarize(request)
    held = records.decoded(APPROVALS, key, HeldRequest)
    if held and repeats and held.current_state == "approved" and held.request == raw:
        await write(key, replace(held, state="done"))
        return
    if held is None or (repeats and held.current_state != "pending"):
        user, now = Identities(records).user(caller.user), time.time()
        requester = Principal(operator=caller.operator, user=caller.user, role=caller.role)
        uid = user.uid if user else ""
        held = HeldRequest(action, raw, requester, uid, now, now + LIFETIME_S, summary=summary)
        await write(key, held)
    if held.current_state != "pending":
        raise held.closed(key)
    then = "; then repeat this command" if repeats else ""
    raise ClientFault(
        "APPROVAL_REQUIRED",
        f"held until a second person runs `exctl approval approve {key}`{then}",
    )


async def carry_out(
    records: Records, held: HeldRequest, handler: Handler, call: Call
) -> HeldRequest:
    """Run an approved request, and return it with its outcome."""
    requester = held.requester
    user = Identities(records).user(requester.user)
    standing = user and (user.uid, user.role, user.disabled)
    if requester.user and standing != (held.uid, requester.role, False):
        return replace(held, state="failed", result=f"{requester.name} has lost their role")
    if time.time() > held.expires:
        return replace(held, state="failed", result="interrupted; check whether it took effect")
    try:
        response = await handler(held.decoded(), call._replace(principal=requester))
    except ClientFault as refusal:
        return replace(held, state="failed", result=f"{refusal.reason}: {refusal.message:.300}")
    # The requester never sees the response, so its warning goes to whoever approved.
    warning = getattr(response, "warning", "")
    return replace(held, state="done", result=f"warning: {warning:.600}" if warning else "")
