"""Keeps the log in agreement with the stored payments.

A step is stored, then posted to the log as an entry, and only then booked or sent to a custodian.
All entries go to one record, by compare-and-set on the version that the store has read. So a store
that went back can neither claim nor refund until it has read every earlier claim and refund.

`Payment.posted` and `Payment.booked` change with events alone. A booking is sent after reading the
log to its end, under a request id made of the payment and its number of bookings so far. So neither
a retry nor a second copy books twice, and what a fork takes back is posted and booked again.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Self, TypeVar

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from exchange.api.v1.asset_service_pb2 import BookPaymentRequest, TransferLeg
from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.model.money.payments import REFUND, REVERSAL, WITHDRAWAL
from exchange.model.reject import TEXT, RejectReason
from exchange.model.store.namespaces import MARKS, POSTINGS, REMOVALS
from exchange.model.store.record_store import VALUE_BYTES_MAX
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.config import Config
from exchange.services.funding.payment import (
    FAILED,
    PENDING,
    REVERSED,
    SENDING,
    UNDONE,
    UNKNOWN,
    Payment,
    from_row,
    load,
    save,
)
from exchange.services.funding.removals import NEWEST, Removal
from exchange.services.funding.replay import ENTRIES, KINDS, forget_lost, steps_of, store_steps
from exchange.services.funding.schema import MIGRATIONS, PAYMENTS, TABLES
from exchange.services.funding.stops import stop_account
from exchange.services.runtime import Context, Position
from exchange.services.runtime.cluster.cluster_link import PRIMARY
from exchange.services.runtime.cluster.consumer import STEP_EVENTS
from exchange.services.runtime.personal_data import protect
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import StoreWentBack

T = TypeVar("T")
START = "start"
"""The key of a record that is older than every booking."""

ENTRIES_MAX = 50
LINGER_MS = 25
SAVE_S = 10.0
RETRY_S = 1.0
WENT_BACK = (
    "the funding database went back in time. Payments are recovered from the log, without the "
    "addresses, references and notes that it lost. Add recent allow-list entries again"
)


def clearing_refusal(message: str) -> str:
    """The reason of a debit that the engine refused until clearing catches up; else ""."""
    if message.startswith(TEXT[RejectReason.AWAITS_CLEARING]):
        return RejectReason.AWAITS_CLEARING.name
    is_explained = message.startswith(f"{TEXT[RejectReason.INSUFFICIENT_BALANCE]}: clearing ")
    return RejectReason.INSUFFICIENT_BALANCE.name if is_explained else ""


class Books:
    """The payments. Change them only inside `exclusively`.

    Attributes:
        in_use: set once an asset was opened. Until then the service reads no events.
    """

    def __init__(self, ctx: Context[Config], store: Store) -> None:
        self.ctx, self.store = ctx, store
        self.in_use = asyncio.Event()
        self._lock, self._advanced = asyncio.Lock(), asyncio.Condition()
        self._seq = self._version = 0
        self._has_reported = False

    @classmethod
    async def open(cls, ctx: Context[Config]) -> Self:
        """Open the store, and read what the log has beyond it."""
        store = await ctx.open_store(MIGRATIONS, ctx.config.database, rewind=None)
        await store.guard()
        await protect(ctx, store, TABLES)
        await ctx.rewind_store(store, forget_lost)
        books = cls(ctx, store)
        ctx.records.watch(REMOVALS, Removal)
        ctx.cleanup.push_async_callback(books._report_failure)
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
        """Wait until every entry and booking so far is stored."""
        await self.ctx.home.sync()
        seq = self.ctx.home.directory_position.seq
        version = self.ctx.records.version(POSTINGS, ENTRIES)
        async with self._advanced:
            await self._advanced.wait_for(lambda: self._seq >= seq or not self.in_use.is_set())
        self._version = version

    async def where(self, *conditions: sa.ColumnElement[bool], **equal: object) -> list[Payment]:
        """Payments, oldest first."""
        query = PAYMENTS.select().filter_by(**equal).where(*conditions).order_by(PAYMENTS.c.number)
        return [from_row(row) for row in await self.store.rows(query)]

    async def find(self, key: str) -> Payment | None:
        """A payment, once the log agrees: no state may change with a write in flight."""
        payment = await self.store.read(partial(load, key=key))
        if payment is None:
            return None
        if payment.unbooked and not payment.is_unposted:  # posting also catches up
            await self.catch_up()
            (payment,) = await self.where(id=key)
        payment = await self._posted(payment)
        if payment.unbooked and payment.account_id:
            await self._book(payment)
            (payment,) = await self.where(id=key)
        return await self._posted(payment)

    async def _post(self, **equal: object) -> bool:
        """Log the entries of as many such payments as a record holds. False if there were none."""
        version = self._version
        due = PAYMENTS.select().filter_by(**equal).limit(ENTRIES_MAX)
        if not (payments := [from_row(row) for row in await self.store.rows(due)]):
            return False
        for one in payments:
            if REVERSED in {one.state, one.undone_as} and not one.posted:  # lost in a fork
                await stop_account(self.ctx, one)
        entries = [one.entry for one in payments]
        while len(value := msgspec.json.encode(entries)) > VALUE_BYTES_MAX:
            entries.pop()
        try:
            put = self.ctx.home.client.put_record
            await put(POSTINGS, ENTRIES, value, expected_version=version)
        except ClientError as error:
            if error.reason != "VERSION_MISMATCH":  # else they stay due, unless the log has newer
                raise
        await self.catch_up()
        return True

    async def post_all(self) -> None:
        """Log all outstanding entries. Call it outside `exclusively`."""
        is_due = True
        while is_due:
            is_due = await self.exclusively(partial(self._post, is_unposted=True))

    async def get(self, key: str) -> Payment:
        """As `find`. Raises ClientFault."""
        if key.isprintable() and (payment := await self.find(key)):
            return payment
        raise ClientFault("NOT_FOUND", f"there is no payment {key[:50]!r}")

    async def change(self, payment: Payment, **changes: Any) -> Payment:
        """Store a new or changed payment, post it, and book what follows."""
        if changes.get("state", payment.state) not in {payment.state, SENDING}:
            changes["is_unnoticed"] = True
        changed = replace(payment, updated_ns=time.time_ns(), **changes)
        await self.store.write(partial(save, payment=changed))
        try:
            return await self.get(payment.id)
        except ClientError:
            if changed.state == REVERSED or changed.state not in {PENDING, *UNDONE}:
                raise
            # It is stored, and `keep_booking` books it or raises an alarm. After an error, the
            # customer would ask for a second withdrawal.
            return changed

    async def remove(self, removal: Removal) -> None:
        """Log a removal, and wait until it is stored."""
        await self.begin()
        await self.ctx.home.client.put_record(REMOVALS, NEWEST, msgspec.json.encode(removal))
        await self.catch_up()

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
            try:
                await self.post_all()
            except ClientError as error:
                problem = f"payments are not in the ledger yet: {error.message}"
            self.ctx.alarm("booking", problem)
            unknown = await self.where(state=UNKNOWN)
            doubt = "withdrawals may have been paid; see `exctl withdrawal list --state unknown`"
            self.ctx.alarm("unknown", doubt if unknown else "")
            await asyncio.sleep(RETRY_S)

    async def _posted(self, payment: Payment) -> Payment:
        while payment.is_unposted:
            await self._post(id=payment.id)
            (payment,) = await self.where(id=payment.id)
        return payment

    async def _book(self, payment: Payment) -> None:
        amount = payment.unbooked
        what = REFUND if payment.kind == WITHDRAWAL and amount > 0 else payment.kind
        if payment.kind != WITHDRAWAL and amount < 0:
            what = REVERSAL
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
            if error.reason not in {"INSUFFICIENT_BALANCE", "AWAITS_CLEARING"}:
                raise
            # Final: the engine repeats a refusal to any retry that is still on its way.
            is_short = error.reason == "INSUFFICIENT_BALANCE" and not clearing_refusal(
                error.message
            )
            note = "the funds were no longer available" if is_short else error.message
            await self.change(payment, state=FAILED, note=note)
        await self.catch_up()

    async def _follow(self, start: Position) -> None:
        ctx, saved_at, self._seq = self.ctx, time.monotonic(), start.seq
        ctx.stored(start)
        async for page in ctx.events(start, kinds=KINDS, linger_ms=LINGER_MS, prefer=PRIMARY):
            steps = list(steps_of(ctx, page))
            is_far = page.position.seq >= self.store.position.seq + STEP_EVENTS
            if steps or (is_far and time.monotonic() > saved_at + SAVE_S):
                if await self.store.write(partial(store_steps, steps), position=page.position):
                    await self._report_loss()
                if any(isinstance(step, Removal) and not step.prefix for step in steps):
                    await self.store.purge()
                saved_at = time.monotonic()
            async with self._advanced:
                self._seq = page.position.seq
                self._advanced.notify_all()

    async def _report_loss(self) -> None:
        if not self._has_reported:
            self._has_reported = True
            await self.ctx.notice(WENT_BACK)

    async def _report_failure(self) -> None:
        failure = self.ctx.failure
        if not failure.cancelled() and isinstance(failure.result(), StoreWentBack):
            await self._report_loss()
