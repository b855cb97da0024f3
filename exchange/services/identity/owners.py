"""Whose data is stored under an account id. After a restore the log issues ids again.

The rows of an account that the log has lost move to a negative id, which no account gets.
"""

from __future__ import annotations

import sqlalchemy as sa

from exchange.feeds.refdata.directory import Directory
from exchange.services.identity.schema import (
    ALERTS,
    DECISIONS,
    OWNERS,
    PARTIES,
    PROFILES,
    TRANSFERS,
)
from exchange.services.runtime.lookups import account_names

_BY_ACCOUNT = (PROFILES, PARTIES, DECISIONS, ALERTS, TRANSFERS)


def claim(db: sa.Connection, directory: Directory, account_id: int) -> None:
    """Note an account's names. Call it with each write under its id."""
    member, account = account_names(directory, account_id)
    if member and db.execute(OWNERS.select().filter_by(account_id=account_id)).first() is None:
        db.execute(OWNERS.insert().values(account_id=account_id, member=member, account=account))


def claim_all(db: sa.Connection, directory: Directory) -> None:
    """Note the names of accounts whose rows an earlier release stored."""
    stored = sa.union(*(sa.select(table.c.account_id) for table in _BY_ACCOUNT))
    for account_id in {*db.scalars(stored)} - {*db.scalars(sa.select(OWNERS.c.account_id))}:
        claim(db, directory, account_id)


def detach_lost(db: sa.Connection, directory: Directory) -> dict[int, str]:
    """Move the rows of ids that are unknown or somebody else's. Returns their former owners."""
    rows, moved = db.execute(OWNERS.select()).all(), {}
    free = min([0, *(row.account_id for row in rows)])
    for old, member, account in rows:
        if old > 0 and account_names(directory, old) != (member, account):
            free -= 1
            for table in (*_BY_ACCOUNT, OWNERS):
                db.execute(table.update().filter_by(account_id=old).values(account_id=free))
            moved[old] = f"{member}/{account}"
    return moved


def detached(db: sa.Connection) -> dict[int, dict[str, str]]:
    """Member and account of the lost accounts, by their negative ids."""
    rows = db.execute(OWNERS.select().where(OWNERS.c.account_id < 0))
    return {row.account_id: {"member": row.member, "account": row.account} for row in rows}
