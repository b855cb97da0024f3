"""The day: opening auction, trading, disasters, closing auction, settlement, comparison.

Phases advance when their faults are over, not by the clock, so a slow machine has a longer day.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from decimal import Decimal
from pathlib import Path

from chaos.checks.checker import HistoryChecker, Violation
from chaos.checks.journal_reader import entries_of
from chaos.day import records
from chaos.day.comparison import (
    BUY,
    SELL,
    SHOWN,
    TRADE,
    TradeSide,
    TradeSource,
    differences,
    standing,
)
from chaos.day.disasters import DRILL_CASH, DRILL_CURRENCY, Disasters, DrillMarket
from chaos.day.faults import SERVICE_FAULTS, Round, draw
from chaos.day.fix_clients import DROP_COPY, FixClient, FixTrader
from chaos.day.ouch_trader import OuchTrader
from chaos.day.traders import MID, GrpcTrader, Order, RestTrader, Trader
from chaos.day.venue import Shard, Venue
from chaos.day.waiting import LOOK_S, PATIENCE_S, answer, obstacles, step, until
from chaos.faults.fault import ExpectationFailed, FaultContext
from chaos.rig.access import OPEN
from chaos.rig.order_paths import FIX_SAMPLE, commands_by_path
from chaos.rig.process import NodeDied
from chaos.runs.report import DaySummary
from exchange.client import ClientError, RefusedError, instrument
from exchange.client.clearing_calls import Clearing
from exchange.errors import ExchangeError
from exchange.model.enums import Phase
from exchange.model.store.shard_moves import DONE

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
TRANSFER = 1000
INTERRUPT_S = 0.2
"""A node fault strikes at most this long after a transfer or move has begun."""

INVARIANT = "I15"


class TradingDayRun(DrillMarket):
    """One simulated trading day under faults, from opening auction to reconciliation.

    Attributes:
        log: the trades of an independent replay of every shard's log, once the day is over.
        sources: what the log was compared with.
    """

    def __init__(self, directory: Path, summary: DaySummary, tell: Callable[[str], None]) -> None:
        self.summary = summary
        self.log: list[TradeSide] = []
        self.sources: list[TradeSource] = []
        self._directory, self._began = directory, time.monotonic()
        self._output = tell
        self._chance = random.Random(summary.seed)
        self.traders = {}
        self._copies: dict[str, FixClient] = {}
        self._tapes: list[records.ItchTape] = []
        self._moved: set[str] = set()
        self._amended: set[int] = set()
        self._forks = 0
        self._disasters: Disasters

    async def run(self, rounds: int) -> DaySummary:
        """Run to the end, or to the first step that fails."""
        async with AsyncExitStack() as cleanup:
            self.venue = Venue(self._directory, self.summary.shards, cleanup)
            try:
                await self._set_up()
                async with asyncio.TaskGroup() as group:
                    clients: tuple[Trader | FixClient | records.ItchTape, ...]
                    clients = *self.traders.values(), *self._copies.values(), *self._tapes
                    listening = [group.create_task(client.listen()) for client in clients]
                    await self._trade(draw(self.summary.seed, rounds, self.summary.shards))
                    await self._settle()
                    await self._compare()
                    for task in listening:
                        task.cancel()
            except* (ExpectationFailed, NodeDied, ClientError, ExchangeError) as failures:
                self.summary.violations += [Violation("I12", x) for x in _texts(failures)]
        self.summary.seconds = time.monotonic() - self._began
        return self.summary

    def tell(self, text: str) -> None:
        self._output(f"{time.monotonic() - self._began:5.0f} s  {text}")

    async def _set_up(self) -> None:
        venue, operator = self.venue, self.venue.operator
        await venue.start()
        await until("the services start", venue.missing_services)
        for member, kind in TRADERS.items():
            await operator.create_member(member)
            key = await operator.create_api_key(member=member, scopes=("trade",))
            self.traders[member] = kind(venue, key, member)
            self._copies[member] = FixClient(venue.fix, key, f"COPY-{member}", (DROP_COPY, "Y"))
        for shard in venue.shards:
            self._tapes.append(records.ItchTape(shard.itch, len(self._tapes)))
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
                for deposit in ("USD", CASH), (DRILL_CURRENCY, DRILL_CASH):
                    await shard.operator.adjust_cash(member, member, *deposit, reason="deposit")
            for symbol in venue.symbols:
                await operator.adjust_position(
                    member, member, symbol, SHARES, price=MID, reason="deposit"
                )
        self._disasters = Disasters(self, self._directory, self._chance)

    async def _trade(self, rounds: Sequence[Round]) -> None:
        async with step("the drop copies log on"):
            for copy in self._copies.values():
                await copy.logged_on.wait()
        await self._set_phase(Phase.PRE_OPEN)
        closing = asyncio.Event()
        async with asyncio.TaskGroup() as group:
            sending = [
                group.create_task(trader.trade(symbol, self.summary.seed, closing))
                for trader in self.traders.values()
                for symbol in self.venue.symbols
            ]
            await self._set_phase(Phase.OPENING_AUCTION)
            await self._round(rounds[0])
            await self.cross("open")
            await self._count_fix_requests()
            await self._set_phase(Phase.CONTINUOUS)
            for number, one in enumerate(rounds[1:]):
                await self._round(one, with_move=number % MOVE_EVERY == 0)
                await self._count_fix_requests()
            await self._survive_disasters()
            await self._set_phase(Phase.CLOSING_AUCTION)
            await self._last_round()
            await self.cross("close")
            await self._set_phase(Phase.POST_CLOSE)
            closing.set()
            async with step("the last orders are answered"):
                await asyncio.wait(sending)
        await self._amend_trades()

    async def _count_fix_requests(self) -> None:
        counted = await asyncio.to_thread(commands_by_path, self.venue.metrics, FIX_SAMPLE)
        self.summary.fix_requests |= counted

    async def _set_phase(self, phase: Phase) -> None:
        self.tell(phase.name.lower().replace("_", " "))
        for symbol in self.venue.symbols:
            await self.venue.operator.set_phase(symbol, phase)

    async def cross(self, name: str) -> None:
        """As `DrillMarket`, whatever the timing."""
        async with step("the crossing orders are answered"):
            for symbol in self.venue.symbols:
                for number, trader in enumerate(self.traders.values()):
                    side, price = (SELL, MID - 1) if number % 2 else (BUY, MID + 1)
                    await trader.submit(Order(f"{symbol}-{name}", symbol, side, 50, price))

    async def amend(self, bust: TradeSide, correct: TradeSide) -> None:
        operator = self.venue.operator
        self._amended |= {bust.trade_id, correct.trade_id}
        await operator.bust_trade(bust.trade_id, "drill")
        await operator.correct_trade(correct.trade_id, "drill", price=correct.price + 2, qty=1)

    @asynccontextmanager
    async def lull(self) -> AsyncIterator[None]:
        for trader in self.traders.values():
            trader.active.clear()
        yield
        for trader in self.traders.values():
            trader.active.set()

    async def reopen(self) -> None:
        await self._set_phase(Phase.CONTINUOUS)
        await self._recovered()

    async def reconcile(self) -> None:
        """As `DrillMarket`. ITCH does not say where the log forked, so its reader asks a member."""
        self._forks += 1

        async def in_old_session() -> list[str]:
            return ["ITCH" for tape in self._tapes if tape.sessions <= self._forks]

        await until("the feeds start a new session", in_old_session)
        for trader in self.traders.values():
            await answer("the members reconcile", trader.reconcile)
        forks = (await answer("the forks are listed", self.traders["grpc"].lost_activity)).forks
        for tape in self._tapes:
            tape.blotter.void_by_time(forks)

    async def _survive_disasters(self) -> None:
        disasters = self._disasters
        amendable = self.venue.symbols.keys() - self._moved
        await disasters.promote(amendable)
        await disasters.fail_back()
        await disasters.restore(amendable)
        self.summary.faults.update(("lose_site", "destroy_venue"))
        for name, loss in disasters.losses.items():
            trades = {row.trade_id for row in loss.fills if row.kind == TRADE}
            self.summary.lost[name] = len(loss.orders), len(trades)

    async def _last_round(self) -> None:
        """Under `exchange up`, which has no relay and restarts what is killed."""
        shard = self._chance.choice(self.venue.shards)
        self.tell(f"kill_primary and kill_services on {shard.name}")
        await self.venue.kill_services(shard)
        await self.venue.kill_primary(shard)
        self.summary.faults.update(("kill_primary", "kill_services"))
        await self._recovered()

    async def _recovered(self) -> None:
        await until("the services recover", self.venue.missing_services)
        await self._progress({name: one.acceptances for name, one in self.traders.items()})

    async def _round(self, faults: Round, *, with_move: bool = False) -> None:
        venue = self.venue
        shard, fault = venue.shards[faults.shard], faults.node_fault
        direct = {"ouch": self.traders["ouch"].answers}  # goes on while services fall behind
        self.tell(f"{fault.name} and {faults.service_fault} on {shard.name}")
        await shard.cluster.wait_whole(PATIENCE_S)
        SERVICE_FAULTS[faults.service_fault](venue, shard)
        await self._progress(direct)
        view = await shard.cluster.wait_whole(PATIENCE_S)
        bent = FaultContext(
            shard.cluster, view, self._chance, self.traders["grpc"].answers.total, int
        )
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
        await self._recovered()

    async def _transfer(self, member: str, source: Shard, target: Shard) -> None:
        await self.venue.transfer(member, source, target, "USD", TRANSFER)
        self.summary.transfers += 1

    async def _move(self, source: Shard, target: Shard) -> None:
        """Move a symbol. A fault may roll the move back; then it is requested again."""
        venue = self.venue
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
            await until(f"{symbol} moves", move)
            venue.symbols[symbol] = target
            self._moved.add(symbol)
            self.summary.moves += 1
            self.tell(f"{symbol} has moved to {target.name}")

    async def _progress(self, counts: Mapping[str, Counter[str]]) -> None:
        """Wait until the count of each of these members has grown in every symbol."""
        before = {member: count.copy() for member, count in counts.items()}

        async def waiting() -> list[str]:
            return [
                f"{member} in {symbol}"
                for member, count in counts.items()
                for symbol in self.venue.symbols
                if count[symbol] < before[member][symbol] + ORDERS_PER_STEP
            ]

        await until("trading goes on", waiting)

    async def _amend_trades(self) -> None:
        """For each member, bust one trade and correct another. A move makes trades final.

        It repeats no amendment that a disaster took back, which would then seem to have survived.
        """
        for trader in self.traders.values():
            own = {x.trade_id: x for x in trader.blotter.fills if x.symbol not in self._moved}
            if len(free := sorted(own.keys() - self._amended)) > 1:
                chosen = self._chance.sample(free, 2)
                await self.amend(*(own[trade_id] for trade_id in chosen))

    async def _settle(self) -> None:
        """End the day and settle it, with the services killed as soon as clearing is asked."""
        self.tell("end of day and settlement; kill_services")
        venue = self.venue
        await venue.operator.close_session()

        async def settle() -> list[str]:
            await Clearing(venue.operator).call(
                "RunSettlement", request_id="settle", through_date="2099-01-01"
            )
            return []

        async def still_open() -> list[str]:
            return list(map(str, await Clearing(venue.operator).rows("ListObligations")))

        settling = asyncio.create_task(until("settlement runs", settle))
        await asyncio.wait([settling], timeout=self._chance.uniform(0, 0.1))
        await venue.kill_services(venue.home)
        self.summary.faults["kill_services"] += 1
        await settling
        await until("obligations settle", still_open)

    async def _compare(self) -> None:
        self.tell("comparing")
        accepted: Counter[tuple[str, str]] = Counter()
        moved: Counter[str] = Counter()
        order_ids: set[int] = set()
        for shard in self.venue.shards:
            replayed = await self._replay(shard)
            self.log += replayed.rows
            accepted.update(replayed.accepted)
            moved.update(replayed.moved)
            order_ids |= replayed.order_ids
        self.summary.orders, self.summary.trades = accepted.total(), len(standing(self.log)) // 2

        async def disagreements() -> list[str]:
            self.sources = await self.read_sources()
            self.summary.rows = {one.name: len(standing(one.rows)) for one in self.sources}
            found = [line for one in self.sources for line in differences(self.log, one)]
            found += await self._wrong_orders(accepted)
            return found + await self._wrong_balances() + await self._disasters.wrong_cash()

        found = await obstacles(disagreements)
        found += [f"a move lost or changed the order {x}" for x, count in moved.items() if count]
        found += self._disasters.survivors(self.log, order_ids)
        found += [
            f"the venue did not know order {order_id} of {one.member}, which was not lost"
            for one in self.traders.values()
            for order_id in one.not_found - one.blotter.voided_orders
        ]
        crosses = {cross for tape in self._tapes for cross in tape.crosses}
        due = {(symbol, cross) for symbol in self.venue.symbols for cross in "OC"}
        found += [f"ITCH has no auction trade {cross}" for cross in sorted(due - crosses)]
        self.summary.violations += [Violation(INVARIANT, line) for line in found]
        for shard in self.venue.shards:
            await records.verify_audit(shard.operator)

    async def _replay(self, shard: Shard) -> records.LogTrades:
        """Replay a shard's log with the Python engine, and check each node's digest against it."""
        trades = records.LogTrades()
        checker = HistoryChecker(on_batch=trades.on_batch)
        await shard.wait_whole()
        digests, nodes = [await shard.operator.digest()], shard.log_nodes
        for node in nodes:
            async with OPEN.operator(node.api, PATIENCE_S, serving_only=False) as client:
                digests.append(await client.digest())
        folders = [node.data for node in nodes]
        for one in sorted(digests, key=lambda one: one.log_index):
            log = await asyncio.to_thread(entries_of, folders, checker.log_index + 1, one.log_index)
            await asyncio.to_thread(checker.replay, log)
            checker.check_digest(one.log_index, one.state_digest, one.events_digest)
        self.summary.violations += checker.violations
        return trades

    async def read_sources(self) -> list[TradeSource]:
        operators, everyone = [shard.operator for shard in self.venue.shards], list(TRADERS)
        copied = [row for one in self._copies.values() for row in one.blotter.fills]
        stored = await records.stored_fills(self.venue.operator, everyone)
        return [
            *[source for trader in self.traders.values() for source in await trader.sources()],
            TradeSource("drop copy", copied, everyone),
            TradeSource("ITCH", [row for tape in self._tapes for row in tape.blotter.fills]),
            TradeSource("order store", stored, everyone),
            TradeSource(
                "history", [x for one in operators for x in await records.history_rows(one)]
            ),
            TradeSource("clearing", await records.clearing_rows(self.venue.operator), everyone),
            TradeSource(
                "audit", [x for one in operators for x in await records.audit_rows(one)], everyone
            ),
        ]

    async def _wrong_orders(self, accepted: Counter[tuple[str, str]]) -> list[str]:
        stored = await records.stored_orders(self.venue.operator, list(TRADERS))
        traders = self.traders.values()
        views = {
            "its member": Counter(
                (x.member, x.prefix + name) for x in traders for name in x.blotter.orders
            ),
            "the drop copy": Counter(
                (member, name) for member, x in self._copies.items() for name in x.blotter.orders
            ),
            "the order store": Counter(stored.values()),
        }
        return [
            f"order {key} is in the log {accepted[key]} times, and {known[key]} times with {name}"
            for name, known in views.items()
            for key in list((accepted - known) + (known - accepted))[:SHOWN]
        ]

    async def _wrong_balances(self) -> list[str]:
        """The engines' cash and clearing's balances against deposits plus trades."""
        due: dict[tuple[str, str], Decimal] = {}
        for member in TRADERS:
            due[member, "USD"] = CASH * len(self.venue.shards)
            due[member, DRILL_CURRENCY] = DRILL_CASH * len(self.venue.shards)
            due |= {(member, symbol): Decimal(SHARES) for symbol in self.venue.symbols}
        for row in standing(self.log):
            bought = row.qty if row.side == BUY else -row.qty
            due[row.member, row.symbol] += bought
            due[row.member, "USD"] -= bought * row.price
        clearing = Clearing(self.venue.operator)
        rows = await clearing.rows("ListSettledBalances")
        settled: defaultdict[tuple[str, str], Decimal] = defaultdict(Decimal)
        for one in rows:
            settled[one.member, one.asset] += Decimal(one.settled)
        found = [
            f"clearing settled {settled.get(key)} for {key}; the log gives {due.get(key)}"
            for key in sorted(due.keys() | settled.keys())
            if settled.get(key) != due.get(key)
        ]
        cash = await records.cash(self.venue.shards, "USD")
        for member in TRADERS:
            held = sum(cash[member, shard.name] for shard in self.venue.shards)
            if held != due[member, "USD"]:
                found.append(f"the shards hold {held} USD of {member}, not {due[member, 'USD']}")
        breaks = (await clearing.call("VerifyClearing")).breaks
        return found + [f"clearing differs from the engine: {one}" for one in breaks]


async def _fails_over(bent: FaultContext) -> bool:
    """Wait for the new primary. There is none if a slow standby had just fallen out of sync."""
    async with step("another node leads"):
        while True:
            view = await bent.cluster.look()
            if view.primary and view.epoch > bent.view.epoch:
                return True
            if view.in_sync and bent.standby not in view.in_sync:
                return False
            await asyncio.sleep(LOOK_S)


def _texts(error: BaseException) -> list[str]:
    if isinstance(error, BaseExceptionGroup):
        return [text for one in error.exceptions for text in _texts(one)]
    return [f"{type(error).__name__}: {error}"]


def run(
    directory: Path, *, seed: int, shards: int, rounds: int, tell: Callable[[str], None]
) -> DaySummary:
    """One day in `directory`; see `TradingDayRun`."""
    return asyncio.run(TradingDayRun(directory, DaySummary(seed, shards), tell).run(rounds))
