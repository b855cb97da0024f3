"""What clearing makes of a log: its commands to the engine, its stored rows and its answers.

A release records this for the logs of its own tests. A later build must make the same of them,
because a lost database is rebuilt from the log. A later build may add keys to a dictionary, so
records are kept in lists.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from functools import cache
from itertools import chain

import msgspec
import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from google.protobuf.json_format import MessageToDict

from exchange.api.v1 import accounting_service_pb2 as accounting
from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.party_service_pb2 import Party
from exchange.model.batches.batch import EventBatch
from exchange.services.clearing import agent, shard_limit
from exchange.services.clearing.accounting import reports
from exchange.services.clearing.accounts import statements
from exchange.services.clearing.accounts.client_document import Letterhead, compose
from exchange.services.clearing.accounts.report import AccountReport
from exchange.services.clearing.api import listings
from exchange.services.clearing.books import tables
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.fold import fold_merged
from exchange.services.clearing.incidents.finality import FinalityCheck
from exchange.services.clearing.risk.debts import debt_alarms
from exchange.services.clearing.risk.option_prices import model_marks

CHANNELS = {name: [f"{name}@example.com"] for name in ("alice", "bob", "mm1", "mm2")}
NUMBER = re.compile(r"-?\d+(?:\.\d+)?")


@cache
def _database():
    db = sa.create_engine("sqlite://").connect()
    for migration in tables.MIGRATIONS:
        migration(Operations(MigrationContext.configure(db)))
    db.commit()
    return db


def _without_wording(value):
    """A sentence may be rewritten, so only its numbers are kept."""
    if isinstance(value, dict):
        return {key: _without_wording(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [_without_wording(inner) for inner in value]
    if isinstance(value, str) and value.count(" ") > 2:
        return NUMBER.findall(value)
    return value


def _for_the_engine(books):
    work = agent._work(books)  # noqa: SLF001 - the release has no public name for it
    due = work.records
    return {
        "commands": sorted(books.effects.values(), key=lambda command: command.number),
        "due": sorted(due.common.items()),
        "payments": sorted(due.payments.items()),
        "payoffs": sorted(due.payoffs.items()),
        "limits": [shard_limit.limit_ns(books, one, set()) for one in books.shards.values()],
        "sendable": [key for key, _ in work.effects],
        "holds": sorted(work.holds),
        "alarms": work.alarms | debt_alarms(books),
        "next due": work.due_ns,
        "progress": work.progress,
        "waits": sorted(books.price_waits),
    }


def _stored(db):
    state = defaultdict(list)
    for kind, key, body in db.execute(sa.select(tables.STATE).order_by("kind", "key")):
        state[kind].append((key, json.loads(body)))
    found = {"state": state}
    for table in vars(tables).values():
        if isinstance(table, sa.TableClause) and table is not tables.STATE:
            rows = [row._asdict() for row in db.execute(sa.select(table).order_by(*table.c))]
            found[table.name] = [
                row | {"body": json.loads(row["body"])} if "body" in row else row for row in rows
            ]
    return found


def _all_fields(message):
    return MessageToDict(message, always_print_fields_with_no_presence=True)


def _answers(books):
    everyone = listings.QueryScope()
    messages = [
        listings.status(books, None, everyone),
        listings.obligations(books, pb.ListObligationsRequest(), everyone),
        listings.balances(books, pb.ListSettledBalancesRequest(), everyone),
        listings.exposures(books, pb.ListExposuresRequest(), everyone),
        listings.actions(books, pb.ListCorporateActionsRequest(), everyone),
        listings.entitlements(books, pb.ListEntitlementsRequest(), everyone),
        listings.obligations(books, pb.ListObligationsRequest(status="closed"), everyone),
        reports.journal(books, accounting.ListJournalLinesRequest(), 0, 1000),
        reports.house_accounts(books, accounting.ListHouseAccountsRequest()),
        reports.balance_sheet(books, accounting.GetBalanceSheetRequest()),
    ]
    return [{one.DESCRIPTOR.name: _all_fields(one)} for one in messages]


def _statement(books, account):
    """As a table of all time, and as the document of the last day."""
    whole = AccountReport(books, account, is_statement=True)
    last_day = AccountReport(books, account, books.head.date, is_statement=True)
    whole.history = last_day.history = books.history
    venue, holder = Party(party="venue", name="Venue"), Party(party="holder", name="Holder")
    sections = statements.tabulate(last_day, "pdf", "")
    document = compose(last_day, sections, Letterhead(venue, holder, holder, ""))
    return statements.tabulate(whole, "csv", ""), [table.rows for table in document.sections]


def _finality(books):
    trades = list(books.history.trades(HistoryFilter()))
    check = FinalityCheck(books, trades)
    return [check.refusal(trade) for trade in trades]


def outcome(shards, pages):
    """Apply pages of each batch's shard and bytes to empty books. Returns plain JSON values."""
    db = _database()
    try:
        books = ClearingBooks(db, CHANNELS, shards)
        steps = []
        for page in pages:
            fold_merged(books, [(shard, EventBatch(raw)) for shard, raw in page])
            books.save()
            steps.append(msgspec.to_builtins(_for_the_engine(books)))
        now_ns = books.now_ns
        books = ClearingBooks(db, CHANNELS, shards)
        marks = chain(*model_marks(books, now_ns).values())
        accounts = sorted({key for key, _ in (*books.settled, *books.pending) if key > 0})
        found = {
            "steps": steps,
            "stored": _stored(db),
            "answers": _answers(books),
            "finality": _finality(books),
            "option marks": [_all_fields(one) for one in marks],
            "statements": [(account, _statement(books, account)) for account in accounts],
        }
    finally:
        db.rollback()
    return _without_wording(json.loads(msgspec.json.encode(found)))
