"""Tables of the surveillance service."""

from __future__ import annotations

from typing import TYPE_CHECKING

import sqlalchemy as sa

if TYPE_CHECKING:
    from alembic.operations import Operations

_TABLES = sa.MetaData()

ALERTS = sa.Table(
    "surveillance_alerts",
    _TABLES,
    sa.Column("number", sa.Integer, primary_key=True),
    sa.Column("id", sa.Text, nullable=False, unique=True),
    sa.Column("ts_ns", sa.BigInteger, nullable=False),
    sa.Column("alert", sa.LargeBinary, nullable=False),
)
CHECKPOINT = sa.Table("surveillance_checkpoint", _TABLES, sa.Column("state", sa.LargeBinary))
INQUIRIES = sa.Table(
    "surveillance_inquiries", _TABLES, sa.Column("digest", sa.Text, primary_key=True)
)


def _v1(op: Operations) -> None:
    _TABLES.create_all(op.get_bind())
    op.get_bind().execute(CHECKPOINT.insert().values(state=b"{}"))


MIGRATIONS = [_v1]
