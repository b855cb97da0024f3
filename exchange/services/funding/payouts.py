"""Hands withdrawals to their custodians, and applies what becomes of them.

A hand-over is claimed in the log before any payer hears of it. From then on, only a definite
failure refunds the withdrawal.
"""

from __future__ import annotations

import asyncio
import time
from functools import partial
from typing import Any

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from exchange.client import ClientError
from exchange.errors import ClientFault
from exchange.model.money.payments import WITHDRAWAL
from exchange.model.store.namespaces import ACCOUNT_STOPS, MARKS
from exchange.rpc.access.account_stops import require_no_stop
from exchange.rpc.access.ported_accounts import lineage
from exchange.services.funding.accounts import (
    PayoutsWait,
    refused,
    require_no_hold,
    require_no_kill_switch,
    require_open,
    withdrawable,
)
from exchange.services.funding.books import Books
from exchange.services.funding.custody import Custodian, CustodyUnavailable, Outcome, Verb
from exchange.services.funding.fork_pause import ForkPause, newest_loss
from exchange.services.funding.lost_payouts import LostPayouts
from exchange.services.funding.own_money import OwnMoney
from exchange.services.funding.payment import (
    APPROVED,
    COMPLETED,
    FAILED,
    NEVER_SENT,
    PENDING,
    REVIEW,
    SENDING,
    UNDONE,
    UNKNOWN,
    Payment,
    save,
)
from exchange.services.funding.reconciliation.unconfirmed import Unconfirmed
from exchange.services.funding.schema import ADDRESSES, PAYMENTS
from exchange.services.funding.shard_surplus import ShardSurplus
from exchange.services.funding.solvency import Solvency
from exchange.services.funding.start_holds import NOT_HANDED_OVER, StartHolds
from exchange.services.funding.stops import restore_stops
from exchange.services.funding.terms import terms_of
from exchange.services.runtime.lookups import account_names


class Handover(msgspec.Struct, frozen=True):
    """The newest hand-over as release 0.3.0 logs it, and the record version of the one before."""

    id: str
    previous: int


HANDOVER, HISTORY = "handover", "history"
SUPERSEDED = msgspec.json.encode(Handover("", -1))
"""Under HANDOVER: after a rollback, 0.3.0 doubts every open withdrawal in its old store."""

SCAN_S = 0.5
REFUND_WAIT_S = 2.0
"""How long a refund waits for its custodian without `confirm_start`."""
ADDRESS_LOST = "its address was lost; request it again"
ADDRESS_REMOVED = "its address was removed from the allow-list"


