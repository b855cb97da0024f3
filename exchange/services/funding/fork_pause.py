"""Pauses all withdrawals when a shard's log has forked, since paid money may be in a balance again.

A record, written after the pauses, names the forks that were dealt with. It is in the log with the
terms, so an interrupted pause is repeated and the age of the store does not matter. An asset awaits
an operator for as long as its terms are older than that record.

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
from exchange.services.funding.books import RETRY_S, Books
from exchange.services.funding.terms import Terms
from exchange.services.runtime import Shard

FORKS, DEFERRED, DONE = "forks", "forks/", b"paused"
NAMED_MAX = 20
BY_HAND = "run `exctl funding book-lost MEMBER ACCOUNT ASSET PAID --id ID`"
"""How staff book a payout that the venue has no record of."""


class Forks(msgspec.Struct, frozen=True):
    """Each shard's `newest_loss`, by shard number."""

    newest: dict[int, int] = {}


def newest_loss(shard: Shard) -> int:
    """The event at which a log last forked, or a service found it rolled back; 0 if never."""
    found = (record.version for _, record in shard.directory.records.items(ROLLBACKS))
    return max([0, *found, *(fork.first_seq for fork in shard.forks)])


class ForkPause:
    """Once the service answers calls, `enforce` runs inside `Books.exclusively`."""

    def __init__(self, books: Books, on_loss: Callable[[], Awaitable[None]] | None = None) -> None:
        self._books, self._ctx, self._on_loss = books, books.ctx, on_loss
        books.ctx.records.watch(ASSETS, Terms)

    async def enforce(self) -> None:
        """Catch up with the shards, and pause every asset if one has a new fork."""
        ctx = self._ctx
        await ctx.sync()
        if self._books.in_use.is_set() and (forks := self._new_forks()):
            if self._on_loss is not None:
                await self._on_loss()
            await self._pause_all(forks)
        while repaired := self._repaired():
            asset, _ = repaired.popitem()
            if await self._pause(asset):
                await ctx.put_record(MARKS, DEFERRED + asset, DONE)

    async def on_unsent_payout(self, custodian: str, key: str, asset: str) -> None:
        """Record a rollback, once per payout, unless staff are still reconciling after one.

        `asset` is empty if it is not known.
        """
        ctx, evidence = self._ctx, f"{self._ctx.name}/{key}"
        await self.enforce()
        is_expected = any(asset in {"", one} for one in self.waiting())
        if not is_expected and not ctx.records.version(ROLLBACKS, evidence):
            await ctx.put_record(ROLLBACKS, evidence, b"")
            await self.enforce()
            self.report()
            await ctx.notice(
                f"{custodian} reports withdrawal {key}, which the venue has no record of sending, "
                "as after going back to a snapshot"
            )

    async def _pause_all(self, forks: Forks) -> None:
        ctx, waiting, closed = self._ctx, set(self.waiting()), []
        for asset in [key for key, _ in ctx.records.items(ASSETS)]:
            terms = ctx.records.decoded_or(ASSETS, asset, Terms, None)
            if terms and terms.withdrawals_paused:
                if asset not in waiting:
                    closed.append(asset)
            elif not await self._pause(asset):
                await ctx.home.client.put_record(MARKS, DEFERRED + asset, b"")
        if closed:
            await ctx.notice(f"the restored log already had withdrawals of {_named(closed)} paused")
        await ctx.put_record(MARKS, FORKS, msgspec.json.encode(forks))

    async def _pause(self, asset: str) -> bool:
        """Pause the newest terms, also if staff repair them meanwhile. False if unreadable."""
        home, records = self._ctx.home, self._ctx.records
        while terms := records.decoded_or(ASSETS, asset, Terms, None):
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
        terms = self._ctx.records.decoded(ASSETS, asset, Terms)
        return terms is not None and not terms.withdrawals_paused and asset not in self._repaired()

    def report(self) -> None:
        """Raise or clear the alarm."""
        waiting = self.waiting()
        text = (
            f"withdrawals of {_named(waiting)} are paused: a restore, promotion or disk snapshot "
            "may have put money that was paid out back into balances. "
            "Have each custodian repeat its reports, and "
            "compare `exctl withdrawal list` and `exctl deposit list` with the bank's statement. "
            f"For a missing manual withdrawal, {BY_HAND}. With shards, run "
            "`exctl shard settle`. Then run `exctl funding set ASSET --withdrawals-open` for each"
        )
        self._ctx.alarm("reconcile", text if waiting else "")

    async def keep_watching(self) -> None:
        """A fork restarts the service, but not that of a shard that was down from the start."""
        while True:
            if self._new_forks() or self._repaired():
                await self._books.exclusively(self.enforce)
            self.report()
            await asyncio.sleep(RETRY_S)

    def _new_forks(self) -> Forks | None:
        known = (self._ctx.records.decoded_or(MARKS, FORKS, Forks, Forks()) or Forks()).newest
        now = known | {x.number: seq for x in self._ctx.shards if (seq := newest_loss(x))}
        return Forks(now) if now != known else None

    def _repaired(self) -> dict[str, Terms]:
        records, found = self._ctx.records, {}
        for key, mark in records.items(MARKS):
            if key.startswith(DEFERRED) and mark.value != DONE:
                asset = key.removeprefix(DEFERRED)
                if terms := records.decoded_or(ASSETS, asset, Terms, None):
                    found[asset] = terms
        return found

    def waiting(self) -> list[str]:
        """The assets that staff have not reconciled since a fork."""
        records = self._ctx.records
        paused_at = records.version(MARKS, FORKS)
        return [
            asset
            for asset, terms in records.items(ASSETS)
            if terms.version < max(paused_at, records.version(MARKS, DEFERRED + asset))
        ]


def _named(assets: list[str]) -> str:
    more = len(assets) - NAMED_MAX
    return ", ".join(assets[:NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
