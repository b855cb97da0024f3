"""The permission table that every protocol uses. Whatever it does not grant is denied."""

from __future__ import annotations

from enum import StrEnum, auto
from functools import lru_cache

from exchange.errors import ClientFault
from exchange.rpc.access.principal import Principal, member_required, operator_of

ADMIN = "admin"
MARKET_OPERATOR = "market-operator"
RISK = "risk"
COMPLIANCE = "compliance"
AUDITOR = "auditor"
SERVICE = "service"
SUPPORT = "support"
BROKER = "broker"
TRADER = "trader"
INVESTOR = "investor"
OPERATOR = "operator"
"""The role of an operator who is not a user: from the token file, a certificate or open mode."""

STAFF_ROLES = (ADMIN, MARKET_OPERATOR, RISK, COMPLIANCE, AUDITOR, SERVICE, SUPPORT)
MEMBER_ROLES = (BROKER, TRADER, INVESTOR)

# The scopes of an API key.
READ = "read"
TRADE = "trade"
OPERATE = "operate"
UNCHECKED = "unchecked"
"""Replaces all scopes of a staff credential but READ, while a fork may have lost its revocation."""
UNCHECKED_TEXT = (
    "the venue was restored, and its identity service has yet to check this key or session"
)


class Permission(StrEnum):
    """A permission that an RPC needs, and that roles grant. docs/venue/access.md describes each."""

    PUBLIC = auto()
    SIGNED_IN = auto()
    OWN_CREDENTIALS = auto()
    OWN_ACCOUNTS = auto()
    ACCOUNT_READ = auto()
    MEMBER_READ = auto()
    TRADE = auto()
    MARGIN = auto()
    ORDER_SESSION = auto()
    VENUE_READ = auto()
    MARKET_CONTROL = auto()
    HALT = auto()
    RISK_CONTROL = auto()
    MEMBER_ADMIN = auto()
    FUNDS = auto()
    PAYMENTS = auto()
    TRADE_ADJUST = auto()
    CLEARING = auto()
    COMPLIANCE_READ = auto()
    COMPLIANCE = auto()
    KYC_SUBMIT = auto()
    CUSTOMER_READ = auto()
    SUPPORT = auto()
    AUDIT_READ = auto()
    EVENTS_READ = auto()
    USER_READ = auto()
    USER_ADMIN = auto()
    APPROVE = auto()
    CLUSTER_ADMIN = auto()
    SERVICE = auto()


_ADMINS = {OPERATOR, SERVICE, ADMIN}
_STAFF = {OPERATOR, *STAFF_ROLES}
_EVERYONE = {*_STAFF, *MEMBER_ROLES}

