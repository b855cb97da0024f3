"""Sanctions lists, and the screening of profiles against them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from typing import Any

import sqlalchemy as sa

from exchange.api.v1 import identity_service_pb2 as pb
from exchange.services.identity.kyc.name_index import NameIndex
from exchange.services.identity.schema import ALERTS, PROFILES, SANCTIONS
from exchange.services.runtime.store import Store

KIND = "sanctions"
PROFILES_PER_TRANSACTION = 20


class Screening:
    """The lists in memory. They change only on the store's writer thread."""

    def __init__(self, store: Store, threshold: int) -> None:
        self._store, self._threshold = store, threshold
        self._lists: tuple[Sequence[sa.Row[Any]], NameIndex] = [], NameIndex([])
        self._due = asyncio.Event()

    @property
    def is_empty(self) -> bool:
        """Whether no list has been imported."""
        return not self._lists[0]

    async def load(self) -> None:
        """Read the stored lists."""
        await self._store.write(self._index)

    async def replace(self, name: str, names: Sequence[pb.SanctionedName]) -> None:
        """Replace one list. Every profile is then screened again in the background."""

        def save(db: sa.Connection) -> None:
            db.execute(SANCTIONS.delete().filter_by(list=name))
            rows = [{"list": name, "name": one.name, "reference": one.reference} for one in names]
            db.execute(SANCTIONS.insert(), rows)
            db.execute(PROFILES.update().values(is_screened=False))
            self._index(db)

        try:
            await self._store.write(save)
        finally:
            self._due.set()

    def matches(self, name: str) -> list[pb.SanctionsMatch]:
        """Similar listed names. Any thread."""
        rows, index = self._lists
        found = index.search(name, self._threshold)
        return [pb.SanctionsMatch(score=score, **rows[at]._asdict()) for at, score in found]

    def screen(self, db: sa.Connection, account_id: int) -> bool:
        """Alert on each new match of an account's profile; whether any such alert is open."""
        alerts = ALERTS.select().filter_by(account_id=account_id, kind=KIND)
        if row := db.execute(PROFILES.select().filter_by(account_id=account_id)).first():
            name = pb.Profile.FromString(row.profile).full_name
            for match in self.matches(name):
                subject = f"{name}/{match.list}/{match.reference or match.name}"
                if db.execute(alerts.filter_by(subject=subject)).first() is None:
                    entry = f"{match.list} {match.reference}".strip()
                    detail = f"{name} resembles {match.name} ({entry}), score {match.score}"
                    new = ALERTS.insert().values(account_id=account_id, kind=KIND, subject=subject)
                    db.execute(new.values(ts_ns=time.time_ns(), detail=detail))
            db.execute(PROFILES.update().filter_by(account_id=account_id).values(is_screened=True))
        return db.execute(alerts.filter_by(closed_by="")).first() is not None

    async def keep_screening(self) -> None:
        """Work off the unscreened profiles until cancelled, also after a restart."""
        while True:
            self._due.clear()
            if not await self._store.write(self._screen_some):
                await self._due.wait()

    def _screen_some(self, db: sa.Connection) -> bool:
        waiting = sa.select(PROFILES.c.account_id).filter_by(is_screened=False)
        account_ids = db.scalars(waiting.limit(PROFILES_PER_TRANSACTION)).all()
        for account_id in account_ids:
            self.screen(db, account_id)
        return bool(account_ids)

    def _index(self, db: sa.Connection) -> None:
        rows = db.execute(SANCTIONS.select()).all()
        self._lists = rows, NameIndex([row.name for row in rows])
