"""Applies the log's entries and cash events to the store, and takes them back after a fork.

A payment changes only once its last entry has come back from the log. So an entry that differs
from the stored payment is newer: the store has lost that step.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.client.feeds.events import Page
from exchange.feeds.refdata.records import read_record
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.payments import DEPOSIT, FUNDING_OPERATOR, WITHDRAWAL
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.store.namespaces import ASSETS, POSTINGS, REMOVALS
from exchange.model.store.record_store import RecordChanged, StoredRecord
from exchange.services.funding.payment import (
    APPROVED,
    COMPLETED,
    FAILED,
    PENDING,
    RECOVERED,
    REVIEW,
    UNKNOWN,
    Payment,
    PaymentEntry,
    load,
    save,
)
from exchange.services.funding.removals import Removal
from exchange.services.funding.schema import BOOKINGS, PAYMENTS
from exchange.services.funding.terms import Terms
from exchange.services.runtime import Context, Position
from exchange.services.runtime.lookups import account_names
from exchange.services.runtime.state.rewinding import OtherLog, Rewind
from exchange.services.runtime.state.store_rewind import Rewound

ENTRIES = "payments"
"""The key of the record to which all entries are written."""

CASH = kinds_of(CashAdjusted)
"""The bookings alone. Release 0.3.0 has this name."""
KINDS = kinds_of(CashAdjusted, RecordChanged)
Step = Callable[[sa.Connection], bool]
"""Stores one event. True if that recovered something which the store had lost."""


def steps_of(ctx: Context[Any], page: Page) -> Iterator[Step]:
    """What a page of the home shard's log changes."""
    for batch in page.batches:
        draft = partial(_draft, ctx, ts_ns=batch.head.ts_ns)
        for seq, _, event in batch.of_kinds(KINDS):
            if isinstance(event, CashAdjusted) and event.operator == FUNDING_OPERATOR:
                what, key = event.reason.split()
                kind, state = (DEPOSIT, COMPLETED) if what == DEPOSIT else (WITHDRAWAL, UNKNOWN)
                guess = draft(key, kind, event.account_id, event.currency)
                guess = replace(guess, amount=abs(event.amount), state=state)
                yield partial(_note_booking, seq, event.amount, guess)
            elif isinstance(event, RecordChanged) and _is_written(seq, event):
                record = event.record
                if record.namespace == REMOVALS and (
                    one := read_record(REMOVALS, record.key, record.value, Removal)
                ):
                    yield one
                for entry in _entries(record):
                    blank = draft(entry.id, entry.kind, entry.account_id, entry.asset)
                    yield partial(_note_entry, seq, entry, blank)


def store_steps(steps: list[Step], db: sa.Connection) -> int:
    """Returns how many of them the store had lost."""
    return sum(step(db) for step in steps)


def forget_lost(db: sa.Connection, rewind: Rewind) -> Rewound:
    """Payments are facts outside the log, so they stay. Only their lost bookings and entries go."""
    fork, held = rewind.forks.get(0), rewind.held[0]
    if fork and fork.fork_seq == rewind.kept[0] and 0 < held.ts_ns < fork.fork_ts_ns:
        raise OtherLog(  # a lost event is older than a kept one, so some kept numbers were reused
            "the log had gone back to a copy or disk snapshot before it was restored. Restore it "
            "with --to-time of that snapshot, or move the state of funding aside and keep it"
        )
    is_lost = BOOKINGS.c.seq > rewind.kept[0]
    lost = db.execute(BOOKINGS.select().where(is_lost)).all()
    for row in lost:
        if one := load(db, row.payment):
            save(db, replace(one, booked=one.booked - int(row.amount), bookings=one.bookings - 1))
    db.execute(BOOKINGS.delete().where(is_lost))
    unposted = PAYMENTS.update().where(PAYMENTS.c.posted_seq > rewind.kept[0])
    db.execute(unposted.values(posted="", posted_seq=0, is_unposted=True))
    outcome = f"payments are kept, and their {len(lost)} lost bookings are made up for"
    return Rewound(outcome, {0: Position(rewind.kept[0])})


def _is_written(seq: int, event: RecordChanged) -> bool:
    return event.record.version == seq and not event.deleted  # a retry repeats the old version


def _entries(record: StoredRecord) -> list[PaymentEntry]:
    if (record.namespace, record.key) != (POSTINGS, ENTRIES):
        return []
    return [
        x for x in read_record(POSTINGS, ENTRIES, record.value, list[PaymentEntry]) or () if x.state
    ]


def _draft(
    ctx: Context[Any], key: str, kind: str, account_id: int, asset: str, *, ts_ns: int
) -> Payment:
    terms = ctx.records.decoded_or(ASSETS, asset, Terms, None)
    return Payment(
        key,
        kind,
        *account_names(ctx.directory, account_id),
        account_id,
        asset,
        0,
        custodian=terms.custodian if terms else "",
        network=terms.network if terms else "",
        note=RECOVERED,
        created_ns=ts_ns,
    )


def _note_entry(seq: int, entry: PaymentEntry, blank: Payment, db: sa.Connection) -> bool:
    one = load(db, entry.id) or blank
    is_lost = one.entry != entry
    is_paid = (one.kind, one.state) == (WITHDRAWAL, COMPLETED)
    is_unpaying = is_paid and COMPLETED not in {entry.state, entry.undone_as}
    if is_lost and not is_unpaying:  # the store may know of a payout in a lost history
        member, _, account = entry.owner.partition("/")
        one = replace(
            one,
            member=member,
            account=account,
            account_id=entry.account_id,
            asset=entry.asset,
            custodian=entry.custodian,
            state=entry.state,
            amount=entry.amount,
            fee=entry.charge,
            is_approved=entry.is_approved,
            reference=one.reference if one.entry.reference_key == entry.reference_key else "",
            undone_as=entry.undone_as,
            note=RECOVERED,
            last_request="",
            updated_ns=blank.created_ns,
        )
    save(db, replace(one, reference_key=entry.reference_key, posted=entry.digest, posted_seq=seq))
    return is_lost


def _note_booking(seq: int, amount: int, guess: Payment, db: sa.Connection) -> bool:
    stored = load(db, guess.id)
    one = stored or guess
    one = replace(one, booked=one.booked + amount, bookings=one.bookings + 1)
    # Release 0.3.0 wrote no entries, so a booking is all that is left of a step lost from then.
    is_lost = bool(one.unbooked) and not one.posted
    if is_lost and one.kind == DEPOSIT:
        one = replace(one, state=COMPLETED, amount=one.booked + one.fee, note=RECOVERED)
    elif is_lost:
        one = replace(one, state=UNKNOWN if one.booked else FAILED, note=RECOVERED)
    elif one.state == PENDING:
        one = replace(one, state=APPROVED if one.is_approved else REVIEW, is_unnoticed=True)
    save(db, one)
    db.execute(BOOKINGS.insert().values(seq=seq, payment=one.id, amount=str(amount)))
    return is_lost or not stored
