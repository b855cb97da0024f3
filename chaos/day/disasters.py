"""Lose the primary site, fail back, then destroy the venue and restore it, all by the runbooks.

The clients stay on. Before each loss, every service and client has read what is to be lost.
"""

from __future__ import annotations

import asyncio
import random
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from decimal import Decimal
from pathlib import Path
from typing import NamedTuple

from chaos.day import records, runbooks
from chaos.day.comparison import BUST, CORRECTION, TRADE, TradeSide, TradeSource
from chaos.day.traders import Trader
from chaos.day.venue import Shard, Venue
from chaos.day.waiting import answer, until
from chaos.faults.fault import ExpectationFailed

DRILL_CURRENCY, DRILL_CASH = "EUR", Decimal(100_000)
"""Of each member on each shard. Nothing trades in it, so its balances show the transfers alone."""

STRIKE_S = 0.5


class ExpectedLoss(NamedTuple):
    """The fills and order ids that a simulated disaster must have taken from the order store."""

    fills: set[TradeSide]
    orders: set[int]


class DrillMarket(ABC):
    """The interface of the simulated trading day that its disaster drills need."""

    venue: Venue
    traders: dict[str, Trader]

    @abstractmethod
    def tell(self, text: str) -> None:
        """Report progress."""

    @abstractmethod
    async def cross(self, name: str) -> None:
        """Make every member trade in every symbol."""

    @abstractmethod
    async def amend(self, bust: TradeSide, correct: TradeSide) -> None:
        """Bust one trade and correct another."""

    @abstractmethod
    def lull(self) -> AbstractAsyncContextManager[None]:
        """The members send no orders of their own during this block."""

    @abstractmethod
    async def reopen(self) -> None:
        """End the reopening auction, and wait until every member trades again."""

    @abstractmethod
    async def read_sources(self) -> list[TradeSource]:
        """What each interface says now."""

    @abstractmethod
    async def reconcile(self) -> None:
        """Let the clients read the list of lost activity."""


