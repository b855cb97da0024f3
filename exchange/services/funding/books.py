"""Keeps the accounts' balances in agreement with the stored payments.

The store says what should be booked, and only the log says what is: `Payment.booked` changes with
cash events alone. A booking is sent after reading the log to its end, under a request id made of
the payment and its number of bookings so far. So neither a retry nor a second copy books twice,
and what a fork takes back is booked again.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Self, TypeVar

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.api.v1.asset_service_pb2 import BookPaymentRequest, TransferLeg
from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.model.batches.event_scan import kinds_of
from exchange.model.money.payments import DEPOSIT, FUNDING_OPERATOR, REFUND, WITHDRAWAL
from exchange.model.money.risk_event import CashAdjusted
from exchange.model.store.namespaces import ASSETS, MARKS
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.config import Config
from exchange.services.funding.payment import (
    APPROVED,
    COMPLETED,
    FAILED,
    PENDING,
    REVIEW,
    UNDONE,
    UNKNOWN,
    Payment,
    from_row,
    load,
    save,
)
from exchange.services.funding.schema import BOOKINGS, MIGRATIONS, PAYMENTS, TABLES
from exchange.services.funding.terms import Terms
from exchange.services.runtime import Context, Position
from exchange.services.runtime.link.cluster_link import PRIMARY
from exchange.services.runtime.link.consumer import STEP_EVENTS
from exchange.services.runtime.lookups import account_names
from exchange.services.runtime.personal_data import protect
from exchange.services.runtime.state.rewinding import Rewind
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_rewind import Rewound

T = TypeVar("T")
START = "start"
"""The key of a record that is older than every booking."""

CASH = kinds_of(CashAdjusted)
LINGER_MS = 25
SAVE_S = 10.0
RETRY_S = 1.0
RECOVERED = "recovered from the log"


class Books:
    """The payments. Change them only inside `exclusively`.

    Attributes:
        in_use: set once an asset was opened. Until then the service reads no events.
    """

    def __init__(self, ctx: Context[Config], store: Store) -> None:
        self.ctx, self.store = ctx, store
        self.in_use = asyncio.Event()
        self._lock, self._advanced = asyncio.Lock(), asyncio.Condition()
        self._seq = 0

    @classmethod
    async def open(cls, ctx: Context[Config]) -> Self:
        """Open the store, and read what the log has beyond it."""
        store = await ctx.open_store(MIGRATIONS, ctx.config.database, rewind=None)
        await protect(ctx, store, TABLES)
        await ctx.rewind_store(store, _forget_lost)
        books = cls(ctx, store)
        if ctx.records.version(MARKS, START) or await store.rows(PAYMENTS.select().limit(1)):
            await books.begin()
            await books.catch_up()
        return books

    async def begin(self) -> None:
        """Start to follow the log."""
        if not self.in_use.is_set():
            ctx = self.ctx
            start = ctx.records.version(MARKS, START) or await ctx.put_record(MARKS, START, b"")
            ctx.spawn(self._follow(max(self.store.position, Position(start))))
            self.in_use.set()

    async def exclusively(self, work: Callable[[], Awaitable[T]]) -> T:
        """Run one step at a time. Once begun it runs to its end, even if its caller goes away."""

        async def run() -> T | ClientError | ClientFault:
            try:
                return await work()
            except (ClientError, ClientFault) as refusal:
                return refusal
            finally:
                self._lock.release()

        await self._lock.acquire()
        result = await asyncio.shield(self.ctx.spawn(run()))
        if isinstance(result, ClientError | ClientFault):
            raise result
        return result

    async def catch_up(self) -> None:
        """Wait until every booking so far is stored."""
        await self.ctx.home.sync()
        seq = self.ctx.home.directory_position.seq
        async with self._advanced:
            await self._advanced.wait_for(lambda: self._seq >= seq or not self.in_use.is_set())

    async def where(self, *conditions: sa.ColumnElement[bool], **equal: object) -> list[Payment]:
        """Payments, oldest first."""
        query = PAYMENTS.select().filter_by(**equal).where(*conditions).order_by(PAYMENTS.c.number)
        return [from_row(row) for row in await self.store.rows(query)]

    async def find(self, key: str) -> Payment | None:
        """A payment, after its outstanding booking: no state may change with one in flight."""
        payment = await self.store.read(partial(load, key=key))
        if payment and payment.unbooked and payment.account_id:
            await self.catch_up()
            (payment,) = await self.where(id=key)
            if payment.unbooked:
                await self._book(payment)
                (payment,) = await self.where(id=key)
        return payment

    async def get(self, key: str) -> Payment:
        """As `find`. Raises ClientFault."""
        if key.isprintable() and (payment := await self.find(key)):
            return payment
        raise ClientFault("NOT_FOUND", f"there is no payment {key[:50]!r}")

    async def change(self, payment: Payment, **changes: Any) -> Payment:
        """Store a new or changed payment, and book what follows."""
        if changes.get("state", payment.state) != payment.state:
            changes["is_unnoticed"] = True
        changed = replace(payment, updated_ns=time.time_ns(), **changes)
        await self.store.write(partial(save, payment=changed))
        try:
            return await self.get(payment.id)
        except ClientError:
            if changed.state not in {PENDING, *UNDONE}:
                raise
            # It is stored, and `keep_booking` books it or raises an alarm. After an error, the
            # customer would ask for a second withdrawal.
            return changed

    async def keep_booking(self) -> None:
        """Finish interrupted bookings, and report what needs a person, until cancelled."""
        while True:
            problem = ""
            for one in await self.where(is_unbooked=True):
                if not one.account_id:
                    problem = (
                        f"a restore lost account {one.owner} of {one.kind} {one.id}; add the "
                        f"account again, then run `exctl funding approve {one.id}`"
                    )
                    continue
                try:
                    await self.exclusively(partial(self.find, one.id))
                except ClientError as error:
                    problem = f"{one.kind} {one.id} is not booked yet: {error.message}"
            self.ctx.alarm("booking", problem)
            unknown = await self.where(state=UNKNOWN)
            doubt = "withdrawals may have been paid; see `exctl withdrawal list --state unknown`"
            self.ctx.alarm("unknown", doubt if unknown else "")
            await asyncio.sleep(RETRY_S)

    async def _book(self, payment: Payment) -> None:
        amount = payment.unbooked
        what = REFUND if payment.kind == WITHDRAWAL and amount > 0 else payment.kind
        request = BookPaymentRequest(
            request_id=f"{payment.id}-{payment.bookings}",
            leg=TransferLeg(
                member=payment.member,
                account=payment.account,
                asset=payment.asset,
                amount=cash_text(amount),
            ),
            reason=f"{what} {payment.id}",
            allow_overdraft=payment.state != PENDING,
        )
        try:
            await self.ctx.home.client.call(request)
        except ClientError as error:
            if error.reason != "INSUFFICIENT_BALANCE":
                raise
            # Final: the engine repeats a refusal to any retry that is still on its way.
            await self.change(payment, state=FAILED, note="the funds were no longer available")
        await self.catch_up()

    async def _follow(self, start: Position) -> None:
        ctx, saved_at, self._seq = self.ctx, time.monotonic(), start.seq
        ctx.stored(start)
        async for page in ctx.events(start, kinds=CASH, linger_ms=LINGER_MS, prefer=PRIMARY):
            found = [
                (seq, event.amount, self._recovered(event, batch.head.ts_ns))
                for batch in page.batches
                for seq, _, event in batch.of_kinds(CASH)
                if isinstance(event, CashAdjusted) and event.operator == FUNDING_OPERATOR
            ]
            is_far = page.position.seq >= self.store.position.seq + STEP_EVENTS
            if found or (is_far and time.monotonic() > saved_at + SAVE_S):
                await self.store.write(partial(_note_bookings, found), position=page.position)
                saved_at = time.monotonic()
            async with self._advanced:
                self._seq = page.position.seq
                self._advanced.notify_all()

    def _recovered(self, event: CashAdjusted, ts_ns: int) -> Payment:
        """What an event says of its payment, in case the store is older than the log."""
        what, key = event.reason.split()
        terms = self.ctx.records.decoded(ASSETS, event.currency, Terms)
        return Payment(
            key,
            DEPOSIT if what == DEPOSIT else WITHDRAWAL,
            *account_names(self.ctx.directory, event.account_id),
            event.account_id,
            event.currency,
            abs(event.amount),
            state=COMPLETED if what == DEPOSIT else UNKNOWN,
            custodian=terms.custodian if terms else "",
            note=RECOVERED,
            created_ns=ts_ns,
        )


def _note_bookings(found: list[tuple[int, int, Payment]], db: sa.Connection) -> None:
    for seq, amount, recovered in found:
        one = load(db, recovered.id) or recovered
        one = replace(one, booked=one.booked + amount, bookings=one.bookings + 1)
        # A booking that the state does not explain comes from a step that the store has lost.
        if one.unbooked and one.kind == DEPOSIT:
            one = replace(one, state=COMPLETED, amount=one.booked + one.fee, note=RECOVERED)
        elif one.unbooked:
            one = replace(one, state=UNKNOWN if one.booked else FAILED, note=RECOVERED)
        elif one.state == PENDING:
            one = replace(one, state=APPROVED if one.is_approved else REVIEW, is_unnoticed=True)
        save(db, one)
        db.execute(BOOKINGS.insert().values(seq=seq, payment=one.id, amount=str(amount)))


def _forget_lost(db: sa.Connection, rewind: Rewind) -> Rewound:
    """Payments are facts outside the log, so they stay. Only their lost bookings go."""
    is_lost = BOOKINGS.c.seq > rewind.kept[0]
    lost = db.execute(BOOKINGS.select().where(is_lost)).all()
    for row in lost:
        if one := load(db, row.payment):
            save(db, replace(one, booked=one.booked - int(row.amount), bookings=one.bookings - 1))
    db.execute(BOOKINGS.delete().where(is_lost))
    outcome = f"payments are kept, and their {len(lost)} lost bookings are made up for"
    return Rewound(outcome, {0: Position(rewind.kept[0])})
