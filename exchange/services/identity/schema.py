"""Tables of the identity service."""

from __future__ import annotations

from typing import TYPE_CHECKING

import sqlalchemy as sa

if TYPE_CHECKING:
    from alembic.operations import Operations

_TABLES = sa.MetaData()

LOGINS = sa.Table(
    "identity_logins",
    _TABLES,
    sa.Column("user", sa.Text, primary_key=True),
    sa.Column("uid", sa.Text, nullable=False),
    sa.Column("password_hash", sa.Text),
    sa.Column("totp_secret", sa.LargeBinary),
    sa.Column("totp_step", sa.BigInteger),
    sa.Column("oidc_subject", sa.Text, unique=True),
)
REFRESH_TOKENS = sa.Table(
    "identity_refresh_tokens",
    _TABLES,
    sa.Column("session", sa.Text, primary_key=True),
    sa.Column("user", sa.Text, nullable=False, index=True),
    sa.Column("family_hash", sa.Text, nullable=False),
    sa.Column("token_hash", sa.Text, nullable=False),
    sa.Column("ends", sa.Double, nullable=False),
)
PROFILES = sa.Table(
    "identity_profiles",
    _TABLES,
    sa.Column("account_id", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("profile", sa.LargeBinary, nullable=False),
    sa.Column("is_screened", sa.Boolean, nullable=False, default=False, index=True),
)
DECISIONS = sa.Table(
    "identity_decisions",
    _TABLES,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("account_id", sa.BigInteger, nullable=False, index=True),
    sa.Column("ts_ns", sa.BigInteger, nullable=False),
    sa.Column("status", sa.Text, nullable=False),
    sa.Column("reviewer", sa.Text, nullable=False),
    sa.Column("note", sa.Text, nullable=False),
    sa.Column("callback_id", sa.Text, unique=True),
)
SANCTIONS = sa.Table(
    "identity_sanctions",
    _TABLES,
    sa.Column("list", sa.Text, nullable=False),
    sa.Column("name", sa.Text, nullable=False),
    sa.Column("reference", sa.Text, nullable=False),
)
TRANSFERS = sa.Table(
    "identity_transfers",
    _TABLES,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("account_id", sa.BigInteger, nullable=False, index=True),
    sa.Column("asset", sa.Text, nullable=False),
    sa.Column("ts_ns", sa.BigInteger, nullable=False, index=True),
    sa.Column("amount", sa.Text, nullable=False),
)
ALERTS = sa.Table(
    "identity_alerts",
    _TABLES,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("account_id", sa.BigInteger, nullable=False, index=True),
    sa.Column("kind", sa.Text, nullable=False),
    sa.Column("subject", sa.Text, nullable=False),
    sa.Column("ts_ns", sa.BigInteger, nullable=False),
    sa.Column("detail", sa.Text, nullable=False),
    sa.Column("closed_by", sa.Text, nullable=False, default=""),
    sa.Column("note", sa.Text, nullable=False, default=""),
)


# The tables above are version 1. Freeze a copy here before changing them.
def _create(op: Operations) -> None:
    _TABLES.create_all(op.get_bind())


MIGRATIONS = [_create]
