"""The authenticated principal and its permissions.

The engine decides whether a member may trade at the moment.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.errors import ClientFault
from exchange.feeds.directory import Directory
from exchange.gateway.translate.named import named_member

EVERY_MEMBER = 0
"""`member_id` of a read that is not bound to one member (operators only)."""


class Principal(NamedTuple):
    """The authenticated caller: a member, an operator, both (open mode only), or nobody."""

    member: str = ""
    operator: str = ""


NOBODY = Principal()


def member_id_of(principal: Principal, directory: Directory) -> int:
    """The id of the calling member.

    Raises:
        ClientFault: NOT_AUTHENTICATED, MEMBER_REQUIRED or UNKNOWN_PRINCIPAL.
    """
    if not principal.member:
        if principal.operator:
            raise ClientFault(
                "MEMBER_REQUIRED",
                "only a member can do this; call with a member's credentials (where auth.mode is "
                "open: `exctl ... --member NAME`, or metadata `lockstep-member: NAME`)",
            )
        raise _not_authenticated("a member")
    return _known_member(principal.member, directory)


def operator_of(principal: Principal) -> str:
    """The name of the calling operator; NOT_AUTHENTICATED or OPERATOR_REQUIRED if it is none."""
    if principal.operator:
        return principal.operator
    if principal.member:
        raise ClientFault(
            "OPERATOR_REQUIRED", "only an operator can do this; call with an operator's credentials"
        )
    raise _not_authenticated("an operator")


def readable_member_id(principal: Principal, named: str, directory: Directory) -> int:
    """Whose orders a read is about: the named member's, the caller's own, or EVERY_MEMBER.

    Args:
        principal: a member reads its own only, an operator anyone's.
        named: the request's `member` field.
        directory: names.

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
