"""Holds payouts after a start of the whole venue, which may have been from disk snapshots.

Only custodians know what was paid after a snapshot. Each is asked about its open withdrawals. A
withdrawal that the venue has lost altogether shows only in a balance, which `Unconfirmed` checks.
Where a custodian reports none, the hold lasts until staff release it.
"""

from __future__ import annotations

import asyncio

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.client import ClientError
from exchange.model.money.payments import WITHDRAWAL, configured_name
from exchange.model.store.namespaces import ASSETS, START_HOLDS
from exchange.model.venue.findings import some_of
from exchange.services.funding import node_watch
from exchange.services.funding.accounts import refused
from exchange.services.funding.books import RETRY_S, Books
from exchange.services.funding.config import SANDBOX
from exchange.services.funding.fork_pause import ForkPause
from exchange.services.funding.payment import APPROVED, PENDING, REVIEW, Payment
from exchange.services.funding.reconciliation.unconfirmed import Unconfirmed
from exchange.services.funding.schema import PAYMENTS
from exchange.services.funding.terms import Terms

NOT_HANDED_OVER = (PENDING, REVIEW, APPROVED)


class StartHolds:
    """A hold is a record under ASSET/CUSTODIAN, so a second restart does not end it."""

    def __init__(self, books: Books, pause: ForkPause) -> None:
        self._books, self._ctx, self._pause = books, books.ctx, pause
        self._unwritten: set[str] = set()
        self._with_balance: set[str] = set()
        self._doubted: dict[str, str] = {}  # the hold of each withdrawal that may have been paid

    async def start(self, unconfirmed: Unconfirmed) -> None:
        """Decide what is held. It writes nothing, so that the service starts on a full disk."""
        ctx = self._ctx
        self._with_balance = {f"{x}/{configured_name(name)}" for x, name in unconfirmed.former}
        waiting = await self._books.where(PAYMENTS.c.state.in_(NOT_HANDED_OVER), kind=WITHDRAWAL)
        if await self.is_new_start():
            records, paused = ctx.records, self._pause.waiting()  # staff reconcile those anyway
            terms = [
                records.decoded_or(ASSETS, key, Terms, None) for key, _ in records.items(ASSETS)
            ]
            places: list[Terms | Payment] = [*filter(None, terms), *waiting]
            self._unwritten = {
                _key(x) for x in places if x.custodian != SANDBOX and x.asset not in paused
            }
        self._doubted = {one.id: _key(one) for one in waiting if self.holds(one)}

    async def is_new_start(self) -> bool:
        """Whether the whole venue has started since the nodes were logged, and that is checked."""
        ctx = self._ctx
        if not (ctx.config.confirm_start and self._books.in_use.is_set()):
            return False
        return node_watch.logged_nodes(ctx).isdisjoint(await node_watch.running_nodes(ctx))

    def holds(self, payment: Payment) -> bool:
        """Whether a withdrawal must not be handed over."""
        key = _key(payment)
        return key in self._unwritten or bool(self._ctx.records.version(START_HOLDS, key))

    def doubts(self, payment: Payment) -> bool:
        """Whether a withdrawal that looks unsent may have been paid."""
        is_open = payment.state in NOT_HANDED_OVER
        return is_open and payment.id in self._doubted and self.holds(payment)

    async def doubted(self, custodian: str) -> list[Payment]:
        """The withdrawals that a custodian must still be asked about."""
        if not any(key.endswith(f"/{custodian}") for key in self._doubted.values()):
            return []
        found = await self._books.where(PAYMENTS.c.state.in_(NOT_HANDED_OVER), custodian=custodian)
        return list(filter(self.doubts, found))

    def answered(self, payment: Payment) -> None:
        """Note that its custodian has said what became of a withdrawal."""
        self._doubted.pop(payment.id, None)

    def require_refundable(self, payment: Payment) -> None:
        """Refuse to cancel or reject what may have been paid."""
        if self.doubts(payment):
            raise refused(
                f"{payment.id} is not refunded until the venue has confirmed, after its restart, "
                "that it was not paid"
            )

    def stops(self) -> list[pb.PayoutStop]:
        """The holds, as staff see and release them."""
        found = []
        for key, record in self._ctx.records.items(START_HOLDS):
            asset, _, name = key.partition("/")
            reason = (
                f"the payouts at custodian {name} are unconfirmed since the whole venue started"
            )
            found.append(pb.PayoutStop(target=asset, reason=reason, version=record.version))
        return found

    async def update(self) -> None:
        """Log new holds, and end those that need no staff. Runs inside `Books.exclusively`."""
        ctx = self._ctx
        for key in sorted(self._unwritten):
            await ctx.put_record(START_HOLDS, key, b"")
            self._unwritten.discard(key)
        for key in sorted(self._with_balance):
            is_held = ctx.records.version(START_HOLDS, key)
            if is_held and not await self.doubted(key.partition("/")[2]):
                await ctx.home.client.delete_record(START_HOLDS, key)
                await ctx.home.sync()
        if not ctx.records.count(START_HOLDS):
            self._doubted.clear()
        self.report()

    def report(self) -> None:
        """Raise or clear the alarm."""
        assets = {stop.target for stop in self.stops()}
        text = (
            f"payouts of {some_of(assets)} are held, since the whole venue has started, perhaps "
            "from a disk snapshot. Check that `exctl withdrawal list` has every payout that the "
            "custodian has made, then run `exctl funding release ASSET`"
        )
        self._ctx.alarm("start", text if assets else "")

    async def log_nodes(self) -> None:
        """Record the running nodes, so that a restart of the service alone holds nothing."""
        if self._ctx.config.confirm_start:
            await node_watch.log_nodes(self._ctx, await node_watch.running_nodes(self._ctx))

    async def keep_watching(self) -> None:
        """Until cancelled. New nodes are logged only after the holds that they have caused."""
        ctx = self._ctx
        while True:
            try:
                await self._books.exclusively(self.update)
                await self.log_nodes()
            except ClientError as error:
                ctx.alarm("start", f"the venue's start is not recorded yet: {error.message}")
            await asyncio.sleep(RETRY_S)


def _key(one: Terms | Payment) -> str:
    return f"{one.asset}/{one.custodian}"
