"""The authenticated caller of a request, and the checks that it is a member or an operator.

Whether a member may trade at the moment is the engine's decision.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.rpc.translate.named import named_member

EVERY_MEMBER = 0
"""`member_id` of a read that is not bound to one member (operators only)."""

ALL_SCOPES = frozenset({"read", "trade", "operate"})


class Principal(NamedTuple):
    """The authenticated caller: a member, an operator (any staff role), both, or nobody.

    Attributes:
        user, role: set for a user only; see `permissions.role_of`.
        account: if set, the only account of the member that the caller may see.
        scopes: what the API key allows, on top of the role.
        credential: id of the API key or session.
        address: the client's IP address, where a key or gateway vouches for it.
        gateway: the service through which the call came.
        lease: name and version of the lease under which that service acts.
        is_service: the service calls for itself, not for a client.
    """

    member: str = ""
    operator: str = ""
    user: str = ""
    role: str = ""
    account: str = ""
    scopes: frozenset[str] = ALL_SCOPES
    credential: str = ""
    address: str = ""
    gateway: str = ""
    lease: tuple[str, int] | None = None
    is_service: bool = False

    @property
    def name(self) -> str:
        """The name for logs; "" if unauthenticated."""
        return self.user or self.operator or self.member

    @property
    def rights(self) -> tuple[str, ...]:
        """Who the caller is, apart from how it connected."""
        return self.member, self.operator, self.user, self.role, self.account


NOBODY = Principal()


def witness_name(principal: Principal) -> str:
    """The name under which a caller may claim that the venue has lost history, or "".

    Investors may not, since anybody can sign up as one.
    """
    return "" if principal.account else principal.name


def member_id_of(principal: Principal, directory: Directory) -> int:
    """The id of the calling member.

    Raises:
        ClientFault: NOT_AUTHENTICATED, MEMBER_REQUIRED or UNKNOWN_PRINCIPAL.
    """
    if not principal.member:
        raise member_required(principal)
    return _known_member(principal.member, directory)


def member_required(principal: Principal) -> ClientFault:
    """The error for a caller who is not a member."""
    if not principal.operator:
        return _not_authenticated("a member")
    return ClientFault(
        "MEMBER_REQUIRED",
        "only a member can do this; call with a member's credentials (where auth.mode is "
        "open: `exctl ... --member NAME`, or metadata `lockstep-member: NAME`)",
    )


def operator_of(principal: Principal) -> str:
    """The name of the calling operator. Raises NOT_AUTHENTICATED or OPERATOR_REQUIRED."""
    if principal.operator:
        return principal.operator
    if principal.member:
        raise ClientFault(
            "OPERATOR_REQUIRED", "only an operator can do this; call with an operator's credentials"
        )
    raise _not_authenticated("an operator")


def readable_member_id(principal: Principal, named: str, directory: Directory) -> int:
    """The member id that a read is about: the named member's, the caller's, or EVERY_MEMBER.

    Args:
        principal: the caller. A member may read only its own data, and an operator anyone's.
        named: the request's `member` field.
        directory: resolves the names.

    Raises:
        ClientFault: NOT_AUTHENTICATED, NOT_YOURS, UNKNOWN_PRINCIPAL, UNKNOWN_MEMBER.
    """
    if principal.operator:
        name = named or principal.member
        if not name:
            return EVERY_MEMBER
        return named_member(directory, name).member_id
    if not principal.member:
        raise _not_authenticated("a member or an operator")
    if named not in {"", principal.member}:
        raise ClientFault(
            "NOT_YOURS", "a member can read its own orders only; leave `member` empty"
        )
    return _known_member(principal.member, directory)


def _known_member(name: str, directory: Directory) -> int:
    member = directory.member_by_name(name)
    if member is None:
        raise ClientFault(
            "UNKNOWN_PRINCIPAL",
            f"{name!r} is not a member; names are case-sensitive, see `exctl member list`",
        )
    return member.member_id


def _not_authenticated(who: str) -> ClientFault:
    return ClientFault(
        "NOT_AUTHENTICATED",
        f"call as {who}: metadata `lockstep-member: NAME` or `lockstep-operator: NAME` where "
        "auth.mode is open, else `authorization: Bearer TOKEN` or a client certificate",
    )