GRANTS: dict[Permission, tuple[str, set[str]]] = {
    Permission.SIGNED_IN: (READ, _EVERYONE),
    Permission.OWN_CREDENTIALS: (OPERATE, _EVERYONE),
    Permission.OWN_ACCOUNTS: (OPERATE, {BROKER, INVESTOR}),
    Permission.ACCOUNT_READ: (READ, _EVERYONE),
    Permission.MEMBER_READ: (READ, {*_STAFF, BROKER, TRADER}),
    Permission.TRADE: (TRADE, {*MEMBER_ROLES}),
    Permission.MARGIN: (TRADE, {*_ADMINS, RISK, *MEMBER_ROLES}),
    Permission.ORDER_SESSION: (TRADE, {BROKER, TRADER}),
    Permission.VENUE_READ: (READ, _STAFF),
    Permission.MARKET_CONTROL: (OPERATE, {*_ADMINS, MARKET_OPERATOR}),
    Permission.HALT: (OPERATE, {*_ADMINS, MARKET_OPERATOR, RISK, COMPLIANCE}),
    Permission.RISK_CONTROL: (OPERATE, {*_ADMINS, RISK}),
    Permission.MEMBER_ADMIN: (OPERATE, _ADMINS),
    Permission.FUNDS: (OPERATE, {*_ADMINS, RISK}),
    Permission.PAYMENTS: (OPERATE, {*_ADMINS, RISK, BROKER, INVESTOR}),
    Permission.TRADE_ADJUST: (OPERATE, {*_ADMINS, MARKET_OPERATOR}),
    Permission.CLEARING: (OPERATE, {*_ADMINS, RISK}),
    Permission.COMPLIANCE_READ: (READ, {*_ADMINS, COMPLIANCE, AUDITOR}),
    Permission.COMPLIANCE: (OPERATE, {*_ADMINS, COMPLIANCE}),
    Permission.KYC_SUBMIT: (OPERATE, {*_ADMINS, COMPLIANCE, BROKER, INVESTOR}),
    Permission.CUSTOMER_READ: (READ, {*_ADMINS, RISK, COMPLIANCE, AUDITOR, SUPPORT}),
    Permission.SUPPORT: (OPERATE, {*_ADMINS, COMPLIANCE, SUPPORT}),
    Permission.AUDIT_READ: (READ, {*_ADMINS, COMPLIANCE, AUDITOR}),
    Permission.EVENTS_READ: (READ, {*_ADMINS, AUDITOR}),
    Permission.USER_READ: (READ, {*_ADMINS, COMPLIANCE, AUDITOR, BROKER}),
    Permission.USER_ADMIN: (OPERATE, {*_ADMINS, BROKER}),
    Permission.APPROVE: (OPERATE, {*_ADMINS, MARKET_OPERATOR, RISK, COMPLIANCE, SUPPORT}),
    Permission.CLUSTER_ADMIN: (OPERATE, _ADMINS),
    Permission.SERVICE: (OPERATE, {OPERATOR, SERVICE}),
}
"""For each permission but PUBLIC: the scope that an API key needs, and the roles that have it."""


def canonical_role(text: str) -> str:
    """A role as it is stored, from any spelling that a request may use."""
    return text.strip().lower().replace(" ", "-").replace("_", "-")


def role_of(principal: Principal) -> str:
    """The caller's role; "" if unauthenticated. A member without a user counts as a trader."""
    if principal.role:
        return principal.role
    if principal.operator:
        return OPERATOR
    return TRADER if principal.member else ""


def allows(principal: Principal, permission: Permission) -> bool:
    """Whether role and scopes both grant a permission."""
    return _allows(principal, permission)


@lru_cache(maxsize=4096)
def _allows(principal: Principal, permission: Permission) -> bool:
    if permission is Permission.PUBLIC:
        return True
    scope, roles = _grant(principal, permission)
    return scope in principal.scopes and _has_role(principal, roles)


def require(principal: Principal, permission: Permission) -> None:
    """Raise a ClientFault that says what is missing, unless the caller has the permission."""
    if allows(principal, permission):
        return
    scope, roles = _grant(principal, permission)
    if _has_role(principal, roles) and UNCHECKED in principal.scopes:
        raise denied(
            f"{UNCHECKED_TEXT}; until then, use an operator's token or certificate, or a key that "
            "an operator creates now"
        )
    if _has_role(principal, roles):
        raise denied(f"this needs an API key with the {scope!r} scope")
    if roles.isdisjoint(_STAFF) and not principal.member:
        raise member_required(principal)
    if roles <= _STAFF:
        operator_of(principal)  # This raises unless the caller is an operator.
    if not principal.name:
        raise member_required(principal)
    raise denied(
        f"role {role_of(principal)} lacks the {permission} permission; "
        f"it belongs to: {', '.join(sorted(roles))}"
    )


def denied(message: str) -> ClientFault:
    """The error for an authenticated caller who may not do something."""
    return ClientFault("PERMISSION_DENIED", message)


def _grant(principal: Principal, permission: Permission) -> tuple[str, set[str]]:
    """The scope that this caller needs for a permission, and the roles that have it."""
    scope, roles = GRANTS[permission]
    if principal.operator and permission is Permission.MARGIN:
        scope = OPERATE  # An account's owner changes its margin with the scope TRADE.
    return scope, roles


def _has_role(principal: Principal, roles: set[str]) -> bool:
    if role_of(principal) in roles:
        return True
    # In open mode a caller can be an operator and a member at once.
    return not principal.role and bool(principal.member) and TRADER in roles
