"""Stops all payouts while a custodian has made one that the venue has not booked.

The evidence is the payout's id, which no deposit can net out and no clock affects. An automatic
custodian lists its newest ids before each hand-over; a bank's come from its statements and from
the payer who claims a withdrawal.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from difflib import get_close_matches

from exchange.client import ClientError
from exchange.errors import invalid
from exchange.model.money.payments import WITHDRAWAL, withdrawal_id_in
from exchange.model.store.namespaces import LOST_PAYOUTS, MARKS
from exchange.model.venue.findings import some_of
from exchange.services.funding.books import RETRY_S, Books
from exchange.services.funding.fork_pause import BY_HAND, ForkPause
from exchange.services.funding.payment import COMPLETED, NEVER_SENT, Payment
from exchange.services.funding.schema import PAYMENTS

UNLISTED = "unlisted/"
"""In MARKS, before the name of a custodian that does not list its recent withdrawals."""
RECENT_MAX = 1000
TYPO_SIMILARITY = 0.8
"""Of 25 characters, 20 agree. Two random ids have about 10 in common."""


class LostPayouts:
    """`note`, `check_last_paid` and `update` run inside `Books.exclusively`."""

    def __init__(self, books: Books, pause: ForkPause) -> None:
        self._books, self._ctx, self._pause = books, books.ctx, pause

    def in_force(self) -> list[str]:
        """The ids that are neither booked nor released."""
        return [key for key, record in self._ctx.records.items(LOST_PAYOUTS) if record.value]

    async def unnoted(self, paid: Sequence[str]) -> list[str]:
        """Those of a custodian's payouts that the venue has neither sent nor noted as lost."""
        return [
            x for x in await self._unsent(paid) if not self._ctx.records.version(LOST_PAYOUTS, x)
        ]

    async def note(self, custodian: str, paid: Sequence[str], asset: str) -> bool:
        """Pause withdrawals and log a stop for each newly lost payout. True if there is one."""
        if lost := await self.unnoted(paid):
            await self._pause.on_unsent_payout(custodian, lost[0], asset)
            for key in await self._unsent(lost):  # the pause makes the open ones `unknown`
                await self._ctx.put_record(LOST_PAYOUTS, key, custodian.encode())
            await self.update()
        return bool(lost)

    async def note_listing(self, custodian: str, *, is_listing: bool | None) -> None:
        """Log for `exctl doctor` whether a custodian lists its recent withdrawals, if known."""
        ctx, key = self._ctx, UNLISTED + custodian
        is_marked = bool(ctx.records.version(MARKS, key))
        if is_listing is False and not is_marked:
            await ctx.put_record(MARKS, key, b"")
        elif is_listing and is_marked:
            await ctx.home.client.delete_record(MARKS, key)
            await ctx.home.sync()

    async def check_last_paid(self, claimed: Payment, last_paid: str) -> bool:
        """Take in the newest payout that a payer sees at the bank. True if that is newly lost.

        Raises ClientFault. An approved withdrawal counts as lost, even the claimed one itself:
        that is just what a lost claim leaves behind.
        """
        place = {"kind": WITHDRAWAL, "asset": claimed.asset, "custodian": claimed.custodian}
        if key := withdrawal_id_in(last_paid):
            await self.refuse_typo(key, claimed.asset, "last_paid")
            return await self.note(claimed.custodian, [key], claimed.asset)
        if last_paid:
            if not await self._books.where(reference=last_paid, **place):
                raise invalid(
                    "last_paid",
                    f"no payout of {claimed.asset} has the reference {last_paid!r}; give the "
                    "payment id that the bank's newest payout quotes. If the venue lacks that "
                    "payout, pay nothing and pause withdrawals",
                )
        elif self._ctx.config.confirm_start:
            paid = PAYMENTS.select().filter_by(state=COMPLETED, **place).limit(1)
            if await self._books.store.rows(paid):
                raise invalid(
                    "last_paid",
                    f"is required; give the payment id or reference of the newest payout of "
                    f"{claimed.asset} as the bank shows it, so that a lost one is not paid again",
                )
        return False

    async def refuse_typo(self, key: str, asset: str, field: str) -> None:
        """Ids are random, so of two that are nearly equal, one is mistyped."""
        withdrawals = PAYMENTS.select().filter_by(kind=WITHDRAWAL, asset=asset)
        newest = withdrawals.order_by(PAYMENTS.c.number.desc()).limit(RECENT_MAX)
        recent = [row.id for row in await self._books.store.rows(newest)]
        if key in recent:
            return
        stopped = self.in_force()
        if close := _nearest(key, recent):
            release = f" If that is the same payout, run `exctl funding release {key}`."
            advice = release if key in stopped else ""
            raise invalid(field, f"no payout has the id {key}; did you mean {close}?{advice}")
        if key not in stopped and (close := _nearest(key, stopped)):
            raise invalid(
                field,
                f"{key} is nearly {close}, which has a stop, so one of them is mistyped. Look it "
                f"up at the bank; if the stop is wrong, run `exctl funding release {close}`",
            )

    async def update(self) -> None:
        """End the stops of the payouts that are booked by now, and raise or clear the alarm."""
        ctx, stopped = self._ctx, self.in_force()
        left = await self._unsent(stopped)
        for key in sorted(set(stopped) - set(left)):
            await ctx.home.client.delete_record(LOST_PAYOUTS, key)
            await ctx.home.sync()
        text = (
            f"all payouts are stopped, since the venue has not booked the paid withdrawals "
            f"{some_of(left)}. Settle as completed those that `exctl withdrawal list` has. For the "
            f"others, have their custodian repeat its reports, or {BY_HAND}"
        )
        ctx.alarm("lost-payouts", text if left else "")

    async def keep_watching(self) -> None:
        """Until cancelled."""
        while True:
            try:
                if self.in_force() or "lost-payouts" in self._ctx.alarms:
                    await self._books.exclusively(self.update)
            except ClientError as error:
                self._ctx.alarm("lost-payouts", f"a stop has not ended yet: {error.message}")
            await asyncio.sleep(RETRY_S)

    async def _unsent(self, keys: Sequence[str]) -> list[str]:
        known = await self._books.where(PAYMENTS.c.id.in_(keys)) if keys else []
        sent = {one.id for one in known if one.state not in NEVER_SENT}
        return [key for key in keys if key not in sent]


def _nearest(key: str, known: list[str]) -> str:
    return "".join(get_close_matches(key, known, n=1, cutoff=TYPO_SIMILARITY))
