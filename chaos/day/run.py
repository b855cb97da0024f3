"""The day itself: opening auction, continuous trading, closing auction, settlement, comparison.

Phases advance when their faults are over, not by the clock, so a slow machine has a longer day.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from decimal import Decimal
from pathlib import Path

from chaos.checks.checker import Checker, Violation
from chaos.checks.journal_reader import entries_of
from chaos.day import records
from chaos.day.comparison import BUY, SELL, Row, Source, differences, standing
from chaos.day.faults import SERVICE_FAULTS, Round, draw
from chaos.day.fix_clients import DROP_COPY, FixClient, FixTrader
from chaos.day.ouch_trader import OuchTrader
from chaos.day.traders import MID, GrpcTrader, Order, RestTrader, Trader
from chaos.day.venue import PATIENCE_S, Shard, Venue
from chaos.faults.fault import Bent, Broken
from chaos.rig.process import NodeDied
from chaos.runs.report import DaySummary
from exchange.client import (
    ClientError,
    OutcomeUnknownError,
    RefusedError,
    UnavailableError,
    instrument,
)
from exchange.client.clearing_calls import Clearing
from exchange.errors import ExchangeError
from exchange.model.enums import Phase
from exchange.model.shard_moves import DONE

TRADERS: dict[str, Callable[..., Trader]] = {
    "grpc": GrpcTrader,
    "fix": FixTrader,
    "rest": RestTrader,
    "ouch": OuchTrader,
}
"""By member, which is named after its protocol."""

CASH, SHARES = Decimal(10_000_000), 100_000
"""Of each member: cash on each shard, shares of each symbol."""

ORDERS_PER_STEP = 3
MOVE_EVERY = 3
TRANSFER = Decimal(1000)
INTERRUPT_S = 0.2
"""A node fault strikes at most this long after a transfer or move has begun."""

LOOK_S = 0.25
INVARIANT = "I15"
Obstacles = Callable[[], Awaitable[Sequence[str]]]


class Day:
    """One run.

    Attributes:
        log: the trades of an independent replay of every shard's log, once the day is over.
        sources: what the log was compared with.
    """

    def __init__(self, directory: Path, summary: DaySummary, tell: Callable[[str], None]) -> None:
        self.summary = summary
        self.log: list[Row] = []
        self.sources: list[Source] = []
        self._directory, self._began = directory, time.monotonic()
        self._output = tell
        self._chance = random.Random(summary.seed)
        self._traders: dict[str, Trader] = {}
        self._copies: dict[str, FixClient] = {}
        self._tapes: list[records.ItchTape] = []
        self._moved: set[str] = set()
        self._venue: Venue

    async def run(self, rounds: int) -> DaySummary:
        """Run to the end, or to the first step that fails."""
        async with AsyncExitStack() as cleanup:
            self._venue = Venue(self._directory, self.summary.shards, cleanup)
            try:
                await self._set_up()
                async with asyncio.TaskGroup() as group:
                    clients: tuple[Trader | FixClient | records.ItchTape, ...]
                    clients = *self._traders.values(), *self._copies.values(), *self._tapes
                    listening = [group.create_task(client.listen()) for client in clients]
                    await self._trade(draw(self.summary.seed, rounds, self.summary.shards))
                    await self._settle()
                    await self._compare()
                    for task in listening:
                        task.cancel()
            except* (Broken, NodeDied, ClientError, ExchangeError) as failures:
                self.summary.violations += [Violation("I12", x) for x in _texts(failures)]
        self.summary.seconds = time.monotonic() - self._began
        return self.summary

    def _tell(self, text: str) -> None:
        self._output(f"{time.monotonic() - self._began:5.0f} s  {text}")

    async def _set_up(self) -> None:
        venue, operator = self._venue, self._venue.operator
        await venue.start()
        await _until("the services start", venue.missing_services)
        for member, kind in TRADERS.items():
            await operator.create_member(member)
            key = await operator.create_api_key(member=member, scopes=("trade",))
            self._traders[member] = kind(venue, key, member)
            self._copies[member] = FixClient(venue.fix, key, f"COPY-{member}", (DROP_COPY, "Y"))
        for shard in venue.shards:
            self._tapes.append(records.ItchTape(shard.itch))
            for symbol in shard.first_symbols:
                row = instrument(
                    symbol,
                    "equity",
                    tick_size="0.01",
                    max_order_qty=1000,
                    currency="USD",
                    mic="XLCK",
                    reference_price=MID,
                )
                await operator.create_instrument(row, shard=shard.name if venue.shards[1:] else "")
        for member in TRADERS:
            for shard in venue.shards:
                await shard.operator.adjust_cash(member, member, "USD", CASH, reason="deposit")
            for symbol in venue.symbols:
                await operator.adjust_position(
                    member, member, symbol, SHARES, price=MID, reason="deposit"
                )

    async def _trade(self, rounds: Sequence[Round]) -> None:
        async with _step("the drop copies log on"):
            for copy in self._copies.values():
                await copy.logged_on.wait()
        await self._set_phase(Phase.PRE_OPEN)
        closing = asyncio.Event()
        async with asyncio.TaskGroup() as group:
            sending = [
                group.create_task(trader.trade(symbol, self.summary.seed, closing))
                for trader in self._traders.values()
                for symbol in self._venue.symbols
            ]
            await self._auction(Phase.OPENING_AUCTION, rounds[0])
            await self._set_phase(Phase.CONTINUOUS)
            for number, one in enumerate(rounds[1:-1]):
                await self._round(one, with_move=number % MOVE_EVERY == 0)
            await self._auction(Phase.CLOSING_AUCTION, rounds[-1])
            await self._set_phase(Phase.POST_CLOSE)
            closing.set()
            async with _step("the last orders are answered"):
                await asyncio.wait(sending)
        await self._amend_trades()

    async def _set_phase(self, phase: Phase) -> None:
        self._tell(phase.name.lower().replace("_", " "))
        for symbol in self._venue.symbols:
            await self._venue.operator.set_phase(symbol, phase)

    async def _auction(self, phase: Phase, faults: Round) -> None:
        """Crossing orders make every member trade in every symbol, whatever the timing."""
        await self._set_phase(phase)
        await self._round(faults)
        async with _step("the auction orders are answered"):
            for symbol in self._venue.symbols:
                for number, trader in enumerate(self._traders.values()):
                    side, price = (SELL, MID - 1) if number % 2 else (BUY, MID + 1)
                    await trader.submit(
                        Order(f"{symbol}-call{phase.value}", symbol, side, 50, price)
                    )

    async def _round(self, faults: Round, *, with_move: bool = False) -> None:
        venue = self._venue
        shard, fault = venue.shards[faults.shard], faults.node_fault
        direct = {"ouch": self._traders["ouch"].answers}  # goes on while services fall behind
        self._tell(f"{fault.name} and {faults.service_fault} on {shard.name}")
        await shard.cluster.wait_whole(PATIENCE_S)
        SERVICE_FAULTS[faults.service_fault](venue, shard)
        await self._progress(direct)
        view = await shard.cluster.wait_whole(PATIENCE_S)
        bent = Bent(shard.cluster, view, self._chance, self._traders["grpc"].answers.total, int)
        async with asyncio.TaskGroup() as group:
            if others := [one for one in venue.shards if one is not shard]:
                ends = self._chance.sample([shard, self._chance.choice(others)], 2)
                group.create_task(self._transfer(self._chance.choice(list(TRADERS)), *ends))
                if with_move:
                    group.create_task(self._move(*ends))
                await asyncio.sleep(self._chance.uniform(0, INTERRUPT_S))
            await fault.inject(bent)
            if fault.switches and await _fails_over(bent):
                await self._progress(direct)
            await fault.undo(bent)
            bent.network.heal()
            venue.start_services()
        self.summary.faults.update((fault.name, faults.service_fault))
        await shard.cluster.wait_whole(PATIENCE_S)
        await _until("the services recover", venue.missing_services)
        await self._progress({name: one.acceptances for name, one in self._traders.items()})

    async def _transfer(self, member: str, source: Shard, target: Shard) -> None:
        if not await self._venue.operator.transfer_to_shard(
            "USD",
            TRANSFER,
            from_shard=source.name,
            to_shard=target.name,
            member=member,
            reason="drill",
        ):
            raise Broken(f"{member}'s funds did not arrive on {target.name}")
        self.summary.transfers += 1

    async def _move(self, source: Shard, target: Shard) -> None:
        """Move a symbol. A fault may roll the move back; then it is requested again."""
        venue = self._venue
        if source not in venue.symbols.values():
            source, target = target, source
        symbol = max((name for name, at in venue.symbols.items() if at is source), default="")

        async def move() -> list[str]:
            try:
                await venue.operator.refresh_shards()
                if await venue.operator.shard_of(symbol) != target.name:
                    await venue.operator.move_symbol(
                        symbol, target.name, cancel_session_orders=True, reason="drill"
                    )
            except RefusedError as error:
                return [error.message]
            return [x.state for x in await venue.operator.moves(symbol) if x.state != DONE]

        if symbol:
            await _until(f"{symbol} moves", move)
            venue.symbols[symbol] = target
            self._moved.add(symbol)
            self.summary.moves += 1
            self._tell(f"{symbol} has moved to {target.name}")

    async def _progress(self, counts: Mapping[str, Counter[str]]) -> None:
        """Wait until the count of each of these members has grown in every symbol."""
        before = {member: count.copy() for member, count in counts.items()}

        async def waiting() -> list[str]:
            return [
                f"{member} in {symbol}"
                for member, count in counts.items()
                for symbol in self._venue.symbols
                if count[symbol] < before[member][symbol] + ORDERS_PER_STEP
            ]

        await _until("trading goes on", waiting)

    async def _amend_trades(self) -> None:
        """For each member, bust one trade and correct another. A move makes trades final."""
        operator, taken = self._venue.operator, set[int]()
        for trader in self._traders.values():
            for amend in "bust", "correct":
                free = [
                    row
                    for row in trader.fills
                    if row.trade_id not in taken and row.symbol not in self._moved
                ]
                if not free:
                    continue
                row = self._chance.choice(free)
                taken.add(row.trade_id)
                if amend == "bust":
                    await operator.bust_trade(row.trade_id, "drill")
                else:
                    await operator.correct_trade(row.trade_id, "drill", price=row.price + 2, qty=1)

    async def _settle(self) -> None:
        """End the day and settle it, with clearing killed as soon as it has been asked."""
        self._tell("end of day and settlement; kill_clearing")
        venue = self._venue
        await venue.operator.close_session()

        async def settle() -> list[str]:
            await Clearing(venue.operator).call(
                "RunSettlement", request_id="settle", through_date="2099-01-01"
            )
            return []

        async def still_open() -> list[str]:
            return list(map(str, await Clearing(venue.operator).rows("ListObligations")))

        settling = asyncio.create_task(_until("settlement runs", settle))
        await asyncio.wait([settling], timeout=self._chance.uniform(0, 0.1))
        venue.clearing.kill()
        venue.start_services()
        self.summary.faults["kill_clearing"] += 1
        await settling
        await _until("obligations settle", still_open)

    async def _compare(self) -> None:
        self._tell("comparing")
        accepted: Counter[tuple[str, str]] = Counter()
        moved: Counter[str] = Counter()
        for shard in self._venue.shards:
            replayed = await self._replay(shard)
            self.log += replayed.rows
            accepted.update(replayed.accepted)
            moved.update(replayed.moved)
        self.summary.orders, self.summary.trades = accepted.total(), len(standing(self.log)) // 2

        async def disagreements() -> list[str]:
            self.sources = await self._read_sources()
            self.summary.rows = {one.name: len(standing(one.rows)) for one in self.sources}
            found = [line for one in self.sources for line in differences(self.log, one)]
            return found + self._unacknowledged(accepted) + await self._wrong_balances()

        found = await _obstacles(disagreements)
        found += [f"a move lost or changed the order {x}" for x, count in moved.items() if count]
        crosses = {cross for tape in self._tapes for cross in tape.crosses}
        due = {(symbol, cross) for symbol in self._venue.symbols for cross in "OC"}
        found += [f"ITCH has no auction trade {cross}" for cross in sorted(due - crosses)]
        self.summary.violations += [Violation(INVARIANT, line) for line in found]
        for shard in self._venue.shards:
            await records.verify_audit(shard.operator)

    async def _replay(self, shard: Shard) -> records.LogTrades:
        """Replay a shard's log with the Python engine, and check each node's digest against it."""
        cluster, trades = shard.cluster, records.LogTrades()
        checker = Checker(on_batch=trades.on_batch)
        await cluster.wait_whole(PATIENCE_S)
        digests = [await shard.operator.digest()]
        for name in cluster.log_names:
            endpoint = cluster.processes[name].endpoint
            async with cluster.access.operator(endpoint, PATIENCE_S, serving_only=False) as node:
                digests.append(await node.digest())
        folders = [cluster.processes[name].data_dir for name in cluster.log_names]
        for one in sorted(digests, key=lambda one: one.log_index):
            log = await asyncio.to_thread(entries_of, folders, checker.log_index + 1, one.log_index)
            await asyncio.to_thread(checker.replay, log)
            checker.check_digest(one.log_index, one.state_digest, one.events_digest)
        self.summary.violations += checker.violations
        return trades

    async def _read_sources(self) -> list[Source]:
        operators, everyone = [shard.operator for shard in self._venue.shards], list(TRADERS)
        return [
            *[source for trader in self._traders.values() for source in await trader.sources()],
            Source("drop copy", [x for one in self._copies.values() for x in one.fills], everyone),
            Source("ITCH", [row for tape in self._tapes for row in tape.rows]),
            Source("history", [x for one in operators for x in await records.history_rows(one)]),
            Source("clearing", await records.clearing_rows(self._venue.operator), everyone),
            Source(
                "audit", [x for one in operators for x in await records.audit_rows(one)], everyone
            ),
        ]

    def _unacknowledged(self, accepted: Counter[tuple[str, str]]) -> list[str]:
        known = Counter(
            (x.member, x.prefix + name) for x in self._traders.values() for name in x.accepted
        )
        return [
            f"order {key} is in the log {accepted[key]} times, and was acknowledged {known[key]}"
            for key in (accepted - known) + (known - accepted)
        ]

    async def _wrong_balances(self) -> list[str]:
        """Settled balances against deposits plus trades, and clearing's own reconciliation."""
        due: dict[tuple[str, str], Decimal] = {}
        for member in TRADERS:
            due[member, "USD"] = CASH * len(self._venue.shards)
            due |= {(member, symbol): Decimal(SHARES) for symbol in self._venue.symbols}
        for row in standing(self.log):
            bought = row.qty if row.side == BUY else -row.qty
            due[row.member, row.symbol] += bought
            due[row.member, "USD"] -= bought * row.price
        clearing = Clearing(self._venue.operator)
        rows = await clearing.rows("ListSettledBalances")
        settled: defaultdict[tuple[str, str], Decimal] = defaultdict(Decimal)
        for one in rows:
            settled[one.member, one.asset] += Decimal(one.settled)
        return [
            f"clearing settled {settled.get(key)} for {key}; the log gives {due.get(key)}"
            for key in sorted(due.keys() | settled.keys())
            if settled.get(key) != due.get(key)
        ] + [
            f"clearing differs from the engine: {x}"
            for x in (await clearing.call("VerifyClearing")).breaks
        ]