class Disasters:
    """The trading day's disaster drills: DR promotion, fail-back and restore from a backup.

    Call `promote`, `fail_back` and `restore` in this order.

    Attributes:
        losses: of the promotion and of the restore.
        listed: what the members found in their lists of lost activity after the promotion.
        cash: the DRILL_CURRENCY that is due, by member and shard name.
    """

    def __init__(self, market: DrillMarket, directory: Path, chance: random.Random) -> None:
        self.losses: dict[str, ExpectedLoss] = {}
        self.listed = ExpectedLoss(set(), set())
        self._market, self._venue = market, market.venue
        self._directory, self._chance = directory, chance
        self.cash = {
            (member, shard.name): DRILL_CASH
            for member in market.traders
            for shard in self._venue.shards
        }

    async def promote(self, amendable: set[str]) -> None:
        """Cut the DR nodes off one after the other, trade, and kill every other node.

        With shards, one transfer loses its debit, one its credit, and one both.
        """
        self._market.tell("the DR links fail")
        venue, members = self._venue, self._chance.sample(list(self._market.traders), 3)
        first, *others = self._chance.sample(venue.shards, len(venue.shards))
        await first.cut_off_dr()
        for other in others[:1]:
            await self._transfer(members[0], first, other, 20_000, stands=True)
            await self._transfer(members[1], other, first, 300, stands=True)
        for other in others:
            await other.cut_off_dr()
        await self._doom("promotion", members[2], amendable)
        self._market.tell("the primary site is lost")
        for shard in venue.shards:
            shard.lose_site()
        await self._follow(runbooks.commands(runbooks.PROMOTE))
        await self._recover("promotion")
        async with self._market.lull():
            await self._check_lists(self.losses["promotion"])

    async def fail_back(self) -> None:
        """From here on `exchange up` runs the nodes and the services."""
        venue = self._venue
        await venue.hand_over()
        await self._follow(runbooks.commands(runbooks.FAIL_BACK, DATA=venue.data))
        await self._market.reopen()
        for shard in venue.shards:
            if (primary := await shard.wait_whole()).name != "n1":
                raise ExpectationFailed(f"{primary.name} leads {shard.name} after the fail-back")

    async def restore(self, amendable: set[str]) -> None:
        """Back up while funds move, trade, kill every process and delete every file."""
        venue, member = self._venue, self._chance.choice(list(self._market.traders))
        places = {"BACKUP": self._directory / "backup", "NEW": self._directory / "restored"}
        backing_up = asyncio.create_task(
            self._follow(runbooks.commands(runbooks.BACK_UP, DATA=venue.data, **places))
        )
        try:
            while venue.shards[1:] and not backing_up.done():
                source, target = self._chance.sample(venue.shards, 2)
                await venue.transfer(member, source, target, "USD", 7)
                await asyncio.wait([backing_up], timeout=self._chance.uniform(0, 0.2))
            await backing_up
        finally:
            backing_up.cancel()
        await self._doom("restore", member, amendable)
        self._market.tell("the venue is destroyed")
        await venue.destroy()
        restore, start, *rest = runbooks.commands(runbooks.RESTORE, **places)
        await self._follow([[*restore, "--port", "0"]])
        venue.move_to(places["NEW"])
        await self._follow([start])
        for shard in venue.shards:
            await shard.close_clients()
        await self._follow(rest)
        await self._recover("restore")

    async def wrong_cash(self) -> list[str]:
        """Each shard's DRILL_CURRENCY against the transfers that stand."""
        found = await records.cash(self._venue.shards, DRILL_CURRENCY)
        return [
            f"{key[0]} has {found[key]} {DRILL_CURRENCY} on {key[1]}, and is due {due}"
            for key, due in self.cash.items()
            if found[key] != due
        ]

    def survivors(self, fills: Sequence[TradeSide], orders: set[int]) -> list[str]:
        """What is in the final log although it was to be lost, or is listed as lost."""
        return [
            f"the log has {one!r}, which is {name}"
            for name, loss in (
                *((f"lost in the {name}", loss) for name, loss in self.losses.items()),
                ("on a list of lost activity", self.listed),
            )
            for one in (*loss.fills.intersection(fills), *(loss.orders & orders))
        ]

    async def _follow(self, commands: Sequence[Sequence[str]]) -> None:
        for words in commands:
            self._market.tell(" ".join(words).replace(f"{self._directory}/", ""))
            await runbooks.execute(words, self._venue.endpoints, self._directory)

    async def _transfer(
        self, member: str, source: Shard, target: Shard, amount: int, *, stands: bool
    ) -> None:
        await self._venue.transfer(member, source, target, DRILL_CURRENCY, amount)
        if stands:
            self.cash[member, source.name] -= amount
            self.cash[member, target.name] += amount

    async def _doom(self, name: str, member: str, amendable: set[str]) -> None:
        """Do what is to be lost. Then trading goes on, so the disaster meets orders in flight."""
        async with self._market.lull():
            await self._make_loss(name, member, amendable)
        await asyncio.sleep(self._chance.uniform(0, STRIKE_S))

    async def _make_loss(self, name: str, member: str, amendable: set[str]) -> None:
        """Transfer, amend and trade, and wait until every interface has the trades."""
        market, shards = self._market, self._venue.shards
        before = await answer("the order store answers", self._stored)
        if shards[1:]:
            source, target = self._chance.sample(shards, 2)
            await self._transfer(member, source, target, 4_000, stands=False)
        old = {row.trade_id: row for row in sorted(before.fills) if row.symbol in amendable}
        await market.amend(*(old[trade_id] for trade_id in sorted(old)[:2]))
        await market.cross(name)
        after = await answer("the order store answers", self._stored)
        self.losses[name] = loss = ExpectedLoss(
            after.fills - before.fills, after.orders - before.orders
        )
        if {row.kind for row in loss.fills} != {TRADE, BUST, CORRECTION}:
            raise ExpectationFailed(f"the {name} has too little to lose: {loss}")

        async def unread() -> list[str]:
            return [one.name for one in await market.read_sources() if _lacks(one, loss)]

        await until("everyone has read what will be lost", unread)

    async def _stored(self) -> ExpectedLoss:
        operator, members = self._venue.operator, list(self._market.traders)
        orders = await records.stored_orders(operator, members)
        return ExpectedLoss(set(await records.stored_fills(operator, members)), set(orders))

    async def _recover(self, name: str) -> None:
        market, loss = self._market, self.losses[name]

        async def still_believed() -> list[str]:
            return _not_voided(market.traders, loss)

        await market.reopen()
        async with market.lull():
            await market.reconcile()
            await until(f"the members discard what the {name} lost", still_believed)
            await until(f"the transfers are repaired after the {name}", self.wrong_cash)
        trades = {row.trade_id for row in loss.fills if row.kind == TRADE}
        market.tell(f"the {name} lost at least {len(loss.orders)} orders and {len(trades)} trades")

    async def _check_lists(self, loss: ExpectedLoss) -> None:
        """The stores that survived must name the loss: to each member, and in the audit trail."""
        for trader in self._market.traders.values():
            lost = await answer("the order store answers", trader.lost_activity)
            self.listed.fills.update(lost.fills)
            self.listed.orders.update(lost.orders)
        if unlisted := [*(loss.fills - self.listed.fills), *(loss.orders - self.listed.orders)]:
            raise ExpectationFailed(f"the lists of lost activity lack {unlisted}")

        async def unmarked() -> list[str]:
            marked = set[TradeSide]()
            for shard in self._venue.shards:
                marked.update(await records.audit_rows(shard.operator, lost=True))
            return list(map(repr, loss.fills - marked))

        await until("the audit trail marks the lost trades", unmarked)


def _lacks(source: TradeSource, loss: ExpectedLoss) -> bool:
    due = (x for x in loss.fills if not source.members or x.member in source.members)
    return bool({x.trade_id for x in due if x.kind == TRADE} - {x.trade_id for x in source.rows})


def _not_voided(traders: Mapping[str, Trader], loss: ExpectedLoss) -> list[str]:
    voided = {
        (row.kind, row.trade_id, row.member)
        for one in traders.values()
        for row in one.blotter.voided_fills
    }
    orders = {order_id for one in traders.values() for order_id in one.blotter.orders.values()}
    return [repr(x) for x in loss.fills if (x.kind, x.trade_id, x.member) not in voided] + [
        f"order {order_id}" for order_id in loss.orders & orders
    ]
