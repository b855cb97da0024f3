"""Pauses all withdrawals after a restore, DR promotion or rollback of any shard's log.

After such a fork, money that was paid out may be in a balance again.

A record, written after the pauses, names the forks that were handled. It is in the log with the
assets' terms, so an interrupted pause is repeated and the age of the store does not matter. An
asset waits for an operator for as long as its terms are older than that record.

Unreadable terms refuse every payment, but cannot be paused. Their asset gets a record of its own,
which defers the pause until they are repaired.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import msgspec
from msgspec.structs import replace

from exchange.client import ClientError
from exchange.model.store.namespaces import ASSETS, MARKS, ROLLBACKS
from exchange.services.funding.asset_terms import PaymentTerms
from exchange.services.funding.payment_books import RETRY_S, PaymentBooks
from exchange.services.runtime import Shard

FORKS = "forks"
"""The key, in MARKS, of the record that names the handled forks."""
DEFERRED = "forks/"
"""The key prefix, in MARKS, of an asset whose pause waits for readable terms."""
DONE = b"paused"
"""The value of such a record once the asset is paused."""
NAMED_MAX = 20
BY_HAND = "run `exctl funding book-lost MEMBER ACCOUNT ASSET PAID --id ID`"
"""How staff book a payout that the venue has no record of."""


class HandledForks(msgspec.Struct, frozen=True):
    """The log record of the forks for which withdrawals have already been paused.

    Attributes:
        newest: each shard's `newest_loss`, by shard number.
    """

    newest: dict[int, int] = {}


def newest_loss(shard: Shard) -> int:
    """The event at which a log last forked, or a service found it rolled back; 0 if never."""
    rollback_seqs = [record.version for _, record in shard.directory.records.items(ROLLBACKS)]
    fork_seqs = [fork.first_seq for fork in shard.forks]
    return max([0, *rollback_seqs, *fork_seqs])


class PauseAfterRestore:
    """Pauses the withdrawals of every asset after a restore, promotion or rollback of the log."""

    def __init__(
        self, books: PaymentBooks, on_loss: Callable[[], Awaitable[None]] | None = None
    ) -> None:
        """`on_loss` is called when a new fork is found, before the assets are paused."""
        self._books = books
        self._ctx = books.ctx
        self._on_loss = on_loss
        books.ctx.records.watch(ASSETS, PaymentTerms)

    async def enforce(self) -> None:
        """Catch up with the shards, and pause every asset if one of them has a new fork.

        Once the service answers calls, this runs inside `PaymentBooks.exclusively`.
        """
        ctx = self._ctx
        await ctx.sync()
        if self._books.in_use.is_set() and (forks := self._unhandled_forks()):
            if self._on_loss is not None:
                await self._on_loss()
            await self._pause_all(forks)
        while repaired := self._repaired_terms():
            asset, _ = repaired.popitem()
            is_paused = await self._pause_asset(asset)
            if is_paused:
                await ctx.put_record(MARKS, DEFERRED + asset, DONE)

    async def on_unsent_payout(self, custodian: str, key: str, asset: str) -> None:
        """Record a rollback, because a custodian reports a payout that the venue has not sent.

        Each payout id, `key`, counts once, and not while staff are still reconciling after an
        earlier fork. `asset` is empty if it is not known.
        """
        ctx = self._ctx
        rollback_key = f"{ctx.name}/{key}"
        await self.enforce()
        is_being_reconciled = any(asset in {"", paused} for paused in self.waiting())
        if is_being_reconciled or ctx.records.version(ROLLBACKS, rollback_key):
            return
        await ctx.put_record(ROLLBACKS, rollback_key, b"")
        await self.enforce()
        self.report()
        await ctx.notice(
            f"{custodian} reports withdrawal {key}, which the venue has no record of sending, "
            "as after going back to a snapshot"
        )

    async def _pause_all(self, forks: HandledForks) -> None:
        ctx = self._ctx
        paused_by_earlier_fork = set(self.waiting())
        paused_by_staff = []
        assets = [asset for asset, _ in ctx.records.items(ASSETS)]
        for asset in assets:
            terms = ctx.records.decoded_or(ASSETS, asset, PaymentTerms, None)
            if terms and terms.withdrawals_paused:
                if asset not in paused_by_earlier_fork:
                    paused_by_staff.append(asset)
                continue
            is_paused = await self._pause_asset(asset)
            if not is_paused:
                await ctx.home.client.put_record(MARKS, DEFERRED + asset, b"")
        if paused_by_staff:
            names = _list_assets(paused_by_staff)
            await ctx.notice(f"the restored log already had withdrawals of {names} paused")
        await ctx.put_record(MARKS, FORKS, msgspec.json.encode(forks))

    async def _pause_asset(self, asset: str) -> bool:
        """Pause an asset, retrying if staff change its terms meanwhile. False if unreadable."""
        home = self._ctx.home
        records = self._ctx.records
        while terms := records.decoded_or(ASSETS, asset, PaymentTerms, None):
            paused = msgspec.json.encode(replace(terms, withdrawals_paused=True))
            version = records.version(ASSETS, asset)
            try:
                await home.client.put_record(ASSETS, asset, paused, expected_version=version)
            except ClientError as error:
                if error.reason != "VERSION_MISMATCH":
                    raise
                await home.sync()
            else:
                return True
        return False

    def is_open(self, asset: str) -> bool:
        """Whether withdrawals are neither paused nor about to be. Raises UnreadableRecord."""
        terms = self._ctx.records.decoded(ASSETS, asset, PaymentTerms)
        if terms is None or terms.withdrawals_paused:
            return False
        return asset not in self._repaired_terms()

    def report(self) -> None:
        """Raise or clear the alarm that names the assets which staff must reconcile."""
        waiting = self.waiting()
        text = (
            f"withdrawals of {_list_assets(waiting)} are paused: a restore, promotion or disk "
            "snapshot may have put money that was paid out back into balances. "
            "Have each custodian repeat its reports, and "
            "compare `exctl withdrawal list` and `exctl deposit list` with the bank's statement. "
            f"For a missing manual withdrawal, {BY_HAND}. With shards, run "
            "`exctl shard settle`. Then run `exctl funding set ASSET --withdrawals-open` for each"
        )
        self._ctx.alarm("reconcile", text if waiting else "")

    async def keep_watching(self) -> None:
        """Look for new forks and repaired terms, until cancelled.

        A fork restarts the service, unless its shard was down when the service started.
        """
        while True:
            if self._unhandled_forks() or self._repaired_terms():
                await self._books.exclusively(self.enforce)
            self.report()
            await asyncio.sleep(RETRY_S)

    def _unhandled_forks(self) -> HandledForks | None:
        """The record of forks as it should be, or None if the log's record is up to date."""
        handled = (
            self._ctx.records.decoded_or(MARKS, FORKS, HandledForks, HandledForks())
            or HandledForks()
        )
        newest = dict(handled.newest)
        for shard in self._ctx.shards:
            if seq := newest_loss(shard):
                newest[shard.number] = seq
        return HandledForks(newest) if newest != handled.newest else None

    def _repaired_terms(self) -> dict[str, PaymentTerms]:
        """The terms, by asset, whose pause was deferred and that can now be read."""
        records = self._ctx.records
        repaired = {}
        for key, mark in records.items(MARKS):
            if key.startswith(DEFERRED) and mark.value != DONE:
                asset = key.removeprefix(DEFERRED)
                if terms := records.decoded_or(ASSETS, asset, PaymentTerms, None):
                    repaired[asset] = terms
        return repaired

    def waiting(self) -> list[str]:
        """The assets that staff have not reconciled since a fork."""
        records = self._ctx.records
        paused_at = records.version(MARKS, FORKS)
        return [
            asset
            for asset, terms in records.items(ASSETS)
            if terms.version < max(paused_at, records.version(MARKS, DEFERRED + asset))
        ]


def _list_assets(assets: list[str]) -> str:
    text = ", ".join(assets[:NAMED_MAX])
    omitted = len(assets) - NAMED_MAX
    if omitted > 0:
        text += f" and {omitted} more"
    return text