async def _fails_over(bent: Bent) -> bool:
    """Wait for the new primary. There is none if a slow standby had just fallen out of sync."""
    async with _step("another node leads"):
        while True:
            view = await bent.cluster.look()
            if view.primary and view.epoch > bent.view.epoch:
                return True
            if view.in_sync and bent.standby not in view.in_sync:
                return False
            await asyncio.sleep(LOOK_S)


async def _obstacles(look: Obstacles) -> list[str]:
    """Look until nothing is in the way; else what still was when patience ran out."""
    deadline, found = time.monotonic() + PATIENCE_S, ["no answer"]
    while found and time.monotonic() < deadline:
        try:
            async with asyncio.timeout(PATIENCE_S):
                found = list(await look())
        except (UnavailableError, OutcomeUnknownError, TimeoutError) as error:
            found = [repr(error)]
        await asyncio.sleep(LOOK_S if found else 0)
    return found


async def _until(what: str, look: Obstacles) -> None:
    if found := await _obstacles(look):
        raise Broken(f"waited {PATIENCE_S:g} s until {what}: {'; '.join(found)}")


@asynccontextmanager
async def _step(what: str) -> AsyncIterator[None]:
    try:
        async with asyncio.timeout(PATIENCE_S):
            yield
    except TimeoutError as error:
        raise Broken(f"waited {PATIENCE_S:g} s until {what}") from error


def _texts(error: BaseException) -> list[str]:
    if isinstance(error, BaseExceptionGroup):
        return [text for one in error.exceptions for text in _texts(one)]
    return [f"{type(error).__name__}: {error}"]


def run(
    directory: Path, *, seed: int, shards: int, rounds: int, tell: Callable[[str], None]
) -> DaySummary:
    """One day in `directory`; see `Day`."""
    return asyncio.run(Day(directory, DaySummary(seed, shards), tell).run(rounds))
