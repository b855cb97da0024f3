"""Removals of allow-list entries, and erasures. They reach the store only through the log.

So a store that went back repeats them, in order, before the service answers a call.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
import sqlalchemy as sa

from exchange.model.money.payments import WITHDRAWAL
from exchange.services.funding.payment import FIXED_NOTES, OPEN, from_row
from exchange.services.funding.schema import ADDRESSES, PAYMENTS, PROPOSALS

NEWEST = "newest"
"""The key of the record to which all removals are written."""


class Removal(msgspec.Struct, frozen=True):
    """`prefix` starts the id of an allow-list entry. Without it, all personal data is erased."""

    owner: str
    prefix: str = ""

    def __call__(self, db: sa.Connection) -> bool:
        """Apply it, as a `replay.Step`."""
        member, _, account = self.owner.partition("/")
        own = (PAYMENTS.c.member == member) & (PAYMENTS.c.account == account)
        is_named = (ADDRESSES.c.owner == self.owner) & ADDRESSES.c.id.startswith(self.prefix)
        removed = db.scalars(sa.select(ADDRESSES.c.id).where(is_named)).all()
        db.execute(ADDRESSES.delete().where(is_named))
        unpaid = PAYMENTS.select().filter_by(kind=WITHDRAWAL).where(own, PAYMENTS.c.state.in_(OPEN))
        for one in map(from_row, db.execute(unpaid).all()):
            if one.address_id in removed:
                db.execute(PAYMENTS.update().filter_by(id=one.id).values(is_address_removed=True))
        if not self.prefix:
            db.execute(PAYMENTS.update().where(own).values(address="", memo=""))
            is_personal = PAYMENTS.c.note.not_in(FIXED_NOTES)
            db.execute(PAYMENTS.update().where(own, is_personal).values(note=""))
            keys = sa.select(PAYMENTS.c.id).where(own)
            db.execute(PROPOSALS.delete().where(PROPOSALS.c.payment.in_(keys)))
        return False


def unique_prefix(key: str, listed: Iterable[str]) -> str:
    """Just enough of an id to find it in its list. The whole id would confirm a guessed address."""
    others, length = set(listed) - {key}, 1
    while any(other.startswith(key[:length]) for other in others):
        length += 1
    return key[:length]
