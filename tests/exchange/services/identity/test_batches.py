"""The deposits and users of one log entry are stored together."""

from __future__ import annotations

import sqlalchemy as sa

from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import EventBatch
from exchange.model.command import CreateAccount
from exchange.model.money.risk_command import AdjustCash
from exchange.model.store.namespaces import USERS
from exchange.model.store.record_store import PutRecord
from exchange.model.units import CASH_SCALE
from exchange.services.identity.access_changes import changes_in, store_changes
from exchange.services.identity.config import AmlConfig
from exchange.services.identity.kyc.transfers import _record
from exchange.services.identity.schema import CHANGES, OWNERS, TABLES, TRANSFERS
from exchange.services.runtime import Page, Position
from tests.recorder import Recorder


def test_new_customers_take_few_statements():
    venue, directory, statements, accounts = Recorder(), Directory(), [], range(2, 66)
    venue.open_market(members=1)
    venue.send(
        *(CreateAccount(1, f"c{n}", f"a{n}", "op") for n in accounts),
        *(AdjustCash(n, 1, CASH_SCALE, f"c{n}", "op", "USD", "test") for n in accounts),
        *(PutRecord(0, USERS, f"u{n}", b'{"uid":"u","role":"x"}', f"u{n}", "op") for n in accounts),
    )
    directory.load(venue.engine)
    page = Page([EventBatch(venue.batches[-1])], Position())
    with sa.create_engine("sqlite://", poolclass=sa.NullPool).connect() as db:
        TABLES.create_all(db)
        sa.event.listen(db, "before_cursor_execute", lambda *call: statements.append(call[2]))
        _record(AmlConfig(), directory, 0, page, db)
        store_changes(db, directory, changes_in(page.batches))

        assert len(statements) < 12
        assert [len(db.execute(x.select()).all()) for x in (CHANGES, OWNERS, TRANSFERS)] == [64] * 3