class Payouts:
    """`hand_over` and `apply` run inside `Books.exclusively`."""

    def __init__(self, books: Books, custodians: dict[str, Custodian]) -> None:
        self.books, self.custodians = books, custodians
        self._ctx, self._store = books.ctx, books.store
        self.pause, self.own_money = ForkPause(books, self._doubt_lost_claims), OwnMoney(books)
        self.unconfirmed, self.lost = Unconfirmed(books.ctx), LostPayouts(books, self.pause)
        self.start_holds = StartHolds(books, self.pause, self.unconfirmed)
        self.solvency = Solvency(books, self.start_holds.holds_asset)
        self._is_listing: dict[str, bool] = {}
        self._shard_surplus = ShardSurplus(books.ctx)

    async def recover(self) -> None:
        """At the start, deal with the withdrawals that a restore has left in doubt."""
        await self._doubt_lost_claims()
        is_open = PAYMENTS.c.state.in_([PENDING, REVIEW, APPROVED, SENDING])
        lost = [x for x in await self.books.where(is_open, kind=WITHDRAWAL) if not x.address]
        is_new_start = bool(lost) and await self.start_holds.is_new_start()
        for one in lost:
            if one.state == SENDING or is_new_start or self.start_holds.holds(one):
                changed = replace(one, state=UNKNOWN)
            else:
                changed = replace(one, state=FAILED, note=ADDRESS_LOST, is_unnoticed=True)
            await self._store.write(partial(save, payment=changed))

    async def _doubt_lost_claims(self) -> None:
        """A fork loses claims. Release 0.3.0 logged only that there was one, under HANDOVER."""
        ctx, store = self._ctx, self._store
        history = newest_loss(ctx.home)
        version, known = ctx.records.version(MARKS, HANDOVER), store.marks.get(HANDOVER, 0)
        has_forked = history != store.marks.get(HISTORY, 0)
        if version == known and not has_forked:
            return
        update = PAYMENTS.update().values(is_unposted=True)
        doubtful = update.filter_by(kind=WITHDRAWAL).values(state=UNKNOWN, is_approved=False)
        doubtful = doubtful.where(PAYMENTS.c.state.in_([PENDING, REVIEW, APPROVED]))
        if not has_forked:
            doubtful = doubtful.filter_by(posted="").where(PAYMENTS.c.state != PENDING)
        owners = sa.select(PAYMENTS.c.account_id, PAYMENTS.c.member, PAYMENTS.c.account).distinct()
        lost = [
            row._asdict()
            for row in await store.rows(owners)
            if account_names(ctx.directory, row.account_id) != (row.member, row.account)
        ]
        listed = {row.owner for row in await store.rows(sa.select(ADDRESSES.c.owner).distinct())}
        listed -= {"/".join(account_names(ctx.directory, n)) for n in ctx.directory.account_ids(0)}

        def work(db: sa.Connection) -> None:
            db.execute(doubtful)
            for owner in lost:  # somebody else may get the name
                db.execute(update.filter_by(**owner).values(account_id=0))
            for name in listed:
                db.execute(ADDRESSES.delete().filter_by(owner=name))
            store.save_mark(db, HISTORY, history)
            store.save_mark(db, HANDOVER, version)

        await store.write(work)

    async def hand_over(self, payment: Payment, **changes: Any) -> Payment:
        """Make an approved withdrawal irrevocable. Raises ClientFault if it may not leave now."""
        if payment.state != APPROVED or payment.unbooked:
            raise payment.conflict("only an approved withdrawal can be paid")
        if payment.is_address_removed:
            raise refused(f"{payment.id} is not paid: {ADDRESS_REMOVED}; cancel or reject it")
        await self.pause.enforce()
        if block := self._account_block(payment):
            raise block
        records = self._ctx.records
        require_no_stop(records, payment.member, payment.account)
        await withdrawable(self._ctx, payment)  # a debt may have come to light since the approval
        self.solvency.require(payment)  # after that, since the deficit may be this account's debt
        if self.unconfirmed.holds(payment):
            raise PayoutsWait(
                f"payouts of {payment.asset} wait until the venue has reconciled custody"
            )
        if terms_of(records, payment.asset).withdrawals_paused:
            raise refused(f"withdrawals of {payment.asset} are paused")
        if self.start_holds.holds(payment):
            raise PayoutsWait(
                f"payouts of {payment.asset} wait for a check after the venue's restart"
            )
        await self.lost.update()
        if any(restore_stops(records)):
            raise PayoutsWait(
                "payouts wait until the venue has checked its payments after a restore"
            )
        await self._shard_surplus.require_none()
        await self.own_money.require_equity(payment)
        if not (mark := records.get(MARKS, HANDOVER)) or mark.value != SUPERSEDED:
            version = await self._ctx.put_record(MARKS, HANDOVER, SUPERSEDED)
            await self._store.write(lambda db: self._store.save_mark(db, HANDOVER, version))
        sending = await self.books.change(payment, state=SENDING, note="", **changes)
        if sending.state != SENDING:
            raise sending.conflict("the log had a later step")
        return sending

    async def apply(self, outcome: Outcome, **changes: Any) -> Payment:
        """Take in an outcome. Repeated and overtaken ones change nothing."""
        one = await self.books.get(outcome.id)
        change, status = partial(self.books.change, one, **changes), outcome.status
        if status == COMPLETED and one.state != COMPLETED:
            if one.state in UNDONE:
                await self._ctx.notice(
                    f"{one.id} was paid after its refund, so it is debited again"
                )
            return await change(
                state=COMPLETED, reference=outcome.reference or one.reference, note=""
            )
        if status == FAILED and one.state not in UNDONE:
            if one.state == COMPLETED:
                raise one.conflict("report money that came back as a deposit")
            return await change(state=FAILED, note=outcome.reason)
        if status == COMPLETED and outcome.reference and not one.reference:
            return await change(reference=outcome.reference)
        if status == "absent" and one.state == UNKNOWN and one.address:
            return await change(state=APPROVED if one.is_approved else REVIEW)
        if (
            status == PENDING
            and one.state == SENDING
            and outcome.reference not in {"", one.reference}
        ):
            return await change(reference=outcome.reference)
        return one

    async def keep_sending(self, name: str) -> None:
        """Work on one custodian's withdrawals until cancelled."""
        asked_at: dict[tuple[str, int, bool], float] = {}
        problems: dict[str, str] = {}
        is_due, poll_s = PAYMENTS.c.state.in_([APPROVED, SENDING, UNKNOWN]), self._ctx.config.poll_s
        while True:
            due = await self.start_holds.doubted(name)
            due += await self.books.where(is_due, custodian=name)
            asked_at = {key: at for key, at in asked_at.items() if at > time.monotonic() - poll_s}
            problems = {one.id: problems[one.id] for one in due if one.id in problems}
            for one in due:
                is_held = self._is_stopped(one) or self._awaits_reconciliation(one)
                if (one.id, one.updated_ns, is_held) not in asked_at:
                    asked_at[one.id, one.updated_ns, is_held] = time.monotonic()
                    try:
                        if self._needs_look_up(one) or self.start_holds.doubts(one):
                            await self._look_up(one)
                        if one.state == APPROVED:
                            await self.solvency.prepare(one, one.updated_ns)
                        await self._advance(one.id)
                        await self.lost.note_listing(name, is_listing=self._is_listing.get(name))
                        problems.pop(one.id, None)
                    except (ClientError, ClientFault, CustodyUnavailable) as error:
                        problems[one.id] = f"withdrawal {one.id} waits: {error.message}"
            self._ctx.alarm(f"custody-{name}", next(iter(problems.values()), ""))
            await asyncio.sleep(min(SCAN_S, poll_s))

    async def prepare_refund(self, one: Payment) -> None:
        """Learn whether a withdrawal was paid after all. Call it before `Books.exclusively`."""
        try:
            if self._needs_look_up(one):
                await self._look_up(one, REFUND_WAIT_S)
        except CustodyUnavailable as error:
            why = f"{one.id} is not refunded until its custodian confirms that it is unpaid"
            raise refused(f"{why}; try again later") from error

    def _needs_look_up(self, one: Payment) -> bool:
        """The venue cannot always tell that it has gone back in time, so it always asks."""
        is_unsent = one.kind == WITHDRAWAL and one.state in {REVIEW, APPROVED}
        return is_unsent and one.custodian in self.custodians

    async def _look_up(self, one: Payment, wait_s: float | None = None) -> None:
        """Ask whether this withdrawal, or another, was sent in a history that has been lost.

        Without `confirm_start`, the caller goes on if there is no answer within `wait_s`.
        """
        is_required = self._ctx.config.confirm_start or self.start_holds.doubts(one)
        try:
            async with asyncio.timeout(None if is_required else wait_s):
                outcome = await self.custodians[one.custodian].withdrawal("status", one)
        except (CustodyUnavailable, TimeoutError) as error:
            if is_required:
                raise
            self._ctx.log.warning("%s is not confirmed as unpaid: %r", one.id, error)
            return

        async def adopt() -> None:
            if (await self.books.get(one.id)).state in NEVER_SENT:  # else it was sent meanwhile
                await self.pause.on_unsent_payout(one.custodian, one.id, one.asset)
                if (current := await self.books.get(one.id)).state in NOT_HANDED_OVER:
                    await self.books.change(current, state=UNKNOWN)
                await self.apply(outcome)

        if outcome.status != "absent":
            await self.books.exclusively(adopt)
        if lost := await self.lost.unnoted(outcome.recent or ()):
            await self.books.exclusively(partial(self.lost.note, one.custodian, lost, one.asset))
        self._is_listing[one.custodian] = outcome.recent is not None
        self.start_holds.answered(one)

    async def _advance(self, key: str) -> None:
        one = await self.books.exclusively(partial(self._release, key))
        if one.state in {SENDING, UNKNOWN}:
            is_open = self.pause.is_open(one.asset) and not self.solvency.is_stopped(one.asset)
            gone = (
                ADDRESS_REMOVED if one.is_address_removed else "" if one.address else ADDRESS_LOST
            )
            is_due = one.state == SENDING and is_open and not gone
            block = self._account_block(one) if is_due else None
            verb: Verb = "send" if is_due and not block else "status"
            ask = self.custodians[one.custodian].withdrawal
            outcome = await ask("cancel" if self._is_stopped(one) else verb, one)
            if outcome.status == "absent" and gone:  # its `send` may be on the way
                outcome = replace(await ask("cancel", one), reason=gone)
            await self.books.exclusively(partial(self.apply, outcome))
            if block and outcome.status == "absent":
                raise block

    def _account_block(self, one: Payment) -> ClientFault | None:
        """Why no custodian may be sent a payout instruction for this account now."""
        try:
            require_open(self._ctx, one.owner)
            require_no_kill_switch(self._ctx, one.owner)
            require_no_hold(self._ctx, one.owner)
        except ClientFault as block:
            return block
        return None

    def _awaits_reconciliation(self, one: Payment) -> bool:
        is_unconfirmed = self.unconfirmed.holds(one) or self.start_holds.holds(one)
        return is_unconfirmed or self.solvency.is_stopped(one.asset)

    def _is_stopped(self, one: Payment) -> bool:
        records = self._ctx.records
        return any(records.version(ACCOUNT_STOPS, name) for name in lineage(records, one.owner))

    async def _release(self, key: str) -> Payment:
        one = await self.books.get(key)
        if one.state == SENDING:  # the custodian may not have it yet
            await self.pause.enforce()
        try:
            return await self.hand_over(one) if one.state == APPROVED else one
        except ClientFault as hold:
            one = await self.books.get(key)
            is_noted = one.note == hold.message
            return one if is_noted else await self.books.change(one, note=hold.message)
